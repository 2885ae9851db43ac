-- The error codes that the manual gives each function. Any function may answer `not_alive`.
local MESSAGES = "no_child timeout exit calling_self circular_call noconnection busy start_failed storage_failed " ..
  "missing_child_mapping invalid_placement "
local STARTS = "already_started partitioned missing_child_mapping invalid_child_mapping child_replication_mismatch " ..
  "invalid_placement"
local SUPERVISORS = "noproc exit invalid_argument not_supported not_found running restarting already_started " ..
  "already_present start_failed"
local LISTINGS = "timeout partitioned storage_failed"
local ANY = true -- the reason of a process or a future

local LISTS = {
  ["phub.start_link"] = "already_started storage_failed",
  ["phub.start_children"] = STARTS,
  ["phub.stop_children"] = LISTINGS,
  ["phub.children"] = LISTINGS,
  ["phub.restart_children"] = LISTINGS .. " no_child noconnection",
  ["phub.process_list"] = "timeout",
  ["phub.registry_dump"] = "timeout",
  ["phub.tag_query"] = "timeout storage_failed",
  ["phub.metadata_query"] = "timeout storage_failed",
  ["phub.restart_child"] = "no_child invalid_child_spec invalid_placement timeout partitioned noconnection",
  ["phub.update_children"] = LISTINGS .. " no_child invalid_child_spec invalid_placement busy",
  ["phub.migrate_child"] = "no_child node_not_found start_failed timeout incompatible_strategies partitioned " ..
    "invalid_placement",
  ["phub.drain"] = "incompatible_strategies no_target_nodes partitioned undrained",
  ["phub.call"] = MESSAGES,
  ["phub.cast"] = MESSAGES,
  ["phub.send"] = MESSAGES,
  ["phub.register_hook_handlers"] = "handler_id_not_unique",
  ["distributor.children_redist_init"] = STARTS,
  ["distributor.children_terminate"] = "partitioned",
  ["gen_server.start"] = ANY,
  ["gen_server.start_link"] = ANY,
  ["gen_server.call"] = MESSAGES .. "noproc",
  ["gen_server.cast"] = MESSAGES .. "noproc",
  ["gen_server.stop"] = MESSAGES .. "noproc",
  ["future.await"] = ANY,
  ["future.all"] = ANY,
  ["future.any"] = ANY,
  ["process.send"] = "busy noproc noconnection",
  ["process.send_after"] = "noconnection",
  ["process.receive"] = "timeout",
  ["process.info"] = "not_supported noproc",
  ["process.alive"] = "not_supported",
  ["process.register"] = "already_registered noproc invalid_argument",
  ["process.unregister"] = "noproc",
  ["process.stay"] = "no_child",
  ["process.save"] = "no_child storage_failed invalid_argument incompatible_strategies exit",
  ["process.saved"] = "no_child storage_failed invalid_argument incompatible_strategies exit",
  ["supervisor.start_link"] = SUPERVISORS,
  ["supervisor.start_child"] = SUPERVISORS,
  ["supervisor.terminate_child"] = SUPERVISORS,
  ["supervisor.restart_child"] = SUPERVISORS,
  ["supervisor.delete_child"] = SUPERVISORS,
  ["supervisor.which_children"] = SUPERVISORS,
  ["supervisor.count_children"] = SUPERVISORS,
  ["topic.subscribe"] = "noproc",
  ["node.start"] = "already_started",
  ["node.stop"] = "node_not_started",
  ["node.connect"] = "node_not_started refused timeout unreachable not_found name_conflict closed",
  ["node.disconnect"] = "node_not_started",
}

local codes = {}

-- A program may name a static child, a supervisor, or a server that has used process.save, by a durable spec.
local function is_refused_conversion(code, err)
  return code == "invalid_child_spec" and err.message:find("cannot become durable", 1, true) ~= nil
end

-- Code may outlive the process in whose name it runs, and a rolling change ends with that process.
local function has_lost_caller(code, err)
  return code == "exit" and err.message:find("that has asked for this future has ended", 1, true) ~= nil
end

function codes.may_return(name, code, err)
  local list = LISTS[name] or ""
  local is_rolling = name == "phub.restart_children" or name == "phub.update_children"
  if is_rolling and has_lost_caller(code, err) then return true end
  if list == MESSAGES and is_refused_conversion(code, err) then return true end
  return list == ANY or code == "not_alive" or (" " .. list .. " "):find(" " .. code .. " ", 1, true) ~= nil
end

--- A process that stops itself, and a hook's handler that outlives its hub, get an error raised.
function codes.may_raise(text)
  return text:find("wait for its own end", 1, true) or text:find("in whose name this runs has ended", 1, true)
end

return codes
