-- Deeds and their answers, for specs: children start and stop all over a cluster while its nodes are
-- killed, started again, stopped, paused and added and its links are cut; whatever was answered must
-- then be what runs.
--
--   local storm = Storm.new(c, { network = net })
--   storm:ask("start", ids, node)               -- a deed at will,
--   storm:rage(60)                              -- or so many at random
--   storm:quiet()                               -- all heals, and is judged
--
-- Made by `spec.support.cluster`; children are those of spec.support.census.
local uv = require "luv"
local eventually = require "spec.support.eventually"
local tally = require "spec.support.tally"
local values = require "spec.support.values"

local NODE = "heartbeat_interval = 100, heartbeat_timeout = 1000"
local FEWEST, MOST = 2, 5 -- nodes that live
local BATCH = 60
local APART_MS = 400   -- between two losses: the promise is about any one node
local PAUSE_MS = { 200, 2500 }
local CUT_MS = { 200, 3000 }
local QUIET_MS = 20000
local STILL_MS = 1500

local CHUNK = {}
-- wild: a few do not start, and a few take longer than the time that some calls have: what is then an
-- error must not run.
CHUNK.start = [[
  local ids, wild = ...
  local specs = {}
  for i, id in ipairs(ids) do
    local start = { "spec.support.census", "start", { id } }
    local kind = wild and math.random(16)
    if kind == 1 then start = { "spec.support.census", "refuse", { id } } end
    if kind == 2 then start = { "spec.support.census", "slow", { id, math.random(2, 600) } } end
    if kind == 3 then start = { "spec.support.census", "slow_init", { id, math.random(2, 600) } } end
    specs[i] = { id = id, start = start }
  end
  local timeout = wild and math.random(3) == 1 and 250 or 10000
  local options = { awaitable = true, check_existing = false, timeout = timeout }
  local future, err = phub.start_children("h", specs, options)
  if not future then return nil, tostring(err) end
  local result = assert(future:await())
  local started = {}
  for i, entry in ipairs(result.started) do started[i] = entry.id end
  return started, #result.errors, result.errors[1] and tostring(result.errors[1].reason) ]]

CHUNK.stop = [[
  local result = assert(assert(phub.stop_children("h", ..., { awaitable = true })):await())
  local stopped = {}
  for i, entry in ipairs(result.stopped) do stopped[i] = entry.id end
  return stopped, #result.errors, result.errors[1] and tostring(result.errors[1].reason) ]]

local Storm = { NODE = "{ " .. NODE .. " }" }
Storm.__index = Storm

---@param c table  a cluster
---@param options? { network: table?, still_ms: number? }  network: by which links can be cut; nodes are on its hosts.
--- still_ms: how long quiet must last
function Storm.new(c, options)
  options = options or {}
  return setmetatable({ c = c, network = options.network, still_ms = options.still_ms or STILL_MS, state = {},
    touched = {}, asked = {}, deeds = {}, count = 0, lost = 0, began = uv.hrtime() }, Storm)
end

function Storm:note(...)
  local ms = (uv.hrtime() - self.began) / 1e6
  self.deeds[#self.deeds + 1] = ("%6.0f  "):format(ms) .. string.format(...)
end

-- Nodes that live and are not paused; of one side of a cut only.
function Storm:awake(side)
  local list = {}
  for _, node in ipairs(self.c:live()) do
    if not node.paused and (not side or node.side == side) then list[#list + 1] = node end
  end
  return list
end

local function any(list) return list[math.random(#list)] end

-- state[id]: "free" (never ran, or stopped), "busy" (asked for), "runs", "unknown" (who asked is gone).
-- During a cut an id is asked for on one side only: of two answers the later one would not hold.
function Storm:take(state, n, node)
  local ids = {}
  for id, s in pairs(self.state) do
    if s == state and (self.touched[id] or node.side) == node.side then ids[#ids + 1] = id end
  end
  table.sort(ids)
  local taken = {}
  for _ = 1, math.min(n, #ids) do taken[#taken + 1] = table.remove(ids, math.random(#ids)) end
  return taken
end

--- n ids that were never used.
function Storm:fresh(n)
  local ids = {}
  for i = 1, n do ids[i] = "c" .. self.count + i end
  self.count = self.count + n
  return ids
end

function Storm:start()
  local node = any(self:awake())
  local ids = self:take("free", math.random(BATCH // 4), node)
  table.move(self:fresh(math.random(BATCH)), 1, BATCH, #ids + 1, ids)
  self:ask("start", ids, node, true)
end

function Storm:stop()
  local node = any(self:awake())
  local ids = self:take("runs", math.random(BATCH), node)
  if #ids > 0 then self:ask("stop", ids, node) end
end

--- Asks a node to start or to stop children, and does not wait for the answer.
---@param what "start"|"stop"
---@param wild? boolean  some do not start, or late
function Storm:ask(what, ids, node, wild)
  for _, id in ipairs(ids) do
    self.state[id], self.touched[id] = "busy", node.side
  end
  self:note("%s asks to %s %d: %s ...", node.name, what, #ids, ids[1])
  local answer = node:send(CHUNK[what], ids, wild)
  table.insert(self.asked, { what = what, node = node, ids = ids, answer = answer, id = node.asked })
end

-- What an answer says of the ids.
function Storm:answered(ask, listed, errors, reason)
  if not listed then error(ask.what .. ": " .. tostring(errors), 0) end
  self:note("%s: %s of %d, %d errors %s", ask.node.name, ask.what, #ask.ids, errors, reason or "")
  local is_listed = {}
  for _, id in ipairs(listed) do is_listed[id] = true end
  for _, id in ipairs(ask.ids) do
    if ask.what == "start" then
      self.state[id] = is_listed[id] and "runs" or "free"
    else
      self.state[id] = is_listed[id] and "free" or "unknown"
    end
  end
end

-- Looks at what has been answered; waits for all of it when `all`.
function Storm:collect(all)
  local open = {}
  for _, ask in ipairs(self.asked) do
    local node = ask.node
    local ok = pcall(node.answer, node, ask.id, all and not node.dead and QUIET_MS or 0)
    if ok then
      self:answered(ask, ask.answer())
    elseif node.dead then
      for _, id in ipairs(ask.ids) do self.state[id] = "unknown" end
    elseif all then
      error(("%s did not answer a %s\n%s"):format(node.name, ask.what, node.process.errors), 0)
    else
      open[#open + 1] = ask
    end
  end
  self.asked = open
end

-- One that may be lost without the loss of what was answered: others that saw all of it remain. Nor
-- is it the one that a partial cut leaves between all others.
function Storm:expendable()
  if uv.hrtime() < self.lost + APART_MS * 1e6 then return end
  local node = any(self:awake())
  local centre = self.centre and node.host == self.centre
  if not centre and #self:awake(node.side) > FEWEST then return node end
end

function Storm:lose(how)
  local node = self:expendable()
  if not node then return end
  self:note("%s %s", how, node.name)
  if how == "leave" then
    node:stop(QUIET_MS)
  else
    node:kill()
  end
  self.lost = uv.hrtime()
  return node
end

-- A free host, and who can be joined from there.
function Storm:place()
  local taken, free = {}, {}
  for _, node in ipairs(self.c:live()) do taken[node.host] = true end
  for host in ipairs(self.network.hosts) do
    local near = {}
    for _, node in ipairs(self:awake()) do
      if not taken[host] and not self.network:is_cut(host, node.host) then near[#near + 1] = node end
    end
    if #near > 0 then free[#free + 1] = { host, any(near) } end
  end
  if #free > 0 then return table.unpack(any(free)) end
end

-- Those who are stopped: a newcomer has never seen them, and all who have may leave before they go on.
function Storm:paused(field)
  local list = {}
  for _, node in ipairs(self.c:live()) do
    if node.paused then list[#list + 1] = node[field] end
  end
  return list
end

-- One more node; with a name, that one's next incarnation, on its side of a cut.
function Storm:add(again)
  if #self.c:live() >= MOST then return end
  local more, options = NODE .. (again and (", name = %q"):format(again.name) or ""), {}
  local host, to
  if self.network then
    host, to = self:place()
    if not host then return end
    options = self.network:host(host, { to.host, table.unpack(self:paused "host") }, more)
  else
    to = any(self:awake(again and again.side))
    local seeds = values.line { to.address, table.unpack(self:paused "address") }
    options.node = ("{ join = %s, %s }"):format(seeds, more)
  end
  local node = self.c:add(options)
  node.name, node.host, node.side = again and again.name or node.name, host, to.side
  eventually(function() return #node:sees() > 0 end, QUIET_MS) -- else what it starts is known to it alone
  self:note("add %s%s, which joins %s", node.name, host and " on host " .. host or "", to.name)
end

function Storm:restart()
  local node = self:lose "kill"
  if node then self:add(node) end
end

function Storm:pause()
  if self.till and not self.centre then return end
  local node = self:expendable()
  if not node then return end
  local ms = math.random(table.unpack(PAUSE_MS))
  self:note("pause %s for %d ms", node.name, ms)
  node:pause()
  node.paused = uv.hrtime() + ms * 1e6
  self.lost = uv.hrtime()
end

function Storm:wake(all)
  for _, node in ipairs(self.c:live()) do
    if node.paused and (all or uv.hrtime() >= node.paused) then
      self:note("resume %s", node.name)
      node.paused = nil
      node:resume()
    end
  end
end

-- Until all see each other, and know the same: what only one side of a cut knew, the loss of that side takes along.
function Storm:whole()
  tally.hubs(self.c, QUIET_MS)
  eventually(function()
    local first
    for _, node in ipairs(self.c:live()) do
      local known = node:eval [[ return require "spec.support.census".known "h" ]]
      first = first or known
      if known ~= first then return nil, tally.difference(node.name, known, first) end
    end
    return true
  end, QUIET_MS)
end

-- Without a network: the links are dropped, and nobody dials them again.
local function disconnect(one, other)
  for _, a in ipairs(one) do
    for _, b in ipairs(other) do a:eval([[ phub.node.disconnect(...) ]], b.name) end
  end
  for _, side in ipairs { one, other } do
    for _, node in ipairs(side) do
      eventually(function()
        local seen = node:sees()
        return #seen == #side - 1, ("%s sees %s"):format(node.name, table.concat(seen, " "))
      end, QUIET_MS)
    end
  end
end

local function connect(one, other)
  for _, a in ipairs(one) do
    for _, b in ipairs(other) do
      local ok, err = a:eval([[ local ok, err = phub.node.connect(...); return ok, tostring(err) ]], b.name)
      if not ok then error(("%s cannot connect to %s: %s"):format(a.name, b.name, err), 0) end
    end
  end
end

-- In two: each side believes the other one down.
function Storm:cut_in_two(list)
  local one, names = math.random(#list - 1), {}
  for i = #list, 2, -1 do
    local k = math.random(i)
    list[i], list[k] = list[k], list[i]
  end
  for i, node in ipairs(list) do
    node.side = i <= one and 1 or 2
    if i <= one then names[i] = node.name end
  end
  self:note("cut %s off", table.concat(names, ", "))
  if not self.network then return disconnect(self:awake(1), self:awake(2)) end
  local hosts, side_of = { {}, {} }, {}
  for _, node in ipairs(list) do side_of[node.host] = node.side end
  for host in ipairs(self.network.hosts) do table.insert(hosts[side_of[host] or math.random(2)], host) end
  self.network:split(hosts[1], hosts[2])
end

-- Some pairs, one way or both, that one node leads around: nobody believes anyone down.
function Storm:cut_pairs(list)
  local hosts, text = self.network.hosts, {}
  self.centre = any(list).host
  for a in ipairs(hosts) do
    for b = a + 1, #hosts do
      local way = math.random(6)
      if a ~= self.centre and b ~= self.centre and way <= 3 then
        if way ~= 1 then self.network:cut(a, b) end
        if way ~= 2 then self.network:cut(b, a) end
        text[#text + 1] = a .. (way == 1 and "<" or way == 2 and ">" or "-") .. b
      end
    end
  end
  self:note("cut between hosts: %s", table.concat(text, " "))
end

function Storm:cut()
  local list = self:awake()
  if self.till or #list ~= #self.c:live() then return end
  if self.network and math.random() < 0.5 then
    self:cut_pairs(list)
  else
    self:collect(true)
    self:whole()
    self:cut_in_two(list)
  end
  self.till = uv.hrtime() + math.random(table.unpack(CUT_MS)) * 1e6
end

function Storm:heal()
  if not self.till then return end
  self:note "heal"
  local one, other, partial = self:awake(1), self:awake(2), self.centre
  self.till, self.centre = nil, nil
  if self.network then self.network:heal() else connect(one, other) end
  if partial then return end
  self:collect(true)
  for _, node in ipairs(self.c:live()) do node.side = nil end
  self.touched = {}
  self:whole()
  self:note "whole"
end

local DEEDS = { "start", "start", "start", "stop", "stop", "kill", "restart", "leave", "add", "add", "pause", "cut",
  "cut" }

function Storm:step()
  local deed = any(DEEDS)
  if self.till and uv.hrtime() >= self.till then deed = "heal" end
  if deed == "kill" or deed == "leave" then
    self:lose(deed)
  else
    self[deed](self)
  end
  self:rest(math.random(0, 120))
end

--- So many deeds at random.
function Storm:rage(steps)
  for _ = 1, steps do self:step() end
end

--- Lets time pass.
function Storm:rest(ms)
  local till = uv.hrtime() + ms * 1e6
  repeat
    uv.run "nowait"
    self:wake()
    uv.sleep(2)
  until uv.hrtime() >= till
  self:collect()
end

-- Is what runs what was answered, once?
function Storm:judge()
  local where, wrong = tally.running(self.c), {}
  local function bad(...) wrong[#wrong + 1] = string.format(...) end
  for id, state in pairs(self.state) do
    local names = where[id] or {}
    if #names > 1 then
      bad("%s runs on %s", id, table.concat(names, " and "))
    elseif state == "runs" and #names == 0 then
      bad("%s does not run", id)
    elseif state == "free" and #names > 0 then
      bad("%s runs on %s though it was stopped or never started", id, names[1])
    end
  end
  for id in pairs(where) do
    if not self.state[id] then bad("%s runs and was never asked for", id) end
  end
  if #wrong == 0 then return true end
  return nil, #wrong .. ": " .. table.concat(wrong, "; ", 1, math.min(#wrong, 8))
end

--- All is well again: views and registries are equal, what was answered is what runs, once, and
--- stays so; each of them answers every node.
function Storm:quiet()
  self:note "quiet"
  self:wake(true)
  self:heal()
  self:collect(true)
  self:whole()
  eventually(function() return self:judge() end, QUIET_MS)
  eventually(function() return tally.registries(self.c) end, QUIET_MS)
  eventually(function() return tally.reached(self.c) end, QUIET_MS)
  self:rest(self.still_ms)
  assert(self:judge())
  assert(tally.registries(self.c))
end

--- Calls fn(self); an error says what was done before it, and what the nodes logged.
function Storm:tell(fn)
  local ok, err = pcall(fn, self)
  if ok then return end
  local logs = {}
  for _, node in ipairs(self.c) do
    if node.process.errors ~= "" then logs[#logs + 1] = node.name .. ": " .. node.process.errors end
  end
  error(("%s\n%s\n%s"):format(tostring(err), table.concat(self.deeds, "\n"), table.concat(logs, "\n")), 0)
end

return Storm
