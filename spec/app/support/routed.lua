-- The routes of the gateway's specs.
local phub = require "phub"
local crypto = require "phub.crypto"
local gateway, json, process = require "phub.gateway", require "phub.json", phub.process

local BANK_SECRET, DAY = "the bank's secret", 24 * 3600 * 1000

local Account = phub.actor("account", {
  state = { balance = 0 },
  public = { paid = "amount: integer" },
  view = function(self) return self.balance end,
  allow = function() return true end,
})

function Account:paid(amount)
  if amount < 0 then return nil, "negative" end
  self.balance = self.balance + amount
  return self.balance
end

function Account.text(_, bytes) return ("x"):rep(bytes) end

local gate = { waiting = 0, is_open = false, closed = 0 }

function Account.wait()
  phub.actor.step("wait", function()
    while not gate.is_open do process.sleep(5) end
  end)
end

gateway.route("POST /hooks/bank", function(request)
  local expected = crypto.hex(crypto.hmac("sha256", BANK_SECRET, request.body))
  if not crypto.equal(expected, request.headers["x-signature"] or "") then return { status = 400 } end
  local event = assert(json.decode(request.body))
  assert(Account(event.customer, { key = "bank:" .. event.id, key_lifetime = 7 * DAY }):paid(event.amount))
  return { status = 200 }
end)

local function echo(name)
  return function(request)
    request.route, request.size = name, #request.body
    if not utf8.len(request.body) then request.body = crypto.hex(request.body) end
    return { json = request }
  end
end

for _, pattern in ipairs {
  "GET /", "GET /echo/{a}", "PUT /echo/{b}", "DELETE /echo/{c}", "GET /echo/fixed", "GET /echo/{a}/{b}/end",
  "GET /echo/fixed/only/this", "GET /{any}/page", "POST /lobby.html", "GET /lobby.lua", "OPTIONS /cors",
} do
  gateway.route(pattern, echo(pattern))
end

gateway.route("POST /form", function(request) return { json = assert(gateway.form(request, { "tags" })) } end)

-- The body is the handler's code.
gateway.route("POST /run", function(request)
  local names = { request = request, Account = Account, phub = phub, gate = gate, json = json }
  return assert(load(request.body, "=body", "t", setmetatable(names, { __index = _G })))()
end)

gateway.route("GET /wait", function()
  gate.waiting = gate.waiting + 1
  while not gate.is_open do process.sleep(5) end
  return { body = "over" }
end)
