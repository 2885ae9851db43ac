-- actor.limit on simulated nodes. limits_model_spec.lua adds random faults, and cancels_spec.lua cancels.
-- quick: limiters
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local http = require "phub.http"
local phub = require "phub"
local process = require "phub.process"
local workshop = require "spec.app.support.workshop"

local function post(numbers, body, key)
  local limit = actor.limit("mail", numbers)
  return http.request { url = "https://mail.test/", body = body, retry_for = 600000, limit = limit(key or "") }
end

local CODE = {}
function CODE.send(_, ...) return post(...).status end
function CODE.batch(_, numbers, count)
  local items = {}
  for i = 1, count do items[i] = numbers end
  actor.map("send", items, { limit = count })
end

local function spawn_posts(numbers, count, key)
  for i = 1, count do process.spawn(post, numbers, key .. i, key) end
end

after_each(folders.remove)

describe("a limit", function()
  it("holds the rate of three nodes, and uses it up", function()
    local w <close> = workshop.new(CODE, nil, { nodes = 3 })
    w:start("a", "batch", { rate = 600, per = 60000 }, 40)
    w:sleep(6000)
    assert.equal(40, #w.requests)
    assert.near(10, workshop.highest_rate(w.requests), 1)
  end)

  it("reaches a rate above that of the timers", function()
    local w <close> = workshop.new(CODE)
    w.node:run(spawn_posts, { rate = 2500 }, 500, "a")
    w:sleep(3000)
    assert.near(200, w.requests[500].at - w.requests[1].at, 10)
  end)

  it("holds the concurrency of requests and steps through a rolling restart", function()
    local w <close> = workshop.new({ batch = CODE.batch, send = function(_, numbers)
      if math.random(2) == 1 then return post(numbers, "request").status end
      actor.step("send", function() http.request { url = "https://mail.test/" } end,
        { limit = actor.limit("mail", numbers) })
    end }, function() return { delay = 4000 } end, { nodes = 3 })
    w:start("a", "batch", { concurrent = 3 }, 30)
    for _, node in ipairs(w.cluster) do
      w:sleep(3000)
      node:stop()
      node:start()
    end
    w:sleep(40000)
    assert.same({ 30, 3 }, { #w.requests, workshop.most_concurrent(w.requests) })
    assert.is_nil(w.cluster:log():match "[^\n]* warn: [^\n]*")
  end)

  it("sends no burst after a stall of any node", function()
    local w <close> = workshop.new(CODE, nil, { nodes = 3 })
    w:start("a", "batch", { rate = 10 }, 100)
    for _, node in ipairs(w.cluster) do node:run(spawn_posts, { rate = 10 }, 20, "plain") end
    for _, node in ipairs(w.cluster) do
      w:sleep(3000)
      node:pause()
      w:sleep(3000)
      node:resume()
    end
    w:sleep(20000)
    assert.equal(160, #w.requests)
    assert.near(10, workshop.highest_rate(w.requests), 3)
  end)

  for kind, numbers in pairs { rate = { rate = 3 }, concurrency = { concurrent = 1 } } do
    it(("with a %s grants nothing for a second after a stall of its limiter"):format(kind), function()
      local w <close> = workshop.new(CODE, function() return { delay = 1000 } end)
      w.node:run(spawn_posts, numbers, 8, "a")
      w:sleep(1500)
      w.node:pause()
      w:sleep(2000)
      local before, resumed_at = #w.requests, w.cluster:now()
      w.node:resume()
      w:sleep(10000)
      assert.equal(8, #w.requests)
      assert.near(1000, w.requests[before + 1].at - resumed_at, 100)
    end)
  end

  it("makes progress although its limiter keeps stalling", function()
    local w <close> = workshop.new(CODE)
    w.node:run(spawn_posts, { rate = 3 }, 3, "a")
    for _ = 1, 10 do
      w:sleep(100)
      w.node:pause()
      w:sleep(3000)
      w.node:resume()
    end
    assert.equal(3, #w.requests)
  end)

  it("keeps the permit of a crashed node until the request's timeout", function()
    local w <close> = workshop.new(CODE, function() return { delay = 20000 } end, { nodes = 3 })
    w.node:run(post, { concurrent = 1 }, "first")
    local home = tonumber(w.node:run(function() return phub.get_pid("actors", "_limit:mail").node:match "%d+" end))
    local other = w.cluster[home % 3 + 1]
    other:run(spawn_posts, { concurrent = 1 }, 1, "lost")
    w:sleep(1000)
    other:kill()
    w.cluster[home]:run(post, { concurrent = 1 }, "next")
    assert.near(30000, w.requests[3].at - w.requests[2].at, 500)
  end)

  it("lets keys take turns, and retries go first within their key", function()
    local w <close> = workshop.new(CODE, function(_, n) return { status = n == 1 and 503 or 200 } end)
    w.node:run(spawn_posts, { rate = 1 }, 4, "a")
    w.node:run(spawn_posts, { rate = 1 }, 2, "b")
    w:sleep(10000)
    assert.equal("a1 b1 a1 b2 a2 a3 a4", w:bodies())
  end)

  local function answer_by_key(request) return { delay = request.body:find "^slow" and 20000 or 50 } end

  for slow_keys = 1, 3 do
    it(("leaves a quick key its share beside %d with slow requests"):format(slow_keys), function()
      local w <close> = workshop.new(CODE, answer_by_key)
      for n = 1, slow_keys do w.node:run(spawn_posts, { concurrent = 4 }, 12, "slow" .. n) end
      w:sleep(5000)
      w.node:run(spawn_posts, { concurrent = 4 }, 30, "quick")
      w:sleep(25000)
      assert.matches("quick30", w:bodies())
      assert.same({ 38, 4 }, { #w.requests, workshop.most_concurrent(w.requests) })
    end)
  end

  local function spawn_sequence(numbers, count)
    process.spawn(function()
      for i = 1, count do
        post(numbers, "quick" .. i, "quick")
        process.sleep(200)
      end
    end)
  end

  for _, case in ipairs { { 4, 1 }, { 2, 2 }, { 1, 1 } } do
    local numbers, slow_keys = { concurrent = case[1] }, case[2]
    it(("lets a key send one by one with %d permits and %d slow keys"):format(case[1], slow_keys), function()
      local w <close> = workshop.new(CODE, answer_by_key)
      for n = 1, slow_keys do w.node:run(spawn_posts, numbers, 30, "slow" .. n) end
      w:sleep(5000)
      w.node:run(spawn_sequence, numbers, 30)
      w:sleep(50000)
      assert.matches("quick30 slow", w:bodies())
      assert.equal(numbers.concurrent, workshop.most_concurrent(w.requests))
    end)
  end

  it("lets no quick key starve a slow one", function()
    local w <close> = workshop.new(CODE, answer_by_key)
    w.node:run(spawn_posts, { concurrent = 1 }, 3, "slow")
    w.node:run(spawn_sequence, { concurrent = 1 }, 1000)
    w:sleep(90000)
    assert.matches("slow3", w:bodies())
  end)

  it("leaves a key with slow requests its turns while only the rate is used up", function()
    local w <close> = workshop.new(CODE, answer_by_key)
    for _, key in ipairs { "slow", "quick" } do w.node:run(spawn_posts, { rate = 1, concurrent = 6 }, 3, key) end
    w:sleep(10000)
    assert.equal("slow1 quick1 slow2 quick2 slow3 quick3", w:bodies())
  end)

  for status, bodies in pairs { [429] = "a", [503] = "a b" } do
    it(("has granted %q during the Retry-After of a %d"):format(bodies, status), function()
      local w <close> = workshop.new(CODE, function(_, n)
        return n == 1 and { status = status, headers = { ["Retry-After"] = 60 } }
      end)
      for _, name in ipairs { "a", "b" } do w:start(name, "send", { concurrent = 1 }, name, name) end
      w:sleep(59000)
      assert.equal(bodies, w:bodies())
      w:sleep(5000)
      assert.equal(3, #w.requests)
    end)
  end

  it("gets its permit back from a step that raises, and from a killed process", function()
    local w <close> = workshop.new({ send = CODE.send, fail = function()
      actor.step("send", function() error "a bug" end, { limit = actor.limit("mail", { concurrent = 1 }) })
    end }, function(request) return { delay = request.body == "killed" and 20000 or 0 } end)
    w:start("a", "fail")
    w.node:run(function()
      local pid = process.spawn(post, { concurrent = 1 }, "killed")
      process.sleep(2000)
      process.kill(pid, "kill")
    end)
    w:start("b", "send", { concurrent = 1 }, "b")
    w:sleep(1000)
    assert.equal("killed b", w:bodies())
  end)

  it("delays no stop, shows its waits, and takes new numbers from a deploy", function()
    local numbers = { rate = 1, per = 3600000 }
    local w <close> = workshop.new { send = function()
      for i = 1, 2 do post(numbers, actor.name() .. i) end
    end }
    w:start("a", "send")
    w:sleep(21500)
    assert.matches("has waited 20%.%d s for the limit mail", w:tasks())
    local metrics = w.node:run(function() return require "phub.inspect.prometheus".text() end)
    assert.matches('\nphub_limit_waiting_requests{limit="mail"} 1\n', metrics)
    assert.matches('\nphub_limit_longest_wait_seconds{limit="mail"} 20%.', metrics)
    numbers.per = 10000
    assert.is_true(w:restart "stop" < 1000)
    w:sleep(5000)
    assert.equal("a1 a2", w:bodies(), "the recorded request has taken a permit")
    w:start("b", "send")
    w:sleep(20000)
    assert.equal("a1 a2 b1 b2", w:bodies())
  end)

  it("works in a method, and again after its unused limiter has ended", function()
    local w <close> = workshop.new(CODE)
    assert.equal(200, w:call("a", "perform", "send", { rate = 1 }))
    w:sleep(49 * 3600000)
    assert.is_nil((w.node:run(function() return phub.child_lookup("actors", "_limit:mail") end)))
    assert.equal(200, w:call("a", "perform", "send", { rate = 1 }))
  end)

  it("names mistakes", function()
    local w <close> = workshop.new { try = function()
      local Mail, texts = actor.limit("mail", { rate = 1 }), {}
      for wanted, call in pairs {
        ["give rate, concurrent"] = { actor.limit, "a", {} },
        ["needs a rate"] = { actor.limit, "a", { per = 5, concurrent = 1 } },
        ["option rate"] = { actor.limit, "a", { rate = 0 } },
        ["did you mean concurrent"] = { actor.limit, "a", { concurent = 1 } },
        ["other numbers"] = { actor.limit, "mail", { rate = 2 } },
        ["integer or string"] = { Mail },
        ["result of actor.limit"] = { actor.step, "s", print, { limit = "mail" } },
        ["has a permit of the limit mail"] = { actor.step, "s", function() post { rate = 1 } end, { limit = Mail } },
      } do
        texts[wanted] = tostring(select(2, pcall(table.unpack(call))))
      end
      texts.invalid_option = select(2, http.request { url = "https://mail.test/", limit = 5 }).code
      return texts
    end }
    for wanted, text in pairs(assert(w:call("a", "perform", "try"))) do assert.matches(wanted, text, 1, true) end
    assert.equal("not_alive", w.node:run(function()
      phub.stop "actors"
      return select(2, post { rate = 1 }).code
    end))
  end)
end)
