-- skip: thread valgrind (they delay signals, so samples land elsewhere)
-- slow: it keeps three nodes busy for each kind of code
-- `phub profile` on real nodes.
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local APP = "spec/app/support/profiled.lua"

describe("phub profile", function()
  local nodes
  setup(function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, ("dofile %q\n"):format(APP) .. [[
      local core, is_sampling = require "phub.core", false
      for name, result in pairs { sampler_start = true, sampler_stop = false } do
        local original = core[name]
        core[name] = function(...)
          is_sampling = result
          return original(...)
        end
      end
      require "phub.gateway".route("GET /sampling", function() return { json = { is_sampling } } end)
    ]])
    nodes = gateway.cluster(file)
    eventually(function() return nodes[2]:post "/shop/zebra/buy" == 200 end, gateway.MS)
  end)
  teardown(gateway.finish)

  local function start(...) return gateway.phub { "profile", "--at", nodes[1].name, ... } end

  local function await_sampling(expected, first)
    for i = first or 1, #nodes do
      eventually(function() return select(2, nodes[i]:get "/sampling")[1] == expected end, gateway.MS)
    end
  end

  local function profile_under_load(request, ...)
    local process = start(...)
    local connection <close> = nodes[2]:connect()
    while process:is_running() do
      assert.equal(200, (connection:send(request:match "(%S+) (%S+)"):response()))
    end
    assert.same({ code = 0 }, process:wait(gateway.MS), process.errors)
    assert.not_matches("zebra", process.out)
    return process.out
  end

  -- A slow machine needs longer for enough samples.
  local function sample(request, weight_pattern, ...)
    for _, seconds in ipairs { "0.4", "1", "3", "10", "30" } do
      local text = profile_under_load(request, "--seconds", seconds, ...)
      if tonumber(text:match(weight_pattern) or 0) >= 40 then return text end
    end
    error "too few samples"
  end

  for _, case in ipairs {
    { "POST /shop/zebra/buy", "costly " .. APP .. ":2 method shop.buy" },
    { "POST /shop/zebra/step", "costly " .. APP .. ":2 method shop.step" },
    { "POST /shop/zebra/read", "costly " .. APP .. ":2 reader shop.read" },
    { "GET /shop/zebra", "costly " .. APP .. ":2 view shop" },
    { "POST /deep/zebra", "costly " .. APP .. ":2 route POST /deep/{id}" },
    { "POST /search", "search " .. APP .. ":9 route POST /search" },
    { "POST /loaded", "function [string]:0 route POST /loaded" },
    { "POST /shop/zebra/order", "costly " .. APP .. ":2 task shop.ship" },
  } do
    it("begins with the costly function of " .. case[1], function()
      local text = sample(case[1], "^[^\n]-(%d+) ms  %a")
      assert.equal(case[2], (text:match "ms +([^\n]*)":gsub(" +", " ")), text)
      assert.matches("on 3 nodes\n$", text)
    end)
  end

  it("counts the saving of a large state for its method", function()
    local stack = "method shop.save;[^\n]*once_unpack %[C%] (%d+)"
    assert.matches(stack, sample("POST /shop/large/save", stack, "--folded"))
  end)

  it("prints folded stacks, and JSON of one node", function()
    local text = sample("POST /search", "route POST /search;[^\n]*;search [^;]*:9;find %[C%] (%d+)", "--folded")
    for line in text:gmatch "[^\n]+" do assert.matches("%S %d+$", line) end
    local answer = dkjson.decode(sample("POST /search", '"ms": ?(%d+)', "--json", "--node", nodes[2].name))
    assert.is_nil(answer.cpu_ms[nodes[1].name])
    assert.is_true(answer.cpu_ms[nodes[2].name] > 0)
    assert.is_string(answer.functions[1].place)
  end)

  it("refuses bad options, and names a node that it cannot sample", function()
    for _, wrong in ipairs { "0", "soon", "1e9" } do
      assert.equal(2, start("--seconds", wrong):wait(gateway.MS).code)
    end
    local process = start("--node", "absent@127.0.0.1")
    assert.equal(1, process:wait(gateway.MS).code)
    assert.matches("absent@127.0.0.1 is not in the profile", process.errors)
  end)

  it("outlasts another profile, and ends with its command or the node that was asked", function()
    await_sampling(false)
    local process = start("--seconds", "3600")
    await_sampling(true)
    assert.equal(0, start("--seconds", "0.01"):wait(gateway.MS).code)
    await_sampling(true)
    process:kill()
    await_sampling(false)

    process = start("--seconds", "3600")
    await_sampling(true)
    nodes[1].process:kill()
    await_sampling(false, 2)
    assert.equal(3, process:wait(gateway.MS).code)
  end)
end)
