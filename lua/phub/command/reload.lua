-- `phub serve --reload`: notes the files that the program loads, and runs the command again when one of them changes.
--
-- The node leaves gracefully, and a new one replaces it in the same OS process. So signals, the terminal and `-n` work as
-- they do without the option.
local core = require "phub.core"
local leaving = require "phub.internal.leaving"
local loads = require "phub.command.loads"
local node = require "phub.node"
local out = require "phub.command.print"
local readiness = require "phub.hub.readiness"

local reload = {}

local POLL_MS = 100
local IS_TRANSIENT = { [4] = true, [12] = true, [23] = true, [24] = true } -- EINTR, ENOMEM, ENFILE, EMFILE

local MISSING = {} -- or unreadable for good
local UNKNOWN = {} -- the node has lacked the descriptors or the memory to find out

local texts = {} ---@type table<string, string|table>  by path, from before the file was loaded

---@param path string
---@return string|table  the text, MISSING or UNKNOWN
local function read(path)
  local file <close>, _, errno = io.open(path, "rb")
  local text
  if file then text, _, errno = file:read "a" end
  return text or IS_TRANSIENT[errno] and UNKNOWN or MISSING
end

---@param path any
local function note(path)
  if type(path) == "string" and texts[path] == nil then texts[path] = read(path) end
end

--- Notes the files of `require`, `dofile` and `loadfile` from now on.
---@param directory string  where a missing module is expected to appear
function reload.track(directory) loads.watch(note, directory) end

---@return string  the path of a changed file
local function await_change()
  while true do
    core.sleep(POLL_MS)
    for path, text in pairs(texts) do
      local current = read(path)
      if text == UNKNOWN then
        texts[path] = current
      elseif current ~= UNKNOWN and current ~= text then
        return path
      end
    end
  end
end

local variables = {} ---@type table<string, string>

--- Gives the next node an environment variable.
---@param name string
---@param value string
function reload.pass_on(name, value) variables[name] = value end

---@param words string[]  the command line
function reload.on_change(words)
  core.spawn(function()
    local path = await_change()
    if readiness.is_leaving() then return end
    out.complain(path .. " has changed; restarting")
    leaving.run("gateways", 0)
    node.stop()
    for name, value in pairs(variables) do core.set_variable(name, value) end
    out.complain(select(2, core.exec(table.unpack(words))).message)
    core.halt(1)
  end)
end

return reload
