-- The shop's books are exact whichever node fails. Run with: busted --lua=lua5.4 examples/shop/shop_spec.lua
local books = require "examples.shop.books"
local process = require "phub.process"
local testing = require "phub.testing"

local VISITS = 30

local function send_customers()
  for n = 1, VISITS do
    process.spawn(function()
      process.sleep(n * 300)
      books.visit(n)
    end)
  end
end

describe("the shop", function()
  it("quotes what is in stock and affordable", function()
    local cluster <close> = testing.cluster { actors = "examples/shop/shop.lua" }
    local function post(path, json) return cluster[1]:request { path = path, json = json, backend = true }.json end
    post("/stock/tea/add", { quantity = 5 })
    post("/wallet/ann/deposit", { amount = 35 })
    assert(post("/order/1/quote", { customer = "ann", item = "tea" }) == 3)
  end)

  it("takes a second card after a decline", function()
    local bank = books.bank()
    local cluster <close> = testing.cluster { actors = "examples/shop/shop.lua", http = bank.answer }
    cluster[1]:run(books.visit, 2)
    assert(bank.collected == 0)
    assert(cluster[1]:run(books.insist, "order:2", "pay again", "pay", "visa"))
    assert(bank.collected == 20)
  end)

  it("keeps a payment's key after an answer that is no decline", function()
    local statuses, keys = { 504, 409, 200 }, {}
    local function bank(request)
      table.insert(keys, request.headers["idempotency-key"])
      return { status = statuses[#keys] }
    end
    local cluster <close> = testing.cluster { actors = "examples/shop/shop.lua", http = bank }
    cluster[1]:run(books.visit, 1)
    assert(cluster[1]:run(books.insist, "order:1", "pay again", "pay", "visa"))
    assert(keys[3] == keys[1])
  end)

  it("has exact books after crashes, restarts, pauses and partitions", function()
    testing.seeds(2, function()
      local bank = books.bank()
      local cluster <close> = testing.cluster { actors = "examples/shop/shop.lua", http = bank.answer }
      cluster[1]:run(send_customers)
      cluster:faults { n = 10, kinds = { "kill", "stop", "pause", "cut" }, nodes = { 2, 3 } }
      cluster:sleep(16 * 60 * 1000) -- the holds expire
      local differences, paid = cluster[1]:run(books.audit, VISITS, bank.collected)
      for what, difference in pairs(differences) do assert(difference == 0, ("%s: %+d"):format(what, difference)) end
      assert(paid > VISITS / 5, "too few orders were paid")
    end)
  end)
end)
