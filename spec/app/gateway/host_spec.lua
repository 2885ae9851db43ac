-- `phub serve` under the host's limit on files, and its readiness while the program loads.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"

local function run(...)
  local process = gateway.phub { ... }
  return process:wait(gateway.MS).code, process.out
end

local function write_program(text)
  local file = folders.new() .. "/app.lua"
  folders.write(file, 'local phub = require "phub"\n' .. text)
  return file
end

local function await_log(node, pattern)
  eventually(function() return node.process.errors:find(pattern), node.process.errors end, gateway.MS)
end

local function is_full(node) return node:metrics():find 'kind="gateway_full",severity="critical"} 1' ~= nil end

describe("phub serve", function()
  after_each(gateway.finish)

  it("raises its limit on files, but not that of its programs, also after a reload", function()
    local file = write_program [[
      local function report(name) return ("echo %s $(ulimit -Sn) >&2"):format(name) end
      io.stderr:write("node ", require "phub.core".open_files_limit(), "\n")
      os.execute(report "execute")
      io.popen(report "popen"):close()
      assert(phub.process.offload("os", "execute", report "offload"))
      require "luv".spawn("sh", { args = { "-c", report "luv" }, stdio = { 0, 1, 2 } })
      assert(phub.start_link { hub_id = "programs", child_specs = {
        phub.os_process.spec { id = "a", cmd = { "sh", "-c", report "keeper" .. "; exec sleep 600" } } } })
      phub.gateway.route("GET /", function() return {} end)
    ]]
    local node = gateway.serve(file, { within = { "prlimit", "--nofile=300:900" }, args = { "--reload" } })
    local function check(after)
      await_log(node, after .. "node 900")
      for name in ("execute popen offload luv keeper"):gmatch "%S+" do await_log(node, after .. name .. " 300") end
    end
    check ""
    folders.write(file .. ".new", folders.read(file) .. "\n")
    assert(os.rename(file .. ".new", file))
    check "restarting.*"
  end)

  it("leaves low descriptors to luasocket's select, and selects high ones itself", function()
    local node = gateway.serve(write_program [[
      local luasocket = require "socket"
      local plain_select, held = luasocket.select, {}
      phub.gateway.route("GET /", function() return { body = "" } end)
      phub.gateway.route("GET /low/{port}", function(request)
        for i = 1, 300 do held[i] = assert(phub.socket.connect("127.0.0.1", request.params.port)) end
        held[300]:send "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"
        assert(held[300]:receive())
        held.udp = luasocket.udp4() -- as garbage, it would free a low descriptor at some moment
        return { body = tostring(#select(2, plain_select(nil, { held.udp }, 0))) }
      end)
      phub.gateway.route("GET /high", function()
        package.loaded.copas = require "spec.support.copas"
        local copas = require "phub.copas"
        for i = 1, 1024 do held[-i] = assert(io.open "/dev/null") end
        local server = assert(luasocket.bind("127.0.0.1", 0))
        local client = assert(phub.socket.connect(server:getsockname(), (select(2, server:getsockname()))))
        assert(server:getfd() > 1023 and select(3, phub.socket.select({ client }, nil, 0.01)) == "timeout")
        copas.addserver(server, function(accepted)
          accepted:send "hello\n"
          copas.removeserver(server)
        end)
        phub.process.spawn(copas.loop)
        return { body = phub.socket.select({ client })[1]:receive() }
      end)
    ]], { within = { "prlimit", "--nofile=1024:4096" }, args = { "--timeout", "60000" } })
    for _ = 1, 600 do node:connect() end
    assert.equal("1", select(2, node:get("/low/" .. node.port)), node.process.errors)
    assert.equal("hello", select(2, node:get "/high"), node.process.errors)
  end)

  it("reports a gateway that the limit on files fills, and stays ready", function()
    local node = gateway.serve(gateway.APP, { within = { "prlimit", "--nofile=200" } }):await_ready()
    local clients = {}
    for i = 1, 101 do clients[i] = node:connect() end
    local TEXT = "is full: the limit of 200 open files allows 100 connections.*LimitNOFILE"
    await_log(node, TEXT)
    local code, output = run("status", "--at", node.name)
    assert.equal(1, code)
    assert.matches(TEXT, output)
    assert.equal(0, run("ready", "--at", node.name))
    assert.is_true(is_full(node:await_ready()))
    for _, client in ipairs(clients) do client:close() end
    eventually(function() return not is_full(node) end, gateway.MS)
  end)

  it("reports a gateway that has room only for backends", function()
    local node = gateway.serve(gateway.APP, { secret = gateway.SECRET, args = { "--max-connections", "24" } })
    for _ = 1, 20 do node:watch "actor=wallet/a" end
    assert.is_false(is_full(node))
    node:watch "actor=wallet/a"
    assert.equal(503, (node:get("/wallet/ann", gateway.as "ann")))
    await_log(node, "is full: max_connections is 24.*%-%-max%-connections")
    assert.is_true(is_full(node))
  end)

  it("is not ready before its file has loaded, however long that takes", function()
    local file = write_program [[
      local core = require "phub.core"
      local now = core.now
      function core.now() return now() + 3600000 end
      io.stdout:write "loading\n":flush()
      while not io.open(arg[0] .. ".go") do phub.process.sleep(10) end
      phub.gateway.route("GET /", function() return { body = "" } end)
    ]]
    local systemd = assert(require "socket.unix".dgram())
    finally(function() systemd:close() end)
    assert(systemd:bind(file .. ".notify"))
    systemd:settimeout(gateway.MS / 1000)
    local ports, name = free_ports(2), gateway.name() .. "@127.0.0.1"
    gateway.phub({ "serve", file, "--name", name, "--http", tostring(ports[1]), "--status", "127.0.0.1:" .. ports[2] },
      { env = { NOTIFY_SOCKET = file .. ".notify" } }):expect("^loading", gateway.MS)
    assert.equal("STATUS=the node has not loaded its program yet", systemd:receive())
    assert.equal(503, (gateway.at(ports[2]):get "/ready"))
    local code, output = run("ready", "--at", name)
    assert.equal(1, code)
    assert.matches("has not loaded its program", output)
    folders.write(file .. ".go", "")
    repeat until assert(systemd:receive()):find "^READY=1"
    assert.equal(200, (gateway.at(ports[1]):get "/"))
    assert.equal(200, (gateway.at(ports[2]):get "/ready"))
    assert.equal(0, run("ready", "--at", name))
  end)

  it("passes 180 cookies of 15 KiB in all to a route, with a body of any size", function()
    local connection = gateway.serve(write_program [[
      phub.gateway.route("POST /", function(request)
        return { body = (request.headers.cookie or "none") .. #request.body }
      end)
    ]]):connect()
    local cookies = ("a=" .. ("b"):rep(81)):rep(180, "; ")
    for _, size in ipairs { 0, 12000, 100000 } do
      local _, body = connection:send("POST", "/", ("x"):rep(size), { Cookie = cookies }):response()
      assert.is_true(body == cookies .. size)
    end
    assert.equal("none0", (select(2, connection:send("POST", "/"):response())))
  end)
end)
