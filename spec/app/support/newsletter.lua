-- The actors of the console's specs. The task `welcome` has a bug.
local phub = require "phub"
local actor = phub.actor

local Mail = actor.limit("mail", { rate = 20, concurrent = 5 })

local List = actor("list", { state = { sent = 0 }, public = { import = "count: integer", greet = "count: integer" } })
local Subscriber = actor("subscriber", {
  state = { plan = "free", points = 0 }, history = 100, rows = { notes = {} },
  public = { award = "why: string?, points: integer", note = "text: string, times: integer", fail = "text: string",
    renew = "" },
})
local Archive = actor("archive", { history = 5, rows = { notes = {} }, sleep_after = 1000, public = { put = "" } })

function List.import(_, count)
  for i = 1, count do Subscriber(("user%03d"):format(i), { cast = true }):join(i) end
end

function List.greet(_, count)
  for i = 1, count do Subscriber(("user%03d"):format(i), { cast = true }):greet() end
end

function List:count()
  self.sent = self.sent + 1
  return self.sent
end

function Subscriber:join(number)
  self.points = number
  self.plan = number % 3 == 0 and "pro plus" or "free"
end

function Subscriber.greet() actor.task "welcome" end

function Subscriber.tasks.welcome()
  local number = assert(List("news"):count())
  local template = actor.step("load template", function() end)
  return template.subject .. number -- the bug
end

function Subscriber:award(why, points)
  if points < 0 then return nil, "negative" end
  self.why = why
  self.points = self.points + points
  return self.points
end

function Subscriber:note(text, times)
  self.text = text
  self.tags = { [text] = true }
  self.exact = { math.maxinteger, 1.0, "\xFF" }
  for _ = 1, times do actor.rows "notes":append { text = text } end
  actor.every(86400000, "award", text, 1)
end

function Subscriber.fail(_, text)
  assert(List(text):count())
  error(text)
end

function Subscriber.renew() actor.task "remind" end

function Subscriber.tasks.remind(subscriber)
  actor.step("send mail", function() return "sent" end, { limit = Mail })
  assert(subscriber:award("renewal", 5))
  phub.process.sleep(3 * 86400000)
end

function Archive:put()
  self.is_filled = true
  actor.rows "notes":append "old"
end
