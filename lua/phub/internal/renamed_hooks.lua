-- phub's name of each hook that ProcessHub has renamed since 0.4, by the newer name. Spelling cannot find these.
---@type table<string, string>
return {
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
