-- Runs a program's main chunk in a process. A real main chunk can wait inside `require`, and a process cannot, because
-- Lua's `require` does not let a coroutine yield.
local core = require "phub.core"

local main_chunk = {}

---@param name string
---@return function? loader
---@return any data
local function search(name)
  for _, searcher in ipairs(package.searchers) do
    local loader, data = searcher(name)
    if type(loader) == "function" then return loader, data end
  end
end

--- From now on, the modules that the calling process requires may wait.
---@return fun() restore
function main_chunk.let_modules_wait()
  local original, pid = require, core.self()
  local function yielding(name)
    local is_new = type(name) == "string" and not package.loaded[name] and not name:find "^phub%f[.\0]"
    if not is_new or core.self() ~= pid then return original(name) end
    local loader, data = search(name)
    if not loader then return original(name) end -- for its error
    local module = loader(name, data)
    if module ~= nil then package.loaded[name] = module end
    if package.loaded[name] == nil then package.loaded[name] = true end
    return package.loaded[name], data
  end
  rawset(_G, "require", yielding)
  return function()
    pid = nil -- a module may have kept the function
    if rawget(_G, "require") == yielding then rawset(_G, "require", original) end
  end
end

return main_chunk
