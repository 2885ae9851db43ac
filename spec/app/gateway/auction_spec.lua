-- The rules of examples/auction, on a simulated node, and its login. proxy_spec.lua tests its page.
local gateway = require "spec.app.support.gateway"
local testing = require "phub.testing"

describe("the auction", function()
  it("refunds the outbid, extends its deadline for a late bid, and pays the seller", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = "examples/auction/auction.lua" }
    local function call(...)
      return cluster[1]:run(function(user, id, method, ...)
        local kind, name = id:match "^(.-):(.*)$"
        local reference = require "phub.actor"(kind)(name, { caller = user })
        local result, err = reference[method](reference, ...)
        return result or err.reason
      end, ...)
    end
    local function state(of)
      return cluster[1]:run(function(id)
        local def, name = require "phub.app.actor.base.registry".parse_id(id)
        return setmetatable(require "phub.app.actor.state.states".read(def, name, 5000), nil)
      end, of)
    end
    local function bid(user, amount) return call(user, "auction:lamp", "bid", amount) end

    for _, user in ipairs { "ann", "bob" } do call(user, "wallet:" .. user, "top_up") end
    assert.equal("closed", bid("ann", 1))
    assert.is_true(call("cleo", "auction:lamp", "open", "Lamp", 60))
    assert.same({ true, true, "too_low", "no_funds", "own_lot" },
      { bid("ann", 300), bid("ann", 400), bid("bob", 400), bid("bob", 501), bid("cleo", 450) })
    cluster:sleep(55000)
    assert.is_true(bid("bob", 450))
    cluster:sleep(15000)
    assert.equal("open", state "auction:lamp".status)
    cluster:sleep(10000)
    assert.same({ "sold", "closed" }, { state "auction:lamp".status, bid("ann", 500) })
    for user, balance in pairs { ann = 500, bob = 50, cleo = 450 } do
      assert.equal(balance, state("wallet:" .. user).balance)
    end
  end)

  it("gives a token that another simulated node accepts", function()
    local cluster <close> = testing.cluster { nodes = 2, actors = "examples/auction/auction.lua" }
    local login = cluster[1]:request { path = "/login", form = { name = "ann", password = "open sesame" } }
    local headers = { Authorization = "Bearer " .. login.json.token }
    assert.equal(200, cluster[2]:request { method = "POST", path = "/wallet/ann/top_up", headers = headers }.status)
  end)
end)

describe("the auction's login", function()
  local node
  before_each(function() node = gateway.serve("examples/auction/auction.lua", { secret = gateway.SECRET }) end)
  after_each(gateway.finish)

  local function send(form)
    local headers = { Authorization = false, ["Content-Type"] = "application/x-www-form-urlencoded" }
    return node:connect():send("POST", "/login", form, headers)
  end

  it("gives a name to one of two who ask at once, and then needs that password", function()
    local forms = { "name=ann&password=first+secret", "name=ann&password=second+secret" }
    local pending = { send(forms[1]), send(forms[2]) }
    local statuses = { pending[1]:response(), (pending[2]:response()) }
    local winner = statuses[1] == 200 and 1 or 2
    assert.same({ true, false }, { statuses[winner] == 200, statuses[3 - winner] == 200 })
    assert.equal(401, (send(forms[3 - winner]):response()))
    local ann = { Authorization = "Bearer " .. select(2, send(forms[winner]):response()).token }
    assert.same({ 200, 403, 404 }, {
      node:post("/wallet/ann/top_up", nil, ann), node:post("/wallet/bob/top_up", nil, ann),
      (node:post("/account/ann/get", nil, ann)),
    })
    for _, form in ipairs {
      "", "name=bob", "name=bob&password=short", "name=%FF&password=long+enough", "name=the+house&password=long+enough",
    } do
      assert.equal(400, send(form):response(), form)
    end
  end)

  it("does not stall other calls when it is flooded", function()
    local logins = {}
    for i = 1, 40 do logins[i] = send(("name=user%d&password=long+enough"):format(i)) end
    for _ = 1, 20 do assert.equal(200, (node:post("/wallet/ann/top_up", nil, gateway.as "ann"))) end
    local unanswered = 0
    for _, login in ipairs(logins) do unanswered = unanswered + (login:has_input() and 0 or 1) end
    assert.is_true(unanswered >= 10, unanswered)
    assert.equal(200, (logins[1]:response()))
  end)
end)
