-- Faults by the seed: what happens to which node, when, and for how long.
local errors = require "phub.testing.errors"

local faults = {}

---@class phub.testing.faults
---@field n? integer  how many, default 5
---@field kinds? ("cut"|"database"|"kill"|"memory"|"pause"|"slow"|"stop")[]  default: all but "database"
---@field nodes? integer[]  which may be hit, but by cuts and slow links; default: all

---@class phub.testing.fault
---@field begin fun(cluster: phub.testing.cluster, node: phub.testing.node, draw: fun(n: integer): integer)
---@field mend fun(cluster: phub.testing.cluster, node: phub.testing.node)

-- Two groups, each with a node at least.
local function halves(cluster, draw)
  local groups, first = { {}, {} }, draw(#cluster)
  for i = 1, #cluster do
    local group = i == first and 1 or i == first % #cluster + 1 and 2 or draw(2)
    table.insert(groups[group], i)
  end
  return table.unpack(groups)
end

---@type table<string, phub.testing.fault>
local KINDS = {
  kill = {
    begin = function(_, node) node:kill() end,
    mend = function(_, node) node:start() end,
  },
  stop = {
    begin = function(_, node) node:stop() end,
    mend = function(_, node) node:start() end,
  },
  pause = {
    begin = function(_, node) node:pause() end,
    mend = function(_, node) node:resume() end,
  },
  memory = {
    begin = function(_, node) node:refuse_memory(0.01) end,
    mend = function(_, node) node:refuse_memory(0) end,
  },
  cut = {
    begin = function(cluster, _, draw) cluster:cut(halves(cluster, draw)) end,
    mend = function(cluster) cluster:heal() end,
  },
  database = {
    begin = function(cluster, node, draw)
      local trouble = draw(3)
      if trouble == 1 then cluster.database:stop() end
      if trouble == 2 then cluster.database:disturb(draw(50) / 100) end
      if trouble == 3 then cluster:cut({ node.number }, { "database" }) end
    end,
    mend = function(cluster, node)
      cluster.database:start()
      cluster.database:disturb(0)
      cluster.world:database_link(node.number, true)
    end,
  },
  slow = {
    begin = function(cluster, _, draw) cluster:slow(draw(100), 100 + draw(900)) end,
    mend = function(cluster) cluster:heal() end,
  },
}

-- Numbers from 1 to n, by the seed (Knuth's MMIX generator, its upper bits).
local function generator(seed)
  local state = seed
  return function(n)
    state = state * 6364136223846793005 + 1442695040888963407
    return (state >> 33) % n + 1
  end
end

local LONGEST, PAUSE = 30000, 10000 -- ms: how long one lasts; until the next
-- In the place of a node
local SHARED = { [KINDS.cut] = "network", [KINDS.slow] = "network", [KINDS.database] = "database" }

-- Short times are as likely as long ones: 1 to 10 ms, 10 to 100 ms, ...
local function duration(draw, most) return most ^ (draw(1000) / 1000) end

local Faults = {}
Faults.__index = Faults

-- Lets time pass, and mends what is due.
function Faults:pass(ms)
  local till = self.cluster:now() + ms
  while true do
    local first
    for key, fault in pairs(self.under_way) do
      if fault.at <= till and (not first or fault.at < self.under_way[first].at) then first = key end
    end
    if not first then break end
    local fault = self.under_way[first]
    self.cluster:sleep(math.max(0, fault.at - self.cluster:now()))
    self.under_way[first] = nil
    if math.type(first) then self.down = self.down - 1 end
    fault.kind.mend(self.cluster, fault.node)
  end
  self.cluster:sleep(math.max(0, till - self.cluster:now()))
end

function Faults:begin(kind, node)
  local key = SHARED[kind] or node.number
  local all_down = not SHARED[kind] and self.down == #self.cluster - 1
  if self.under_way[key] or all_down then return end
  if not SHARED[kind] then self.down = self.down + 1 end
  kind.begin(self.cluster, node, self.draw)
  self.under_way[key] = { at = self.cluster:now() + duration(self.draw, LONGEST), kind = kind, node = node }
end

local function fail(field, expected, value)
  errors.fail("bad argument #1 to 'faults' (%s: %s expected, got %s)", field, expected, tostring(value))
end

-- n, kinds and nodes
local function check(cluster, options)
  for key in pairs(options) do
    if key ~= "n" and key ~= "kinds" and key ~= "nodes" then fail(tostring(key), "n, kinds or nodes", options[key]) end
  end
  local n, kinds, nodes = options.n or 5, {}, {}
  if math.type(n) ~= "integer" or n < 0 then fail("n", "an integer of at least 0", n) end
  local all = cluster.options.real and { "kill", "pause", "stop" }
    or { "cut", "kill", "memory", "pause", "slow", "stop" }
  for i, name in ipairs(options.kinds or all) do
    kinds[i] = KINDS[name] or fail("kinds", "cut, database, kill, memory, pause, slow or stop", name)
  end
  for i = 1, #(options.nodes or cluster) do
    local number = options.nodes and options.nodes[i] or i
    nodes[i] = rawget(cluster, number) or fail("nodes", "numbers of nodes", number)
  end
  if not kinds[1] then fail("kinds", "at least one", "none") end
  if not nodes[1] then fail("nodes", "at least one", "none") end
  return n, kinds, nodes
end

--- Makes faults, and mends each after a while. Several may last at the same time, but one node runs at any time.
---@param cluster phub.testing.cluster
---@param seed integer
---@param options phub.testing.faults
function faults.run(cluster, seed, options)
  local n, kinds, nodes = check(cluster, options)
  local self = setmetatable({ cluster = cluster, draw = generator(seed), under_way = {}, down = 0 }, Faults)
  for _ = 1, n do
    self:pass(duration(self.draw, PAUSE))
    self:begin(kinds[self.draw(#kinds)], nodes[self.draw(#nodes)])
  end
  self:pass(LONGEST)
end

return faults
