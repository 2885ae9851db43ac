-- What a node answers over HTTP: health, readiness and metrics, and to whom.
local http = require "socket.http"
local ltn12 = require "ltn12"
local mime = require "mime"
local socket = require "socket"
local eventually = require "spec.support.eventually"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local port

-- status, body, headers
local function get(path, headers, method)
  local body = {}
  local ok, status, answered = http.request {
    url = ("http://127.0.0.1:%d%s"):format(port, path), headers = headers, method = method,
    sink = ltn12.sink.table(body),
  }
  return ok and status, table.concat(body), answered
end

local function said(path)
  local status, body = get(path)
  return { status, body }
end

-- A node that runs `code` and says so first.
local function start(options, code)
  local p = os_process.lua(([[
    local phub = require "phub"
    local process = phub.process
    assert(phub.node.start { name = "watched@127.0.0.1", %s })
    io.stdout:setvbuf "no"
    print "started"
    phub.run(function() %s end)
  ]]):format(options:format(port), code or "process.receive()"))
  p:expect "started"
  return p
end

describe("the status of a node", function()
  before_each(function() port = free_ports(1)[1] end)
  after_each(os_process.finish)

  it("tells that the node is well while Lua stands still, until stall_timeout", function()
    local p = start('status = "127.0.0.1:%d"', 'io.read() process.receive()')
    assert.same({ 200, "ok\n" }, said "/health")
    p:write "go on\n"
    p:kill()
    p = start('status = "127.0.0.1:%d", stall_timeout = 20', 'io.read() process.receive()')
    eventually(function() return get "/health" == 503 end)
    assert.same({ 503, "Lua stands still\n" }, said "/health")
    p:write "go on\n"
    eventually(function() return get "/health" == 200 end)
    p:kill()
  end)

  it("tells whether the node is ready, and why not", function()
    local p = start(('status = "127.0.0.1:%%d", join = { "127.0.0.1:%d" }, join_wait = math.huge')
      :format(free_ports(1)[1]))
    assert.same({ 503, "the node looks for others\n" }, said "/ready")
    p:kill()
    p = start('status = "127.0.0.1:%d"', [[
      process.wait_fd(0, "r")
      assert(phub.start_link { hub_id = "h" })
      process.receive()
    ]])
    assert.same({ 503, "the node has no hub yet\n" }, said "/ready")
    p:write "\n"
    eventually(function() return get "/ready" == 200 end)
    p:kill()
  end)

  it("is ready without a hub after 30 s", function()
    local p = start('status = "127.0.0.1:%d"', [[
      local core = require "phub.core"
      local now = core.now
      function core.now() return now() + 30000 end
      print "later"
      process.receive()
    ]])
    p:expect "later"
    assert.same({ 200, "ok\n" }, said "/ready")
    p:kill()
  end)

  it("is not ready while the node leaves, but healthy", function()
    local p = start('status = "127.0.0.1:%d", shutdown_timeout = math.huge', [[
      process.trap_exit(true)
      process.receive()
      print "ends"
      process.receive()
    ]])
    p:signal "term"
    p:expect "ends"
    assert.same({ 503, "the node leaves\n" }, said "/ready")
    assert.same({ 200, "ok\n" }, said "/health")
    p:kill()
  end)

  it("has the numbers of phub.metrics, in the format of Prometheus", function()
    local p = start('status = "127.0.0.1:%d"', [[
      local worker = { init = function() return {} end }
      package.loaded.worker = { start = function() return phub.gen_server.start_link(worker) end,
        fail = function() return process.spawn_link(error, "no water") end }
      local hub = assert(phub.start_link { hub_id = "h" })
      local specs = {}
      for i = 1, 7 do specs[i] = { id = "c" .. i, start = { "worker", "start" } } end
      assert(hub:start_children(specs, { awaitable = true })):await()
      assert(hub:start_child { id = "fails", start = { "worker", "fail" } })
      while phub.metrics().waiting_children == 0 do process.sleep(1) end
      process.kill(hub:get_pid "c3", "kill")
      while not hub:get_pid "c3" or phub.metrics().child_restarts_total == 0 do process.sleep(1) end
      for name, value in pairs(phub.metrics()) do print(name, value) end
      print "."
      process.receive()
    ]])
    local known = {}
    for line in function() return p:line() end do
      if line == "." then break end
      local name, value = line:match "^(%S+)%s+(%S+)$"
      known["phub_" .. name] = tonumber(value)
    end
    local status, body, headers = get "/metrics"
    assert.equal(200, status)
    assert.equal("text/plain; version=0.0.4; charset=utf-8", headers["content-type"])
    assert.matches("\n$", body)
    local count = 0
    for name, again, kind, sample, value in
      body:gmatch "# HELP (%S+) [^\n]+\n# TYPE (%S+) (%S+)\n([%w_]+) ([%d.e+-]+)\n" do
      assert.same({ name, name }, { again, sample })
      assert.equal(name:find "_total$" and "counter" or "gauge", kind)
      assert.is_true(tonumber(value) >= (kind == "counter" and known[name] or 0), name)
      known[name], count = nil, count + 1
      if name == "phub_children" or name == "phub_local_children" then assert.equal("8", value) end
    end
    assert.is_true(count > 10)
    assert.same({}, known)
    eventually(function() return select(2, get "/metrics"):find "\nphub_waiting_children 1\n" end)
    p:kill()
  end)

  it("shows no children and no log at any path", function()
    local p = start 'status = "127.0.0.1:%d"'
    for _, path in ipairs { "/", "/state", "/children?find=a", "/child?hub=h&id=a" } do
      assert.same({ 404, "the paths are /health, /ready and /metrics; phub console shows the cluster\n" }, said(path))
    end
    assert.equal(200, (get "/metrics?any=query"))
    p:kill()
  end)

  it("needs the token, but for health and readiness", function()
    local p = start 'status = { listen = "127.0.0.1:%d", token = "s3cret" }'
    local function as(authorization) return (get("/metrics", { authorization = authorization })) end
    local status, _, headers = get "/metrics"
    assert.equal(401, status)
    assert.matches("^Basic ", headers["www-authenticate"])
    assert.equal(401, as "Bearer s3cre")
    assert.equal(401, as "Bearer s3crets")
    assert.equal(401, as("Basic " .. mime.b64 "ann:secret"))
    assert.equal(401, as "Basic ???")
    assert.equal(200, as "Bearer s3cret")
    assert.equal(200, as("Basic " .. mime.b64 "ann:s3cret"))
    assert.equal(200, (get "/health"))
    assert.same({ 503, "the node has no hub yet\n" }, said "/ready")
    p:kill()
  end)

  it("answers no page from elsewhere that leads its own name to this machine", function()
    local p = start 'status = "127.0.0.1:%d"'
    for host, expected in pairs { ["evil.example"] = 403, ["localhost.evil.example"] = 403, ["127.0.0.1.evil"] = 403,
      ["10.evil"] = 403, ["127.0.0.2:7070"] = 200, ["LOCALHOST"] = 200,
      ["localhost"] = 200, ["localhost:8080"] = 200, ["127.0.0.1:1"] = 200, ["[::1]:80"] = 200 } do
      assert.equal(expected, (get("/metrics", { host = host })), host)
    end
    p:kill()
  end)

  it("answers though another host has opened many connections, and says nothing", function()
    local p = start 'status = "127.0.0.1:%d"'
    local idle = {}
    for i = 1, 300 do
      idle[i] = socket.tcp()
      assert(idle[i]:bind("127.0.0.2", 0))
      assert(idle[i]:connect("127.0.0.1", port))
    end
    assert.same({ 200, "ok\n" }, said "/health")
    idle[1]:settimeout(0)
    assert.equal("timeout", select(2, idle[1]:receive(1))) -- it is still open: nobody had to wait for its end
    for _, connection in ipairs(idle) do connection:close() end
    p:kill()
  end)

  for what, text in pairs { ["idle connections"] = "", ["half a request"] = "GET /health HTTP/1.1\r\nHost:",
    ["requests that wait for Lua"] = "GET /ready HTTP/1.0\r\n\r\n" } do
    it("is healthy behind " .. what .. " from the address of the probe", function()
      local p = start('status = "127.0.0.1:%d"', 'io.read()')
      local held = {}
      for i = 1, 400 do
        held[i] = assert(socket.connect("127.0.0.1", port))
        held[i]:send(text)
      end
      assert.same({ 200, "ok\n" }, said "/health")
      for _, connection in ipairs(held) do connection:close() end
      p:kill()
    end)
  end

  it("is healthy at the limit of open files, also if an idle connection has the last one", function()
    local p = start('status = "127.0.0.1:%d"', [[
      io.read()
      local files = {}
      repeat
        local file = io.open "/dev/null"
        files[#files + 1] = file
      until not file
      print "full"
      process.receive()
    ]])
    assert.same({ code = 0 }, (os_process.sh(("prlimit --pid %d --nofile=64"):format(p.pid))))
    p:write "\n"
    p:expect "full"
    for _ = 1, 3 do assert.same({ 200, "ok\n" }, said "/health") end
    local idle = assert(socket.connect("127.0.0.1", port))
    assert.same({ 200, "ok\n" }, said "/health")
    idle:close()
    p:expect_error "the limit of open files is reached"
    p:kill()
  end)

  it("changes nothing, and knows what it has not", function()
    local p = start 'status = "127.0.0.1:%d"'
    assert.equal(405, (get("/metrics", nil, "DELETE")))
    assert.equal(404, (get "/nothing?of=it"))
    assert.equal(200, (get("/metrics", nil, "HEAD")))
    p:kill()
  end)

  it("ends with the node, and begins with the next one", function()
    local p = start('status = "127.0.0.1:%d"', ([[
      assert(phub.node.stop())
      print "stopped"
      io.read()
      assert(phub.node.start { name = "again@127.0.0.1", status = "127.0.0.1:%d" })
      local ok, err = phub.node.start { name = "b@127.0.0.1", status = "127.0.0.1:%d" }
      print(err.code)
      process.receive()
    ]]):format(port, port))
    p:expect "stopped"
    assert.is_falsy(get "/health")
    p:write "\n"
    assert.equal("already_started", p:line())
    assert.same({ 503, "the node has no hub yet\n" }, said "/ready")
    local _, err = require "phub".node.start { name = "other@127.0.0.1", status = "127.0.0.1:" .. port }
    assert.equal("address_in_use", err.code)
    assert.is_nil(require "phub".node.address())
    p:kill()
  end)

  it("says which option is wrong", function()
    local node = require "phub".node
    for text, value in pairs {
      ['status: an address "host:port" expected, with a port above 0'] = 7070,
      ['status: listen: an address "host:port" expected, with a port above 0'] = { listen = "127.0.0.1:0" },
      ["status: port: unknown option"] = { listen = "127.0.0.1:1", port = 1 },
      ["status: token: a string of 1 to 1024 printable characters without spaces expected"] =
        { listen = "127.0.0.1:1", token = "a b" },
      ["status: a token is required unless listen is loopback"] = "0.0.0.0:7070",
    } do
      local ok, err = node.start { name = "a@127.0.0.1", status = value }
      assert.is_nil(ok)
      assert.same({ "invalid_option", "status", text }, { err.code, err.key, err.message })
    end
  end)
end)
