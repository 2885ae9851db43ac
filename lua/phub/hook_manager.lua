-- Hooks of a hub: who is called, and calls of one's own hooks.
require "phub.internal.lua_version"
local core = require "phub.core"
local schema = require "phub.internal.schema"
local handlers = require "phub.hub.hook_handlers"

---@class phub.hook_manager
local hook_manager = {
  --- Has a function called whenever that happens. Refused with `handler_id_not_unique` (`err.ids`),
  --- `invalid_option` (`err.key`).
  ---@type fun(hub: phub.hub_or_id, key: string, handler: phub.hook_handler): true?, phub.error?
  register_handler = handlers.registers("register_handler", true),
  --- The same for several: all of them, or none.
  ---@type fun(hub: phub.hub_or_id, key: string, handlers: phub.hook_handler[]): true?, phub.error?
  register_handlers = handlers.registers "register_handlers",
  --- Ends that, by the id of the handler; an unknown one is no error.
  ---@type fun(hub: phub.hub_or_id, key: string, id: string): true?, phub.error?
  cancel_handler = handlers.cancels("cancel_handler", true),
}

--- The handlers of a key, in the order in which they are called.
---@param hub phub.hub_or_id
---@param key string
---@return phub.hook_handler[]?
---@return phub.error? err
function hook_manager.registered_handlers(hub, key)
  local alive, err = schema.hub("registered_handlers", hub)
  key = handlers.check_key("registered_handlers", key)
  if not alive then return nil, err end
  local list = {}
  for i, record in ipairs(handlers.of(hub, key)) do
    list[i] = { p = 0 }
    for name, value in next, record.given do list[i][name] = value end
  end
  return list
end

--- Calls the handlers of a key, here and now. One that waits goes on by itself.
---@param hub phub.hub_or_id
---@param key string
---@param data any  each handler gets this value itself
---@return true?
---@return phub.error? err
function hook_manager.dispatch_hook(hub, key, data)
  local alive, err = schema.hub("dispatch_hook", hub)
  key = handlers.check_key("dispatch_hook", key)
  if not alive then return nil, err end
  core.hooks_call(hub, handlers.of(hub, key), data)
  return true
end

--- The same for several hooks, one after the other.
---@param hub phub.hub_or_id
---@param hooks { [1]: string, [2]: any }[]  key and data of each
---@return true?
---@return phub.error? err  `invalid_option`: then none was dispatched
function hook_manager.dispatch_hooks(hub, hooks)
  local alive, err = schema.hub("dispatch_hooks", hub)
  if type(hooks) ~= "table" then schema.argerror(2, "dispatch_hooks", "table", hooks) end
  if not alive then return nil, err end
  local n = 0
  for _ in next, hooks do n = n + 1 end
  for i = 1, n do
    local entry = hooks[i]
    if type(entry) ~= "table" or type(entry[1]) ~= "string" then
      return core.refuse("invalid_option", ("[%d]"):format(i), "{ key, data } expected, got " .. schema.describe(entry))
    end
  end
  for _, entry in ipairs(hooks) do
    core.hooks_call(hub, handlers.of(hub, handlers.key(entry[1])), entry[2])
  end
  return true
end

--- Lets the handlers of a key change the data, one after the other: each gets what the one before has
--- returned. They cannot wait.
---@param hub phub.hub_or_id
---@param key string
---@param data any
---@return any data
---@return phub.error? err
function hook_manager.dispatch_alter_hook(hub, key, data)
  local alive, err = schema.hub("dispatch_alter_hook", hub)
  key = handlers.check_key("dispatch_alter_hook", key)
  if not alive then return nil, err end
  return core.hooks_alter(handlers.of(hub, key), data)
end

return hook_manager
