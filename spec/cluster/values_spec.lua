-- Values that travel between nodes, and those that cannot.
local cluster = require "spec.support.cluster"
local os_process = require "spec.support.os_process"

-- A server that answers a call with the result of a chunk.
local SERVER = [[
  local server = {
    init = function() return 0 end,
    handle_call = function(n, chunk, from) return load(chunk, "@chunk", "t", _ENV)(n, from), n + 1 end,
  }
  phub.process.register("server", assert(phub.gen_server.start(server)))
]]

-- -> the reply's text, and the error's code and message
local CALL = [[
  local reply, err = phub.gen_server.call({ "server", (...) }, select(2, ...), math.huge)
  return tostring(reply), err and err.code, err and err.message
]]

describe("a reply to another node", function()
  local c

  before_each(function()
    c = cluster.start(3, { hub = false })
    c:settle()
    c[2]:eval(SERVER)
  end)

  after_each(function()
    c:stop()
    os_process.finish()
  end)

  it("that cannot travel gives its caller the error, and the server goes on", function()
    local name = c[2].name
    assert.same({ "nil", "not_serialisable", "reply.f: function" },
      { c[1]:eval(CALL, name, "return { f = print }") })
    assert.same({ "nil", "too_large", "reply: larger than max_message" },
      { c[1]:eval(CALL, name, "return ('x'):rep(1024):rep(65 << 10)") })
    assert.same({ "2" }, { c[1]:eval(CALL, name, "return (...)") })
  end)

  it("has pids as keys", function()
    assert.same({ c[2].name, 5 }, { c[1]:eval([[
      local reply = assert(phub.gen_server.call({ "server", (...) }, "return { [phub.process.self()] = 5 }"))
      local pid, n = next(reply)
      return pid.node, n
    ]], c[2].name) })
  end)

  it("that cannot travel gives its caller the error from a node that the call was passed on to", function()
    c[3]:eval [[
      phub.process.spawn(function()
        phub.process.register "helper"
        local from = phub.process.receive()
        replied = select(2, phub.gen_server.reply(from, { f = print })).code
      end)
      phub.process.yield()
    ]]
    local chunk = ([[
      local _, from = ...
      phub.process.send({ "helper", %q }, from)
      return phub.gen_server.noreply
    ]]):format(c[3].name)
    assert.same({ "nil", "not_serialisable", "reply.f: function" }, { c[1]:eval(CALL, c[2].name, chunk) })
    assert.equal("not_serialisable", c[3]:eval "while not replied do phub.process.sleep(1) end return replied")
  end)
end)
