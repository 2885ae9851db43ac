-- What a C program that embeds Lua keeps for itself: its allocator and its globals.
local compile_host = require "spec.support.compile_host"
local os_process = require "spec.support.os_process"

describe("a host program", function()
  local path

  setup(function() path = compile_host "spec/support/host.c" end)
  teardown(function() os.remove(path) end)
  after_each(os_process.finish)

  local function output(code, env)
    local p = os_process.start(path, { args = { code }, env = env })
    assert.same({ code = 0 }, p:wait(), p.errors)
    return p.out, p.errors
  end

  it("may set an allocator after it has loaded phub", function()
    assert.equal("true\n", (output([[
      local phub = require "phub"
      print(host.has_stock_allocator())
      host.set_allocator()
      phub.run(function()
        local list = {}
        for i = 1, 10000 do list[i] = { i } end
      end)
      collectgarbage()]], { PHUB_MALLOC = false })))
  end)

  it("gets mimalloc if it asks for that, or is the standalone interpreter", function()
    local CODE = "require 'phub' print(host.has_stock_allocator())"
    local expected = (os.getenv "LD_PRELOAD" or ""):find "san" and "true\n" or "false\n" -- a sanitizer's malloc stays
    assert.equal(expected, (output(CODE, { PHUB_MALLOC = "mimalloc" })))
    local named = [[bash -c 'exec -a /usr/bin/lua5.4 "$0" "$1"' ]] .. ("%s %q"):format(path, CODE)
    assert.equal(expected, (select(2, os_process.sh(named, nil, { env = { PHUB_MALLOC = false } }))))
  end)

  it("is told which standard libraries are missing", function()
    for name in ("coroutine debug math os package table utf8"):gmatch "%S+" do
      local said = output(("%s = nil print(select(2, pcall(require, 'phub')))"):format(name))
      assert.matches("missing from the globals: " .. name .. ".", said, 1, true)
    end
    assert.matches("globals: debug, os.", output "debug, os = nil print(select(2, pcall(require, 'phub')))", 1, true)
  end)

  it("is warned if io is missing, and can still run processes", function()
    local said, log = output "io = nil print(require 'phub'.run(function() return 'ran' end))"
    assert.equal("ran\n", said)
    assert.matches("warn: the standard library io is missing", log)
  end)
end)
