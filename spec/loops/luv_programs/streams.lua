-- Scenes of pipes and TCP streams. The logs leave out how the bytes were divided, which depends on the machine's speed.
local process = require "phub.process"

local streams = {}

local SIZES = { 0, 1, 100, 5000, 70000, 400000 }
local BUFFER = 32768 -- of sockets, so that the larger writes cannot be taken at once

local function pick(random, list) return list[random(#list)] end

-- Each returns two functions, which pass the writer's and the reader's stream to `use`. The reader's is called first.
local LINKS = {
  function() -- a pipe
    local fds
    return function(uv, _, use)
      local pipe = uv.new_pipe()
      pipe:open(fds.write)
      use(pipe)
    end, function(uv, _, use)
      fds = assert(uv.pipe({ nonblock = true }, { nonblock = true }))
      local pipe = uv.new_pipe()
      pipe:open(fds.read)
      use(pipe)
    end, "is_one_way"
  end,
  function() -- a pair of sockets
    local fds
    return function(uv, _, use)
      local pipe = uv.new_pipe()
      pipe:open(fds[1])
      use(pipe)
    end, function(uv, _, use)
      fds = assert(uv.socketpair(nil, nil, { nonblock = true }, { nonblock = true }))
      local pipe = uv.new_pipe()
      pipe:open(fds[2])
      use(pipe)
    end
  end,
  function(random) -- TCP
    local port
    local writes_early = random(2) == 1
    return function(uv, log, use)
      local client = uv.new_tcp()
      client:connect("127.0.0.1", port, function(err)
        log("connected", err)
        if not writes_early then use(client) end
      end)
      client:send_buffer_size(BUFFER)
      if writes_early then use(client) end
    end, function(uv, log, use)
      local server = uv.new_tcp()
      assert(server:bind("127.0.0.1", 0))
      port = server:getsockname().port
      server:listen(1, function(err)
        local client = uv.new_tcp()
        log("accepted", err, server:accept(client))
        server:close()
        use(client)
      end)
    end
  end,
}

local function draw_writes(random)
  local writes, parts = {}, {}
  for i = 1, random(1, 5) do
    local size = pick(random, SIZES)
    parts[i] = ("%07d|"):format(random(9999999)):rep(64):rep(size // 512 + 1):sub(1, size)
    writes[i] = {
      data = parts[i],
      form = pick(random, { "method", "method", "function", "list" }),
      next = pick(random, { "at once", "at once", "at once", "with a callback", "in the callback", "after a timer" }),
    }
  end
  return writes, table.concat(parts)
end

local function send(uv, stream, write, ...)
  if write.form == "function" then return uv.write(stream, write.data, ...) end
  if write.form == "list" then return stream:write({ write.data:sub(1, 3), write.data:sub(4) }, ...) end
  return stream:write(write.data, ...)
end

local function outcome(request, err) return request and "accepted" or err end

local function finish(stream, log, ending)
  if ending == "close" then
    stream:write("", function() stream:close(function() log "closed" end) end)
  elseif ending == "shutdown" then
    log("shutdown", outcome(stream:shutdown()))
    log("late write", outcome(stream:write "late"))
  elseif ending == "shutdown with a callback" then
    stream:shutdown(function(err) log("shut down", err) end)
  end
end

local function write_all(uv, stream, world, writes, ending)
  local log, callbacks = world.log "writes", world.log "write callbacks"
  local function write_from(index)
    local write = writes[index]
    if not write then return finish(stream, world.log "ending", ending) end
    local function go_on() write_from(index + 1) end
    local function on_written(err)
      callbacks(index, err)
      if write.next == "in the callback" then go_on() end
    end
    if write.next:find "callback" then
      log(index, outcome(send(uv, stream, write, on_written)))
    else
      log(index, outcome(send(uv, stream, write)))
    end
    if write.next == "after a timer" then
      uv.new_timer():start(1, 0, go_on)
    elseif write.next ~= "in the callback" then
      go_on()
    end
  end
  write_from(1)
end

-- Each action is taken when that many bytes have been read.
local function draw_actions(random, total)
  local actions = {}
  for i = 1, total > 1 and random(0, 4) or 0 do
    actions[i] = { at = random(total - 1), name = pick(random, { "wait", "restart", "restart later", "start again" }) }
  end
  table.sort(actions, function(a, b) return a.at < b.at end)
  return actions
end

local function read_all(uv, stream, world, sent, actions, expects_end)
  local log = world.log "reads"
  local chunks, count, next_action, starts = {}, 0, 1, 0
  local start

  local function report(how) log(how, count, table.concat(chunks) == sent) end

  local function act(name)
    if name == "wait" then return world.wait() end
    if name == "start again" then return start() end
    stream:read_stop()
    if stream:is_active() then log "active after read_stop" end
    if name == "restart" then return start() end
    uv.new_timer():start(2, 0, start)
  end

  function start()
    starts = starts + 1
    local number = starts
    stream:read_start(function(err, data)
      if number ~= starts then log "an old callback was called" end
      if not data then return report(err or "end") end
      chunks[#chunks + 1] = data
      count = count + #data
      if count == #sent and not expects_end then
        report "all"
        return stream:read_stop()
      end
      local action = actions[next_action]
      if action and count >= action.at then
        next_action = next_action + 1
        act(action.name)
        if action.name == "wait" and not stream:is_active() then log "inactive while it is read" end
      end
    end)
  end

  start()
end

--- One party writes in various ways, and another reads, stops and waits.
function streams.transfer(random, scene)
  local open_writer, open_reader, is_one_way = pick(random, LINKS)(random)
  local writes, sent = draw_writes(random)
  local endings = is_one_way and { "close", "none" } or { "close", "none", "shutdown", "shutdown with a callback" }
  local ending = pick(random, endings)
  local may_outlive_reader = writes[#writes].data == ""
  if may_outlive_reader and ending == "none" then ending = "close" end
  local actions = draw_actions(random, #sent)

  scene.party(function(uv, log, world)
    open_reader(uv, log, function(stream) read_all(uv, stream, world, sent, actions, ending ~= "none") end)
  end)
  scene.party(function(uv, log, world)
    open_writer(uv, log, function(stream) write_all(uv, stream, world, writes, ending) end)
  end)
end

--- A client writes, and reads the echo of a server that gives no callbacks to its writes.
function streams.echo(random, scene)
  local open_client, open_server = LINKS[random(2, #LINKS)](random)
  local writes, sent = draw_writes(random)
  local actions, waits = draw_actions(random, #sent), random(3) == 1

  scene.party(function(uv, log, world)
    open_server(uv, log, function(stream)
      stream:read_start(function(err, data)
        if data then return stream:write(data) end
        if waits then world.wait() end
        log("end", err, stream:is_active(), outcome(stream:shutdown()))
      end)
    end)
  end)
  scene.party(function(uv, log, world)
    open_client(uv, log, function(stream)
      write_all(uv, stream, world, writes, "shutdown")
      read_all(uv, stream, world, sent, actions, true)
    end)
  end)
end

--- A stream that nobody reads is closed with requests pending, and is used afterwards.
function streams.cancelled(random, scene)
  local open_writer, open_reader = LINKS[random(2)](random)
  local has_callbacks, shuts_down, delay = {}, random(2) == 1, random(0, 2)
  for i = 1, random(3) do has_callbacks[i] = random(2) == 1 end

  scene.party(function(uv, log)
    open_reader(uv, log, function() end)
    open_writer(uv, log, function(stream)
      for i, has_callback in ipairs(has_callbacks) do
        local data = ("x"):rep(1024):rep(i == 1 and 2048 or 1)
        if has_callback then stream:write(data, function(err) log(i, err) end) else stream:write(data) end
      end
      if shuts_down then stream:shutdown(function(err) log("shut down", err) end) end
      uv.new_timer():start(delay, 0, function()
        stream:close(function() log "closed" end)
        log("closing", stream:is_closing(), stream:is_active(), stream:is_writable())
        log("late write", outcome(stream:write "late"))
        log("second close", (pcall(stream.close, stream)))
      end)
    end)
  end)
end

--- A connection is refused, with a write that waits for it.
function streams.refused(random, scene)
  local has_callback = random(2) == 1
  scene.party(function(uv, log, world)
    local unheard, client = uv.new_tcp(), uv.new_tcp()
    assert(unheard:bind("127.0.0.1", 0))
    local writes = world.log "writes"
    -- After a preemption the write would follow the refusal, and fail with another error.
    process.undisturbed(function()
      client:connect("127.0.0.1", unheard:getsockname().port, function(err) log("connected", err) end)
      if has_callback then client:write("data", function(err) writes(err) end) else client:write "data" end
    end)
  end)
end

return streams
