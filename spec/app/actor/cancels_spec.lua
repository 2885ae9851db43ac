-- What a cancel does to requests and steps that have not begun, and the pauses of retry_for across restarts.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local http = require "phub.http"
local process = require "phub.process"
local workshop = require "spec.app.support.workshop"

local URL = "https://service.test/"

local function post(body, options)
  options = options or {}
  options.url, options.body = URL, body
  return http.request(options)
end

local function slow_limit() return actor.limit("slow", { rate = 1, per = 60000 }) end

after_each(folders.remove)

describe("a cancel", function()
  local BEFORE = {
    nothing = function() end,
    ["a GET"] = function() http.request { url = URL } end,
    ["an effect"] = function() actor.step("reserve", function() end) end,
  }
  local WAITS = {
    ["an unsent request"] = function(cancellable)
      post("charge", { retry_for = math.huge, cancellable = cancellable })
    end,
    ["a queued request"] = function(cancellable)
      post("charge", { limit = slow_limit(), cancellable = cancellable })
    end,
    ["a queued step"] = function(cancellable)
      actor.step("charge", function() post "charge" end, { limit = slow_limit(), cancellable = cancellable })
    end,
  }

  for what, wait in pairs(WAITS) do
    for _, case in ipairs {
      { before = "nothing", expected = "cancelled" },
      { before = "a GET", crashes = true, expected = "cancelled" },
      { before = "an effect", expected = "charge done" },
      { before = "an effect", cancellable = true, crashes = true, expected = "cancelled" },
    } do
      it(("of %s after %s gives %q"):format(what, case.before, case.expected), function()
        local is_down = true
        local w <close> = workshop.new({ work = function()
          BEFORE[case.before]()
          local ok, err = pcall(wait, case.cancellable)
          if not ok then process.sleep(30000) end -- is replayed, and must not be interrupted again
          post(ok and "done" or err.code, { cancellable = not ok })
        end }, function(request) return { unsent = is_down and request.body == "charge" } end)
        w.node:run(function() http.request { url = URL, limit = slow_limit() } end)
        w:start("a", "work")
        w:sleep(5000)
        if case.crashes then w:restart "kill" end
        w:cancel "a"
        w:sleep(5000)
        is_down = false
        w:restart "kill"
        w:sleep(120000)
        assert.same({ case.expected, "" }, { w:bodies(), w:tasks() })
      end)
    end
  end

  for what, send in pairs {
    request = function(body, cancellable) post(body, { cancellable = cancellable }) end,
    step = function(body, cancellable) actor.step("send", function() post(body) end, { cancellable = cancellable }) end,
  } do
    it(("lets a %s end, and stops the next one only if that is cancellable"):format(what), function()
      local w <close> = workshop.new({ work = function()
        send("1", true)
        send("2", false)
        send("3", true)
      end }, function() return { delay = 2000 } end)
      w:start("a", "work")
      w:sleep(1000)
      w:cancel "a"
      w:sleep(30000)
      assert.same({ "1 2", "" }, { w:bodies(), w:tasks() })
    end)
  end

  for what, wait in pairs(WAITS) do
    it(("takes %s that has begun before a crash for sent"):format(what), function()
      local w <close> = workshop.new({ work = function() wait(true) end }, function(_, n)
        if what == "an unsent request" and n % 2 == 1 then return { unsent = true } end
        return { delay = 10000 }
      end)
      w:start("a", "work")
      w:sleep(3000)
      w:cancel "a"
      w:sleep(1000)
      w:restart "kill"
      w:sleep(60000)
      assert.same({ "charge charge", "" }, { w:bodies(), w:tasks() })
    end)
  end

  -- An owner or a map that continues from an older state still has the start in its outbox.
  it("also reaches the run that a repeated start begins", function()
    local w <close> = workshop.new({ work = function()
      post "begun"
      process.sleep(86400000)
    end }, function() return {} end)
    w.node:run(function()
      local jobs, once = require "phub.app.actor.tasks.jobs", require "phub.app.once"
      local start, cancel = jobs.start, once.cancel
      function jobs.start(id, job)
        start(id, job)
        function once.cancel(...)
          start(id, job)
          return cancel(...)
        end
      end
    end)
    w:start("a", "work")
    w:sleep(5000)
    w:cancel "a"
    w:sleep(60000)
    assert.equal("begun begun", w:bodies())
    assert.same({}, w.node:run(function()
      local ids = {}
      for id in pairs(require "phub".process_list "actors") do ids[#ids + 1] = id:match "^_task.*" end
      return ids
    end))
  end)

  it("does not end the retries of a request that was sent", function()
    local w <close> = workshop.new({ work = function() WAITS["an unsent request"](true) end },
      function(_, n) return { status = n == 1 and 503 or 200, unsent = n > 1 and n < 9 } end)
    w:start("a", "work")
    w:sleep(1000)
    w:cancel "a"
    w:sleep(60000)
    assert.equal("charge charge", w:bodies())
  end)

  it("ends a cancellable request that is still connecting", function()
    local w <close> = workshop.new({ work = function() post("a", { cancellable = true }) end },
      function() return { unsent = true, delay = 25000 } end)
    w:start("a", "work")
    w:sleep(1000)
    w:cancel "a"
    w:sleep(10000)
    assert.equal("", w:tasks())
  end)

  for body, remains in pairs { unsent = false, sent = true } do
    it(("%s a suspended task with a GET and one %s POST"):format(remains and "keeps" or "ends", body), function()
      local w <close> = workshop.new({ work = function()
        http.request { url = URL }
        post(body)
        error "a bug"
      end }, function(request) return { unsent = request.body == "unsent" } end)
      w:start("a", "work")
      w:sleep(5000)
      assert.matches("is suspended", w:tasks())
      w:cancel "a"
      w:sleep(60000)
      assert.equal(remains, w:tasks() ~= "")
    end)
  end

  it("that a task ignores is a problem until the task is abandoned", function()
    local w <close> = workshop.new { work = function(worker)
      pcall(process.sleep, 60000)
      while not pcall(worker.note, worker, 1) do process.sleep(5000) end
    end }
    local function problem() return w.node:run(function() return require "phub.inspect.problems".here {}[1] end) end
    w:start("a", "work")
    w:cancel "a"
    w:sleep(2000)
    assert.is_nil(problem())
    w:sleep(60000)
    assert.equal(1, select(2, w.cluster:log():gsub("keeps calling its owner", "")))
    w:restart "kill"
    w:sleep(2000)
    assert.equal("ignored_cancel", problem().kind)
    assert(w.node:run(function(id) return require "phub.app.operator.stuck".abandon("actors", id) end, problem().child))
    w:sleep(30000)
    assert.same({ "" }, { w:tasks(), problem() })
  end)
end)

describe("a pause of retry_for", function()
  local function busy() return { status = 429, headers = { ["Retry-After"] = 100 } } end
  local CODE = { work = function() actor "worker" "log":note(post("a", { retry_for = 250000 }).status) end }

  for method, longest_stop in pairs { start = 1000, perform = 11000 } do
    for _, how in ipairs { "stop", "kill" } do
      it(("keeps its key, due time and deadline through a %s, after %s"):format(how, method), function()
        local w <close> = workshop.new(CODE, busy)
        w.node:run(function()
          local worker = actor "worker"("a", { cast = true })
          worker[method](worker, "work")
        end)
        w:sleep(130000)
        assert.is_true(w:restart(how) < longest_stop)
        w:sleep(600000)
        assert.same({ "a a a", { 429 } }, { w:bodies(), w:call("log", "read") })
        assert.near(100000, w.requests[3].at - w.requests[2].at, 100)
        assert.equal(w.requests[1].headers["idempotency-key"], w.requests[3].headers["idempotency-key"])
      end)
    end
  end

  it("shows in phub why, and a stop waits for the attempt after it", function()
    local w <close> = workshop.new(CODE, function(_, n) return n == 1 and busy() or { delay = 20000 } end)
    w:start("a", "work")
    w:sleep(50500)
    assert.matches("repeats its request in 49%.%d s", w:tasks())
    w:sleep(51000)
    w:restart "stop"
    w:sleep(60000)
    assert.same({ "a a", { 200 } }, { w:bodies(), w:call("log", "read") })
  end)
end)
