-- A simulated installation of counters with directories, and the single steps that its operator takes.
-- All that the operator learns comes from the command `phub`. Every answer of a counter is checked.
local actor = require "phub.actor"
local phub = require "phub"
local testing = require "phub.testing"
local folders = require "spec.support.folders"
local simulated_command = require "spec.support.simulated_command"

local COUNTERS = 24
local READY_SECONDS = "100"

-- ---- on the nodes ----------------------------------------------------------------------------------------------------

local function declare()
  local Counter = actor("counter", { state = { n = 0 }, sleep_after = 3000, rows = { log = {} } })
  function Counter:add(by)
    self.n = self.n + by
    if by > 0 and actor.name():find "7$" then actor.rows "log":append(("x"):rep(3000)) end
    return self.n
  end
  function Counter.remove()
    actor.delete()
    return 0
  end
  function Counter.export()
    actor.step("upload", function() phub.process.sleep(3000) end)
    return true
  end
end

local function start_actors(size, directory) actor.start { cluster_size = size, storage = directory } end

-- Makes all calls at once. A request is an amount to add, or "remove". Returns each count or error code.
local function call_all(requests)
  local answers = {}
  local futures = {}
  for number, request in pairs(requests) do
    futures[#futures + 1] = phub.future.async(function()
      local counter = actor "counter"(tostring(number), { timeout = 30000 })
      local count, err
      if request == "remove" then count, err = counter:remove() else count, err = counter:add(request) end
      answers[number] = count or err.code
    end)
  end
  for _, future in ipairs(futures) do future:await(math.huge) end
  return answers
end

-- ---- the site --------------------------------------------------------------------------------------------------------

local Site = {}
Site.__index = Site

function Site:__close() self.cluster:close() end

function Site:note(format, ...)
  table.insert(self.story, ("%7.1f s  %s"):format(self.cluster:now() / 1000, format:format(...)))
end

function Site:fail(format, ...)
  local log = os.getenv "TRACE" and "\n" .. self.cluster:log() or ""
  error(("%s, after\n%s%s"):format(format:format(...), table.concat(self.story, "\n"), log), 0)
end

function Site:sleep(ms) self.cluster:sleep(ms) end

--- Gives the node an empty directory, and returns its last one.
function Site:replace_directory(node)
  local last = self.directories[node]
  self.directories[node] = folders.new_in_memory()
  return last
end

--- Takes a name that no member has, with an empty directory. Nil if there is none left.
function Site:take_spare()
  local node = table.remove(self.spares, 1)
  if node then self:replace_directory(node) end
  return node
end

--- Starts the node with `--join` for all members. The default of `size` is their number.
function Site:start(node, size)
  local join = {}
  for _, member in ipairs(self.members) do
    if member ~= node then join[#join + 1] = member.name end
  end
  self.cluster.options.node.join = join
  self:note("  start %s, of %d, in zone %s", node.name, size or #self.members, node.zone)
  node:start()
  node:run(start_actors, size or #self.members, self.directories[node])
end

function Site:stop(node)
  self:note("  stop %s", node.name)
  node:stop()
end

function Site:kill(node)
  self:note("  kill %s", node.name)
  node:kill()
end

--- As SIGTERM for `phub serve -n`. Waits for `ms`, by default for as long as a stop may take.
function Site:stop_together(nodes, ms)
  for _, node in ipairs(nodes) do
    self:note("  signal %s", node.name)
    node:run(function() phub.process.spawn(function() phub.halt(0) end) end)
  end
  self:sleep(ms or 70000)
end

--- Further arguments are options of `phub ready`.
function Site:await_ready(node, ...)
  local code, text = self.phub(node, { "ready", "--wait", READY_SECONDS, ... })
  if code ~= 0 then self:fail("phub ready fails at %s: %s", node.name, text) end
end

--- Waits until `phub status` shows none of these kinds of problems.
function Site:await_absence(node, kinds)
  local found
  for _ = 1, 100 do
    local _, text = self.phub(node, { "status", "--json" })
    found = nil
    for _, problem in ipairs(require "phub.json".decode(text).problems) do
      if kinds[problem.kind] then found = problem end
    end
    if not found then return end
    self:sleep(1000)
  end
  self:fail("phub status keeps showing at %s: %s", node.name, found.text)
end

--- Runs a command that has to succeed.
function Site:run(node, words)
  self:note("  phub %s", table.concat(words, " "))
  local code, text = self.phub(node, words)
  if code ~= 0 then self:fail("the command fails at %s: %s", node.name, text) end
end

--- Forgets a stopped node, after a dry run has shown that this loses nothing.
function Site:forget(node, at)
  self:sleep(3000) -- until a crash is noticed
  self:run(at, { "forget", node.name, "--dry-run" })
  self:run(at, { "forget", node.name })
end

--- Makes these calls through the node, and checks their answers against all earlier ones.
function Site:call(node, requests)
  local answers = node:run(call_all, requests)
  for number, request in pairs(requests) do
    local expected = request == "remove" and 0 or (self.counts[number] or 0) + request
    if answers[number] ~= expected then
      self:fail("counter %d answers %s instead of %d", number, answers[number], expected)
    end
    self.counts[number] = expected
  end
end

function Site:add_to_all(node, amount)
  local requests = {}
  for number = 1, self.counters do requests[number] = amount end
  self:call(node, requests)
end

--- Begins calls that take 3 s, so that the nodes of a host finish their leaves at different times.
function Site.begin_slow_calls(_, node)
  node:run(function()
    for number = 1, 6 do phub.process.spawn(function() actor "counter"(tostring(number)):export() end) end
    phub.process.sleep(200)
  end)
end

--- Checks every counter, and that no node has reported a loss.
function Site:verify()
  self:add_to_all(self.members[1], 0)
  for _, node in ipairs(self.members) do
    local losses = node:run(function() return require "phub.core".hub_verification "actors".unaccepted_losses end)
    if losses > 0 then self:fail("%s reports a loss", node.name) end
  end
end

--- Starts `size` nodes, and adds 1 to each counter.
---@param options { size: integer, spares?: integer, zones?: string[], seed?: integer, counters?: integer }
return function(options)
  local cluster = testing.cluster {
    nodes = options.size + (options.spares or 0), zones = options.zones, seed = options.seed, setup = declare,
    node = { heartbeat_timeout = 2000, join = {} }, delays = { network = 1, sync = 2 }, timeout = 150000,
  }
  local site = setmetatable({ cluster = cluster, members = {}, spares = { table.unpack(cluster) }, directories = {},
    counters = options.counters or COUNTERS, counts = {}, story = {} }, Site)
  site.phub = simulated_command.session(cluster)
  for _, node in ipairs(cluster) do node:kill() end
  for i = 1, options.size do site.members[i] = site:take_spare() end
  for _, node in ipairs(site.members) do site:start(node) end
  site:await_ready(site.members[1])
  site:add_to_all(site.members[1], 1)
  return site
end
