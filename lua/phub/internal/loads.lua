-- Observes which files a program loads.
local loads = {}

--- From now on calls `note` before `require`, `dofile` or `loadfile` loads a file that is no module of phub's.
---@param note fun(path: any)
---@param note_other? fun(path: string)  gets a C module, or each place at which a missing module may appear
function loads.watch(note, note_other)
  table.insert(package.searchers, 2, function(name)
    if name:find "^phub%f[.\0]" then return end
    local path, tried = package.searchpath(name, package.path)
    if path then note(path) end
    if path or not note_other then return end
    local library = package.searchpath(name, package.cpath)
    if library then return note_other(library) end
    for candidate in tostring(tried):gmatch "no file '([^\n]*)'" do note_other(candidate) end
  end)
  for name, original in pairs { dofile = dofile, loadfile = loadfile } do
    _G[name] = function(path, ...)
      note(path)
      return original(path, ...)
    end
  end
end

return loads
