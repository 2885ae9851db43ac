-- What idempotency keys cost: memory, which has a metric and a limit, and the wake-ups of sleepers.
local folders = require "spec.support.folders"
local once = require "spec.support.once"
local phub = require "phub"

local LIFETIME, LIMIT = 120000, 16384

local function add(c, key, lifetime)
  return c[1]:run(phub.call, "h", "a", { "add", 1 }, { key = key, key_lifetime = lifetime, timeout = 30000 })
end

local function declare(code)
  function code.init() require "phub.app.core".log("warn", "an instance begins") end
  function code.relay()
    return phub.gen_server.step("work", function(key) return (phub.call("h", "a", { "add", 1 }, { key = key })) end)
  end
  function code.ask() return once.call("a", "add", 1) end
end

-- Keys stay in memory, as they do beside the previous release.
local function postpone_sealing(c)
  for _, node in ipairs(c) do
    node:run(function() require "phub.app.once.delivery.segments".least_keys = 100000 end)
  end
end

local function total(c, metric)
  local sum = 0
  for _, node in ipairs(c) do sum = sum + node:run(phub.metrics)[metric] end
  return sum
end

local function problems_of(node) return node:run(function() return require "phub.inspect.problems".here {} end) end

for _, storage in ipairs { "directories", "PostgreSQL" } do
  local has_database = storage == "PostgreSQL"

  local function start(sleep_after)
    local folder = folders.new()
    local c = once.cluster(declare, { node = { max_key_memory = LIMIT }, hub = function(config)
      config.storage = has_database and "postgresql:///keys" or folder .. "/" .. phub.node.self()
      if has_database then config.partition_tolerance_strategy = nil end
    end })
    c:place({ a = 2 }, { sleep_after = sleep_after, key_lifetime = LIFETIME })
    return c
  end

  describe("with " .. storage .. ", the keys of a sleeper", function()
    for _, deploys in ipairs { false, true } do
      it("wake it once" .. (deploys and ", also after a rolling restart" or ""), function()
        local c <close> = start(1000)
        add(c, "short")
        add(c, "long", 3 * LIFETIME)
        local before = c:logged "an instance begins"
        c:sleep(2 * LIFETIME)
        for _, node in ipairs(deploys and c or {}) do
          node:stop()
          node:start()
          c:settle()
        end
        c:sleep(8 * LIFETIME)
        assert.equal(before + 1, c:logged "an instance begins")
        c:state "a"
        assert.equal(0, total(c, "keys"))
      end)
    end

    local function restart_all(c, pause)
      for _, node in ipairs(c) do node:kill() end
      c:sleep(pause)
      for _, node in ipairs(c) do node:start() end
    end

    local function disconnect_all(c, pause)
      if has_database then c.database:stop() else c:cut({ 1 }, { 2 }, { 3 }) end
      c:sleep(pause)
      if has_database then c.database:start() else c:heal() end
    end

    for name, case in pairs {
      ["long outages"] = { outage = restart_all, ms = 2 * LIFETIME, sleep_after = 1000 },
      ["short outages"] = { outage = restart_all, ms = LIFETIME // 3, sleep_after = 1000 },
      ["outages of the network"] = { outage = disconnect_all, ms = LIFETIME, sleep_after = 1000 },
      ["short outages, as do those of a child that stays awake"] = { outage = restart_all, ms = LIFETIME // 24 },
      ["outages of the network, as do those of a child that stays awake"] =
        { outage = disconnect_all, ms = LIFETIME, lifetime = 10 * LIFETIME },
    } do
      it("outlast repeated " .. name, function()
        local c <close> = start(case.sleep_after)
        local lifetime = case.lifetime or LIFETIME
        local ends_at = c:now() + lifetime
        add(c, "k", lifetime)
        for _ = 1, 4 do
          c:sleep(2000)
          case.outage(c, case.ms)
          ends_at = ends_at + case.ms
          assert.equal(1, add(c, "k"))
        end
        c:sleep(ends_at - c:now() - 1000)
        assert.equal(1, add(c, "k"))
        c:sleep(2 * LIFETIME)
        assert.equal(2, add(c, "k"))
      end)
    end

    for name, disturb in pairs {
      ["an outage of all nodes"] = function(c) restart_all(c, 2 * LIFETIME) end,
      ["an outage of the network"] = function(c) disconnect_all(c, 2 * LIFETIME) end,
      ["a step of the wall clock"] = function(c)
        local later = c[1]:run(function() return require "phub.app.core".wall() end) + 2 * LIFETIME
        c[2]:stop()
        c[2]:start()
        for _, node in ipairs(c) do node:set_time(later) end
      end,
    } do
      it("outlast " .. name .. ", and expire later", function()
        local c <close> = start(1000)
        add(c, "k")
        c:sleep(10000)
        disturb(c)
        c:sleep(20000)
        assert.equal(1, add(c, "k"))
        c:sleep(2 * LIFETIME)
        assert.equal(2, add(c, "k"))
      end)
    end

    it("last for their whole lifetime if they are stored after a long sleep", function()
      local c <close> = start(1000)
      add(c, "first")
      c:sleep(LIFETIME)
      assert.equal(2, add(c, "k"))
      c:crash "a"
      c:sleep(LIFETIME - 1000)
      assert.equal(2, add(c, "k"))
    end)

    -- Such short sleeps write no journal, so the next instance cannot see that a callback was running.
    local function queue_work(seconds)
      for _ = 1, 20 * seconds do _G.assert(phub.cast("h", "a", { "add", 0, 50 })) end
    end

    local function add_in_background(key, timeout)
      phub.process.spawn(function()
        once.node[key] = phub.call("h", "a", { "add", 1 }, { key = key, key_lifetime = 3000, timeout = timeout })
      end)
      phub.process.sleep(50)
    end

    it("do not age by a backlog that came before them, if the node then crashes", function()
      local c <close> = start(1000)
      c[1]:run(function()
        add_in_background("first", 3000)
        queue_work(20)
        add_in_background("k", 15000)
        queue_work(5)
      end)
      c:sleep(22000)
      c[2]:kill()
      assert.equal(2, add(c, "k"))
    end)

    it("outlast a crash while their repetition waits behind a backlog", function()
      local c <close> = start(1000)
      c[1]:run(function()
        add_in_background("k", 3000)
        queue_work(20)
        once.node.k = nil
        add_in_background("k", 60000)
      end)
      c:sleep(10000)
      c[2]:kill()
      c:sleep(30000)
      assert.equal(1, c[1]:run(function() return once.node.k end))
    end)
  end)

  describe("with " .. storage .. ", a sweep", function()
    local function count_keys() return require "phub.app.core".once_count_keys(phub.get_pid("h", "a")) end

    local function add_here(key)
      return _G.assert(phub.call("h", "a", { "add", 1 }, { key = "k" .. key, timeout = 3000 }))
    end

    it("neither keeps an actor awake, nor sends one to sleep that is in use", function()
      local folder = folders.new()
      local c <close> = require "phub.testing".cluster { nodes = 1, setup = function()
        local actor = require "phub.actor"
        local Order = actor("order", { state = { n = 0 }, sleep_after = 20000 })
        function Order:add() self.n = self.n + 1 end
        actor.start { storage = has_database and "postgresql:///keys" or folder }
      end }
      local seconds_awake = c[1]:run(function()
        _G.assert(require "phub.actor" "order"(1, { key = "k", key_lifetime = 30000, timeout = 1000 }):add())
        local seconds = 0
        for _ = 1, 58 do
          phub.process.sleep(1000)
          if phub.get_pid("actors", "order:1") then seconds = seconds + 1 end
        end
        return seconds
      end)
      assert.near(20, seconds_awake, 3)
    end)

    it("removes the oldest keys first, in slices, and spares one that is used again meanwhile", function()
      local c <close> = once.placed(declare, { a = 2 }, once.storages[has_database and storage or "replicas"],
        { sleep_after = 600000, key_lifetime = 90000 })
      postpone_sealing(c)
      local first_slice, oldest, again = c[2]:run(function()
        for i = 1, 600 do
          add_here(i)
          phub.process.sleep(2)
        end
        phub.process.sleep(119000)
        for _ = 1, 30000 do
          if count_keys() <= 550 then break end
          phub.process.sleep(2)
        end
        local pid, i = phub.get_pid("h", "a"), 1
        while i < 600 and not require "phub.app.core".once_saved_record(pid, "kk" .. i) do i = i + 1 end
        return 600 - count_keys(), i, add_here(600)
      end)
      assert.is_true(first_slice < 200, first_slice)
      assert.near(first_slice, oldest, 30)
      c:sleep(5000)
      assert.same({ 601, 1, 601 }, { again, c[2]:run(count_keys), c[2]:run(add_here, 600) })
    end)
  end)

  describe("with " .. storage .. ", the memory of keys", function()
    it("is counted on each node that has a copy, with the replies, until the keys expire", function()
      local c <close> = start()
      local copies = has_database and 1 or 2
      c:call("a", "note", ("x"):rep(5000))
      c[1]:run(phub.call, "h", "a", { "get" }, { key = "k" })
      assert.equal(copies, total(c, "keys"))
      assert.near(5150, total(c, "key_memory_bytes") / copies, 100)
      c:sleep(2 * LIFETIME)
      assert.same({ 0, 0 }, { total(c, "keys"), total(c, "key_memory_bytes") })
    end)

    it("causes a warning, and then the refusal of only new keys from outside", function()
      local c <close> = start()
      postpone_sealing(c)
      c:place { b = 2 }
      local count, kinds = 0, {}
      while count < LIMIT / 200 and add(c, ("k"):rep(200) .. count) do
        count = count + 1
        local problem = problems_of(c[2])[1]
        if problem and problem.kind ~= kinds[#kinds] then table.insert(kinds, problem.kind) end
      end
      assert.same({ "many_keys", "keys_refused" }, kinds)
      local problem = problems_of(c[2])[1]
      assert.matches(": a has " .. count .. "$", problem.text)
      assert.matches("Phub-Key-Lifetime", problem.advice, 1, true)

      assert.equal("busy", select(2, add(c, "new")).code)
      assert.equal(1, add(c, ("k"):rep(200) .. 0))
      assert.equal(count + 1, c:call("a", "add", 1))
      assert.equal(count + 2, c:call("b", "ask"))
      assert.equal(count + 3, c:call("b", "relay"))

      c[2]:kill() -- the keys are copied, although they exceed the limit
      c:settle()
      assert.equal(1, add(c, ("k"):rep(200) .. 0))
      assert.equal("busy", select(2, add(c, "new")).code)
      c:sleep(2 * LIFETIME)
      assert.equal(count + 4, add(c, "new"))
    end)
  end)
end
