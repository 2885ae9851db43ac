-- Natural code that must either work or be reported: tasks, signatures, collections, schedules, and timers in rehearsals.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local http = require "phub.http"
local testing = require "phub.testing"

-- `code` has the type's `options`, its `tasks`, and its methods.
local function start(code)
  local folder = folders.new()
  local function answer() return {} end
  local cluster = testing.cluster { nodes = 1, rehearse = true, http = answer, setup = function()
    local Club = actor("club", code.options or { rows = { members = {} } })
    function Club.tick() end
    for name, fn in pairs(code) do
      if type(fn) == "function" then Club[name] = fn end
    end
    for name, fn in pairs(code.tasks or {}) do Club.tasks[name] = fn end
    actor.start { storage = folder }
  end }
  local function call(method, ...)
    return cluster[1]:run(function(...)
      local club = actor "club" "c"
      return club[method](club, ...)
    end, ...)
  end
  return cluster, call
end

local function count_warnings(cluster) return select(2, cluster:log():gsub(" warn: ", "")) end

after_each(folders.remove)

describe("actor.map", function()
  it("takes a page of find that has a cursor", function()
    local cluster <close>, call = start {
      begin = function()
        for n = 1, 3 do actor "club"(n):tick() end
        actor.task "all"
      end,
      keep = function(self, names) self.names = names end,
      get = function(self) return self.names end,
      tasks = {
        all = function(club) club:keep((actor.map("one", actor "club".find { limit = 2 }))) end,
        one = function(_, row) return row.name end,
      },
    }
    call "begin"
    cluster:sleep(5000)
    assert.same({ "1", "2" }, call "get")
  end)
end)

describe("a task", function()
  for _, name in ipairs { "deliver", "map" } do
    it("waits for a fix if it returns the failed call to its owner: " .. name, function()
      local code = {
        begin = function(_, task) actor.task(task) end,
        keep = function() error "a bug" end,
        get = function(self) return self.result end,
        tasks = {
          deliver = function(club) return club:keep(42) end,
          map = function() actor.map("deliver", { 1 }) end,
        },
      }
      local cluster <close>, call = start(code)
      call("begin", name)
      cluster:sleep(3000)
      cluster[1]:stop()
      function code.keep(self, result) self.result = result end
      cluster[1]:start()
      cluster:sleep(60000)
      assert.equal(42, call "get")
    end)
  end

  it("fails its method if that deletes the actor without cancelling it", function()
    local cluster <close>, call = start { tasks = { refund = function() end }, close = function(_, cancels)
      local id = actor.task "refund"
      if cancels then actor.cancel_task(id) end
      actor.delete()
    end }
    assert.same({ true, 0 }, { call("close", true), count_warnings(cluster) })
    local _, err = call "close"
    assert.is_true(err.rolled_back)
    assert.matches("traps_spec.lua:%d+: club:close starts the task refund and deletes its actor", tostring(err))
  end)

  it("warns once of a cancellable request inside a step", function()
    local cluster <close>, call = start {
      begin = function(_, is_in_step) actor.task("send", is_in_step) end,
      tasks = { send = function(_, is_in_step)
        local function mail() http.request { url = "https://mail.test/", body = "news", cancellable = true } end
        if is_in_step then actor.step("mail", mail) else mail() end
      end },
    }
    for _, is_in_step in ipairs { false, true, true } do
      call("begin", is_in_step)
      cluster:sleep(1000)
      assert.equal(is_in_step and 1 or 0, count_warnings(cluster))
    end
    assert.matches("traps_spec.lua:%d+: the option cancellable has no effect.*actor%.step", cluster:log())
  end)
end)

describe("a timer that a method sets before it deletes its actor", function()
  it("just ends, in a call, in a timer and after an effect", function()
    local function close()
      actor.after(60000, "ring", 500)
      actor.delete()
    end
    local cluster <close>, call = start {
      close = close,
      close_later = function() actor.after(0, "close") end,
      pay_and_close = function()
        actor.step("pay", function() end)
        close()
      end,
      ring = function(self) self.has_rung = true end,
      get = function(self) return self.has_rung or false end,
    }
    for _, method in ipairs { "close", "close_later", "pay_and_close" } do
      assert.is_true(call(method))
      cluster:sleep(120000)
      assert.is_false(call "get")
    end
    assert.equal(0, count_warnings(cluster))
  end)
end)

describe("a public signature", function()
  local STARTS = { ["to: any, from: any"] = false, ["to: any"] = false, ["payer: any, to: any"] = true,
    ["from: any"] = true }
  for text, starts in pairs(STARTS) do
    it("stops the program only if the method has one of its names at another position: " .. text, function()
      local function pay(_, from, to) return { from, to } end
      local ok, result = pcall(start, { options = { public = { pay = text } }, pay = pay })
      local _ <close> = ok and result or nil
      local expected = "traps_spec.lua:%d+: to is parameter 2 of club:pay, but parameter 1 of its public"
      assert.same({ starts, not starts }, { ok, tostring(result):find(expected) ~= nil })
    end)
  end
end)

describe("a collection", function()
  it("is migrated by migrate_row alone, for readers and methods", function()
    local function get(self) return { self.title, actor.rows "members":get(1) } end
    local code = { get = get, peek = get, fill = function(self) self.title = actor.rows "members":append(5) end }
    local cluster <close>, call = start(code)
    call "fill"
    cluster:sleep(120000)
    cluster[1]:stop()
    code.options = { rows = { members = {} }, reads = { "peek" }, state_version = 2,
      migrate_row = function(_, euros) return euros * 100 end }
    cluster[1]:start()
    assert.same({ { 1, 500 }, { 1, 500 } }, { call "peek", call "get" })
  end)

  it("raises if it is used like a table", function()
    local USES = { "c.bob = 1", "c.name = 1", "return c.name", "return c[1]", "return #c", "table.insert(c, 1)",
      "for _ in pairs(c) do end", "for _ in ipairs(c) do end", "table.sort(c)", "table.concat(c)", "table.unpack(c)",
      "next(c)", "assert(require 'phub.core'.copy(c))", "assert(require 'phub.json'.encode(c))" }
    local _ <close>, call = start { try = function(_, use)
      local ok, err = pcall(load("local c = ... " .. use), actor.rows "members")
      return not ok and tostring(err)
    end }
    for _, use in ipairs(USES) do assert.is_string(call("try", use), use) end
    assert.matches(":1: the collection members is no table: .*put", call("try", USES[1]))
  end)

  it("lists all rows of a range, unless first or last is given", function()
    local cluster <close>, call = start { grow = function(_, count, range)
      for n = 1, count do actor.rows "members":append(n) end
      return #actor.rows "members":list(range)
    end }
    assert.equal(100, call("grow", 100))
    for _, range in ipairs { { first = 100 }, { last = 100 }, { from = 4 }, { below = 101 } } do
      assert.equal(100, call("grow", 1, range))
    end
    assert.same({ 1204, 1203 }, { call("grow", 1100), call("grow", 0, { from = 2 }) })
    assert.equal(0, count_warnings(cluster))
  end)
end)

describe("a timer", function()
  for kind, when in pairs { interval = 60000, cron = { cron = "* * * * *" } } do
    it("runs beside a schedule by " .. kind .. " of the same call, until a cancel ends both", function()
      local cluster <close>, call = start {
        plan = function(self, is_timer_first)
          actor.step("rehearsed", function() end)
          self.runs, self.had_timers = 0, actor.cancel("run", { 1 })
          if is_timer_first then actor.after(5000, "run", { 1 }) end
          actor.every(when, "run", { 1 })
          if not is_timer_first then actor.after(1000, "run", { 1 }) end
          actor.after(10000, "run", { 1 })
          self.has_other = actor.cancel "tick"
        end,
        run = function(self, list) self.runs = self.runs + list[1] end,
        stop = function() return actor.cancel("run", { 1 }) end,
        get = function(self) return self.runs end,
      }
      for _, is_timer_first in ipairs { true, false } do
        assert(call("plan", is_timer_first))
        cluster[1]:kill()
        cluster[1]:start()
        cluster:sleep(180500)
        assert.equal(4, call "get")
      end
      assert(call "plan" and call "stop")
      cluster:sleep(180000)
      assert.same({ 0, false, 0 }, { call "get", call "stop", count_warnings(cluster) })
    end)
  end

  it("beside a schedule is restored from a stored backup", function()
    local FOLDER = "spec/app/samples/second-timer/"
    local cluster <close> = testing.cluster { nodes = 1, actors = FOLDER .. "app.lua", from = FOLDER .. "backup.phub" }
    local function runs() return cluster[1]:run(function() return actor "job"(1):get() end) end
    cluster:sleep(120000)
    assert.same({ "report" }, runs())
    cluster:sleep(3600000)
    assert.same({ "report", "report" }, runs())
  end)

  it("beside a schedule is read from its stored name", function()
    assert.same({ "run", "ann", { 1 }, n = 3 },
      require "phub.app.actor.timers.timer_names".decode 'run("ann",{1=1}) once')
  end)

  for difference, use in pairs {
    ["is lost"] = function(n) return n == 2 and actor.after(5000, "tick") end,
    ["is added"] = function(n) return n == 1 and actor.after(5000, "tick") end,
    ["has other arguments"] = function(n) actor.after(5000, "tick", n) end,
    ["has another time"] = function(n) actor.at(actor.now() + n * 5000, "tick") end,
    ["has another schedule"] = function(n) actor.every({ cron = n .. " * * * *" }, "tick") end,
    ["is not cancelled"] = function(n) return n == 2 and actor.cancel "tick" end,
  } do
    it(("that %s in a rehearsal is reported"):format(difference), function()
      local n -- a replay would set a local of the method, but sets no variable of the module
      local _ <close>, call = start { plan = function(_, result)
        n = 1
        actor.step("reserve", function() n = result end)
        use(n)
        require "phub.process".sleep(500)
      end }
      assert.is_true(call("plan", 1))
      assert.error_matches(function() call("plan", 2) end, "a timer of tick differs.*sets the variable n")
    end)
  end
end)
