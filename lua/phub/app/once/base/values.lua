-- The values that exactly-once messages are made of: ids, envelopes, packed bodies and outcomes.
local core = require "phub.app.core"
local refusal = require "phub.internal.refusal"
local value_text = require "phub.internal.value_text"

local values = {}

---@class phub.once.outcome  the result of a call or a step
---@field reply? string  packed
---@field error? any
---@field is_interrupted? true  a cancel has ended the step before its function began
---@field is_rolled_back? true  of an SQL transaction: no attempt has written anything, or ever will
---@field had_effect? true  in spite of the error, unless it is `unchanged`. Such a call is never made again
---@field unchanged? true  of a call: the target's callback has changed nothing
---@field patch? phub.once.patch  of a step, since 0.10.0: what its function has changed
---@field changes? phub.once.changes  instead, without the rule step_patches: the fields of the state that it has changed
---@field row_changes? phub.once.row_changes  of a step: the same for rows
---@field caught? string[]  of a step, since 0.10.0: the errors in its results or patch that its function has caught
---@field failed? true  of a start or stop: it has failed for some child
---@field is_pending? true  of a start or stop: the hub has accepted it

local prefix, count = nil, 0

--- An id that no other node, and no other run of this one, makes.
---@return string
function values.new_id()
  prefix = prefix or ("%016x%016x-"):format(core.once_random(), core.once_random())
  count = count + 1
  return prefix .. count
end

local Envelope = core.once_envelope

--- Marks a message as one of the protocol, which no callback sees.
---@param message table
---@return table
function values.envelope(message) return setmetatable(message, Envelope) end

---@param message any
---@return boolean
function values.is_envelope(message) return rawequal(getmetatable(message), Envelope) end

local IS_STOPPING = { [getmetatable(core.stopping())] = true } -- by metatable

---@param value any
---@return boolean  true for a result of gen_server.stopping
function values.is_stopping(value) return IS_STOPPING[getmetatable(value)] == true end

--- Raises `not_serialisable` or `too_large`.
---@param value any
---@param name string  for the error
---@return string
function values.pack(value, name)
  local packed, err = core.once_pack(value, name)
  return packed or error(err, 0)
end

--- The outcome of a cast.
---@type phub.once.outcome
values.DONE = { reply = values.pack(true, "reply") }

local function strip_metatables(value)
  if type(value) ~= "table" then return value end
  for _, field in core.unordered_next, value do strip_metatables(field) end
  return setmetatable(value, nil)
end

--- A hash that does not depend on the order of table fields. The core hashes phub's error objects as opaque bytes, so
--- a value that may contain one is hashed as plain tables.
---@param packed string
---@return integer
function values.digest(packed)
  local digest = core.once_hash(packed, true)
  if digest then return digest end
  return core.once_hash(values.pack(strip_metatables(core.once_unpack(packed)), "message"))
end

local function with_old_floats(value)
  if type(value) == "string" and value:find "^[[{]" then return core.json_old_text(value) or value end
  if type(value) ~= "table" then return value end
  for key, field in core.unordered_next, value do value[key] = with_old_floats(field) end
  return value
end

--- The digest that 0.3.0 has stored for the same request, if the caller has put results of json.encode into it. That
--- release wrote floats with more digits.
---@param packed string
---@return integer?
function values.old_digest(packed)
  local ok, old = pcall(with_old_floats, (core.once_unpack(packed)))
  local repacked = ok and core.once_pack(old, "message")
  return repacked and values.digest(repacked) or nil
end

-- Returns true if it has changed something.
local function unmark_empty_objects(value)
  if type(value) ~= "table" then return false end
  if getmetatable(value) == core.json_decoded and core.unordered_next(value) == nil then
    setmetatable(value, nil)
    return true
  end
  local has_changed = false
  for _, field in core.unordered_next, value do has_changed = unmark_empty_objects(field) or has_changed end
  return has_changed
end

--- The message as 0.9.0 has packed it, if its empty objects come from dkjson: that release took them for lists.
---@param packed string
---@return string?  nil if it has no such object
function values.with_empty_lists(packed)
  local value = core.once_unpack(packed)
  return unmark_empty_objects(value) and core.once_pack(value, "message") or nil
end

---@param code string
---@param message string
---@param reason? any
---@return phub.once.outcome
function values.failure(code, message, reason)
  local err = core.error(code, message)
  err.reason = reason
  return { error = err }
end

--- The outcome of a call with this reply. A value that cannot be sent is an error for the caller and for the server.
---@param value any
---@return phub.once.outcome
---@return phub.error?
function values.reply(value)
  local packed, err = core.once_pack(value, "reply")
  if packed then return { reply = packed } end
  if refusal.is(value) then packed, err = core.once_pack(value[1], "reply") end
  if packed then return { error = core.once_unpack(packed), had_effect = true } end
  return { error = err, had_effect = true }, err
end

--- The outcome of a call whose callback has run, and whose child has ended without a reply.
---@param reason any
---@return phub.once.outcome
function values.unanswered(reason)
  return { error = values.failure("exit", "the child has ended without a reply", reason).error, had_effect = true }
end

--- What a call with this outcome returns.
---@param outcome phub.once.outcome
---@return any
---@return phub.error?
function values.result(outcome)
  if outcome.error ~= nil then return nil, (core.copy(outcome.error)) end
  return (core.once_unpack(outcome.reply))
end

local SHOWN_BYTES = 1000

--- A value as text, for whoever has the cookie.
---@param value any
---@return string
---@return true? is_cut
function values.show(value)
  if value == nil then return "nil" end
  return value_text.short(value, SHOWN_BYTES)
end

--- An error value that can be saved and sent.
---@param err any
---@return any
function values.portable(err)
  if err ~= nil and core.once_pack(err, "error") then return err end
  return core.text(err)
end

---@param target string|phub.hub_child_spec
---@return string
function values.id_of(target) return type(target) == "table" and target.id or target --[[@as string]] end

--- A table key for a child.
---@param hub string
---@param id string
---@return string
function values.address(hub, id) return string.pack("s2", hub) .. id end

--- Asks the hub what kind of child a target is. A spec decides only if there is no child.
---@param hub string
---@param target string|phub.hub_child_spec
---@param timeout number
---@return "exactly_once"|"durable"|"plain"|nil
---@return phub.error?
function values.kind_of(hub, target, timeout)
  local spec = type(target) == "table" and target or nil
  local id = spec and spec.id or target
  local kind = core.once_kind(hub, id)
  if kind or spec and spec.exactly_once then return kind or "exactly_once" end
  if spec and spec.durable and core.hub_coverage(hub) == "seeks_cluster" then return "durable" end -- the call may found it
  local runs, err = core.child_await(hub, id, timeout)
  if runs then return core.once_kind(hub, id) or "exactly_once" end -- if it has ended again, the call will say so
  if spec and err.code == "no_child" then return spec.durable and "durable" or "plain" end
  return nil, err
end

return values
