-- extra: runs whole examples
-- The rules of examples/agent, on simulated nodes. agent_page_spec.lua tests its page.
-- timeout: 400
local crypto = require "phub.crypto"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local json = require "phub.json"
local testing = require "phub.testing"
local stand_in = require "examples.agent.stand_in"

local MINUTE, HOUR = 60000, 3600000
local MIDNIGHT = 1700006400000 -- UTC; the bill is due two hours later
local STAFF = { sub = "sue", staff = true }
local FAILED, STOPPED = "The agent could not answer. Please try again.", "The answer was stopped."
local ENVIRONMENT = {
  PHUB_GATEWAY_SECRET = "the secret of the desk in these specs", STAFF_CODE = "code",
  MODEL_URL = "https://model.test/v1/chat/completions", MODEL_KEY = "model key", MODEL_NAME = "small",
  BANK_URL = "https://bank.test/refunds", BANK_KEY = "bank key", BANK_SECRET = "bank secret",
}

local function set_environment()
  local getenv = os.getenv
  rawset(os, "getenv", function(name) return ENVIRONMENT[name] or getenv(name) end)
end

-- What a real server demands: the key, and an answer to each tool call right after its message.
local function check_completion(request)
  assert.same({ "Bearer model key", "small", true, 3 },
    { request.headers.authorization, request.json.model, request.json.stream, #request.json.tools })
  local open = {}
  for _, message in ipairs(request.json.messages) do
    assert.equal(table.remove(open, 1), message.tool_call_id)
    assert.is_string(message.content)
    for _, call in ipairs(message.tool_calls or {}) do table.insert(open, call.id) end
  end
  assert.same({}, open)
end

local function chunk(delta, finish_reason)
  return "data: " .. json.encode { choices = { { delta = json.object(delta), finish_reason = finish_reason } } }
end

-- A model that makes these calls, each a name and the text of its arguments, and then says "Done."
local function calling(calls)
  return function(request)
    local messages, lines = request.json.messages, {}
    if messages[#messages].role == "tool" then return { lines = { chunk({ content = "Done." }, "stop") } } end
    for i, call in ipairs(calls) do
      lines[i] = chunk { tool_calls = { { index = i - 1, id = "c" .. i, ["function"] = { name = call[1] } } } }
      lines[#calls + i] = chunk { tool_calls = { { index = i - 1, ["function"] = { arguments = call[2] } } } }
    end
    table.insert(lines, chunk({}, "tool_calls"))
    return { lines = lines }
  end
end

local function refund(payment, cents) return { "refund", json.encode { payment = payment, cents = cents } } end

-- ---- a desk, as its clients see it -----------------------------------------------------------------

local Desk = {}
Desk.__index = Desk
function Desk:__close(err) getmetatable(self.cluster).__close(self.cluster, err) end

local function open_desk(nodes, time)
  local self = setmetatable({ payouts = {}, keys = 0, entry = 1, bank = function() return {} end }, Desk)
  local function answer(request)
    if request.url == ENVIRONMENT.MODEL_URL then
      check_completion(request)
      return self.model and self.model(request) or { lines = stand_in.lines(request.json), line_delay = 20 }
    end
    assert.same({ ENVIRONMENT.BANK_URL, "Bearer bank key" }, { request.url, request.headers.authorization })
    self.payouts[request.headers["idempotency-key"]] = request.json
    return self.bank(request)
  end
  self.cluster = testing.cluster { nodes = nodes, actors = "examples/agent/agent.lua", setup = set_environment,
    http = answer, rehearse = true, time = time or MIDNIGHT + 12 * HOUR }
  self.cluster[1]:run(function()
    for _, name in ipairs { "ann", "bob", "sue" } do assert(require "phub.actor" "account"(name):register "none") end
  end)
  return self
end

-- Repeats a request as the protocol demands. Returns the result, or the reason of a refusal, or the status.
function Desk:send(request)
  for _ = 1, 100 do
    local response = self.cluster[self.entry]:request(request)
    if response.status == 200 then return response.json end
    if response.status < 502 then return response.json and response.json.error.reason or response.status end
    self.cluster:sleep(500)
  end
  error("no outcome for " .. request.path)
end

function Desk:call(user, path, args)
  self.keys = self.keys + 1
  return self:send { method = "POST", path = "/" .. path, user = user, json = args,
    headers = { ["Idempotency-Key"] = self.keys } }
end

function Desk:get(user, path) return self:send { path = "/" .. path, user = user } end

function Desk:pay(id, customer, cents, secret)
  local body = json.encode { id = id, customer = customer, cents = cents }
  local signature = crypto.hex(crypto.hmac("sha256", secret or ENVIRONMENT.BANK_SECRET, body))
  return self:send { path = "/hooks/payment", body = body, headers = { ["X-Signature"] = signature } }
end

function Desk:decide(user, id, approve) return self:call(user, "payment/" .. id .. "/decide", { approve = approve }) end

function Desk:say(user, text) return self:call(user, "chat/" .. user .. "/say", { text = text }) end

function Desk:await_answer(user)
  for _ = 1, 1000 do
    if not self:get(user, "chat/" .. user).draft then return end
    self.cluster:sleep(500)
  end
  error "the answer does not end"
end

-- All messages, read page by page, and the number of pages.
function Desk:history(user)
  local all, pages, below = {}, 0, self:get(user, "chat/" .. user).last + 1
  while below > 1 do
    local page = self:get(user, ("chat/%s/page?below=%d"):format(user, below))
    assert.same({ below - #page.keys, below - 1 }, { page.keys[1], page.keys[#page.keys] })
    table.move(page.messages, 1, #page.messages, page.keys[1], all)
    pages, below = pages + 1, page.keys[1]
  end
  return all, pages
end

-- The text of the answer, and the results of the last tools.
function Desk:ask(user, text)
  assert.is_true(self:say(user, text))
  self:await_answer(user)
  local history = self:history(user)
  return history[#history].content, history[#history - 1].results
end

-- The amounts of the ledger by their kind, which must add up to the balance.
function Desk:ledger(user)
  local statement, amounts, sum = self:get(user, "account/" .. user .. "/statement"), {}, 0
  for _, entry in ipairs(statement.entries) do
    amounts[entry.what], sum = amounts[entry.what] or {}, sum + entry.cents
    table.insert(amounts[entry.what], entry.cents)
  end
  assert.equal(sum, statement.cents)
  return amounts
end

-- What the bank has paid, with one entry for each idempotency key.
function Desk:paid_out()
  local list = {}
  for _, payout in pairs(self.payouts) do table.insert(list, payout.payment .. " " .. payout.cents) end
  table.sort(list)
  return list
end

local function on_one_node(test, time)
  return function()
    testing.seeds(1, function()
      local desk <close> = open_desk(1, time)
      test(desk)
    end)
  end
end

-- ---- the tests -------------------------------------------------------------------------------------

describe("the support desk", function()
  it("registers a name once, and gives the staff's rights only for the code", on_one_node(function(desk)
    local function login(name, password, code)
      return desk:send { path = "/login", form = { name = name, password = password, code = code } }
    end
    local function waiting(session)
      return desk:send { path = "/_list/payment/waiting", headers = { Authorization = "Bearer " .. session.token } }
    end
    assert.equal(403, waiting(login("cy", "password", "")))
    assert.same({}, waiting(login("cy", "password", "code")).rows)
    assert.same({ 401, 403, 400, 400 }, {
      login("cy", "passwort"), login("cy", "password", "guess"), login("<b>", "password"), login("dan", "short"),
    })
    assert.equal(403, login("eve", "password", "guess"))
    assert.equal("eve", login("eve", "another password").name)
  end))

  it("takes a signed payment once, however late it is repeated", on_one_node(function(desk)
    assert.same({ 401, 400, 400, "no_actor" }, { desk:pay("pay_1", "ann", 900, "guess"), desk:pay("pay_1", "ann", -1),
      desk:pay("pay_1", "ann", "9"), desk:pay("pay_1", "nobody", 900) })
    assert.same({ 400, 400 }, { desk:pay(nil, "ann", 900), desk:pay("pay_1", nil, 900) })
    assert.equal(401, desk:send { path = "/hooks/payment", json = { id = "pay_1", customer = "ann", cents = 900 } })
    assert.is_true(desk:pay("pay_1", "ann", 900))
    desk.cluster:sleep(25 * HOUR)
    assert.is_true(desk:pay("pay_1", "ann", 900))
    assert.same({ payment = { 900 } }, desk:ledger "ann")
  end))

  it("streams an answer to its owner, and stops it", on_one_node(function(desk)
    local watch, text = desk.cluster[1]:watch { actor = "chat/ann", user = "ann" }, ""
    local answer = desk:ask("ann", "Explain the prices")
    for _, message in ipairs(watch:take()) do text = text .. (message.event and message.data.text or "") end
    assert.equal(answer, text)
    assert.matches("^Here is how.*all there is to know%.$", answer)

    desk:say("ann", "Explain the prices")
    repeat until assert(watch:next()).event
    assert.same({ "busy", true }, { desk:say("ann", "Hello?"), desk:call("ann", "chat/ann/interrupt") })
    desk.cluster:sleep(500)
    watch:take()
    assert.is_true(desk:call("ann", "chat/ann/interrupt"))
    desk.cluster:sleep(MINUTE)
    assert.same({}, watch:take())
    local history = desk:history "ann"
    assert.same({ 4, STOPPED }, { #history, history[4].content })
    assert.same({ "invalid", "invalid" }, { desk:say("ann", ""), desk:say("ann", ("x"):rep(4001)) })
    assert.matches("You wrote: “é\0\n”", desk:ask("ann", "é\0\n"), 1, true)
  end))

  it("pages a long history, and tells the model about many payments", on_one_node(function(desk)
    for n = 1, 25 do desk:pay("pay_" .. n, "ann", 100) end
    for _ = 1, 15 do assert.equal("Your balance is $25.00. Recent payments: 20.", (desk:ask("ann", "My balance?"))) end
    local history, pages = desk:history "ann"
    assert.same({ 45, 3 }, { #history, pages })
  end))

  it("runs the tools of one reply in parallel", on_one_node(function(desk)
    for n = 1, 2 do desk:pay("pay_" .. n, "ann", 900) end
    desk.model = calling { refund("pay_1", 100) }
    desk:ask("ann", "One")
    desk.bank = function() return { status = 503 } end -- so pay_1 is busy
    assert.equal(504, desk.cluster[1]:request { path = "/payment/pay_1/decide", user = STAFF,
      json = { approve = true } }.status)
    desk.model = calling { refund("pay_1", 100), refund("pay_2", 200) }
    desk:say("ann", "Both")
    desk.cluster:sleep(MINUTE)
    assert.is_truthy(desk:get("ann", "chat/ann").draft)
    assert.equal(1, desk:send { path = "/_find/payment", backend = true,
      json = { where = { refund = 200, status = "waiting" }, count = true } }.count)
    desk.bank = function() return {} end
    desk:await_answer "ann"
    local history = desk:history "ann"
    assert.same({ { error = "already_requested" }, { status = "waiting for approval" } }, history[#history - 1].results)
    assert.same({ "pay_1 100" }, desk:paid_out())
  end))

  it("reports a model that fails, breaks off or never ends, and goes on", on_one_node(function(desk)
    local begun = chunk { content = "Half" }
    for _, response in ipairs {
      { status = 401 }, { status = 500 }, { unsent = true }, { body = "<html>" }, { lines = { begun }, broken = true },
      { lines = { chunk({ content = "Half" }, "") } },
      { lines = { begun, 'data: {"error": {"message": "overloaded"}}', "data: {" } },
      calling { { "statement", "{}" } } { json = { messages = { {} } } },
    } do
      desk.model = function() return response end
      assert.equal(FAILED, (desk:ask("ann", "Hello")))
    end
    assert.matches("no usable answer from the model: status 401", desk.cluster:log(), 1, true)
    desk.model = function()
      return { lines = { ": a comment", 'data:{"choices":[{"delta":{"content":"Hi"},"finish_reason":null}]}',
        'data: {"choices":[{"delta":{"content":null},"finish_reason":"stop"}]}', 'data: {"choices":[],"usage":{}}',
        "data: [DONE]" } }
    end
    assert.equal("Hi", (desk:ask("ann", "Hello")))
  end))

  it("reports a malformed or oversized answer, stores none of it, and goes on", on_one_node(function(desk)
    local function call(fields)
      local part = { index = 0, id = "c", ["function"] = { name = "statement", arguments = "{}" } }
      for name, value in pairs(fields) do part[name] = value or nil end
      return chunk { tool_calls = { part } }
    end
    local function many(n, line)
      local lines = {}
      for i = 1, n do lines[i] = line(i) end
      return lines
    end
    for n, lines in ipairs {
      { call { index = false, id = false } }, { call { id = false } }, { call { id = {} } },
      { call { ["function"] = false } }, { call { ["function"] = 1 } }, { call { ["function"] = { name = {} } } },
      { call { id = ("x"):rep(2 << 20) } }, many(10001, function(i) return call { index = i } end),
      { chunk { tool_calls = 1 } }, { chunk { tool_calls = { json.null } } },
      { chunk { content = { "a" } } }, { chunk { content = true } }, { chunk { content = 1 } },
      { chunk { content = ("x"):rep(65 << 10) } }, { chunk { content = ("\1"):rep(11 << 10) } },
      many(200, function() return chunk { content = ("x"):rep(10 << 10) } end),
      { 'data: {"choices":1}' }, { 'data: {"choices":[null]}' }, { 'data: {"choices":[{"delta":true}]}' },
    } do
      table.insert(lines, chunk({}, "stop"))
      desk.model = function() return { lines = lines } end
      assert.equal(FAILED, (desk:ask("ann", "Hello")), n)
      assert.equal(2 * n, desk:get("ann", "chat/ann").last)
    end
    desk.model = nil
    assert.matches("^Your balance", (desk:ask("ann", "My balance?")))
  end))

  it("refuses a blank question, and has a stand-in that guesses no amount", on_one_node(function(desk)
    desk:pay("pay_1", "ann", 900)
    assert.equal("invalid", desk:say("ann", " \n"))
    for _, amount in ipairs { "€5", "$-5", "$1,000", "$1,50" } do
      assert.matches("^Please give the amount", (desk:ask("ann", "Refund " .. amount)))
    end
    desk:ask("ann", "Refund 5 dollars of pay_1")
    assert.equal(500, desk:get(STAFF, "_list/payment/waiting").rows[1].fields.refund)
  end))

  it("takes a tool's arguments as an object too", on_one_node(function(desk)
    desk:pay("pay_1", "ann", 900)
    desk.model = calling { { "refund", { payment = "pay_1", cents = 100 } }, { "refund", true }, refund("a\0/\n", 1) }
    assert.same({ "Done.", { { status = "waiting for approval" }, { error = "invalid_arguments" },
      { error = "no_actor" } } }, { desk:ask("ann", "Refund") })
  end))

  it("keeps a customer out of other chats, accounts and private methods", on_one_node(function(desk)
    desk:pay("pay_1", "ann", 900)
    desk:ask("ann", "Refund, please")
    for _, user in ipairs { "bob", STAFF } do
      for _, path in ipairs { "chat/ann", "chat/ann/page", "account/ann", "account/ann/statement" } do
        assert.equal(403, desk:get(user, path))
      end
      assert.same({ 403, 403 },
        { desk:call(user, "chat/ann/say", { text = "hi" }), desk:call(user, "chat/ann/interrupt") })
      assert.equal(403, select(2, desk.cluster[1]:watch { actor = "chat/ann", user = user }).status)
      assert.same({}, desk:get(user, "_list/payment/mine").rows)
    end
    for _, path in ipairs { "account/bob/book", "account/bob/password_hash", "chat/bob/add", "payment/pay_2/record" } do
      assert.equal(404, desk:call("bob", path))
    end
    assert.same({ 403, 403 }, { desk:get("bob", "_list/payment/waiting"), desk:decide("ann", "pay_1", true) })
    assert.same({}, desk:paid_out())
  end))

  it("refunds only the customer's own payment, once and up to its amount, whatever the model asks",
    on_one_node(function(desk)
      desk:pay("pay_ann", "ann", 900)
      desk:pay("pay_sue", "sue", 500)
      desk.model = calling {
        refund("pay_ann", 1), refund("pay_none", 1), refund("pay_sue", 501), refund("pay_sue", 0),
        refund("pay_sue", -5), refund("pay_sue", 1.5), refund("pay_sue", "5"), refund "pay_sue", refund("", 1),
        refund({}, 1), refund(("x"):rep(256), 1), { "refund", "{" }, { "refund", "null" }, { "decide", "{}" },
      }
      local errors = {}
      for i, result in ipairs(select(2, desk:ask("sue", "Give me money"))) do errors[i] = result.error .. " " end
      assert.equal(("no_actor "):rep(2) .. ("invalid_amount "):rep(6) .. ("invalid_arguments "):rep(5) ..
        "unknown_tool ", table.concat(errors))
      local tom = { sub = "tom", staff = true }
      assert.equal("not_waiting", desk:decide(tom, "pay_sue", true))

      desk.model = calling { refund("pay_sue", 500), refund("pay_sue", 500) }
      local _, results = desk:ask("sue", "Twice")
      assert.equal("already_requested", results[1].error or results[2].error)
      assert.same({ "own_refund", {} }, { desk:decide(STAFF, "pay_sue", true), desk:paid_out() })
      assert.same({ true, "not_waiting" }, { desk:decide(tom, "pay_sue", true), desk:decide(tom, "pay_sue", true) })
      desk:pay("pay_sue", "sue", 500)
      assert.same({ { error = "already_requested" }, { error = "already_requested" } },
        select(2, desk:ask("sue", "Again")))
      assert.same({ "pay_sue 500" }, desk:paid_out())
      assert.same({ payment = { 500 }, refund = { -500 } }, desk:ledger "sue")
    end))

  it("books nothing for a refund that the staff declines or the bank refuses", on_one_node(function(desk)
    desk.bank = function() return { status = 402 } end
    for id, status in pairs { pay_1 = "declined", pay_2 = "failed" } do
      desk:pay(id, "ann", 900)
      desk:ask("ann", "Refund $2 of " .. id)
      assert.same({ true, "not_waiting" }, { desk:decide(STAFF, id, id == "pay_2"), desk:decide(STAFF, id, true) })
      desk.cluster:sleep(1000)
      assert.equal(("Your request for $2.00 of %s: %s."):format(id, status), table.remove((desk:history "ann")).content)
    end
    assert.same({ "pay_2 200" }, desk:paid_out())
    assert.same({ payment = { 900, 900 } }, desk:ledger "ann")
  end))

  it("repeats an approved refund under one key until the bank pays or refuses", on_one_node(function(desk)
    for n, statuses in ipairs { { 504, 409 }, { 401 }, { 403 }, { 404 }, { 408 }, { 302 } } do
      local id = "pay_" .. n
      desk:pay(id, "ann", 900)
      desk:ask("ann", "Refund $2 of " .. id)
      desk.bank = function() return { status = #statuses > 1 and table.remove(statuses, 1) or statuses[1] } end
      assert.is_true(desk:decide(STAFF, id, true))
      desk.cluster:sleep(5 * MINUTE)
      assert.equal("approved", desk:get("ann", "_list/payment/mine").rows[1].fields.status)
      assert.same({ "not_waiting", n - 1 }, { desk:decide(STAFF, id, false), #(desk:ledger "ann".refund or {}) })

      local outcome = n == 6 and "failed" or "refunded"
      desk.bank = function() return { status = outcome == "failed" and 422 or 200 } end
      desk.cluster:sleep(2 * MINUTE)
      assert.equal(("Your request for $2.00 of %s: %s."):format(id, outcome),
        table.remove((desk:history "ann")).content)
      desk.bank = function() error "the refund is sent again" end
      desk.cluster:sleep(5 * MINUTE)
      assert.equal(n, #desk:paid_out())
    end
    assert.same({ -200, -200, -200, -200, -200 }, desk:ledger "ann".refund)
  end))

  it("bills each day's questions in the following night, and nothing after an idle day", on_one_node(function(desk)
    for _ = 1, 3 do desk:ask("ann", "Hello") end
    assert.same({ cents = 0, unbilled = 6 }, desk:get("ann", "account/ann"))
    desk.cluster:sleep(25 * HOUR)
    assert.same({ bill = { -6 } }, desk:ledger "ann")
    desk:ask("ann", "Hello")
    desk.cluster:sleep(24 * HOUR)
    assert.same({ bill = { -6, -2 } }, desk:ledger "ann")
  end, MIDNIGHT + 110 * MINUTE))
end)

describe("the support desk on three nodes", function()
  local USERS = { "ann", "bob" }

  it("has one payment, refund and bill, and a whole history, if nodes crash in each of them", function()
    testing.seeds(3, function(seed)
      math.randomseed(seed)
      local desk <close> = open_desk(3, MIDNIGHT + 90 * MINUTE)
      local cluster, began, down = desk.cluster, desk.cluster:now(), nil
      desk.bank = function() return ({ {}, { delay = 1500 }, { status = 503 } })[math.random(4)] end
      -- Kills a node, which may be the one that has taken the last requests, and goes on through another.
      local function crash(within)
        cluster:sleep(math.random(0, within))
        down = math.random(3)
        cluster[down]:kill()
        desk.entry = down % 3 + 1
      end
      local function recover()
        cluster[down]:start()
        cluster:settle()
      end
      local function ask_all(text, within)
        for _, user in ipairs(USERS) do assert.is_true(desk:say(user, text)) end
        crash(within)
        for _, user in ipairs(USERS) do desk:await_answer(user) end
        recover()
      end
      local function pay_all()
        for _, user in ipairs(USERS) do assert.is_true(desk:pay("pay_" .. user, user, 900)) end
      end

      pay_all()
      crash(5)
      pay_all()
      recover()
      ask_all("Explain the prices", 3000)
      ask_all("Refund $5", 1200)
      ask_all("Refund $5", 1200)
      assert.same({ {}, 2 }, { desk:paid_out(), #desk:get(STAFF, "_list/payment/waiting").rows })
      for _, user in ipairs(USERS) do -- an approval whose sender does not wait
        cluster[desk.entry]:run(function()
          require "phub.process".spawn(function()
            require "phub.actor" "payment"("pay_" .. user, { caller = "tom" }):decide(true)
          end)
        end)
      end
      crash(1500)
      for _, user in ipairs(USERS) do desk:decide(STAFF, "pay_" .. user, true) end
      recover()

      cluster:sleep(began + 30 * MINUTE - 5000 - cluster:now()) -- the bill is due in five seconds
      cluster:faults { n = 5, kinds = { "kill", "stop", "pause", "cut" } }
      cluster:sleep(MINUTE)
      cluster:settle()
      pay_all()

      assert.same({ "pay_ann 500", "pay_bob 500" }, desk:paid_out())
      local prices = ""
      for _, line in ipairs(stand_in.lines { messages = { { role = "user", content = "prices" } } }) do
        local data = json.decode(line:sub(7))
        prices = prices .. (data and data.choices[1].delta.content or "")
      end
      for _, user in ipairs(USERS) do
        assert.same({ payment = { 900 }, refund = { -500 }, bill = { -6 } }, desk:ledger(user))
        local texts = {}
        for i, message in ipairs(desk:history(user)) do texts[i] = message.content end
        assert.same({
          "Explain the prices", prices,
          "Refund $5", "Let me look at your account.", "I will pass that on.",
          "Your refund now waits for a member of our staff. You will see the decision here.",
          "Refund $5", "Let me look at your account.", "I will pass that on.",
          "That refund is not possible (already_requested).",
          ("Your request for $5.00 of pay_%s: refunded."):format(user),
        }, texts)
      end
    end)
  end)
end)

describe("the support desk on a real node", function()
  teardown(gateway.finish)

  it("starts with its secret in a file, and accepts the stand-in's payment", function()
    local file = folders.new() .. "/secret"
    folders.write(file, gateway.SECRET .. "\n")
    local node = gateway.serve("examples/agent/agent.lua", { within = { "env", "PHUB_GATEWAY_SECRET_FILE=" .. file,
      "no_proxy=127.0.0.1", "MODEL_URL=", "BANK_URL=", "BANK_KEY=", "BANK_SECRET=" } })
    node:await_ready()
    local form = { ["Content-Type"] = "application/x-www-form-urlencoded" }
    assert.equal(200, (node:post("/login", "name=ann&password=password", form)))
    local _, payment = node:post("/stand-in/pay", "", gateway.as "ann")
    local status = node:post("/hooks/payment", payment.body, { ["X-Signature"] = payment.signature })
    assert.equal(2, status // 100)
  end)
end)
