-- Describes errors and journal entries without stored values, because a check's output reaches the logs of CI.
--
-- A text is kept only as far as it is known to come from code: from Lua's messages, phub's, or a literal of the program.
-- As a result, errors that differ only in their values have one description, by which findings are grouped.
local core = require "phub.core"
local errors = require "phub.internal.error"
local messages = require "phub.app.actor.base.messages"
local sources = require "phub.app.command.check.sources"

local causes = {}

local MAX_BYTES = 200
local OMITTED = "..."

-- Each pattern matches the part of a message that holds only types, and names in the code.
local SAFE_PARTS = {
  "^attempt to [%a ]+ value %(%a+ '[%w_?]+'%)",
  "^attempt to [%a ]+ value",
  "^attempt to compare %a+ with %a+",
  "^attempt to %a+ a '%a+' with a '%a+'",
  "^attempt to perform 'n[/%%]+0'",
  "^bad argument #%d+ to '[%w_ .]+' %(%a+ expected, got [%a ]+%)",
  "^bad argument #%d+ to '[%w_ .]+'",
  "^'for' [%a ]+ must be a number",
  "^bad 'for' [%a ]+ %(number expected, got %a+%)",
  "^table index is %a+",
  "^number has no integer representation",
  "^assertion failed!",
  "^stack overflow",
  '^[%a.: ]*actor type [%w_-]+ has no %a+ "[%w_]+"',
  "^actor%.[%a_]+ works only inside a method",
  "^actor%.[%a_]+ works only inside a task",
  "^actor%.wait: [%w_-]+:[%w_]+ is no reader: add it to the option reads",
  "^actor%.[%a_]+: %a+ expected",
  "^[%w_]+ is both a field and a method",
  "^the state of an actor must be a table",
  "^the program calls os.exit",
  "^the task has taken the new branch of the marker %b\"\"",
}

-- Many actors fail with the same words, and the sources may be large.
local MAX_CACHED = 10000
local literals, cached = {}, 0

---@param text string
---@return boolean
local function is_literal(text)
  if literals[text] ~= nil then return literals[text] end
  if cached == MAX_CACHED then literals, cached = {}, 0 end
  literals[text] = sources.has_literal(text)
  cached = cached + 1
  return literals[text]
end

--- The leading words of the text that are written in the program.
---@param text string
---@return string
function causes.literal_part(text)
  if #text <= MAX_BYTES and is_literal(text) then return text end
  local kept = ""
  for word in text:sub(1, MAX_BYTES):gmatch "[%w\128-\255]*[^%w\128-\255]" do
    if not is_literal(kept .. word) then break end
    kept = kept .. word
  end
  return kept .. OMITTED
end

--- What was raised, without its place.
---@param raised any
---@return string
function causes.of_error(raised)
  if errors.is(raised) then return "an error with the code " .. tostring(raised.code) end
  if type(raised) ~= "string" then return ("an error that is a %s"):format(type(raised)) end
  local message = raised:sub(1, 2 * MAX_BYTES):gsub("^[^\n]-:%d+: ", "")
  for _, pattern in ipairs(SAFE_PARTS) do
    local part = message:match(pattern)
    if part then return part end
  end
  return causes.literal_part(message)
end

local has_computed_names ---@type boolean?

---@return boolean
local function find_computed_names()
  local is_found = false
  sources.each_line(function(line)
    for name, arguments in line:gmatch "%.(%a+)%s*%(()" do
      local takes_name = name == "step" or name == "changed"
      if takes_name and not line:find("^%s*([\"'])[^\"']*%1%s*[,)]", arguments) then is_found = true end
    end
  end)
  return is_found
end

--- The name of a step or a marker, which the new code may have lost. A plain word is taken for a literal of the old
--- code, unless the program computes such names.
---@param name string
---@return string
function causes.of_name(name)
  if has_computed_names == nil then has_computed_names = find_computed_names() end
  if not has_computed_names and name:find "^[%a_-]+$" then return name end
  return causes.literal_part(name)
end

--- "FILE:LINE" of the program at which an error was raised.
---@param raised any
---@param traceback? string
---@return string?
function causes.place_of(raised, traceback)
  return type(raised) == "string" and sources.place_in(raised) or sources.place_in(traceback)
end

---@param entry phub.once.entry
---@return string
local function of_message(entry)
  local message = core.once_unpack(entry.body)
  local type_name = entry.child:match "^([^:]+):"
  if not (type_name and messages.is_valid(message)) then return ("a %s to a child"):format(entry.kind) end
  if type_name == "_map" then return "a map" end
  if message[1]:find "^phub%." or type_name:find "^_" then return "the end" end
  return ("a %s of %s:%s"):format(entry.kind, type_name, message[1])
end

---@param entry phub.once.entry?
---@return string
function causes.of_entry(entry)
  if not entry then return "the end" end
  if entry.sql then return entry.is_query and "an SQL read" or "an SQL transaction" end
  if entry.request then return ("a %s request"):format(entry.request.summary:match "^%S*") end
  if entry.marker then return ('the marker "%s"'):format(causes.of_name(entry.marker)) end
  if entry.wait then return ('the wait for "%s"'):format(entry.name:match " (.*)") end
  if entry.kind == "step" then return ('the step "%s"'):format(causes.of_name(entry.name or "")) end
  if entry.child then return of_message(entry) end
  return ("a %s of children"):format(entry.kind)
end

return causes
