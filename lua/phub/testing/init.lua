-- Clusters for specs: the user's own program on several nodes, in simulated time.
--
--   local cluster <close> = testing.cluster { nodes = 3, seed = 7, setup = { "myapp", "start" } }
--   cluster[1]:run(function(name) return require "myapp".join(name) end, "ann")
--   cluster[2]:kill()
--   cluster:settle()
require "phub.internal.lua_version"
require "phub" -- the errors and results that nodes return need their methods
local callable = require "phub.internal.callable"
local delays = require "phub.testing.delays"
local extension = require "phub.testing.extension"
local program = require "phub.internal.program"
local schema = require "phub.internal.schema"
local start = require "phub.testing.cluster"
local labels = require "phub.internal.labels"

---@class phub.testing
local testing = {}

program.is_test = true

---@param name string  of an environment variable
---@return integer?
local function seed_from(name)
  local given = (os.getenv(name) or ""):match ".+"
  local seed = math.tointeger(tonumber(given))
  if given and not seed then error(("%s: an integer expected, got %q"):format(name, given), 0) end
  return seed
end

local chosen = seed_from "PHUB_SEED" -- the one that is to be repeated
local default_first = seed_from "PHUB_FIRST_SEED" or 1
local current -- of testing.seeds

local function fail(field, expected, value)
  error(("bad argument #1 to 'cluster' (%s: %s expected, got %s)"):format(field, expected,
    type(value) == "string" and ("%q"):format(value) or tostring(value)), 3)
end

---@param value any
---@return boolean
local function is_list_of_names(value)
  if type(value) ~= "table" then return false end
  for key, name in pairs(value) do
    if math.type(key) ~= "integer" or type(name) ~= "string" then return false end
  end
  return value[1] ~= nil
end

---@param value any
---@return boolean
local function is_list_of_labels(value)
  if type(value) ~= "table" then return false end
  for key, each in pairs(value) do
    if math.type(key) ~= "integer" or labels.check(each) then return false end
  end
  return value[1] ~= nil
end

local CHECKS = {
  nodes = function(v) return not (math.type(v) == "integer" and v >= 0 and v <= 64) and "an integer from 0 to 64" end,
  seed = function(v) return math.type(v) ~= "integer" and "an integer" end,
  node = function(v) return type(v) ~= "table" and "a table of options for node.start" end,
  zones = function(v) return not is_list_of_names(v) and "a list of names" end,
  labels = function(v) return not is_list_of_labels(v) and 'a list such as { { gpu = "yes" }, {} }' end,
  delays = delays.check,
  real = function(v) return type(v) ~= "boolean" and "true or false" end,
  timeout = function(v) return not (type(v) == "number" and v > 0) and "a number of milliseconds above 0" end,
  time = function(v) return not (type(v) == "number" and v >= 0 and v < 2 ^ 53) and "milliseconds since 1970" end,
  setup = function(v)
    local names = type(v) == "table" and type(v[1]) == "string" and type(v[2]) == "string"
    return not names and type(v) ~= "function" and "a function, or { module, function, { arguments } },"
  end,
}

---@class phub.testing.options
---@field nodes? integer  how many, default 3
---@field zones? string[]  the nodes get these zones in turn
---@field labels? phub.labels[]  likewise
---@field seed? integer  default: that of `testing.seeds`, else PHUB_SEED, else 1
---@field setup? function|{ [1]: string, [2]: string, [3]: any[]? }  runs on each node that starts
---@field time? number  what the wall clocks show at first, in ms since 1970
---@field delays? phub.testing.delays  how long messages and syncs take
---@field node? phub.node.options  more options for node.start
---@field timeout? number  ms of the cluster's time that `run`, `settle` and `stop` may take, default 60000
---@field real? boolean  the nodes are OS processes, in real time

--- Starts a cluster, and waits until all is quiet.
---@param options? phub.testing.options
---@return phub.testing.cluster
function testing.cluster(options)
  if options ~= nil and type(options) ~= "table" then schema.argerror(1, "cluster", "table", options) end
  if options == testing then error("bad argument #1 to 'cluster' (" .. schema.USE_A_DOT .. ")", 2) end
  local o = { nodes = 3, seed = current or chosen or 1, timeout = 60000, node = {} }
  for key, value in pairs(options or {}) do
    local check = CHECKS[key] or extension.checks[key]
    if not check then fail(tostring(key), "an option of testing.cluster", value) end
    local expected = check(value)
    if expected then fail(key, expected, value) end
    o[key] = value
  end
  if o.real and o.delays then fail("real", "false with the option delays", o.real) end
  local problem = extension.complete_options(o)
  if problem then error(("bad argument #1 to 'cluster' (%s)"):format(problem), 2) end
  return start(o)
end

-- The error with its seed. Busted's failures are tables with a message.
local function name_seed(err, seed)
  local text = ("\n(seed %d; PHUB_SEED=%d repeats it)"):format(seed, seed)
  if type(err) == "string" then return err .. text end
  if type(err) == "table" and type(err.message) == "string" then err.message = err.message .. text end
  return err
end

--- Calls fn(seed) with n seeds in a row, which clusters in it have by default. An error ends that, and names the seed.
--- The seed also decides what `fn` draws from math.random. With PHUB_SEED=17 in the environment it is the only seed.
---@param n integer
---@param fn fun(seed: integer)
---@param first? integer  default: PHUB_FIRST_SEED in the environment, else 1
function testing.seeds(n, fn, first)
  if math.type(n) ~= "integer" or n < 1 then schema.argerror(1, "seeds", "integer above 0", n) end
  if not callable.is(fn) then schema.argerror(2, "seeds", "function", fn) end
  first = first or default_first
  if math.type(first) ~= "integer" then schema.argerror(3, "seeds", "integer", first) end
  for seed = chosen or first, chosen or first + n - 1 do
    local later_seed = math.random(0) -- so that draws after the test do not depend on its seed
    math.randomseed(seed)
    current = seed
    local ok, err = pcall(fn, seed)
    current = nil
    math.randomseed(later_seed)
    if not ok then error(name_seed(err, seed), 0) end
  end
end

for name, fn in pairs(extension.functions) do testing[name] = fn end

return testing
