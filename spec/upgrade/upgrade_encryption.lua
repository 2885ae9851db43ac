-- Three nodes of the previous release, each in a network namespace, are restarted with this tree while clients call
-- their children. No call fails, and only encrypted links remain. Needs root. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/upgrade_encryption.lua OTHER_TREE
local certificates = require "spec.support.certificates"
local cluster = require "spec.support.cluster"
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"

local missing = network.missing()
if missing then return print("encryption: skipped, " .. missing) end

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local NEW = {}
local HOSTS, CHILDREN = 3, 60

local START = [[
  local specs = require "spec.support.census".specs("a", ...)
  return #assert(phub.start_children("h", specs, { awaitable = true })):await().started ]]

local BEGIN_CALLS = [[
  local count = ...
  calls = { made = 0, failed = {} }
  phub.process.spawn(function()
    while not calls.is_over do
      local where, err = phub.call("h", "a" .. math.random(count), "where")
      calls.made = calls.made + 1
      if not where then table.insert(calls.failed, tostring(err)) end
      phub.process.sleep(1)
    end
    calls.has_ended = true
  end)
  while calls.made == 0 do phub.process.sleep(1) end ]]

local END_CALLS = [[
  calls.is_over = true
  while not calls.has_ended do phub.process.sleep(1) end
  return calls.made, table.concat(calls.failed, "\n") ]]

local net = network.open(HOSTS)
local c = cluster.start(0, { join = false })
net:delay(0) -- all bytes pass a relay, which can record them

local function options_of(host, release, join, more)
  local options = net:host(host, join, more)
  for name, value in pairs(release) do options.env[name] = value end
  return options
end

local function status(host, release)
  local options = options_of(host % HOSTS + 1, release)
  options.env.PHUB_COOKIE = cluster.cookie
  options.args = { "status", "--json", "--at", net:address(host) }
  local process = os_process.script(release == OLD and other .. "/lua/bin/phub" or "lua/bin/phub", options)
  process:wait(30000)
  return assert(dkjson.decode(process.out), process.errors)
end

local nodes, calls = {}, 0

local function start(host, release)
  nodes[host] = c:add(options_of(host, release, { 1, 2, 3 }))
  c:settle()
end

local function end_calls(node)
  local made, failed = node:eval(END_CALLS)
  assert(failed == "", failed)
  calls = calls + made
end

-- Hosts up to `upgraded` run this tree.
local function expect_links(host, upgraded)
  eventually(function()
    local links = status(host, NEW).links
    for peer, node in ipairs(nodes) do
      local expected = peer <= upgraded and "tls" or "clear"
      if peer ~= host and links[node.name] ~= expected then return nil, dkjson.encode(links) end
    end
    return true
  end, 30000)
end

local function has_passed(text)
  net.relay:write("seen " .. text .. "\n")
  return net.relay:line() == "true"
end

-- True if the relay can read a call between any two nodes.
local function is_readable()
  net.relay:write "record\n"
  assert(not has_passed "card_number")
  for _, node in ipairs(nodes) do
    node:eval [[
      for _, name in ipairs(phub.node.list()) do phub.node.async(name, "card_number", "f"):await(10000) end ]]
  end
  return has_passed "card_number"
end

for host = 1, HOSTS do start(host, OLD) end
assert(nodes[1]:eval(START, CHILDREN) == CHILDREN)
for _, node in ipairs(nodes) do node:eval(BEGIN_CALLS, CHILDREN) end
assert(is_readable())

for host = 1, HOSTS do
  end_calls(nodes[host])
  nodes[host]:stop()
  start(host, NEW)
  nodes[host]:eval(BEGIN_CALLS, CHILDREN)
  expect_links(host, host)
  if host == 1 then
    assert(status(1, OLD).node == nodes[1].name)
    assert(status(2, NEW).node == nodes[2].name)
  end
end

for host = 1, HOSTS do expect_links(host, HOSTS) end
assert(not is_readable())
for _, node in ipairs(nodes) do end_calls(node) end
c:leave()

-- A node of the previous release may have a certificate that it does not require of others.
local OPTIONAL = "tls = " .. certificates.tls(nil, "required = false")
for _, more in ipairs { "", OPTIONAL } do
  for dialler = 1, 2 do
    local pair = { c:add(options_of(1, OLD, nil, more)), (c:add(options_of(2, NEW))) }
    pair[dialler]:eval("assert(phub.node.connect(...))", net:address(3 - dialler))
    c:leave()
  end
end

for _, node in ipairs(c) do assert(node:logged "encrypted" == 0, node.process.errors) end
net:close()
os_process.finish()
print(("encryption: %d calls, none failed, and all links are encrypted"):format(calls))
