-- Observes which files a program loads.
local loads = {}

--- From now on calls `note` before `require`, `dofile` or `loadfile` loads a file that is no module of phub's.
---@param note fun(path: any)
---@param directory? string  where a missing module is expected to appear
function loads.watch(note, directory)
  table.insert(package.searchers, 2, function(name)
    if name:find "^phub%f[.\0]" then return end
    local expected = directory and directory .. name:gsub("%.", "/") .. ".lua"
    note(package.searchpath(name, package.path) or expected)
  end)
  for name, original in pairs { dofile = dofile, loadfile = loadfile } do
    _G[name] = function(path, ...)
      note(path)
      return original(path, ...)
    end
  end
end

return loads
