-- extra: keeps real nodes under heavy load
-- Admission by queueing delay: what is refused, and what is no overload.
local uv = require "luv"
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local websocket = require "spec.app.support.websocket"

local APP = "spec/app/support/rushed.lua"

local function start(options)
  options = options or {}
  options.app, options.secret = APP, gateway.SECRET
  return gateway.run(options)
end

local function is_overload(status, body) return status == 503 and body.error.message:find "overloaded" ~= nil end

--- Keeps so many requests under way, until one is refused for overload. Returns the count of each status.
local function rush(node, callers, path_of, body, during)
  local pending, counts, sent, has_refusal = {}, { [200] = 0, [503] = 0, [504] = 0 }, 0, false
  local function send(connection)
    sent = sent + 1
    pending[connection:send("POST", path_of(sent), body)] = true
  end
  for _ = 1, callers do send(node:connect()) end
  eventually(function()
    for connection in pairs(pending) do
      if connection:has_input() then
        local status, answer = connection:response()
        counts[status] = counts[status] + 1
        if during and not has_refusal and is_overload(status, answer) then during() end
        has_refusal = has_refusal or is_overload(status, answer)
        if has_refusal then pending[connection] = nil else send(connection) end
      end
    end
    return not next(pending)
  end, gateway.MS)
  return counts
end

local function among(actors, method)
  return function(i) return ("/worker/%d/%s"):format(i % actors, method) end
end

describe("an overloaded gateway", function()
  after_each(gateway.finish)

  it("refuses costly calls without running them, admits cheap ones, and recovers", function()
    local node = start { gateway = "timeout = 4000" }
    local counts = rush(node, 80, among(500, "compute"), { ms = 15 }, function()
      assert.is_false(is_overload(node:post "/worker/other/runs"))
    end)
    assert.is_true(counts[200] > 0)
    local runs = eventually(function() return tonumber((select(2, node:post "/worker/other/runs"))) end, gateway.MS)
    assert.is_true(runs >= counts[200] and runs <= counts[200] + counts[504], runs)
    assert.equal(200, (node:post("/worker/other/compute", { ms = 15 })))
    assert.matches("\nphub_gateway_overloaded_total [1-9]", node:metrics())
  end)

  it("lets the handshakes of devices wait instead", function()
    local node = start { gateway = "timeout = 4000, budgets = { calls = 80 }" }
    local connections = {}
    for i = 1, 130 do connections[i] = websocket.begin(node, nil, "/devices/" .. i) end
    local began = uv.hrtime()
    for _, connection in ipairs(connections) do
      local status = connection:response()
      local has_waited = uv.hrtime() - began > 3e9 -- on a slow machine, the timeout passes
      assert.is_true(status == 101 or has_waited, status)
    end
  end)

  for what, case in pairs {
    ["calls that queue in a few mailboxes"] = { 80, among(4, "compute"), { ms = 15 } },
    ["calls that are too short to be preempted"] = { 400, among(400, "compute"), { ms = 2 } },
    readers = { 50, among(500, "read"), { ms = 25 } },
    ["a route that computes"] = { 40, function() return "/compute" end },
    logins = { 14, function() return "/login" end },
  } do
    it("refuses " .. what, function()
      assert.is_true(rush(start { gateway = "timeout = 4000" }, table.unpack(case))[503] > 0)
    end)
  end

  it("learns of the queue on another node", function()
    local worker = start()
    local join = { "--join", worker.name }
    local observer = start { hub = "runs_children = false", gateway = "timeout = 4000", args = join }
    eventually(function() return observer:post "/worker/a/runs" == 200 end, gateway.MS)
    assert.is_true(rush(observer, 80, among(500, "compute"), { ms = 15 })[503] > 0)
  end)

  it("refuses the calls of a socket", function()
    local client = websocket.open(start { gateway = "timeout = 4000" })
    local function send(id) client:send { id = id, call = ("worker/%d/compute"):format(id), args = { ms = 15 } } end
    for id = 1, 80 do send(id) end
    for id = 81, 2000 do
      local answer = client:next()
      if is_overload(answer.status, answer) then return end
      send(id)
    end
    error "no call was refused"
  end)
end)

describe("it is no overload", function()
  after_each(gateway.finish)

  it("if calls wait for a service, while other processes compute and the machine stalls", function()
    local node, connections = start { gateway = "timeout = 3000" }, {}
    node:post "/background"
    for i = 1, 100 do
      connections[i] = node:connect():send("POST", ("/worker/%d/wait"):format(i % 2 * i))
      if i % 30 == 0 then node.process:signal "stop" end
      uv.sleep(i % 30 == 0 and 400 or 10)
      node.process:signal "cont"
    end
    node:post "/worker/control/open"
    for _, connection in ipairs(connections) do assert.is_number((connection:response())) end
    assert.matches("\nphub_gateway_overloaded_total 0\n", node:metrics())
  end)

  it("if a socket's call without an id waits for longer than the timeout", function()
    local node = start { gateway = "timeout = 200" }
    local client = websocket.open(node)
    eventually(function() return client:ask { call = "worker/a/compute", args = { ms = 0 } }.result end, gateway.MS)
    local before = eventually(function() return client:ask { call = "worker/a/runs" }.result end, gateway.MS)
    -- One write, because the last call is refused only if it spends its timeout behind the others.
    local answer = client:send({ call = "worker/a/wait" }, { call = "worker/a/compute", args = { ms = 0 } },
      { id = 1001, call = "worker/a/runs" }):next()
    assert.same({ 1001, 503 }, { answer.id, answer.status })
    eventually(function() return node:post "/worker/control/open" == 200 end, gateway.MS)
    eventually(function() return client:ask { call = "worker/a/runs" }.result == before + 1 end, gateway.MS)
  end)
end)

describe("a socket's call behind calls without an id", function()
  after_each(gateway.finish)

  it("is answered after its own timeout, and not after all of theirs", function()
    local UNANSWERED = 50
    local node = start { gateway = "timeout = 200" }
    local client = websocket.open(node)
    eventually(function() return client:ask { call = "worker/a/compute", args = { ms = 0 } }.result end, gateway.MS)
    local before = eventually(function() return client:ask { call = "worker/a/runs" }.result end, gateway.MS)
    local function compute(id) client:send { id = id, call = "worker/a/compute", args = { ms = 0 } } end
    client:send { call = "worker/a/wait" }
    for _ = 1, UNANSWERED do compute() end
    compute(1001)
    compute()
    compute(1002)
    for id = 1001, 1002 do
      local answer = client:next()
      assert.same({ id, 503 }, { answer.id, answer.status })
    end
    local timeouts = tonumber(node:metrics():match 'method="compute",status="504"} (%d+)') or 0
    assert.is_true(timeouts < UNANSWERED, timeouts)

    compute()
    eventually(function() return node:post "/worker/control/open" == 200 end, gateway.MS)
    local runs = eventually(function() return client:ask { call = "worker/a/runs" }.result end, gateway.MS)
    assert.equal(before + UNANSWERED + 2, runs)
  end)
end)
