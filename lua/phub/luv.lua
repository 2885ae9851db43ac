-- luv for processes: the same functions and methods. phub's loop turns luv's when something has happened there, callbacks
-- run in the name of the process that set them, and `run` waits for what that process has begun.
require "phub.internal.lua_version"
local core = require "phub.core"
local process = require "phub.process"
local future = require "phub.future"
local schema = require "phub.internal.schema"

local found, uv = pcall(require, "luv")
if not found then error("phub.luv needs luv (Debian: lua-luv, LuaRocks: luv): " .. uv, 0) end
local loop = require "phub.luv.loop"
local own, changes, is_alive, stir = loop.own, loop.changes, loop.is_alive, loop.stir
local noter, new_queue, queue_open, line_open = core.noter, core.new_queue, core.queue_open, core.line_open
local queue_direct = core.queue_direct

-- ---- Functions and handles ---------------------------------------------------------------------

-- A handle is a table with luv's own and its state, so that what each call needs stays together in memory.
---@class phub.luv.state
---@field owner phub.luv.owner  of the process that has made it
---@field queue? userdata  of the callbacks that its owner has set
---@field other_queues? table<phub.luv.owner, userdata>  ... and other processes, for as long as they live
---@field turn integer  begun by the last start or stop
---@field tick? integer  the turn of an event without arguments whose callback has yet to begin
---@field reading? phub.luv.reading  the last one
---@field held table[]  data that has come since it was stopped
---@field ended? boolean  the end of the stream waits to be told
---@field awaited? table<phub.future.object, true>  of each `await` for an event, which a close cancels; weak
---@field is_paused? boolean  luv does not read the stream while a callback waits, but the program has not stopped it

local WEAK_KEYS = { __mode = "k" }

local function queue_of(state, owner)
  if owner == state.owner then
    state.queue = state.queue or new_queue(owner.line)
    return state.queue
  end
  local queues = state.other_queues or setmetatable({}, WEAK_KEYS)
  state.other_queues = queues
  queues[owner] = queues[owner] or new_queue(owner.line)
  return queues[owner]
end

-- An event may make a handle inactive. Its owner does not notice that if the callback is another process's.
local function tell_owner(state)
  loop.after_callbacks(function() changes(state.owner) end)
end

-- The position of a callback that a program may leave out. `run` waits for the request all the same.
-- `close_reset` gets none: luv would keep it in the place of the read callback, even if the reset is refused.
local OPTIONAL_CALLBACK = {
  close = 2, shutdown = 2, write = 3, write2 = 4, tcp_connect = 4, pipe_connect = 3, pipe_connect2 = 4, udp_send = 5,
  spawn = 3,
}

-- Their callbacks may come more than once, or never. `run` waits for these while their handle is active.
local AGAIN = {
  start = true, listen = true, new_async = true, spawn = true, start_oneshot = true, signal_start_oneshot = true,
}
local KEEPS = { new_async = true, spawn = true } -- their callback belongs to the handle that they return
local function comes_again(name) return AGAIN[name] or name:find "_start$" ~= nil end

-- A start, stop or `again` begins a new turn of its handle: events from the last one that still wait in a queue are
-- dropped, as after a close. Only the data that a stream has read, and the clients of a server, are kept.
local function begins_turn(name)
  if name == "listen" or name:find "re[ac][dv]_" then return false end
  return comes_again(name) or name:find "stop$" ~= nil or name:find "again$" ~= nil
end

-- What luv shall call for the events of a handle. A slow callback makes luv skip the ticks of a timer, and so does one
-- that waits: at most one tick is queued.
local function listener(handle, owner, queue, fn)
  local note = noter(queue, function(turn, ...)
    local state = handle.state
    if state.turn ~= turn or handle.raw:is_closing() then return end
    state.tick = nil
    return fn(...)
  end, false)
  return function(...)
    local state = handle.state
    if state.owner.ended then return loop.close(handle) end -- the program of `spawn` has outlived it
    if state.owner ~= owner then tell_owner(state) end
    if owner.ended then return end
    if select("#", ...) == 0 then
      if state.tick == state.turn then return end
      state.tick = state.turn
    end
    return note(state.turn, ...)
  end
end

-- luv forgets a request as soon as it is over. A process that computes hears of that later, by its callback.
---@class phub.luv.request
---@field raw userdata
---@field kind string
---@field number integer  of that kind
local Request = { __name = "phub.luv.request" }
Request.__index = Request

local function new_request(raw)
  local kind, number = raw:get_type()
  return setmetatable({ raw = raw, kind = kind, number = number }, Request)
end

local function cancel(request)
  local known, ok, err, code = pcall(uv.cancel, request.raw)
  if known then return ok, err, code end
  return nil, "EBUSY: resource busy or locked", "EBUSY"
end

local function get_type(request) return request.kind, request.number end

function Request:__tostring() return ("uv_%s_t: %p"):format(self.kind, self.raw) end

-- luv's metatables of handles and our own for each, whose methods are luv's for processes.
local classes, is_class = {}, {} ---@type table<table, table>, table<table?, boolean>
local new_class

local class_of = debug.getmetatable -- which does not look for `__metatable`
local function is_handle(value) return is_class[class_of(value)] end

-- Ours for a value of luv's: for handles, and for directories, which the loop knows only while they are read.
local function wrapped(raw)
  local meta = type(raw) == "userdata" and getmetatable(raw)
  if type(meta) ~= "table" then return raw end
  if meta.__name == "uv_req" then return new_request(raw) end
  local is_directory = meta.__name == "uv_dir"
  if not is_directory and not (type(meta.__index) == "table" and meta.__index.is_closing) then return raw end
  classes[meta] = classes[meta] or new_class(meta.__index)
  local state = { turn = 0, held = {} } ---@type phub.luv.state
  local handle = setmetatable({ raw = raw, state = state }, classes[meta])
  if is_directory then return handle end
  state.owner = own()
  state.owner.handles[handle] = true
  loop.made()
  return handle
end

-- luv's own for an argument. Pipes for a new program are in a list in its options.
local function plain(value)
  if type(value) ~= "table" then return value end
  if is_handle(value) then return value.raw end
  if type(value.stdio) ~= "table" then return value end
  local copy = { stdio = {} }
  for key, v in pairs(value) do copy[key] = copy[key] or v end
  for key, v in pairs(value.stdio) do copy.stdio[key] = plain(v) end
  return copy
end

-- fn of each of n values
local function each(fn, n, value, ...)
  if n > 0 then return fn(value), each(fn, n - 1, ...) end
end

local function nothing() end

-- ---- Reading -----------------------------------------------------------------------------------

---@class phub.luv.reading
---@field handle table
---@field queue userdata
---@field fn function  the user's
---@field start function  luv's
---@field on_data function  what luv calls
---@field stopped boolean  by the user
---@field over boolean  the stream has ended, or failed
---@field crowded boolean  it will be looked at soon: data has come while a callback was open

-- Data that waits since a stop goes first.
local function give_held(state)
  local reading, held = state.reading, state.held
  if reading.stopped or not held[1] or reading.handle.raw:is_closing() then return end
  local data = table.remove(held, 1)
  queue_direct(reading.queue, not held[1])
  state.ended = state.ended and data[2] ~= nil
  reading.fn(table.unpack(data, 1, data.n))
end

-- Data goes to the callback that the handle has now. After the user's stop it waits for the next start.
local function give(reading, ...)
  local state = reading.handle.state
  state.held[#state.held + 1] = table.pack(...)
  give_held(state)
end

local function is_on(reading)
  local handle = reading.handle
  return handle.state.reading == reading and not (reading.stopped or reading.over or handle.raw:is_closing())
end

local function go_on(reading)
  if not is_on(reading) then return end
  reading.handle.state.is_paused = false
  reading.start(reading.handle.raw, reading.on_data)
  stir()
end

-- A stream or socket is not read on while its callback waits. Stopping it before each callback would cost two system
-- calls, so a little more may be read.
local function pause(reading)
  reading.crowded = false
  if queue_open(reading.queue) == 0 or not is_on(reading) then return end
  local methods = getmetatable(reading.handle.raw).__index
  local stop = methods.read_stop or methods.recv_stop
  stop(reading.handle.raw)
  reading.handle.state.is_paused = true
  noter(reading.queue, go_on)(reading)
end

-- Data comes while another callback is open, or something else than data.
local function look(reading, _, data)
  if not data and reading.handle.read_stop then
    local state = reading.handle.state
    reading.over, state.ended = true, true
    if reading.queue ~= state.queue then tell_owner(state) end
  elseif not reading.crowded then
    reading.crowded = true
    loop.after_callbacks(function() pause(reading) end)
  end
end

local function stop_reading(state)
  if not state.reading then return end
  state.reading.stopped = true
  state.is_paused = false
  queue_direct(state.reading.queue, false)
end

-- What luv shall call with data.
local function reader(handle, queue, fn, start)
  local state = handle.state
  ---@type phub.luv.reading
  local reading = {
    handle = handle, queue = queue, fn = fn, start = start,
    stopped = false, over = state.ended or false, crowded = false,
  }
  stop_reading(state)
  state.reading = reading
  queue_direct(queue, not state.held[1])
  for _ = 1, #state.held do noter(queue, give_held)(state) end
  if reading.over then -- an end that waits to be told is not to be told again, but it makes the handle inactive again
    reading.on_data = function() tell_owner(state) end
  else
    reading.on_data = core.data_noter(queue, fn, reading, give, look)
  end
  return reading.on_data
end

-- ---- Calls -------------------------------------------------------------------------------------

-- What `await` waits for. It needs no coroutine, and so it may be waited for in a callback of the same handle.
local Answer = { __call = function(self, ...) self.done:resolve(table.pack(...)) end }

-- Only the last `await` gets the handle's next event, but a close has to end the earlier ones too.
local function note_await(state, done)
  state.awaited = state.awaited or setmetatable({}, WEAK_KEYS)
  state.awaited[done] = true
end

-- A callback may also be a table that can be called.
local function callback(value)
  if type(value) == "function" then return value end
  local meta = type(value) == "table" and getmetatable(value)
  return type(meta) == "table" and not is_class[meta] and meta.__call and function(...) return value(...) end
end

local names = {} ---@type table<function, string>  of luv's functions and of ours: "tcp_connect", also for the method
for name, value in pairs(uv) do names[value] = name end

-- A function of luv's, or a method, for processes.
local function caller(name, raw, is_method)
  local stops, starts = name:find "re[ac][dv]_stop$", name:find "re[ac][dv]_start$"
  local again, closes = comes_again(name), name == "close" or name:find "close_reset$" ~= nil
  local more = is_method and 1 or 0
  local optional, is_new_turn = OPTIONAL_CALLBACK[names[raw]], begins_turn(name)
  local is_timer_again = names[raw] == "timer_again"
  local function call(...)
    local args, owner, once = table.pack(...), own(), 0
    local handle, queue = is_handle(args[1]) and args[1] or nil, nil
    local state = handle and handle.state
    local made = KEEPS[name] and {} -- stands for the handle that will be made
    local lacks_callback = optional and args.n >= optional - 1 and args[optional] == nil
    if lacks_callback then args[optional], args.n = nothing, math.max(args.n, optional) end
    for i = 1, args.n do
      local fn = callback(args[i])
      if fn and name == "fs_opendir" then
        local user = fn
        fn = function(err, directory) return user(err, wrapped(directory)) end
      end
      if not fn then
        args[i] = plain(args[i])
      elseif getmetatable(args[i]) == Answer and not again then
        once = once + 1
        args[i] = function(...)
          if loop.is_closed() then return end
          line_open(owner.line, -1)
          fn(...)
          changes(owner)
        end
      else
        if state and getmetatable(args[i]) == Answer then note_await(state, args[i].done) end
        queue = state and queue_of(state, owner) or new_queue(owner.line)
        once = once + (again and 0 or 1)
        if starts and handle then
          args[i] = reader(handle, queue, fn, raw)
        elseif again and (made or handle) then
          args[i] = listener(made or handle, owner, queue, fn)
        else
          args[i] = noter(queue, fn, not again)
        end
      end
    end
    if closes then loop.closes() end
    uv.update_time()
    local results = table.pack(schema.relay(name, more, raw, table.unpack(args, 1, args.n)))
    for i = 1, results.n do results[i] = wrapped(results[i]) end
    local done = results[1] or name == "close" -- else it has failed, and no callback comes
    if done then line_open(owner.line, once) end
    if made and done then
      made.raw, made.state = results[1].raw, results[1].state
      made.state.queue = queue
    end
    local has_no_effect = is_timer_again and handle and handle.raw:get_repeat() == 0
    if state and done and is_new_turn and not has_no_effect then state.turn = state.turn + 1 end
    if state and done and (stops or closes) then stop_reading(state) end
    if state and done and closes then loop.forget(handle) end
    if state and state.owner and state.owner ~= owner then changes(state.owner) end
    stir()
    changes(owner)
    return table.unpack(results, 1, results.n)
  end
  names[call] = names[raw]
  return call
end

-- For the program, a stream is read until it stops that, or its callback gets the end.
local function is_read(handle)
  local state = is_handle(handle) and handle.state
  if not state or not state.reading or state.reading.stopped then return false end
  return state.is_paused or state.ended or false
end

local function with_reading(is_active)
  return function(...) return is_active(...) or is_read((...)) end
end

function new_class(raw_methods)
  local methods = {}
  for name, value in pairs(raw_methods) do
    methods[name] = type(value) == "function" and caller(name, value, true) or value
  end
  if methods.write then
    methods.write = core.writer(raw_methods.write, methods.write, is_class, stir, raw_methods.get_write_queue_size)
  end
  if methods.is_active then methods.is_active = with_reading(methods.is_active) end
  local class = { __index = methods, __name = "phub.luv", __tostring = function(self) return tostring(self.raw) end }
  is_class[class] = true
  return class
end

-- ---- Work for threads ------------------------------------------------------------------------

---@class phub.luv.work
---@field raw userdata
---@field owner phub.luv.owner  of the process that has made it: callbacks run there
local Work = { __name = "phub.luv.work" }
Work.__index = Work

local function queue_work(name, more, work, ...)
  if getmetatable(work) ~= Work then schema.argerror(1, name, "work of new_work", work) end
  local ok, err, code = schema.relay(name, more, uv.queue_work, work.raw, each(plain, select("#", ...), ...))
  if ok then line_open(work.owner.line, 1) end
  stir()
  return ok, err, code
end

function Work:queue(...) return queue_work("queue", 1, self, ...) end

-- ---- The module --------------------------------------------------------------------------------

---@class phub.luv
local luv = {}

-- These begin nothing in the loop.
local DIRECT = { sleep = true, update_time = true, _loop = true }

for name, value in pairs(uv) do
  luv[name] = type(value) == "function" and not DIRECT[name] and caller(name, value) or value
end

luv.is_active = with_reading(luv.is_active)

for name, fn in pairs { cancel = cancel, req_get_type = get_type } do
  local luvs = luv[name]
  luv[name] = function(request) return (getmetatable(request) == Request and fn or luvs)(request) end
end
Request.cancel, Request.get_type = luv.cancel, luv.req_get_type

--- Runs a function in a thread. Of handles it can take those of `new_async`.
---@param fn function|string
---@param ... any  its arguments
---@return userdata
function luv.new_thread(fn, ...)
  return schema.relay("new_thread", 0, uv.new_thread, fn, each(plain, select("#", ...), ...))
end

local IS_RUN_MODE = { default = true, once = true, nowait = true }

--- Runs until nothing of the caller's process is active any more, or `stop` was called. Only the process waits.
---@param mode? "default"|"once"|"nowait"
---@return boolean?  whether something is left; nil in a callback
---@return string? err
---@return string? code
function luv.run(mode)
  if mode ~= nil and not IS_RUN_MODE[mode] then schema.argerror(1, "run", '"default", "once" or "nowait"', mode) end
  if core.in_callback() then return nil, "EALREADY: a callback cannot run the loop", "EALREADY" end
  local owner = own()
  stir()
  owner.mode = mode or "default"
  if mode == "nowait" then process.sleep(0) end
  while mode ~= "nowait" and is_alive(owner) and not owner.stopped do
    owner.changed = owner.changed or future.new()
    core.watch_line(owner.line)
    owner.changed:await(math.huge)
    if mode == "once" then break end
  end
  owner.stopped, owner.mode = false, nil
  return is_alive(owner)
end

--- The mode of the `run` that the caller's process is in, or nil.
---@return "default"|"once"|"nowait"|nil
function luv.loop_mode() return own().mode end

--- Work for luv's threads. `after` gets the results of `fn`, in the process that has called this.
---@param fn function|string
---@param after function
---@return phub.luv.work
function luv.new_work(fn, after)
  after = callback(after) or schema.argerror(2, "new_work", "function", after)
  local owner = own()
  local raw = schema.relay("new_work", 0, uv.new_work, fn, function(...)
    noter(new_queue(owner.line), after, true)(...) -- it may wait for other work
  end)
  return setmetatable({ raw = raw, owner = owner }, Work)
end

---@param work phub.luv.work
---@param ... any  arguments of its function
---@return boolean?, string? err, string? code
function luv.queue_work(work, ...) return queue_work("queue_work", 0, work, ...) end

--- Ends the `run` of the caller's process, or else its next one.
function luv.stop()
  local owner = own()
  owner.stopped = true
  changes(owner)
end

function luv.loop_alive() return is_alive(own()) end

--- Calls fn for each handle of the caller's process.
---@param fn fun(handle: table)
function luv.walk(fn)
  local list = {}
  for handle in pairs(own().handles) do list[#list + 1] = handle end
  for _, handle in ipairs(list) do fn(handle) end
end

-- Functions that take a callback, besides those whose callback comes again. The rest of `fs_` does, too.
local CALLS_BACK = {
  close = true, tcp_close_reset = true, shutdown = true, write = true, write2 = true, tcp_connect = true,
  pipe_connect = true, pipe_connect2 = true, udp_send = true, getaddrinfo = true, getnameinfo = true, random = true,
}
local NEVER_BACK = { "^fs_scandir_next$", "^fs_event_", "^fs_poll_" }
local NO_ERROR = { spawn = true, signal_start = true, signal_start_oneshot = true } -- the first value is none

local function calls_back(name)
  if CALLS_BACK[name] or comes_again(name) then return true end
  for _, pattern in ipairs(NEVER_BACK) do
    if name:find(pattern) then return false end
  end
  return name:find "^fs_" ~= nil
end

--- Calls a function that takes a callback last, and waits for that: its values, `true` for none, or `nil, err`.
---@param fn function  of this module
---@return any ...
function luv.await(fn, ...)
  local name = names[fn]
  if type(fn) ~= "function" then schema.argerror(1, "await", "function of phub.luv", fn) end
  if name and not calls_back(name) then
    error(("bad argument #1 to 'await' (function that takes a callback expected, got %s)"):format(name), 2)
  end
  local args, done = table.pack(...), future.new()
  local answer = setmetatable({ done = done }, Answer)
  if name == "fs_opendir" then -- whose callback is the second of three arguments
    args = { args[1], answer, args[2], n = 2 }
  else
    args[args.n + 1] = answer
  end
  local ok, err, code = fn(table.unpack(args, 1, args.n + 1))
  if not ok and err then return nil, err, code end
  local results = done:await(math.huge)
  if not results then return nil, "ECANCELED" end
  if results[1] and not NO_ERROR[name] then return nil, results[1] end
  if results.n < 2 and not NO_ERROR[name] then return true end
  return table.unpack(results, NO_ERROR[name] and 1 or 2, results.n)
end

for name, value in pairs(luv) do names[value] = name end

return luv
