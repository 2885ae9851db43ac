-- What `phub status` shows of tasks and methods.
local out = require "phub.command.base.print"
local timestamp = require "phub.internal.timestamp"

local report = {}

---@param status phub.inspect.status
function report.show_tasks(status)
  local tasks = status.tasks
  if tasks then
    out.line(("\ntasks: %d running, %d waiting, %d suspended"):format(tasks.running, tasks.waiting, tasks.suspended))
  end
end

---@param status phub.inspect.status
function report.show_errors(status)
  local errors = status.errors or {}
  if errors[1] then out.line "\nERRORS IN THE LAST 15 MINUTES" end
  for _, group in ipairs(errors) do out.line(out.plain(timestamp.in_zone(group.time) .. "  " .. group.text)) end
end

return report
