-- The application of spec/app/bench/everyday. It uses only documented features.
local actor = require "phub.actor"

local HOUR = 3600 * 1000

-- Ten fields of 100 bytes, as in YCSB. Each begins with its version.
local function new_record(key)
  local record = {}
  for i = 0, 9 do record["field" .. i] = ("%08d%08d%d"):format(0, key, i) .. ("x"):rep(83) end
  return record
end

local Record = actor("record", {
  sleep_after = HOUR, reads = { "read" }, allow = function() return true end,
  public = { load = "", read = "", update = "field: string, value: string" },
})

function Record:load()
  for field, value in pairs(new_record(tonumber(actor.name()))) do self[field] = value end
end

function Record:read() return self end

function Record:update(field, value)
  self[field] = value
  return value
end

local Thread = actor("thread", {
  sleep_after = HOUR, rows = { posts = {} }, reads = { "scan" },
  public = { insert = "from: integer, to: integer", scan = "from: integer, count: integer" },
})

function Thread.insert(_, from, to)
  for key = from, to do actor.rows "posts":put(key, new_record(key)) end
  return to
end

function Thread.scan(_, from, count) return (actor.rows "posts":list { from = from, first = count }) end

local Chat = actor("chat", {
  sleep_after = HOUR, rows = { messages = {} }, reads = { "page" }, public = { post = "count: integer", page = "" },
})

function Chat.post(_, count)
  local messages = actor.rows "messages"
  for _ = 1, count do
    local n = messages:count() + 1
    messages:append { n = n, author = "user" .. n % 50, at = 1700000000000 + n, edited = false,
      text = n .. (" some words"):rep(7) }
  end
  return messages:count()
end

function Chat.page() return (actor.rows "messages":list { last = 50 }) end

local Doc = actor("doc", {
  sleep_after = HOUR, state = { n = 0, items = {} }, reads = { "read", "all" },
  public = { load = "count: integer", change = "", read = "", all = "" },
})

-- An item has 100 bytes as JSON.
function Doc:load(count)
  for i = 1, count do
    self.items[i] = { id = i, name = "the article number " .. i, price = (100 * i + 99) / 100, stock = i % 90,
      tags = { "new", "group" .. i % 20 }, done = false }
  end
end

function Doc:change()
  self.n = self.n + 1
  return self.n
end

function Doc:read() return self.n end

function Doc:all() return self.items end

local Calendar = actor("calendar", {
  sleep_after = HOUR, view = function(self) return self.count end, public = { load = "count: integer" },
})

function Calendar:load(count)
  self.count = count
  for i = 1, count do actor.after(i * 24 * HOUR, "remind", i) end
end

function Calendar:remind() self.count = self.count - 1 end
