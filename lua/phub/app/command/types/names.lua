--- The keys of a table that are identifiers, sorted, so that equal programs give equal declarations.
---@param members? table
---@return string[]
return function(members)
  local names = {}
  for key in pairs(members or {}) do
    if type(key) == "string" and key:find "^[A-Za-z_][A-Za-z0-9_]*$" then table.insert(names, key) end
  end
  table.sort(names)
  return names
end
