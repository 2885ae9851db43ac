-- Closes what simulated nodes leave open for tests: C libraries, hubs' files, the terminal and phub's own variables.
--
-- This guards against a program's ordinary effects. It is no protection against a hostile one.
local builtin = require "phub.strategy.builtin"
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

local started_hubs = {} ---@type table<string, true>  by id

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

--- A copy of a table in which that field is at most `limit`. An invalid value stays, for the hub to refuse.
---@param given table
---@param field string
---@param limit integer
---@return table
local function with_limit(given, field, limit)
  local copy = {}
  for key, value in next, given do copy[key] = value end
  local size = type(copy[field]) == "number" and math.tointeger(copy[field])
  if size and size > limit then copy[field] = limit end
  return copy
end

--- The run chooses the number of nodes, so a hub must not wait for more of them.
---@param given phub.config
---@param nodes integer
---@return phub.config
local function fit_to_cluster(given, nodes)
  local config = with_limit(given, "founding_size", nodes)
  local strategy = config.partition_tolerance_strategy
  if not builtin.definition(strategy) or builtin.wrong(strategy) then return config end
  if strategy.name == "static_quorum" then
    config.partition_tolerance_strategy = strategy(with_limit(strategy.options, "quorum_size", nodes // 2 + 1))
  elseif strategy.name == "majority_quorum" then
    config.partition_tolerance_strategy = strategy(with_limit(strategy.options, "initial_cluster_size", nodes))
  end
  return config
end

--- Hubs store in the simulated database, and keep their votes in memory.
---@param nodes integer
local function redirect_hubs(nodes)
  local start_link, hub_start = phub.start_link, core.hub_start
  rawset(phub, "start_link", function(given)
    local config = fit_to_cluster(given, nodes)
    config.storage = config.storage and DATABASE
    return start_link(config)
  end)
  function core.votes_load() end
  function core.hub_start(checked, ...)
    checked.votes_file = nil
    started_hubs[checked.hub_id] = true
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
---@param nodes integer  in the run
function confinement.enter(libraries, wall, nodes)
  restrict_libraries(libraries)
  restrict_luasocket(wall)
  redirect_hubs(nodes)
  detach_terminal()
  hide_settings()
  rawset(os, "exit", function() error("the program calls os.exit", 2) end)
end

--- Loads the application, and starts its actors.
---
--- A program that starts its actors itself, but no node, is the only member of its hubs. Their children with
--- `exactly_once` then need no quorum. Whether this is such a program is known only when the loading has ended.
---@param file string
---@return function chunk
---@return table<string, true>? hubs  the ids of those that have started, if the rest of the program might start others
function confinement.start(file)
  local start_actors = phub.actor.start
  rawset(phub.node, "start", function()
    core.waive_quorum(false)
    return true
  end)
  local chunk, problem = loadfile(file)
  if not chunk then error(problem, 0) end
  declarations.prepare(file, {})
  core.waive_quorum(true)
  local is_for_serve = declarations.load(chunk, {})
  local refusal = is_for_serve and core.waive_quorum(false)
  if refusal then error(refusal, 0) end
  start_actors { storage = DATABASE }
  return chunk, not is_for_serve and started_hubs or nil
end

return confinement
