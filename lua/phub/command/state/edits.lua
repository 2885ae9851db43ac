-- Compares the input of `phub state set` with the saved state, for edits that the operator cannot have meant.
local sorted_keys = require "phub.internal.sorted_keys"

local edits = {}

local DRIFT_MS = 1000 -- moves and corrections of the clock shift a due time
local MAX_EXACT = 1 << 53 -- a double holds every integer up to this
local MAX_DOUBLE_DIGITS = 17
local MAX_NAMES, MAX_NAME_BYTES = 5, 60
local TIMERS_DIFFER = 'timers cannot be set here, and these differ: %s. Leave "timers" out to keep the saved ones. ' ..
  "A method can set timers, and phub restore FILE --only ID brings them back"
local ROUNDED = "the input has %s where %d is saved, as if a tool had rounded it to a double. " ..
  "Edit it with a tool that keeps 64-bit integers, such as jq 1.7, or add --force"

-- ---- timers --------------------------------------------------------------------------------------

--- An interval moves on by itself, by at least its period.
---@param given any
---@param saved? table
---@return boolean
local function is_same_timer(given, saved)
  if type(given) ~= "table" or not saved then return false end
  if given.every ~= saved.every then return false end
  if given.due == saved.due then return true end -- both may be infinite
  if not math.type(given.due) then return saved.every ~= nil and given.due == nil end
  local moved_ms = saved.due - given.due
  local has_fired = saved.every ~= nil and given.due > 0 and moved_ms >= saved.every - DRIFT_MS
  return has_fired or math.abs(moved_ms) <= DRIFT_MS
end

---@param given any  the field "timers" of the input
---@param saved table<string, table>
---@return string? problem
function edits.check_timers(given, saved)
  if given == nil then return nil end
  if type(given) ~= "table" then return '"timers": an object expected' end
  local differs = {}
  for name, timer in pairs(given) do differs[tostring(name)] = not is_same_timer(timer, saved[name]) or nil end
  for name in pairs(saved) do differs[name] = given[name] == nil or differs[name] end
  local names = sorted_keys(differs) ---@type string[]
  if not names[1] then return nil end
  local shown = {}
  for i = 1, math.min(#names, MAX_NAMES) do shown[i] = names[i]:sub(1, MAX_NAME_BYTES) end
  return TIMERS_DIFFER:format(table.concat(shown, ", ") .. (#names > MAX_NAMES and ", ..." or ""))
end

-- ---- large integers ------------------------------------------------------------------------------

---@alias phub.state.numbers table<string, number>  by their exact texts

---@param value any
---@param found phub.state.numbers
---@param seen table<table, true>
local function collect(value, found, seen)
  if math.type(value) then
    if value >= MAX_EXACT or value <= -MAX_EXACT then found[("%q"):format(value)] = value end
  elseif type(value) == "table" and not seen[value] then
    seen[value] = true
    for key, item in next, value do
      collect(key, found, seen)
      collect(item, found, seen)
    end
  end
end

--- The numbers from 2^53 on, wherever they are, since an edit may move them.
---@param state any
---@param rows any
---@return phub.state.numbers?  nil if there are none
function edits.large_numbers(state, rows)
  local found = {}
  collect({ state, rows }, found, {})
  return next(found) and found or nil
end

--- Tools print a double in full, or with up to 17 digits and then zeros.
---@param number number
---@return boolean
local function is_printed_double(number)
  local double = number + 0.0
  if number == double then return true end
  local digits = tostring(number):match "^-?(%d-)0*$"
  if #digits > MAX_DOUBLE_DIGITS then return false end
  return ("%%.%de"):format(#digits - 1):format(double):match "^[^e]*":gsub("%D", "") == digits
end

---@param given phub.state.numbers
---@param saved? phub.state.numbers
---@return string? problem
function edits.check_numbers(given, saved)
  if not saved then return nil end
  local lost = {} -- by their doubles, the saved integers that the input lacks
  for text, number in pairs(saved) do
    if math.type(number) == "integer" and not given[text] then lost[number + 0.0] = number end
  end
  for text, number in pairs(given) do
    local original = lost[number + 0.0]
    local is_rounded = original and not saved[text] and is_printed_double(number)
    if is_rounded then return ROUNDED:format(tostring(number), original) end
  end
end

return edits
