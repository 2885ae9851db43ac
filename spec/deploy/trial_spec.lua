-- The cases of a restarted node's trial that the generated deploys do not reach, and what `phub status` says of them.
-- quick: the trial of a release
local command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"

-- Runs on a node. `code.bug` is in the start function of the rooms.
local function start_program(code)
  local phub = require "phub"
  local process = phub.process
  local room = {}
  function room.start(id)
    if _G.is_down or code.bug == "raise" and (code.only or id) == id then error "the bug" end
    if code.bug == "hang" then process.sleep(math.huge) end
    return phub.gen_server.start_link(room)
  end
  function room.init()
    if code.crash_ms then process.send_after(code.crash_ms, process.self(), "crash") end
    return {}
  end
  function room.handle_info()
    if code.reason then process.exit(code.reason) end
    error "the bug"
  end
  if not code.lacks_rooms and code.bug ~= "absent" then
    function package.preload.room() return code.bug == "load" and error "the bug" or room end
  end
  package.loaded.job = { start = function() return process.spawn_link(process.sleep, 3000) end }
  local specs = {}
  for i = 1, code.lacks_rooms and 0 or code.rooms or 12 do
    specs[i] = { id = "room" .. i, start = { "room", "start", { "room" .. i } } }
  end
  if not code.lacks_hub then assert(phub.start_link { hub_id = "rooms", child_specs = specs }) end
end

local function open(code)
  local cluster = testing.cluster { seed = SEED, timeout = 200000, delays = { network = 1 } }
  for _, node in ipairs(cluster) do node:run(start_program, code or {}) end
  cluster:sleep(3000)
  return cluster
end

local function start(node, code)
  node:start()
  node:run(start_program, code)
end

local function restart(node, code)
  node:stop()
  start(node, code)
end

local function ask(node, ...) return command(node, { ... }) end

local function find_obstacle(node) return node:run(function() return require "phub.inspect.trial".obstacle() end) end

-- As a readiness probe does.
local function probe(node, seconds)
  for _ = 1, seconds do
    if not find_obstacle(node) then return nil end
    node.cluster:sleep(1000)
  end
  return find_obstacle(node)
end

local function own_room(node)
  return node:run(function() return (require "phub".which_children "rooms".children[1] or {}).id end)
end

describe("a restarted node", function()
  it("is not ready if a release breaks only one of its children", function()
    local cluster <close> = open()
    local id = own_room(cluster[1])
    restart(cluster[1], { bug = "raise", only = id })
    local code, text = ask(cluster[1], "ready", "--wait", "40")
    assert.equal(1, code)
    assert.matches(id .. " cannot start there: [^\n]*:%d+: the bug", text)
  end)

  it("is not ready if its children crash after 3 s, nor later if they do after 8 s", function()
    local cluster <close> = open()
    restart(cluster[1], { crash_ms = 3000 })
    assert.equal(1, (ask(cluster[1], "ready", "--wait", "60")))
    restart(cluster[1], {})
    cluster:sleep(35000)
    restart(cluster[1], { crash_ms = 8000 })
    cluster:sleep(20000)
    assert.equal(1, (ask(cluster[1], "ready", "--wait", "60")))
  end)

  it("is ready, however late it is asked, if its children crash as those on the other nodes do", function()
    local code = { crash_ms = 14000 }
    local cluster <close> = open(code)
    restart(cluster[1], code)
    cluster:sleep(40000)
    assert.is_nil(probe(cluster[1], 15))
  end)

  for _, how in ipairs { "stop", "kill" } do
    it("is held to 5 s, and no more, if its only child crashed before: " .. how, function()
      local cluster <close> = open { rooms = 1, crash_ms = 14000 }
      local node
      for _, candidate in ipairs(cluster) do node = own_room(candidate) and candidate or node end
      cluster:sleep(23000)
      node[how](node)
      start(node, { rooms = 1, crash_ms = 14000 })
      cluster:sleep(40000)
      assert.is_nil(probe(node, 10))
      restart(node, { rooms = 1, crash_ms = 3000 })
      assert.matches("room1 crashes there", probe(node, 30))
    end)
  end

  it("is not ready if its permanent children end normally, unless they did so before", function()
    local code = { crash_ms = 1000, reason = "normal" }
    local function deploy_over(old_code)
      local cluster <close> = open(old_code)
      restart(cluster[1], code)
      return probe(cluster[1], 30)
    end
    assert.matches("room%d+ crashes there: normal", deploy_over {})
    assert.is_nil(deploy_over(code))
  end)

  it("leaves no problem behind when the cause has passed", function()
    local cluster <close> = open()
    restart(cluster[1], {})
    cluster[1]:run(function() _G.is_down = true end)
    assert.equal(1, (ask(cluster[1], "ready", "--wait", "20")))
    cluster[1]:run(function() _G.is_down = false end)
    assert.equal(0, (ask(cluster[1], "ready", "--wait", "40")))
    local code, text = ask(cluster[2], "status")
    assert(code == 0, text)
  end)

  it("passes without the module of static children that its code has dropped", function()
    local cluster <close> = open()
    restart(cluster[1], { lacks_rooms = true })
    local code, text = ask(cluster[1], "ready", "--wait", "20")
    assert(code == 0, text)
    assert.not_matches("not tried", text)
  end)

  for _, restart_rule in ipairs { "transient", "temporary" } do
    it("passes although all its children are short jobs: " .. restart_rule, function()
      local cluster <close> = open()
      cluster[2]:run(function(rule)
        local phub = require "phub"
        phub.process.spawn(function()
          for i = 1, math.huge do
            phub.start_child("rooms", { id = "job" .. i, start = { "job", "start" }, restart = rule })
            phub.process.sleep(100)
          end
        end)
      end, restart_rule)
      cluster:sleep(2000)
      restart(cluster[1], {})
      assert.is_nil(probe(cluster[1], 20))
    end)
  end

  it("does not become ready with time if it never starts its hub", function()
    local cluster <close> = open()
    restart(cluster[1], { lacks_hub = true })
    local code, text = ask(cluster[1], "ready", "--wait", "60")
    assert.equal(1, code)
    assert.matches("hub rooms: [^\n]* has not started this hub", text)
    assert.is_string(probe(cluster[1], 1))
  end)
end)

describe("/ready", function()
  it("fails for a bad release until the operator ignores that", function()
    local cluster <close> = open()
    restart(cluster[1], { bug = "load" })
    assert.matches(":%d+: the bug", probe(cluster[1], 60))
    assert.equal(0, (ask(cluster[1], "ready", "--ignore", "rejected_children")))
    assert.is_nil(find_obstacle(cluster[1]))
  end)

  for _, code in ipairs { { bug = "absent" }, { lacks_hub = true } } do
    it("does not wait for the operator again after a crash: " .. next(code), function()
      local cluster <close> = open()
      cluster[1]:run(function()
        for i = 1, 12 do require "phub".start_child("rooms", { id = "dynamic" .. i, start = { "room", "start" } }) end
      end)
      cluster:sleep(1000)
      restart(cluster[1], code)
      assert.is_string(probe(cluster[1], 40))
      assert.equal(0, (ask(cluster[1], "ready", "--ignore", "rejected_children")))
      cluster[1]:kill()
      start(cluster[1], code)
      assert.is_nil(probe(cluster[1], 40))
    end)
  end

  it("never fails for children once it has succeeded", function()
    local cluster <close> = open()
    restart(cluster[1], { crash_ms = 10000 })
    assert.is_nil(probe(cluster[1], 9))
    cluster:sleep(25000)
    assert.equal(1, (ask(cluster[1], "ready")))
    assert.is_nil(find_obstacle(cluster[1]))
  end)
end)

describe("phub status", function()
  local CASES = {
    { "cannot start there", ":%d+: the bug", { bug = "raise" } },
    { "has no code", "not found", { bug = "absent" } },
    { "has been starting for over 10 s", "trial_spec.lua:%d+", { bug = "hang" } },
    { "crashes there", ":%d+: the bug", { crash_ms = 2500 } },
  }
  for _, case in ipairs(CASES) do
    local cause, detail, code = table.unpack(case)
    it("explains a child that " .. cause .. ", also on a node without its hub", function()
      local cluster <close> = open()
      for _, node in ipairs(cluster) do restart(node, code) end
      cluster:sleep(15000)
      for _, node in ipairs { cluster[1], cluster:add() } do
        cluster:sleep(1000)
        local exit_code, text = ask(node, "status")
        assert.equal(1, exit_code)
        assert.matches("hub rooms: [^\n]*room%d+ " .. cause .. "[^\n]*" .. detail, text)
      end
    end)
  end

  it("names a member that has crashed, until it is back, replaced or forgotten", function()
    local cluster <close> = open()
    local function is_named(node)
      cluster:sleep(2000)
      return cluster[1]:run(function(name)
        for _, problem in ipairs(require "phub.inspect.answers".status(1000).problems) do
          if problem.kind == "absent_members" and problem.text:find(name, 1, true) then return true end
        end
        return false
      end, node.name)
    end
    cluster[3]:stop()
    assert.is_false(is_named(cluster[3]))
    cluster[2]:kill()
    assert.is_true(is_named(cluster[2]))
    start(cluster[3], {})
    assert.is_true(is_named(cluster[2]))
    cluster:add():run(start_program, {})
    assert.is_false(is_named(cluster[2]))
    cluster[3]:kill()
    assert.is_true(is_named(cluster[3]))
    start(cluster[3], {})
    assert.is_false(is_named(cluster[3]))
    cluster[3]:kill()
    assert.is_true(is_named(cluster[3]))
    cluster[1]:run(function(name) assert(require "phub".node.forget(name)) end, cluster[3].name)
    assert.is_false(is_named(cluster[3]))
  end)
end)
