-- Shortens a failing list by delta debugging: removes ever smaller runs of it, for as long as it still fails.

local function without(list, first, count)
  local rest = { table.unpack(list, 1, first - 1) }
  return table.move(list, first + count, #list, first, rest)
end

---@generic T
---@param list T[]
---@param fails fun(sublist: T[]): boolean
---@return T[]  from which no single element can be removed
return function(list, fails)
  local count = #list
  repeat
    local length = #list
    count = math.max(count // 2, 1)
    for last = length, 1, -count do
      local first = math.max(last - count + 1, 1)
      local rest = without(list, first, last - first + 1)
      if fails(rest) then list = rest end
    end
  until count == 1 and #list == length
  return list
end
