-- The timer of an actor blocks whichever node runs it. Only the first node is lost to it, with either storage.
-- extra: real nodes wait for their stall_timeout, and one test needs PostgreSQL
-- timeout: 200
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local servers = require "spec.support.servers"
local workspace = require "spec.support.workspace"

local WAIT_MS, ACTORS = 60000, 9

local START = [[
  Note = phub.actor("note", { state = { n = 0 } })
  function Note:add()
    self.n = self.n + 1
    return self.n
  end
  function Note:plan()
    phub.actor.after(500, "tidy")
    return phub.node.self()
  end
  function Note:tidy()
    if not is_fixed then require "luv".sleep(3600000) end
    self.n = 100
  end
  phub.process.spawn(function(storage) phub.actor.start { storage = storage, cluster_size = 3 } end, ...) ]]
local CALL = [[
  local name, method, ms = ...
  local actor = Note(name, { timeout = ms })
  local result, err = actor[method](actor)
  return result or err.code ]]
local WAITING = "return (select(4, phub.child_lookup('actors', 'note:bad', { with_metadata = true })))"

describe("an actor whose timer blocks its node", function()
  local c, server

  after_each(function()
    for _, node in ipairs(c:live()) do node:kill() end
    if server then server:stop() end
    c:stop()
  end)

  local function costs_one_node(storage_of)
    c = cluster.start(3, { hub = false, node = "{ stall_timeout = 4000 }" }):settle()
    for i, node in ipairs(c) do node:eval(START, storage_of(i)) end
    for _, node in ipairs(c) do
      eventually(function() return #node:eval "return phub.nodes 'actors' or {}" == 2 end, WAIT_MS)
    end
    for i = 1, ACTORS do assert.equal(1, c[1]:eval_within(WAIT_MS, CALL, i, "add", 30000)) end
    c[1]:send(CALL, "bad", "plan", 30000)
    local others = eventually(function()
      for i, node in ipairs(c) do
        if node:logged "has been blocked.*note:bad" > 0 then return { c[i % 3 + 1], c[(i + 1) % 3 + 1] } end
      end
    end, WAIT_MS)
    for _, node in ipairs(others) do
      eventually(function() return node:eval(WAITING) == "blocked" end, WAIT_MS)
    end
    for i = 1, ACTORS do assert.equal(2, others[1]:eval_within(WAIT_MS, CALL, i, "add", 30000)) end
    for _, node in ipairs(others) do
      assert.equal("timeout", node:eval(CALL, "bad", "add", 1500)) -- longer than the poll for due rows takes
      assert.equal("blocked", node:eval(WAITING))
      node:eval "is_fixed = true"
    end
    assert.is_true(others[1]:eval_within(WAIT_MS, "return phub.restart_child('actors', 'note:bad')"))
    eventually(function() return others[2]:eval_within(WAIT_MS, CALL, "bad", "add", 30000) > 100 end, WAIT_MS)
  end

  it("waits with directories, and runs its timer after a restart", function()
    local folder <close> = workspace.new()
    costs_one_node(function(i) return folder.path .. "/" .. i end)
  end)

  it("does so with PostgreSQL", function()
    server = servers.postgres()
    costs_one_node(function() return server.url end)
  end)
end)
