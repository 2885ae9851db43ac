-- `update_children` on the caller's node: it computes each child's next version, and hands the change to the child's
-- node (phub.hub.updater).
local core = require "phub.core"
local existence = require "phub.hub.existence"
local release = require "phub.internal.release"
local rolling = require "phub.hub.rolling"
local selection = require "phub.hub.selection"
local updater = require "phub.hub.updater"

local update = {}

---@class phub.update_error : phub.rolling_error
---@field restored? boolean  the child `id` has its old spec and metadata, and runs if it did before

local RETRY_MS = 20
local NEWS_MS = 2000 -- for a change to reach this node's registry

--- Calls the program's function. Returns the child's next version, in the form in which a registry will have it.
---@param hub string
---@param child phub.child
---@param from phub.update.version
---@param edit fun(child: phub.child): any, any
---@return phub.update.version?, phub.error?
local function next_version(hub, child, from, edit)
  local result, problem = edit(child)
  if result ~= nil or problem ~= nil then
    return core.refuse("invalid_argument", "edit", "the function must edit the child, and return nothing")
  end
  local spec = child.spec
  if type(spec) ~= "table" or spec.id ~= from.spec.id then
    return core.refuse("invalid_child_spec", "id", "an update cannot change the id")
  end
  if spec.durable == false then spec.durable = nil end
  if spec.durable ~= from.spec.durable then
    return core.refuse("invalid_child_spec", "durable", "an update cannot change it; restart_child can add it")
  end
  local metadata, err = core.copy(child.metadata or {}, "metadata")
  if err then return nil, err end
  if selection.is_same(spec, from.spec) then return { spec = from.spec, metadata = metadata } end
  local admitted, refusal = core.prepare_edited_spec(hub, spec, { metadata = metadata })
  return admitted and { spec = admitted, metadata = metadata }, refusal
end

--- Asks the child's node, and the next one if that is lost. Any member will do for a child that no node has.
---@param job phub.update.job
---@return phub.error?
local function delegate(job)
  local hub, id = job.hub, job.to.spec.id
  local deadline = core.now() + updater.time_limit(job)
  while true do
    local err = existence.await(hub, id, core.now() + job.ms)
    if err then return err end
    local node = updater.holders(hub, id)[1] or (core.nodes(hub) or {})[1] or core.node_self()
    err = select(2, updater.ask(node, { "update_child", job }, updater.time_limit(job)))
    if not err or not updater.IS_TRANSIENT[err.code] then return err end
    if core.is_partitioned(hub) then return core.error("partitioned", "the hub has no quorum on this node") end
    if core.now() >= deadline then return core.error("timeout", "the child's node does not answer: " .. err.message) end
    core.sleep(RETRY_MS)
  end
end

--- The caller's next lookup or update must find the outcome.
---@param hub string
---@param replaced phub.update.version
local function await_news(hub, replaced)
  local deadline = core.now() + NEWS_MS
  while updater.is_listed(hub, replaced) and core.now() < deadline do core.sleep(1) end
end

---@param hub string
---@param child phub.child
---@param ms number
---@param edit fun(child: phub.child)
---@return boolean? has_changed
---@return phub.error?
local function update_child(hub, child, ms, edit)
  if release.has_members_before(hub, release.V0_11) then
    return nil, core.error("not_supported", "update_children works once all nodes of the hub are upgraded")
  end
  local from = core.copy { spec = child.spec, metadata = child.metadata }
  from.spec.durable = from.spec.durable or nil
  local was_down = child.waiting ~= nil and child.waiting ~= "asleep"
  local has_replicas = next(child.instances, (next(child.instances))) ~= nil
  local to, err = next_version(hub, child, from, edit)
  if not to then return nil, err end
  local has_changed = not selection.is_same(from, to)
  -- If an earlier update has died together with the child's node, some replicas still run by the previous spec.
  if not has_changed and not has_replicas then return false end
  local goal = selection.is_same(from.spec, to.spec) and "settled" or "running"
  err = delegate { hub = hub, from = from, to = to, ms = ms, goal = goal, was_down = was_down }
  if not err then
    if has_changed then await_news(hub, from) end
    return has_changed
  end
  ---@cast err phub.update_error
  if has_changed and err.restored then await_news(hub, to) end
  err.restored = err.restored or false
  return nil, err
end

--- The caller has checked the types of the arguments.
---@param hub phub.hub_or_id
---@param which phub.which_children
---@param edit fun(child: phub.child)
---@param options phub.rolling_options
---@return phub.rolling_result?, phub.update_error?
function update.update_children(hub, which, edit, options)
  local result, err = rolling.run("update_children", hub, which, options, function(hub_id, child, ms)
    return update_child(hub_id, child, ms, edit)
  end)
  if not err then return result end
  ---@cast err phub.update_error
  local is_untouched = err.id and err.restored == nil -- the child's node was never asked
  if is_untouched and err.code ~= "no_child" then err.restored = true end
  return nil, err
end

return update
