-- `phub serve --reload`: notes the files that the program loads, and runs the command again when one of them changes.
--
-- The node leaves gracefully, and a new one replaces it in the same OS process. So signals, the terminal and `-n` work as
-- they do without the option.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local file_notes = require "phub.internal.file_notes"
local leaving = require "phub.internal.leaving"
local node = require "phub.node"
local out = require "phub.command.base.print"
local readiness = require "phub.hub.readiness"

local reload = {}

local POLL_MS = 100
local FILES_PER_POLL = 200
local ASK_MS = 1000

local resolve = file_notes.resolve

---@class phub.reload.input
---@field path string
---@field version string  from before the file was first used
---@field is_code? true
---@field is_output? true  the program has turned out to write the file

local inputs = {} ---@type phub.reload.input[]
local by_path = {} ---@type table<string, phub.reload.input>
local outputs = { write = {}, command = {} } ---@type table<phub.file_use, string[]>

---@param use phub.file_use
---@param path string
---@param version string
local function add(use, path, version)
  if outputs[use] then return table.insert(outputs[use], path) end
  if not by_path[path] then
    by_path[path] = { path = path, version = version }
    table.insert(inputs, by_path[path])
  end
  if use == "load" then by_path[path].is_code = true end
end

---@param paths string[]
---@param resolved string
---@return boolean
local function includes(paths, resolved)
  for _, path in ipairs(paths) do
    if resolve(path) == resolved then return true end
  end
  return false
end

---@param resolved string
---@param is_code? boolean
---@return boolean
local function writes_file(_, resolved, is_code)
  file_notes.take(add)
  if includes(outputs.write, resolved) or file_notes.was_written(resolved) then return true end
  return not is_code and includes(outputs.command, resolved)
end

-- A script need not name what it writes. It blocks the node, so a change in that time is most likely its own.
local function observe_scripts()
  local execute = os.execute
  rawset(os, "execute", function(...)
    local unchanged = {}
    file_notes.take(add)
    for _, input in ipairs(inputs) do
      local is_watched_data = not (input.is_code or input.is_output)
      if is_watched_data and file_notes.version(input.path) == input.version then table.insert(unchanged, input) end
    end
    local results = table.pack(execute(...))
    for _, input in ipairs(unchanged) do
      if file_notes.version(input.path) ~= input.version then
        table.insert(outputs.command, input.path)
        out.complain(input.path .. " was written during os.execute, and is no longer watched")
      end
    end
    return table.unpack(results, 1, results.n)
  end)
end

--- Notes the files that the program uses from now on.
function reload.track()
  ask.handle("writes_file", writes_file)
  file_notes.take(add)
  file_notes.track()
  observe_scripts()
end

---@param input phub.reload.input
---@return boolean
local function is_edited(input)
  if input.is_output then return false end
  local version = file_notes.version(input.path)
  if input.version == file_notes.UNKNOWN then input.version = version end
  if version == input.version or version == file_notes.UNKNOWN then return false end
  local answers = ask.all({ "writes_file", resolve(input.path), input.is_code }, ASK_MS) -- the nodes of -n share files
  for _, writes in pairs(answers) do
    if writes then input.is_output = true end
  end
  return not input.is_output
end

---@return string  the path of a changed file
local function await_change()
  while true do
    core.sleep(POLL_MS)
    file_notes.take(add)
    for i, input in ipairs(inputs) do
      if is_edited(input) then return input.path end
      if i % FILES_PER_POLL == 0 then core.sleep(POLL_MS) end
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
