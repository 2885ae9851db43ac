-- What phub has in place of the hooks and options of ProcessHub 0.8 that it lacks. Spelling cannot find these.
local processhub_names = {}

--- phub's name of each hook that ProcessHub has renamed since 0.4, by the newer name.
---@type table<string, string>
processhub_names.hooks = {
  pre_node_join = "pre_cluster_join",
  post_node_join = "post_cluster_join",
  pre_node_leave = "pre_cluster_leave",
  post_node_leave = "post_cluster_leave",
  child_registered = "registry_pid_inserted",
  child_unregistered = "registry_pid_removed",
  child_pid_updated = "child_process_pid_update",
  migration_completed = "children_migrated",
  children_forwarded = "forwarded_migration",
  pre_redistribution = "pre_nodes_redistribution",
  post_redistribution = "post_nodes_redistribution",
}

local STORAGE = "use the hub's option storage, which brings back all children"
local NEEDLESS = "leave it out"

---@type table<string, string>
local REMEDIES = {
  auto_recovery = STORAGE,
  registry_backend = STORAGE,
  durable = STORAGE .. ". To keep a child's state, set durable in its spec",
  remote_manifest = "use `phub backup`, or a storage in PostgreSQL",
  cluster_settle_ms = "use join_wait of the node",
  cluster_event_debounce = NEEDLESS,
  nodeup_reconcile_interval = NEEDLESS,
  req_cleanup_interval = NEEDLESS,
  call_timeout = "use timeout of the operation",
  cross_node_request_timeout = "use timeout of each operation",
  state_query_timeout = "use handover_data_wait",
  state_ttl = "use retention of hot_swap",
  forward_messages = NEEDLESS .. ", since messages that are sent by id always follow their child",
  consent_settings = "let the child call process.stay",
  when_busy = NEEDLESS .. ", since a drain always waits for its turn",
  startup_nodes = "use static_quorum with startup_confirm, or majority_quorum with initial_cluster_size",
}

--- The message for an option that is unknown where it was given.
---@param name any
---@return string?  nil unless ProcessHub has it
function processhub_names.explain(name)
  return REMEDIES[name] and "phub lacks this option of ProcessHub: " .. REMEDIES[name]
end

--- Improves a result of schema.check.
---@param rules table<string, function>
---@param key any
---@param message? string
---@return string?
function processhub_names.message_for(rules, key, message)
  return not rules[key] and processhub_names.explain(key) or message
end

return processhub_names
