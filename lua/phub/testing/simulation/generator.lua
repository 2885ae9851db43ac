-- Draws the steps of one run while it proceeds, so that a step can use earlier replies.
--
-- Each run has its own weights of methods, few names, and only some kinds of faults (swarm testing).
local arguments = require "phub.testing.simulation.arguments"
local hints = require "phub.testing.simulation.hints"
local Phases = require "phub.testing.simulation.phases"
local scripts = require "phub.testing.simulation.scripts"
local sorted_keys = require "phub.internal.sorted_keys"

---@class phub.simulation.generator
---@field model phub.simulation.model
---@field run phub.simulation.run
---@field random phub.testing.random
---@field has table<string, boolean>  what this run enables
---@field names string[]
---@field actions phub.simulation.action[]  each as often as its weight
---@field last_id integer
---@field last? { action: phub.simulation.action, phase: phub.simulation.phase }  of the last drawn request
---@field focus table<string, string>  the name of the favoured actor, by type
local Generator = {}
Generator.__index = Generator

local MINUTE, DAY = 60000, 86400000
local WAITS = { 2000, 15000, MINUTE, 20 * MINUTE, DAY, 31 * DAY }
local MAX_FAULTS = 4 -- that wait for a request
local REDRAWS = 30

local function new(model, run, random, weights)
  local self = setmetatable({ model = model, run = run, random = random, actions = {}, last_id = 0 }, Generator)
  self.focus = {}
  for _, action in ipairs(model.survey.actions) do
    for _ = 1, action.writes and random:pick(weights) or 1 do table.insert(self.actions, action) end
  end
  self.actions[1] = self.actions[1] or random:pick(model.survey.actions)
  return self
end

---@param model phub.simulation.model
---@param run phub.simulation.run
---@param random phub.testing.random
---@return phub.simulation.generator
function Generator.varied(model, run, random)
  local self, users = new(model, run, random, { 0, 2, 4, 4, 8 }), run.rules.users
  self.has = {
    edges = random:one_in(2), overlaps = random:one_in(2), waits = random:one_in(2), crashes = random:one_in(4),
    faults = random:one_in(2) and model.has_requests == true, other_actors = true,
    states = not random:one_in(4), guidance = not random:one_in(4),
  }
  self.names = { table.unpack(users, 1, random:one_in(4) and #users or random:between(1, #users)) }
  return self
end

--- Draws plain requests for as few actors as possible.
---@param model phub.simulation.model
---@param run phub.simulation.run
---@param random phub.testing.random
---@return phub.simulation.generator
function Generator.steady(model, run, random)
  local self = new(model, run, random, { 8 })
  self.has = { new_texts = true }
  self.names = { run.rules.users[1] }
  return self
end

local function draw_name(self, action)
  local random, existing = self.random, self.run.record.names[action.type]
  local favoured = self.has.guidance and self.focus[action.type]
  if favoured and not random:one_in(6) then return favoured end
  local takes_existing = action.needs_actor or self.has.other_actors and random:one_in(2)
  if existing and takes_existing then return random:one_in(2) and existing[#existing] or random:pick(existing) end
  local name = tostring(random:pick(self.run.rules.values[action.type] or self.names))
  if action.admitted[name] or not next(action.admitted) then return name end
  return random:pick(sorted_keys(action.admitted))
end

---@return string?  nil for a backend
local function draw_user(self, action, name)
  local random, users = self.random, self.run.rules.users
  local is_for_backend = self.model:is_for_backend(action)
  if not action.has_changing_access then
    return not is_for_backend and random:pick(action.admitted[name] or users) or nil
  end
  local members = self.run.record.admitted[action.type .. ":" .. name] or {}
  if is_for_backend and random:one_in(members[1] and 4 or 2) then return nil end
  return random:pick(members[1] and random:one_in(2) and members or users)
end

--- Draws again while the call seems dull in the actor's phase, or needs an actor that does not exist.
local function draw_target(self)
  local random, record = self.random, self.run.record
  local action, name, phase
  for _ = 0, REDRAWS do
    action = random:pick(self.actions)
    name = action.kind ~= "list" and draw_name(self, action) or nil
    phase = self.model.phases:of(action.type, name and record.states[action.type .. ":" .. name])
    local is_dull = self.has.guidance and random:between(1, 100) > Phases.interest(phase, action)
    local lacks_actor = action.needs_actor and not record.names[action.type]
    if not (is_dull or lacks_actor) then break end
  end
  return action, name, phase
end

local function draw_request(self)
  local random, record = self.random, self.run.record
  local verdict = self.last and record.verdicts[self.last_id]
  if verdict then Phases.count(self.last.phase, self.last.action, verdict) end
  local action, name, phase = draw_target(self)
  self.last = { action = action, phase = phase }
  if name and record.touched[action.type .. ":" .. name] then
    self.focus[action.type] = name
    self.model.phases:visit(phase, self.run, action.type, name)
  end
  self.last_id = self.last_id + 1
  local step = { action.kind, id = self.last_id, type = action.type, name = name, method = action.method }
  step.user = draw_user(self, action, step.name)
  if action.params[1] then step.args = arguments.draw(self, action.params, step) end
  if action.kind == "watch" then step.ms = random:pick { 1000, 10000, MINUTE } end
  if self.has.overlaps and not random:one_in(3) then step.overlap = random:pick { 0, 0, 0, 1, 20 } end
  if name and not action.admitted[name] then step.name = hints.refer_to(self, name, action.type) end
  return step
end

local function draw_step(self)
  local random, has = self.random, self.has
  if has.waits and random:one_in(12) then return { "wait", ms = random:pick(WAITS) } end
  if has.crashes and random:one_in(25) then
    return { "crash", node = random:between(1, #self.run.cluster), ms = random:pick { 0, 1, 20 } }
  end
  local queued = #self.run.services.faults
  if has.faults and queued < MAX_FAULTS and random:one_in(queued == 0 and 2 or 3) then
    return { "service", fault = random:pick(scripts.FAULTS) }
  end
  return draw_request(self)
end

--- Appends a step to the run's script, and performs it.
---@param step? phub.simulation.step  default: a random one
function Generator:add(step)
  if self.run.is_over then return end
  step = step or draw_step(self)
  self.last_id = math.max(self.last_id, step.id or 0)
  table.insert(self.run.script.steps, step)
  self.run:perform(step)
end

--- Repeats the steps that have brought an actor into a phase, and then favours that actor.
---@param way phub.simulation.way
function Generator:resume(way)
  for i = 1, way.length do self:add(way.script.steps[i]) end
  self.focus[way.type] = way.name
  self.has.guidance = true
end

return Generator
