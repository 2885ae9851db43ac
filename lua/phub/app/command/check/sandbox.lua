-- Loads the program that is being checked, in such a way that phub reaches nothing outside this OS process.
--
-- This is no protection against the program: what its top level or its C libraries do really happens.
local attempts = require "phub.internal.attempts"
local core = require "phub.core"
local declarations = require "phub.app.testing.declarations"
local phub = require "phub"
local refusals = require "phub.app.command.check.refusals"
local sources = require "phub.app.command.check.sources"
local transport = require "phub.app.http.transport"

local sandbox = {}

--- What a request raises outside a method. Inside one, the dry replay stops before it.
sandbox.NO_REQUESTS = "phub check sends no requests"

--- The variables of the environment that the program has read: true for one that is set.
---@type table<string, boolean>
sandbox.variables = {}

--- The ids of the hubs that the program has started.
---@type table<string, true>
sandbox.hubs = {}

--- The real function, for the check's own hub.
sandbox.start_hub = phub.start_link

local function do_nothing() return true end

local function refuse() refusals.raise(sandbox.NO_REQUESTS) end

---@param config table
local function start_empty_hub(config)
  local hub, err = sandbox.start_hub { hub_id = config.hub_id, storage = false }
  if hub then sandbox.hubs[hub.hub_id] = true end
  return hub, err
end

local function cut_off()
  package.loaded["phub.app.sql.postgres"] = { new = function() return { session = refuse } end }
  rawset(phub.node, "start", do_nothing)
  rawset(phub, "start_link", start_empty_hub)
  rawset(transport, "send", refuse)
  attempts.is_check = true
  phub.log_to(do_nothing)
  rawset(phub, "log_to", do_nothing)
end

local function watch_environment()
  local getenv = os.getenv
  rawset(os, "getenv", function(name)
    local value = getenv(name)
    local is_phubs = tostring(name):find "^PHUB_" or name == "TZDIR" or name == "NOTIFY_SOCKET"
    if not is_phubs then sandbox.variables[tostring(name)] = value ~= nil end
    return value
  end)
end

--- Commands inherit the descriptors, whatever io.stdout is.
---@param shows_output boolean
local function redirect_commands(shows_output)
  local execute, popen = os.execute, io.popen
  local function redirected(line, is_read)
    return line and ("exec %s %s; %s"):format(shows_output and "" or "2>/dev/null", is_read and "" or ">&2", line)
  end
  rawset(os, "execute", function(line) return execute(redirected(line)) end)
  rawset(io, "popen", function(line, mode) return popen(redirected(line, mode ~= "w"), mode) end)
end

--- Until the result is closed, the program cannot exit, and its output stays out of the report.
---@param shows_output boolean  on standard error. It may hold stored values
---@return table
function sandbox.enter(shows_output)
  local stdout, stderr, exit = io.stdout, io.stderr, os.exit
  local execute, popen = os.execute, io.popen
  redirect_commands(shows_output)
  local sink = shows_output and stderr or assert(io.open("/dev/null", "w"))
  rawset(io, "stdout", sink)
  rawset(io, "stderr", sink)
  io.output(sink)
  rawset(_G, "print", function(...)
    local texts = table.pack(...)
    for i = 1, texts.n do texts[i] = tostring(texts[i]) end
    sink:write(table.concat(texts, "\t"), "\n")
  end)
  rawset(os, "exit", function() error("the program calls os.exit", 2) end)
  return setmetatable({}, { __close = function()
    rawset(io, "stdout", stdout)
    rawset(io, "stderr", stderr)
    rawset(os, "exit", exit)
    rawset(os, "execute", execute)
    rawset(io, "popen", popen)
  end })
end

--- Stops the wall clock that methods, tasks and migrations read.
---@param time integer  ms since 1970
function sandbox.set_clock(time) core.stop_wall(time) end

--- Runs the program until it returns, or would start its actors or a gateway. Raises the program's error.
---@param program function
---@param file string
---@param arguments string[]
function sandbox.load(program, file, arguments)
  declarations.prepare(file, arguments)
  sources.track(file)
  cut_off()
  watch_environment()
  declarations.load(program, arguments)
end

return sandbox
