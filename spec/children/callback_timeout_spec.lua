-- callback_timeout, as an option of a hub and as a field of a server's module.
local phub = require "phub"
local testing = require "phub.testing"

local gen_server, process = phub.gen_server, phub.process

local LIMIT_MS = 200
local EXCEEDED = "the callback has exceeded the callback_timeout of %d ms"

local function this_line() return debug.getinfo(2, "l").currentline end

local LINES = {}
local function hang() pcall(process.sleep, math.huge) end LINES.hang = this_line()
local function spin() while true do pcall(function() while true do end end) end end LINES.spin = this_line()
local function generate() for _ in process.wrap(hang) do end end LINES.generate = this_line()

-- The child's argument is a table of its module's fields, and of what `init` and `terminate` do.
local function define_worker()
  local worker = { endings = {} }
  local DEEDS = { hang = hang, spin = spin, generate = generate }
  local function work(deed)
    if type(deed) == "number" then process.sleep(deed) elseif deed then DEEDS[deed]() end
  end
  function worker.start(options)
    local module = { callback_timeout = options.callback_timeout }
    function module.init()
      process.trap_exit(true)
      work(options.init)
      if options.first then gen_server.cast(process.self(), { options.first }) end
      return { count = 0 }
    end
    function module.handle_call(state, deeds)
      state.count = state.count + 1
      for _, deed in ipairs(deeds) do work(deed) end
      return state.count
    end
    function module.handle_cast(state, deeds) module.handle_call(state, deeds) end
    function module.terminate(_, reason)
      table.insert(worker.endings, reason)
      work(options.terminate)
    end
    local pid = gen_server.start_link(module)
    work(options.after)
    return pid
  end
  function worker.start_plain() return process.spawn_link(hang) end
  package.loaded.worker = worker
end

local function start(hub_timeout, options, spec)
  local cluster = testing.cluster { nodes = 1, setup = function()
    define_worker()
    assert(phub.start_link { hub_id = "h", storage = false, callback_timeout = hub_timeout })
  end }
  spec = spec or {}
  spec.id = "w"
  spec.start = spec.start or { "worker", "start", { options or {} } }
  cluster[1]:run(function() assert(phub.future.await(phub.start_child("h", spec, { awaitable = true }))) end)
  return cluster
end

local function call(cluster, ...) return cluster[1]:run(phub.call, "h", "w", { ... }, { timeout = 20000 }) end

local function endings(cluster) return cluster[1]:run(function() return package.loaded.worker.endings end) end

local function assert_times_out(cluster, ms, ...)
  local began = cluster:now()
  local _, err = call(cluster, ...)
  assert.equal("exit", err.code)
  assert.matches(EXCEEDED:format(ms), err.reason[2])
  assert.near(ms + 10, cluster:now() - began, 10)
  return err.reason
end

describe("a hub's callback_timeout", function()
  for _, deed in ipairs { "hang", "spin" } do
    it("crashes a child at its line despite pcall, runs terminate, and restarts it: " .. deed, function()
      local cluster <close> = start(LIMIT_MS)
      local reason = assert_times_out(cluster, LIMIT_MS, deed)
      local place = ("callback_timeout_spec.lua:%d: "):format(LINES[deed])
      assert.equal("error", reason[1])
      assert.matches(place .. "the callback", reason[2], 1, true)
      assert.matches("child w of hub h[^\n]* crashed: [^\n]*" .. place, cluster:log())
      assert.same({ reason }, endings(cluster))
      assert.equal(1, call(cluster))
    end)
  end

  it("shows each coroutine of the callback, the innermost first", function()
    local cluster <close> = start(LIMIT_MS)
    local reason = assert_times_out(cluster, LIMIT_MS, "generate")
    assert.matches((":%d: the callback"):format(LINES.hang), reason[2])
    local both = "^stack traceback:.*:%d: .*\nstack traceback:.*:%d: "
    assert.matches(both:format(LINES.hang, LINES.generate), reason[3])
  end)

  it("adds up the waits of one callback, and not those of several", function()
    local cluster <close> = start(LIMIT_MS)
    for _ = 1, 5 do cluster[1]:run(phub.cast, "h", "w", { LIMIT_MS - 20 }) end
    assert.equal(6, call(cluster))
    cluster:sleep(10 * LIMIT_MS)
    assert.equal(7, call(cluster, 50))
    assert_times_out(cluster, LIMIT_MS, 150, 150)
  end)

  it("does not limit init", function()
    local cluster <close> = start(LIMIT_MS, { init = 3 * LIMIT_MS, callback_timeout = LIMIT_MS })
    assert.equal(1, call(cluster))
  end)

  it("limits a callback that has begun before the start function has returned", function()
    local cluster <close> = start(LIMIT_MS, { first = "hang", after = 50 }, { restart = "temporary" })
    cluster:sleep(2 * LIMIT_MS)
    assert.matches(EXCEEDED:format(LIMIT_MS), endings(cluster)[1][2])
  end)

  it("limits terminate, so that a hung child does not hold up a shutdown", function()
    local cluster <close> = start(LIMIT_MS, { terminate = "hang" }, { shutdown = "infinity" })
    cluster[1]:run(phub.cast, "h", "w", { "hang" })
    local began = cluster:now()
    cluster[1]:run(phub.stop, "h")
    assert.is_true(cluster:now() - began < 4 * LIMIT_MS)
    assert.is_true(#endings(cluster) > 0)
  end)

  it("leaves a durable child its saved state, without the changes of that callback", function()
    local cluster <close> = start(LIMIT_MS, {}, { durable = true })
    assert.equal(1, call(cluster))
    assert_times_out(cluster, LIMIT_MS, "hang")
    assert.equal(2, call(cluster))
  end)

  it("leaves other processes than servers alone", function()
    local cluster <close> = start(LIMIT_MS, {}, { start = { "worker", "start_plain" } })
    local pid = assert(cluster[1]:run(phub.get_pid, "h", "w"))
    cluster:sleep(10 * LIMIT_MS)
    assert.is_true(cluster[1]:run(process.alive, pid))
  end)

  local function pause(cluster, ms)
    cluster[1]:pause()
    cluster:sleep(ms)
    cluster[1]:resume()
    cluster:sleep(10)
  end

  for _, ms in ipairs { LIMIT_MS + 150, 3000 } do
    it(("starts again after the node was paused for %d ms"):format(ms), function()
      local cluster <close> = start(LIMIT_MS)
      cluster[1]:run(phub.cast, "h", "w", { 50, 50, 50 })
      cluster:sleep(10)
      pause(cluster, ms)
      assert.equal(2, call(cluster))
    end)
  end

  it("starts again only once for a callback", function()
    local cluster <close> = start(LIMIT_MS)
    cluster[1]:run(phub.cast, "h", "w", { "hang" })
    cluster:sleep(10)
    pause(cluster, 3000)
    assert.equal(0, #endings(cluster))
    pause(cluster, 3000)
    assert.equal(1, #endings(cluster))
  end)
end)

describe("a module's callback_timeout", function()
  for _, ms in ipairs { LIMIT_MS // 2, 2 * LIMIT_MS } do
    it("overrides the hub's with " .. ms, function()
      local cluster <close> = start(LIMIT_MS, { callback_timeout = ms })
      assert_times_out(cluster, ms, "hang")
    end)
  end

  it("lifts the hub's with math.huge", function()
    local cluster <close> = start(LIMIT_MS, { callback_timeout = math.huge })
    assert.equal(1, call(cluster, 10 * LIMIT_MS))
  end)

  it("ends a loop in a server that is no child, on a real thread", function()
    local server = { callback_timeout = 20, init = function() return {} end }
    function server.handle_call() while true do local _ = {} end end -- under TSan, only libc takes signals
    local pid = assert(gen_server.start(server))
    local _, err = gen_server.call(pid, "loop", 120000)
    assert.matches(EXCEEDED:format(20), err.reason[2])
    assert.is_false(process.alive(pid))
  end)

  it("must be a time above 0", function()
    for _, wrong in ipairs { 0, -1, 0 / 0, "100", true } do
      assert.error_matches(function() gen_server.start { callback_timeout = wrong, init = error } end,
        "the module's callback_timeout must be milliseconds, above 0")
    end
  end)
end)
