-- The simulated nodes, as threads use them. Unlike in phub.testing, only the calling thread waits for a node.
local core = require "phub.core"
local damaged = require "spec.app.support.damaged"
local http = require "phub.http"
local intercepted = require "phub.app.testing.http"
local passes = require "spec.app.year.world.passes"
local sql = require "phub.app.testing.sql"
local testing = require "phub.testing"
local Threads = require "spec.app.year.world.threads"
local values = require "phub.testing.values"

local REPLIES = "https://replies.test/"
local POLL_MS, STOP_MS = 50, 120000

---@class year.host
---@field state "down"|"starting"|"up"|"paused"|"stalled"|"stopping"|"idle"  idle: between two commands
---@field ends integer  how often its process has ended
---@field installed year.code  for its next start
---@field code? year.code  that it runs

---@class year.site
---@field settings year.settings
---@field root string  has the nodes' directories
---@field cluster table  a phub.testing.cluster
---@field threads year.threads
---@field hosts year.host[]  the nodes, and after them the processes of commands
---@field cuts table<string, integer>  by pair of nodes, how many faults keep their link down
---@field replies (table|false)[]
---@field passes table<integer, { node: integer, id: string }[]>  by event that a fault is aimed at
---@field sql_routes table<string, phub.testing.sql>  by the first parameter of a statement
---@field answer fun(request: phub.testing.request): phub.testing.response?
local Site = { path = damaged.path }
Site.__index = Site

---@param settings year.settings
---@param root string
---@param service fun(request: phub.testing.request): phub.testing.response?
---@return year.site
function Site.new(settings, root, service)
  local self = setmetatable({ settings = settings, root = root, hosts = {}, replies = {}, sql_routes = {} }, Site)
  self.cuts = {}
  self.passes = {}
  for _, number in ipairs(settings.aimed_at) do self.passes[number] = {} end
  function self.answer(request)
    if request.url == passes.URL then
      table.insert(self.passes[tonumber(request.json.id:match "^%d+")], request.json)
      return {}
    end
    if request.url ~= REPLIES then return service(request) end
    local reply = core.from_bytes(request.body)
    self.replies[reply.id] = reply
    return {}
  end
  local function answer_sql(text, parameters) return self.sql_routes[parameters[1]](text, parameters) end
  local timeout = settings.heartbeat_timeout
  self.cluster = testing.cluster {
    nodes = settings.nodes, seed = settings.seed, zones = settings.zones, http = self.answer, time = Site.FIRST_TIME,
    node = { heartbeat_timeout = timeout, heartbeat_interval = timeout // 4 },
    sql = settings.has_sql and answer_sql,
  }
  self:set_delays()
  self.threads = Threads.new(function() return self.cluster:now() end)
  local code = { variant = 0, version = 1, has_bug = settings.has_bug }
  for node = 1, settings.nodes do self.hosts[node] = { state = "starting", ends = 0, installed = code } end
  return self
end

Site.FIRST_TIME = 1700000000000

function Site:now() return self.cluster:now() end

--- Sets the delays of a fault, or else the usual ones.
---@param latency? number  the most ms that a message takes
---@param sync_ms? number
function Site:set_delays(latency, sync_ms)
  local settings = self.settings
  self.cluster:set_delays { sync = sync_ms or settings.sync_ms, database = settings.database_ms }
  latency = latency or settings.network_ms
  self.cluster:slow(latency / 4, latency)
end

--- Begins or ends one cut of a link. The link works once all its cuts have ended.
---@param is_on boolean
function Site:cut_link(a, b, is_on)
  local pair = math.min(a, b) .. " " .. math.max(a, b)
  self.cuts[pair] = (self.cuts[pair] or 0) + (is_on and 1 or -1)
  self.cluster.world:link(a, b, self.cuts[pair] == 0)
end

--- Lets time pass until the deadline, or until a node makes a request.
function Site:advance(deadline)
  local world = self.cluster.world
  world:run(math.ceil(deadline * 1000 + 1) * 1000)
  if self.settings.has_sql then sql.answer(self.cluster) end
  for node, host in ipairs(self.hosts) do
    local may_be_down = host.state == "down" or host.state == "stopping"
    assert(may_be_down or world:is_up(node), "a node has ended by itself")
    intercepted.answer(world, node, self.answer)
  end
end

---@return integer[]  the nodes that can take a request
function Site:running()
  local nodes = {}
  for node = 1, self.settings.nodes do
    if self.hosts[node].state == "up" then table.insert(nodes, node) end
  end
  return nodes
end

-- A client that has given up makes no call, even if its node was paused just before.
local function run_and_reply(id, deadline, fn, ...)
  if core.now() > deadline then return end
  local ok, result, err = xpcall(fn, debug.traceback, ...)
  local reply = { id = id, result = result, err = err, has_raised = not ok }
  http.request { url = REPLIES, body = assert(core.to_bytes(reply)) }
end

--- Runs fn(...) on a node, and waits for up to `ms`.
---@return any result
---@return phub.error? err
function Site:request(node, ms, fn, ...)
  local host, id = self.hosts[node], #self.replies + 1
  local ends = host.ends
  self.replies[id] = false
  self.cluster.world:call(node, "run", values.pack("argument", run_and_reply, id, self:now() + ms, fn, ...))
  self.threads:await(function() return self.replies[id] or host.ends > ends end, ms)
  local reply = self.replies[id]
  if not reply then return nil, core.error("noconnection", ("node %d has not answered"):format(node)) end
  if reply.has_raised then error(tostring(reply.result), 0) end
  return reply.result, reply.err
end

function Site:note_end(node)
  local host = self.hosts[node]
  host.state = "down"
  host.ends = host.ends + 1
end

local function serve(...) return require "spec.app.year.application".serve(...) end

--- Starts a node with its installed code. If the application cannot start, the node is down again.
---@return true?, phub.error?
function Site:start(node)
  local host = self.hosts[node]
  if host.state == "down" then self.cluster[node]:start() end
  self.cluster.world:call(node, "allow_files") -- for the time of the last backup
  host.state = "starting"
  host.code = host.installed
  local ok, err = self:request(node, STOP_MS, serve, self.settings, host.code, self:directory(node))
  if ok then host.state = "up" else self:crash(node) end
  return ok, err
end

function Site:directory(node) return self.root .. "/" .. node end

function Site:crash(node)
  local has_files = self.settings.storage == "directories" and self.hosts[node].state ~= "starting"
  if has_files then damaged.crash(self, node) else self.cluster[node]:kill() end
  self:note_end(node)
end

function Site:stop(node)
  local world, deadline = self.cluster.world, self:now() + STOP_MS
  self.hosts[node].state = "stopping"
  self.cluster:note("is stopped", node)
  world:call(node, "stop")
  while world:is_up(node) do
    assert(self:now() < deadline, "a node does not stop")
    self.threads:sleep(POLL_MS)
  end
  self:note_end(node)
end

--- The node keeps running and sending, but commits nothing any more: its disk hangs, or it cannot reach the database.
--- Only a crash ends that.
function Site:stall(node)
  self.cluster:note("is stalled", node)
  self.cluster.world:stall_disk(node, true)
  self.cluster.world:database_link(node, false)
  self.hosts[node].state = "stalled"
end

---@param has_database boolean  false if another fault keeps the node from the database
function Site:end_stall(node, has_database)
  self.cluster.world:stall_disk(node, false)
  self.cluster.world:database_link(node, has_database)
  self:crash(node)
end

function Site:pause(node)
  self.cluster[node]:pause()
  self.hosts[node].state = "paused"
end

function Site:resume(node)
  self.cluster[node]:resume()
  self.hosts[node].state = "up"
end

return Site
