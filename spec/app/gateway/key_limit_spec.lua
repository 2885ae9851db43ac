-- The limit on the memory of keys, as an operator sets it and as clients see it.
local gateway = require "spec.app.support.gateway"
local websocket = require "spec.app.support.websocket"

describe("--max-key-memory", function()
  after_each(gateway.finish)

  it("refuses new keys over HTTP and WebSockets, and names the limit", function()
    local node = gateway.serve(gateway.APP, { secret = gateway.SECRET, args = { "--max-key-memory", "1" } })
    local args = { bytes = 300000 }
    local function call(key) -- to an actor of its own, because a further key would seal the previous one
      return node:post(("/probe/%s/text"):format(key or "a"), args, { ["Idempotency-Key"] = key })
    end
    for key = 1, 4 do assert.equal(200, (call(key))) end

    local status, body, headers = call "new"
    assert.same({ 503, "busy", "1" }, { status, body.error.code, headers["retry-after"] })
    assert.matches("max_key_memory", body.error.message)
    assert.equal(200, (call(1)))
    assert.equal(200, (call(nil)))

    local client = websocket.open(node)
    assert.same(body.error, client:ask { call = "probe/new/text", args = args, key = "new" }.error)
    assert.equal(args.bytes, #client:ask { call = "probe/1/text", args = args, key = "1" }.result)
  end)

  it("takes only a whole number of MiB", function()
    for _, wrong in ipairs { "0", "1.5", "512M", "1073741824" } do
      local process = gateway.phub { "serve", gateway.APP, "--max-key-memory", wrong }
      assert.not_equal(0, process:wait(gateway.MS).code)
      assert.matches("--max-key-memory: a number of MiB", process.errors, 1, true)
    end
  end)
end)
