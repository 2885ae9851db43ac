local command = require "phub.command"
local labels = require "phub.internal.labels"
local settings = require "phub.command.base.settings"

local STOP_MS = 85000     -- for a node to leave: longer than a graceful shutdown takes by default
local MOST_PORTS = 65535
local ADDRESSES = { "listen", "advertise", "status", "http" }
local TIMEOUT = "heartbeat-timeout"
local KEY_MEMORY, MIB = "max-key-memory", 1024 * 1024
local MEMORY, MEMORY_UNITS = "max-memory", { [""] = 1, M = MIB, G = 1024 * MIB }
local THREADS = "offload-threads"
local SEGMENT = "max-segment"

---@class phub.command.launcher  the part in which `phub serve` differs from `phub run`
---@field name string  of the command
---@field load fun(file: string): function?, string?
---@field node_options fun(index: integer): table<string, string|string[]|true>  further options for one of several nodes

---@type phub.command.launcher
local RUN = { name = "run", load = loadfile, node_options = function() return {} end }

-- ---- one node ------------------------------------------------------------------------------------

-- The program gets what `lua5.4 FILE ARG...` gives it. It may be over once it has started its hubs, or call phub.run.
local function run_program(program, file, arguments)
  local phub = require "phub"
  local ran, run = false, phub.run
  function phub.run(...)
    ran = true
    return run(...)
  end
  _G.arg = table.move(arguments, 1, #arguments, 1, { [0] = file })
  program(table.unpack(arguments))
  if not ran then run() end
end

local function host_of(listen)
  return listen and (listen:match "^%[(.*)%]:%d+$" or listen:match "^(.*):%d+$") or "127.0.0.1"
end

-- Characters that a node's name cannot have become "_".
local function name_of_file(path)
  local name = path:match "([^/]*)$":gsub("%.lua$", ""):gsub("[^!-~]+", "_"):sub(1, 200)
  if name:find "^[^@]+@[^@]+$" then return name end
  return name == "" and "node" or (name:gsub("@", "_"))
end

-- "house" is short for house@HOST; without a name the file has one.
local function name_of(given)
  local name = given.name or name_of_file(given[1])
  return name:find "@" and name or ("%s@%s"):format(name, host_of(given.listen))
end

--- The labels of --label or PHUB_LABELS, with the zone.
---@return phub.labels?
---@return string? problem
local function read_labels(given)
  local named, expected = labels.parse(given.label or {})
  if not named then return nil, "--label: " .. expected end
  local all, err = require "phub.internal.node_options".read_labels(given.label and named, given.zone)
  return all, err and err.message
end

---@param text string  such as "512M"
---@return integer? bytes
local function read_size(text)
  local digits, unit = text:upper():match "^(%d+)([MG]?)$"
  return digits and math.tointeger(1.0 * digits * MEMORY_UNITS[unit]) -- a float cannot wrap around
end

local function run_one(given, program)
  local secrets, problem = settings.read()
  if not secrets then return command.misused(problem) end
  local shares_log = os.getenv "PHUB_NODE_NUMBER" ~= nil
  require "phub.peer.zone".is_missing = os.getenv "PHUB_LACKS_ZONE" == "1"
  if shares_log then require "phub.core".log_sign(name_of(given)) end
  local ok, err = require "phub".node.start {
    name = name_of(given), listen = given.listen, advertise = given.advertise, join = given.join,
    cookie = secrets.cookie, tls = secrets.tls, heartbeat_timeout = tonumber(given[TIMEOUT]),
    exit_when_replaced = true, zone = given.zone, shell = given.shell,
    labels = given.label and labels.parse(given.label),
    max_key_memory = given[KEY_MEMORY] and math.tointeger(given[KEY_MEMORY] * MIB),
    max_memory = given[MEMORY] and read_size(given[MEMORY]),
    offload_threads = math.tointeger(tonumber(given[THREADS])),
    max_segment = math.tointeger(tonumber(given[SEGMENT])),
    status = given.status and { listen = given.status, token = secrets.status_token },
  }
  if not ok then return command.misused(tostring(err)) end
  return run_program(program, given[1], { table.unpack(given, 2) })
end

-- ---- several -------------------------------------------------------------------------------------

-- The program that runs now, as it was called.
local function this_program()
  local words, first = {}, 0
  while arg[first - 1] do first = first - 1 end
  for i = first, 0 do words[#words + 1] = arg[i] end
  return words
end

-- The port of the i-th node: the one that is given, and those that follow.
local function port_after(address, i)
  if not address then return end
  local host, port = address:match "^(.*):(%d+)$"
  if not port or port == "0" then return address end
  return ("%s:%d"):format(host, tonumber(port) + i - 1)
end

local function address_of(given, name, i)
  local is_shared = name == "http" and given["reuse-port"]
  return port_after(given[name], is_shared and 1 or i)
end

local function add_option(words, name, value)
  if value then table.move({ "--" .. name, value }, 1, value == true and 1 or 2, #words + 1, words) end
end

-- They find each other by their addresses if these are known, else by name on this host.
local function spec_of(given, i, names, env, launcher)
  local words = this_program()
  words[#words + 1] = launcher.name
  add_option(words, "name", names[i])
  for _, name in ipairs(ADDRESSES) do add_option(words, name, address_of(given, name, i)) end
  add_option(words, "zone", given.zone)
  for _, label in ipairs(given.label or {}) do add_option(words, "label", label) end
  add_option(words, "shell", given.shell)
  for name, value in pairs(launcher.node_options(i)) do
    for _, each in ipairs(type(value) == "table" and value or { value }) do add_option(words, name, each) end
  end
  add_option(words, TIMEOUT, given[TIMEOUT])
  add_option(words, MEMORY, given[MEMORY])
  add_option(words, KEY_MEMORY, given[KEY_MEMORY])
  add_option(words, THREADS, given[THREADS])
  add_option(words, SEGMENT, given[SEGMENT])
  for _, where in ipairs(given.join or {}) do add_option(words, "join", where) end
  for other, name in ipairs(names) do
    local address = port_after(given.advertise or given.listen, other)
    if other ~= i then add_option(words, "join", address and not address:find ":0$" and address or name) end
  end
  words[#words + 1] = "--"
  table.move(given, 1, #given, #words + 1, words)
  local variables = { PHUB_NODE_NUMBER = tostring(i) }
  for name, value in pairs(env) do variables[name] = value end
  return require "phub".os_process.spec {
    id = names[i], cmd = words, env = variables, output = "inherit", stop_timeout = STOP_MS,
  }
end

-- The option whose ports would not do for so many nodes, and what is wrong.
local function lacks_ports(given, count)
  for _, name in ipairs(ADDRESSES) do
    local last = tonumber((address_of(given, name, count) or ""):match ":(%d+)$")
    if last and last > MOST_PORTS then
      return ("--%s: %s and the ports after it expected to do for %d nodes"):format(name, given[name], count)
    end
  end
end

---@return string?
local function find_obstacle(given, count, launcher)
  local directories, addresses = {}, {}
  for i = 1, count do
    directories[#directories + 1] = launcher.node_options(i).storage
    addresses[#addresses + 1] = address_of(given, "listen", i)
    addresses[#addresses + 1] = address_of(given, "status", i)
    if not given["reuse-port"] then addresses[#addresses + 1] = address_of(given, "http", i) end
  end
  return require "phub.command.run.obstacles".find(directories, addresses)
end

--- True if the nodes of -n join other hosts, and nothing says that they fail together.
---@param given table
---@return boolean
local function lacks_zone(given)
  if (tonumber(given.n) or 1) <= 1 or not given.join then return false end
  local all = read_labels(given)
  return all ~= nil and not all.zone
end

local function run_several(given, count, launcher)
  local phub = require "phub"
  local lack = lacks_ports(given, count)
  if lack then return command.misused(lack) end
  local obstacle = find_obstacle(given, count, launcher)
  if obstacle then
    require "phub.command.base.print".complain(obstacle)
    return command.NO
  end
  local share = require "phub.inspect.max_memory".default(count)
  given[MEMORY] = given[MEMORY] or share and tostring(share)
  local names, specs = {}, {}
  local short, host = name_of(given):match "^(.*)(@.*)$"
  for i = 1, count do names[i] = ("%s%d%s"):format(short, i, host) end
  local env = require "phub.internal.secrets".variables()
  env.NOTIFY_SOCKET = require "phub.inspect.systemd".collect(names)
  env.PHUB_LACKS_ZONE = lacks_zone(given) and "1" or nil -- only the program knows whether it has directories
  for i = 1, count do
    local problem
    specs[i], problem = spec_of(given, i, names, env, launcher)
    if not specs[i] then return command.misused(tostring(problem)) end
    specs[i].restart = "transient"
  end
  require "phub.internal.node_options".defaults.shutdown_timeout = math.huge -- each program has a limit of its own
  return phub.run(function() return require "phub.command.run.nodes"(specs, given.zone ~= nil) end)
end

return {
  summary = "runs a Lua program as a node, or as several nodes on this host",
  notes = [[
Starts a node, and then runs FILE with the given arguments:
  phub run house.lua --name house@10.0.0.1 --listen 10.0.0.1:7000 --join 10.0.0.2:7000
The program may call phub.run, or just start its hubs, in which case the node runs until it is stopped. Put -- before
arguments that begin with a dash. With -n, the nodes are named house1, house2 and so on, and use consecutive ports.
A node that fails is restarted, and all nodes exit when this command exits or is killed.]],
  arguments = "FILE [ARG...]",
  least = 1,
  most = math.huge,
  asks = false,
  options = {
    name = { value = "NAME", help = "the node's name (default: the name of FILE)" },
    listen = { value = "ADDRESS", help = "the address to listen on (default: a free port of 127.0.0.1)" },
    advertise = { value = "ADDRESS", help = "the address at which other nodes reach this one" },
    status = { value = "ADDRESS", help = "serve health checks and metrics at this address" },
    join = { value = "ADDRESS", several = true, help = "the name or address of a node to join; may be repeated" },
    [TIMEOUT] = { value = "MS", help = "how long a node may be silent (default: 8000; 2000 suits one data centre)" },
    zone = { value = "NAME", help = "what fails together with this node, such as its host (default: PHUB_ZONE)" },
    label = { value = "NAME=VALUE", several = true,
      help = "a label of this node, which children can require; may be repeated (default: PHUB_LABELS)" },
    [MEMORY] = { value = "SIZE", help = "end a leaking child when a node takes more, such as 512M (default: 80 %)" },
    [KEY_MEMORY] = { value = "MIB", help = "refuse new idempotency keys while a node has this many MiB of them" },
    [THREADS] = { value = "COUNT", help = "how many calls of process.offload may run at once (default: 4)" },
    [SEGMENT] = { value = "BYTES", help = "the size of TCP segments between hosts (default: 1220)" },
    shell = { help = "accept `phub shell`, which runs any Lua code in the node" },
    n = { value = "COUNT", help = "the number of nodes to run, typically one per core" },
  },
  this_program = this_program,
  lacks_zone = lacks_zone,
  run = function(given, launcher)
    launcher = launcher or RUN
    local exposure = given[2] and require "phub.command.base.storage_argument".check_program(given)
    if exposure then return command.misused(exposure) end
    local count = math.tointeger(tonumber(given.n or 1))
    if not count or count < 1 or count > 1000 then return command.misused "-n: a number from 1 to 1000 expected" end
    if given[TIMEOUT] and (tonumber(given[TIMEOUT]) or 0) < 4 then
      return command.misused "--heartbeat-timeout: a number of milliseconds expected, at least 4"
    end
    if given[MEMORY] and (read_size(given[MEMORY]) or 0) < require "phub.internal.node_options".MIN_MEMORY then
      return command.misused "--max-memory: a size such as 512M or 4G expected, at least 16M. A bare number is bytes"
    end
    local key_memory = math.tointeger(tonumber(given[KEY_MEMORY] or 1))
    if not key_memory or key_memory < 1 or key_memory > MIB then
      return command.misused "--max-key-memory: a number of MiB from 1 to 1048576 expected, without a unit"
    end
    local threads = math.tointeger(tonumber(given[THREADS] or 1))
    if not threads or threads < 1 or threads > 1024 then
      return command.misused "--offload-threads: a number from 1 to 1024 expected"
    end
    local segment = math.tointeger(tonumber(given[SEGMENT] or 536))
    if not segment or segment < 536 or segment > 32767 then
      return command.misused "--max-segment: a number of bytes from 536 to 32767 expected"
    end
    local all, mistake = read_labels(given)
    if not all then return command.misused(mistake) end
    given.zone = all.zone
    local program, problem = launcher.load(given[1])
    if not program then return command.misused(problem) end
    if not given.n then return run_one(given, program) end
    return run_several(given, count, launcher)
  end,
}
