-- also: thread
-- phub.crypto, with the test vectors of FIPS 180 and 202, and of RFC 1321, 2202, 4231, 4648 and 7914.
-- quick: phub.crypto
local phub = require "phub"
local core = require "phub.core"
local crypto = require "phub.crypto"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

describe("phub.crypto", function()
  it("gives the published digests and HMACs", function()
    for algorithm, expected in pairs {
      md5 = "900150983cd24fb0d6963f7d28e17f72", sha1 = "a9993e364706816aba3e25717850c26c9cd0d89d",
      sha224 = "23097d223405d8228642a477bda255b32aadbce4bda0b3f7e36c9da7",
      ["SHA-256"] = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
      sha384 = "cb00753f45a35e8bb5a03d699ac65007272c32ab0eded1631a8b605a43ff5bed8086072ba1e7cc2358baeca134c825a7",
      sha512 = "ddaf35a193617abacc417349ae20413112e6fa4e89a97ea20a9eeee64b55d39a" ..
        "2192992a274fc1a836ba3c23a3feebbd454d4423643ce80e2a9ac94fa54ca49f",
      ["sha3-256"] = "3a985da74fe225b2045c172d6bd390bd855f086e3e9d525b46bfe24511431532",
      ["sha3-512"] = "b751850b1a57168a5693cd924b6b096e08f621827444f70d884f5d0240d2712e" ..
        "10e116e9192af3c91a7ec57647e3934057340b4cf408d5a56592f8274eec53f0",
    } do
      assert.equal(expected, crypto.hex(crypto.digest(algorithm, "abc")))
    end
    for algorithm, expected in pairs {
      md5 = "750c783e6ab0b503eaa86e310a5db738", sha1 = "effcdf6ae5eb2fa2d27416d5f184df9c259a7c79",
      sha256 = "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843",
      sha512 = "164b7a7bfcf819e2e395fbe73b56e0a387bd64222e831fd610270cd7ea250554" ..
        "9758bf75c05a994a6d034f65f8f0e6fdcaeab1a34d4a6b4b636e070a38bce737",
    } do
      assert.equal(expected, crypto.hex(crypto.hmac(algorithm, "Jefe", "what do ya want for nothing?")))
    end
    assert.equal("60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54",
      crypto.hex(crypto.hmac("sha256", ("\xAA"):rep(131), "Test Using Larger Than Block-Size Key - Hash Key First")))
    assert.equal(require "openssl.hmac".new("", "sha256"):final "\0", crypto.hmac("sha256", "", "\0"))
  end)

  it("encodes and decodes all bytes", function()
    for size, text in ipairs { "Zg==", "Zm8=", "Zm9v", "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy" } do
      assert.equal(text, crypto.base64(("foobar"):sub(1, size)))
    end
    local bytes = ""
    for code = 255, -1, -1 do
      assert.equal(require "mime".b64(bytes) or "", crypto.base64(bytes))
      for _, name in ipairs { "hex", "base64", "base64url" } do
        assert.equal(bytes, crypto["from_" .. name](" " .. crypto[name](bytes):gsub("(...)", "%1\r\n")))
      end
      bytes = bytes .. string.char(code & 255)
    end
    assert.same({ "\xAB", "f", "\xFB\xFF" },
      { crypto.from_hex "aB", crypto.from_base64 "Zg", crypto.from_base64url "-_8=" })
    for name, texts in pairs {
      from_hex = { "a", "0x", "é" }, from_base64 = { "Z", "Zg=", "Z===", "====", "Zg==Zg==", "-_8=" },
      from_base64url = { "+/8" },
    } do
      for _, text in ipairs(texts) do assert.equal("invalid_argument", select(2, crypto[name](text)).code, text) end
    end
  end)

  it("compares strings, and makes random ones", function()
    assert.same({ true, true, false, false, false }, {
      crypto.equal("", ""), crypto.equal("a\0b", "a\0b"), crypto.equal("a\0b", "a\0c"), crypto.equal("a", "ab"),
      crypto.equal("a", ""),
    })
    assert.same({ 0, 70000 }, { #crypto.random(0), #crypto.random(70000.0) })
    assert.not_equal(crypto.random(16), phub.crypto.random(16))
  end)

  it("names a wrong argument without showing it", function()
    for pattern, call in pairs {
      ["#1 to 'hmac' %(one of sha256"] = function() crypto.hmac("hunter2", "sha256", "") end,
      ["#2 to 'hmac' %(string expected, got nil"] = function() crypto.hmac("sha256", nil, "") end,
      ["#2 to 'equal'"] = function() crypto.equal("hunter2", false) end,
      ["#1 to 'random' %(an integer from 0"] = function() crypto.random(-1) end,
      ["#1 to 'hash_password'"] = function() crypto.hash_password(1234) end,
    } do
      local _, message = pcall(call)
      assert.matches("crypto_spec.lua:%d+: bad argument " .. pattern, message)
      assert.not_matches("hunter2", message)
    end
  end)

  local VECTOR = "$scrypt$ln=10,r=8,p=16$TmFDbA$" .. crypto.base64(crypto.from_hex [[
    fdbabe1c9d3472007856e7190d01e9fe7c6ad7cbc8237830e77376634b373162
    2eaf30d92e22a3886ff109279d9830dac727afb94a83ee6d8360cbdfa2cc0640]])

  it("hashes passwords with a salt, and verifies the published scrypt vector", function()
    local hash = crypto.hash_password "pässword"
    assert.matches("^%$scrypt%$ln=15,r=8,p=3%$[%w+/]+%$[%w+/]+$", hash)
    assert.not_equal(hash, crypto.hash_password "pässword")
    assert.is_true(crypto.verify_password("pässword", hash))
    assert.same({ true, false, false }, {
      crypto.verify_password("password", VECTOR), crypto.verify_password("Password", VECTOR),
      crypto.verify_password "a",
    })
    for _, wrong in ipairs {
      "", "password", VECTOR:match "^.*%$", VECTOR:gsub("ln=10", "ln=40"), VECTOR:gsub("r=8", "r=0"),
      (VECTOR:gsub("ln=10,r=8", "ln=16,r=1")),
    } do
      assert.equal("invalid_argument", select(2, crypto.verify_password("password", wrong)).code)
    end
  end)

  it("runs two hashes at a time beside other work, even if their callers are killed", function()
    local offload, running, most, begun = core.offload, 0, 0, 0
    finally(function() core.offload = offload end)
    function core.offload(...)
      running, begun = running + 1, begun + 1
      most = math.max(most, running)
      local key = offload(...)
      running = running - 1
      return key
    end
    local callers = {}
    for i = 1, 1000 do callers[i] = phub.process.spawn(crypto.hash_password, "flood") end
    repeat phub.process.sleep(1) until begun >= 2
    assert.equal("ab", phub.process.offload("string", "lower", "AB"))
    for _, pid in ipairs(callers) do phub.process.kill(pid, "kill") end
    assert.is_true(crypto.verify_password("password", VECTOR))
    assert.equal(2, most)
    assert.is_true(begun < 100, begun)
  end)

  describe("in a method", function()
    after_each(folders.remove)

    it("gives a replay the same values, and has no effect", function()
      local file = folders.new() .. "/app.lua"
      folders.write(file, [[
        local actor, crypto = require "phub.actor", require "phub.crypto"
        local Safe, runs = actor("safe", {}), {}
        function Safe:fail() error(#crypto.random(8) .. " bytes") end
        function Safe:make()
          local values = { crypto.random(16), crypto.hash_password "a", actor.step("inner", function()
            return crypto.random(4)
          end) }
          table.insert(runs, values)
          assert(#runs > 1, "the first run fails after an effect")
        end
        function Safe:runs() return runs end
      ]])
      local cluster <close> = testing.cluster { nodes = 1, actors = file }
      local function call(method)
        return cluster[1]:run(function(name)
          local safe = require "phub.actor"("safe")("a", { timeout = 600000 })
          return safe[name](safe)
        end, method)
      end
      assert.is_true(select(2, call "fail").rolled_back)
      call "make"
      local runs = call "runs"
      assert.equal(2, #runs)
      assert.same(runs[1], runs[2])
    end)
  end)
end)
