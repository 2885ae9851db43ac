-- Finds out whether the conditions of `phub each` or `phub find` miss actors that the operator means.
local conditions = require "phub.app.command.base.conditions"
local json = require "phub.inspect.json"
local query = require "phub.app.find.query"

local misses = {}

---@alias phub.each.first_row fun(plan: phub.find.plan): phub.find.row?

---@class phub.each.misses
---@field certain string[]  for which the command fails
---@field guessed string[]  warnings

---@class phub.each.reading  the conditions, with the other type that the words for one field could have
---@field field string
---@field where table
---@field advice string
---@field is_quoted? boolean  the operator has chosen text, so a miss is a mistake only if nothing matches

local KINDS = { string = "text", number = "a number", boolean = "a boolean" }

--- The word for the same characters as another type: 42 for "42", and the reverse.
---@param word string
---@return string?
local function other_spelling(word)
  local value = conditions.value_of(word)
  if type(value) ~= "string" then return json.string(word) end
  if type(conditions.value_of(value)) ~= "string" then return value end
  if value:find "^[+-]?%d+$" then return json.encode(tonumber(value)) end -- JSON has neither 007 nor +7
end

--- For the conditions whose values look like numbers or booleans.
---@param words string[]  valid conditions
---@return phub.each.reading[]
function misses.other_readings(words)
  local readings, spellings = {}, {}
  for _, condition in ipairs(words) do
    local field, operator, word = conditions.split(condition)
    local other = other_spelling(word)
    if other then
      local kind, other_kind = KINDS[type(conditions.value_of(word))], KINDS[type(conditions.value_of(other))]
      local advice = ("%s matches only %s; for %s, write '%s%s%s'")
        :format(condition, kind, other_kind, field, operator, other)
      table.insert(readings, { field = field, advice = advice, is_quoted = word:find '^"' ~= nil })
    end
    table.insert(spellings, field .. operator .. (other or word))
  end
  local respelt = conditions.parse(spellings) or {}
  for _, reading in ipairs(readings) do
    reading.where = assert(conditions.parse(words))
    for i, comparison in ipairs(respelt) do
      if comparison[1] == reading.field then reading.where[i] = comparison end
    end
  end
  if readings[2] then -- an actor may have the other type in all of these fields
    local first = readings[1]
    table.insert(readings, { field = first.field, advice = first.advice, is_quoted = first.is_quoted, where = respelt })
  end
  return readings
end

--- Actors that have a wanted value, but as another type.
---@param first_row phub.each.first_row
---@param type_name string
---@param words string[]
---@param is_empty boolean
---@param found phub.each.misses
local function add_other_types(first_row, type_name, words, is_empty, found)
  local is_named = {}
  for _, reading in ipairs(misses.other_readings(words)) do
    local plan = query.plan(type_name, { where = reading.where, select = { reading.field } })
    local row = plan and first_row(plan)
    if row and not is_named[row.name] then
      is_named[row.name] = true
      local value = json.encode(row.fields[reading.field])
      local has_both_types = other_spelling(value) ~= nil -- a range of texts also has those that are no numbers
      local is_certain = has_both_types and (is_empty or not reading.is_quoted)
      table.insert(is_certain and found.certain or found.guessed, ("%s:%s has the %s %s, but %s")
        :format(type_name, row.name, reading.field, value, reading.advice))
    end
  end
end

--- The habits of other languages, which are plain text here.
---@param words string[]
---@param found phub.each.misses
local function add_foreign_syntax(words, found)
  for _, condition in ipairs(words) do
    local field, operator, word = conditions.split(condition)
    local meant = word:match "^=(.+)$" or word:match "^'(.+)'$"
    local fact = ("%s compares with the text %s"):format(condition, json.string(word))
    if meant then
      table.insert(found.certain, ("%s; write %s%s%s"):format(fact, field, operator, meant))
    elseif word == "null" or word == "nil" then
      table.insert(found.certain, fact .. "; no condition matches an absent field")
    elseif word:find "[*,|]" then
      table.insert(found.guessed, fact .. "; conditions have neither patterns nor lists")
    end
  end
end

---@param first_row phub.each.first_row
---@param type_name string
---@param words string[]
---@param is_empty boolean  no actor has matched
---@return phub.each.misses
function misses.find(first_row, type_name, words, is_empty)
  local found = { certain = {}, guessed = {} }
  add_other_types(first_row, type_name, words, is_empty, found)
  if is_empty then add_foreign_syntax(words, found) end
  return found
end

--- Fields that no actor has. An absent value sorts before all others.
---@param first_row phub.each.first_row
---@param plan phub.find.plan
---@param texts string[]
function misses.add_unknown_fields(first_row, plan, texts)
  for _, condition in ipairs(plan.conditions) do
    local field = condition.field
    local row = first_row((assert(query.plan(plan.type, { order = "-" .. field, select = {} }))))
    if row and row.fields[field] == nil then
      table.insert(texts, ("no %s has stored a field %s that a condition can match"):format(plan.type, field))
    end
  end
end

return misses
