-- Topics: a message to all processes that have subscribed to a name, on any node, and who they are.
require "phub.internal.lua_version"
local core = require "phub.core"
require "phub.internal.error"

---@class phub.topic.options
---@field info? any  what others see of the subscriber (default `true`); at most 64 KiB
---@field presence? boolean  also tells who comes and goes (default false)
---@field limit? integer  misses messages while so many are unread in its mailbox (default 1000)

---@class phub.topic
local topic = {
  --- The caller gets { "topic", name, message } of all that is published from now on, until it unsubscribes or ends;
  --- { "topic_missed", name, count } where messages are missing; and with `presence` also
  --- { "topic_joined", name, pid, info } and { "topic_left", name, pid, info } of other subscribers. Subscribing again
  --- changes the options. `nil, err`: `invalid_option`; `not_serialisable`, `too_large` (the info).
  ---@type fun(name: string, options?: phub.topic.options): true?, phub.error?
  subscribe = core.subscribe,
  --- Ends the caller's subscription: false when it had none. What its mailbox holds stays there.
  ---@type fun(name: string): boolean
  unsubscribe = core.unsubscribe,
  --- Sends a message (not nil) to all subscribers, on all nodes in view. Never waits. `nil, err`: `not_serialisable`,
  --- `too_large`.
  ---@type fun(name: string, message: any): true?, phub.error?
  publish = core.publish,
  --- All subscribers, on all nodes in view.
  ---@type fun(name: string): table<phub.pid, any>
  subscribers = core.subscribers,
}

return topic
