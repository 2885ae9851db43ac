-- What operators learn of the application layer: the table that inspect/extension.lua declares.
--
-- Every node loads this for `phub status` and its metrics. So these modules load no other part of the layer before a
-- question needs it, and find what the program uses in phub.app.in_use.
local facts = require "phub.app.operator.facts"
local in_use = require "phub.app.in_use"
local metrics = require "phub.app.operator.metrics"
local processes = require "phub.app.operator.processes"
local recent_errors = require "phub.app.operator.recent_errors"
local renames = require "phub.app.operator.renames"
local stuck = require "phub.app.operator.stuck"
local tasks = require "phub.app.operator.tasks"
local why = require "phub.app.operator.why"

local function add_to_status(status, reports)
  local errors = recent_errors.merge(reports)
  status.errors = errors[1] and errors
  status.tasks = tasks.count()
end

local function status_of(hub, id, pid)
  if pid then return stuck.status(pid) end
  return stuck.status_of_stopping(hub, id)
end

local function connection_bytes() return in_use.gateways and in_use.gateways.memory() or 0 end

local function accept_losses(hub_id)
  if in_use.once then in_use.once.cancel_unlisted_tasks(hub_id) end
end

---@type phub.inspect.extension
return {
  questions = require "phub.app.operator.questions",
  problem_kinds = require "phub.app.operator.problem_kinds",
  read_facts = facts.read,
  recent_errors = recent_errors.here,
  add_to_status = add_to_status,
  find_rename = renames.find,
  accept_renames = renames.accept,
  totals = metrics.TOTALS,
  add_totals = metrics.add_totals,
  write_metrics = metrics.write,
  status_of = status_of,
  explain_instance = why.explain_instance,
  list_tasks = tasks.list,
  explain_tasks = why.explain_tasks,
  input_of = processes.input_of,
  visible_state = processes.visible_state,
  contents_of = processes.contents_of,
  connection_bytes = connection_bytes,
  open_meter = function(filter) return require "phub.app.operator.meter".open(filter) end,
  accept_losses = accept_losses,
}
