-- The claims of phub's own tokens.
local gateway = require "spec.app.support.gateway"

describe("a token", function()
  after_each(gateway.finish)

  local function call(node, claims)
    claims.sub, claims.exp = "ann", claims.exp or os.time() + 600
    local status, body = node:post("/probe/a/who", nil, { Authorization = "Bearer " .. gateway.jwt(claims) })
    return status == 200 or status == 401 and body.error.message
  end

  it("with an audience must name the gateway's", function()
    local plain = gateway.run { secret = gateway.SECRET }
    assert.matches("option audience or PHUB_GATEWAY_AUDIENCE", call(plain, { aud = "shop" }))
    for _, node in ipairs {
      gateway.run { secret = gateway.SECRET, within = { "env", "PHUB_GATEWAY_AUDIENCE=shop\n" } },
      gateway.run { secret = gateway.SECRET, within = { "env", "PHUB_GATEWAY_AUDIENCE=x" },
        gateway = 'audience = "shop"' },
    } do
      for _, claims in ipairs { {}, { aud = "shop" }, { aud = { "mail", "shop" } } } do
        assert.is_true(call(node, claims))
      end
      for _, aud in ipairs { "x", "Shop", "", {}, { "mail" }, { shop = "shop" }, { { "shop" } }, false, 1 } do
        assert.matches("claim aud", call(node, { aud = aud }))
      end
    end
  end)

  it("may have claims that Lua cannot hold, unless they could name another user", function()
    local function verify(members)
      local text = ('{"exp":%d,%s}'):format(os.time() + 600, members)
      local user, err = require "phub.gateway".verify(gateway.jwt(text), gateway.SECRET)
      return user or err.message
    end
    local user = verify [["sub":"ann","name":"\ud83d\ude00 \\ud83d \"1 \ud83d","id":18446744073709551615,"n":[7,1e30] ]]
    assert.same({ '😀 \\ud83d "1 \u{FFFD}', "18446744073709551615", { 7, 1e30 } }, { user.name, user.id, user.n })
    assert.equal("-1e999", verify [["sub":"ann","n":-1e999]].n)
    assert.matches("sub has half of a character", verify [["sub":"ann\ud83d"]])
    assert.matches("payload cannot be read: duplicate", verify [["sub":"ann","sub":"bob"]])
  end)

  it("may come from a login whose clock is ahead, but has no times in milliseconds", function()
    local node, now = gateway.run { secret = gateway.SECRET }, os.time()
    assert.is_true(call(node, { nbf = now + 50 }))
    assert.is_true(call(node, { exp = 253402300799 })) -- the end of the year 9999
    assert.matches("not valid yet", call(node, { nbf = now + 300 }))
    assert.matches("expired", call(node, { exp = now - 1 }))
    assert.matches("exp .* not in milliseconds", call(node, { exp = (now - 3600) * 1000 }))
    assert.matches("nbf .* not in milliseconds", call(node, { nbf = now * 1000 }))
    local token, err = require "phub.gateway".token({ sub = "ann", exp = now * 1000 }, gateway.SECRET)
    assert.same({ nil, "invalid_argument" }, { token, err.code })
  end)

  it("can be verified by a program, by the same rules", function()
    local verify, secret, exp = require "phub.gateway".verify, gateway.SECRET, os.time() + 600
    local claims = { sub = "ann", exp = exp, aud = "reset", roles = { "admin" } }
    assert.same(claims, verify(gateway.jwt(claims), secret .. "\n", "reset"))
    for _, token in ipairs {
      false, "", "a.b.c", secret, gateway.jwt(claims), gateway.jwt { sub = "ann", exp = exp - 601 },
      gateway.jwt({ sub = "ann", exp = exp }, { secret = "other" }),
    } do
      local user, err = verify(token or nil, secret)
      assert.same({ nil, "invalid_token" }, { user, err.code })
    end
  end)

  it("must name the audience that a program asks for", function()
    local verify = require "phub.gateway".verify
    local function token_for(aud) return gateway.jwt { sub = "ann", exp = os.time() + 600, aud = aud or nil } end
    assert.equal("ann", verify(token_for { "mail", "reset" }, gateway.SECRET, "reset").sub)
    for _, aud in ipairs { false, {}, "invite" } do
      assert.matches("required audience", select(2, verify(token_for(aud), gateway.SECRET, "reset")).message)
    end
  end)
end)
