-- skip: valgrind (simulated clusters take too long)
-- Generated deploys of child_specs. After each step, every node sees the children that the manual's rule gives.
-- PHUB_SPEC_SEEDS=n runs more of them.
local testing = require "phub.testing"
local world = require "spec.statics.world"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or 3
local IDS, STEPS = { "a", "b", "plain" }, 10

local model = {}
model.__index = model

function model:in_force(id)
  local best
  for _, entries in pairs(self.entries) do
    local entry = entries[id]
    if entry and (not best or entry.since > best.since) then best = entry end
  end
  return best and best.argument
end

function model:running_entry(id, argument)
  for i, entries in pairs(self.entries) do
    if self.is_up[i] and entries[id] and entries[id].argument == argument then return entries[id] end
  end
end

function model:end_stops()
  for id, argument in pairs(self.stopped) do
    if self:in_force(id) ~= argument then self.stopped[id] = nil end
  end
end

function model:returns(i, list)
  local entries = {}
  self.clock = self.clock + 1
  for id, argument in pairs(list) do
    local known = (self.entries[i] or {})[id] or self:running_entry(id, argument)
    entries[id] = known and known.argument == argument and known or { argument = argument, since = self.clock }
  end
  self.entries[i], self.lists[i], self.is_up[i] = entries, list, true
  self:end_stops()
end

function model:nodes(is_up)
  local found = {}
  for i, state in ipairs(self.is_up) do
    if state == is_up then table.insert(found, i) end
  end
  return found
end

local function pick(list) return list[math.random(#list)] end

-- Mostly the list of a node, as in a deploy or a rollback; otherwise an edit of one.
local function draw_list(m)
  local list = {}
  for id, argument in pairs(pick(m.lists)) do list[id] = argument end
  if math.random(2) == 1 then list[pick(IDS)] = pick { "x", "y", false, false } or nil end
  return list
end

local function take_down(w, m, i)
  if math.random(3) == 1 then w.cluster[i]:kill() else w.cluster[i]:stop() end
  m.is_up[i] = false
  w.cluster:sleep(15000)
  w:settle()
end

local function bring_up(w, m, i, list)
  w:start(i, list)
  m:returns(i, list)
  w:settle()
end

local steps = {}

function steps.restart(w, m)
  local i = pick(m:nodes(true))
  take_down(w, m, i)
  m:check(w)
  bring_up(w, m, i, draw_list(m))
end

function steps.deploy(w, m)
  local list = draw_list(m)
  for _, i in ipairs(m:nodes(true)) do
    w:restart(i, list)
    m:returns(i, list)
    m:check(w)
  end
end

function steps.replace_node(w, m)
  local old = pick(m:nodes(true))
  bring_up(w, m, #m.is_up + 1, draw_list(m))
  take_down(w, m, old)
  m:check(w)
  w:forget(pick(m:nodes(true)), old)
  m.entries[old] = nil
  m:end_stops()
end

function steps.deploy_beside_cut_node(w, m)
  local up = m:nodes(true)
  local cut = table.remove(up, math.random(#up))
  w.cluster:cut({ cut }, up)
  w.cluster:sleep(20000)
  local i, list = pick(up), draw_list(m)
  w.cluster[i]:stop()
  m.is_up[i], m.is_up[cut] = false, false
  w:start(i, list)
  w.cluster:sleep(20000)
  m:returns(i, list)
  m.is_up[cut] = true
  w.cluster:heal()
  w.cluster:sleep(30000)
end

function steps.outage(w, m)
  if w.kind ~= "directories" then return end
  local up = m:nodes(true)
  for _, i in ipairs(up) do w.cluster[i]:kill() end
  for _, i in ipairs(up) do w:start(i, m.lists[i]) end
  w.cluster:sleep(15000)
end

function steps.stop_child(w, m)
  local id = pick(IDS)
  if not m:in_force(id) or m.stopped[id] then return end
  w:stop_child(pick(m:nodes(true)), id)
  m.stopped[id], m.counts[id] = m:in_force(id), 0
end

function model:check(w)
  for _, id in ipairs(IDS) do
    local expected = not self.stopped[id] and self:in_force(id) or "no_child"
    for _, i in ipairs(self:nodes(true)) do
      local argument, n = w:call(i, id, 1)
      local place = ("child %s on node %d after %s"):format(id, i, table.concat(self.history, ", "))
      assert.equal(expected, argument, place)
      if n and id ~= "plain" then
        self.counts[id] = (self.counts[id] or 0) + 1
        assert.equal(self.counts[id], n, place)
      end
    end
  end
end

local NAMES = { "restart", "deploy", "deploy", "replace_node", "deploy_beside_cut_node", "outage", "stop_child" }

for _, kind in ipairs { "memory", "directories", "database" } do
  it("static children are those of the running code, in " .. kind, function()
    testing.seeds(SEEDS, function(seed)
      local first = { a = "x", plain = "x" }
      local w <close> = world.new(kind, { first, first, first }, seed)
      local m = setmetatable({ entries = {}, lists = {}, is_up = {}, stopped = {}, counts = {}, history = {},
        clock = 0 }, model)
      for i = 1, 3 do m:returns(i, first) end
      for _ = 1, STEPS do
        table.insert(m.history, pick(NAMES))
        steps[m.history[#m.history]](w, m)
        w:settle()
        m:check(w)
      end
    end)
  end)
end
