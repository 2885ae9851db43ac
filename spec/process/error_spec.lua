local process = require "phub.process"
local err = require "phub.internal.error"

describe("an error", function()
  it("has a code, a message and further fields, and prints as one line", function()
    local e = err.new("invalid_option", "cookie: a string\n\texpected", { key = "cookie" })
    assert.equal("invalid_option", e.code)
    assert.equal("cookie", e.key)
    assert.equal("invalid_option: cookie: a string expected", tostring(e))
    assert.is_true(err.is(e))
    assert.is_false(err.is({ code = "x", message = "y" }))
    assert.is_false(err.is("x"))
  end)

  it("shows why a process ended", function()
    assert.equal("exit: it ended (shutdown)", tostring(err.new("exit", "it ended", { reason = "shutdown" })))
    assert.equal("exit: it ended (boom)",
      tostring(err.new("exit", "it ended", { reason = { "error", "boom", "traceback" } })))
  end)

  it("is what functions return", function()
    local _, e = process.send("spec_nobody", 1)
    assert.is_true(err.is(e))
    assert.equal("noproc: no process is registered as 'spec_nobody'", tostring(e))
  end)
end)

describe("phub", function()
  it("names its functions as people know them", function()
    local phub = require "phub"
    for name, call in pairs {
      ["phub.process.sleep"] = { process.sleep, "x" }, ["phub.gen_server.call"] = { phub.gen_server.call },
      ["phub.get_pid"] = { phub.get_pid }, ["phub.handle_signals"] = { phub.handle_signals },
    } do
      local _, message = pcall(table.unpack(call))
      assert.is_truthy(message:find(("to '%s'"):format(name), 1, true), message)
    end
  end)

  it("says which Lua it needs", function()
    local chunk = assert(loadfile("lua/phub/internal/lua_version.lua", "t", { _VERSION = "Lua 5.3", error = error }))
    local ok, message = pcall(chunk)
    assert.is_false(ok)
    assert.equal("phub needs Lua 5.4 or 5.5, and this is Lua 5.3: run lua5.4, or busted --lua=lua5.4", message)
  end)
end)
