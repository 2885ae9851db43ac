-- Tasks that wait, and timers whose journals each release replays, through a rolling upgrade with a rollback.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_waits.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local NODES, DOCS, WAIT_MS = 3, 40, 90000

local START = [[
  local actor = require "phub.actor"
  Doc = actor("doc", { state = { rings = 0 }, reads = { "get", "decision" } })
  function Doc:get() return self end
  function Doc:begin(has_timer)
    actor.task "review"
    if has_timer then actor.after(0, "ring", 1) end
  end
  function Doc:ring(number)
    actor.after(500, "ring", number + 1)
    phub.process.sleep(400)
    if number ~= self.rings + 1 then self.wrong = ("ring %d has followed ring %d"):format(number, self.rings) end
    self.rings = number
  end
  function Doc:decide() self.value = "yes" end
  function Doc:decision() if self.value then return self.value end end
  function Doc:finish(value) self.outcome = value end
  function Doc.tasks.review(doc) assert(doc:finish(actor.wait(3600000, "decision") or "timeout")) end
  actor.start(...) ]]

local c = cluster.start(0, { hub = false })
local disks = folders.new()
local nodes, addresses = {}, {}
for i, port in ipairs(free_ports(NODES)) do addresses[i] = "127.0.0.1:" .. port end

local function boot(i, env)
  local node = ("{ name = 'n%d@upgrade', listen = %q, join = { %q }, heartbeat_timeout = 4000 }")
    :format(i, addresses[i], table.concat(addresses, ","))
  nodes[i] = c:add { env = env, node = node }
  nodes[i]:eval_within(WAIT_MS, START, { storage = disks .. "/" .. i, cluster_size = NODES })
end

local function call(number, method, ...)
  return nodes[2]:eval_within(WAIT_MS, [[
    local number, method, argument = ...
    local doc = Doc(number, { timeout = 60000, key = method ~= "get" and method or nil })
    return assert(doc[method](doc, argument)) ]], number, method, ...)
end

local function has_timer(number) return number <= 6 end

local function check_timers()
  for number = 1, DOCS do
    local before = has_timer(number) and call(number, "get").rings
    local doc = before and eventually(function()
      local state = call(number, "get")
      return state.rings > before and state
    end, WAIT_MS)
    assert(not (doc and doc.wrong), doc and doc.wrong)
  end
end

local function restart(i, how, env)
  nodes[i][how](nodes[i], WAIT_MS)
  boot(i, env)
  eventually(function() return #nodes[i]:eval "return phub.nodes 'actors'" == NODES - 1 end, WAIT_MS)
  check_timers()
end

-- The owners of the tasks that wait on the first node, if they run on another one.
local function remote_owners()
  return nodes[1]:eval [[
    local numbers = {}
    for _, task in ipairs(require "phub.app.once".tasks()) do
      local pid = task.state == "waiting" and phub.get_pid("actors", task.owner)
      if pid and pid.node ~= phub.node.self() then table.insert(numbers, tonumber(task.owner:match "%d+")) end
    end
    return numbers ]]
end

local function await_outcome(number)
  local outcome = eventually(function() return call(number, "get").outcome end, WAIT_MS)
  assert(outcome == "yes", ("the task of doc %d has got %s"):format(number, outcome))
end

local ok, err = xpcall(function()
  for i = 1, NODES do boot(i, i > 1 and OLD or nil) end
  eventually(function() return #nodes[1]:eval "return phub.nodes 'actors'" == NODES - 1 end, WAIT_MS)
  for number = 1, DOCS do call(number, "begin", has_timer(number)) end
  check_timers()
  local number = eventually(function() return remote_owners()[1] end, WAIT_MS)
  call(number, "decide")
  await_outcome(number)
  restart(1, "kill", OLD)
  local next_number = eventually(function() return remote_owners()[1] end, WAIT_MS) -- now the previous release waits
  call(next_number, "decide")
  await_outcome(next_number)
  for i = 1, NODES do restart(i, i == 1 and "kill" or "stop") end
  for each = 1, DOCS do call(each, "decide") end
  for each = 1, DOCS do await_outcome(each) end
end, debug.traceback)
for _, node in ipairs(c:live()) do node:kill() end
for _, node in ipairs(c) do
  local log = node.process.errors
  err = err or log:match "[^\n]*replay differs[^\n]*" or log:match "[^\n]*cannot read[^\n]*"
  if not ok then io.stderr:write(node.name, ":\n", log:sub(-2000), "\n") end
end
folders.remove()
os_process.finish()
assert(not err, err)
