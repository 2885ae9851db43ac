-- skip: address thread valgrind (hundreds of megabytes)
-- slow: moves 64 MiB between real nodes several times
-- timeout: 600
-- An actor at the limits of rows survives a crash, a rolling restart and its deletion while its neighbours keep answering.
local gateway = require "spec.app.support.gateway"
local socket = require "socket"
local servers = require "spec.support.servers"

local ROWS, BYTES, BATCH, NEIGHBOURS = 100000, 660, 5000, 12

for _, storage in ipairs { "directories", "PostgreSQL" } do
  describe("an actor at the limits of rows with " .. storage, function()
    local postgres
    teardown(function()
      if postgres then postgres:stop() end
      gateway.finish()
    end)

    it("survives a crash and a deploy while its neighbours answer", function()
      postgres = storage == "PostgreSQL" and servers.postgres() or nil
      local nodes, rounds = gateway.cluster("spec/app/support/shelves.lua", nil, postgres and postgres.url), 0

      -- Each neighbour has to answer within the gateway's timeout, and to have all of its rows.
      local function call_neighbours(node)
        rounds = rounds + 1
        for n = 1, NEIGHBOURS do
          local status, count = node:post(("/shelf/%d/fill"):format(n), { name = "items", count = 1, bytes = 1 },
            { ["Idempotency-Key"] = "round " .. rounds })
          assert.same({ 200, rounds }, { status, count })
        end
      end

      local function call_full(node, method, arguments)
        local status, result
        local key = { ["Idempotency-Key"] = "call " .. rounds }
        repeat
          local connection <close> = node:connect():send("POST", "/shelf/full/" .. method, arguments, key)
          repeat call_neighbours(node) until socket.select({ connection.socket }, nil, 0.2)[1]
          status, result = connection:response()
        until status ~= 504 and status ~= 503
        return result
      end

      local function check_full(node)
        assert.same({ count = ROWS, bytes = ROWS * BYTES }, call_full(node, "sum", { name = "items" }))
      end

      for _ = 1, ROWS // BATCH do call_full(nodes[1], "fill", { name = "items", count = BATCH, bytes = BYTES }) end
      assert.equal("too_large", call_full(nodes[1], "fill", { name = "items", count = 1, bytes = 1 }).error.reason)
      for _, signal in ipairs { "kill", "term" } do
        for i, node in ipairs(nodes) do
          local other = nodes[i % #nodes + 1]
          node.process:signal(signal)
          node.process:wait(gateway.MS)
          check_full(other)
          node:start():await_ready()
        end
      end
      check_full(nodes[1])
      assert.is_true(call_full(nodes[1], "close", {}))
      assert.same({ count = 0, bytes = 0 }, call_full(nodes[1], "sum", { name = "items" }))
    end)
  end)
end
