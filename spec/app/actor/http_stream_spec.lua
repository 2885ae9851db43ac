-- The option on_line of phub.http, against servers on the loopback interface.
local phub = require "phub"
local actor = require "phub.actor"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local http = require "phub.http"
local interruption = require "phub.internal.interruption"
local os_process = require "spec.support.os_process"
local testing = require "phub.testing"
local process = phub.process

local HEAD = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"

local function chunk(text) return ("%x\r\n%s\r\n"):format(#text, text) end

local function await(condition)
  for _ = 1, 60000 do
    if condition() then return end
    process.sleep(1)
  end
  error "the condition has not come about"
end

local function collect(options)
  local lines = {}
  function options.on_line(line) lines[#lines + 1] = line end
  local response, err = http.request(options)
  return lines, response or err
end

after_each(function()
  os_process.finish()
  folders.remove()
end)

describe("on_line", function()
  local server, requests

  -- answer(client, path) sends the response, and the connection is then closed.
  local function serve(answer)
    requests = 0
    server = assert(phub.socket.serve("127.0.0.1", 0, function(client)
      local path = client:receive():match " (%S+)"
      repeat until client:receive() == ""
      requests = requests + 1
      answer(client, path)
    end))
    return "http://127.0.0.1:" .. select(2, server:getsockname())
  end

  after_each(function() server:close() end)

  it("gets each line before the next one is sent", function()
    local lines = {}
    local url = serve(function(client)
      client:send(HEAD .. chunk "\239\187" .. chunk "\191data: a\r")
      client:send(chunk "\n\r\nb\0")
      await(function() return #lines == 2 end)
      client:send(chunk "\rc\nlast" .. chunk "")
    end)
    local response = assert(http.request { url = url, on_line = function(...) lines[#lines + 1] = { ... } end })
    assert.same({ { "data: a" }, { "" }, { "b\0\rc" }, { "last" } }, lines)
    assert.same({ 200, "" }, { response.status, response.body })
    assert.equal("invalid_option", select(2, http.request { url = url, on_line = true }).code)
  end)

  it("gets only a 2xx body, and ends retry_for with the first line", function()
    local ANSWERS = { "HTTP/1.1 503 X\r\n\r\nbusy\n", HEAD .. chunk "half",
      "HTTP/1.1 303 X\r\nLocation: /b\r\n\r\nsee\n", HEAD .. chunk "one\ntw", "HTTP/1.1 404 X\r\n\r\nnone\n" }
    local url = serve(function(client) client:send(ANSWERS[requests]) end)
    local lines, err = collect { url = url, retry_for = 60000, redirects = 1 }
    assert.same({ { "one" }, "noconnection", 4 }, { lines, err.code, requests })
    local none, response = collect { url = url }
    assert.same({ {}, "none\n" }, { none, response.body })
  end)

  it("closes the connection when it raises an error", function()
    local is_closed
    local url = serve(function(client)
      client:send(HEAD .. chunk "a\n")
      is_closed = not client:receive()
    end)
    local function give_up() error("enough", 0) end
    assert.same({ false, "enough" }, { pcall(http.request, { url = url, on_line = give_up }) })
    await(function() return is_closed end)
  end)

  it("limits each line, and the whole body if max_size is given", function()
    local url = serve(function(client, path)
      local kilobyte = ("x"):rep(1023) .. (path == "/long" and "x" or "\n")
      client:send(HEAD .. chunk(kilobyte:rep(9 << 10)) .. chunk "")
    end)
    assert.equal(9 << 10, #collect { url = url })
    local lines, err = collect { url = url, max_size = 4096 }
    assert.same({ 4, "too_large" }, { #lines, err.code })
    assert.equal("too_large", select(2, collect { url = url .. "/long" }).code)
  end)

  it("slows the server down while it waits, and delays no other request", function()
    local BLOCKS, FILLER = 1024, ("x"):rep(64 << 10)
    local sent, received = 0, 0
    local url = serve(function(client, path)
      if path == "/other" then return client:send(HEAD .. chunk "") end
      client:send(HEAD)
      while sent < BLOCKS and client:send(chunk((sent + 1) .. FILLER .. "\n")) do sent = sent + 1 end
      client:send(chunk "")
    end)
    assert(http.request { url = url, timeout = 120000, on_line = function(line)
      received = received + 1
      assert.is_true(line == received .. FILLER)
      if received > 1 then return end
      repeat
        local before = sent
        for _ = 1, 20 do assert(http.request { url = url .. "/other" }) end
      until sent == before
      assert.is_true(sent < BLOCKS / 2, sent)
    end })
    assert.equal(BLOCKS, received)
  end)

  it("gets a compressed body whole, although the transfer is paused near its end", function()
    local file = folders.new() .. "/body.gz"
    os_process.sh("(seq 50000; yes | head -n 100000) | gzip > " .. file)
    local input <close> = assert(io.open(file, "rb"))
    local body = input:read "a"
    local url = serve(function(client, path)
      local rest = path == "/chunked" and "Transfer-Encoding: chunked\r\n\r\n" .. chunk(body) .. chunk "" or
        ("Content-Length: %d\r\n\r\n%s"):format(#body, body)
      client:send("HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n" .. rest)
    end)
    for _, path in ipairs { "/chunked", "/length" } do
      local lines, response = collect { url = url .. path }
      assert.same({ 200, 150000, "50000", "y" }, { response.status, #lines, lines[50000], lines[150000] })
    end
  end)

  it("serves many streams in step, and an interruption closes any of them", function()
    local attempts, options = require "phub.app.http.attempts", require "phub.app.http.options"
    local streams = require "phub.app.http.stream"
    local counts, interruptions, closed, ended = {}, {}, 0, 0
    local url = serve(function(client, path)
      client:send(HEAD)
      for i = 1, 20 do
        client:send(chunk "x\n")
        await(function() return counts[tonumber(path:sub(2))] == i end)
      end
      if not client:receive() then closed = closed + 1 end
    end)
    for i = 1, 10 do
      local request = options.prepare { url = url .. "/" .. i, timeout = math.huge, retry_for = math.huge }
      counts[i], interruptions[i] = 0, interruption.new()
      request.interruption = interruptions[i]
      request.stream = streams.new(function() counts[i] = counts[i] + 1 end, 9, 99)
      process.spawn(function() ended = not attempts.send(request) and ended + 1 end)
    end
    await(function() return math.min(table.unpack(counts)) == 20 end)
    local polls = 0
    for i = 1, 10 do
      interruptions[i]:trigger "cancelled"
      await(function()
        polls = polls + 1
        return closed == i and ended == i
      end)
    end
    assert.is_true(polls < 500, polls) -- without a wake-up, each request would notice only after half a second
  end)
end)

describe("a stream in a method on real nodes", function()
  -- Prints its port, and then each request. A line is the request's number. /hang stops the first stream half way.
  local SERVER = [[
    local phub, count = require "phub", 0
    io.stdout:setvbuf "line"
    local server = assert(phub.socket.serve("127.0.0.1", 0, function(client)
      local path, headers = client:receive():match " (%S+)", {}
      for name, value in function() return client:receive():match "^(.-): ?(.*)" end do headers[name] = value end
      local body = client:receive(tonumber(headers["Content-Length"]))
      count = count + 1
      local number = count
      client:send "HTTP/1.1 200 OK\r\n\r\n"
      for i = 1, 10 do
        client:send(number % 10 .. "\n")
        if i == 5 then print("request", body, headers["Idempotency-Key"]) end
        if path == "/hang" and number == 1 and i == 5 then client:receive() end
        phub.process.sleep(path == "/hang" and 0 or 150)
      end
    end))
    print((select(2, server:getsockname())))
    phub.process.sleep(math.huge) ]]

  local server

  after_each(function() server:kill() end)

  local function start(nodes)
    server = os_process.lua(SERVER)
    local port = eventually(function() return server.out:match "^(%d+)\n" end)
    local function seen()
      local list = {}
      for name, key in server.out:gmatch "request\t(%S+)\t(%S+)\n" do list[#list + 1] = { name = name, key = key } end
      return list
    end
    return testing.cluster { nodes = nodes, real = true, actors = "spec/app/support/talker.lua" },
      "http://127.0.0.1:" .. port, seen
  end

  local function ask(name, url) assert(actor "talker"(name, { cast = true }):ask(url)) end
  local function get(name) return setmetatable(assert(actor "talker"(name, { timeout = 50000 }):get()), nil) end

  it("ends with one whole answer after a kill -9 in mid-stream", function()
    local cluster <close>, url, seen = start(1)
    cluster[1]:run(ask, "t", url .. "/hang")
    eventually(function() return #seen() == 1 end)
    cluster[1]:kill()
    cluster[1]:start()
    assert.same({ answers = { ("2"):rep(10) }, lines = 10 }, cluster[1]:run(get, "t"))
    eventually(function() return #seen() == 2 end)
    assert.same(seen()[1], seen()[2])
  end)

  it("is sent once during a rolling restart", function()
    local TALKERS = 9
    local cluster <close>, url, seen = start(3)
    for round = 1, 3 do
      for i = 1, TALKERS do cluster[round % 3 + 1]:run(ask, "t" .. i, url) end
      eventually(function() return #seen() >= round * TALKERS end, 60000)
      cluster[round]:stop()
      cluster[round]:start()
    end
    for i = 1, TALKERS do
      local state = cluster[1]:run(get, "t" .. i)
      assert.same({ 3, 30 }, { #state.answers, state.lines })
    end
    eventually(function() return #seen() == 3 * TALKERS end)
  end)
end)
