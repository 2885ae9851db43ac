-- All that the application layer adds to a node's answers, problems and metrics. It is loaded when a field is first read,
-- whether or not the program uses that layer: a node that declares no actors still reports undeclared types.
local application_layer = require "phub.internal.application_layer"

---@class phub.inspect.extension
---@field questions table<string, phub.peer.handler>
---@field problem_kinds table<string, phub.problem.kind[]>  by the kind of hubs that they follow
---@field read_facts fun(hub_ids: table<string, any>): fun(facts: phub.problem.facts)  for these kinds; may wait
---@field recent_errors fun(): phub.inspect.recent_error[]  for this node's report
---@field add_to_status fun(status: phub.inspect.status, reports: table<string, phub.problems.report>)
---@field find_rename fun(): phub.problem.finding|false|nil  of a stored type; nil: the cluster cannot tell now
---@field accept_renames fun()  may wait
---@field totals string[][]  see metrics.totals
---@field add_totals fun(values: table<string, number>)
---@field write_metrics fun(lines: string[])  for Prometheus
---@field status_of fun(hub: string, id: string, pid?: phub.pid): phub.once.status?  no pid: the child is being stopped
---@field explain_instance fun(status: phub.once.status, parts: string[])  appends to the text of `phub why`
---@field list_tasks fun(hub: string, id: string): phub.inspect.task_list?
---@field explain_tasks fun(tasks: phub.inspect.task_list, parts: string[])  likewise
---@field input_of fun(pid: phub.pid): phub.once.input?  the message whose callback is running or suspended
---@field visible_state fun(module: table, state: any): any  of a gen_server, as its program knows it
---@field contents_of fun(pid: phub.pid, hub_id: string): phub.memory.contents?
---@field connection_bytes fun(): integer
---@field open_meter fun(filter: phub.inspect.filter): phub.measure.meter?
---@field accept_losses fun(hub_id: string)

local function nothing() end

---@type phub.inspect.extension
local HUBS_ALONE = {
  questions = {},
  problem_kinds = {},
  read_facts = function() return nothing end,
  recent_errors = function() return {} end,
  add_to_status = nothing,
  find_rename = function() return false end,
  accept_renames = nothing,
  totals = {},
  add_totals = nothing,
  write_metrics = nothing,
  status_of = nothing,
  explain_instance = nothing,
  list_tasks = nothing,
  explain_tasks = nothing,
  input_of = nothing,
  visible_state = function(_, state) return state end,
  contents_of = nothing,
  connection_bytes = function() return 0 end,
  open_meter = nothing,
  accept_losses = nothing,
}

local fields ---@type table?

---@type phub.inspect.extension
return setmetatable({}, { __index = function(_, name)
  fields = fields or application_layer.load "phub.app.operator" or HUBS_ALONE
  return fields[name]
end })
