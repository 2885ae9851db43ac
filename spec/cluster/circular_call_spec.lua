-- Two children on different nodes that call each other.
local cluster = require "spec.support.cluster"
local os_process = require "spec.support.os_process"

-- A child that is told a list of calls, { child, timeout } each, makes the first one and passes the rest on.
local MODULE = [[
  package.loaded.passes = { start = function()
    return phub.gen_server.start_link { init = function() return {} end, handle_call = function(_, calls)
      local reply, err = phub.call("h", calls[1][1], { table.unpack(calls, 2) }, calls[1][2])
      return reply or err.code
    end }
  end } ]]

describe("a call to a child on another node that waits for the caller", function()
  local c

  after_each(function()
    c:stop()
    os_process.finish()
  end)

  it("is no timeout, whoever gives up first", function()
    c = cluster.start(2)
    c:settle()
    for _, node in ipairs(c) do node:eval(MODULE) end
    local one, other = c[1]:eval [[
      local specs, on = {}, {}
      for i = 1, 20 do specs[i] = { id = "c" .. i, start = { "passes", "start" } } end
      assert(assert(phub.start_children("h", specs, { awaitable = true })):await():format())
      for i = 1, 20 do on[phub.get_pid("h", "c" .. i).node] = "c" .. i end
      local _, one = next(on)
      local _, other = next(on, next(on))
      return one, other ]]
    -- The first timeout must not expire before the second call has closed the cycle.
    for _, limits in ipairs { { 2000, 10000 }, { 10000, 100 } } do
      assert.equal("circular_call", c[1]:eval([[
        local one, other, first, second = ...
        return phub.call("h", one, { { other, first }, { one, second } }) ]], one, other, table.unpack(limits)))
    end
  end)
end)
