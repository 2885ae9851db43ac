-- A node reports certificates that are about to expire, and follows their files.
local cluster = require "spec.support.cluster"
local certificates = require "spec.support.certificates"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local DAY = 24 * 3600
local NOW = os.time()

-- PEM of a certificate for the request of `name`, which is valid between these days from now.
local function sign(name, signer, from, to)
  local function date(days) return os.date("!%Y%m%d%H%M%SZ", NOW + math.floor(days * DAY)) end
  local path = folders.new() .. "/signed.pem"
  certificates.run(("cd %s && openssl ca -batch -notext -config ca.conf -outdir %s -extfile %s.ext -startdate %s " ..
    "-enddate %s -keyfile %s.key %s -in %s.csr -out %s"):format(certificates.dir(), folders.new(), name, date(from),
    date(to), signer, name == signer and "-selfsign" or "-cert " .. signer .. ".pem", name, path))
  return folders.read(path)
end

local function stock(name) return folders.read(("%s/%s.pem"):format(certificates.dir(), name)) end

describe("a certificate", function()
  local c, folder

  local function install(cert, ca)
    folders.write(folder .. "/cert.pem", cert or stock "127.0.0.1")
    folders.write(folder .. "/ca.pem", ca or stock "ca")
  end

  -- Returns the problem's text or false, and the days until the earliest end.
  local function report(cert, ca)
    install(cert, ca)
    local text, earliest = c[1]:eval [[
      local text = false
      for _, problem in ipairs(require "phub.inspect.problems".here {}) do
        if problem.kind == "certificate_expires" then text = assert(problem.allows_stop) and problem.text end
      end
      return text, phub.metrics().certificate_expiry_timestamp_seconds
    ]]
    return text, (earliest - NOW) / DAY
  end

  setup(function()
    folder = folders.new()
    install()
    c = cluster.start(1, { node = ("{ tls = { cert = %q, key = %q, ca = %q } }"):format(
      folder .. "/cert.pem", certificates.dir() .. "/127.0.0.1.key", folder .. "/ca.pem") })
  end)

  teardown(function()
    c:leave()
    os_process.finish()
    folders.remove()
  end)

  it("is a problem in the last tenth of its lifetime, but at most 30 days before its end", function()
    for _, case in ipairs { { -92, 8, true }, { -88, 12, false }, { -1000, 29, true }, { -1000, 31, false },
      { 0, 1, false } } do
      local text, days = report(sign("127.0.0.1", "ca", case[1], case[2]))
      assert.same({ case[3], case[2] }, { text ~= false, days })
    end
    assert.matches("the certificate /CN=127.0.0.1, which has expired at 2021%-01%-01", (report(stock "expired")))
  end)

  it("of a CA is one too, also if the node's own ends sooner", function()
    local text, days = report(sign("127.0.0.1", "ca", 0, 1), sign("ca", "ca", -1000, 20))
    assert.matches("the CA /CN=ca, which expires", text)
    assert.equal(1, days)
    assert.matches("the CA /CN=issuer", (report(stock "issued" .. sign("issuer", "ca", -1000, 20))))
  end)

  it("of an expired CA counts only if the node depends on it", function()
    local expired = sign("ca", "ca", -1000, -1)
    assert.matches("the CA /CN=ca, which has expired", (report(nil, expired)))
    local text, days = report(nil, expired .. stock "ca" .. sign("other-ca", "other-ca", -1000, -1))
    assert.is_false(text)
    assert.is_true(days > 30)
  end)

  it("stays a problem while its replacement cannot be used", function()
    assert.is_string((report(sign("127.0.0.1", "ca", -1000, 5))))
    assert.is_string((report(stock "stranger"))) -- for another key
    assert.is_false((report()))
  end)
end)
