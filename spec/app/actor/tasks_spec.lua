-- Tasks, maps and durable sleeps on one simulated node. tasks_model_spec.lua adds several nodes and random faults.
-- quick: tasks
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local hidden_actors = require "spec.app.support.hidden_actors"
local http = require "phub.http"
local inspect = require "phub.inspect.answers"
local phub = require "phub"
local process = require "phub.process"
local testing = require "phub.testing"
local why = require "phub.inspect.why"

local HOUR = 3600000

-- A diary shows what a task has done, also after its owner has gone.
local function write(line) _G.assert(actor "diary"("d"):write(line)) end

local function declare(code, folder)
  local Diary = actor("diary", { state = { lines = {} } })
  function Diary:write(line) table.insert(self.lines, line) end
  function Diary:read() return self.lines end

  local Boss = actor("boss", { state = { notes = {} }, reads = { "peek" }, rows = { items = {} }, sleep_after = 5000 })
  function Boss:start(...) self.id = actor.task(...) return self.id end
  function Boss:cancel() return actor.cancel_task(self.id) end
  function Boss:note(value) table.insert(self.notes, value) end
  function Boss:peek() return self.notes end
  function Boss.remove() actor.delete() end
  function Boss.count_records() return hidden_actors.count_records() end
  for name, fn in pairs(code.methods or {}) do Boss[name] = fn end
  for name, fn in pairs(code) do Boss.tasks[name] = type(fn) == "function" and fn or nil end
  actor.start { storage = folder }
end

local Scene = {}
Scene.__index = Scene

function Scene:__close(err) getmetatable(self.cluster).__close(self.cluster, err) end

-- `code` has the task functions, and further methods in its field `methods`.
local function start(code, answer)
  local folder = folders.new()
  local cluster = testing.cluster { nodes = 1, rehearse = true, timeout = 600000, http = answer,
    setup = function() declare(code, folder) end }
  return setmetatable({ cluster = cluster, node = cluster[1] }, Scene)
end

function Scene:call(method, ...)
  return self.node:run(function(...)
    local boss = actor "boss"("b", { timeout = 500000 })
    return boss[method](boss, ...)
  end, ...)
end

-- The same, and then lets a second pass.
function Scene:act(...)
  local result = assert(self:call(...))
  self.cluster:sleep(1000)
  return result
end

function Scene:diary() return self.node:run(function() return actor "diary"("d"):read() end) end

function Scene:hidden() return self.node:run(hidden_actors.ids) end

function Scene:crash()
  self.node:kill()
  self.node:start()
  self.cluster:sleep(1000)
end

function Scene:abandon(id)
  assert(self.node:run(function() return require "phub.app.operator.stuck".abandon("actors", id) end))
  self.cluster:sleep(1000)
end

function Scene:assert_clean()
  self.cluster:sleep(30000)
  assert.same({ {}, 0 }, { self:hidden(), self:call "count_records" })
end

function Scene:assert_quiet()
  self:assert_clean()
  for _, word in ipairs { "drops", "suspended", "has failed", "has refused" } do
    assert.is_nil(self.cluster:log():match("[^\n]*" .. word .. "[^\n]*"))
  end
end

after_each(folders.remove)

describe("a task", function()
  it("gets its owner and a copy of its arguments, and blocks nobody", function()
    local s <close> = start { work = function(boss, ...)
      boss:note { actor.name(), tostring(boss), select("#", ...), ... }
      process.sleep(HOUR)
      boss:note "done"
    end, methods = { begin = function(self)
      local list = { 1 }
      self.id = actor.task("work", list, nil)
      list[2] = 2
    end } }
    s:act "begin"
    s:act("note", "meanwhile")
    s.cluster:sleep(HOUR)
    assert.same({ { "b", "boss:b", 2, { 1 } }, "meanwhile", "done" }, s:call "peek")
    assert.is_false(s:call "cancel")
    s:assert_quiet()
  end)

  it("has the same id in a replay, and starts once", function()
    local s <close> = start { work = function() write "ran" end, methods = { begin = function(self)
      self.id = actor.task "work"
      write(self.id)
      process.sleep(5000)
      write(self.id)
    end } }
    s.node:run(function() actor "boss"("b", { cast = true }):begin() end)
    s.cluster:sleep(1000)
    s:crash()
    s:assert_quiet()
    local lines = s:diary()
    assert.same({ lines[1], lines[1], "ran" }, lines)
  end)

  it("starts although its actor's first method refuses", function()
    local s <close> = start { work = function() write "ran" end, methods = {
      refuse = function() actor.task "work" return nil, "no" end } }
    assert.equal("no", select(2, s:call "refuse").reason)
    s:assert_clean()
    assert.same({ "ran" }, s:diary())
  end)

  it("does not start if its method fails, cancels it or deletes the actor", function()
    local s <close> = start { work = function() write "ran" end, methods = {
      fail = function() actor.task "work" error "as planned" end,
      regret = function() return actor.cancel_task(actor.task "work") end,
      quit = function() actor.task "work" actor.delete() end } }
    assert.is_true(select(2, s:call "fail").rolled_back)
    assert.is_true(s:call "regret")
    assert.is_true(select(2, s:call "quit").rolled_back)
    s:assert_clean()
    assert.same({}, s:diary())
  end)

  it("is suspended by an error, with the traceback, and ends when it is abandoned", function()
    local function broken() error "as planned" end
    local s <close> = start { work = function() write "once" broken() end }
    local id = "_task.boss:" .. s:act("start", "work")
    assert.matches("is suspended.*as planned.*'broken'", s.cluster:log())
    assert.is_true(s:call "cancel")
    s.cluster:sleep(60000)
    assert.same({ id }, s:hidden())
    s:abandon(id)
    s:assert_clean()
    assert.same({ "once" }, s:diary())
  end)

  it("is no longer suspended once a replay has passed its error", function()
    local s <close> = start { work = function(_, next_wait)
      local due = actor.now() + 10000
      actor.step("flaky", function() _G.assert(core.wall() > due, "as planned") end)
      if next_wait == "step" then actor.step("long", function() process.sleep(60000) end) else process.sleep(HOUR) end
    end }
    local function status() return s.node:run(function() return inspect.status(1000) end) end
    s:act("start", "work", "step")
    s:act("start", "work", "sleep")
    s.cluster:sleep(8000)
    assert.equal(2, status().tasks.suspended)
    assert.equal(2, select(2, s.cluster:log():gsub("is suspended, and", "")))
    s.cluster:sleep(20000)
    assert.same({ { running = 1, waiting = 1, suspended = 0 }, {} }, { status().tasks, status().problems })
    s:crash()
    assert.equal(0, status().tasks.suspended)
  end)

  it("ends at a cancel if it is suspended without an effect, and by a refusal", function()
    local s <close> = start { fail = function() error "as planned" end,
      refuse = function(boss) _G.assert(boss:deny()) end, methods = { deny = function() return nil, "no" end } }
    s:act("start", "fail")
    s.cluster:sleep(35000) -- its next attempt is in 25 s
    s:act "cancel"
    s.cluster:sleep(10000)
    assert.same({}, s:hidden())
    s:act("start", "refuse")
    s:assert_clean()
  end)

  it("loses its id only after its casts to the owner have run", function()
    local s <close> = start { work = function()
      for i = 1, 3 do actor "boss"(actor.name(), { cast = true }):note(i) end
    end }
    s:act("start", "work")
    assert.same({ 1, 2, 3 }, s:call "peek")
    s:assert_quiet()
  end)

  it("delays no stop while it sleeps or waits for a map", function()
    local s <close> = start { item = function() actor.step("s", function() end) process.sleep(HOUR) return 1 end,
      work = function(boss) boss:note((actor.map("item", { 1 }))) end }
    s:act("start", "work")
    local began = s.cluster:now()
    s.node:stop()
    assert.is_true(s.cluster:now() - began < 1000)
    s.node:start()
    s.cluster:sleep(HOUR)
    assert.same({ { 1 } }, s:call "peek")
  end)

  it("survives with its owner's rows, whose export does not show it", function()
    local s <close> = start { work = function(boss) process.sleep(HOUR) boss:note "done" end,
      methods = { put = function() actor.rows "items":put(1, "one") end } }
    s:act "put"
    s:act("start", "work")
    local field, changes = s.node:run(function()
      local state_rows, format = require "phub.app.command.state.rows", require "phub.app.rows.format"
      local saved = { summary = { collections = { items = { count = 0, bytes = 0, last = 0 } } },
        rows = { [format.name(format.prefix "" .. "\5tasks", "id")] = "work" } }
      return state_rows.field(saved), (state_rows.changes(saved, {}, 1))
    end)
    assert.same({ { items = { last = 0, items = {} } }, "" }, { field, changes })
    s:crash()
    s.cluster:sleep(HOUR)
    assert.same({ { "done" }, 1 }, { s:call "peek", s:call "count_records" })
  end)

  it("names the mistakes of a program", function()
    local function problem(fn, ...) return select(2, pcall(fn, ...)) end
    local s <close> = start { work = function(boss)
      boss:note { problem(actor.task, "work"), problem(actor.after, 1, "note"), problem(actor.delete),
        problem(actor.rows, "items"), problem(actor.map, "work", { 1, nil, 3 }), problem(actor.map, "work", 7),
        problem(actor.map, "work", { 1 }, { limit = 0 }), problem(actor.map, "work", { print }),
        problem(actor.map, "work", { ("x"):rep(10001):byte(1, -1) }) }
    end, methods = { try = function()
      return { problem(actor.task, "works"), problem(actor.task, "work", print), problem(actor.cancel_task, 7),
        problem(actor.map, "work", {}), actor.cancel_task(nil), actor.cancel_task "unknown", actor.cancel_task(false) }
    end } }
    local found = s:call "try"
    for i, text in ipairs { "did you mean work", "arguments", "result of actor.task expected", "only in a task" } do
      assert.matches(text, found[i])
    end
    assert.same({ false, false, false }, { found[5], found[6], found[7] })
    s:act("start", "work")
    found = s:call "peek"[1]
    for i, text in ipairs { "task does not work in a task", "after does not work in a task", "delete does not",
      "rows.* does not", "item 2 is nil", "a list of items expected", "option limit", "items%[1%]", "has 10001" } do
      assert.matches(text, found[i])
    end
  end)

  it("leaves the name `tasks` to a program, and cannot be started by a reader", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function()
      local Field, Method, Plain = actor("field", { state = { tasks = 3 } }), actor("method", {}),
        actor("plain", { reads = { "read" } })
      function Field.tasks.work(field) field:add() end
      function Field:add() self.tasks = self.tasks + 1 return self.tasks end
      function Field.begin() actor.task "work" end
      function Method.tasks() return "own" end
      function Plain.tasks.work() end
      function Plain:look() return self.tasks == nil end
      function Plain.read() return select(2, pcall(actor.task, "work")) end
      actor.start {}
    end }
    cluster[1]:run(function() actor "field"(1):begin() end)
    cluster:sleep(1000)
    local found = cluster[1]:run(function()
      return { actor "field"(1):add(), actor "method"(1):tasks(), actor "plain"(1):look(), (actor "plain"(1):read()) }
    end)
    assert.matches("does not work in a reader", table.remove(found))
    assert.same({ 5, "own", true }, found)
  end)

  it("is shown to operators while its owner sleeps, and to nobody else", function()
    local s <close> = start { work = function() process.sleep(HOUR) end, fail = function() error "as planned" end }
    local id, failing = "_task.boss:" .. s:act("start", "work"), "_task.boss:" .. s:act("start", "fail")
    s.cluster:sleep(600000)
    local text, own, status, metrics, found = s.node:run(function()
      return why.text(inspect.why "boss:b"[1]), why.text(inspect.why(id)[1]), inspect.status(1000), phub.metrics(),
        actor "boss".count {}
    end)
    assert.matches(("has 2 tasks: fail (%s, suspended on %s), work (%s, waiting on"):format(failing, s.node.name, id),
      text, 1, true)
    assert.matches("is asleep", text)
    assert.matches("has been running the task work of boss:b", own)
    assert.same({ running = 0, waiting = 1, suspended = 1 }, status.tasks)
    assert.same({ 1, failing }, { #status.problems, status.problems[1].child })
    assert.same({ 2, 1, 0, 1 }, { metrics.tasks, metrics.waiting_tasks, metrics.oldest_callback_seconds, found })
    assert.equal(404, s.node:request { path = "/" .. id:gsub(":", "/") .. "/run", json = {}, backend = true }.status)
  end)
end)

describe("a cancel", function()
  local function code_of(fn, ...)
    local ok, err = pcall(fn, ...)
    return ok and "ok" or err.code
  end

  it("interrupts a sleep once, also in replays, so that the task can undo its work", function()
    local s <close> = start { work = function(boss)
      process.sleep(200)
      write(code_of(process.sleep, HOUR))
      write(code_of(process.sleep, 10000))
      write(code_of(boss.note, boss, "late") .. " " .. code_of(boss.peek, boss))
    end }
    s:act("start", "work")
    s:act "cancel"
    s:crash()
    assert.same({ "cancelled" }, s:diary())
    s:assert_quiet()
    assert.same({ { "cancelled", "ok", "cancelled cancelled" }, {} }, { s:diary(), s:call "peek" })
  end)

  it("lets a step end, and counts the fence as the interruption", function()
    local s <close> = start { work = function(boss)
      write(actor.step("slow", function() process.sleep(3000) return "whole" end))
      write(code_of(boss.note, boss, "late"))
      write(code_of(process.sleep, 5000))
    end }
    s:act("start", "work")
    s:act "cancel"
    s.cluster:sleep(2000)
    s:crash()
    s:assert_quiet()
    assert.same({ "whole", "cancelled", "ok" }, s:diary())
  end)

  it("ends a GET or a stream once, and lets a POST finish", function()
    local requests = 0
    local s <close> = start({ work = function(_, options)
      options.url, options.timeout, options.on_line = "https://x.test/", 60000, options.streams and function() end
      options.streams = nil
      write(code_of(http.request, options))
      write(code_of(process.sleep, 9000))
    end }, function()
      requests = requests + 1
      return { lines = { "a", "b" }, delay = 100, line_delay = 3000 }
    end)
    for _, options in ipairs { {}, { body = "", streams = true }, { body = "" } } do
      s:act("start", "work", options)
      s:act "cancel"
      s.cluster:sleep(3000)
      s:crash()
      s:assert_quiet()
    end
    assert.same({ 3, { "cancelled", "ok", "cancelled", "ok", "ok", "cancelled" } }, { requests, s:diary() })
  end)

  it("that is not caught sends the task's casts, except those to the owner", function()
    local s <close> = start { work = function()
      actor "boss"("b", { cast = true }):note "early"
      local _, err = pcall(process.sleep, math.huge)
      actor "diary"("d", { cast = true }):write "sent"
      actor "boss"("b", { cast = true }):note "dropped"
      error(err)
    end }
    s:act("start", "work")
    s:act "cancel"
    s:assert_quiet()
    assert.same({ { "sent" }, { "early" } }, { s:diary(), s:call "peek" })
  end)

  it("follows from a delete or a stop, and the task reaches no later actor of that name", function()
    local s <close> = start { work = function(boss)
      write(code_of(process.sleep, HOUR))
      process.sleep(5000)
      write(code_of(boss.note, boss, "old"))
    end }
    s:act("start", "work")
    s:act "remove"
    s:act("note", "new")
    s:assert_quiet()
    assert.same({ "new" }, s:call "peek")
    s:act("start", "work")
    s.node:run(function() phub.stop_child("actors", "boss:b", { async_wait = true }):await() end)
    s.cluster:sleep(30000)
    assert.same({ {}, 0 }, { s:hidden(), s.node:run(function() return actor "boss".count {} end) })
    assert.same({ "cancelled", "cancelled", "cancelled", "cancelled" }, s:diary())
  end)
end)

describe("a map", function()
  it("keeps its order and its limit across a crash", function()
    local s <close> = start {
      work = function(boss) boss:note((actor.map("item", { 5, 1, 4, 2, 3 }, { limit = 2 }))) end,
      item = function(_, n)
        write(1)
        process.sleep(n * 1000)
        write(-1)
        return n * n
      end }
    s:act("start", "work")
    s:crash()
    s:assert_quiet()
    local running, most, lines = 0, 0, s:diary()
    for _, change in ipairs(lines) do
      running = running + change
      most = math.max(most, running)
    end
    assert.same({ { { 25, 1, 16, 4, 9 } }, 2, 10 }, { s:call "peek", most, #lines })
  end)

  it("gives false and an error for items that are refused or abandoned", function()
    local s <close> = start { methods = { deny = function() return nil, "raised" end },
      work = function(boss) boss:note { actor.map("item", { "returned", "raised", "fail", false, "large" }) } end,
      item = function(boss, how)
        if how == "returned" then return nil, how end
        if how == "raised" then _G.assert(boss:deny()) end
        if how == "fail" then error "as planned" end
        if how == "large" then return ("x"):rep(2 << 20) end
      end }
    s:act("start", "work")
    assert.matches("cannot return its result: it exceeds 1 MiB", s.cluster:log())
    for _, id in ipairs(s:hidden()) do
      if id:find "%.[35]$" then s:abandon(id) end
    end
    local results, errors = table.unpack(s:call "peek"[1])
    assert.same({ false, false, false, true, false }, results)
    assert.same({ "returned", "raised", "abandoned" },
      { errors[1].reason, errors[2].reason, errors[3].code, errors[4] })
    s:assert_clean()
  end)

  it("may be empty or nested, and ends after the casts of its items to the owner", function()
    local s <close> = start { methods = { slow = function(self, n) process.sleep(500) self:note(n) end },
      work = function(boss) boss:note { actor.map("row", { {}, { 1, 2 } }) } end,
      row = function(_, list) return (actor.map("cell", list, { limit = 1 })) end,
      cell = function(_, n)
        for _ = 1, 2 do actor "boss"("b", { cast = true }):slow(n) end
        return -n
      end }
    s:act("start", "work")
    s:assert_quiet()
    assert.same({ 1, 1, 2, 2, { { {}, { -1, -2 } }, {} } }, s:call "peek")
  end)

  it("that is cancelled starts no more items, awaits the running ones, and has the results so far", function()
    local s <close> = start { work = function()
      local _, err = pcall(actor.map, "item", { 0, HOUR, -1, 0 }, { limit = 2 })
      write { err.code, err.results, err.errors[2].code }
      write((actor.map("item", { 500 })))
    end, item = function(_, ms)
      if ms >= 0 then process.sleep(ms) return ms end
      pcall(process.sleep, HOUR)
      process.sleep(5000)
      return "undone"
    end }
    s:act("start", "work")
    s:act "cancel"
    s:crash()
    assert.same({}, s:diary())
    s:assert_quiet()
    assert.same({ { "cancelled", { 0, false, "undone" }, "cancelled" }, { 500 } }, s:diary())
  end)

  it("is cancelled when its task is abandoned", function()
    local s <close> = start { work = function() actor.map("item", { core.wall(), 2 }, { limit = 1 }) end,
      item = function()
        write "began"
        process.sleep(math.huge)
      end }
    local id = "_task.boss:" .. s:act("start", "work")
    s:crash()
    s.cluster:sleep(5000)
    assert.matches("the replay differs", s.cluster:log())
    s:abandon(id)
    s.cluster:sleep(120000)
    s:assert_clean()
    assert.same({ "began" }, s:diary())
  end)

  it("does not begin after a cancel", function()
    local s <close> = start { item = function() write "ran" end, work = function()
      actor.step("slow", function() process.sleep(3000) end)
      actor.map("item", { 1 })
    end }
    s:act("start", "work")
    s:act "cancel"
    s:assert_quiet()
    assert.same({}, s:diary())
  end)
end)

describe("process.sleep in a method", function()
  it("waits only for the rest after a crash, also in a loop of short sleeps", function()
    local s <close> = start { methods = { nap = function(self, count, ms)
      local began = actor.now()
      for _ = 1, count do process.sleep(ms) end
      self:note(actor.now() - began)
    end } }
    for _, sleeps in ipairs { { 1, 20000 }, { 400, 50 } } do
      s.node:run(function() actor "boss"("b", { cast = true }):nap(table.unpack(sleeps)) end)
      s.cluster:sleep(15000)
      s:crash()
      s.cluster:sleep(30000)
    end
    local notes = s:call "peek"
    assert.equal(2, #notes)
    for _, ms in ipairs(notes) do assert.is_true(ms >= 20000 and ms < 23000, ms) end
  end)

  it("is no effect", function()
    local s <close> = start { methods = { nap = function() process.sleep(1000) error "as planned" end } }
    assert.is_true(select(2, s:call "nap").rolled_back)
  end)
end)
