-- The command's way to a node: as a hidden one, which is no member of the cluster.
local ask = require "phub.peer.ask"
local clusters = require "phub.command.base.clusters"
local core = require "phub.core"
local local_clusters = require "phub.command.base.local_clusters"
local node_options = require "phub.internal.node_options"
local log = require "phub.internal.log"
local out = require "phub.command.base.print"
local release = require "phub.internal.release"
local settings = require "phub.command.base.settings"

local link = {}

local CONNECT_MS, ANSWER_MS = 5000, 10000
local DEFAULT_MAX_MESSAGE = 64 << 20
local NO_NODE = "no node of this user runs on this host; --at or PHUB_NODE says which one to ask"

local current ---@type phub.command.link?  the last one that was opened
local chosen_address ---@type string?  of a local node whose name is ambiguous
local pinned ---@type phub.cluster_identity?  to which every later connection must lead

-- Nobody calls it by this name, but no other may have it.
local function own_name() return ("phub-%s@command"):format(core.hex_encode(core.random_bytes(16))) end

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

local HINTS = {
  bad_cookie = "PHUB_COOKIE or PHUB_COOKIE_FILE has to give that of the cluster; " ..
    "a node without a cookie accepts only its own user and root",
  protocol_version = ("this command works only with nodes of its own release of phub, and of %s"):format(
    core.previous_version),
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

--- Another cluster may have taken the name or the address of a node that has gone. Such a node is disconnected.
---@param name string  of a connected node
---@param may_lack_id? boolean  the node is known to store no actors
---@return string? problem
---@return boolean? is_foreign
function link.check_cluster(name, may_lack_id)
  if not pinned then return nil end
  local found, err = clusters.identify(name, ANSWER_MS)
  local relation = found and clusters.compare(pinned, found)
  if relation == "same" or relation == "unknown" and may_lack_id then return nil end
  clusters.disconnect(name)
  if not found then return tostring(err) end
  return ("%s is not in %s, where this command has begun"):format(name, clusters.describe(pinned)), relation == "other"
end

--- Adds a link.
---@param target string
---@return string? problem
function link.dial(target)
  local expected = node_options.target(target)
  if expected then return ("%s: %s"):format(target, expected) end
  local ok, err = core.node_connect(target, CONNECT_MS)
  if not ok then return explain(err) end
end

---@param target string
---@return string? node
---@return string? problem
local function connect(target)
  local problem = link.dial(target)
  if problem then return nil, problem end
  local name = core.node_list()[1]
  if not name then return nil, target .. " has gone" end
  problem = link.check_cluster(name)
  if problem then return nil, problem end
  return name
end

---@param targets string[]
---@return string? node
---@return string? problem
local function connect_first(targets)
  local name, problem
  for _, target in ipairs(targets) do
    name, problem = connect(target)
    if name then break end
  end
  return name, problem
end

---@param nodes phub.command.local_node[]
---@param only_reads? boolean
---@return string? node
---@return string? problem
local function connect_local(nodes, only_reads)
  if #nodes == 1 and not nodes[1].is_stopped then return connect(nodes[1].name) end
  local survey = local_clusters.survey(nodes)
  local cluster = survey.clusters[1]
  local chosen = cluster and (cluster.address or cluster.nodes[1])
  for _, name in ipairs(core.node_list()) do
    if name ~= chosen then clusters.disconnect(name) end
  end
  if not chosen then return nil, survey.error and explain(survey.error) or NO_NODE end
  local texts = local_clusters.describe(survey)
  if texts[2] and not only_reads then
    return nil, "this host runs several clusters, so nothing was changed. Choose a node with --at or PHUB_NODE: " ..
      table.concat(texts, "; ")
  elseif texts[2] then
    out.complain(("asking %s; --at or PHUB_NODE chooses another cluster of this host"):format(texts[1]))
  end
  chosen_address = cluster.address
  if chosen_address then return connect(chosen_address) end
  return chosen
end

--- Connects to one node: the wanted one, that of PHUB_NODE, or one of this user on this host. A later call connects
--- again only if the connection is lost.
---@param wanted? string  its name or address
---@param options? { only_reads: boolean }  a command that changes nothing may choose among several local clusters
---@return phub.command.link?
---@return string? problem
function link.open(wanted, options)
  log.to(function(line) logged = line.message end)
  local ok, problem = start()
  if not ok then return nil, problem end
  if current and clusters.is_connected(current.node) then return current end
  current = nil
  wanted = wanted or settings.variable "PHUB_NODE"
  local name
  local nodes = local_clusters.list_nodes(wanted)
  local is_ambiguous = #nodes > 1 and not pinned
  if wanted and not is_ambiguous then
    name, problem = connect_first(node_options.split_targets(wanted))
  else
    name, problem = connect_local(nodes, options and options.only_reads)
  end
  if not name then return nil, problem end
  current = setmetatable({ node = name }, { __index = link })
  return current
end

---@class phub.command.link
---@field node string
---@field ask fun(self: phub.command.link, question: table, timeout?: number, each?: function): any, phub.error?
---@field max_message fun(self: phub.command.link): integer

--- Puts a question of phub/inspect/answers.lua or phub/inspect/control.lua to the node.
---@param question table
---@param timeout? number  ms, default 10000
---@param each? fun(part: any[], about: any)
---@return any
---@return phub.error?
function link:ask(question, timeout, each)
  return ask.node(self.node, question, timeout or ANSWER_MS, each)
end

--- A node closes the link at a larger question.
---@return integer
function link:max_message() return self:ask { "max_message" } or DEFAULT_MAX_MESSAGE end

---@param node phub.command.link
---@param with_members? boolean  also asks for `member_locations`
---@return phub.cluster_identity?
---@return phub.error?
function link.identify(node, with_members) return clusters.identify(node.node, ANSWER_MS, with_members) end

--- Refuses a node whose release is too old, because that would report other kinds of problems.
---@param node phub.command.link|phub.console.node
---@param timeout number  ms for the other nodes to report their problems
---@return table?
---@return phub.error?
function link.read_status(node, timeout)
  local status, err = node:ask { "status", timeout }
  if not status then return nil, err end
  if release.is_too_old(status.version) then return nil, release.refusal(out.plain(status.node)) end
  return status
end

--- Makes `open` refuse the nodes of other clusters from now on.
---@param cluster phub.cluster_identity
function link.pin(cluster) pinned = cluster end

--- The nodes to try if the connection is lost, as for --at. Without --at or PHUB_NODE these are the cluster's members.
---@param cluster phub.cluster_identity
---@param wanted? string
---@return string
function link.fallbacks(cluster, wanted)
  local targets = wanted or settings.variable "PHUB_NODE" or table.concat(cluster.nodes, ",")
  return chosen_address and chosen_address .. "," .. targets or targets
end

--- Connects again after `err`, if that is a lost connection. A node drops a command that was suspended for a while.
---@param lost phub.command.link
---@param err phub.error
---@param wanted? string
---@return phub.command.link?
function link.reopen(lost, err, wanted)
  if err.code ~= "noconnection" or clusters.is_connected(lost.node) then return nil end
  local node = link.open(link.fallbacks({ nodes = { lost.node } } --[[@as phub.cluster_identity]], wanted))
  if node then out.complain "the connection was lost for a while, so lines may be missing" end
  return node
end

return link
