--- The keys of a table, in ascending order.
---@generic K
---@param map table<K, any>
---@return K[]
return function(map)
  local keys = {}
  for key in next, map do keys[#keys + 1] = key end
  table.sort(keys)
  return keys
end
