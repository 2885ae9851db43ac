-- What methods and tasks can do. These actors have no storage, so that the figures are those of the runtime.
local phub = require "phub"
local timing = require "spec.bench.breadth.timing"

local actor, process = phub.actor, phub.process
local once, often, list_of = timing.once, timing.often, timing.list_of
local PATIENT, HOUR = { timeout = 600000 }, 3600000

-- A type with a counter, and a function that waits for a count.
local function declare_counter()
  local Counter = actor("counter", { state = { n = 0 }, reads = { "get", "has_reached" } })
  function Counter:add() self.n = self.n + 1 end
  function Counter:get() return self.n end
  function Counter:has_reached(n) return self.n >= n end
  return Counter, function(name, n)
    while Counter(name, PATIENT):get() < n do process.sleep(20) end
  end
end

local function methods(n)
  local Counter, await = declare_counter()
  local count, log = require "phub.meter".counter("bench_total", { labels = { "kind" } }), require "phub.log"
  local WORK = {
    { "a call", function() assert(Counter "other":add()) end },
    { "a cast", function() Counter("sink", { cast = true }):add() end, function() await("sink", n) end },
    { "actor.step", function(i) actor.step("step", function() return i end) end },
    { "actor.now and math.random", function() return actor.now() + math.random(10) end },
    { "actor.name and actor.caller", function() return actor.name(), actor.caller() end },
    { "actor.emit", function(i) actor.emit("event", i) end },
    { "actor.after", function(i) actor.after(HOUR, "add", i) end },
    { "actor.at", function(i) actor.at(actor.now() + HOUR, "add", i) end },
    { "actor.every with an interval", function(i) actor.every(HOUR, "add", i) end },
    { "actor.every with a cron and a zone", function(i)
      actor.every({ cron = "30 2 * * 1", zone = "Europe/Berlin" }, "add", i)
    end },
    { "counter:add of phub.meter", function(i) count:add(1, { kind = i % 5 }) end },
    { "log.error", function(i) log.error("recorded", { item = i }) end },
  }
  function Counter.work(_, index)
    for i = 1, n do WORK[index][2](i) end
  end
  function Counter:fill()
    for i = 1, n do self["key" .. i] = i end
  end
  function Counter:walk()
    for _ = 1, 10 do
      for _ in pairs(self) do self.n = self.n + 1 end
    end
  end
  function Counter.sort() table.sort(list_of(n * 10, function(i) return i * 7919 % 10007 end)) end
  phub.log_to(function() end)
  actor.start()
  assert(Counter "other":add() and Counter "map":fill())
  for index, work in ipairs(WORK) do
    once(work[1], n, function()
      assert(Counter(index, PATIENT):work(index))
      if work[3] then work[3]() end
    end)
  end
  often("pairs, a key", n * 10, function() assert(Counter "map":walk()) end)
  often("table.sort, an item", n * 10, function() assert(Counter "map":sort()) end)
  timing.baseline("table.sort, an item", "outside a method", n * 10, function()
    table.sort(list_of(n * 10, function(i) return i * 7919 % 10007 end))
  end)
end

local function tasks(n)
  local Counter, await = declare_counter()
  local Limit = actor.limit("pair", { concurrent = 2 })
  function Counter.begin(_, name, count) return list_of(count, function(i) return actor.task(name, i) end) end
  function Counter.cancel(_, id) return actor.cancel_task(id) end
  function Counter.tasks.short(owner) owner:add() end
  function Counter.tasks.sleep() process.sleep(HOUR) end
  function Counter.tasks.wait(_, i) actor.wait(HOUR, "has_reached", 1000000 + i) end
  function Counter.tasks.square(_, i) return i * i end
  function Counter.tasks.limited(owner, i)
    actor.step("call", function() return i end, { limit = Limit(i) })
    owner:add()
  end
  function Counter.tasks.steps(owner)
    for _ = 1, n do actor.step("fetch", function() return ("x"):rep(2000) end) end
    owner:add()
  end
  function Counter.tasks.calls(owner)
    for _ = 1, n do owner:add() end
  end
  function Counter.tasks.map(owner)
    assert(#actor.map("square", list_of(n, math.abs), { limit = 8 }) == n)
    owner:add()
  end
  actor.start()
  local function time(what, name, count, total)
    once(what, n, function()
      assert(Counter(name, PATIENT):begin(name, count))
      await(name, total)
    end)
  end
  assert(Counter "first":begin("short", 1))
  await("first", 1)
  time("tasks of one method", "short", n, n)
  time("tasks that queue for a limit", "limited", n, n)
  time("a task's step with 2 KB", "steps", 1, 1)
  time("a task's call of its owner", "calls", 1, n)
  time("actor.map", "map", 1, 1)
  local ids
  once("methods that start a task each", n, function()
    ids = list_of(n, function() return Counter "sleep":begin("sleep", 1)[1] end)
    process.sleep(100)
  end)
  often("a write beside sleeping tasks, a call", 1, function() assert(Counter "sleep":add()) end)
  once("actor.cancel_task", n, function()
    for _, id in ipairs(ids) do assert(Counter "sleep":cancel(id)) end
    process.sleep(100)
  end)
  once("actor.wait begins", n, function()
    assert(Counter("wait", PATIENT):begin("wait", n))
    process.sleep(1000)
  end)
  once("a write, for each task in actor.wait", 3 * n, function()
    for _ = 1, 3 do
      assert(Counter("wait", PATIENT):add())
      process.sleep(500)
    end
  end)
end

local function partners(n)
  local Counter, await = declare_counter()
  function Counter.cast(_, to) Counter(to, { cast = true }):add() end
  function Counter.call(_, to) assert(Counter(to):add()) end
  function Counter.cast_to_all()
    for i = 1, n do Counter(i, { cast = true }):add() end
  end
  function Counter.remove() actor.delete() end
  function Counter.refuse() return nil, "no" end
  function Counter.pass_on() assert(Counter "bank":refuse()) end
  function Counter.return_refusal() return Counter "bank":refuse() end
  actor.start()
  local function on_all(method, ...)
    for i = 1, n do
      local one = Counter(i)
      assert(one[method](one, ...))
    end
  end
  once("the first call of an actor", n, function() on_all "add" end)
  once("a reader", n, function() on_all "get" end)
  once("each casts to one actor", n, function()
    on_all("cast", "sum")
    await("sum", n)
  end)
  often("a write to that actor, a call", 1, function() assert(Counter "sum":add()) end)
  timing.baseline("a write to that actor, a call", "to a new one", 1, function() assert(Counter "new":add()) end)
  once("actor.all of a third, and each calls one actor", n // 3, function()
    assert(actor.all(list_of(n // 3, function(i) return { Counter(i, PATIENT), "call", "bank" } end)))
  end)
  once("one method casts to all", n, function()
    assert(Counter("news", PATIENT):cast_to_all())
    await(n, 2)
  end)
  once("methods of one actor cast to one each", n, function()
    for i = 1, n do assert(Counter "post":cast(i)) end
    await(n, 3)
  end)
  phub.log_to(function() end)
  often("a refusal that assert passes on, a call", 1, function() assert(not Counter "shop":pass_on()) end)
  timing.baseline("a refusal that assert passes on, a call", "returned", 1, function()
    assert(not Counter "shop":return_refusal())
  end)
  once("actor.delete", n, function() on_all "remove" end)
end

local function types(n)
  local functions = list_of(n * 100, function(i)
    return ("function library.f%d(items) return #items end"):format(i % 1000)
  end)
  timing.write("library.lua", "local library = {}\n" .. table.concat(functions, "\n") .. "\nreturn library")
  local path = timing.write("app.lua", ([[
    local actor, all = require "phub.actor", {}
    require "library"
    for i = 1, %d do
      all[i] = actor("type" .. i, { state = { n = 0 }, public = { add = "by: integer -> integer" } })
      all[i].add = function(self) self.n = self.n + 1 return self.n end
    end
    return all]]):format(n))
  package.path = timing.folder .. "/?.lua;" .. package.path
  local all
  once("declare, with 4 KB of a library for each", n, function() all = dofile(path) end)
  once("actor.start", n, function() actor.start() end)
  once("the first actor of a type", n, function()
    for _, Type in ipairs(all) do assert(Type(1):add(1)) end
  end)
  often("a write, a call", 1, function() assert(all[n](1):add(1)) end)
end

return {
  { name = "methods", counts = "calls in one method", size = 100, run = methods },
  { name = "tasks", counts = "tasks or steps", size = 50, run = tasks },
  { name = "partners", counts = "actors", size = 300, run = partners },
  { name = "types", counts = "types", size = 10, run = types },
}
