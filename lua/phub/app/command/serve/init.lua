-- `phub serve` is `phub run`, plus `actor.start` and a gateway.
local allowed_databases = require "phub.app.sql.allowed"
local allowed_hosts = require "phub.app.http.allowed_hosts"
local command = require "phub.command"
local explain_restore = require "phub.app.command.serve.restored"
local limit_options = require "phub.app.gateway.base.limit_options"
local out = require "phub.command.base.print"
local run = require "phub.command.run"
local storage_argument = require "phub.command.base.storage_argument"

local SIZE, HEARTBEAT, REUSE = "cluster-size", "heartbeat-timeout", "reuse-port"
local HOSTS, DATABASES = "allow-host", "allow-database"
local TRUST_LOCAL = "trust-local"

local LIMIT_FLAGS = {} ---@type table<string, string>  by the name of the gateway's option
for name in pairs(limit_options) do LIMIT_FLAGS[name] = name:gsub("_", "-") end

---@param storage string
---@return boolean
local function is_database(storage) return require "phub.hub.storage".is_url(storage) end

-- ---- the greeting --------------------------------------------------------------------------------

-- A call that fits the signature of a public method.
---@return string  the path, and the further arguments of curl
local function sample_request()
  for _, def in ipairs(require "phub.app.actor.base.registry".all()) do
    local first
    for method in pairs(def.public or {}) do
      if method:find "^[%w_]+$" and (not first or method < first) then first = method end
    end
    if first then
      local params = assert(require "phub.internal.signature".parse(def.public[first]))
      local body = require "phub.internal.shapes".sample { kind = "record", fields = params }
      return ("/%s/demo/%s -d '%s'"):format(def.name, first, body)
    end
  end
  return "/_openapi"
end

-- Of the nodes of -n, only the first one says what holds for all.
---@return boolean
local function is_first_node() return (os.getenv "PHUB_NODE_NUMBER" or "1") == "1" end

---@param file string
---@param address string
local function greet(file, address)
  local secret = os.getenv "PHUB_GATEWAY_SECRET" and "$PHUB_GATEWAY_SECRET"
  if (os.getenv "PHUB_GATEWAY_SECRET_FILE" or "") ~= "" then secret = '$(cat "$PHUB_GATEWAY_SECRET_FILE")' end
  local header = secret and (' -H "Authorization: Bearer %s"'):format(secret) or ""
  out.line(("Serving %s at http://%s"):format(out.plain(file), address))
  if is_first_node() then out.line(("  curl http://%s%s%s"):format(address, sample_request(), header)) end
  out.flush()
end

-- ---- one node ------------------------------------------------------------------------------------

--- A word that is not NAME=NUMBER becomes a budget that gateway.check refuses.
---@param given table
---@return phub.gateway.options
local function gateway_options(given)
  local budgets = {}
  for _, word in ipairs(given.budget or {}) do
    local name, value = word:match "^([^=]*)=?(.*)$"
    budgets[name] = math.tointeger(tonumber(value)) or value
  end
  local options = {} ---@type table<string, any>
  options.listen = given.http
  options.static = given.static
  options.spa = given.spa
  options.budgets = budgets
  options.dev = given.dev
  options.trust_local = given[TRUST_LOCAL]
  options.reuse_port = given[REUSE]
  for name, flag in pairs(LIMIT_FLAGS) do options[name] = math.tointeger(tonumber(given[flag] or "")) or given[flag] end
  return options
end

---@param given table
---@return string? problem
local function start_serving(given)
  local phub, registry = require "phub", require "phub.app.actor.base.registry"
  if not (registry.all()[1] or require "phub.app.gateway.route.patterns".exist()) then
    return given[1] .. " declares no actor type and no route"
  end
  if phub.is_alive(registry.HUB) then
    return given[1] .. " calls actor.start, which phub serve does itself; remove the call, or use phub run"
  end
  if given.dev then require "phub.app.once".enable_rehearsals() end
  local fill_in = given.dev and require "phub.app.command.serve.new_fields".accept()
  local ok, problem = pcall(phub.actor.start, { storage = given.storage, cluster_size = math.tointeger(given[SIZE]) })
  if not ok then return tostring(problem) end
  local unfilled = fill_in and fill_in()
  if unfilled then return unfilled end
  local gateway, err = phub.gateway.start(gateway_options(given))
  if err and err.key == "static" then return (err.message:gsub("^invalid option: static", "--static")) end
  if not gateway then return (assert(err).code == "invalid_argument" and "" or "--http: ") .. assert(err).message end
  require "phub.hub.readiness".end_loading()
  greet(given[1], gateway.address)
  if given.dev then require "phub.app.command.console.dev"() end
  if given.dev then require "phub.app.command.serve.own_tail"() end
end

-- Serving begins when the program calls phub.run, or else when it returns.
---@param given table
---@param program function
---@param fail fun(problem: string)  does not return
---@param ... string
local function run_serving(given, program, fail, ...)
  local phub = require "phub"
  local run_loop = phub.run
  local function start_then_run(...)
    phub.run = run_loop
    local problem = start_serving(given)
    if problem then fail(problem) end
    return run_loop(...)
  end
  phub.run = start_then_run
  program(...)
  if phub.run == start_then_run then start_then_run() end
end

---@param problem string
local function exit_with(problem)
  out.complain(problem)
  require "phub".node.stop()
  os.exit(command.NO)
end

-- Errors of the program are shown, and the node then waits for the next change.
---@param given table
---@return function
local function reloading(given)
  local words = run.this_program()
  table.move(arg, 1, #arg, #words + 1, words)
  return function(...)
    local reload, phub = require "phub.app.command.serve.reload", require "phub"
    local run_loop = phub.run
    reload.track()
    reload.on_change(words)
    local program, problem = loadfile(given[1])
    if program then
      problem = select(2, pcall(run_serving, given, program, function(text) error(text, 0) end, ...))
    end
    if not problem then return end
    for line in tostring(problem):gmatch "[^\t\n]+" do out.complain(line) end
    out.complain "waiting for a change"
    run_loop()
  end
end

---@param given table
---@return function?
---@return string? problem
local function load_program(given)
  if given.dev then require "phub.core".show_values() end
  if given.dev then
    allowed_hosts.restrict({}, explain_restore)
    allowed_databases.restrict({}, explain_restore)
  end
  if given[HOSTS] then allowed_hosts.restrict(given[HOSTS]) end
  if given[HOSTS] or given[DATABASES] then allowed_databases.restrict(given[DATABASES] or {}) end
  local directory = given[1]:match "^.*/" or "./"
  package.path = ("%s?.lua;%s?/init.lua;%s"):format(directory, directory, package.path)
  if given.reload and require "phub.core".real_path(given[1]) then return reloading(given) end
  local program, problem = loadfile(given[1])
  return program and function(...) run_serving(given, program, exit_with, ...) end, problem
end

-- ---- the command ---------------------------------------------------------------------------------

--- Replaces `env:NAME` by its value. The nodes of -n get the argument as it was written.
---@param given table
---@return string? problem
local function read_storage(given)
  given.storage_argument = given.storage or storage_argument.default()
  if not given.storage_argument then return nil end
  local problem
  given.storage, problem = storage_argument.read_option(given.storage_argument)
  return problem
end

--- Fills in the defaults.
---@param given table
---@return string? problem
local function complete(given)
  given.http = (given.http or "8080"):gsub("^:?(%d+)$", "127.0.0.1:%1")
  given.reload = given.reload or given.dev
  given.has_default_storage = given.storage == nil
  given.storage = given.storage or given[1] .. ".data"
  given[HEARTBEAT] = given[HEARTBEAT] or "2000"
  if given[REUSE] and given.http:find ":0+$" then return "--reuse-port needs a port other than 0 in --http" end
  for _, host in ipairs(given[HOSTS] or {}) do
    if not allowed_hosts.normalize(host) then
      return ("--allow-host %s: one name or address expected, without a scheme, port or wildcard"):format(host)
    end
  end
  for _, target in ipairs(given[DATABASES] or {}) do
    if not allowed_databases.normalize(target) then return "--allow-database: HOST:PORT/NAME expected" end
  end
  if given.storage == "" then return "--storage: a directory or a PostgreSQL URL expected" end
  if not is_database(given.storage) then
    local path, problem = require "phub.hub.storage_path".resolve(given.storage)
    if not path then return "--storage: " .. problem end
    given.storage = path
  end
  if given[SIZE] and not given[SIZE]:find "^[1-9]%d?%d?$" then return "--cluster-size: 1 to 999 expected" end
  if given.join and not given[SIZE] and not is_database(given.storage) then
    return "--join needs --cluster-size, the number of nodes in the cluster, unless the storage is PostgreSQL"
  end
  if given[SIZE] and tonumber(given[SIZE]) < (tonumber(given.n) or 1) then return "--cluster-size is less than -n" end
  given[SIZE] = given[SIZE] or given.n or "1"
  local _, err = require "phub".gateway.check(gateway_options(given))
  local FLAGS = { listen = "--http: ", static = "--static: ", spa = "--spa: ", secret = "", budgets = "--budget: " }
  for name, flag in pairs(LIMIT_FLAGS) do FLAGS[name] = ("--%s: "):format(flag) end
  return err and (err.message:gsub("^invalid option: ([%a_]+): ", FLAGS))
end

-- Independent of the node's name, which changes when the program's file is renamed.
---@param storage string
---@param index integer
---@return string
local function subdirectory(storage, index) return ("%s/node%d"):format(storage, index) end

---@param directory string
---@return boolean
local function is_used(directory) return require "phub.core".real_path(directory .. "/hub.db") ~= nil end

-- Adding or leaving out -n must not start an empty cluster beside the saved states.
---@param given table
---@return string? problem
local function check_storage(given)
  local storage, count = given.storage, 0
  if given.n then
    if not is_used(storage) then return end
    local first, last = subdirectory(storage, 1), subdirectory(storage, math.tointeger(tonumber(given.n)) or 1)
    local problem = ("%s belongs to a single node: choose another --storage, or move its files to %s")
      :format(storage, first)
    if first == last then return problem end
    return ("%s. If it comes straight from `phub restore`, empty it and restore into each of %s to %s")
      :format(problem, first, last)
  end
  while is_used(subdirectory(storage, count + 1)) do count = count + 1 end
  if count > 0 then return ("%s was used with -n: add -n %d, or choose another --storage"):format(storage, count) end
end

-- The default storage lies beside the program, so each new release or container would begin empty.
---@param given table
---@return string? problem
local function check_default_storage(given)
  if not given.has_default_storage or given.dev then return end
  if is_used(given.storage) or is_used(subdirectory(given.storage, 1)) then return end
  if not require "phub.app.gateway.settings".read_secret() then return end
  return ("a node with a secret needs --storage, a directory that outlives deploys or a PostgreSQL URL, because %s " ..
    "has no data yet. For development, add --dev"):format(given.storage)
end

---@param given table
---@return string? problem
local function check_zone(given)
  if run.lacks_zone(given) and not is_database(given.storage) then return require "phub.peer.zone".MISSING end
end

-- The gateway would find these only after the program has run, and the storage has been made.
---@param given table
---@return string? problem
local function check_static(given)
  if not given.static then return end
  local directory = not is_database(given.storage) and given.storage or nil
  local refusal = require "phub.app.gateway.http.static_folder".refusal_for(given.static, given[1], directory)
  return refusal and "--static: " .. refusal
end

---@param given table
---@return integer?
local function serve(given)
  local problem = read_storage(given) or complete(given) or check_static(given)
  problem = problem or check_storage(given) or check_default_storage(given) or check_zone(given)
  if problem then return command.misused(problem) end
  if not given.n then -- this OS process becomes the node
    require "phub.core".raise_files_limit()
    require "phub.hub.readiness".begin_loading()
  end
  return run.run(given, {
    name = "serve",
    load = function() return load_program(given) end,
    node_options = function(index)
      local storage = is_database(given.storage) and given.storage_argument or subdirectory(given.storage, index)
      local flags = { storage = storage, static = given.static, reload = given.reload, budget = given.budget,
        dev = given.dev, spa = given.spa, [SIZE] = given[SIZE], [REUSE] = given[REUSE] }
      flags[TRUST_LOCAL] = given[TRUST_LOCAL]
      flags[HOSTS] = given[HOSTS]
      flags[DATABASES] = given[DATABASES]
      for _, flag in pairs(LIMIT_FLAGS) do flags[flag] = given[flag] end
      return flags
    end,
  })
end

local options = {
  http = { value = "ADDRESS", help = "the gateway's address (default: 127.0.0.1:8080)" },
  storage = { value = "PLACE",
    help = "a directory, a PostgreSQL URL or env:NAME (default: PHUB_STORAGE; for development: FILE.data)" },
  static = { value = "DIRECTORY", help = "serve the web pages in this directory, without a token" },
  spa = { help = "serve the index.html of --static for unknown paths, for a single-page application" },
  budget = { value = "NAME=NUMBER", several = true, help = "change a budget of each user, such as streams=1000" },
  dev = { help = "--reload, a console, rehearse and print each method, show errors, and serve only this machine" },
  [TRUST_LOCAL] = { help = "without a secret, trust every request from this machine; never behind a proxy" },
  [HOSTS] = { value = "HOST", several = true, help = "let phub.http reach only this host; may be repeated" },
  [DATABASES] = { value = "TARGET", several = true,
    help = "let phub.sql reach only this HOST:PORT/NAME; needed with --allow-host" },
  reload = { help = "restart when a loaded file changes" },
  [REUSE] = { help = "all nodes of this host share the port of --http" },
  [SIZE] = { value = "COUNT", help = "the number of nodes in the cluster (default: 1, or that of -n)" },
  [HEARTBEAT] = { value = "MS", help = "how long a node may be silent (default: 2000)" },
}
for name, limit in pairs(limit_options) do
  options[LIMIT_FLAGS[name]] = { value = limit.unit, help = ("%s (default: %d)"):format(limit.help, limit.default) }
end
for name, option in pairs(run.options) do options[name] = options[name] or option end

return {
  summary = "runs a file of actors, and offers their public methods and views over HTTP",
  notes = [[
Starts a node as phub run does, runs FILE, and then starts its actors and a gateway:
  phub serve auction.lua --static public --dev
The gateway needs PHUB_GATEWAY_SECRET (at least 32 bytes), or else --dev or --trust-local, for only local requests.
PHUB_GATEWAY_SECRET_FILE may name a file with it. PHUB_GATEWAY_SECRET_2 and PHUB_COOKIE_2 are accepted too.
With a secret and without --dev, a new storage needs --storage.
With --dev, a restored storage reaches only what --allow-host and --allow-database name.
With -n, the nodes use consecutive ports, and each has a subdirectory of the storage. With --join, they need --zone.]],
  arguments = run.arguments,
  least = run.least,
  most = run.most,
  asks = false,
  options = options,
  run = serve,
}
