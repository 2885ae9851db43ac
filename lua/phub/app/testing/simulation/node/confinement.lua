-- Closes what simulated nodes leave open for tests: C libraries, hubs' files, the terminal and phub's own variables.
--
-- This guards against a program's ordinary effects. It is no protection against a hostile one.
local core = require "phub.core"
local declarations = require "phub.app.testing.declarations"
local loading = require "phub.app.testing.simulation.loading"
local phub = require "phub"
local program = require "phub.internal.program"
local refused = require "phub.testing.refused"

local confinement = {}

local DATABASE = "postgresql://simulated"
local SECRET = "the secret of gateways in phub simulate"
local LOOKUPS = { "toip", "tohostname", "getaddrinfo", "getnameinfo" }

local function do_nothing() return true end

local function refuse(what, advice)
  if refused.observer then refused.observer(what) end
  error(("%s is not simulated%s"):format(what, advice or ""), 0)
end

---@param listed string[]
local function restrict_libraries(listed)
  local is_allowed = {}
  for _, names in ipairs { loading.PURE_LIBRARIES, listed } do
    for _, name in ipairs(names) do is_allowed[name] = true end
  end
  for i = #package.searchers - 1, #package.searchers do -- the two for C
    local search = package.searchers[i]
    package.searchers[i] = function(name)
      if is_allowed[name] then return search(name) end
      if package.searchpath(name, package.cpath) or package.searchpath(name:match "^[^.]*", package.cpath) then
        refuse("the C library " .. name, ": if it has no effects, add it to `libraries` in the rules file")
      end
    end
  end
  rawset(package, "loadlib", function() refuse "package.loadlib" end)
end

---@param wall fun(): number
local function restrict_luasocket(wall)
  function refused.adapt_socket(socket)
    socket.gettime = wall
    for _, name in ipairs(LOOKUPS) do
      socket.dns[name] = function() refuse("socket.dns." .. name) end
    end
  end
end

-- Hubs store in the simulated database, and keep their votes in memory.
local function redirect_hubs()
  local start_link, hub_start = phub.start_link, core.hub_start
  rawset(phub, "start_link", function(config)
    config.storage = config.storage and DATABASE
    return start_link(config)
  end)
  function core.votes_load() end
  function core.hub_start(checked, ...)
    checked.votes_file = nil
    return hub_start(checked, ...)
  end
end

local function detach_terminal()
  local sink = { flush = do_nothing, setvbuf = do_nothing, close = do_nothing }
  function sink.write() return sink end
  rawset(io, "stdin", io.input "/dev/null")
  rawset(io, "stdout", sink)
  rawset(io, "stderr", sink)
  rawset(io, "write", sink.write)
  rawset(io, "close", function(file) return (file or sink):close() end)
  rawset(_G, "print", function() end)
end

-- The application sees the environment. phub does not, since it may name keys and files of production.
local function hide_settings()
  local getenv = os.getenv
  rawset(os, "getenv", function(name)
    if name == "PHUB_GATEWAY_SECRET" then return SECRET end
    local is_hidden = tostring(name):find "^PHUB_" and not program.owns(debug.getinfo(2, "Sl"))
    return not is_hidden and getenv(name) or nil
  end)
end

--- Call this before the node starts, and before it loads the rules, which may require modules of the application.
---@param libraries string[]
---@param wall fun(): number  the simulated time in s since 1970
function confinement.enter(libraries, wall)
  restrict_libraries(libraries)
  restrict_luasocket(wall)
  redirect_hubs()
  detach_terminal()
  hide_settings()
  rawset(os, "exit", function() error("the program calls os.exit", 2) end)
end

--- Loads the application, and starts its actors.
---@param file string
---@return function  its chunk
function confinement.start(file)
  local start_actors = phub.actor.start
  rawset(phub.node, "start", do_nothing)
  local chunk, problem = loadfile(file)
  if not chunk then error(problem, 0) end
  declarations.prepare(file, {})
  declarations.load(chunk, {})
  start_actors { storage = DATABASE }
  return chunk
end

return confinement
