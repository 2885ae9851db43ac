-- Warnings and progress of work on backups. This layer prints nothing: its user sets the two callbacks.
-- The texts contain names of files, nodes and children, which are not escaped.

---@class phub.backup.notices
---@field warn fun(text: string)  about a problem that does not end the work
---@field progress fun(text: string)
return {
  warn = function() end,
  progress = function() end,
}
