-- Splits Lua source into tokens, and notes the block of each. The source must have compiled.
local tokens = {}

---@class phub.check.block
---@field opener string  such as "function" or "else"
---@field first integer  the number of that token
---@field last? integer  of the token that ends the block
---@field outer? phub.check.block

---@class phub.check.token
---@field text string  a name, a number, one mark, or a string with its quotes
---@field line integer
---@field block phub.check.block  an opener is inside its block

local OPENS = { ["function"] = true, ["then"] = true, ["else"] = true, ["do"] = true, ["repeat"] = true }
local CLOSES = { ["end"] = true, ["elseif"] = true, ["else"] = true, ["until"] = true }

---@return integer?  the position of the last bracket
local function end_of_long_string(source, at)
  local level = source:match("^%[(=*)%[", at)
  return level and select(2, source:find("]" .. level .. "]", at, true))
end

local function end_of_short_string(source, at)
  local stops = "[\\" .. source:sub(at, at) .. "]"
  local stop = source:find(stops, at + 1)
  while stop and source:sub(stop, stop) == "\\" do stop = source:find(stops, stop + 2) end
  return stop or #source
end

---@return integer  the last position of the token or comment that begins at `at`
local function end_of(source, at)
  if source:find("^%-%-", at) then
    return end_of_long_string(source, at + 2) or source:find("\n", at, true) or #source
  end
  if source:find("^[\"']", at) then return end_of_short_string(source, at) end
  return end_of_long_string(source, at) or select(2, source:find("^[%w_]+", at)) or at
end

---@param source string
---@return phub.check.token[]
function tokens.of(source)
  local list, line, counted = {}, 1, 0
  local block = { opener = "", first = 0 } ---@type phub.check.block
  local at = source:find("%S", source:match "^#[^\n]*()" or 1)
  while at do
    local last = end_of(source, at)
    local text = source:sub(at, last)
    line = line + select(2, source:sub(counted + 1, at):gsub("\n", ""))
    counted = at
    if CLOSES[text] and block.outer then
      block.last = #list + 1
      block = block.outer
    end
    if OPENS[text] then block = { opener = text, first = #list + 1, outer = block } end
    if text:sub(1, 2) ~= "--" then table.insert(list, { text = text, line = line, block = block }) end
    at = source:find("%S", last + 1)
  end
  return list
end

return tokens
