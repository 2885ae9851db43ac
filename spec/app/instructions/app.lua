-- The actors of the counted requests. OPERATION names the operation.
local actor = require "phub.actor"

local OPERATION = os.getenv "OPERATION"

local function padding()
  if OPERATION ~= "tables" then return ("x"):rep(1024) end
  local items = {}
  for i = 1, 100 do items[i] = { id = i, name = "item" .. i, price = i } end
  return items
end

local Counter = actor("c", {
  state = { n = 0, pad = padding() },
  public = { add = "", get = "" },
  reads = OPERATION == "reader" and { "get" } or nil,
  view = function(self) return { n = self.n } end,
  allow = function() return true end,
})

function Counter:add()
  self.n = self.n + 1
  return self.n
end

function Counter:get() return self.n end

local Order = actor("order", { state = { status = "new" }, public = { place = "a: integer, b: integer" } })

function Order:place(a, b)
  assert(Counter(a):add())
  assert(Counter(b):add())
  self.status = "paid"
  return self.status
end

if OPERATION == "page" or OPERATION == "large_reply" then
  local Chat = actor("chat", {
    state = { items = {} }, rows = { messages = {} }, reads = { "page", "all" },
    public = { fill = "", page = "", all = "" },
  })

  function Chat.page() return (actor.rows "messages":list { last = 50 }) end

  function Chat:all() return self.items end

  function Chat:fill()
    for i = 1, 100 do
      if OPERATION == "page" then
        actor.rows "messages":append { n = i, author = "user" .. i % 50, at = 1700000000000 + i, edited = false,
          text = i .. (" some words"):rep(7) }
      else
        self.items[i] = { id = i, name = "the article number " .. i, price = (100 * i + 99) / 100, stock = i % 90,
          tags = { "new", "group" .. i % 20 }, done = false }
      end
    end
  end
end

-- Lets the client of a real node call a function of interpreter.c.
local Marks = actor("marks", { public = { set = "name: string" } })

function Marks.set(_, name)
  collectgarbage()
  collectgarbage "stop"
  _G[name]()
end
