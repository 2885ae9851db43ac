-- Random deeds on supervisors of every strategy, against a model of OTP's supervisor: which children there are and run,
-- what is started and stopped, and in which order.
--
-- PHUB_SPEC_SEED=n begins with that seed.
local process = require "phub.process"
local gen_server = require "phub.gen_server"
local supervisor = require "phub.supervisor"
local inside = require "spec.support.inside"

local SEED = require "spec.support.seed"
local ROUNDS, DEEDS = 40, 40
local TYPES = { "permanent", "transient", "temporary" }
local REASONS = { "normal", "shutdown", { "shutdown", 1 }, "odd", "kill" }

local function any(list) return list[math.random(#list)] end

-- ---- what really happens: "+a" a start, "-a" an end that the supervisor has asked for

local journal

local function child(id)
  local notes = journal
  local pid = process.spawn_link(function()
    process.trap_exit(true)
    notes[#notes + 1] = "+" .. id
    while true do
      local msg = process.receive()
      if msg[1] == "end" then process.exit(msg[2]) end
      notes[#notes + 1] = "-" .. id
      process.exit(msg[3])
    end
  end)
  inside.soon(function() return process.info(pid).state == "waiting" end)
  return pid
end

local function spec(id, restart) return { id = id, restart = restart, start = { child, id } } end

-- ---- the model: children in order, { id=, restart=, runs= }

local Model = {}
Model.__index = Model

function Model:find(id)
  for i, c in ipairs(self) do
    if c.id == id then return c, i end
  end
end

function Model:log(sign, c) self.journal[#self.journal + 1] = sign .. c.id end

function Model:run(c)
  c.runs = true
  self:log("+", c)
end

-- Those from `first` on are stopped in reverse order, temporary ones go, all others are started.
function Model:again(first)
  for i = #self, first, -1 do
    local c = self[i]
    if c.runs then self:log("-", c) end
    c.runs = false
    if c.restart == "temporary" then table.remove(self, i) end
  end
  for i = first, #self do self:run(self[i]) end
end

local CLEAN = { normal = true, shutdown = true }

function Model:ended(id, reason)
  local c, at = self:find(id)
  c.runs = false
  local clean = CLEAN[type(reason) == "table" and reason[1] or reason]
  if c.restart == "temporary" then
    table.remove(self, at)
  elseif c.restart == "permanent" or not clean then
    if self.strategy == "one_for_one" then self:run(c) end
    if self.strategy == "rest_for_one" then self:again(at) end
    if self.strategy == "one_for_all" then self:again(1) end
  end
end

function Model:start_child(id, restart)
  local c = self:find(id)
  if c then return c.runs and "already_started" or "already_present" end
  c = { id = id, restart = restart }
  self[#self + 1] = c
  self:run(c)
end

function Model:terminate_child(id)
  local c, at = self:find(id)
  if not c then return "not_found" end
  if c.runs then self:log("-", c) end
  c.runs = false
  if c.restart == "temporary" then table.remove(self, at) end
end

function Model:restart_child(id)
  local c = self:find(id)
  if not c then return "not_found" end
  if c.runs then return "running" end
  self:run(c)
end

function Model:delete_child(id)
  local c, at = self:find(id)
  if not c then return "not_found" end
  if c.runs then return "running" end
  table.remove(self, at)
end

-- ---- both side by side

local function text(list)
  local out = {}
  for i, c in ipairs(list) do out[i] = c.id .. ((c.runs or c.pid) and "" or "(stopped)") end
  return table.concat(out, " ")
end

local function pid_of(sup, id)
  for _, c in ipairs(supervisor.which_children(sup)) do
    if c.id == id then return c.pid end
  end
end

local function exit(sup, model, id)
  local pid = pid_of(sup, id)
  if not pid then return "exit of none" end
  local reason = any(REASONS)
  local ref = process.monitor(pid)
  if reason == "kill" then process.kill(pid, "kill") else process.send(pid, { "end", reason }) end
  assert(process.receive(function(m) return m[1] == "DOWN" and m[2] == ref end, 2000))
  model:ended(id, reason)
  return ("%s ends by %s"):format(id, type(reason) == "table" and "{ shutdown, 1 }" or reason)
end

local NAMES = { "start_child", "terminate_child", "restart_child", "delete_child" }

local function ask(sup, model, id)
  local name, restart = any(NAMES), any(TYPES)
  local given = name == "start_child" and spec(id, restart) or id
  local value, err = supervisor[name](sup, given)
  local wanted = model[name](model, id, restart)
  assert.equal(wanted, err and err.code)
  assert.equal(wanted == nil, value ~= nil)
  return ("%s %s %s: %s"):format(name, id, name == "start_child" and restart or "", wanted or "ok")
end

local function round(seed, strategy)
  math.randomseed(seed)
  journal = {}
  local model = setmetatable({ strategy = strategy, journal = {} }, Model)
  local list, deeds = {}, { strategy }
  for i = 1, math.random(0, 4) do
    list[i] = spec(("abcd"):sub(i, i), any(TYPES))
    model:start_child(list[i].id, list[i].restart)
    deeds[#deeds + 1] = list[i].id .. " is " .. list[i].restart
  end
  local sup = assert(supervisor.start_link { strategy = strategy, max_restarts = 1000, children = list })
  local ok, err = pcall(function()
    for _ = 1, DEEDS do
      local id = any { "a", "b", "c", "d", "e", "f" }
      local deed = math.random(3) == 1 and ask or exit
      deeds[#deeds + 1] = deed(sup, model, id)
      local count = supervisor.count_children(sup) -- it has done all that there was to do
      assert.equal(text(model), text(supervisor.which_children(sup)))
      assert.equal(table.concat(model.journal, " "), table.concat(journal, " "))
      local active = 0
      for _, c in ipairs(model) do active = active + (c.runs and 1 or 0) end
      assert.same({ specs = #model, active = active, supervisors = 0, workers = #model }, count)
    end
  end)
  for i = #model, 1, -1 do
    if model[i].runs then model:log("-", model[i]) end
  end
  gen_server.stop(sup, "shutdown")
  if ok then ok, err = pcall(assert.equal, table.concat(model.journal, " "), table.concat(journal, " ")) end
  if not ok then error(("seed %d: %s\n%s"):format(seed, tostring(err), table.concat(deeds, "\n")), 0) end
end

describe("a supervisor of random deeds is as the model has it:", function()
  for _, strategy in ipairs { "one_for_one", "one_for_all", "rest_for_one" } do
    it(strategy, inside(function()
      for i = 1, ROUNDS do round(SEED + i, strategy) end
    end))
  end
end)
