-- Compares what the hooks have reported about the model's children with what has happened to them.
local sorted_keys = require "phub.internal.sorted_keys"

---@class plain.expected_hooks  what a request causes. A missing field means none
---@field altered? string[]  the ids whose specs the requesting node alters, in order
---@field may_alter? boolean  the last is not known
---@field starts? table<string, integer>  by id: the instances that start; `false`: any number
---@field is_restart? boolean  these replace instances on the same nodes
---@field moves? table<string, { from: string, to: string }|false>  by id; `false`: it may move
---@field forwarded? table<string, boolean>  by id: was it meant for a node that does not have it?
---@field drained? table  the counts of a drain

local NEVER_AT_REST = {
  pre_cluster_join = true, post_cluster_join = true, pre_cluster_leave = true, post_cluster_leave = true,
  state_lost = true, coordinator_shutdown = true,
}

local Hooks = {}
Hooks.__index = Hooks

---@param model plain.model
function Hooks.new(model)
  local self = setmetatable({ model = model, mirrors = {}, started = {} }, Hooks)
  for _, node in ipairs(model.cluster) do
    model.ask(node, "take_journal", model.hub.id)
    self.mirrors[node.name] = {}
    for _, id in ipairs(model.ids) do self.mirrors[node.name][id] = {} end
  end
  return self
end

-- ---- Events: one for each of the model's children that an entry of a journal is about

local function of_list(data) return data end

local function of_children(data)
  local items = {}
  for i, child in ipairs(data.children) do
    items[i] = { id = child.id or child.spec.id, spec = child.spec, metadata = child.metadata, node = data.node }
  end
  return items
end

local function of_moves(list)
  local items = {}
  for _, move in ipairs(list) do
    local children = of_children(move)
    table.move(children, 1, #children, #items + 1, items)
  end
  return items
end

local ITEMS = {
  pre_children_start = of_children, post_children_start = of_list, process_startups = of_list,
  children_migrated = of_children, handover_delivered = of_children, migration_deferred = of_children,
  forwarded_migration = of_moves,
  child_data_alter = function(data) return { { id = data.spec.id } } end,
}

--- The events since the last call. Those of one node are in order.
function Hooks:take()
  local events = {}
  for _, node in ipairs(self.model.cluster) do
    for _, entry in ipairs(self.model.ask(node, "take_journal", self.model.hub.id)) do
      if NEVER_AT_REST[entry.kind] then error(("%s is called on %s"):format(entry.kind, node.name), 0) end
      local split = ITEMS[entry.kind]
      for _, event in ipairs(split and split(entry.data) or { entry.data }) do
        event.kind, event.here = entry.kind, node.name
        if self.mirrors[node.name][event.id] or event.kind == "drain_completed" then table.insert(events, event) end
      end
    end
  end
  return events
end

local function select_events(events, kind, id)
  local selected = {}
  for _, event in ipairs(events) do
    if event.kind == kind and (id == nil or event.id == id) then table.insert(selected, event) end
  end
  return selected
end

-- ---- Rules for all requests

function Hooks:check_pid(event, node, pid)
  local start = self.started[pid] or {}
  self.model.expect("the instance of " .. event.kind, { event.id, node }, { start.id, start.here })
end

local RULES = {}

function RULES.registry_pid_inserted(self, event)
  local mirror, node, pid = self.mirrors[event.here][event.id], next(event.instances)
  self:check_pid(event, node, pid)
  self.model.expect("the instance that an insertion replaces", nil, mirror[node])
  mirror[node] = pid
end

function RULES.registry_pid_removed(self, event)
  local mirror = self.mirrors[event.here][event.id]
  for _, node in ipairs(event.nodes) do
    if not mirror[node] then error(("%s removes no instance of %s"):format(event.here, event.id), 0) end
    mirror[node] = nil
  end
end

function RULES.child_process_pid_update(self, event)
  self:check_pid(event, event.node, event.pid)
  if event.here == event.node then self:announce(event) end
end

function RULES.process_startups(self, event)
  self:check_pid(event, event.here, event.pid)
  self:announce(event)
end

function RULES.post_children_start(self, event)
  if event.pid then return self:check_pid(event, event.here, event.pid) end
  self.model.expect("the reason of a failed start", "on purpose", event.result)
end

function RULES.pre_children_start(self, event)
  self.model.expect("the arguments of pre_children_start", 2, #event.spec.start[3]) -- the subject and its mark
end

--- An instance's own node reports it either as a startup or as a restart.
function Hooks:announce(event)
  local start = self.started[event.pid]
  self.model.expect("the hook that has reported a start before " .. event.kind, nil, start.announced_by)
  start.announced_by = event.kind
end

function Hooks:read()
  local events = self:take()
  for _, start in ipairs(select_events(events, "start")) do
    if start.pid then self.started[start.pid] = start end
  end
  for _, event in ipairs(events) do
    if RULES[event.kind] then RULES[event.kind](self, event) end
  end
  return events
end

function Hooks:check_mirrors(registry)
  for _, id in ipairs(self.model.ids) do
    local instances = registry[id] and registry[id].instances or {}
    for _, name in ipairs(sorted_keys(self.mirrors)) do
      self.model.expect(("the instances of %s by the hooks of %s"):format(id, name), instances, self.mirrors[name][id])
    end
    for _, pid in pairs(instances) do
      if not self.started[pid].announced_by then error(("no hook reports %s of %s"):format(pid, id), 0) end
    end
  end
end

-- ---- Rules for what a request expects

function Hooks:check_altered(step, events)
  local seen, expected = {}, {}
  for i, event in ipairs(select_events(events, "child_data_alter")) do seen[i] = { event.here, event.id } end
  for i, id in ipairs(step.hooks.altered or {}) do expected[i] = { step.node.name, id } end
  if step.hooks.may_alter and #seen < #expected then table.remove(expected) end
  self.model.expect("the calls of child_data_alter", expected, seen)
end

function Hooks:check_starts(step, events, id)
  local expected, count = (step.hooks.starts or {})[id], 0
  local is_disturbed = step.disturbance and id == step.ids[1]
  if expected == false or is_disturbed or (expected and self.model:chooses_active()) then return end
  for _, start in ipairs(select_events(events, "start", id)) do
    if start.pid then
      count = count + 1
      local hook = step.hooks.is_restart and "child_process_pid_update" or "process_startups"
      if not self.model:is_sleeper(id) then self.model.expect("the hook for " .. id, hook, start.announced_by) end
    end
  end
  self.model.expect("the starts of " .. id, expected or 0, count)
end

function Hooks:check_moves(step, events, id)
  local move = (step.hooks.moves or {})[id]
  if move == false then return end
  local seen = {}
  for i, event in ipairs(select_events(events, "children_migrated", id)) do
    seen[i] = { from = event.here, to = event.node }
  end
  self.model.expect("children_migrated for " .. id, { move }, seen)
  for _, event in ipairs(select_events(events, "handover_delivered", id)) do
    local is_to_replica = self.model.factor > 1 and event.node ~= event.here -- which becomes the active one
    local delivery = { from = event.here, to = event.node }
    if not is_to_replica then self.model.expect("handover_delivered for " .. id, move, delivery) end
  end
end

function Hooks:check_forwarded(step, events, id)
  local expected = (step.hooks.forwarded or {})[id]
  if expected == nil then return end
  local count, places = 0, " " .. table.concat(self.model.children[id].places or self.model.members, " ") .. " "
  for _, event in ipairs(select_events(events, "forwarded_migration", id)) do
    self.model.expect("the node of forwarded_migration", step.node.name, event.here)
    if not places:find(" " .. event.node .. " ", 1, true) then error(id .. " is not on " .. event.node, 0) end
    count = count + 1
  end
  self.model.expect("the calls of forwarded_migration for " .. id, expected and 1 or 0, count)
end

function Hooks:check_drained(step, events)
  local seen = {}
  for i, event in ipairs(select_events(events, "drain_completed")) do
    seen[i] = { moved = event.moved, forced = event.forced, kept = event.kept }
  end
  self.model.expect("drain_completed", { step.hooks.drained }, seen)
end

--- What has happened so far does not belong to the next request.
function Hooks:begin_step() self:read() end

---@param step plain.step
---@param registry table  at rest
function Hooks:check_step(step, registry)
  local events = self:read()
  self:check_mirrors(registry)
  self:check_altered(step, events)
  self:check_drained(step, events)
  for _, id in ipairs(self.model.ids) do
    self:check_starts(step, events, id)
    self:check_moves(step, events, id)
    self:check_forwarded(step, events, id)
  end
end

return Hooks
