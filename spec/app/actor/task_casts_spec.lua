-- A task's casts leave before it waits, once each, and a refusal still ends the task after them.
local actor = require "phub.actor"
local deployed_task = require "spec.app.support.deployed_task"

local MEMBERS = [[
  local Mail = actor("mail", {})
  function Mail.deliver(_, text) send(text) end
  function Mail.check() return nil, "no" end
  function Mail.linger() sleep(3 * MINUTE) end
  function Job.tasks.item() sleep(3 * MINUTE) end
  function Job.signal() end
  function _G.mail(text) Mail(1, { cast = true }):deliver(text) end
  _G.Mail, _G.Slow = Mail, actor.limit("slow", { rate = 1, per = 10 * MINUTE })
]]
local BESIDE_0_10 = [[
  require "phub.internal.release".expects_members_before = function(_, since) return since == 11 end
]]

local function begin(body, more)
  return deployed_task.begin(body, { members = MEMBERS .. (more or ""), reads = "signal" })
end

local function count_tasks(task)
  return task.cluster[1]:run(function() return #require "spec.app.support.hidden_actors".ids() end)
end

describe("a task's cast", function()
  for wait, code in pairs {
    ["a sleep"] = "sleep(3 * MINUTE)",
    ["brief sleeps"] = "for _ = 1, 1900 do sleep(99) end",
    ["a step"] = 'actor.step("long", function() sleep(3 * MINUTE) end)',
    ["a call to another actor"] = "Mail(2):linger()",
    ["actor.all"] = 'actor.all { { Mail(2), "linger" }, { Mail(3), "linger" } }',
    ["a map"] = 'actor.map("item", { 1 })',
    ["actor.wait"] = 'actor.wait(3 * MINUTE, "signal")',
  } do
    it("leaves before " .. wait .. ", and not again in a replay", function()
      local task <close> = begin(('mail "a" mail "b" %s mail "c"'):format(code))
      assert.equal("a@0 b@0", task:effects_at(1))
      task.cluster[1]:kill()
      task.cluster[1]:start()
      assert.matches("^a@0 b@0 c@%d$", task:effects_at(9))
      assert.is_nil(task.cluster:log():match "suspended")
    end)
  end

  it("leaves before the wait for a future.async", function()
    local task <close> = begin 'mail "a" require "phub.future".async(function() sleep(3 * MINUTE) end):await()'
    assert.equal("a@0", task:effects_at(1))
  end)

  it("waits for the end while a member runs 0.10.0, also after that member has gone", function()
    local BODY = 'mail "a" sleep(3 * MINUTE) sleep(MINUTE)'
    local task <close> = begin(BODY, BESIDE_0_10)
    task:deploy(1, BODY, MEMBERS)
    assert.equal("a@4", task:effects_at(5))
  end)

  it("leaves when the sleep resumes, if a deploy has added it", function()
    local task <close> = begin "sleep(3 * MINUTE)"
    task:deploy(1, 'mail "a" sleep(3 * MINUTE)', MEMBERS)
    assert.equal("a@1", task:effects_at(5))
  end)

  it("needs a marker to be removed once it has left", function()
    local task <close> = begin 'mail "a" sleep(3 * MINUTE)'
    task:deploy(1, 'sleep(3 * MINUTE) send "b"', MEMBERS)
    assert.equal("a@0", task:effects_at(5))
    assert.matches("suspended", task:complaint())
  end)

  it("is not repeated by the retries of a failure before it", function()
    local task <close> = begin 'send "late" mail "a" sleep(MINUTE) error "unlucky"'
    assert.equal("late@0 a@0", task:effects_at(5))
  end)

  it("stays in a method until the commit", function()
    local task <close> = begin("", 'function Job.slow() mail "a" sleep(2 * MINUTE) end')
    task.cluster[1]:run(function() actor "job"(1, { cast = true }):slow() end)
    assert.equal("a@2", task:effects_at(3))
  end)
end)

describe("a refusal after a task's cast", function()
  local REFUSAL = " assert(Mail(2):check())"

  it("ends the task, also in a replay, and drops only the casts that have not left", function()
    local BODY = 'mail "a" sleep(2 * MINUTE) local _, err = Mail(2):check() mail "b" error(err)'
    local task <close> = begin(BODY)
    task:deploy(1, BODY, MEMBERS)
    assert.equal("a@0", task:effects_at(5))
    assert.equal(0, count_tasks(task))
    assert.is_nil(task.cluster:log():match "suspended")
  end)

  it("does not lose a cast that has just left", function()
    local task <close> = begin('mail "a"' .. REFUSAL)
    assert.equal("a@0", task:effects_at(1))
    assert.equal(0, count_tasks(task))
  end)

  for what, code in pairs {
    ["a call to its target"] = "Mail(1):check()",
    ["actor.wait"] = 'actor.wait(1, "signal")',
  } do
    it("suspends the task if " .. what .. " has followed the cast, also after a replay", function()
      local BODY = 'mail "a" sleep(2 * MINUTE) ' .. code .. REFUSAL
      local task <close> = begin(BODY)
      task:deploy(1, BODY, MEMBERS)
      assert.equal("a@0", task:effects_at(5))
      assert.matches("refused", task:journal().error)
    end)
  end
end)

it("a cancel interrupts the wait for a permit after a cast", function()
  local task <close> = begin([[
    mail "a"
    http.request { url = "https://mail.test/", body = "limited", limit = Slow }
  ]], [[
    function Job:begin()
      http.request { url = "https://mail.test/", body = "first", limit = Slow }
      self.task = actor.task "run"
    end
  ]])
  assert.equal("first@0 a@0", task:effects_at(1))
  task:call "cancel"
  assert.equal("first@0 a@0", task:effects_at(15))
end)
