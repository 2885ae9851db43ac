-- Recognises records that a later release has written. Their child is suspended, and the records stay as they are.
--
-- A later release may add fields, and records with a new first letter, which this one ignores. For any other change it
-- raises the version of the journal or the release of its rules, or gives the record a field `version`.
local core = require "phub.core"
local instances = require "phub.app.once.base.instance"
local rules = require "phub.app.once.replay.rules"
local values = require "phub.app.once.base.values"

local formats = {}

local next = core.unordered_next

local UNKNOWN = "%s, which phub %s cannot read. Run the newer release that has written it"

---@class phub.once.record_format
---@field letter string
---@field name? string  a pattern for the rest of the name
---@field kinds? table<string, true>

---@type phub.once.record_format
local ENTRY = { letter = instances.ENTRY, name = "^s?%d+$",
  kinds = { call = true, cast = true, step = true, start = true, stop = true } }

---@type phub.once.record_format[]
local OTHERS = {
  { letter = instances.CAST, name = "^%d+$", kinds = { cast = true, send = true, cancel = true } },
  { letter = instances.RECEIPT },
  { letter = instances.CLOCK },
  { letter = instances.ENDED },
}

---@param format phub.once.record_format
---@param name string
---@param record any
---@return boolean
local function is_known(format, name, record)
  if type(record) ~= "table" or record.version ~= nil then return false end
  if format.name and not name:find(format.name) then return false end
  return not (format.kinds and record.kind) or format.kinds[record.kind] == true
end

---@param format phub.once.record_format
---@param records table<string, table>
---@return string?
local function find_unknown(format, records)
  for name, record in next, records[format.letter] do
    if not is_known(format, name, record) then
      return UNKNOWN:format(("its record %q has an unknown version"):format(format.letter .. name), core.version)
    end
  end
end

-- A journal that is never saved, and that only shows the suspension.
---@param problem string
---@return phub.once.journal
local function placeholder(problem)
  local message = { callback = "handle_info", body = values.pack("unknown", "message") }
  return { head = { message = message }, entries = {}, unreadable = problem }
end

--- What stands for a stored journal that cannot be read; nil if it can.
---@param records table<string, table>  by kind and name
---@return phub.once.journal?
function formats.unreadable_journal(records)
  local head = records[instances.JOURNAL][""]
  local fields = type(head) == "table" and head or {}
  local problem = find_unknown(ENTRY, records)
  local _, unknown = rules.of_journal(fields)
  if unknown then problem = UNKNOWN:format("its journal has " .. unknown, core.version) end
  local has_message = type(fields.message) == "table" and type(fields.message.body) == "string"
  if not has_message then
    return placeholder(problem or UNKNOWN:format("its journal has an unknown version", core.version))
  end
  return problem and { head = head, entries = {}, unreadable = problem, foreign = records[instances.ENTRY] }
end

--- The same if any other record cannot be read.
---@param records table<string, table>
---@return phub.once.journal?
function formats.unreadable_records(records)
  for i = 1, #OTHERS do
    local problem = rawget(records, OTHERS[i].letter) and find_unknown(OTHERS[i], records)
    if problem then return placeholder(problem) end
  end
end

--- True for a record for which `unreadable_records` suspends its child.
---@param name string  with its letter
---@param packed string
---@return boolean
function formats.is_unreadable(name, packed)
  for _, format in ipairs(OTHERS) do
    if format.letter == name:sub(1, 1) then return not is_known(format, name:sub(2), (core.once_unpack(packed))) end
  end
  return false
end

return formats
