-- The options of phub.node.start: what they mean, their defaults, and whether they are right.
local core = require "phub.core"
local labels = require "phub.internal.labels"
local program = require "phub.internal.program"
local schema = require "phub.internal.schema"

---@class phub.node.options
---@field name string  "short@host"
---@field listen? string  "host:port", default "127.0.0.1:0" (port 0: chosen by the system)
---@field advertise? string  the address told to peers
---@field zone? string|false  what fails together with this node; default: PHUB_ZONE; false: none
---@field labels? phub.labels  for the `requires` of children; default: PHUB_LABELS
---@field cookie? string|string[]  required unless listen is loopback; a list: each is accepted, the newest first
---@field join? string[]  addresses or names of nodes, dialled until they answer
---@field join_wait? number  ms that hubs wait at first for somebody of join, default 2000
---@field heartbeat_interval? number  ms, default an eighth of heartbeat_timeout, and at most 1000
---@field heartbeat_timeout? number  ms, default 8000, at least four intervals
---@field stall_timeout? number  ms, default 60000
---@field time_slice? number  ms that a process may run on while others wait, default 5
---@field unyieldable_timeout? number  ms of CPU time that a process may run where it cannot give way, default 4000
---@field max_message? integer  bytes, default 64 MiB
---@field max_queue? integer  bytes that may wait to be sent to one node, default 256 MiB, at least 2 * max_message
---@field max_segment? integer  bytes of a TCP segment between hosts, default 1220
---@field max_memory? integer|false  resident bytes, above which a leaking child crashes; default: 80 % of the memory
---@field max_key_memory? integer  bytes of idempotency keys, beyond which new ones get `busy`; default: no limit
---@field max_unproven? integer  connections that have not proven the cookie yet, default 64
---@field handshake_timeout? number  ms that such a one has, default 5000
---@field shutdown_timeout? number  ms that the function of phub.run has to end after SIGTERM or SIGINT, default 5000
---@field offload_threads? integer  threads that process.offload may use, default 4
---@field exit_when_replaced? boolean  end the program once another process has taken the name, default false
---@field shell? boolean  accept `phub shell`, which runs any code in this node; default false
---@field tls? phub.node.tls|false  certificates; false: clear text, also between hosts
---@field status? string|phub.node.status  "host:port": serves health checks and metrics over HTTP

---@class phub.node.tls
---@field cert string  file with this node's certificate (PEM), and intermediate ones
---@field key string  file with the key of the certificate
---@field ca string  file with the certificates of those who may sign nodes' certificates
---@field required? boolean  false: also talk to nodes without a certificate; default true
---@field check_name? boolean  false: a certificate of the CA is good for any node; default true

---@class phub.node.status
---@field listen string  "host:port"
---@field token? string  who has it sees metrics and page; required unless listen is loopback

local node_options = {}

local DEFAULTS = {
  listen = "127.0.0.1:0", join = {}, heartbeat_interval = 1000, heartbeat_timeout = 8000,
  stall_timeout = 60000, time_slice = 5, unyieldable_timeout = 4000, max_message = 64 * 1024 * 1024,
  max_queue = 256 * 1024 * 1024, max_unproven = 64, handshake_timeout = 5000,
  join_wait = 2000, shutdown_timeout = 5000, exit_when_replaced = false,
  offload_threads = 4, shell = false,
  max_segment = 1220, -- with its headers, the largest packet that every path of IPv6 must carry
}

local MAX_NAME, MAX_COOKIE, MAX_COOKIES, MAX_ADDRESS = 255, 1024, 8, 280
local MAX_MESSAGE, MAX_QUEUE, MAX_UNPROVEN = 1 << 30, 1 << 40, 1 << 16
local MIN_SEGMENT, MAX_SEGMENT = 536, 32767
local MAX_THREADS = 1024
local MAX_KEY_MEMORY = 1 << 50
local MIN_MEMORY = 16 << 20 -- a smaller number is meant as MiB
local BEATS_A_TIMEOUT = 8 -- with four, one late heartbeat can cost a lease
local FOREVER = 10 * 365 * 24 * 3600 * 1000 -- ms: the core adds times, and multiplies them

local function wrong(key, message)
  local err = core.error("invalid_option", ("%s: %s"):format(key, message))
  err.key = key
  return nil, err
end

-- Each check answers nil, or what was expected.
local function node_name(value)
  if type(value) ~= "string" or #value > MAX_NAME or not value:find("^[!-?A-~]+@[!-?A-~]+$") then
    return 'a name like "short@host" expected'
  end
end

local function zone(value)
  local is_name = type(value) == "string" and #value <= MAX_NAME and value:find "^[!-~]+$"
  if value and not is_name then return ("1 to %d ASCII characters without spaces expected"):format(MAX_NAME) end
end

local function address(value)
  if type(value) ~= "string" or #value > MAX_ADDRESS then return 'an address "host:port" expected' end
  local port = value:match("^%[[%x:.]+%]:(%d+)$") or value:match("^[!-+%-./0-9;-?A-Z\\^-~]+:(%d+)$")
  if not port or #port > 5 or tonumber(port) > 65535 then
    return 'an address "host:port" or "[ipv6]:port" expected'
  end
end

local function host_of(listen)
  return (listen:match("^%[(.*)%]:%d+$") or listen:match("^(.*):%d+$")):lower()
end

-- a name that begins with 127. may be anywhere
local function is_loopback(listen)
  local host = host_of(listen)
  return host == "localhost" or host == "::1" or host:find("^127%.[%d.]+$") ~= nil
end

-- "0.0.0.0", "::", and what the resolver takes for them: "0", "0::0", "*"
local function is_wildcard(listen)
  return host_of(listen):find("^[0:.*]+$") ~= nil
end

local function advertised(value)
  return address(value) or (is_wildcard(value) and "an address that others can reach expected" or nil)
end

local function is_cookie(value)
  return type(value) == "string" and #value > 0 and #value <= MAX_COOKIE
end

local function length(list)
  local n = 0
  for _ in pairs(list) do n = n + 1 end
  return n == #list and n or nil
end

local function cookie(value)
  if is_cookie(value) then return end
  local n = type(value) == "table" and length(value) or 0
  local good = n > 0 and n <= MAX_COOKIES
  for i = 1, good and n or 0 do good = good and is_cookie(value[i]) end
  if not good then
    return ("a string of 1 to %d bytes expected, or a list of 1 to %d of these"):format(MAX_COOKIE, MAX_COOKIES)
  end
end

local function ms(value)
  if type(value) ~= "number" or value ~= value or value <= 0 then return "a number of milliseconds above 0 expected" end
end

local function wait(value)
  if value ~= 0 and ms(value) then return "a number of milliseconds expected, at least 0" end
end

local function boolean(value)
  if type(value) ~= "boolean" then return "true or false expected" end
end

local function integer(least, most)
  return function(value)
    local n = type(value) == "number" and math.tointeger(value)
    if not n or n < least or n > most then
      return ("an integer from %d to %d expected"):format(least, most)
    end
  end
end

local function memory(value)
  local bytes = type(value) == "number" and math.tointeger(value)
  if value == false or bytes and bytes >= MIN_MEMORY then return end
  return "a whole number of bytes expected, at least 16 MiB; or false"
end

local TLS = { cert = "string", key = "string", ca = "string", required = "boolean", check_name = "boolean" }

local function tls(value)
  if value == false then return end
  if type(value) ~= "table" then return "a table or false expected" end
  for k, v in pairs(value) do
    if not TLS[k] then return ("%s: unknown option"):format(tostring(k)) end
    if type(v) ~= TLS[k] then return ("%s: a %s expected"):format(k, TLS[k]) end
  end
  for _, k in ipairs { "cert", "key", "ca" } do
    if not value[k] then return ("%s: the name of a file is required"):format(k) end
  end
end

-- A table of its own: not given is true.
local function complete_tls(value)
  local t = { required = true, check_name = true }
  for k, v in pairs(value) do t[k] = v end
  return t
end

local function served(value)
  if address(value) or value:find ":0+$" then return 'an address "host:port" expected, with a port above 0' end
end

local function status(value)
  if type(value) ~= "table" then return served(value) end
  for k in pairs(value) do
    if k ~= "listen" and k ~= "token" then return ("%s: unknown option"):format(tostring(k)) end
  end
  local expected = served(value.listen)
  if expected then return "listen: " .. expected end
  local token = value.token
  if token ~= nil and not (type(token) == "string" and #token <= MAX_COOKIE and token:find "^[!-~]+$") then
    return ("token: a string of 1 to %d printable characters without spaces expected"):format(MAX_COOKIE)
  end
end

local function target(value)
  return address(value) and node_name(value) and 'an address "host:port" or a node name expected'
end

--- The targets that a text stands for. Commas or blanks may separate several, and "name@host:port" is also tried as an
--- address. A text that makes no sense in this way is returned alone, for `target` to judge.
---@param text string
---@return string[]
function node_options.split_targets(text)
  local list = {}
  for word in text:gmatch "[^, \t\r\n]+" do
    if target(word) then return { text } end
    list[#list + 1] = word
    local after_name = word:match "@(.*)"
    if after_name and not address(after_name) then list[#list + 1] = after_name end
  end
  return list[1] and list or { text }
end

local function split_all(texts)
  local all = {}
  for _, text in ipairs(texts) do
    local list = node_options.split_targets(text)
    table.move(list, 1, #list, #all + 1, all)
  end
  return all
end

-- Commas in the host part of a name are a list with a wrong item, unless such a node runs here.
local function join_target(value)
  local expected = target(value)
  if expected or not value:find "@.*," then return expected end
  for _, node in ipairs(core.local_nodes()) do
    if node.name == value then return end
  end
  return 'an address "host:port" or a node name expected on both sides of a comma'
end

local function targets(value)
  local n = type(value) == "table" and length(value)
  if not n then return "a list of addresses or node names expected" end
  for i = 1, n do
    for _, item in ipairs(type(value[i]) == "string" and node_options.split_targets(value[i]) or { false }) do
      local expected = join_target(item)
      if expected then return ("item %d: %s"):format(i, expected) end
    end
  end
end

local SHORTEST_TIMEOUT_MS = 20

-- No node could meet a shorter timeout, so such a number is meant as seconds.
local function timeout(value)
  local expected = ms(value)
  if expected or value >= SHORTEST_TIMEOUT_MS then return expected end
  return ("at least %d milliseconds expected (for seconds, write %.0f)"):format(SHORTEST_TIMEOUT_MS, value * 1000)
end

local CHECKS = {
  name = node_name, listen = address, advertise = advertised, cookie = cookie, join = targets,
  heartbeat_interval = ms, heartbeat_timeout = timeout, stall_timeout = timeout, time_slice = ms,
  unyieldable_timeout = ms,
  max_message = integer(1024, MAX_MESSAGE), max_queue = integer(1024 * 1024, MAX_QUEUE),
  max_unproven = integer(1, MAX_UNPROVEN), handshake_timeout = timeout,
  join_wait = wait, shutdown_timeout = timeout, exit_when_replaced = boolean, shell = boolean,
  offload_threads = integer(1, MAX_THREADS), max_key_memory = integer(1024, MAX_KEY_MEMORY),
  max_segment = integer(MIN_SEGMENT, MAX_SEGMENT), max_memory = memory,
  tls = tls, status = status, zone = zone, labels = labels.check,
}

-- What only shows once all options are known.
local function check_together(o)
  if not o.cookie and not is_loopback(o.listen) then
    return wrong("cookie", "required unless listen is loopback")
  end
  if o.status and not o.status.token and not is_loopback(o.status.listen) then
    return wrong("status", "a token is required unless listen is loopback")
  end
  if not o.advertise and is_wildcard(o.listen) then
    return wrong("advertise", "required when listen is all interfaces")
  end
  if math.ceil(o.heartbeat_timeout) < 4 * math.ceil(o.heartbeat_interval) then
    return wrong("heartbeat_timeout", "at least 4 times heartbeat_interval expected")
  end
  if o.max_queue < 2 * o.max_message then
    return wrong("max_queue", "at least twice max_message expected")
  end
  return o
end

-- A table of its own with the defaults, or nil, err.
---@param options table
---@return phub.node.options?, phub.error?
function node_options.complete(options)
  if program.is_phub_module(options) then return wrong("self", schema.USE_A_DOT) end
  local o = {}
  for k, v in pairs(DEFAULTS) do o[k] = v end
  for k, v in pairs(options) do
    local key = tostring(k)
    if type(k) ~= "string" or not CHECKS[k] then return wrong(key, "unknown option") end
    local expected = CHECKS[k](v)
    if expected then return wrong(key, expected) end
    local is_time = CHECKS[k] == ms or CHECKS[k] == timeout or CHECKS[k] == wait
    o[k] = is_time and math.min(v, FOREVER) or v
  end
  if o.name == nil then return wrong("name", "required") end
  if options.heartbeat_interval == nil then
    o.heartbeat_interval = math.min(o.heartbeat_interval, math.max(1, o.heartbeat_timeout // BEATS_A_TIMEOUT))
  end
  o.join = split_all(o.join)
  if o.tls then o.tls = complete_tls(o.tls) end
  if type(o.status) == "string" then o.status = { listen = o.status } end
  return check_together(o)
end

--- The zone that the option names, or else PHUB_ZONE. Case does not count.
---@param given? string|false
---@return string?
---@return phub.error?
local function read_zone(given)
  local name = given
  if given == nil then name = (os.getenv "PHUB_ZONE" or ""):match "^%s*(.*%S)" end
  if not name then return nil end
  local expected = zone(name)
  if expected then return wrong("zone", given and expected or expected .. " in PHUB_ZONE") end
  return name:lower()
end

--- The labels that the option names, or else PHUB_LABELS. The zone is the label `zone`, however it was given.
---@param given? phub.labels
---@param given_zone? string|false
---@return phub.labels?
---@return phub.error?
function node_options.read_labels(given, given_zone)
  local zone_name, err = read_zone(given_zone)
  if err then return nil, err end
  local all, expected = {}, nil
  if not given then all, expected = labels.parse { os.getenv "PHUB_LABELS" or "" } end
  if not all then return wrong("labels", expected .. " in PHUB_LABELS") end
  for name, text in next, given or {} do all[name] = text end
  all.zone = all.zone and all.zone:lower()
  local has_zone_option = zone_name or given_zone == false
  if all.zone and has_zone_option and all.zone ~= zone_name then
    return wrong("labels", ("the label zone=%s contradicts the option zone, or PHUB_ZONE"):format(all.zone))
  end
  all.zone = all.zone or zone_name
  return all
end

node_options.MIN_MEMORY = MIN_MEMORY
node_options.defaults = DEFAULTS
node_options.in_force = DEFAULTS -- those of this node's last start
node_options.node_name = node_name
node_options.target = target

return node_options
