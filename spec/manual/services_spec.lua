-- The examples that serve clients: the chat, the workers and others, each on three nodes, one of which is killed.
local phub = require "phub"
local socket = require "phub.socket"
local eventually = require "spec.support.eventually"
local logs = require "spec.support.logs"
local name_number = require "spec.support.name_number"
local inside = require "spec.support.inside"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

-- The nodes of one example, and the ports on which they take clients. `given`: a port to listen on, or what else it needs.
local function start(script, given)
  local nodes, ports, first = {}, {}, ("%s-%d-"):format(script:match "[^/]+$", name_number)
  for i = 1, 3 do
    nodes[i] = os_process.script(("examples/%s.lua"):format(script),
      { args = { first .. i, given or "0", i > 1 and first .. "1@127.0.0.1" or nil } })
    ports[i] = nodes[i]:expect "^ready\t?(%d*)$"
  end
  return nodes, ports
end

local function stop(nodes)
  for _, node in ipairs(nodes) do
    if node:is_running() then node:signal "term" end
    node:wait()
    logs.assert_no_advice(node.errors)
  end
end

describe("the example", function()
  after_each(os_process.finish)

  it("chat: clients of all nodes meet in a room, also after its node has failed", function()
    local nodes, ports = start "chat/chat"
    phub.run(function()
      local clients = {}
      for i = 1, 3 do
        clients[i] = assert(socket.connect("127.0.0.1", ports[i]))
        clients[i]:settimeout(0.2)
        clients[i]:send "lobby\n"
      end
      local said = 0
      -- Says something new until the others have heard it.
      local function meet(from, to)
        inside.soon(function()
          said = said + 1
          clients[from]:send(said .. "\n")
          for _, i in ipairs(to) do
            local line
            repeat line = clients[i]:receive() until not line or line == tostring(said)
            if not line then return false end
          end
          return true
        end, 30000)
      end
      meet(1, { 2, 3 })
      meet(3, { 1, 2 })
      nodes[3]:kill()
      meet(1, { 2 })
      meet(2, { 1 })
    end)
    stop(nodes)
  end)

  it("chat: lets a client go that does not read", function()
    local node = os_process.script("examples/chat/chat.lua", { args = { "alone-" .. name_number, "0" } })
    local port = node:expect "^ready\t(%d+)$"
    local line, rounds = ("x"):rep(4000) .. "\n", 80
    phub.run(function()
      local silent <close> = assert(socket.connect("127.0.0.1", port))
      local busy <close> = assert(socket.connect("127.0.0.1", port))
      for _, client in ipairs { silent, busy } do
        client:settimeout(0.2)
        client:send "lobby\n"
        inside.soon(function() return client:send "in?\n" and client:receive() == "in?" end)
        client:settimeout(10)
      end
      for _ = 1, rounds do
        busy:send(line:rep(100))
        for _ = 1, 100 do
          repeat local heard = assert(busy:receive()) until heard ~= "in?"
        end
      end
      local bytes, data, err, rest = 0
      repeat
        data, err, rest = silent:receive(1 << 16)
        bytes = bytes + #(data or rest)
      until err
      assert.equal("closed", err)
      assert.is_true(bytes < rounds * 100 * #line, bytes)
    end)
    stop { node }
  end)

  -- Workers of all nodes take jobs; one node is killed while they do. Each job's result is there in the end.
  local function work(script, given, add, results)
    local nodes = start(script, given)
    add(1, 200)
    eventually(function() return results() > 20 end)
    nodes[2]:kill()
    add(201, 300)
    eventually(function() return results() == 300 end, 30000)
    stop(nodes)
  end

  it("redis_worker: all jobs are done, also when a node is killed", function()
    local server = servers.redis()
    local function redis(...)
      local p = os_process.start("redis-cli", { args = { "-p", tostring(server.port), ... } })
      p:close_stdin()
      assert.same({ code = 0 }, p:wait())
      return p.out
    end
    work("workers/redis_worker", tostring(server.port), function(first, last)
      local tasks = {}
      for i = first, last do tasks[#tasks + 1] = tostring(i) end
      redis("lpush", "jobs", table.unpack(tasks))
    end, function()
      local _, begun = redis("keys", "*"):gsub("begun", "")
      return tonumber(redis("hlen", "results")) - begun
    end)
    assert.equal("90000\n", redis("hget", "results", "300"))
    server:stop()
  end)

  it("postgres_worker: all jobs are done, also when a node is killed", function()
    local server = servers.postgres()
    local connection = assert(require "luasql.postgres".postgres():connect(server.database))
    local function count(condition)
      local cursor = assert(connection:execute("select count(*) from jobs where " .. condition))
      local n = cursor:fetch()
      cursor:close()
      return tonumber(n)
    end
    assert(connection:execute "create table jobs (id serial, task int, worker int, result int)")
    work("workers/postgres_worker", server.database, function(first, last)
      assert(connection:execute(("insert into jobs (task) select generate_series(%d, %d)"):format(first, last)))
    end, function() return count "result is not null" end)
    assert.equal(300, count "result = task * task")
    connection:close()
    server:stop()
  end)
end)
