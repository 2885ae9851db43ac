-- A replay skips the function of a step, and repeats what that has changed in the state and in the method's locals.
local actor = require "phub.actor"
local core = require "phub.app.core"
local deployed_task = require "spec.app.support.deployed_task"
local folders = require "spec.support.folders"
local json = require "phub.json"
local process = require "phub.process"
local seed = require "spec.support.seed"
local stage = require "spec.app.support.stage"
local testing = require "phub.testing"

local Wallet = actor "wallet"

-- Runs the script with and without a crash. Returns the state, which must be the same, and the packed journal.
local function run_twice(script)
  local s <close> = stage.new { script = script, journal = function()
    return core.once_pack(core.once_instance(core.get_pid("actors", "puppet:p")).journal.entries, "journal")
  end }
  assert(s:call("q", "script"))
  s:begin "script"
  local journal = s:call("spy", "journal")
  s:crash()
  assert.same(s:state "q", s:state())
  return s:state(), journal
end

after_each(folders.remove)

describe("a replay repeats what a step has done to", function()
  local function in_tail_call(order) return actor.step("pay", function() order.receipt = 7 end) end
  local function traced(fn) return actor.step("traced", function(key) return fn(key) end, { read_only = true }) end
  local Basket = {}
  Basket.__index = Basket
  function Basket:add(item) self[#self + 1] = item end
  local function new_basket(item) return setmetatable({ item }, Basket) end

  for name, case in pairs {
    ["locals, also by failing"] = { function(self)
      local set, cleared, float, err = nil, true, 1, nil
      actor.step("set", function() set, cleared, float, err = false, nil, 1.0, core.error("busy", "later") end)
      local tries = 0
      for _ = 1, 2 do pcall(actor.step, "fail", function() tries = tries + 1 error "failed" end) end
      process.sleep(5000)
      self.seen = { set, tostring(cleared), math.type(float), tostring(err), tries }
    end, { false, "nil", "float", "busy: later", 2 } },
    ["a table that a helper has got"] = { function(self)
      local orders = { {} }
      in_tail_call(orders[1])
      process.sleep(5000)
      self.seen = orders
    end, { { receipt = 7 } } },
    ["the variables of other closures"] = { function(self)
      local function new_counter()
        local count = 0
        return { add = function() count = count + 1 return count end }
      end
      local counter, note = new_counter(), nil
      traced(function() note = counter.add() end)
      process.sleep(5000)
      self.seen = { note, counter.add() }
    end, { 1, 2 } },
    ["an object, and a choice among objects"] = { function(self)
      local basket, wallets, chosen = setmetatable({}, Basket), { Wallet "ann", Wallet "bob" }, nil
      actor.step("fill", function() basket:add "tea" chosen = wallets[2] end)
      process.sleep(5000)
      basket:add(chosen == wallets[2])
      self.seen = { table.unpack(basket) }
    end, { "tea", true } },
    ["a local that it has set to a new object"] = { function(self)
      local baskets
      actor.step("fill", function() baskets = { new_basket "tea", new_basket { "cake" } } end)
      process.sleep(5000)
      baskets[2]:add "milk"
      self.seen = { baskets[1][1], baskets[2][1][1], baskets[2][2], getmetatable(baskets[1]) == Basket }
    end, { "tea", "cake", "milk", true } },
    ["a table whose keys it has added, removed and changed"] = { function(self)
      local numbers = {}
      for i = 1, 100 do numbers["n" .. i] = i end
      actor.step("edit", function()
        for i = 1, 98 do numbers["n" .. i] = nil end
        for i = 1, 200 do numbers[i] = i end
        for i = 2, 200 do numbers[i] = nil end
        numbers.n99 = 99.5
      end)
      process.sleep(5000)
      self.seen = numbers
    end, { 1, n99 = 99.5, n100 = 100 } },
    ["a field that it has replaced by an equal table"] = { function(self)
      local old = self.log
      actor.step("rotate", function() self.log = {} end)
      process.sleep(5000)
      table.insert(old, "old")
      self.seen = { old, self.log }
    end, { { "old" }, {} } },
    ["JSON values"] = { function(self)
      local data
      actor.step("fetch", function() data = json.decode '{"a":{},"b":[],"c":[null,{"d":{}}]}' end)
      process.sleep(5000)
      self.seen = json.encode(data)
    end, '{"a":{},"b":[],"c":[null,{"d":{}}]}' },
  } do
    it(name, function() assert.same(case[2], run_twice(case[1]).seen) end)
  end
end)

describe("a journal has nothing of what a step has done to", function()
  local token, caches = nil, {}
  local function cache_of(tenant)
    caches[tenant] = caches[tenant] or {}
    return caches[tenant]
  end
  local function new_client()
    local secret
    return function() secret = secret or "sesame" end
  end

  it("the variables and tables of a module, also of later ones", function()
    local state, journal = run_twice(function(self)
      actor.step("first", function() end)
      local cache, receipt = cache_of(actor.name()), nil
      cache.log_in = cache.log_in or new_client()
      local log_in = cache.log_in
      actor.step("pay", function()
        token, cache.token, _G.TOKEN, receipt = token or "sesame", "sesame", "sesame", "receipt"
        log_in()
      end)
      process.sleep(5000)
      self.receipt = receipt
    end)
    assert.equal("receipt", state.receipt)
    assert.matches("receipt", journal)
    assert.not_matches("sesame", journal)
  end)

  it("a connection, which a later step opens again", function()
    local Connection = {}
    Connection.__index = Connection
    function Connection:send()
      if not self.is_open then self.handle, self.is_open = coroutine.create(print), true end
      return coroutine.status(self.handle) and 1
    end
    local state = run_twice(function(self)
      local connection, session, sent = setmetatable({}, Connection), nil, 0
      for _ = 1, 2 do
        actor.step("send", function()
          session = session or { name = "s", send = function() return 1 end }
          sent = sent + connection:send() + session.send()
        end)
        process.sleep(5000)
      end
      self.sent = sent
    end)
    assert.equal(4, state.sent)
  end)

  it("a local that is too large for it", function()
    local s <close> = stage.new { script = function(self)
      local scratch
      actor.step("upload", function()
        scratch = ("x"):rep(65 << 20)
        self.bytes = #scratch
      end)
      process.sleep(5000)
    end }
    s:begin "script"
    s:crash()
    assert.equal(65 << 20, s:state().bytes)
  end)
end)

describe("a step's local is set after a deploy that has", function()
  local BODY = [[local %s actor.step("pay", function() %s end) sleep(10 * MINUTE) send(%s)]]
  for name, case in pairs {
    ["renamed it"] = { BODY:format("n, proof = 1", "proof = n + 6", "proof"), "7@10" },
    ["added others"] = { BODY:format("m, n, receipt = 1, 1", "m = n receipt = n + 6", "receipt .. m"), "71@10" },
    ["removed it, and no other local gets its value"] = { BODY:format("n = 1", "return n", "n"), "1@10" },
  } do
    it(name, function()
      local task <close> = deployed_task.begin(BODY:format("n, receipt = 1", "receipt = n + 6", "receipt"))
      task:deploy(2, case[1])
      assert.equal(case[2], task:effects_at(20))
    end)
  end
end)

it("a step runs no Lua code for each table that it can reach", function()
  local s <close> = stage.new { script = function(self, length)
    local items, lines = {}, 0
    for i = 1, length do items[i], self.log[i] = { id = i }, { id = i } end
    local function count_lines()
      debug.sethook(function() lines = lines + 1 end, "l")
      actor.step("mark", function() items[1].marks = (items[1].marks or 0) + 1 end)
      debug.sethook()
    end
    for _ = 1, 2 do -- the first one searches the modules
      lines = 0
      count_lines()
    end
    return lines
  end }
  local few, many = s:call("few", "script", 10), s:call("many", "script", 2000)
  assert(few > 100 and many < few + 1000, few .. " " .. many)
end)

it("a stored patch is applied", function()
  local SAMPLES = "spec/app/samples/step-patches/"
  local cluster <close> = testing.cluster { nodes = 1, actors = SAMPLES .. "app.lua", from = SAMPLES .. "backup.phub" }
  cluster:sleep(61000)
  assert.same({ log = { "charged", "shipped" }, open = {}, basket = { "tea" }, receipt = '{"extras":{},"id":7}',
    is_paid = true }, cluster[1]:run(function() return actor "order"(1):get() end))
end)

it("a crash changes no graph of tables that steps and the method edit in turn (seed " .. seed .. ")", function()
  local METHODS = 40
  local s <close> = stage.new { script = function(self, number)
    local a, b, c = self.log, {}, nil
    local KEYS = { 1, 2, "x", "y", true }
    local function edit(draws)
      local function draw(n) return table.remove(draws) % n + 1 end
      local function some_table()
        local found = ({ self, a, b, c })[draw(4)] or b
        for _ = 2, draw(3) do
          local member = found[KEYS[draw(#KEYS)]]
          if type(member) == "table" then found = member end
        end
        return found
      end
      for _ = 1, 4 do
        local value = ({ draw(100), {}, { x = some_table(), { y = {} } }, some_table(), some_table() })[draw(6)]
        local target = draw(8)
        if target == 1 then a = type(value) == "table" and value or nil end
        if target == 2 then c = type(value) == "table" and value or nil end
        if target > 2 then some_table()[KEYS[draw(#KEYS)]] = value end
      end
    end
    for round = 1, 8 do
      local draws = {}
      for i = 1, 100 do draws[i] = core.fingerprint(("%d %d"):format(round, i), number) >> 1 end
      if round % 3 == 0 then edit(draws) else actor.step("edit", function() edit(draws) end) end
    end
    process.sleep(5000)
    local numbers, words = {}, {}
    local function describe(value)
      if type(value) ~= "table" or numbers[value] then return table.insert(words, numbers[value] or tostring(value)) end
      numbers[value] = "#" .. #words
      for _, key in ipairs(KEYS) do describe(rawget(value, key)) end
    end
    describe { self, a, x = b, y = c, [true] = self.log }
    for _, key in ipairs(KEYS) do self[key] = nil end
    self.log = table.concat(words, " ")
  end }
  local function begin_all(prefix)
    s.node:run(function()
      for i = 1, METHODS do actor "puppet"(prefix .. i, { cast = true }):act("script", seed + i) end
    end)
  end
  begin_all "q"
  s.cluster:sleep(10000)
  begin_all "p"
  s.cluster:sleep(1000)
  s:crash()
  for i = 1, METHODS do assert.equal(assert(s:state("q" .. i)).log, s:state("p" .. i).log) end
end)

it("a slow step does not hold what the step of another actor has reached", function()
  local s <close> = stage.new { script = function(_, is_slow)
    local own = {}
    if not is_slow then
      for i = 1, 100 do own[i] = {} end
      _G.reached = setmetatable({ own[100] }, { __mode = "v" })
    end
    actor.step("work", function() process.sleep(is_slow and 5000 or 0) return #own end)
  end }
  s.node:run(function()
    collectgarbage "stop"
    actor "puppet" "q":act("script", false)
    actor "puppet"("p", { cast = true }):act("script", true)
    process.sleep(1000)
    collectgarbage "restart"
    collectgarbage()
    collectgarbage()
  end)
  assert.is_true(s.node:run(function() return _G.reached[1] == nil end))
end)
