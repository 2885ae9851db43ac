-- The repeated Set-Cookie headers of a response, which phub.http joins with newlines.
--
-- A route may pass such headers on. It must not split just any text at its newlines, or a client could add cookies.
local cookies = {}

local lists = setmetatable({}, { __mode = "k" }) ---@type table<table, string[]>  by the headers of a response

--- Sets the header, and remembers its parts.
---@param headers table<string, string>
---@param list string[]
function cookies.set(headers, list)
  headers["set-cookie"] = table.concat(list, "\n")
  if list[2] then lists[headers] = list end
end

--- The parts of `value`, if `cookies.set` has put that text into these headers.
---@param headers table
---@param value any
---@return string[]?
function cookies.list_of(headers, value)
  local list = lists[headers]
  return list and value == table.concat(list, "\n") and list or nil
end

return cookies
