-- Reads the application's text. Its literals reach plans, products and limits that no random value would.
local sorted_keys = require "phub.internal.sorted_keys"

---@class phub.simulation.source
---@field words string[]
---@field passages { head: string, words: string[] }[]  each comparison and each constant table, with its words
---@field numbers integer[]
---@field functions { place: string, line: string }[]

local MAX_WORD = 40
local BEFORE_OTHER_STRINGS = { "require[%s(]*$", "return%s+nil,%s*$", "actor[%s(]*$" }

--- The end of the comment or the string that begins at this position, and the text of a quoted string.
---@return integer?, string?
local function skip_literal(text, first)
  local level = text:match("^%-%-%[(=*)%[", first) or text:match("^%[(=*)%[", first)
  if level then return (select(2, text:find("]" .. level .. "]", first, true))) end
  local quote = text:match("^[\"']", first)
  if not quote then return (select(2, text:find("^%-%-[^\n]*", first))) end
  local last = first + 1
  while last < #text and text:sub(last, last) ~= quote do last = last + (text:sub(last, last) == "\\" and 2 or 1) end
  return last, text:sub(first + 1, last - 1)
end

local function may_be_argument(word, before)
  for _, pattern in ipairs(BEFORE_OTHER_STRINGS) do
    if before:sub(-MAX_WORD):find(pattern) then return false end
  end
  return #word <= MAX_WORD and word:find "^%w[%w_.@-]*$" ~= nil
end

--- Removes comments and strings, but no line.
---@param text string
---@param words table<string, true>  gets the strings
---@return string
local function strip(text, words)
  local parts, position = {}, 1
  for first in text:gmatch "()[-[\"']" do
    local last, word
    if first >= position then last, word = skip_literal(text, first) end
    if last then
      local before = text:sub(position, first - 1)
      if word and may_be_argument(word, before) then words[word] = true end
      table.insert(parts, before .. text:sub(first --[[@as integer]], last):gsub("[^\n]+", " "))
      position = last + 1
    end
  end
  return table.concat(parts) .. text:sub(position)
end

--- Adds the strings of a text, and its keys that are words, under the names that its head mentions.
local function add_passage(passages, head, text, words)
  local own = {}
  for key in strip(text, own):gmatch "[{,]%s*([%a_][%w_]*)%s*=[^=]" do own[key] = words[key] end
  if next(own) then table.insert(passages, { head = strip(head, {}):lower(), words = sorted_keys(own) }) end
end

---@param texts table<string, string>  by file
---@return phub.simulation.source
return function(texts)
  local words, numbers, functions = { ["ann@example.com"] = true }, { [1] = true }, {}
  local passages = {}
  for _, file in ipairs(sorted_keys(texts)) do
    local code = strip(texts[file], words)
    for constant in code:gmatch "%f[^\n\0]%a+[%w_ .<>=]*(%b{})" do
      for key in constant:gmatch "([%a_][%w_]*)%s*=[^=]" do words[key] = true end
    end
    for head, constant in texts[file]:gmatch "%f[^\n\0](%a+[%w_ .<>=]*)(%b{})" do
      local without_inner_tables = "{" .. constant:sub(2):gsub("=%s*%b{}", "= 0")
      add_passage(passages, head, without_inner_tables, words)
    end
    for digits in code:gmatch "%f[%w_][1-9]%d*%f[^%w_]" do numbers[math.tointeger(tonumber(digits)) or 1] = true end
    local next_line, number = texts[file]:gmatch "[^\n]*", 0
    for stripped in code:gmatch "[^\n]*" do
      local line = next_line()
      number = number + 1
      if stripped:find "[=~]=" then add_passage(passages, line, line, words) end
      if stripped:find "%f[%w_]function%f[^%w_]" then
        table.insert(functions, { place = file .. ":" .. number, line = line:match "^%s*(.-function[^)\r]*%)?)" })
      end
    end
  end
  return { words = sorted_keys(words), numbers = sorted_keys(numbers), functions = functions, passages = passages }
end
