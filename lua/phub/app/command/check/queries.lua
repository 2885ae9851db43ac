-- Finds each `where` that is written as a map, or is empty. Both are refused, but only when the query runs.
--
-- It reads the files that mention a find, a count or lists. A `where` may belong to something else even there, which is
-- why the findings are warnings.
local sources = require "phub.app.command.check.sources"
local tokens = require "phub.app.command.check.tokens"
local where = require "phub.app.find.where"

local queries = {}

local MAP = "a query whose where is a map is refused"
local ADVICE = "Write %s. A condition whose value may be nil needs optional = true."
local EMPTY = "a query whose where is empty is refused"
local USES = { "%f[%w_]lists%s*=", "%.find%s*[({]", "%.count%s*[({]" }

local function text_at(list, number) return list[number] and list[number].text or "" end

local function is_assigned(list, number)
  return text_at(list, number + 1) == "=" and text_at(list, number + 2) ~= "="
end

--- The keys of a table literal. A value is true, or again such a table.
---@param list phub.check.token[]
---@param first integer  the number of its opening brace
---@return table<string, any>
---@return integer last
local function keys_of(list, first)
  local keys, number = {}, first + 1
  while list[number] and list[number].text ~= "}" do -- the program may have caught the syntax error of a file
    local begins_item = list[number - 1].text:find "^[{,;]$" and list[number].block == list[first].block
    local key = begins_item and list[number].text
    if list[number].text == "{" then
      number = select(2, keys_of(list, number))
    elseif key and is_assigned(list, number) then
      keys[key] = text_at(list, number + 2) ~= "{" or keys_of(list, number + 2)
    end
    number = number + 1
  end
  return keys, number
end

--- What is wrong with the `where` at this token.
---@return string? text
---@return string? advice
local function judge(list, number)
  local map = {}
  if text_at(list, number + 1) == "." and is_assigned(list, number + 2) then
    map[text_at(list, number + 2)] = true
  elseif is_assigned(list, number) and text_at(list, number + 2) == "{" then
    local is_option = text_at(list, number - 1):find "^[{,;]$" -- a variable may be filled later
    if is_option and text_at(list, number + 3) == "}" then return EMPTY, "Leave where out." end
    map = keys_of(list, number + 2)
  end
  if next(map) then return MAP, ADVICE:format(where.advice(map)) end
end

---@param text string
---@return boolean
local function has_queries(text)
  text = text:gsub("string%.find", "")
  for _, use in ipairs(USES) do
    if text:find(use) then return true end
  end
  return false
end

---@param found phub.check.findings
function queries.check(found)
  for _, file in ipairs(sources.all()) do
    local list = has_queries(file.text) and tokens.of(file.text) or {}
    for number, token in ipairs(list) do
      local text, advice
      if token.text == "where" then text, advice = judge(list, number) end
      if text and advice then
        found:add(nil, { severity = "warning", kind = "refused_query", text = text, advice = advice,
          place = ("%s:%d"):format(file.path, token.line) })
      end
    end
  end
end

return queries
