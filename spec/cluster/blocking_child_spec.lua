-- A child that has blocked its node for the whole stall_timeout is not started on the next one.
-- core/hub/placement/test/test_blockers.c has the rules. These real nodes have to find the child, and to report it.
-- extra: real nodes wait for their stall_timeout
-- timeout: 200
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local WAIT_MS, CHILDREN = 60000, 12

-- While `package.loaded.worker.trap` is set, the child with the argument "bad" blocks its node in that place.
local DEFINE = [[
  local worker = {}
  local function block() require "luv".sleep(3600000) end
  function worker.start(kind) return phub.gen_server.start_link(worker, kind) end
  function worker.init(kind)
    if kind == "bad" and worker.trap == "init" then block() end
    return { kind = kind }
  end
  function worker.handle_cast()
    if worker.trap == "callback" then block() end
    if worker.trap == "helper" then phub.process.spawn(block) end
    if worker.trap == "init" then error "restart" end
  end
  function worker.handle_call(state) return state.kind end
  package.loaded.worker = worker ]]
local START = [[
  local function start(id, kind)
    assert(phub.call("h", { id = id, start = { "worker", "start", { kind } } }, "kind", 30000))
  end
  for i = 1, ... do start("good" .. i, "good") end
  start("bad", "bad")
  return (next((select(2, phub.child_lookup("h", "bad"))))) ]]
local CALL = "local kind, err = phub.call('h', ...) return kind or err.waiting or err.code"
-- An update leaves the mark, since its undoing would start the blocking spec on another node.
local UPDATE = [[
  local _, err = phub.update_children("h", "bad", function(child) child.spec.shutdown = 1234 end, { timeout = 500 })
  return { err.code, err.waiting, err.restored } ]]
local WHY = [[ return require "phub.inspect.why".text(require "phub.inspect.answers".why("bad")[1]) ]]
local PROBLEM = [[
  for _, problem in ipairs(require "phub.inspect.answers".status(5000).problems) do
    if problem.kind == "blocking_children" then
      return { problem.severity, problem.child, problem.allows_stop }
    end
  end ]]

describe("a child that blocks its node", function()
  local c

  after_each(function()
    for _, node in ipairs(c:live()) do node:kill() end
    c:stop()
  end)

  -- Returns the blocked node and another one, once the other children have failed over.
  local function block_in(place)
    c = cluster.start(3, { node = "{ stall_timeout = 4000 }" }):settle()
    for _, node in ipairs(c) do node:eval(DEFINE) end
    eventually(function() return #c[1]:eval "return phub.nodes 'h'" == 2 end, WAIT_MS)
    local name = c[1]:eval_within(WAIT_MS, START, CHILDREN)
    local blocked, other
    for _, node in ipairs(c) do
      if node.name == name then blocked = node else other = node end
    end
    blocked:eval("package.loaded.worker.trap = ...", place)
    other:eval "phub.cast('h', 'bad', 'go')"
    eventually(function() return other:eval(CALL, "bad", "kind", 100) == "blocked" end, WAIT_MS)
    for i = 1, CHILDREN do assert.equal("good", other:eval_within(WAIT_MS, CALL, "good" .. i, "kind", 30000)) end
    assert.equal("blocked", other:eval(CALL, "bad", "kind", 100))
    return blocked, other
  end

  it("in a callback is named, and waits for a restart on request", function()
    local blocked, other = block_in "callback"
    eventually(function() return other:logged "child bad has blocked" == 1 end, WAIT_MS)
    assert.matches("has blocked " .. blocked.name, other:eval(WHY), 1, true)
    assert.same({ "critical", "bad", true }, other:eval(PROBLEM))
    assert.same({ "timeout", "blocked", true }, other:eval_within(WAIT_MS, UPDATE))
    assert.is_true(other:eval_within(WAIT_MS, "return phub.restart_child('h', 'bad', { timeout = 30000 })"))
    assert.equal("bad", other:eval(CALL, "bad", "kind"))
    eventually(function() return other:eval(PROBLEM) == nil end, WAIT_MS)
  end)

  it("in its init can be restarted with another spec", function()
    local blocked, other = block_in "init"
    local RESTART = "return phub.restart_child('h', { id = 'bad', start = { 'worker', 'start', { 'fixed' } } })"
    for _, node in ipairs(c) do
      if node ~= blocked then node:eval "package.loaded.worker.trap = 'init'" end
    end
    assert.is_true(other:eval_within(WAIT_MS, RESTART))
    assert.equal("fixed", other:eval(CALL, "bad", "kind"))
  end)

  it("in a process that it has started waits until the node is forgotten", function()
    local blocked, other = block_in "helper"
    blocked:kill()
    assert.is_true(other:eval("return phub.node.forget(...)", blocked.name))
    assert.equal("bad", other:eval_within(WAIT_MS, CALL, "bad", "kind", 30000))
  end)
end)
