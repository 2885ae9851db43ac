-- The ids of actors on a command line, and in the lists that `phub archive changes` writes for `phub restore --only`.
--
-- A line of a list is an id, perhaps after a word for the change. An id that a line cannot carry as it is stands in
-- double quotes, with \xNN for bytes.
local encoding = require "phub.internal.encoding"
local hex = require "phub.internal.hex_escapes"
local out = require "phub.command.base.print"

local actor_ids = {}

---@alias phub.archive.change "created"|"changed"|"deleted"

local TYPE = "[A-Za-z][A-Za-z0-9_-]*"
local IS_CHANGE = { created = true, changed = true, deleted = true }

---@param word string
---@return string?  nil unless the word is TYPE:NAME, with a type that a program can declare
function actor_ids.type_of(word) return word:match("^(" .. TYPE .. "):.") end

---@param word string
---@return string?  nil unless the word is TYPE, with or without its colon
function actor_ids.as_type(word) return word:match("^(" .. TYPE .. "):?$") end

---@param id string
---@param change? phub.archive.change
---@return string
function actor_ids.line(id, change)
  local needs_quotes = out.plain(id) ~= id or id:sub(-1) == " "
  if needs_quotes then id = '"' .. out.plain((id:gsub('["\\]', hex))) .. '"' end
  return change and change .. " " .. id or id
end

---@param text string
---@return string
local function unquote(text)
  local quoted = text:match '^"(.*)"$'
  if not quoted then return text end
  return (quoted:gsub("\\x(%x%x)", function(digits) return string.char(tonumber(digits, 16)) end))
end

---@param text string  a list
---@param each fun(id: string, change?: phub.archive.change)
---@return string? problem
function actor_ids.read(text, each)
  local number = 0
  for line in encoding.decode(text):gmatch "[^\n]*" do
    number = number + 1
    local trimmed = line:match "%S.*%f[%s\0]"
    if trimmed then
      local word, rest = trimmed:match "^(%l+)%s+(.*)$"
      local id = unquote(IS_CHANGE[word] and rest or trimmed)
      if not actor_ids.type_of(id) then return ("line %d: an id such as customer:ann expected"):format(number) end
      each(id, word)
    end
  end
  return nil
end

return actor_ids
