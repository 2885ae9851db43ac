-- extra: keeps real nodes under heavy load
-- skip: thread valgrind (mostly waits for real nodes)
-- Limits and cancellable requests on real nodes, with a server on the loopback interface.
local actor = require "phub.actor"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local phub = require "phub"
local testing = require "phub.testing"

local MS = 60000

-- Prints its port, and for each request the path and how many requests are open. /held is answered after /release. A
-- TLS handshake gets no answer.
local SERVER = [[
  local phub, open, is_released = require "phub", 0, false
  io.stdout:setvbuf "line"
  local server = assert(phub.socket.serve("127.0.0.1", 0, function(client)
    if client:receive(1) == "\22" then
      print "handshake"
      return client:receive "*a"
    end
    local path = (client:receive() or ""):match " (%S+)"
    if not path then return end
    repeat until (client:receive() or "") == ""
    open = open + 1
    print(path .. " " .. open)
    is_released = is_released or path == "/release"
    repeat phub.process.sleep(100) until path ~= "/held" or is_released
    open = open - 1
    client:send "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"
  end))
  print((select(2, server:getsockname())))
  phub.process.sleep(math.huge) ]]

local APP = [[
  local phub = require "phub"
  local actor = phub.actor
  local Mail = actor.limit("mail", { concurrent = 2 })
  local Sender = actor("sender", { state = { outcomes = {} } })
  function Sender:send(url, timeout) self.task = actor.task("post", url, timeout) end
  function Sender:cancel() return actor.cancel_task(self.task) end
  function Sender:note(outcome) table.insert(self.outcomes, outcome) end
  function Sender:read() return table.concat(self.outcomes, " ") end
  function Sender.tasks.post(_, url, timeout)
    local _, result = pcall(phub.http.request, { method = "POST", url = url, limit = Mail, cancellable = true,
      timeout = timeout, retry_for = math.huge, proxy = false })
    assert(Sender("log"):note(result.status or result.code))
  end ]]

local function call(name, method, ...)
  local sender = actor "sender"(name, { timeout = 50000 })
  return sender[method](sender, ...)
end

describe("a limit on real nodes", function()
  local server, address

  local function start(nodes)
    server = os_process.lua(SERVER)
    address = "://127.0.0.1:" .. eventually(function() return server.out:match "^(%d+)\n" end, MS)
    local path = folders.new() .. "/app.lua"
    assert(io.open(path, "w")):write(APP):close()
    return testing.cluster { nodes = nodes, real = true, actors = path }
  end

  local function await_output(text) eventually(function() return server.out:find(text, 1, true) end, MS) end

  local function await_outcomes(node, text)
    eventually(function() return node:run(call, "log", "read") == text end, MS)
  end

  after_each(function()
    server:kill()
    os_process.finish()
    folders.remove()
  end)

  it("holds its concurrency, and goes on after a kill -9 of the limiter's node", function()
    local cluster <close> = start(3)
    for n = 1, 30 do assert(cluster[1]:run(call, n, "send", "http" .. address .. "/" .. n, 20000)) end
    await_output "/8 "
    assert.is_nil(server.out:match " [3-9]\n")
    local home = cluster[1]:run(function() return phub.get_pid("actors", "_limit:mail").node end)
    local survivor
    for _, node in ipairs(cluster) do
      if node.name == home then node:kill() else survivor = node end
    end
    await_outcomes(survivor, ("200"):rep(30, " "))
    assert.is_nil(server.out:match " [5-9]\n")
  end)

  it("lets a cancel end a request that is still connecting, but not one that was sent", function()
    local cluster <close> = start(1)
    local node = cluster[1]
    assert(node:run(call, "sent", "send", "http" .. address .. "/held", math.huge))
    assert(node:run(call, "unsent", "send", "https" .. address, math.huge))
    await_output "/held"
    await_output "handshake"
    assert(node:run(call, "sent", "cancel"))
    assert(node:run(call, "unsent", "cancel"))
    await_outcomes(node, "cancelled")
    assert(node:run(call, "other", "send", "http" .. address .. "/release", math.huge))
    await_outcomes(node, "cancelled 200 200")
    assert.equal(1, select(2, server.out:gsub("/held", "")))
  end)
end)
