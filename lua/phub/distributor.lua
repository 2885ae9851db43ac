-- The service under the functions of `phub` that start and stop children.
local callable = require "phub.internal.callable"
local core = require "phub.core"
local schema = require "phub.internal.schema"
local builtin = require "phub.strategy.builtin"
local departures = require "phub.strategy.departures"
local redistribution = require "phub.hub.redistribution"
local terminate = require "phub.hub.terminate"
local which = require "phub.hub.which"

---@class phub.distributor
local distributor = {}

local defaults = {
  timeout = 10000,
  awaitable = false,
  async_wait = false,
  check_existing = true,
  on_failure = "continue",
  await_timeout = 60000,
}

local stop_rules = {
  timeout = schema.ms,
  await_timeout = schema.ms,
  awaitable = schema.boolean,
  async_wait = schema.boolean,
}

local which_rules = { timeout = schema.ms }

local function check_options(options, rules)
  local key, message = schema.check(options or {}, rules)
  if key ~= nil then return core.refuse("invalid_option", tostring(key), message) end
end

local function check_optional_table(n, name, value)
  if value ~= nil and type(value) ~= "table" then schema.argerror(n, name, "table", value, 4) end
end

--- A new table of start options: what is missing has its default, what is there stays.
---@param opts? phub.start_options
---@return phub.start_options
function distributor.default_init_opts(opts)
  check_optional_table(1, "default_init_opts", opts)
  ---@type table<string, any>
  local complete = { metadata = {}, init_cids = {} }
  for name, value in pairs(defaults) do
    complete[name] = value
  end
  for name, value in next, opts or {} do
    complete[name] = value
  end
  return complete
end

-- Lua looks a function up among the loaded modules to name it in an error, so an alias must be another function.
local function renamed(name, fn)
  return function(...) return schema.relay(name, 0, fn, ...) end
end

--- As `phub.start_children`.
---@type fun(hub: phub.hub_or_id, specs: phub.hub_child_spec[], options?: phub.start_options): "start_initiated"|phub.start_future|nil, phub.error?
distributor.init_children = renamed("init_children", core.start_children)

--- As `phub.stop_children`.
---@type fun(hub: phub.hub_or_id, ids: string[], options?: phub.stop_options): "stop_initiated"|phub.stop_future|nil, phub.error?
distributor.stop_children = renamed("stop_children", core.stop_children)

--- Starts children on behalf of a redistribution. `node` is where they are meant to go; where they do
--- go is the distribution strategy's word. A child that exists counts as started.
---@type fun(hub: phub.hub_or_id, node: string, children_data: ({ spec: phub.hub_child_spec, metadata?: phub.metadata }|[phub.hub_child_spec, phub.metadata?])[], options?: phub.start_options): "redistribution_initiated"|"no_children_to_redistribute"|phub.start_future|nil, phub.error?
function distributor.children_redist_init(hub, node, children_data, options)
  children_data = departures.with_named_fields(children_data)
  departures.note_start(hub, children_data) -- even if an argument is wrong
  local alive, err = schema.hub("children_redist_init", hub)
  if type(node) ~= "string" then schema.argerror(2, "children_redist_init", "string", node) end
  if type(children_data) ~= "table" then schema.argerror(3, "children_redist_init", "table", children_data) end
  check_optional_table(4, "children_redist_init", options)
  local migration = departures.current(hub)
  local result
  if alive then result, err = redistribution.start(hub, node, children_data, options or {}) end
  if not (err and migration and err.code == "not_alive") then return result, err end
  if not departures.has_all(migration, children_data) or (options and options.awaitable) then return nil, err end
  return "redistribution_initiated" -- from a node that leaves, too
end

-- ---- children_terminate ------------------------------------------------------------------------

local function check_strategy(strategy)
  if strategy == nil then return end
  local definition = builtin.definition(strategy)
  if definition and definition.kind == "synchronization" then return end
  if not definition and type(strategy) == "table" and callable.is(strategy.propagate) then return end
  return core.refuse("invalid_option", "sync_strategy", "a synchronization strategy expected")
end

local function check_ids(ids)
  local n = 0
  for _ in next, ids do n = n + 1 end
  for i = 1, n do
    if type(ids[i]) ~= "string" then
      local err = core.error("children_not_list", "a list of child ids expected")
      err.index = ids[i] ~= nil and i or nil
      return nil, err
    end
  end
end

--- Stops those of the children that this node holds, and tells all registries. Waits until that is done. Of a
--- replicated child only the local instance ends, and the hub starts another one.
---@param hub phub.hub_or_id
---@param child_ids string[]
---@param sync_strategy? phub.strategy  without effect: the hub's own tells the registries
---@param stop_opts? phub.stop_options
---@return { id: string, result: "ok"|"not_found"|any, node: string }[]?
---@return phub.error? err
function distributor.children_terminate(hub, child_ids, sync_strategy, stop_opts)
  local alive, err = schema.hub("children_terminate", hub)
  if type(child_ids) ~= "table" then schema.argerror(2, "children_terminate", "table", child_ids) end
  check_optional_table(3, "children_terminate", sync_strategy)
  check_optional_table(4, "children_terminate", stop_opts)
  local migration = departures.current(hub)
  if not alive and not migration then return nil, err end -- from a node that leaves, children still move
  for _, check in ipairs { { check_ids, child_ids }, { check_strategy, sync_strategy },
    { check_options, stop_opts, stop_rules } } do
    err = select(2, check[1](table.unpack(check, 2, 3)))
    if err then return nil, err end
  end
  core.check_wait()
  stop_opts = stop_opts or {}
  local timeout = math.min(stop_opts.timeout or defaults.timeout, stop_opts.await_timeout or defaults.await_timeout)
  local by_id
  by_id, err = terminate.here(hub, child_ids, stop_opts, timeout)
  if not by_id then return nil, err end
  local results, node = {}, core.node_self()
  for i, id in ipairs(child_ids) do
    results[i] = { id = id, result = by_id[id] or "not_found", node = node }
  end
  return results
end

-- ---- which_children ----------------------------------------------------------------------------

--- The children that run on this node, as `phub.which_children(hub, "local")`.
---@param hub phub.hub_or_id
---@param opts? { timeout?: number }  there is nothing to wait for
---@return phub.node_children?
---@return phub.error? err
function distributor.which_children_local(hub, opts)
  local alive, err = schema.hub("which_children_local", hub)
  check_optional_table(2, "which_children_local", opts)
  if not alive then return nil, err end
  err = select(2, check_options(opts, which_rules))
  if err then return nil, err end
  return which.here(hub)
end

--- The children that run on each node, as `phub.which_children(hub, "global")`.
---@param hub phub.hub_or_id
---@param opts? { timeout?: number }  ms, default 5000: a node silent for longer has `error = "timeout"`
---@return phub.node_children[]?
---@return phub.error? err
function distributor.which_children_global(hub, opts)
  local alive, err = schema.hub("which_children_global", hub)
  check_optional_table(2, "which_children_global", opts)
  if not alive then return nil, err end
  err = select(2, check_options(opts, which_rules))
  if err then return nil, err end
  return which.global(hub, opts and opts.timeout)
end

return distributor
