-- Draws the steps of one run while it proceeds, so that a step can use earlier replies.
--
-- Each run has its own weights of methods, few names, and only some kinds of faults (swarm testing).
local arguments = require "phub.app.testing.simulation.arguments"
local hints = require "phub.app.testing.simulation.hints"
local Pairing = require "phub.app.testing.simulation.pairing"
local Phases = require "phub.app.testing.simulation.phases"
local scripts = require "phub.app.testing.simulation.scripts"
local sorted_keys = require "phub.internal.sorted_keys"

---@class phub.simulation.drawn
---@field id integer
---@field action phub.simulation.action
---@field phase phub.simulation.phase
---@field name? string
---@field first_method? integer  in the run's record; nil if another request was under way

---@class phub.simulation.generator
---@field model phub.simulation.model
---@field run phub.simulation.run
---@field random phub.testing.random
---@field has table<string, boolean>  what this run enables
---@field names string[]
---@field actions phub.simulation.action[]  each as often as its weight
---@field last_id integer
---@field last? phub.simulation.drawn  the last request that was drawn by itself
---@field partner? phub.simulation.step  the second call of a pair, which is the next step
---@field focus table<string, string>  the name of the favoured actor, by type
local Generator = {}
Generator.__index = Generator

local MINUTE, DAY = 60000, 86400000
local WAITS = { 2000, 15000, MINUTE, 20 * MINUTE, DAY, 31 * DAY }
local MAX_FAULTS = 4 -- that wait for a request
local REDRAWS = 30
local PAIR_EVERY, MAX_CANDIDATES = 2, 24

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

--- Draws pairs of calls, and single requests between them. Leaves the phases as they are.
---@param model phub.simulation.model
---@param run phub.simulation.run
---@param random phub.testing.random
---@return phub.simulation.generator
function Generator.paired(model, run, random)
  local self = new(model, run, random, { 4 })
  self.has = { pairs = true, other_actors = true, states = true, guidance = true }
  self.names = run.rules.users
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

local function learn_from_last(self)
  local record, last = self.run.record, self.last
  self.last = nil
  local verdict = last and record.verdicts[last.id]
  if not verdict then return end
  if not self.has.pairs then Phases.count(last.phase, last.action, verdict) end
  for i = last.first_method or math.maxinteger, #record.methods do
    local method = record.methods[i]
    local is_other = method.type ~= last.action.type or method.name ~= last.name
    if is_other then self.model.pairing:learn(last.action, method.type) end
  end
end

local function hide_random_name(self, step, action)
  if step.name and not action.admitted[step.name] then step.name = hints.refer_to(self, step.name, action.type) end
end

local function draw_request(self)
  local random, record = self.random, self.run.record
  learn_from_last(self)
  local action, name, phase = draw_target(self)
  self.last = { id = self.last_id + 1, action = action, phase = phase, name = name }
  if not next(self.run.pending) then self.last.first_method = #record.methods + 1 end
  if name and record.touched[action.type .. ":" .. name] then
    self.focus[action.type] = name
    if not self.has.pairs then self.model.phases:visit(phase, self.run, action.type, name) end
  end
  self.last_id = self.last_id + 1
  local step = { action.kind, id = self.last_id, type = action.type, name = name, method = action.method }
  step.user = draw_user(self, action, step.name)
  if action.params[1] then step.args = arguments.draw(self, action.params, step) end
  if action.kind == "watch" then step.ms = random:pick { 1000, 10000, MINUTE } end
  if self.has.overlaps and not random:one_in(3) then step.overlap = random:pick { 0, 0, 0, 1, 20 } end
  hide_random_name(self, step, action)
  return step
end

--- Prefers arguments that the actor's state has, such as the name of something that it holds.
local function draw_likely_arguments(self, action, step, state)
  local is_held, args = Pairing.texts_in(state), nil
  for _ = 1, self.random:pick { 1, 4, 4 } do
    args = arguments.draw(self, action.params, step)
    for _, value in pairs(self.run.record:resolve(args)) do
      if type(value) == "string" and is_held[value] then return args end
    end
  end
  return args
end

--- A call for one of the actors in whose phase it has succeeded before, or has hardly been tried.
---@return phub.simulation.candidate?
local function draw_candidate(self, action)
  local random, record = self.random, self.run.record
  local fitting = {}
  for _, name in ipairs { draw_name(self, action), table.unpack(record.names[action.type] or {}) } do
    local phase = self.model.phases:of(action.type, record.states[action.type .. ":" .. name])
    local has_succeeded = Phases.has_succeeded(phase, action)
    if has_succeeded or has_succeeded == nil and random:one_in(3) then table.insert(fitting, name) end
  end
  if not fitting[1] then return nil end
  local name = random:pick(fitting)
  local id = action.type .. ":" .. name
  local step = { action.kind, type = action.type, name = name, method = action.method }
  step.user = draw_user(self, action, name)
  local members = record.admitted[id] or {}
  if step.user and members[1] and not random:one_in(4) then step.user = random:pick(members) end
  if action.params[1] then step.args = draw_likely_arguments(self, action, step, record.states[id]) end
  hide_random_name(self, step, action)
  return { action = action, step = step }
end

---@return phub.simulation.step?  the first call
local function draw_pair(self)
  local random, candidates = self.random, {}
  learn_from_last(self)
  local actions = self.model.survey.actions
  for _, index in ipairs(random:sample(math.min(#actions, MAX_CANDIDATES), #actions)) do
    local action = actions[index]
    for _ = 1, action.writes and (random:one_in(4) and 2 or 1) or 0 do
      candidates[#candidates + 1] = draw_candidate(self, action)
    end
  end
  local first, second = self.model.pairing:choose(self.run.record, candidates, random)
  if not (first and second) then return nil end
  first.id = self.last_id + 1
  second.id = self.last_id + 2
  self.partner = second
  return first
end

local function draw_step(self)
  local random, has, partner = self.random, self.has, self.partner
  self.partner = nil
  if partner then return partner end
  local may_pair = has.pairs and not next(self.run.pending)
  local first = may_pair and random:one_in(PAIR_EVERY) and draw_pair(self)
  if first then return first end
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
