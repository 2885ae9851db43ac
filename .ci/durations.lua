-- How long each test file takes, so that the runner can start the longest first, and a reader can find the costly ones.
-- A record is a text file with a line `seconds CPU-seconds path` for each test file.
local durations = {}

---@class ci.duration
---@field seconds number  from the start of the file to its end
---@field cpu number  seconds of CPU time, with those of the processes that the file has waited for

---@alias ci.durations table<string, ci.duration>  by the path of the test's source

--- Later records override earlier ones. A missing record is empty.
---@param ... string  paths
---@return ci.durations
function durations.read(...)
  local found = {}
  for _, path in ipairs { ... } do
    local file <close> = io.open(path)
    local text = file and file:read "a" or ""
    for line in text:gmatch "[^\n]+" do
      local seconds, cpu, name = line:match "^ *([%d.]+) +([%d.]+) (.+)$"
      if name then found[name] = { seconds = tonumber(seconds), cpu = tonumber(cpu) } end
    end
  end
  return found
end

---@param path string
---@return boolean
local function exists(path)
  local file <close> = io.open(path)
  return file ~= nil
end

--- Keeps the durations of the files that have not run, unless they no longer exist.
---@param path string
---@param measured ci.durations
function durations.update(path, measured)
  local merged = durations.read(path)
  for name, duration in pairs(measured) do merged[name] = duration end
  local names = {}
  for name in pairs(merged) do
    if exists(name) then table.insert(names, name) end
  end
  table.sort(names)
  local file <close> = assert(io.open(path, "w"))
  for _, name in ipairs(names) do
    file:write(("%5.1f %5.1f %s\n"):format(merged[name].seconds, merged[name].cpu, name))
  end
end

return durations
