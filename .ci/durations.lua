-- How long each test file takes, so that the runner can start the longest first.
-- A record is a text file with a line `seconds path` for each test file.
local durations = {}

---@alias ci.durations table<string, integer>  seconds, by the path of the test's source

--- Later records override earlier ones. A missing record is empty.
---@param ... string  paths
---@return ci.durations
function durations.read(...)
  local found = {}
  for _, path in ipairs { ... } do
    local file <close> = io.open(path)
    local text = file and file:read "a" or ""
    for seconds, name in text:gmatch "(%d+) ([^\n]+)\n" do found[name] = tonumber(seconds) end
  end
  return found
end

--- Keeps the durations of the files that have not run.
---@param path string
---@param measured ci.durations
function durations.update(path, measured)
  local merged = durations.read(path)
  for name, seconds in pairs(measured) do merged[name] = seconds end
  local names = {}
  for name in pairs(merged) do table.insert(names, name) end
  table.sort(names)
  local file <close> = assert(io.open(path, "w"))
  for _, name in ipairs(names) do file:write(("%4d %s\n"):format(merged[name], name)) end
end

return durations
