-- The command's way to a node: as a hidden one, which is no member of the cluster.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local node_options = require "phub.internal.node_options"
local log = require "phub.internal.log"
local settings = require "phub.command.settings"

local link = {}

local CONNECT_MS = 5000

-- Nobody calls it by this name, but no other may have it.
local function own_name()
  local file <close> = io.open "/proc/sys/kernel/random/uuid"
  local id = file and file:read "l" or ("%d.%d"):format(os.time(), math.random(1 << 30))
  return ("phub-%s@command"):format(id)
end

-- Nothing is listened on, so these times are for both sides: the node may expect frequent heartbeats.
local function start()
  if core.node_started() then return true end
  local secrets, problem = settings.read()
  if not secrets then return nil, problem end
  local o, err = node_options.complete {
    name = own_name(), cookie = secrets.cookie, tls = secrets.tls, heartbeat_interval = 100, heartbeat_timeout = 60000,
    max_message = 1 << 30, max_queue = 1 << 31,
    unyieldable_timeout = 86400000, -- `phub backup` writes its whole file during one call of C
  }
  if not o then return nil, tostring(err) end
  o.listen = nil
  local ok
  ok, err = core.node_start(o)
  if not ok then return nil, tostring(err) end
  return true
end

-- The nodes to try, one after the other.
local function candidates(wanted)
  wanted = wanted or settings.variable "PHUB_NODE"
  if wanted then return node_options.split_targets(wanted) end
  local names = core.node_names()
  table.sort(names)
  return names
end

local HINTS = {
  bad_cookie = "PHUB_COOKIE or PHUB_COOKIE_FILE has to give that of the cluster; " ..
    "a node without a cookie accepts only its own user and root",
  protocol_version = "the node is of another release of phub than this command",
}

local logged -- the last line of the log, which nobody sees

-- The log has the reason of some errors.
local function explain(err)
  if err.code == "tls" then
    core.yield()
    return logged or err.message
  end
  return HINTS[err.code] and ("%s; %s"):format(err.message, HINTS[err.code]) or err.message
end

local function connect(name)
  local expected = node_options.target(name)
  if expected then return nil, ("%s: %s"):format(name, expected) end
  local ok, err = core.node_connect(name, CONNECT_MS)
  if ok then return true end
  return nil, explain(err)
end

--- Connects to one node: the wanted one, that of PHUB_NODE, or the first one of this user on this host. A later call
--- connects again only if the connection is lost.
---@param wanted? string  its name or address
---@return phub.command.link?
---@return string? problem
function link.open(wanted)
  log.to(function(line) logged = line.message end)
  local ok, problem = start()
  if not ok then return nil, problem end
  local connected = core.node_list()[1]
  if connected then return setmetatable({ node = connected }, { __index = link }) end
  local names = candidates(wanted)
  if not names[1] then return nil, "no node of this user runs on this host; --at or PHUB_NODE says which one to ask" end
  for _, name in ipairs(names) do
    ok, problem = connect(name)
    if ok then return setmetatable({ node = core.node_list()[1] }, { __index = link }) end
  end
  return nil, problem
end

---@class phub.command.link
---@field node string
---@field ask fun(self: phub.command.link, question: table, timeout?: number, each?: function): any, phub.error?

--- Puts a question of phub/inspect/answers.lua or phub/inspect/control.lua to the node.
---@param question table
---@param timeout? number  ms, default 10000
---@param each? fun(part: any[], about: any)
---@return any
---@return phub.error?
function link:ask(question, timeout, each)
  return ask.node(self.node, question, timeout or 10000, each)
end

--- The nodes to try if this one is lost, as for --at. Without --at or PHUB_NODE these are the members of its cluster,
--- because the host may run other clusters too.
---@param node phub.command.link
---@param wanted? string
---@return string?
---@return phub.error?
function link.fallbacks(node, wanted)
  wanted = wanted or settings.variable "PHUB_NODE"
  if wanted then return wanted end
  local status, err = node:ask { "status" }
  if not status then return nil, err end
  local names = { node.node }
  for _, name in ipairs(status.nodes) do
    if name ~= node.node then table.insert(names, name) end
  end
  return table.concat(names, ",")
end

return link
