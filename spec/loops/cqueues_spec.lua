-- phub.cqueues: loops of cqueues in processes, and functions of phub that wait in their threads.
local phub = require "phub"
local cqueues = require "phub.cqueues"
local condition = require "cqueues.condition"
local cqsocket = require "cqueues.socket"
local inside = require "spec.support.inside"
local os_process = require "spec.support.os_process"
local process = phub.process

-- Runs functions as the threads of one loop.
local function run(...)
  local loop = cqueues.new()
  for _, fn in ipairs { ... } do loop:wrap(fn) end
  return loop:loop()
end

describe("phub.cqueues", function()
  after_each(os_process.finish)

  it("runs loops while other processes go on, without polling", inside(function()
    local turns, over, enough = 0, false, condition.new()
    process.spawn(function()
      while not over do
        turns = turns + 1
        if turns > 30 then enough:signal() end
        process.sleep(10)
      end
    end)
    local used = os.clock()
    assert.is_true(run(function() cqueues.poll(enough, 60) end))
    over = true
    assert.is_true(turns > 30)
    assert.is_true(os.clock() - used < 0.1)
  end))

  for place, apart in pairs { ["a process"] = phub.run, ["the main chunk"] = function(fn) fn() end } do
    it("lets the other threads of a loop go on when one waits for phub: in " .. place, function()
      apart(function()
        local ready, turns, results = phub.future.new(), 0, {}
        local server = assert(phub.gen_server.start {
          init = function() return {} end,
          handle_call = function(_, request)
            inside.soon(function() return turns > 3 end)
            return request
          end,
        })
        assert.is_true(run(function()
          results[1] = phub.gen_server.call(server, "answer")
          results[2] = ready:await()
          process.sleep(1)
          for value in coroutine.wrap(function()
            for i = 3, 4 do
              process.sleep(1)
              coroutine.yield(i)
            end
          end) do results[value] = value end
        end, function()
          while not results[1] do
            cqueues.sleep(0.001)
            turns = turns + 1
          end
          ready:resolve "resolved"
        end))
        assert.same({ "answer", "resolved", 3, 4 }, results)
        assert.is_true(turns > 3)
        phub.gen_server.stop(server)
      end)
    end)
  end

  for place, apart in pairs { ["a process"] = phub.run, ["the main chunk"] = function(fn) fn() end } do
    it("lets threads receive, each what it asks for: in " .. place, function()
      apart(function()
        local me, got, turns = process.self(), { {}, {} }, 0
        local function receive(into, n, match)
          return function()
            for _ = 1, n do
              local msg = process.receive(match)
              into[#into + 1] = msg
            end
          end
        end
        process.spawn(function()
          for _, msg in ipairs { "a", 1, "b", "c", 2 } do
            process.send(me, msg)
            process.sleep(2)
          end
        end)
        assert.is_true(run(receive(got[1], 2, function(msg) return type(msg) == "number" end),
          receive(got[2], 3, function(msg) return type(msg) == "string" end), function()
            while #got[1] + #got[2] < 5 do
              cqueues.sleep(0.001)
              turns = turns + 1
            end
            got[3] = inside.code(process.receive(1))
          end))
        assert.same({ { 1, 2 }, { "a", "b", "c" }, "timeout" }, got)
        assert.is_true(turns > 3)
      end)
    end)
  end

  it("wakes only threads for which there is a message", inside(function()
    local me, loop, got, signals = process.self(), cqueues.new(), {}, 0
    local signal
    signal = condition.interpose("signal", function(...)
      signals = signals + 1
      return signal(...)
    end)
    local N = 30
    for i = 1, N do
      loop:wrap(function()
        local msg = process.receive(function(m) return m == i end)
        got[msg] = (got[msg] or 0) + 1
      end)
    end
    for _ = 1, N do
      loop:wrap(function()
        local msg = process.receive(function(m) return type(m) == "string" end)
        got[msg] = (got[msg] or 0) + 1
      end)
    end
    process.spawn(function()
      for i = N, 1, -1 do
        process.send(me, i)
        if i % 3 > 0 then process.sleep(1) end -- some come together
        process.send(me, "text " .. i)
      end
    end)
    assert.is_true(loop:loop())
    condition.interpose("signal", signal)
    for i = 1, N do assert.same({ 1, 1 }, { got[i], got["text " .. i] }) end
    assert.is_true(signals <= 5 * N, signals .. " threads were woken for " .. 2 * N .. " messages")
  end))

  it("ends a process that is stopped while a thread receives", inside(function()
    local pid = process.spawn(function() run(function() process.receive() end) end)
    inside.soon(function() return process.info(pid).state == "waiting" end)
    assert.is_true(phub.gen_server.stop(pid, "enough"))
    assert.equal("noproc", inside.ended(pid))
  end))

  it("lets others run between threads that are busy", inside(function()
    local turns, seen = 0, nil
    local ticker = process.spawn(function()
      while true do
        process.sleep(1)
        turns = turns + 1
      end
    end)
    local threads = {}
    for i = 1, 20 do
      threads[i] = function()
        local busy = process.now() + 2
        while process.now() < busy do end
        cqueues.poll(0)
        seen = seen or turns -- all have begun by then
      end
    end
    assert.is_true(run(table.unpack(threads)))
    process.kill(ticker, "kill")
    assert.is_true(seen > 0)
  end))

  it("runs loops inside of loops, busy ones too", inside(function()
    local inner, over = cqueues.new(), 0
    for _ = 1, 5 do
      inner:wrap(function()
        for _ = 1, 3 do
          local busy = process.now() + 6 -- longer than a time slice
          while process.now() < busy do end
          cqueues.poll(0)
        end
        process.sleep(1)
        over = over + 1
      end)
    end
    assert.is_true(run(function() assert(inner:loop()) end, function() cqueues.sleep(0.01) end))
    assert.equal(5, over)
  end))

  it("sleeps and polls in processes that have no loop", inside(function()
    local order, signal = {}, condition.new()
    for i = 3, 1, -1 do
      process.spawn(function()
        cqueues.sleep(i * 0.6) -- far apart, because the machine may stall between two starts
        order[#order + 1] = i
      end)
    end
    process.spawn(function()
      local which = cqueues.poll(signal, 60)
      order[#order + 1] = which == signal and "signal"
    end)
    inside.soon(function() return #order == 3 end)
    signal:signal()
    inside.soon(function() return #order == 4 end)
    assert.same({ 1, 2, 3, "signal" }, order)
  end))

  it("talks through sockets of cqueues", inside(function()
    local server = assert(cqsocket.listen("127.0.0.1", 0))
    assert(server:listen())
    local _, _, port = server:localname()
    process.spawn(function()
      run(function()
        local client = server:accept()
        for line in client:lines() do
          process.sleep(1)
          client:write(line:upper(), "\n")
          client:flush()
        end
      end)
    end)
    local client = assert(cqsocket.connect("127.0.0.1", port))
    for _, word in ipairs { "one", "two" } do
      client:write(word, "\n")
      client:flush()
      assert.equal(word:upper(), client:read "*l")
    end
    client:close()
    server:close()
  end))

  it("lets one process read from a socket while another one writes to it", inside(function()
    local client, server = cqsocket.pair()
    local me, written, recv = process.self(), 0, nil
    recv = cqsocket.interpose("recv", function(...) -- the time slice ends when there is nothing to read yet
      local data, why = recv(...)
      local due, before = process.now() + 100, written
      while not data and written == before and process.now() < due do end
      return data, why
    end)
    for _, receive in ipairs {
      function() return server:read "*l" end, function() return server:xread "*l" end,
      function() return server:lines()() end,
    } do
      process.spawn(function() process.send(me, receive()) end)
      local writer = process.spawn(function()
        while true do
          server:write "x"
          server:flush()
          written = written + 1
          process.sleep(1)
        end
      end)
      process.sleep(10)
      process.kill(writer, "kill")
      client:write "hello\n"
      client:flush()
      assert.equal("hello", (process.receive(5000)))
    end
    cqsocket.interpose("recv", recv)
    client:close()
    server:close()
  end))

  it("lets a server begin that a thread has started", inside(function()
    local slept
    assert.is_true(run(function()
      local server = assert(phub.gen_server.start { init = function()
        local began = process.now()
        cqueues.sleep(0.02)
        slept = process.now() - began
        return slept
      end })
      phub.gen_server.stop(server)
    end))
    assert.is_true(slept >= 19)
  end))

  it("hands out the errors of threads, and exits end the process", inside(function()
    local ok, err = run(function()
      process.sleep(1)
      error("boom", 0)
    end)
    assert.same({ false, "boom" }, { ok, err })
    assert.equal("enough", inside.ended(process.spawn(function()
      run(function()
        process.sleep(1)
        process.exit "enough"
      end)
    end)))
  end))

  it("closes the threads of a process that is killed while they wait", inside(function()
    local closed = 0
    local loop = cqueues.new()
    local pid = process.spawn(function()
      loop:wrap(function()
        local _ <close> = setmetatable({}, { __close = function() closed = closed + 1 end })
        process.sleep(math.huge)
      end)
      loop:loop()
    end)
    inside.soon(function() return process.info(pid).state == "waiting" end)
    process.kill(pid, "kill")
    inside.ended(pid)
    assert.equal(1, closed)
    loop:wrap(function() process.sleep(1) end)
    assert.is_true(loop:loop(0.02))
  end))

  it("frees threads whose loop is closed or collected while they wait for phub", inside(function()
    for _, closes in ipairs { true, false } do
      local threads = setmetatable({}, { __mode = "k" })
      for i = 1, 50 do
        local loop = cqueues.new()
        loop:wrap(function()
          threads[coroutine.running()] = true
          if i % 2 == 0 then process.sleep(1) else process.receive(60000) end
        end)
        loop:step(0)
        if closes then loop:close() end
      end
      inside.soon(function()
        collectgarbage()
        return not next(threads)
      end)
    end
    process.send(process.self(), "still receives")
    assert.equal("still receives", process.receive(1000))
  end))

  it("carries lua-http: a handler calls phub, and others are served meanwhile", function()
    local p = os_process.lua [[
      package.path = package.path .. ";/usr/share/lua/5.3/?.lua;/usr/share/lua/5.1/?.lua" -- Debian's is not for 5.4
      local phub = require "phub"
      local process = phub.process
      require "phub.cqueues"
      local server, request, headers = require "http.server", require "http.request", require "http.headers"
      phub.run(function()
        local together, most = 0, 0
        local http = assert(server.listen { host = "127.0.0.1", port = 0, onstream = function(_, stream)
          local path = assert(stream:get_headers()):get ":path"
          together = together + 1
          most = math.max(most, together)
          repeat process.sleep(20) until most == 5
          together = together - 1
          local answer = headers.new()
          answer:append(":status", "200")
          stream:write_headers(answer, false)
          stream:write_chunk("served " .. path, true)
        end })
        assert(http:listen())
        local _, _, port = http:localname()
        process.spawn(function() http:loop() end)
        local me = process.self()
        for i = 1, 5 do
          process.spawn(function()
            local _, stream = request.new_from_uri(("http://127.0.0.1:%d/%d"):format(port, i)):go()
            process.send(me, stream:get_body_as_string() == "served /" .. i)
          end)
        end
        for _ = 1, 5 do assert(process.receive()) end
        print(most)
      end)]]
    assert.same({ code = 0 }, p:wait(), p.errors)
    assert.equal("5\n", p.out)
  end)
end)
