-- Streamed requests in methods, on simulated nodes: what is recorded, and what a replay passes to on_line.
-- quick: streams
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local http = require "phub.http"
local interruption = require "phub.internal.interruption"
local process = require "phub.process"
local stage = require "spec.app.support.stage"
local testing = require "phub.testing"

local URL = "https://model.test/"

local function stream(on_line, options)
  options = options or {}
  options.url, options.body, options.on_line = URL, "", on_line
  return http.request(options)
end

-- The n-th request gets the n-th answer, or the last one.
local function start(scripts, ...)
  local answers, keys = { ... }, {}
  return stage.new(scripts, { rehearse = true, http = function(request)
    keys[#keys + 1] = request.headers["idempotency-key"]
    return answers[math.min(#keys, #answers)]
  end }), keys
end

local function pause() actor.step("pause", function() process.sleep(5000) end) end

after_each(folders.remove)

describe("a stream in a method", function()
  it("is replayed with the same lines, time, random numbers and order of keys", function()
    local s <close>, keys = start({ talk = function(self)
      local began, seen = actor.now(), {}
      self.response = stream(function(line)
        local order = ""
        for key in pairs { z = 1, y = 1, x = 1, w = 1 } do order = order .. key end
        seen[#seen + 1], self.count = { line, actor.now() - began, order }, (self.count or 0) + 1
        self.sum = (self.sum or 0) + math.random(1 << 30)
      end)
      self.seen, self.took = seen, actor.now() - began
      actor "wallet"("w"):deposit(self.sum) -- a replay with another sum would be suspended
      pause()
    end }, { lines = { "\239\187\191a", "", "b\r\r" }, line_delay = 100 })
    s:begin "talk"
    s:crash()
    local state = s:state()
    assert.same({ { "a", 0, "wxyz" }, { "", 0, "wxyz" }, { "b\r", 0, "wxyz" } }, state.seen)
    assert.same({ 1, 3, "" }, { #keys, state.count, state.response.body })
    assert.is_true(state.took >= 200)
  end)

  it("is repeated with the same key after a crash, and leaves nothing of the first attempt", function()
    local s <close>, keys = start({ talk = function(self) stream(function(line) table.insert(self.log, line) end) end },
      { lines = { "x", "y", "z" }, line_delay = 800 }, { body = "a\nb" })
    s:begin "talk"
    s:crash()
    assert.same({ { "a", "b" }, { keys[1], keys[1] } }, { s:state().log, keys })
  end)

  it("is not repeated for a bug in on_line, whose corrected code gets all lines", function()
    local scripts = { talk = function() stream(function(line) assert(line == "a", "a bug") end) end }
    local s <close>, keys = start(scripts, { lines = { "a", "b", "c" }, line_delay = 100 })
    s:begin "talk"
    s.cluster:sleep(10000)
    assert.matches("is suspended[^\n]*a bug", s.cluster:log())
    function scripts.talk(self) self.status = stream(function(line) table.insert(self.log, line) end).status end
    s:crash()
    assert.same({ { log = { "a", "b", "c" }, status = 200 }, 1 }, { s:state(), #keys })
  end)

  for code, case in pairs {
    noconnection = { { lines = { "a", "b" }, broken = true }, {} },
    timeout = { { lines = { "a", "b", "c" }, line_delay = 100 }, { timeout = 150 } },
    too_large = { { lines = { "a", "b", "c" } }, { max_size = 5 } },
  } do
    it("records its lines when it ends with " .. code, function()
      local options = case[2]
      options.retry_for = 60000
      local s <close>, keys = start({ talk = function(self)
        self.code = select(2, stream(function(line) table.insert(self.log, line) end, options)).code
        pause()
      end }, { body = "half", broken = true }, case[1])
      s:begin "talk"
      s:crash()
      assert.same({ { log = { "a", "b" }, code = code }, 2 }, { s:state(), #keys })
    end)
  end

  it("refuses what would wait or leave the method in on_line", function()
    local s <close>, keys = start({ talk = function()
      local errors = {}
      stream(function()
        for _, act in ipairs {
          function() process.sleep(1) end, pause, function() stream(print) end,
          function() http.request { url = URL } end,
          function() actor "wallet"("w"):get() end, function() actor "wallet"("w", { cast = true }):get() end,
          function() process.spawn(print) end,
        } do errors[#errors + 1] = tostring(select(2, pcall(act))) end
      end)
      return errors
    end }, { lines = { "a" } })
    local errors = s:call("p", "talk")
    assert.same({ 7, 1 }, { #errors, #keys })
    for _, text in ipairs(errors) do assert.matches("on_line cannot", text) end
  end)

  it("is an ordinary request inside a step, where on_line may wait", function()
    local s <close> = start({ talk = function()
      return actor.step("talk", function()
        local text = ""
        stream(function(line) process.sleep(1) text = text .. line end)
        return text
      end)
    end }, { lines = { "a", "b" } })
    assert.equal("ab", s:call("p", "talk"))
  end)

  it("records its interruption, which spares a plain POST", function()
    local s <close>, keys = start({ talk = function(self)
      local run = core.once_instance(core.self()).run
      local function attempt(...) table.insert(self.log, tostring(select(2, pcall(...)))) end
      local first = interruption.new()
      run.interruption = first
      attempt(stream, function(line)
        table.insert(self.log, line)
        if line == "b" then first:trigger "first" end
      end)
      _G.assert(run.interruption == nil, "an interruption disarms the run, also in a replay")
      run.interruption = interruption.new()
      run.interruption:trigger "second"
      table.insert(self.log, http.request { url = URL, body = "" }.body)
      attempt(http.request, { url = URL })
      pause()
    end }, { lines = { "a", "b", "c" }, line_delay = 100 }, { body = "paid" })
    s:begin "talk"
    s:crash()
    assert.same({ { "a", "b", "first", "paid", "second" }, 2 }, { s:state().log, #keys })
  end)

  it("of 20 seconds is sent once during a rolling restart", function()
    local requests = 0
    local cluster <close> = testing.cluster { actors = "spec/app/support/talker.lua", http = function()
      requests = requests + 1
      return { lines = { "a", "b", "c" }, line_delay = 10000 }
    end }
    for round = 1, 3 do
      cluster[round % 3 + 1]:run(function()
        for i = 1, 9 do assert(actor "talker"("t" .. i, { cast = true }):ask(URL)) end
      end)
      cluster:sleep(1000)
      cluster[round]:stop()
      cluster[round]:start()
      cluster:sleep(30000)
    end
    for i = 1, 9 do
      assert.same({ "abc", "abc", "abc" }, cluster[1]:run(function() return actor "talker"("t" .. i):get().answers end))
    end
    assert.equal(27, requests)
  end)
end)
