-- Finds migrations that read a field which no stored value has, and drop another one unread.
--
-- A key may be a user's data. So only the words of the program are remembered or named.
local accesses = require "phub.app.command.check.accesses"
local core = require "phub.core"
local program = require "phub.internal.program"
local sources = require "phub.app.command.check.sources"

local typos = {}

local next = core.unordered_next
local SAMPLES = 1000 -- of each version. Beyond these, only a value with a new field is observed
local UNNAMED = "another field"

---@class phub.check.migrated  the states of a type, or the rows of one of its collections
---@field def phub.actor.definition
---@field option "migrate_state"|"migrate_row"
---@field stored table<string, true>[]  the names of fields, by depth
---@field samples table<integer, integer>  by version
---@field suspects table<string, { id: string, dropped: string, count: integer, depth: integer }>  by absent field

---@class phub.check.typos
---@field words table<string, true>
---@field groups table<string, phub.check.migrated>
local Typos = {}
Typos.__index = Typos

---@return phub.check.typos
function typos.new()
  local words = {}
  sources.each_line(function(line)
    for word in line:gmatch "[%a_][%w_]*" do words[word] = true end
  end)
  return setmetatable({ words = words, groups = {} }, Typos)
end

---@param words table<string, true>
---@param stored table<string, true>[]
---@param value table
---@param depth integer
---@return boolean has_new_field
local function note_fields(words, stored, value, depth)
  stored[depth] = stored[depth] or {}
  local has_new_field = false
  for key, field in next, value do
    if words[key] and not stored[depth][key] then
      stored[depth][key] = true
      has_new_field = true
    end
    if type(field) == "table" and note_fields(words, stored, field, depth + 1) then has_new_field = true end
  end
  return has_new_field
end

---@param words table<string, true>
---@param fields table<string, true>
---@return string
local function list_names(words, fields)
  local names = {}
  for name in next, fields do
    if words[name] then table.insert(names, name) end
  end
  table.sort(names)
  return names[1] and table.concat(names, ", ") or UNNAMED
end

---@class phub.check.stored_value
---@field id string
---@field value any  stays unchanged
---@field version integer
---@field collection? string  of a row

---@param def phub.actor.definition
---@param stored phub.check.stored_value
---@param migrate fun(value: table): any
function Typos:visit(def, stored, migrate)
  if type(stored.value) ~= "table" or stored.version >= def.state_version then return end
  local key = def.name .. ":" .. (stored.collection or "")
  local option = stored.collection and "migrate_row" or "migrate_state"
  local group = self.groups[key] or { def = def, option = option, stored = {}, samples = {}, suspects = {} }
  self.groups[key] = group
  local samples = group.samples[stored.version] or 0
  if not note_fields(self.words, group.stored, stored.value, 1) and samples >= SAMPLES then return end
  group.samples[stored.version] = samples + 1
  local seen = accesses.observe(core.copy(stored.value), migrate)
  if not seen or not next(seen.dropped) then return end
  for field, depth in next, seen.absent do
    if self.words[field] then
      local suspect = group.suspects[field]
      suspect = suspect or { id = stored.id, dropped = list_names(self.words, seen.dropped), count = 0, depth = depth }
      suspect.count = suspect.count + 1
      group.suspects[field] = suspect
    end
  end
end

---@param found phub.check.findings
function Typos:report(found)
  for _, group in next, self.groups do
    local def, option = group.def, group.option
    for field, suspect in next, group.suspects do
      if not group.stored[suspect.depth][field] then
        found:add(suspect.id, {
          severity = "warning", kind = "unread_field", type = def.name, place = program.place_of(def[option]),
          text = ("%s reads the field %s, which no old %s has, and drops %s unread")
            :format(option, field, option:match "_(.*)", suspect.dropped),
          advice = "Check the spelling, or a deploy erases the dropped values. Set a new field without reading it.",
        }, suspect.count)
      end
    end
  end
end

return typos
