-- What a simulated node runs before all else. Time, chance and the end of the program belong to the simulation there.
local core = require "phub.core"
require "phub.internal.sources" -- keeps io.open, since code may come from any path
local allow_files = require "phub.testing.refused".install()

---@class phub.testing.native  functions of the node in C
---@field wall fun(): number  the time in s since 1970
---@field exit fun(code: integer)  the node ends with this step
---@field halt fun()  the test goes on
---@field log fun(line: string)
---@field set_collecting fun(is_on: boolean)  whether the node collects garbage between its steps
---@field trace fun(...: string)  adds an event to the cluster's trace (lua/src/testing/trace.h)
---@field trace_saves fun()  has the node trace its saves and commits from now on
---@field start_meter fun(limit: integer): table<integer, string>  see lua/src/testing/meter.c, as for the next two
---@field read_meter fun(): integer, integer, string?, string?, integer?
---@field rewind_meter fun(work: integer)

local function set_time(native)
  local date, time = os.date, os.time
  local began = core.now()
  function os.time(t) return t and time(t) or math.floor(native.wall()) end
  function os.date(format, t) return date(format, t or os.time()) end
  function os.clock() return (core.now() - began) / 1000 end
end

local function set_chance(seed)
  local randomseed = math.randomseed
  function math.randomseed(...)
    if select("#", ...) > 0 then return randomseed(...) end
    return randomseed(seed)
  end
  math.randomseed()
end

-- The kit collects garbage itself, at moments that a seed repeats.
local function set_collector(native)
  local collectgarbage = collectgarbage
  local passes = { collect = true, count = true }
  local is_running = true
  function _G.collectgarbage(option, ...)
    if option == nil or passes[option] then return collectgarbage(option, ...) end
    if option == "step" then return collectgarbage() == 0 end
    if option == "isrunning" then return is_running end
    if option == "stop" or option == "restart" then
      is_running = option == "restart"
      native.set_collecting(is_running)
    end
    return 0
  end
end

local function set_output(native)
  local print = print
  function _G.print(...)
    local texts = table.pack(...)
    for i = 1, texts.n do texts[i] = tostring(texts[i]) end
    native.log("print: " .. table.concat(texts, "\t"))
    print(...)
  end
end

local function set_exit(native)
  function os.exit(code)
    native.exit(code == false and 1 or math.tointeger(code) or 0)
    core.sleep(math.huge)
  end
end

-- Files have names without their directories here: see lua/src/testing/bytecode.h.
local function set_chunk_names()
  local loadfile = loadfile
  function _G.dofile(path)
    local chunk, problem = loadfile(path)
    if not chunk then error(problem, 0) end
    return chunk()
  end
  require "phub.internal.error" -- which declares the prefix of phub's paths
  core.own "@phub/"
end

return function(native, seed)
  set_chunk_names()
  set_time(native)
  set_chance(seed)
  set_collector(native)
  set_output(native)
  set_exit(native)
  require "phub.testing.extension".simulate()
  core.trace, core.trace_saves = native.trace, native.trace_saves
  local agent = require "phub.testing.agent"(native.log, native.halt)
  agent.allow_files = allow_files
  function agent.install(module, ...) require(module)(agent, native, ...) end
  local start = agent.start
  function agent.start(options, joins_all)
    for _, name in ipairs { "tls", "status" } do
      if options[name] then return name .. " is not simulated: see testing.cluster { real = true }" end
    end
    return start(options, joins_all)
  end
  return agent
end
