-- What `phub why` says about a child with exactly_once, and about the tasks of an actor.
local stuck = require "phub.app.operator.stuck"
local tasks = require "phub.app.operator.tasks"
local waits = require "phub.inspect.processes.waits"

local why = {}

local duration_text = waits.duration_text

---@param running { message: string, ms: number }
---@return string
local function running_text(running)
  return ("has been running %s for %s"):format(running.message, duration_text(running.ms))
end

---@param step { name?: string, ms: number }
---@return string
local function step_text(step)
  return ("has been in %s for %s"):format(step.name and "the step " .. step.name or "a step", duration_text(step.ms))
end

---@param status phub.once.status
---@return string?
local function delay_text(status)
  if status.obstacle then return "repeats its SQL transaction until the outcome is known: " .. status.obstacle end
  if status.retries_in then return "waits, and repeats its request in " .. duration_text(status.retries_in) end
  local limit = status.limit
  if not limit then return nil end
  local text = ("has waited %s for the limit %s"):format(duration_text(limit.ms), limit.name)
  if not limit.error then return text end
  return ("%s, whose child _limit:%s does not answer (%s)"):format(text, limit.name, limit.error)
end

---@param status phub.once.status
---@param parts string[]
function why.explain_instance(status, parts)
  parts[#parts + 1] = status.running and running_text(status.running)
  parts[#parts + 1] = status.step and step_text(status.step)
  parts[#parts + 1] = delay_text(status)
  for _, text in ipairs(stuck.texts(status)) do parts[#parts + 1] = text end
end

---@param found phub.inspect.task_list
---@param parts string[]
function why.explain_tasks(found, parts) table.insert(parts, tasks.text(found)) end

return why
