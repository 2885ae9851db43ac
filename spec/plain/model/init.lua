-- A model of one hub at rest. It says which of four children exist, with which spec, and where they may run.
--
-- Each step makes one request of requests.lua, which compares the result with the model and changes the model.
-- When the hub has come to rest again, every registry must agree with the model, and the hooks with the registries.
local draw = require "spec.plain.draw"
local entries = require "spec.plain.entries"
local hooks = require "spec.plain.model.hooks"
local report = require "spec.plain.report"
local sorted_keys = require "phub.internal.sorted_keys"

local STEPS = 14
local POLL_MS, PATIENCE_MS = 400, 90000
local STEADY_MS = 40000 -- after the recovery, the rest of the minute in which an unsteady node takes no children
local SLEEP_AFTER_MS = 1000
local NEWS_MS = 400 -- for a change to reach all nodes, also through a slow custom strategy

---@class plain.subject
---@field version integer  the argument of its spec
---@field metadata integer  the `version` in its metadata, which only an update changes
---@field altered_by integer  the number of a node
---@field mapping? table<string, true>  the nodes of a guided child
---@field places? string[]  the sorted nodes that have it; nil: the request may have chosen any
---@field pids? table<string, string>  by node: the instances that the request must leave alone

---@class plain.model
---@field hub plain.hub
---@field cluster phub.testing.cluster
---@field members string[]  the sorted names of the nodes that run children
---@field factor integer  the instances of each child
---@field ids string[]
---@field children table<string, plain.subject>
---@field hooks table  of hooks.lua
---@field versions integer  so far
---@field touched table<string, true>  the ids of the last request
---@field drained? string
local Model = {}
Model.__index = Model

--- Calls a function of node/subjects.lua.
function Model.ask(node, name, ...)
  return node:run(function(...) return require "spec.plain.node.subjects"[name](...) end, ...)
end

--- Makes a call of phub on that node.
function Model:request(node, name, ...)
  local outcome = self.ask(node, "request", name, self.ids, self.hub.id, ...)
  report.trace("%s: %s%s -> %s", node.name, name, report.show { ... }, report.show(outcome.err or outcome.value))
  return outcome
end

function Model.expect(what, expected, seen)
  expected, seen = report.show(expected), report.show(seen)
  if expected ~= seen then error(("%s: %s instead of %s"):format(what, seen, expected), 0) end
end

function Model:is_durable(id) return self.hub.factor == 1 and (id == "m3" or id == "m4") end

function Model:is_sleeper(id) return self:is_durable(id) and id == "m4" end

--- True for a child that is in no registry and on no node while it sleeps.
function Model:sleeps_in_database(id) return self:is_sleeper(id) and self.hub.storage == "database" end

--- True if a replica that starts may take the active role from another one, which then restarts.
function Model:chooses_active() return self.hub.strategies.redundancy.name == "custom_redundancy" end

--- True if instances stay where a drain has put them, so that only a new instance follows the strategy.
function Model:is_sticky() return self.hub.strategies.distribution.options.sticky == true end

--- A spec that differs from all earlier ones.
function Model:new_spec(id, fails)
  self.versions = self.versions + 1
  local subject = { hub = self.hub.id, id = id, version = self.versions, fails = fails or nil }
  return {
    id = id, start = { "spec.plain.node.subjects", "start", { subject } },
    durable = self:is_durable(id) or nil, sleep_after = self:is_sleeper(id) and SLEEP_AFTER_MS or nil,
  }
end

function Model:node_named(name)
  for _, node in ipairs(self.cluster) do
    if node.name == name then return node end
  end
end

function Model:set_broken(is_broken)
  for _, node in ipairs(self.cluster) do self.ask(node, "set_broken", is_broken) end
end

-- ---- Comparing

function Model:check_places(id, places)
  local child = self.children[id]
  self.expect("the number of instances of " .. id, self.factor, #places)
  if child.places then self.expect("the nodes of " .. id, child.places, places) end
  local is_taken = {}
  for _, name in ipairs(places) do is_taken[name] = true end
  for _, name in ipairs(child.lasting_places or {}) do
    self.expect(("that %s is still on %s"):format(id, name), true, is_taken[name])
  end
  for _, name in ipairs(places) do
    local is_allowed = child.mapping and child.mapping[name] or not child.mapping and name ~= self.drained
    local is_member = self:node_named(name).number ~= self.hub.observer
    if not (is_allowed and is_member) then error(("%s may not run on %s"):format(id, name), 0) end
  end
end

function Model:check_entry(id, entry)
  local child = self.children[id]
  self.expect("that the registry has " .. id, child ~= nil and not self:sleeps_in_database(id), entry ~= nil)
  if not entry then return end
  local subject, mark = table.unpack(entry.spec.start[3])
  self.expect("the version of " .. id, child.version, subject.version)
  self.expect("the node that has altered " .. id, child.altered_by, tonumber(mark:match "%d+"))
  self.expect("the metadata of " .. id, { version = child.metadata, is_altered = true }, entry.metadata)
  if self:is_sleeper(id) then return self.expect("the instances of a sleeper", {}, entry.instances) end
  self:check_places(id, sorted_keys(entry.instances))
  if self.touched[id] and self:chooses_active() then return end
  for name, pid in pairs(child.pids or {}) do self.expect("the pid of " .. id, pid, entry.instances[name]) end
end

--- Raises unless all registries agree with the model and with each other. Returns one of them.
function Model:check_registries()
  local first
  for _, node in ipairs(self.cluster) do
    local registry = self.ask(node, "look_up", self.hub.id, self.ids)
    if first then self.expect("the registry of " .. node.name, first, registry) end
    first = first or registry
  end
  for _, id in ipairs(self.ids) do self:check_entry(id, first[id]) end
  return first
end

--- A request may still be undone after its result, so the registries have to be right twice in a row.
function Model:await_rest()
  local deadline, agreements = self.cluster:now() + PATIENCE_MS, 0
  while true do
    self.cluster:sleep(POLL_MS)
    local is_right, registry = pcall(self.check_registries, self)
    agreements = is_right and agreements + 1 or 0
    if agreements == 2 then return registry end
    if self.cluster:now() > deadline and not is_right then error(registry, 0) end
  end
end

--- Every node lists exactly the children that exist, also those that sleep in a database.
function Model:check_selection()
  local node, listed, expected = draw.one(self.cluster), {}, {}
  local some = self.children[draw.one(self.ids)]
  local version = some and draw.chance(0.5) and some.metadata or nil
  local selector, options = { prefix = "m", metadata = version and { version = version } }, { limit = draw.pick(1, 9) }
  repeat
    local outcome = self:request(node, "phub.children", selector, options)
    self.expect("the error of a listing", nil, outcome.err)
    for _, child in ipairs(outcome.value) do table.insert(listed, { child.id, child.spec.start[3][1].version }) end
    options.after = outcome.value.next
  until not options.after
  for _, id in ipairs(self.ids) do
    local child = self.children[id]
    if child and child.metadata == (version or child.metadata) then table.insert(expected, { id, child.version }) end
  end
  self.expect("the selected children", expected, listed)
end

--- Only a call shows which spec an instance has, and where a sleeper is.
function Model:check_reply(id)
  local child = self.children[id]
  local outcome = self:request(draw.one(self.cluster), "phub.call", id, "version", PATIENCE_MS)
  if not child then return self.expect("a call to " .. id, "no_child", (outcome.err or {}).code) end
  self.expect("the version that runs as " .. id, child.version, (outcome.value or outcome.err).version)
  if not self:is_sleeper(id) then return end
  self:check_places(id, { outcome.value.node })
  child.places = not self:sleeps_in_database(id) and { outcome.value.node } or nil
end

-- ---- Steps

--- A request means the same whether its child runs, sleeps or backs off.
---@return "wakes"|"backs off"|nil
function Model:disturb(id)
  if not self.children[id] or draw.chance(0.6) then return nil end
  local node = draw.one(self.cluster)
  if self:is_sleeper(id) then
    self:check_reply(id)
    self.cluster:sleep(NEWS_MS)
    return "wakes"
  end
  self:set_broken(true)
  local outcome = self:request(node, "phub.restart_child", id, { timeout = NEWS_MS })
  self.expect("a restart that fails", "timeout", (outcome.err or {}).code)
  self:set_broken(false)
  self.children[id].pids = nil
  return "backs off"
end

function Model:remember(registry)
  for id, child in pairs(self.children) do
    if not self:is_sleeper(id) then
      child.pids = registry[id].instances
      child.places = sorted_keys(child.pids)
      child.lasting_places = nil
    end
  end
end

---@param request plain.request
function Model:step(request)
  local first, second = draw.one(self.ids), draw.one(self.ids)
  local step = { node = draw.one(self.cluster), ids = { first, second ~= first and second or nil }, hooks = {} }
  self.touched = { [first] = true, [second] = true }
  step.disturbance = self:disturb(first)
  self.hooks:begin_step()
  request.run(self, step)
  local registry = self:await_rest()
  self.hooks:check_step(step, registry)
  self:remember(registry)
  self:check_selection()
  for _, id in ipairs(step.ids) do self:check_reply(id) end
  if step.finish then step.finish() end
  local sleeper = self:is_sleeper "m4" and self.children.m4
  if sleeper or step.finish then self:remember(self:await_rest()) end
end

--- Raises what it finds.
---@param run plain.run  whose cluster has recovered
---@param hub plain.hub
function Model.play(run, hub)
  local self = setmetatable({
    hub = hub, cluster = run.cluster, ids = { "m1", "m2", "m3", "m4" }, children = {}, versions = 0, touched = {},
  }, Model)
  if not run.plan.is_gentle then run.cluster:sleep(STEADY_MS) end
  for _, node in ipairs(run.cluster) do self:request(node, "phub.undrain") end
  self.members = self:request(run.cluster[1], "phub.nodes", { include_local = true }).value
  self.factor = math.min(math.tointeger(hub.factor) or #self.members, #self.members)
  if hub.is_guided and self.factor < (math.tointeger(hub.factor) or 0) then return end -- no child_mapping is valid
  self:await_rest()
  self.hooks = hooks.new(self)
  local requests = {}
  for _, name in ipairs(run.plan.requests) do
    local fits = entries.named[name].fits
    if not fits or fits(hub) then table.insert(requests, name) end
  end
  for number = 1, requests[1] and STEPS or 0 do
    local request = entries.named[draw.one(requests)]
    local ok, problem = pcall(self.step, self, request)
    if not ok then error(("hub %s, request %d (%s): %s"):format(hub.id, number, request.name, problem), 0) end
  end
end

return Model
