-- Several processes or coroutines that use one connection of phub.socket.
local phub = require "phub"
local socket = require "phub.socket"
local certificates = require "spec.support.certificates"
local inside = require "spec.support.inside"
local future, process = phub.future, phub.process

local SIZE = 300000 -- more than a piece, and more than the connection holds
local A, B, C = ("a"):rep(SIZE), ("b"):rep(SIZE), ("c"):rep(SIZE)

-- Runs a method in a new process until it waits. Returns a function that awaits its results, and the pid.
local function begin(object, method, ...)
  local arguments, results = { ... }, nil
  local pid = process.spawn(function() results = { object[method](object, table.unpack(arguments)) } end)
  inside.soon(function() return results or process.info(pid).state == "waiting" end)
  return function() return inside.soon(function() return results end) end, pid
end

local function kill(pid)
  process.kill(pid, "kill")
  inside.ended(pid)
end

-- "aaab" becomes "3a 1b".
local function runs(text)
  local list, at = {}, 1
  while at <= #text do
    local byte = text:sub(at, at)
    local after = text:find("[^" .. byte .. "]", at) or #text + 1
    list[#list + 1] = (after - at) .. byte
    at = after
  end
  return table.concat(list, " ")
end

local function connect(is_secured)
  local server <close> = assert(socket.bind("127.0.0.1", 0))
  assert(server:setoption("recv-buffer-size", 32768))
  local near = assert(socket.connect("127.0.0.1", (select(2, server:getsockname()))))
  local far = assert(server:accept())
  assert(near:setoption("send-buffer-size", 32768))
  assert(near:setoption("tcp-nodelay", true)) -- a close with unread TLS tickets would discard delayed bytes
  if is_secured then
    local tls = load("return " .. certificates.tls())()
    local parameters = { mode = "server", protocol = "any", key = tls.key, certificate = tls.cert }
    local accepted = begin(far, "starttls", parameters)
    assert(near:starttls { mode = "client", protocol = "any" })
    assert(accepted()[1])
  end
  far:settimeout(10 * require "spec.support.slower")
  return near, far
end

for _, transport in ipairs { "TCP", "TLS" } do
  local function connected(fn)
    return inside(function()
      local near, far = connect(transport == "TLS")
      local _ <close> = near
      local _ <close> = far
      fn(near, far)
    end)
  end

  describe("concurrent sends over " .. transport, function()
    it("arrive whole, in the order of the calls", connected(function(near, far)
      local first, second = begin(near, "send", A), begin(near, "send", "-x-", 2, 2)
      local third = begin(near, "send", B)
      assert.equal("300000a 1x 300000b", runs(assert(far:receive(2 * SIZE + 1))))
      assert.same({ { SIZE }, { 2 }, { SIZE } }, { first(), second(), third() })
    end))

    it("count the wait for an earlier send towards the timeout", connected(function(near, far)
      local first = begin(near, "send", A)
      near:settimeout(0.01)
      assert.same({ nil, "timeout", 4 }, { near:send(B, 5) })
      near:settimeout(nil)
      local last = begin(near, "send", "x")
      assert.equal("300000a 1x", runs(assert(far:receive(SIZE + 1))))
      assert.same({ { SIZE }, { 1 } }, { first(), last() })
    end))

    it("do not wait with a timeout of 0, and leave nothing behind", connected(function(near, far)
      near:settimeout(0)
      local ok, _, last = near:send(A)
      assert.is_nil(ok)
      near:settimeout(nil)
      local rest = begin(near, "send", A, last + 1)
      near:settimeout(0)
      assert.same({ nil, transport == "TLS" and "wantwrite" or "timeout", 0 }, { near:send "x" })
      near:settimeout(nil)
      begin(near, "send", "y")
      assert.equal("300000a 1y", runs(assert(far:receive(SIZE + 1))))
      assert.same({ SIZE }, rest())
    end))

    it("all end when the socket is closed", connected(function(near)
      local first, second = begin(near, "send", A), begin(near, "send", B)
      near:close()
      assert.equal("closed", first()[2])
      assert.same({ nil, "closed", 0 }, second())
    end))

    it("finish the send of a killed process if it has begun, and otherwise drop it", connected(function(near, far)
      local _, begun = begin(near, "send", A)
      local _, waiting = begin(near, "send", B)
      kill(begun)
      kill(waiting)
      collectgarbage()
      local last = begin(near, "send", C)
      assert.equal("300000a 300000c", runs(assert(far:receive(2 * SIZE))))
      assert.same({ SIZE }, last())
    end))

    it("do not wait for a coroutine that is closed, dropped or not resumed", connected(function(near, far)
      local function suspend(data)
        local co = coroutine.create(near.send)
        assert.same({ true, future.waiting }, { future.resume(co, near, data) })
        return co
      end
      suspend(("a"):rep(SIZE))
      local closed, kept = suspend(B), suspend(C)
      assert(coroutine.close(closed))
      collectgarbage()
      collectgarbage()
      local received = begin(far, "receive", 2 * SIZE + 1)
      assert.equal(1, near:send "x")
      assert.equal("300000a 300000c 1x", runs(received()[1]))
      assert.same({ true, SIZE }, { future.resume(kept) })
    end))
  end)

  describe("concurrent receives over " .. transport, function()
    -- A receive that has taken the first byte of its line.
    local function begin_line(near, far)
      assert(near:send "-a")
      assert.equal("-", far:receive(1))
      return begin(far, "receive")
    end

    it("get consecutive bytes", connected(function(near, far)
      local first, second = begin(far, "receive", SIZE), begin(far, "receive", SIZE)
      assert(near:send(A .. B))
      local texts = { runs(first()[1]), runs(second()[1]) }
      table.sort(texts)
      assert.same({ "300000a", "300000b" }, texts)
    end))

    it("count the wait for another receive towards the timeout", connected(function(near, far)
      local first = begin_line(near, far)
      far:settimeout(0.01)
      assert.same({ nil, "timeout", "prefix" }, { far:receive("*l", "prefix") })
      far:settimeout(0)
      assert.same({ nil, transport == "TLS" and "wantread" or "timeout", "" }, { far:receive() })
      far:settimeout(nil)
      assert(near:send "b\n")
      assert.same({ "ab" }, first())
    end))

    it("all end when the socket is closed", connected(function(near, far)
      local first = begin_line(near, far)
      local second = begin(far, "receive")
      far:close()
      assert.same({ { nil, "closed", "a" }, { nil, "closed", "" } }, { first(), second() })
    end))

    it("do not wait for a killed process", connected(function(near, far)
      local _, pid = begin_line(near, far)
      far:settimeout(nil)
      local second = begin(far, "receive")
      kill(pid)
      assert(near:send "b\n")
      assert.same({ "b" }, second())
    end))

    -- The same in a coroutine that only this process resumes.
    local function suspend_receive(near, far, ...)
      assert(near:send "-a")
      assert.equal("-", far:receive(1))
      local co = coroutine.create(far.receive)
      assert.same({ true, future.waiting }, { future.resume(co, far, ...) })
      return co
    end

    -- The results of such a coroutine.
    local function finish(co)
      return inside.soon(function()
        local results = { select(2, assert(future.resume(co))) }
        return results[1] ~= future.waiting and results
      end)
    end

    it("get consecutive bytes in coroutines of one process", connected(function(near, far)
      local texts = {}
      for _ = 1, 2 do
        coroutine.wrap(function()
          local text = runs(assert(far:receive(SIZE)))
          texts[#texts + 1] = text
        end)()
      end
      assert(near:send(A .. B))
      inside.soon(function() return texts[2] end)
      table.sort(texts)
      assert.same({ "300000a", "300000b" }, texts)
    end))

    it("finish the line of a suspended coroutine, and do not wait for its resume", connected(function(near, far)
      local co = suspend_receive(near, far)
      assert(near:send "b\r\nc\n")
      assert.equal("c", far:receive())
      assert.same({ "ab" }, finish(co))
    end))

    it("finish a receive by its own pattern and prefix, even after a close", connected(function(near, far)
      local co = suspend_receive(near, far, 6, "<<")
      assert(near:send "\r\nbc\n")
      assert.same({ "c" }, begin(far, "receive")())
      far:close()
      assert.same({ "<<a\r\nb" }, finish(co))
    end))

    it("leave the rest of the stream to a suspended *a", connected(function(near, far)
      local co = suspend_receive(near, far, "*a")
      assert(near:send "b\n")
      near:close()
      assert.same({ nil, "closed", "" }, { far:receive() })
      assert.same({ "ab\n" }, finish(co))
    end))

    if transport == "TCP" then -- LuaSec reports a reset like an orderly end
      it("do not hide a reset from a suspended *a", connected(function(near, far)
        local co = suspend_receive(near, far, "*a")
        assert(near:setoption("linger", { on = true, timeout = 0 }))
        near:close()
        assert.same({ nil, "closed", "" }, { far:receive() })
        assert.same({ nil, "closed", "a" }, finish(co))
      end))
    end

    it("do not finish the receive of a closed coroutine", connected(function(near, far)
      assert(coroutine.close(suspend_receive(near, far)))
      assert(near:send "b\n")
      assert.equal("b", far:receive())
    end))

    it("wake a receive whose bytes were read by one that does not wait", connected(function(near, far)
      far:settimeout(nil)
      local first = begin_line(near, far)
      local second = begin(far, "receive")
      far:settimeout(0)
      assert(near:send "b\nc\nc\n")
      assert.equal("c", inside.soon(function() return far:receive() end))
      assert.same({ { "ab" }, { "c" } }, { first(), second() })
    end))
  end)
end

describe("a receive of the main chunk", function()
  it("keeps its line whole while a timeout of 0 lets processes run", function()
    local near, far = connect(false)
    assert(near:send "-a")
    assert.equal("-", far:receive(1))
    local second, busy_until = nil, os.clock() + 0.005
    repeat until os.clock() > busy_until -- the main chunk lets processes run at most once in a millisecond
    process.spawn(function()
      far:settimeout(nil)
      assert(near:send "b\nc\n")
      second = far:receive()
    end)
    far:settimeout(0)
    local first = far:receive()
    inside.soon(function() return second end)
    assert.same({ "ab", "c" }, { first, second })
    near:close()
    far:close()
  end)
end)

describe("a send", function()
  it("of the main chunk takes its turn", function()
    local near, far = connect(false)
    local first = begin(near, "send", A)
    local received = begin(far, "receive", 2 * SIZE)
    assert.equal(SIZE, near:send(B))
    assert.equal("300000a 300000b", runs(received()[1]))
    assert.same({ SIZE }, first())
    near:close()
    far:close()
  end)

  it("does not keep its data after it has returned", inside(function()
    local near, far = connect(false)
    near:settimeout(0)
    collectgarbage()
    local before = collectgarbage "count"
    assert.is_nil((near:send(A:rep(20))))
    collectgarbage()
    assert.is_true(collectgarbage "count" - before < 10 * SIZE / 1024)
    near:close()
    far:close()
  end))
end)
