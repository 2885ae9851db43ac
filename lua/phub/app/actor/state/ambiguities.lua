-- Finds the methods whose commit would not be what their code suggests.
local context = require "phub.app.actor.base.context"
local core = require "phub.app.core"
local once = require "phub.app.once"
local program = require "phub.internal.program"
local states = require "phub.app.actor.state.states"

local ambiguities = {}

local PASSED_ON = "%s:%s changes self and returns the error of this call, which keeps the change. To discard the " ..
  "change, write assert around the call. To keep it, write return nil, err.reason or err.code"
local CLEARED = "%s:%s sets self.%s to nil, which brings its default back: write false, or assign the default"
local LISTED = "%s:%s changes a row of %s from this list, which returns copies: save it with put(key, row), or " ..
  "change the result of get(key)"
local REPLACED = "this schedule of %s replaces another one that the same run has set: tell them apart by an " ..
  "argument, or call actor.cancel in between"

--- The program's line of each call from a method that has failed. It is false after a tail call.
---@type table<phub.error, string|false>
local failed_calls = setmetatable({}, { __mode = "k" })

---@param instance phub.actor.instance
---@param method string
---@param place string|false|nil  by default that of the method
---@param format string  begins with the type and the method
---@param ... string
local function refuse(instance, method, place, format, ...)
  local def = instance.def
  once.refuse_ambiguity(place or program.place_of(def.methods[method]), format, def.name, method, ...)
end

---@param err phub.error  that a call to an actor is about to return
function ambiguities.note_failed_call(err)
  if context.current() then failed_calls[err] = program.place() or false end
end

--- After a method that has returned nil and an error.
---@param instance phub.actor.instance
---@param method string
---@param data table  its `self`
---@param err phub.error
function ambiguities.check_returned_error(instance, method, data, err)
  local def = instance.def
  if failed_calls[err] == nil or def.is_hidden then return end
  local before = instance.data and core.once_unpack(core.once_saved_state(core.self())) or core.copy(def.state)
  if core.equals_packed(data, (core.once_pack(states.adopt(def, before), "state"))) then return end
  refuse(instance, method, failed_calls[err], PASSED_ON)
end

--- After a method that has left this field of `defaults` nil.
---@param instance phub.actor.instance
---@param method string
---@param field string
function ambiguities.refuse_cleared_field(instance, method, field) refuse(instance, method, nil, CLEARED, field) end

--- After a method that has listed rows. One that returns a table may have changed them for its caller.
---@param instance phub.actor.instance
---@param method string
---@param reply phub.actor.reply
function ambiguities.check_listed_rows(instance, method, reply)
  if type(reply[1] or reply.details) == "table" then return end
  local collection, place = instance.transaction:find_lost_change()
  if collection then refuse(instance, method, place, LISTED, collection) end
end

--- Before a method sets a schedule.
---@param instance phub.actor.instance
---@param name string  of the timer
---@param method string  that it calls
---@param when integer|string  the interval, or the text of the cron schedule
function ambiguities.check_schedule(instance, name, method, when)
  instance.schedules = instance.schedules or {}
  local earlier = instance.schedules[name]
  instance.schedules[name] = when
  if earlier and earlier ~= when then once.refuse_ambiguity(program.place() or instance.def.place, REPLACED, method) end
end

return ambiguities
