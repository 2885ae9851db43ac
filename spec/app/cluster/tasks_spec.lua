-- skip: thread valgrind (mostly waits for real nodes)
-- Tasks that stream from a server on the loopback interface, on real nodes. `make bench ONLY=tasks` times the cancel.
local actor = require "phub.actor"
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local hidden_actors = require "spec.app.support.hidden_actors"
local os_process = require "spec.support.os_process"
local testing = require "phub.testing"

local MS, APP = 60000, "spec/app/support/assistant.lua"

-- Prints its port, and then what happens to each request. A line of an answer is the request's number. The first
-- request for /hang stops half way, until its client closes the connection.
local SERVER = [[
  local phub, count = require "phub", 0
  io.stdout:setvbuf "line"
  local server = assert(phub.socket.serve("127.0.0.1", 0, function(client)
    local path = client:receive():match " (%S+)"
    repeat until client:receive() == ""
    count = count + 1
    local number = count
    client:send "HTTP/1.1 200 OK\r\n\r\n"
    for i = 1, 10 do
      client:send(number % 10 .. "\n")
      if i == 5 then print "streaming" end
      if path == "/hang" and number == 1 and i == 5 then return print(client:receive() or "closed") end
      phub.process.sleep(path == "/hang" and 0 or 150)
    end
  end))
  print((select(2, server:getsockname())))
  phub.process.sleep(math.huge) ]]

local function call(name, method, ...)
  local assistant = actor "assistant"(name, { timeout = 50000 })
  return _G.assert(assistant[method](assistant, ...))
end

describe("a task that streams on real nodes", function()
  local server

  after_each(function()
    server:kill()
    gateway.finish()
  end)

  local function start_server()
    server = os_process.lua(SERVER)
    return "http://127.0.0.1:" .. eventually(function() return server.out:match "^(%d+)\n" end, MS)
  end

  local function start(nodes)
    local url = start_server()
    return testing.cluster { nodes = nodes, real = true, actors = APP }, url
  end

  local function count(word) return select(2, server.out:gsub(word, "")) end

  local function await_end(node) eventually(function() return #node:run(hidden_actors.ids) == 0 end, MS) end

  it("closes its connection at a cancel", function()
    local cluster <close>, url = start(3)
    cluster[1]:run(call, "a", "ask", url .. "/hang")
    eventually(function() return count "streaming" == 1 end, MS)
    assert.is_true(cluster[2]:run(call, "a", "interrupt"))
    eventually(function() return count "closed" == 1 end, MS)
    await_end(cluster[1])
    assert.same({ {}, 1 }, { cluster[1]:run(call, "a", "get"), count "streaming" })
  end)

  it("is shown by phub status, phub why and the metrics", function()
    local url, node = start_server(), gateway.serve(APP, { secret = gateway.SECRET }):await_ready()
    local function phub(...)
      local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } })
      assert.equal(0, process:wait(MS).code, process.out .. process.errors)
      return process.out
    end
    assert.equal(200, (node:post("/assistant/a/ask", { url = url .. "/hang" })))
    eventually(function() return count "streaming" == 1 end, MS)
    assert.matches("\ntasks: 1 running, 0 waiting, 0 suspended\n", phub "status")
    local id = assert(phub("why", "assistant:a"):match "has 1 task: answer %((_task%.assistant:%x+), running on ")
    assert.matches("the task answer of assistant:a .* has been in the step POST", phub("why", id))
    assert.matches("\nphub_tasks 1\n", node:metrics())
  end)

  it("ends with one whole answer after a kill -9 in mid-stream", function()
    local cluster <close>, url = start(1)
    cluster[1]:run(call, "a", "ask", url .. "/hang")
    eventually(function() return count "streaming" == 1 end, MS)
    cluster[1]:kill()
    cluster[1]:start()
    eventually(function() return cluster[1]:run(call, "a", "get")[1] end, MS)
    await_end(cluster[1])
    assert.same({ ("2"):rep(10) }, cluster[1]:run(call, "a", "get"))
  end)

  it("sends no request twice during a rolling restart", function()
    local TASKS = 9
    local cluster <close>, url = start(3)
    for round = 1, 3 do
      for _ = 1, TASKS do cluster[round % 3 + 1]:run(call, "a", "ask", url) end
      eventually(function() return count "streaming" >= round * TASKS end, MS)
      cluster[round]:stop()
      cluster[round]:start()
    end
    eventually(function() return #cluster[1]:run(call, "a", "get") >= 3 * TASKS end, MS)
    await_end(cluster[1])
    local answers = cluster[1]:run(call, "a", "get")
    for _, answer in ipairs(answers) do assert.equal(answer:sub(1, 1):rep(10), answer) end
    assert.same({ 3 * TASKS, 3 * TASKS }, { #answers, count "streaming" })
  end)
end)
