-- What a caller gets for `false` and a second result, and what an idempotency key keeps for how long.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local process = require "phub.process"
local stage = require "spec.app.support.stage"
local testing = require "phub.testing"

local MINUTE, DAY = 60000, 86400000
local Wallet = actor "wallet"

local function app(text)
  local path = folders.new() .. "/app.lua"
  folders.write(path, 'local actor = require "phub.actor"\n' .. text)
  return path
end

after_each(folders.remove)

describe("false with a second result", function()
  local function leak() error("the password is sesame", 0) end

  local CASES = {
    ["a text"] = { function() return false, "Not enough money", { missing = 7 } end, "Not enough money",
      { missing = 7 } },
    ["a text after another error was caught"] = { function() return pcall(leak), "closed at 10:30: sorry" end,
      "closed at 10:30: sorry" },
    ["a caught refusal"] = { function() return pcall(_G.assert, Wallet "ann":charge(1)) end, "no_funds" },
    ["the results of pcall"] = { function() return pcall(leak) end, "failed" },
    ["the results of xpcall"] = { function() return xpcall(leak, string.upper) end, "failed" },
    ["the results of a coroutine"] = { function() return coroutine.resume(coroutine.create(leak)) end, "failed" },
    ["a caught table"] = { function() return pcall(error, { "sesame" }) end, "failed" },
    ["the text of a caught phub error"] = { function()
      local _, err = pcall(error, require "phub.core".error("sql", "the password sesame is wrong"))
      return false, "cannot log in: " .. tostring(err)
    end, "failed" },
    ["the text of a caught object"] = { function()
      local _, err = pcall(error, setmetatable({}, { __tostring = function() return "open sesame" end }))
      return false, tostring(err)
    end, "failed" },
    ["a text around an error that was caught before others"] = { function()
      local _, err = pcall(leak)
      process.sleep(10)
      pcall(error, "another error")
      return false, "cannot log in: " .. err
    end, "failed" },
  }
  for name, case in pairs(CASES) do
    it("is a refusal for " .. name, function()
      local s <close> = stage.new { script = case[1] }
      local result, err = s:call("p", "script")
      assert.same({ nil, "refused", case[2] }, { result, err.code, err.reason })
      if case[2] ~= "no_funds" then assert.same(case[3], err.details) end
      assert.equal(case[2] == "failed", s.cluster:log():lower():find "sesame" ~= nil)
    end)
  end

  it("is a result if that is no text and no error", function()
    local s <close> = stage.new { script = function(_, second) return false, second end }
    for _, second in ipairs { 0, {}, false } do assert.same({ false }, { s:call("p", "script", second) }) end
  end)

  for name, log_in in pairs {
    returned = function() return actor.step("log in", function() return pcall(leak) end) end,
    ["kept in a local"] = function()
      local ok, err
      actor.step("log in", function() ok, err = pcall(leak) end)
      return ok, err
    end,
  } do
    it("hides an error that a step has caught and " .. name .. ", also after a crash", function()
      local s <close> = stage.new { script = function()
        local ok, err = log_in()
        process.sleep(5000)
        return ok, err
      end }
      local function call() return select(2, actor "puppet"("p", { key = "k", timeout = 1000 }):act "script") end
      assert.equal("timeout", s.node:run(call).code)
      s:crash()
      assert.equal("failed", s.node:run(call).reason)
    end)
  end

  it("refuses in readers and helpers too, and ends no wait", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = app [[
      local Door = actor("door", { reads = { "is_open", "probe", "get" } })
      function Door:is_open() return self.open or false, "locked" end
      function Door:probe() return pcall(error, "sesame", 0) end
      function Door:get() return self.visitor end
      function Door:enter() self.visitor = "early" assert(self:is_open()) end
      function Door:knock() actor.task "wait" end
      function Door:unlock() self.open = true end
      function Door:visit(result) self.visitor = result end
      function Door.tasks.wait(door) assert(door:visit(tostring(actor.wait(math.huge, "is_open")))) end ]] }
    local function call(method)
      return cluster[1]:run(function()
        local door = actor "door"(1)
        local result, err = door[method](door)
        return err and err.reason or result
      end)
    end
    assert.same({ "locked", "failed", "locked", true }, { call "is_open", call "probe", call "enter", call "knock" })
    cluster:sleep(MINUTE)
    assert.is_nil(call "get")
    call "unlock"
    cluster:sleep(MINUTE)
    assert.equal("true", call "get")
  end)
end)

describe("an idempotency key", function()
  local TILL = [[
    local Till = actor("till", { state = { sum = 0 }, public = { add = "" }, allow = function() return true end })
    function Till:open() self.is_open = true end
    function Till:add(how)
      if how == "raises" and not self.is_open then error "closed" end
      if how == "refuses" and not self.is_open then return nil, "closed" end
      if how == "asserts" then assert(self:add "refuses") return self.sum end
      self.sum = self.sum + 1
      return self.sum
    end ]]

  it("keeps an error without an effect for a minute, and a refusal for its lifetime", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = app(TILL) }
    local function add_all()
      return cluster[1]:run(function()
        local outcomes = {}
        for i, how in ipairs { "refuses", "raises", "asserts" } do
          local result, err = actor "till"(1, { key = how, timeout = math.huge }):add(how)
          outcomes[i] = result or err.code
        end
        return outcomes
      end)
    end
    assert.same({ "refused", "exit", "refused" }, add_all())
    cluster[1]:run(function() actor "till"(1):open() end)
    cluster:sleep(MINUTE - 1000)
    assert.same({ "refused", "exit", "refused" }, add_all())
    for _, ms in ipairs { MINUTE, DAY / 2 } do
      cluster:sleep(ms)
      assert.same({ "refused", 1, "refused" }, add_all())
    end
  end)

  it("lasts as long as a backend asks, and a user cannot ask for more than a day", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = app(TILL) }
    local function add(seconds, user)
      local reply = cluster[1]:request { method = "POST", path = "/till/1/add", user = user, backend = not user or nil,
        headers = { ["Idempotency-Key"] = "k", ["Phub-Key-Lifetime"] = seconds } }
      return reply.status == 200 and reply.json or reply.status
    end
    assert.same({ 400, 400, 1, 2 }, { add("86401", "ann"), add(("9"):rep(18)), add("86400", "ann"), add "259200" })
    cluster:sleep(3 * DAY - MINUTE)
    assert.equal(2, add "259200")
    cluster:sleep(DAY)
    assert.equal(3, add "259200")
  end)
end)
