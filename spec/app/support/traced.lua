-- The actors of the specs for tracing. An order crosses a call, a cast, a task with a map, a request and a timer.
local actor = require "phub.actor"
local gateway = require "phub.gateway"
local http = require "phub.http"
local process = require "phub.process"

local function allow() return true end

local Stock = actor("stock", { state = { taken = 0 }, reads = { "peek", "fail_to_peek", "hang" },
  public = { peek = "", hang = "" }, allow = allow })
function Stock:take() self.taken = self.taken + 1 end
function Stock:peek() return self.taken end
function Stock.fail_to_peek() error "no luck" end
function Stock.hang() process.sleep(60000) end

local Mail = actor("mail", {})
function Mail:send(url) self.task = actor.task("deliver", url) end
function Mail:sent() self.is_sent = true end
function Mail.tasks.item(_, n) return n end
function Mail.tasks.deliver(mail, url)
  assert(http.request { url = url, json = { text = "confidential" }, retry_for = 60000 })
  actor.map("item", { 1, 2, 3 }, { limit = 1 })
  mail:sent()
end

local Order = actor("order", { allow = allow, view = function() return 1 end,
  public = { place = "url: string", count = "", refuse = "", fail = "", slow = "", suspend = "" } })

function Order:place(url)
  for i = 1, 4 do assert(Stock(i):take()) end
  assert(Stock(1):peek())
  Mail(actor.name(), { cast = true }):send(url)
  actor.after(100, "remind", require "phub.json".object())
  self.is_placed = true
end

function Order:remind(options) self.is_object = require "phub.json".is_object(options) end
function Order:state() return self end

function Order:count()
  self.n = (self.n or 0) + 1
  return { n = self.n, trace = actor.trace_id() }
end

function Order.refuse() return nil, "confidential" end
function Order.fail() error "no luck" end

function Order:slow()
  assert(Stock(actor.trace_id()):take())
  assert(http.request { url = "https://bank.test/" })
  process.sleep(20000)
  assert(Stock("last"):take())
  self.is_done = true
end

function Order.suspend()
  assert(Stock(1):take())
  assert(not _G.is_broken, "no luck")
end

function Order.fail_late(_, has_effect)
  if has_effect then assert(Stock(1):take()) end
  process.sleep(1000)
  error "no luck"
end

gateway.route("POST /hooks/{name}", function(request)
  assert(Order(request.params.name):count())
  assert(http.request { url = request.body, headers = { traceparent = request.query.own } })
  return { status = 200, body = actor.trace_id() }
end)
