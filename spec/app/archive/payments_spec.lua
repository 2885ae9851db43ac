-- skip: thread valgrind (real nodes)
-- The shop of the examples is restored to a time before its payments. Its bank is not.
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

describe("a restored shop", function()
  after_each(gateway.finish)

  it("takes a second card after a decline, and charges no order twice", function()
    local bank = gateway.serve "examples/shop/bank.lua":await_ready()
    local within = { "env", "BANK_URL=" .. bank.url, "no_proxy=*" }
    local shop = gateway.serve("examples/shop/shop.lua", { within = within }):await_ready()
    local archive, storage = folders.new() .. "/archive", folders.new()
    local function phub(...) assert.equal(0, gateway.phub { ... }:wait(gateway.MS).code) end
    local function pay(order, card)
      local status, result = shop:post(("/order/%d/pay"):format(order), { card = card })
      return status == 200 and "paid" or result.error.reason
    end
    local function collected() return select(2, bank:get "/account/shop").balance end

    shop:post("/stock/tea/add", { quantity = 3 })
    for order = 1, 3 do shop:post(("/order/%d/place"):format(order), { customer = "a", item = "tea", quantity = 1 }) end
    assert.equal("declined", pay(1, "stolen"))
    phub("backup", "--archive", archive, "--at", shop.name)
    assert.same({ "paid", "declined", "paid" }, { pay(1, "visa"), pay(2, "stolen"), pay(2, "visa") })
    assert.equal("paid", pay(3, "visa"))
    assert.equal(30, collected())

    shop.process:kill()
    phub("restore", archive, "--storage", storage)
    shop = gateway.serve("examples/shop/shop.lua", { within = within, storage = storage }):await_ready()
    assert.same({ "paid", "declined", "paid" }, { pay(1, "visa"), pay(2, "stolen"), pay(2, "visa") })
    assert.same({ "use_earlier_card", "use_earlier_card", "paid" }, { pay(3, "amex"), pay(3, "amex"), pay(3, "visa") })
    assert.equal(30, collected())
  end)
end)
