-- Whoever waits for other nodes is told for which, and what to do: by errors, the log and `phub status`, in the same words.
local phub = require "phub"
local folders = require "spec.support.folders"
local operated = require "spec.support.operated"
local simulated_command = require "spec.support.simulated_command"

local SEED = require "spec.support.seed"

local fixture = assert(loadfile("spec/durable/blockage_fixture.lua", "t", _ENV))()
local on = fixture.on
local start = fixture.start
local assert_contains = fixture.assert_contains
local open_at = fixture.open_at
local words_of = fixture.words_of

local BOOKS = 12
local UNCONFIRMED = "timeout: the write is not confirmed, and may still take effect: "

local function name(i) return ("n%d@seed%d"):format(i, SEED) end

local function error_of_call(node, id, kind)
  local orders, text = on(node, "order", id, kind or "durable", "late")
  assert.is_false(orders)
  return text
end

after_each(folders.remove)

describe("after a crash of one of two nodes", function()
  local cluster, words

  local function crash(options)
    cluster = start(2, options)
    open_at(cluster[1], "here", "durable")
    open_at(cluster[1], "saves", "process.save")
    open_at(cluster[2], "there", "durable")
    assert(on(cluster[1], "order", "plain", "plain", "first"))
    cluster[2]:kill()
    cluster:sleep(5000)
    words = words_of(cluster[1])
  end
  after_each(function() cluster:close() end)

  for _, has_storage in ipairs { false, true } do
    it("the words name that node and the remedy, " .. (has_storage and "with" or "without") .. " a storage", function()
      crash { folder = has_storage and folders.new() or nil }
      assert.equal(("children that save wait for %s, because only 1 of 2 members can be reached, and they need 2. " ..
        "Start that node, or repair the network. If it is gone for good, run `phub forget %s`, which gives up what " ..
        "only that node had."):format(name(2), name(2)), words)
      local code, text = simulated_command(cluster[1], { "status" })
      assert.equal(1, code)
      assert_contains(words:match "^(.-)%. ", text)
      assert.equal(0, (simulated_command(cluster[1], { "forget", name(2), "--yes" })))
      for _, id in ipairs { "here", "there" } do assert(on(cluster[1], "order", id, "durable", "list").first) end
      operated.await_success(cluster[1])
    end)
  end

  it("calls get them, whether their child runs, has run elsewhere, or is new", function()
    crash()
    assert.equal(UNCONFIRMED .. words, error_of_call(cluster[1], "here"))
    assert.equal(UNCONFIRMED .. words, error_of_call(cluster[1], "saves", "process.save"))
    assert.equal("timeout: the child does not run (state): " .. words, error_of_call(cluster[1], "there"))
    assert_contains(words, error_of_call(cluster[1], "new"))
    assert.equal(UNCONFIRMED .. words, error_of_call(cluster[1], "first save", "process.save"))
  end)

  it("only a call that was not sent says that its child waits", function()
    crash()
    local function waiting(id) return select(2, phub.call("h", id, "late")).waiting end
    assert.is_nil(cluster[1]:run(waiting, "here"))
    assert.equal("state", cluster[1]:run(waiting, "there"))
  end)

  it("the timeout of a plain child blames no node", function()
    crash()
    assert.equal("timeout: timed out", cluster[1]:run(function()
      package.loaded.mute = { start = function() return phub.process.spawn_link(phub.process.sleep, math.huge) end }
      return tostring(select(2, phub.call("h", { id = "mute", start = { "mute", "start" } }, 1)))
    end))
  end)

  it("the log repeats them once a minute", function()
    crash()
    cluster:sleep(150000)
    assert.equal(3, select(2, cluster:log():gsub("children that save wait for", "")))
  end)
end)

describe("an observer", function()
  it("repeats the words of a member until the wait ends", function()
    local cluster <close> = start(3, { observer = name(3) })
    open_at(cluster[1], "here", "durable")
    open_at(cluster[2], "there", "durable")
    cluster[2]:kill()
    cluster:sleep(5000)
    local words = words_of(cluster[1])
    assert.equal("timeout: the child does not run (state): " .. words, error_of_call(cluster[3], "there"))
    assert.equal(UNCONFIRMED .. words, error_of_call(cluster[3], "here"))
    assert_contains(words, error_of_call(cluster[3], "new"))
    assert_contains(words, select(2, simulated_command(cluster[3], { "why", "there" })))

    cluster[3]:kill()
    cluster[3]:start()
    assert_contains(words, error_of_call(cluster[3], "there"))

    on(cluster[1], "forget", name(2))
    assert(on(cluster[3], "order", "there", "durable", "list").first)
    cluster:sleep(1000)
    assert.is_nil(cluster[3]:run(function() return (require "phub.core".child_blockage("h", "there")) end))
  end)
end)

describe("after a crash of two of three nodes", function()
  local function crash(strategy)
    local options = { folder = folders.new(), strategy = strategy }
    local cluster = start(3, options)
    open_at(cluster[2], "b", "durable")
    cluster:sleep(10000)
    for i = 2, 3 do cluster[i]:kill() end
    cluster:sleep(3000)
    return cluster
  end

  -- Follows the first advice, and returns the words that remain.
  local function forget_both(cluster)
    for i = 2, 3 do assert.equal(0, (simulated_command(cluster[1], { "forget", name(i), "--yes" }))) end
    local problem = operated.problems(cluster[1]).no_quorum
    return problem and problem.text .. ". " .. problem.advice
  end

  local function assert_works(cluster) assert(on(cluster[1], "order", "b", "durable", "next", 60000)) end

  it("the words explain why a forgotten member still counts", function()
    local cluster <close> = crash()
    on(cluster[1], "forget", name(2))
    assert_contains(("wait for %s, because only 1 of 3 members can be reached, and they need 2 (1 member is " ..
      "forgotten, but counts until this wait ends). "):format(name(3)), error_of_call(cluster[1], "b"))
    on(cluster[1], "forget", name(3))
    assert_works(cluster)
  end)

  it("the remedy for static_quorum is a lower size, and is logged soon", function()
    local cluster <close> = crash { "static_quorum", { quorum_size = 2, startup_confirm = true, leases = false } }
    local remedy = "restart the remaining ones with a lower `--cluster-size` (for actors) or `quorum_size`."
    assert_contains(remedy, words_of(cluster[1]))
    local words = forget_both(cluster)
    assert_contains(remedy, words)
    assert.not_matches("forget", words)
    assert.equal("timeout: the child does not run (partitioned): " .. words, error_of_call(cluster[1], "b"))
  end)

  it("the remedy for majority_quorum is a reset", function()
    local cluster <close> = crash { "majority_quorum", { initial_cluster_size = 3 } }
    cluster:sleep(20000)
    assert_contains("For a quorum, then run `phub reset-cluster-size SIZE`.", words_of(cluster[1]))
    assert_contains("gone for good, run `phub reset-cluster-size SIZE`.", forget_both(cluster))
    assert.equal(0, (simulated_command(cluster[1], { "reset-cluster-size", "1" })))
    assert_works(cluster)
  end)

  it("the remedy for dynamic_quorum is to forget them", function()
    local cluster <close> = crash { "dynamic_quorum", { quorum_size = 60 } }
    assert.matches("`phub forget NODE`, which gives up what only that node had%.$", words_of(cluster[1]))
    forget_both(cluster)
    assert_works(cluster)
  end)
end)

describe("a call names", function()
  it("a silent replica before that node counts as lost", function()
    local cluster <close> = start(2)
    open_at(cluster[1], "b", "durable")
    cluster:cut({ 1 }, { 2 })
    assert_contains(UNCONFIRMED .. "the child waits for an answer from " .. name(2), error_of_call(cluster[1], "b"))
  end)

  it("no node if a durable child is merely slow", function()
    local cluster <close> = start(3)
    assert.equal("timeout: timed out", cluster[1]:run(function()
      local slow = { init = function() return {} end, handle_call = function() phub.process.sleep(9000) end }
      package.loaded.slow = { start = function() return phub.gen_server.start_link(slow) end }
      return tostring(select(2, phub.call("h", { id = "slow", start = { "slow", "start" }, durable = true }, 1)))
    end))
  end)

  it("all nodes that a minority misses, on each of its nodes", function()
    local cluster <close> = start(5)
    open_at(cluster[3], "b", "durable")
    cluster:cut({ 1, 2 }, { 3, 4, 5 })
    cluster:sleep(20000)
    local expected = ("wait for %s, %s, %s, because only 2 of 5"):format(name(3), name(4), name(5))
    for i = 1, 2 do assert_contains(expected, error_of_call(cluster[i], "b")) end
  end)

  it("both nodes that have its state, on each of the other nodes", function()
    local cluster <close> = start(5)
    for i = 1, 4 * BOOKS do assert(on(cluster[1], "order", "b" .. i, "durable", "first")) end
    cluster:settle()
    cluster[4]:kill()
    cluster[5]:kill()
    cluster:sleep(20000)
    local failures = 0
    for i = 1, 4 * BOOKS do
      for node = 1, 3 do
        local orders, text = on(cluster[node], "order", "b" .. i, "durable", "list", 100)
        if not orders then
          failures = failures + 1
          assert_contains(("some children wait for %s, %s, which may have"):format(name(4), name(5)), text)
        end
      end
    end
    assert.is_true(failures >= 3)
  end)

  it("the members that a hub without its quorum misses", function()
    local cluster <close> = start(3, { strategy = { "static_quorum", { quorum_size = 2, leases = false } } })
    open_at(cluster[1], "b", "durable")
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(20000)
    local words = words_of(cluster[1])
    assert_contains(("wait for %s, %s, because"):format(name(2), name(3)), words)
    assert.equal("timeout: the child does not run (partitioned): " .. words, error_of_call(cluster[1], "b"))
  end)

  it("the nodes that are missing after an outage", function()
    local cluster <close> = start(3, { folder = folders.new() })
    open_at(cluster[1], "b", "durable")
    for _, node in ipairs(cluster) do node:pause() end
    for _, node in ipairs(cluster) do node:kill() end
    cluster[1]:start()
    local text = error_of_call(cluster[1], "b")
    assert_contains(("all children wait for %s, %s, whose storage may know more"):format(name(2), name(3)), text)
    assert_contains(words_of(cluster[1]), text)
  end)

  it("the entries of `join` without which no cluster is founded", function()
    local cluster <close> = start(1, nil, { name(1), name(2), name(3) })
    local text = error_of_call(cluster[1], "b")
    assert_contains(("wait for %s, %s, which may already have their states"):format(name(2), name(3)), text)
    assert_contains(words_of(cluster[1]), text)
    cluster:sleep(60000)
    for i = 2, 3 do assert.equal(0, (simulated_command(cluster[1], { "forget", name(i), "--yes" }))) end
    assert(on(cluster[1], "order", "b", "durable", "first"))
  end)

  it("an address in `join`, but not as a node to forget", function()
    local cluster <close> = start(1, nil, { "nowhere:4000" })
    local text = error_of_call(cluster[1], "b")
    assert.matches("wait for nowhere:4000, .*`phub forget NODE`, or remove it from `join`", text)
  end)

  it("a member that may not found the cluster, which names the nodes that it misses", function()
    local join, options = {}, {}
    local cluster <close> = start(1, options, join)
    for i = 1, 3 do join[i] = name(i) end
    options.founding_size = 3
    cluster:add()
    cluster:sleep(20000)
    local named = 0
    for i = 1, BOOKS do
      local text = error_of_call(cluster[1], "b" .. i)
      named = named + (text:find("wait for " .. name(2) .. " to agree to found the cluster", 1, true) and 1 or 0)
    end
    assert.equal(BOOKS, named)
    assert_contains("wait for " .. name(3) .. ", because the hub needs 3", words_of(cluster[2], "founding"))
    cluster:add()
    assert(on(cluster[1], "order", "b", "durable", "first"))
  end)

  it("how many members the founding needs", function()
    local cluster <close> = start(2, { founding_size = 3 }, { name(1), name(2), name(3) })
    local text = error_of_call(cluster[1], "b")
    assert_contains("wait for " .. name(3) .. ", because the hub needs 3 members to found its cluster, and has 2", text)
    assert_contains(words_of(cluster[1], "founding"), text)
  end)

  it("as many nodes as fit, and counts the rest", function()
    local join = {}
    for i = 1, 60 do join[i] = name(i) end
    local cluster <close> = start(1, nil, join)
    local text = error_of_call(cluster[1], "b")
    local names, rest = text:match "wait for (.*) and (%d+) more, which may .*`phub forget NODE`"
    assert.equal(59, select(2, names:gsub("@", "")) + tonumber(rest))
  end)
end)
