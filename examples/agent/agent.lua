-- A support desk with an AI agent. README.md has the command that starts it, and the settings.
local phub, bank, model = require "phub", require "bank", require "model"
local actor, crypto, gateway, json = phub.actor, phub.crypto, phub.gateway, phub.json

local function setting(name) return (os.getenv(name) or ""):match ".+" end
assert(setting "PHUB_GATEWAY_SECRET" or setting "PHUB_GATEWAY_SECRET_FILE", "logins need PHUB_GATEWAY_SECRET")
local MODEL = { url = setting "MODEL_URL", key = setting "MODEL_KEY", name = setting "MODEL_NAME" }
local BANK = { url = setting "BANK_URL", key = setting "BANK_KEY", secret = setting "BANK_SECRET" }
if not (MODEL.url and next(BANK)) then require "stand_in".fill_in(MODEL, BANK) end
assert(BANK.url and BANK.key and BANK.secret, "set all of BANK_URL, BANK_KEY and BANK_SECRET, or none")

local QUESTION_CENTS, MAX_ROUNDS, PAGE, CONTEXT, SESSION_SECONDS, RETRY_MS = 2, 5, 20, 40, 12 * 3600, 60000
local PROMPT = "You are the support agent of a prepaid service. Be brief. Amounts are in US cents."
local function is_owner(user, name) return user.sub == name end

local Account = actor("account", {
  state = { cents = 0, questions = 0 }, rows = { ledger = { keep = 10000 } }, created_by = { "register" },
  reads = { "password_hash", "statement" }, public = { statement = "" }, allow = is_owner,
  view = function(self) return { cents = self.cents, unbilled = self.questions * QUESTION_CENTS } end,
})

---@param hash string
function Account:register(hash)
  if self.hash then return nil, "taken" end
  self.hash = hash
end
function Account:password_hash() return self.hash end
function Account:statement() return { cents = self.cents, entries = actor.rows "ledger":list { last = PAGE } } end

---@type fun(self: table, what: string, cents: integer)
function Account:book(what, cents)
  self.cents = self.cents + cents
  actor.rows "ledger":append { what = what, cents = cents, time = actor.now() }
end

function Account:count_question()
  self.questions = self.questions + 1
  actor.every({ cron = "0 2 * * *" }, "bill")
end

function Account:bill()
  if self.questions == 0 then return actor.cancel "bill" end -- an idle account is not woken every night
  self:book("bill", -self.questions * QUESTION_CENTS)
  self.questions = 0
end

-- A payment is named by the bank's id, so it is recorded once. Its status allows one request for a refund.
local Payment = actor("payment", {
  created_by = { "record" }, index = { { "customer", "time" }, { "status" } },
  public = { decide = "approve: boolean" }, allow = function(user) return user.staff == true end,
  lists = {
    mine = { query = function(user)
      return user and { where = { { "customer", "=", user.sub } },
        order = "-time", select = { "time", "cents", "status" } }
    end },
    waiting = { query = function(user)
      return user and user.staff and { where = { { "status", "=", "waiting" } },
        select = { "customer", "cents", "refund" } }
    end },
  },
})

---@type fun(self: table, customer: string, cents: integer)
function Payment:record(customer, cents)
  if self.status then return end
  assert(Account(customer):book("payment", cents))
  self.status, self.customer, self.cents, self.time = "paid", customer, cents, actor.now()
end

---@type fun(self: table, customer: string, cents: any): table?, string?
function Payment:request_refund(customer, cents)
  if customer ~= self.customer then return nil, "no_actor" end -- as if the payment did not exist
  if self.status ~= "paid" then return nil, "already_requested" end
  if math.type(cents) ~= "integer" or cents < 1 or cents > self.cents then return nil, "invalid_amount" end
  self.status, self.refund = "waiting", cents
  return { status = "waiting for approval" }
end

---@param approve boolean
function Payment:decide(approve)
  if actor.caller() == self.customer then return nil, "own_refund" end
  if self.status ~= "waiting" then return nil, "not_waiting" end
  self.status = approve and "approved" or "declined"
  self:settle()
end

-- An approved refund may have been paid, so it is repeated until the bank reports its outcome.
function Payment:settle()
  if self.status == "approved" then self.status = bank.refund(BANK, actor.name(), self.refund) or "approved" end
  if self.status == "approved" then return actor.after(RETRY_MS, "settle") end
  if self.status == "refunded" then Account(self.customer, { cast = true }):book("refund", -self.refund) end
  local text = ("Your request for $%.2f of %s: %s."):format(self.refund / 100, actor.name(), self.status)
  actor "chat"(self.customer, { cast = true }):add { role = "system", content = text }
end

-- The model chooses a tool and its arguments, but never the customer.
local TOOLS = {
  statement = { description = "The customer's balance and latest ledger entries.",
    run = function(customer) return Account(customer):statement() end },
  payments = { description = "The customer's latest payments. The name of each is its id.",
    run = function(customer)
      local page, err = Payment.find { where = { { "customer", "=", customer } }, order = "-time", limit = PAGE }
      return page and { table.unpack(page) }, err -- without the cursor
    end },
  refund = { description = "Requests a refund of all or part of a payment, once. A person must approve it.",
    properties = { payment = { type = "string" }, cents = { type = "integer" } },
    run = function(customer, args)
      if type(args.payment) ~= "string" or #args.payment == 0 or #args.payment > 255 then return nil end
      return Payment(args.payment):request_refund(customer, args.cents)
    end },
}

-- `draft` is the key of the message that the model is answering. The events of that answer carry it too.
local Chat = actor("chat", {
  rows = { messages = { keep = 10000 } }, reads = { "page" }, allow = is_owner,
  public = { say = "text: string", interrupt = "", page = "below: integer?, from: integer?" },
  view = function(self) return { last = self.last, draft = self.draft } end,
})

---@param message table
function Chat:add(message) self.last = actor.rows "messages":append(message) end

---@param message table
function Chat:advance(message)
  self:add(message)
  self.draft = self.last
  return self.draft
end

---@param message table
function Chat:finish(message)
  self:add(message)
  self.task, self.draft = nil, nil
end

---@param text string
function Chat:say(text)
  if self.task then return nil, "busy" end
  if not text:find "%S" or #text > 4000 then return nil, "invalid" end
  local draft = self:advance { role = "user", content = text }
  self.task = actor.task("answer", actor.rows "messages":list { last = CONTEXT }, draft)
  Account(actor.name(), { cast = true }):count_question()
end

function Chat:interrupt()
  actor.cancel_task(self.task)
  if self.task then self:finish { role = "system", content = "The answer was stopped." } end
end

---@param below? integer
---@param from? integer
function Chat.page(_, below, from)
  local messages, keys = actor.rows "messages":list { from = from, below = below, last = PAGE }
  return { messages = messages, keys = keys }
end

-- A reply is stored together with the results of its tools, so an interruption leaves no tool call unanswered.
---@type fun(chat: table, history: table[], draft: integer)
function Chat.tasks.answer(chat, history, draft)
  local function show(at, text) actor.emit("piece", { draft = draft, at = at, text = text }) end
  for _ = 1, MAX_ROUNDS do
    local reply = model.complete(MODEL, PROMPT, TOOLS, history, show)
    if not reply then break end
    if not reply.tool_calls then
      assert(chat:finish(reply))
      return
    end
    reply.results = actor.map("use_tool", reply.tool_calls)
    history[#history + 1], draft = reply, assert(chat:advance(reply))
  end
  assert(chat:finish { role = "system", content = "The agent could not answer. Please try again." })
end

---@param call table
function Chat.tasks.use_tool(_, call)
  local tool, args = TOOLS[call["function"].name], json.decode(call["function"].arguments)
  if not tool then return { error = "unknown_tool" } end
  local result, err = tool.run(actor.name(), type(args) == "table" and args or {})
  return result or { error = err and (err.reason or err.code) or "invalid_arguments" }
end

-- The first login with a name registers that name. The staff code adds the right to decide on refunds.
gateway.route("POST /login", function(request)
  local form = assert(gateway.form(request)) --[[@as table<string, string>]]
  local name, password, code = form.name or "", form.password or "", setting "STAFF_CODE"
  if #name > 32 or not name:find "^[a-z0-9_]+$" or #password < 8 then return { status = 400 } end
  local staff = code ~= nil and crypto.equal(code, form.code or "")
  if not staff and (form.code or "") ~= "" then return { status = 403 } end
  local hash, err = Account(name):password_hash()
  if err and err.reason ~= "no_actor" then error(err) end
  if hash and not crypto.verify_password(password, hash) then return { status = 401 } end
  if not hash then assert(Account(name):register(crypto.hash_password(password))) end
  local token = assert(gateway.token { sub = name, staff = staff, exp = os.time() + SESSION_SECONDS })
  return { json = { name = name, staff = staff, token = token } }
end)

gateway.route("POST /hooks/payment", function(request)
  local signature = crypto.hex(crypto.hmac("sha256", BANK.secret, request.body))
  if not crypto.equal(signature, request.headers["x-signature"] or "") then return { status = 401 } end
  local event = assert(json.decode(request.body))
  local has_names = type(event.id) == "string" and type(event.customer) == "string"
  if not has_names or math.type(event.cents) ~= "integer" or event.cents < 1 then return { status = 400 } end
  return { json = assert(Payment(event.id):record(event.customer, event.cents)) }
end)
