-- Which answer and which Idempotency-Key a request gets in a replay.
-- quick: durable requests
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local http = require "phub.http"
local process = require "phub.process"
local stage = require "spec.app.support.stage"

local function post(path, body, step)
  return http.request { url = "https://bank.test/" .. path, body = body, step = step }
end

-- A bank that lists its requests. By default it answers with the path, after 2 s for "slow" and "charges".
local function start(scripts, answer)
  local seen = {}
  return stage.new(scripts, { http = function(request)
    local path = request.url:match "%.test/(.*)"
    seen[#seen + 1] = { path = path, body = request.body, key = request.headers["idempotency-key"] }
    return answer and answer(#seen) or { body = path, delay = (path == "slow" or path == "charges") and 2000 or 0 }
  end }), seen
end

after_each(folders.remove)

describe("a replayed request", function()
  for part, changed in pairs { URL = { "hunter3", "hunter2" }, body = { "hunter2", "hunter3" } } do
    it("with another " .. part .. " suspends the actor, and the message has both lines and no secret", function()
      local scripts = { pay = function()
        post("hunter2", "hunter2")
        post "slow"
      end }
      local s <close>, seen = start(scripts)
      s:begin "pay"
      function scripts.pay() post(table.unpack(changed)) end
      s:crash()
      assert.equal(2, #seen)
      local request = "the request POST bank.test at [^ ]*requests_spec.lua:%d+"
      assert.matches(("was %s, and now is %s, with another %s"):format(request, request, part), s.cluster:log())
      assert.equal(0, s:count "hunter")
    end)
  end

  it("may have other headers", function()
    local s <close>, seen = start { pay = function(self)
      self.got = http.request { url = "https://bank.test/slow", headers = { Nonce = tostring(process.now()) } }.body
    end }
    s:begin "pay"
    s:crash()
    assert.same({ "slow", seen[1], 2 }, { s:state().got, seen[2], #seen })
  end)

  it("with a name may vary, and keeps its answer and its key", function()
    local s <close>, seen = start { pay = function(self)
      self.got = post("first" .. process.now(), "", "login").body
      post("slow", tostring(process.now()), "charge")
    end }
    s:begin "pay"
    s:crash()
    assert.same({ seen[1].path, seen[2].key, 3 }, { s:state().got, seen[3].key, #seen })
    assert.not_equal(seen[2].body, seen[3].body)
  end)

  it("does not take the entry of another name, or of a step", function()
    for _, other in ipairs { function() post("slow", "", "refund") end, function() actor.step("charge", print) end } do
      local scripts = { pay = function() post("slow", "", "charge") end }
      local s <close>, seen = start(scripts)
      s:begin "pay"
      scripts.pay = other
      s:crash()
      assert.same({ 1, 1 }, { #seen, s:count "the replay differs" })
    end
  end)

  describe("that a fix has named", function()
    local UNSENT, LATE = { unsent = true }, { delay = 100000 }
    local function fix(body, answers)
      local scripts = { pay = function() assert(post("charges", "old")) end }
      local is_fixed = false
      local s <close>, seen = start(scripts, function(n) return not is_fixed and answers[math.min(n, #answers)] end)
      s:begin "pay"
      s.cluster:sleep(40500)
      function scripts.pay(self) self.got = post("charges", body, "charge").body end
      is_fixed = true
      s:crash()
      return (s:state() or {}).got, seen
    end

    it("takes the unnamed entry if the digest agrees", function()
      local got, seen = fix("old", { LATE })
      assert.same({ "charges", seen[1].key }, { got, seen[#seen].key })
    end)

    for what, case in pairs {
      ["another query"] = { is_taken = true, url = "https://bank.test/a?key=new" },
      ["a password"] = { is_taken = true, url = "https://ann:new@bank.test/a" },
      ["another path"] = { url = "https://bank.test/b?key=old" },
      ["another host"] = { url = "https://shop.test/a?key=old" },
      ["another method"] = { url = "https://bank.test/a?key=old", method = "PUT" },
    } do
      it(("%s a sent entry with %s"):format(case.is_taken and "takes" or "does not take", what), function()
        local scripts = { pay = function()
          post("a?key=old", "x")
          process.sleep(2000)
        end }
        local s <close>, seen = start(scripts)
        s:begin "pay"
        function scripts.pay(self)
          self.got = http.request { url = case.url, method = case.method, body = "x", step = "charge" }.body
          process.sleep(2000)
        end
        s:crash()
        assert.same({ 1, case.is_taken and "a?key=old" }, { #seen, (s:state() or {}).got })
      end)
    end

    it("takes it if nothing was sent", function() assert.equal("charges", (fix("new", { UNSENT }))) end)

    it("does not take it if any attempt may have been sent", function()
      for _, answers in ipairs { { LATE }, { LATE, UNSENT }, { UNSENT, UNSENT, UNSENT, UNSENT, UNSENT, LATE } } do
        local got, seen = fix("new", answers)
        assert.same({ nil, "old" }, { got, seen[#seen].body })
      end
    end)
  end)
end)

describe("a request inside a step", function()
  it("keeps its key when a cache has lost the token", function()
    local token
    local function charge(self)
      self.receipt = actor.step("charge", function()
        token = token or post("token", "").body
        return post("charges", "30").body
      end)
    end
    local s <close>, seen = start { charge = charge }
    s:call("other", "charge")
    s:begin "charge"
    s:crash()
    assert.same({ "charges", "token", "charges" }, { seen[3].path, seen[4].path, seen[5].path })
    assert.equal(seen[3].key, seen[5].key)
    assert.not_equal(seen[2].key, seen[3].key)
    assert.not_equal(seen[3].key, seen[4].key)
  end)

  it("gets a new key only after an identical one was answered below 500", function()
    local statuses = { 500, 503, 404, 200, 200, 200, 200 }
    local s <close>, seen = start({ pay = function()
      actor.step("first", function()
        for _ = 1, 4 do post("a", "") end
        post("a", "other")
        http.request { url = "https://bank.test/a", body = "", headers = { ["Idempotency-Key"] = "own" } }
      end)
      actor.step("second", function() post("a", "") end)
    end }, function(n) return { status = statuses[n] } end)
    s:call("p", "pay")
    local firsts, pattern = {}, {}
    for n, request in ipairs(seen) do
      firsts[request.key] = firsts[request.key] or n
      pattern[n] = firsts[request.key]
    end
    assert.same({ { 1, 1, 1, 4, 5, 6, 7 }, "own" }, { pattern, seen[6].key })
  end)

  it("keeps its key while it varies, if it has a name", function()
    local s <close>, seen = start { pay = function()
      actor.step("pay", function() post("slow", tostring(process.now()), "charge") end)
    end }
    s:begin "pay"
    s:crash()
    assert.equal(seen[1].key, seen[2].key)
    assert.not_equal(seen[1].body, seen[2].body)
  end)
end)

describe("a POST without a key", function()
  local function send_all(name)
    http.request { url = "https://bank.test/get" }
    http.request { url = "https://bank.test/keyed", body = "", headers = { ["Idempotency-Key"] = "k" } }
    local _, err = http.request { url = "https://bank.test/bare", body = "" }
    if err then require "phub.core".log("warn", name .. " gets " .. err.code) end
  end

  it("is refused and logged in a process that a method has spawned, directly or not", function()
    local s <close>, seen = start { notify = function()
      process.spawn(function()
        send_all "child"
        process.spawn(send_all, "grandchild")
      end)
    end }
    s.node:run(function() process.spawn(post, "outside", "") end)
    s:begin "notify"
    assert.same({ 5, 1 }, { #seen, s:count "The request was not sent" })
    assert.same({ 1, 1 }, { s:count ": child gets invalid_option", s:count "grandchild gets invalid_option" })
  end)

  it("is sent with one warning if a step has spawned the process", function()
    local s <close>, seen = start { notify = function()
      process.spawn(function() end)
      actor.step("notify", function() process.spawn(send_all, "child") end)
    end }
    for _ = 1, 2 do s:begin "notify" end
    assert.same({ 6, 1 }, { #seen, s:count "has no Idempotency-Key" })
  end)
end)

describe("a coroutine that is left waiting suspends its method with a clear error, and breaks no invariant:", function()
  local function in_background(fn, ...) coroutine.wrap(fn)(...) end

  for name, script in pairs {
    ["before its request is sent"] = function() in_background(post, "slow") end,
    ["beside another request"] = function()
      in_background(post, "slow")
      post "charges"
    end,
    ["during its request"] = function()
      in_background(post, "slow")
      process.sleep(1500)
    end,
    ["during its call"] = function() in_background(function() actor "wallet" "ann":deposit(1) end) end,
  } do
    it(name, function()
      local s <close> = start { script = script }
      local _, err = s:call("p", "script")
      assert.is_true(err.suspended)
      assert.matches("one after the other", tostring(err))
      s.cluster:sleep(10000)
      assert.equal(0, s:count "a run cannot go")
    end)
  end
end)
