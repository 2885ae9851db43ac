-- extra: needs Python
-- gateway.trust, with the keys and tokens of another implementation (spec/app/support/provider.py).
local certificates = require "spec.support.certificates"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local http = require "phub.http"
local json = require "phub.json"
local os_process = require "spec.support.os_process"
local testing = require "phub.testing"

local Provider = {}
Provider.__index = Provider

local function start_provider(state, is_https)
  local at = is_https and certificates.dir()
  local args = { "spec/app/support/provider.py" }
  if at then args[2], args[3] = at .. "/127.0.0.1.pem", at .. "/127.0.0.1.key" end
  local process = gateway.own(os_process.start("/usr/bin/python3", { args = args, env = { LD_PRELOAD = false } }))
  local issuer = ("http%s://127.0.0.1:%s/"):format(at and "s" or "", process:line(gateway.MS))
  local self = setmetatable({ process = process, issuer = issuer, ca = at and at .. "/ca.pem" or nil }, Provider)
  self:set(state)
  return self
end

function Provider:ask(path, value)
  return json.decode(assert(http.request { url = self.issuer .. path, json = value, ca = self.ca }).body)
end

function Provider:set(changes) return self:ask("set", json.object(changes)) end

--- false leaves a claim or a field of the header out.
function Provider:sign(key, changes, header)
  local claims = { iss = self.issuer, aud = "desk", sub = "ann", exp = os.time() + 86400 }
  for name, value in pairs(changes or {}) do claims[name] = value or nil end
  return self:ask("sign", { key = key, claims = claims, header = header })
end

function Provider:program(ca)
  local file = folders.new() .. "/app.lua"
  folders.write(file, ([[
    dofile %q
    local gateway = require "phub.gateway"
    gateway.trust { issuer = %q, audience = "desk", ca = %s }
    local Desk = require "phub.actor"("desk", { public = { issue = "sub: string",
      verify = "token: string, secret: string?, audience: string?" } })
    function Desk:issue(sub) return gateway.token { sub = sub, exp = os.time() + 600 } or false end
    function Desk:verify(...)
      local user, err = gateway.verify(...)
      return user and user.sub or err.code
    end
  ]]):format(gateway.APP, self.issuer, ca and ("%q"):format(ca) or "nil"))
  return file
end

function Provider:serve(ca) return gateway.serve(self:program(ca), { secret = gateway.SECRET }) end

-- The caller, or the status and the message.
local function who(node, token)
  local status, body = node:post("/probe/a/who", nil, { Authorization = "Bearer " .. token })
  return status == 200 and body.caller or status .. " " .. body.error.message
end

describe("a gateway that trusts a provider", function()
  after_each(gateway.finish)

  it("accepts each algorithm, also after a rotation and while the provider is down", function()
    local provider = start_provider { keys = { "rsa1", "ec1", "ed1" } }
    local node, old, new = provider:serve(), {}, {}
    for _, kind in ipairs { "rsa", "ec", "ed" } do
      old[kind], new[kind] = provider:sign(kind .. 1), provider:sign(kind .. 2, { sub = kind, aud = { "a", "desk" } })
      assert.equal("oidc:ann", who(node, old[kind]))
      assert.equal("oidc:ann", who(node, provider:sign(kind .. 1, nil, { kid = false, typ = "at+jwt" })))
    end
    assert.equal("oidc:ann", who(node, provider:sign("ed1", nil, { alg = "Ed25519" })))
    assert.equal("oidc:ann", (select(2, node:post("/desk/a/verify", { token = old.ec }))))
    assert.equal(404, (node:get("/wallet/oidc:ann", { Authorization = "Bearer " .. old.ec }))) -- allowed, but missing
    assert.equal(403, (node:get("/wallet/ann", { Authorization = "Bearer " .. old.ec })))
    assert.equal(1, provider:set { keys = { "rsa2", "ec2", "ed2" } }.fetches)
    assert.equal("oidc:ec", who(node, new.ec))
    for kind in pairs(old) do assert.matches("^401 .*key is not among", who(node, old[kind])) end
    provider.process:kill()
    for kind in pairs(new) do assert.equal("oidc:" .. kind, who(node, new[kind])) end
    assert.is_nil(node.process.errors:find "eyJ")
  end)

  it("applies the secret and the audience of gateway.verify to the provider's tokens too", function()
    local provider = start_provider { keys = { "ed" } }
    local node, login = provider:serve(), provider:sign "ed"
    local function verify(arguments) return (select(2, node:post("/desk/a/verify", arguments))) end
    assert.equal("oidc:ann", verify { token = login, audience = "desk" })
    assert.equal("oidc:ann", verify { token = provider:sign("ed", { aud = { "desk", "a" } }), audience = "a" })
    assert.equal("invalid_token", verify { token = provider:sign("ed", { aud = "a" }), audience = "a" })
    assert.equal("invalid_token", verify { token = login, audience = "a" })
    assert.equal("invalid_token", verify { token = login, secret = gateway.SECRET })
    assert.equal("invalid_token", verify { token = login, secret = ("x"):rep(32), audience = "desk" })
  end)

  it("refuses forged and foreign tokens, and keys that are weak or have another purpose", function()
    local provider = start_provider { keys = { "rsa", "ec", "ed", "short", "ec2", "ec3", "ec4", "rsa2" }, fields = {
      ec2 = { use = "enc" }, ec3 = { key_ops = { "encrypt" } }, ec4 = { y = "AQ" }, rsa2 = { alg = "PS256" },
    } }
    local node, now = provider:serve(), os.time()
    local function refuses(pattern, token) assert.matches("^401 .*" .. pattern, who(node, token)) end
    refuses("not signed with", provider:sign("rsa", nil, { alg = "none" }))
    refuses("not signed with", provider:sign("rsa", nil, { alg = "HS256" }))
    refuses("not signed with", provider:sign("rsa", nil, { alg = "RS512" }))
    refuses("signature", provider:sign("rsa", nil, { alg = "ES256" }))
    refuses("signature", provider:sign("ec9", nil, { kid = "ec" }))
    refuses("critical", provider:sign("ec", nil, { crit = { "exp" } }))
    refuses("typ", provider:sign("ec", nil, { typ = "logout+jwt" }))
    for _, case in ipairs {
      { "iss", { iss = provider.issuer .. "x" } }, { "iss", { iss = false } }, { "aud", { aud = "shop" } },
      { "aud", { aud = false } }, { "expired", { exp = now - 1 } }, { "exp", { exp = false } },
      { "not valid yet", { nbf = now + 600 } }, { "sub", { sub = "" } }, { "95 bytes", { sub = ("u"):rep(96) } },
    } do
      refuses(case[1], provider:sign("ec", case[2]))
    end
    for _, key in ipairs { "rsa", "ec", "ed" } do
      local token, other = provider:sign(key), provider:sign(key, { sub = "eve" })
      assert.equal("oidc:ann", who(node, token))
      for _, forged in ipairs {
        other:match "^.*%." .. token:match "[^.]*$", token:match "^.*%.", token .. "AA", token:sub(1, -5),
        token:match "^.*%." .. ("A"):rep(86),
      } do
        refuses("signature", forged)
      end
    end
    assert.equal(1, provider:set {}.fetches)
    for _, key in ipairs { "short", "ec2", "ec3", "ec4", "rsa2" } do refuses("key is not among", provider:sign(key)) end
    node.process:expect_error "key 4 is malformed, or an RSA key of under 2048 bits"
  end)

  it("keeps the provider's users apart from its own", function()
    local node = start_provider { keys = { "ec" } }:serve()
    assert.equal("ann", who(node, select(2, node:post("/desk/a/issue", { sub = "ann" }))))
    assert.is_false((select(2, node:post("/desk/a/issue", { sub = "oidc:ann" }))))
    assert.matches("^401 .*reserved", who(node, gateway.jwt { sub = "oidc:ann", exp = os.time() + 600 }))
  end)

  it("answers 503 without keys, and logs the cause", function()
    local provider = start_provider({ keys = { "ec" } }, true)
    local token = provider:sign "ec"
    assert.equal("oidc:ann", who(provider:serve(provider.ca), token))
    for cause, metadata in pairs {
      bad_certificate = false, ['calls itself "https://other"'] = { issuer = "https://other" },
      ["does not use HTTPS"] = { jwks_uri = provider.issuer:gsub("https", "http") .. "keys" },
    } do
      provider:set { metadata = metadata }
      local node = provider:serve(metadata and provider.ca)
      assert.matches("^503 ", who(node, token))
      assert.equal("bob", who(node, gateway.jwt { sub = "bob", exp = os.time() + 600 }))
      eventually(function() return node.process.errors:find(cause, 1, true), node.process.errors end)
    end
  end)

  it("logs each new cause of a failing fetch once", function()
    local status
    local issuer = setmetatable({ issuer = "https://login.example/" }, Provider)
    local cluster <close> = testing.cluster { nodes = 1, actors = issuer:program(),
      http = function() return status and { status = status } end }
    cluster[1]:run(function() require "phub.app.gateway.auth.oidc".start() end)
    cluster:sleep(60000)
    status = 404
    cluster:sleep(60000)
    local log = cluster:log()
    assert.equal(2, select(2, log:gsub("its keys cannot be fetched", "")), log)
    assert.matches("cannot be fetched: [^\n]* the status 404", log)
  end)

  it("counts the wait for keys towards a request's timeout", function()
    local provider = start_provider { keys = { "ec1" } }
    local token, keys = provider:sign "ec1", provider:ask "keys"
    local metadata = provider:ask ".well-known/openid-configuration"
    local cluster <close> = testing.cluster { nodes = 1, actors = provider:program(), time = os.time() * 1000,
      http = function(got) return { json = got.url == metadata.jwks_uri and keys or metadata, delay = 2000 } end }
    cluster[1]:run(function()
      require "phub.gateway".route("GET /hang", function(request)
        require "phub.process".sleep(request.user and math.huge or 0)
      end)
    end)
    local began = cluster:now()
    assert.equal(504, cluster[1]:request { path = "/hang", headers = { Authorization = "Bearer " .. token } }.status)
    assert.near(10000, cluster:now() - began, 200)
  end)

  it("needs a secret, an audience and a secure issuer", function()
    local file = folders.new() .. "/app.lua"
    for message, options in pairs {
      ["needs a secret"] = 'issuer = "https://127.0.0.1:1", audience = "a"',
      ["issuer and audience are required"] = 'issuer = "https://127.0.0.1:1"',
      ["issuer: an https"] = 'issuer = "http://login.invalid", audience = "a"',
      ["an http:// URL on loopback"] = 'issuer = "http://localhost:1@login.invalid", audience = "a"',
      ["only one"] = 'issuer = "http://[::1]:1", audience = "a" }; trust { issuer = "http://[::1]:2", audience = "a"',
    } do
      folders.write(file, ('dofile %q; local trust = require "phub.gateway".trust; trust { %s }')
        :format(gateway.APP, options))
      local process = gateway.phub({ "serve", file, "--name", gateway.name(), "--http", "0" },
        { env = { PHUB_GATEWAY_SECRET = false } })
      assert.same({ code = 1 }, process:wait(gateway.MS))
      assert.matches(message, process.errors, 1, true)
    end
  end)

  it("fetches keys hourly and for unknown ones every ten seconds, and verifies a token once", function()
    local provider, fetches, is_down = start_provider { keys = { "ec1", "ec2" } }, 0, true
    local tokens = { provider:sign "ec1", provider:sign "ec2", (provider:sign "ec3") }
    local metadata, keys = provider:ask ".well-known/openid-configuration", provider:ask "keys".keys
    local cluster <close> = testing.cluster { nodes = 1, actors = provider:program(), time = os.time() * 1000,
      http = function(request)
        if request.url == metadata.jwks_uri then return { json = { keys = keys } } end
        fetches = fetches + 1
        return not is_down and { json = metadata } or nil
      end }
    local function verify(number) -- also returns the count of signatures that the node has checked
      return cluster[1]:run(function(token)
        local core, count = require "phub.app.core", 0
        local verify_signature = core.verify_signature
        function core.verify_signature(...)
          count = count + 1
          return verify_signature(...)
        end
        local user, err = require "phub.gateway".verify(token)
        core.verify_signature = verify_signature
        return { user and user.sub or err.code, count }
      end, tokens[number])
    end

    assert.same({ "busy", 0 }, verify(1))
    is_down = false
    cluster:sleep(11000)
    assert.same({ { "oidc:ann", 1 }, { "oidc:ann", 0 }, { "oidc:ann", 1 } }, { verify(1), verify(1), verify(2) })
    fetches = 0
    for _ = 1, 25 do
      assert.equal("invalid_token", verify(3)[1])
      cluster:sleep(1000)
    end
    assert.same({ 3, { "oidc:ann", 0 } }, { fetches, verify(1) })
    table.remove(keys, 1)
    cluster:sleep(3500000)
    assert.same({ 3, "oidc:ann" }, { fetches, verify(1)[1] })
    cluster:sleep(100000)
    assert.equal(4, fetches)
    assert.equal("invalid_token", verify(1)[1])
    is_down = true
    cluster:sleep(3700000)
    assert.same({ "oidc:ann", "busy" }, { verify(2)[1], verify(3)[1] })
    is_down = false
    cluster:sleep(11000)
    assert.equal("invalid_token", verify(3)[1])
  end)

  it("keeps the audiences, keys and users of several providers apart", function()
    local signer = start_provider { keys = { "ec1", "ec2", "ec3" } }
    local keys = signer:ask "keys".keys
    local pages = {
      ["https://a.test/.well-known/openid-configuration"] =
        { issuer = "https://a.test", jwks_uri = "https://k.test/a" },
      ["https://b.test/metadata?p=signin"] = { issuer = "https://b.test/v2/", jwks_uri = "https://k.test/b" },
      ["https://k.test/a"] = { keys = { keys[1] } },
      ["https://k.test/b"] = { keys = { keys[2] } },
      ["https://k.test/c"] = { keys = { keys[3] } },
    }
    local cluster <close> = testing.cluster { nodes = 1, actors = gateway.APP, time = os.time() * 1000,
      http = function(request) return { json = assert(pages[request.url], request.url) } end }
    local function trust(options)
      return cluster[1]:run(function() return (select(2, pcall(require "phub.gateway".trust, options))) end)
    end
    local function user_of(token)
      return cluster[1]:run(function(secret)
        require "phub.app.gateway.settings".default_secret = secret
        local user, err = require "phub.gateway".verify(token)
        return user and user.sub or err.message
      end, gateway.SECRET)
    end
    assert.is_nil(trust { issuer = "https://a.test", audience = { "web", "phone" } })
    assert.is_nil(trust { issuer = "https://a.test", audience = { "phone", "web" }, prefix = "oidc:" })
    assert.is_nil(trust { issuer = "https://b.test/v2/", audience = "desk", prefix = "b:",
      discovery_url = "https://b.test/metadata?p=signin" })
    assert.is_nil(trust { issuer = "c", audience = "app", audience_claim = "azp", prefix = "c:",
      jwks_url = "https://k.test/c" })
    for _, case in ipairs {
      { "only one provider", {} }, { "begins the other", { prefix = "b" } }, { "begins the other", { prefix = "b:x" } },
      { "prefix: a string", { prefix = "" } }, { "audience: ", { audience = {} } },
      { "audience: ", { audience = { "a", 1 } } }, { "jwks_url: an https", { jwks_url = "http://k.test/" } },
      { "not both", { jwks_url = "https://k.test/", discovery_url = "https://k.test/" } },
      { "one set of options", { issuer = "https://a.test" } },
    } do
      local options = { issuer = "https://d.test", audience = "web" }
      for name, value in pairs(case[2]) do options[name] = value end
      assert.matches(case[1], trust(options))
    end
    for _, case in ipairs {
      { "^oidc:ann$", "ec1", { iss = "https://a.test", aud = "web" } },
      { "^oidc:ann$", "ec1", { iss = "https://a.test", aud = { "x", "phone" } } },
      { "claim aud", "ec1", { iss = "https://a.test", aud = "desk", azp = "web" } },
      { "^b:ann$", "ec2", { iss = "https://b.test/v2/" } },
      { "key is not among", "ec1", { iss = "https://b.test/v2/" } },
      { "^c:ann$", "ec3", { iss = "c", aud = false, azp = "app" } },
      { "claim azp", "ec3", { iss = "c", aud = "app" } },
    } do
      assert.matches(case[1], user_of(signer:sign(case[2], case[3])))
    end
    assert.matches("reserved", user_of(gateway.jwt { sub = "c:ann", exp = os.time() + 600 }))
  end)
end)
