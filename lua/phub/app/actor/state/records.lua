-- What phub itself keeps for an actor, beside the state: its incarnation, and groups of keyed values such as the ids of
-- its tasks. Like rows, they commit with the method, cost what each change costs, and end with the actor. They count
-- against no limit, and neither `self` nor `phub state` shows them.
local core = require "phub.app.core"
local format = require "phub.app.rows.format"
local once = require "phub.app.once"

local records = {}

local INCARNATION = once.INCARNATION

-- These records lie among the rows, in a collection without a name.
local prefixes = {}
local function prefix_of(group)
  prefixes[group] = prefixes[group] or format.prefix "" .. string.pack("s1", group)
  return prefixes[group]
end

-- A register that is lost must never read as "no such record".
local function check_readable(result)
  if result ~= false then return result end
  core.once_crash(core.self())
  error(core.error("exit", "the instance has lost its saved records, and restarts"), 0)
end

local function read(instance, name)
  local changed = instance.records and instance.records[name]
  if changed ~= nil then return changed or nil end
  return check_readable(core.once_saved_record(core.self(), name))
end

local function write(instance, name, value)
  instance.records = instance.records or {}
  instance.records[name] = value or false
end

--- A random number that stays the same until the actor is deleted. The first call makes one, which a replay gets as well,
--- and saves it with the method as the record `I`.
---@param instance phub.actor.instance  whose method is running
---@return integer
function records.incarnation(instance)
  local incarnation = read(instance, INCARNATION)
  if incarnation then return incarnation end
  local seed = once.server() and once.seed() or core.once_random() -- a history entry is made after the method
  incarnation = ("<i8"):unpack(core.hmac_sha256(("<i8"):pack(seed), "incarnation"))
  write(instance, INCARNATION, incarnation)
  return incarnation
end

--- The value as the running method sees it. The caller must not change it.
---@param instance phub.actor.instance
---@param group string
---@param key phub.rows.key
---@return any
function records.get(instance, group, key) return read(instance, format.name(prefix_of(group), key)) end

--- The value as last saved by the actor with this pid, on this node. False if its register is lost.
---@param pid phub.pid
---@param group string
---@param key phub.rows.key
---@return any
function records.saved(pid, group, key) return core.once_saved_record(pid, format.name(prefix_of(group), key)) end

--- Changes a value with the method's commit. nil removes it.
---@param instance phub.actor.instance
---@param group string
---@param key phub.rows.key
---@param value any  that can be saved, and is not false
function records.put(instance, group, key, value)
  records.incarnation(instance) -- by which the end of the actor knows that there are records to remove
  write(instance, format.name(prefix_of(group), key), value)
end

--- The keys of a group as last saved, in ascending order. Only for the actor's process.
---@param group string
---@return phub.rows.key[]
function records.saved_keys(group) return check_readable(core.once_row_keys(core.self(), prefix_of(group))) end

--- A value in a result of core.state_unpack that has its rows.
---@param saved table
---@param group string
---@param key phub.rows.key
---@return any
function records.find(saved, group, key) return saved.rows and saved.rows[format.name(prefix_of(group), key)] end

--- The group and the key in the name of a record among the rows; nil for a row of the program.
---@param name string
---@return string?
---@return phub.rows.key?
function records.parse(name)
  local prefix = format.prefix ""
  if name:sub(1, #prefix) ~= prefix then return nil end
  return format.parse(format.ROW .. name:sub(#prefix + 1))
end

local function do_nothing() end

--- Adds the method's changes to those of its rows.
---@param instance phub.actor.instance
---@param changes phub.once.records?
---@return phub.once.records?
function records.add_changes(instance, changes)
  if not instance.records then return changes end
  if not changes then return { values = instance.records, on_save = do_nothing } end
  for name, value in core.unordered_next, instance.records do changes.values[name] = value end
  return changes
end

return records
