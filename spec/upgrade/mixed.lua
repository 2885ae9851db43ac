-- Nodes of this tree and of another one, an earlier release, in one cluster: they are replaced one by
-- one, in both directions, while clients on nodes of both go on calling. All children go on running,
-- each of them once, and no call fails. Nodes of this tree talk TLS among themselves. `make mixed` runs
-- it with the last release.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/mixed.lua OTHER_TREE        (where `make` has run, too)
local certificates = require "spec.support.certificates"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local function there()
  return { node = "{}", env = {
    LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
    LUA_CPATH = other .. "/build/release/?.so;;",
  } }
end

local START = [[
  local prefix, count = ...
  local specs = require "spec.support.census".specs(prefix, count)
  return #assert(phub.start_children("h", specs, { awaitable = true })):await().started ]]

local STOP = [[
  local ids = {}
  for i = 1, select(2, ...) do ids[i] = ... .. i end
  return #assert(phub.stop_children("h", ids, { awaitable = true })):await().stopped ]]

-- casts to each, then calls it: how many calls failed
local CALL = [[
  local failed = 0
  for i = 1, select(2, ...) do
    phub.cast("h", ... .. i, i)
    if not phub.call("h", ... .. i, "where") then failed = failed + 1 end
  end
  return failed ]]

-- The same with child specs, of children that do not run yet
local NEED = [[
  local failed = 0
  for _, spec in ipairs(require "spec.support.census".specs(...)) do
    if not (phub.cast("h", spec, 1) and phub.call("h", spec, "where")) then failed = failed + 1 end
  end
  return failed ]]

-- Two processes that call children of its own choice until `calls.over` is set.
local CLIENTS = [[
  local prefix, count = ...
  calls = { made = 0, failed = {}, open = 2 }
  for _ = 1, 2 do
    phub.process.spawn(function()
      while not calls.over do
        local id = prefix .. math.random(count)
        local where, err = phub.call("h", id, "where")
        calls.made = calls.made + 1
        if not where then calls.failed[#calls.failed + 1] = id .. ": " .. tostring(err) end
      end
      calls.open = calls.open - 1
    end)
  end ]]

local CLIENTS_END = [[
  calls.over = true
  while calls.open > 0 do phub.process.sleep(10) end
  return calls.made, table.concat(calls.failed, "\n") ]]

local c = cluster.start(0, { node = certificates.node(nil, "required = false") })

local function expect(got, want, what)
  if got ~= want then error(("%s: %s, not %s"):format(what, got, want), 2) end
end

--- Waits until so many children run, none of them twice.
local function running(want, when)
  eventually(function()
    local seen, count = {}, 0
    for _, node in ipairs(c:settle():live()) do
      for id in node:eval [[ return require "spec.support.census".list() ]]:gmatch "[^\n]+" do
        if seen[id] then return nil, id .. " runs twice" end
        seen[id], count = true, count + 1
      end
    end
    return count == want, ("%d of %d run"):format(count, want)
  end, 20000)
  print("ok", when)
end

local function begin_calls(node)
  node:eval(CLIENTS, "a", 300)
  return function(what)
    local made, failed = node:eval(CLIENTS_END)
    if failed ~= "" then error(("%s: of %d calls failed:\n%s"):format(what, made, failed)) end
    print("ok", ("%s: %d calls, none failed"):format(what, made))
  end
end

--- Each of these nodes leaves once another one, with these options, has joined.
local function replace(nodes, options)
  local new = {}
  for i, node in ipairs(nodes) do
    new[i] = c:add(options)
    c:settle()
    node:stop()
  end
  return new
end

local old_client = c:add(there())
local nodes = { c:add(there()), c:add(there()) }
expect(old_client:eval(START, "a", 300), 300, "started there")
local new_client = c:add()
running(300, "a node of this tree joins three others")
local end_old, end_new = begin_calls(old_client), begin_calls(new_client)
nodes = replace(nodes)
running(300, "nodes of the other tree are replaced")
nodes = replace(nodes, there())
running(300, "and come back")
end_old "clients there"
end_new "clients here"

expect(new_client:eval(START, "b", 300), 300, "started here")
expect(new_client:eval(CALL, "a", 200), 0, "calls from here that failed")
expect(old_client:eval(CALL, "b", 200), 0, "calls from there that failed")
expect(old_client:eval(STOP, "b", 50), 50, "stopped there")
expect(new_client:eval(STOP, "a", 50), 50, "stopped here")
running(500, "each starts, calls and stops for the other")
expect(new_client:eval(NEED, "c", 50), 0, "messages from here that failed to start their child")
running(550, "messages of this tree start children")
expect(old_client:eval(STOP, "c", 50), 50, "stopped there")
nodes[1]:kill()
c:add()
running(500, "one of the others is killed and replaced")
new_client:kill()
running(500, "one of this tree is killed")

-- A hub with static children, and what each of them was started with.
local LIST = [[
  local version, from = ...
  local specs = {}
  for id, what in pairs(from) do
    specs[#specs + 1] = { id = id, start = { "spec.support.children", "start", { { from = what } } } }
  end
  phub.start_link { hub_id = "lists", child_specs = specs, child_specs_version = version }
]]
local LISTED = [[
  local from = {}
  for id in pairs(phub.process_list "lists") do from[#from + 1] = id .. "=" .. phub.call("lists", id, "args").from end
  table.sort(from)
  return table.concat(from, " ")
]]

local function listed(node, want, when)
  eventually(function()
    local got = node:eval(LISTED)
    return got == want, got
  end, 20000)
  print("ok", when)
end

new_client = c:add()
old_client:eval(LIST, 1, { a = "old", b = "old" })
listed(old_client, "a=old b=old", "static children run there")
new_client:eval(LIST, 2, { a = "new", c = "new" })
listed(old_client, "a=new c=new", "a list of this tree changes them")
c:add(there()):eval(LIST, 3, { a = "old", c = "new" })
listed(new_client, "a=old c=new", "and one of the other tree")
local stopped = new_client:eval [[ return #phub.stop_child("lists", "c", { awaitable = true }):await().stopped ]]
expect(stopped, 1, "stopped here")
c:add(there()):eval(LIST, 3, { a = "old", c = "new" })
listed(new_client, "a=old", "a child that was stopped here stays so when a node comes there")
c:stop()

-- A stalled node resumes after the others have taken over its children.
c = cluster.start(3)
c:settle()
expect(c[1]:eval(START, "a", 60), 60, "started")
local blocked = c[3]:send [[ require "luv".sleep(5000) ]]
c[2]:kill()
eventually(function()
  return c[1]:eval [[
    for _, instances in pairs(phub.process_list "h") do if not next(instances) then return false end end
    return #phub.node.list() == 1 ]]
end)
blocked()
old_client = c:add(there())
running(60, "one of the others comes to a node that stood still")
expect(old_client:eval(START, "b", 60), 60, "started there")
running(120, "and starts children")
c:stop()
