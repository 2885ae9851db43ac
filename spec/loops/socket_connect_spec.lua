-- phub.socket connects to the first address of a host that answers. All addresses are on loopback.
local phub = require "phub"
local luasocket = require "socket"
local socket = require "phub.socket"
local names = require "phub.socket.names"
local free_ports = require "spec.support.free_ports"
local inside = require "spec.support.inside"
local process = phub.process

describe("connect", function()
  local look_up = names.look_up
  local opened, port

  local function keep(object)
    table.insert(opened, object)
    return object
  end

  local function resolve_to(...)
    local list = {}
    for i, address in ipairs { ... } do
      list[i] = { addr = address, family = address:find ":" and "inet6" or "inet" }
    end
    names.look_up = function() return list end
  end

  -- A server whose backlog is full answers no further client.
  local function listen_silently(address)
    keep(assert(luasocket.bind(address, port, 0)))
    for _ = 1, 3 do
      local filler = keep(luasocket.tcp())
      filler:settimeout(0)
      filler:connect(address, port)
    end
  end

  before_each(function()
    opened = {}
    port = free_ports(1)[1] -- free on the other addresses of loopback too
    keep(assert(luasocket.bind("127.0.0.1", port)))
  end)

  after_each(function()
    names.look_up = look_up
    for _, object in ipairs(opened) do object:close() end
  end)

  for _, refusing in ipairs { { "::1" }, { "127.0.0.2" }, { "127.0.0.2", "::1", "127.0.0.3", "127.0.0.4" } } do
    local addresses = { table.unpack(refusing) }
    table.insert(addresses, "127.0.0.1")

    it("goes on after " .. table.concat(refusing, ", "), inside(function()
      resolve_to(table.unpack(addresses))
      assert.equal("127.0.0.1", (keep(assert(socket.connect("host.test", port))):getpeername()))
    end))

    it("may be repeated on one socket after " .. table.concat(refusing, ", "), inside(function()
      local client = keep(socket.tcp())
      for _, address in ipairs(refusing) do
        assert.same({ keep(luasocket.tcp()):connect(address, port) }, { client:connect(address, port) })
      end
      assert.equal(1, client:connect("127.0.0.1", port))
      assert.same({ nil, "already connected" }, { client:connect("::1", port) })
      assert.equal("127.0.0.1", (client:getpeername()))
    end))

    it("without waiting is repeated until it has passed " .. table.concat(refusing, ", "), inside(function()
      resolve_to(table.unpack(addresses))
      local client = keep(socket.tcp())
      client:settimeout(0)
      inside.soon(function()
        local ok, err = client:connect("host.test", port)
        assert(ok or err == "timeout" or err == "Operation already in progress", err)
        return ok
      end)
      assert.equal("127.0.0.1", (client:getpeername()))
    end))
  end

  it("without waiting keeps its connection if the repetition spells the destination differently", inside(function()
    resolve_to "127.0.0.1"
    for _, destination in ipairs { { "127.0.0.1", port }, { "host.test", tostring(port) } } do
      local client = keep(socket.tcp())
      client:settimeout(0)
      client:connect("host.test", port)
      assert.same({ client }, { select(2, socket.select(nil, { client }, 10))[1] })
      local _, own_port = client:getsockname()
      assert(client:connect(table.unpack(destination)))
      assert.equal(own_port, (select(2, client:getsockname())))
    end
  end))

  it("keeps the socket's options and local address", inside(function()
    resolve_to("::1", "127.0.0.2", "127.0.0.1")
    local client = keep(socket.tcp())
    assert(client:bind("127.0.0.5", 0))
    assert(client:setoption("keepalive", true))
    assert(client:connect("host.test", port))
    assert.same({ "127.0.0.5", true }, { client:getsockname(), (client:getoption "keepalive") })
  end))

  it("reports the last failure", inside(function()
    resolve_to("::1", "127.0.0.2", "127.0.0.3")
    assert.same({ nil, "connection refused" }, { socket.connect("host.test", port) })
  end))

  it("goes on after an address that has timed out", inside(function()
    listen_silently "127.0.0.2"
    resolve_to("127.0.0.2", "127.0.0.1")
    local client = keep(socket.tcp())
    client:settimeout(0.05)
    assert(client:connect("host.test", port))
    assert.equal("127.0.0.1", (client:getpeername()))
  end))

  it("tries no further address once another process has closed the socket", inside(function()
    listen_silently "127.0.0.2"
    resolve_to("127.0.0.2", "127.0.0.1")
    local client = socket.tcp()
    process.spawn(function() client:close() end)
    assert.same({ nil, "closed" }, { client:connect("host.test", port) })
  end))
end)
