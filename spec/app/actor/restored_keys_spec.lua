-- Work that a restore repeats sends the idempotency keys that it has sent before, and no two requests share a key.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local simulated_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local MINUTE, HOUR = 60000, 3600000

local PROGRAM = [[
local actor, http, process = require "phub.actor", require "phub.http", require "phub.process"
local MINUTE = 60000
local function send(text, key)
  assert(http.request { url = "https://bank.test/", body = text, headers = { ["Idempotency-Key"] = key } })
end
local function charge(text)
  send(text .. " request")
  actor.step("inside", function() send(text .. " inside") end)
  actor.step("own", function(key) send(text .. " own", key) end)
end
local Till = actor("till", {})
function Till:charge(text) charge(text) end
local Plan = actor("plan", { state = { amount = 1, ticks = 0 } })
function Plan:charge(text) charge(text) end
function Plan:set(amount) self.amount = amount end
]]

local Site = {}
Site.__index = Site

function Site:__close(err) getmetatable(self.cluster).__close(self.cluster, err) end

local function start(code, options)
  local site = setmetatable({ sent = {}, file = folders.new() .. "/app.lua" }, Site)
  folders.write(site.file, PROGRAM .. code)
  options = options or {}
  options.nodes, options.actors, options.rehearse = options.nodes or 1, site.file, true
  function options.http(request)
    table.insert(site.sent, { text = request.body, key = request.headers["idempotency-key"] })
    return {}
  end
  site.cluster = testing.cluster(options)
  return site
end

function Site:call(method, ...)
  self.cluster[1]:run(function(...)
    local plan = actor "plan"(1)
    _G.assert(plan[method](plan, ...))
  end, ...)
end

function Site:back_up()
  local path = folders.new() .. "/backup.phub"
  assert.equal(0, (simulated_command.finish(simulated_command.start(self.cluster[1], { "backup", path }))))
  return path
end

--- The requests as sorted lines of "TEXT KEY". Their keys must differ.
function Site:requests()
  local lines, is_used = {}, {}
  for i, request in ipairs(self.sent) do
    assert.is_nil(is_used[request.key], request.text)
    is_used[request.key] = true
    lines[i] = request.text .. " " .. request.key
  end
  table.sort(lines)
  return lines
end

local function count_shared(a, b)
  local keys, count = {}, 0
  for _, line in ipairs(a) do keys[line:match "%S+$"] = true end
  for _, line in ipairs(b) do count = count + (keys[line:match "%S+$"] and 1 or 0) end
  return count
end

after_each(folders.remove)

describe("the keys of steps", function()
  local BILLING = [[
    function Plan:begin()
      actor.after(10 * MINUTE, "renew")
      for _, text in ipairs { "tie 1", "tie 2" } do actor.at(actor.now() + 20 * MINUTE, "charge", text) end
      actor.every(40 * MINUTE, "charge", "interval")
      actor.every({ cron = os.date("!%M %H * * *", os.time() + 1800) }, "charge", "cron")
      actor.task("work", "earlier task")
    end
    function Plan:renew()
      for _ = 1, 2 do
        charge "timer"
        assert(Till(1):charge "call")
        Till(2, { cast = true }):charge "cast"
      end
      actor.task("work", "later task")
    end
    function Plan.tasks.work(_, text)
      charge(text)
      process.sleep(10 * MINUTE)
      charge(text)
      actor.map("item", { text .. " item", text .. " item" })
    end
    function Plan.tasks.item(_, text) charge(text) end ]]

  it("are the same after a restore, for timers and tasks and all that they begin, and differ in another cluster",
    function()
      local path, before, after
      do
        local original <close> = start(BILLING, { nodes = 3 })
        original:call "begin"
        original.cluster:sleep(MINUTE)
        path = original:back_up()
        before, original.sent = original:requests(), {}
        original.cluster:deploy(original.file) -- moves the actors
        original.cluster:sleep(HOUR)
        after = original:requests()
      end
      assert.same({ 3, 3 * 17, 0 }, { #before, #after, count_shared(before, after) })
      do
        local restored <close> = start(BILLING, { from = path })
        restored.cluster:sleep(HOUR)
        assert.same(after, restored:requests())
      end
      local other <close> = start(BILLING, { seed = 2 })
      other:call "begin"
      other.cluster:sleep(HOUR)
      assert.equal(0, count_shared(after, other:requests()))
    end)

  it("differ after a restore for a request or a message with other contents", function()
    local CODE = [[
      function Plan:begin() actor.after(MINUTE, "renew") end
      function Plan:renew()
        send("request " .. self.amount)
        actor.step("inside", function() send("inside " .. self.amount) end)
        assert(Till(1):charge(tostring(self.amount)))
      end ]]
    local path, first
    do
      local original <close> = start(CODE)
      original:call "begin"
      path = original:back_up()
      original:call("set", 2)
      original.cluster:sleep(HOUR)
      first = original:requests()
    end
    local restored <close> = start(CODE, { from = path })
    restored.cluster:sleep(HOUR)
    assert.same({ 5, 0 }, { #restored:requests(), count_shared(first, restored:requests()) })
  end)

  it("differ for overdue timers that set each other within one millisecond", function()
    local site <close> = start([[
      function Plan:rally(side)
        self.ticks = self.ticks + 1
        if self.ticks < 20 then actor.at(0, "rally", not side) end
        Till(1, { cast = true }):charge "tick"
      end ]], { delays = { network = 0, sync = 0 } })
    site:call("rally", true)
    site.cluster:sleep(MINUTE)
    assert.equal(3 * 20, #site:requests())
  end)

  it("differ for timers that are set again at once, and for ticks that a clock repeats", function()
    local site <close> = start([[
      function Plan:begin()
        for _, name in ipairs { "a", "b" } do actor.after(1000, "again", name, 1) end
        actor.every(MINUTE, "tick")
      end
      function Plan:again(name, ms)
        self.ticks = self.ticks + 1
        if self.ticks < 20 then actor.after(self.ticks % 5 // 4, "again", name, ms) end
        self:tick()
      end
      function Plan:tick() Till(1, { cast = true }):charge "tick" end ]], { delays = { network = 0, sync = 0 } })
    site:call "begin"
    site.cluster:sleep(5 * MINUTE + 5000)
    site.cluster[1]:stop()
    site.cluster[1]:start()
    site.cluster:sleep(5000)
    site.cluster[1]:set_time(site.cluster[1]:run(function() return actor.now() end) - 4 * MINUTE)
    site.cluster:sleep(10 * MINUTE)
    assert.is_true(#site:requests() >= 3 * (21 + 10))
  end)
end)
