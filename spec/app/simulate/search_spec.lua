-- extra: runs whole simulations
-- timeout: 400
-- Each mistake lies behind a call that blind arguments never pass.
local support = require "spec.app.simulate.support"

describe("the search of phub simulate", function()
  after_each(support.finish)

  local function assert_found(app)
    local code, out = support.simulate(support.save(app), "--runs 40")
    assert.equal(1, code, out)
    assert.matches("error: raised: app.lua:%d+: [%w.]+: reached", out)
    assert.matches("testing.replay", out, 1, true)
  end

  it("takes a record from the actor's state", function()
    assert_found [[
      local Safe = actor("safe", { public = { lock = "", open = "key: { a: integer, b: integer }" } })
      function Safe:lock() self.key = { a = math.random(1000, 9999), b = math.random(1000, 9999) } end
      function Safe:open(key)
        if self.key and key.a == self.key.a and key.b == self.key.b then error "reached" end
        return nil, "wrong_key"
      end]]
  end)

  it("takes nothing from a state that JSON cannot hold", function()
    local code, out, errors = support.simulate(support.save [[
      local Race = actor("race", {
        state = { best = math.huge, key = "\255", lap = { ms = 0 / 0 } },
        public = { finish = "best: number, key: string, lap: { ms: number }" },
      })
      function Race:finish() self.is_over = true end]], "--runs 4")
    assert.equal(0, code, out .. errors)
  end)

  it("takes the words that the source relates to a parameter", function()
    local noise = {}
    for i = 1, 300 do noise[i] = ("%q"):format("word" .. i) end
    assert_found(("local OTHERS = { %s }\n"):format(table.concat(noise, ", ")) .. [[
      local Shop = actor("shop", { public = { buy = "size: string, colour: string" } })
      function Shop:buy(size, colour)
        if size ~= "huge" then return nil, "no_size" end
        if colour ~= "teal" then return nil, "no_colour" end
        error "reached"
      end]])
  end)

  it("overlaps two calls that would each succeed, and whose methods call each other", function()
    local code, out = support.simulate(support.save [[
      local Reader = actor("reader", { public = { borrow = "book: name", give_back = "", rename = "to: string" } })
      local Book = actor("book", { public = { recall = "", rate = "stars: integer" } })
      function Reader:rename(to) self.title = #to end
      function Book:rate(stars) self.stars = stars end
      function Reader:borrow(book)
        if self.book then return nil, "one_only" end
        assert(Book(book):lend(actor.name()))
        self.book = book
      end
      function Book:lend(reader)
        if self.reader then return nil, "lent" end
        self.reader = reader
      end
      function Reader:give_back()
        if not self.book then return nil, "no_book" end
        Book(self.book):clear()
        self.book = nil
      end
      function Book:recall()
        if not self.reader then return nil, "not_lent" end
        Reader(self.reader):clear()
        self.reader = nil
      end
      function Reader:clear() self.book = nil end
      function Book:clear() self.reader = nil end]], "--runs 40")
    assert.equal(1, code, out)
    assert.matches("error: circular", out)
  end)

  it("follows an actor with a random name that no reply has", function()
    assert_found [[
      local Desk = actor("desk", { public = { file = "", close = "ticket: string" } })
      local Ticket = actor("ticket", { created_by = { "open" } })
      function Desk:file() assert(Ticket("t" .. math.random(1 << 40)):open()) end
      function Desk:close(ticket)
        local is_name, ref = pcall(Ticket, ticket)
        if is_name and ref:ping() then error "reached" end
        return nil, "unknown"
      end
      function Ticket:open() self.is_open = true end
      function Ticket:ping() return true end]]
  end)
end)
