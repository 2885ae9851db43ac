-- The context of a process: on whose behalf its code runs. A callback needs none, because its instance says that.
--
--   sender      a request, a route or a command, which names the origin of its messages
--   reader      the code of a read, which must not act
--   migration   a migrate_state
--   transaction the function of an SQL transaction, which must not act either
--   view        the view of an actor, in a program that uses phub.sql
--
-- Contexts nest. An inner one inherits the origin and the guard, unless it has its own.
local core = require "phub.core"

local contexts = {}

---@class phub.once.context
---@field kind "sender"|"reader"|"migration"|"transaction"|"view"
---@field subject? table  the reader or the migration, as the layer above describes it
---@field origin? phub.once.origin
---@field guard? function  through which the layer above passes the messages of the process
---@field package pid? phub.pid
---@field package outer? phub.once.context

local of_process = {} ---@type table<phub.pid, phub.once.context>

local Context = {}
function Context:__close() of_process[self.pid] = self.outer end

--- The calling process has this context until the result is closed.
---@param context phub.once.context
---@return phub.once.context
function contexts.enter(context)
  local pid = core.self()
  local outer = of_process[pid]
  if outer then
    context.outer = outer
    context.origin = context.origin or outer.origin
    context.guard = context.guard or outer.guard
  end
  context.pid = pid
  of_process[pid] = setmetatable(context, Context)
  return context
end

---@param pid? phub.pid  by default the calling process
---@return phub.once.context?
function contexts.current(pid) return of_process[pid or core.self()] end

--- The subject of the calling process's context, if that context is of this kind.
---@param kind "reader"|"migration"|"transaction"|"view"
---@return any
function contexts.subject(kind)
  local context = of_process[core.self()]
  if context and context.kind == kind then return context.subject end
end

return contexts
