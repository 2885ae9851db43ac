-- OpenSSL that cannot make a proof of the cookie: a provider that is not loaded, FIPS mode.
local os_process = require "spec.support.os_process"

local CONFIG = [[
openssl_conf = init
[init]
providers = providers
[providers]
null = null
[null]
activate = 1
]]

describe("without an HMAC of OpenSSL", function()
  local config = os.tmpname()
  setup(function()
    local f <close> = assert(io.open(config, "w"))
    f:write(CONFIG)
  end)
  teardown(function() os.remove(config) end)
  after_each(os_process.finish)

  it("a connection fails, and says why", function()
    local code = [[
local phub = require "phub"
local name, other = ...
phub.run(function()
  assert(phub.node.start { name = name .. "@127.0.0.1", cookie = "a secret" })
  print(phub.node.self()) io.flush()
  if other then
    local ok, err = phub.node.connect(other, 5000)
    print(ok, err.code, err.message)
  else
    phub.process.receive()
  end
end)]]
    local id = require "luv".os_getpid()
    local server = os_process.lua(code, { args = { "hmac-a" .. id } })
    local name = server:line()
    local client = os_process.lua(code, { args = { "hmac-b" .. id, name }, env = { OPENSSL_CONF = config } })
    client:line()
    assert.equal("nil\tcrypto\t" .. name .. ": OpenSSL cannot perform a cryptographic operation", client:line())
    client:expect_error("OpenSSL cannot make an HMAC%-SHA256, no connection: error:")
    assert.same({ code = 0 }, client:wait())
    server:kill()
  end)
end)
