-- The command `phub` and children with exactly_once.
local cluster = require "spec.support.cluster"
local os_process = require "spec.support.os_process"

local fixture = assert(loadfile("spec/cluster/command_fixture.lua", "t", _ENV))()
local SERVER = fixture.SERVER

describe("the command phub", function()
  local c

  local function phub(args, env)
    local all = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = c and c[1].address or false }
    for k, v in pairs(env or {}) do all[k] = v end
    local p = os_process.script("lua/bin/phub", { args = args, env = all })
    p:close_stdin()
    return p:wait().code, p.out, p.errors
  end

  local function words(line)
    local list = {}
    for word in line:gmatch "%S+" do list[#list + 1] = word end
    return list
  end

  -- The command has this exit code, writes that, and complains so.
  local function says(line, code, out, errors, env)
    local got, text, complaint = phub(type(line) == "table" and line or words(line), env)
    assert.equal(code, got, text .. complaint)
    if out then assert.matches(out, text) end
    assert.matches(errors or "^$", complaint)
    return text
  end

  describe("beside two nodes", function()
    setup(function()
      c = cluster.start(2, { hub = [[{ hub_id = "house" }]] }):settle()
      for _, node in ipairs(c) do node:eval(SERVER) end
      c[1]:eval [[ came = {}; phub.node.monitor(function(...) came[#came + 1] = { ... } end) ]]
    end)
    teardown(function()
      c:stop()
      c = nil
    end)

    it("starts a child with exactly_once, and casts to it", function()
      c[1]:eval [[ require "spec.support.purse".start_hub(1) ]]
      finally(function() c[1]:eval [[ phub.stop "h" ]] end)
      says("start till spec.told start --exactly-once --hub h", 0)
      assert.is_true(c[1]:eval [[ return phub.child_lookup("h", "till").exactly_once ]])
      says("cast till --value [1,2]", 0, "^$")
      says("call till given --json", 0, "^%[%[1,2%]%]\n$")
      says("stop till --yes", 0)
      says("cast till 1", 1, "^$", "^phub: no_child")
    end)
  end)
end)
