-- Programs as children of a hub: started, restarted, moved and stopped as any child.
--
-- Each has a gen_server, and linked to it a process that runs the program and reads its output. When that process ends,
-- however that comes, the program ends with all that it has started.
require "phub.internal.lua_version"
local closing = require "phub.internal.closing"
local core = require "phub.core"
local schema = require "phub.internal.schema"
local secrets = require "phub.internal.secrets"
local process = require "phub.process"
local gen_server = require "phub.gen_server"

---@class phub.os_process.options
---@field id string  the child's id
---@field cmd string[]  the program and its arguments; without a slash it is looked up in PATH
---@field env? table<string, string|false>  added to the node's environment, which is passed on without phub's secrets; false takes a variable away
---@field cwd? string  its folder; default: that of the node
---@field stop_signal? string  stops the program, default "TERM"
---@field stop_signal_to? "all"|"main"  "main": only the program gets it, and what it leaves is killed; default "all"
---@field stop_timeout? number  ms after which those that are left are killed, default 5000
---@field output? "log"|"inherit"|string|{ hub: string, child: string }  phub's log (default), the node's own stdout and stderr, the path of a file, or a child

---@class phub.os_process
local os_process = {}

local MAX_TIMEOUT = 24 * 3600 * 1000
local LATE = 5000 -- ms that the end of all processes may take after stop_timeout

local function text(value) return type(value) == "string" and value ~= "" and not value:find "\0" end

local function command(value)
  if type(value) ~= "table" or not text(rawget(value, 1)) then return false end
  for i = 2, rawlen(value) do
    local word = rawget(value, i)
    if type(word) ~= "string" or word:find "\0" then return false end
  end
  return true
end

local function environment(value)
  if type(value) ~= "table" then return false end
  for name, v in next, value do
    if not text(name) or name:find "=" then return false end
    if v ~= false and (type(v) ~= "string" or v:find "\0") then return false end
  end
  return true
end

local function timeout(value)
  return type(value) == "number" and value >= 0 and value <= MAX_TIMEOUT
end

local function output(value)
  return text(value) or type(value) == "table" and text(rawget(value, "hub")) and text(rawget(value, "child"))
end

local RULES = {
  id = { text, "a string" },
  cmd = { command, "a list of strings, the program first," },
  env = { environment, "a table of names and strings, or false," },
  cwd = { text, "a folder" },
  stop_signal = { core.is_signal, 'the name of a signal, as "TERM",' },
  stop_signal_to = { function(value) return value == "all" or value == "main" end, '"all" or "main"' },
  stop_timeout = { timeout, "milliseconds, at most a day," },
  output = { output, '"log", "inherit", a path, or { hub =, child = }' },
}

local function wrong(key, message)
  local err = core.error("invalid_child_spec", ("%s: %s"):format(key, message))
  err.key = key
  return nil, err
end

-- A table of its own with the options, or nil, err.
---@param options table
---@return phub.os_process.options?, phub.error?
local function check(options)
  local own = {}
  for key, value in next, options do
    local rule = RULES[key]
    if not rule then return wrong(type(key) == "string" and key or type(key), "unknown option") end
    if not rule[1](value) then return wrong(key, ("%s expected, got %s"):format(rule[2], schema.describe(value))) end
    own[key] = value
  end
  for _, key in ipairs { "id", "cmd" } do
    if own[key] == nil then return wrong(key, "required") end
  end
  return own
end

--- A child spec whose work is a program. Its `restart` may be changed; an exit code of 0 is the reason "normal".
--- `nil, err`: `invalid_child_spec` (`err.key`).
---@param options phub.os_process.options
---@return phub.child_spec?, phub.error?
function os_process.spec(options)
  if type(options) ~= "table" then schema.argerror(1, "spec", "table", options) end
  local own, err = check(options)
  if not own then return nil, err end
  return {
    id = own.id, start = { "phub.os_process", "start_link", { own } },
    shutdown = (own.stop_timeout or 5000) + LATE,
  }
end

-- ---- Output ------------------------------------------------------------------------------------

local LONGEST = 64 * 1024 -- bytes of a line; a longer one is passed on in parts
local TURN = 100 -- lines after which other processes run, since this code is not preempted

-- Calls fn with each line of what comes in pieces, none longer than LONGEST; `nil`: the end has come.
local function by_lines(fn)
  local parts, size = {}, 0 -- of the line that has not ended yet
  local passed = 0
  local function pass()
    local line = table.concat(parts)
    parts, size, passed = {}, 0, passed + 1
    fn(line)
    if passed % TURN == 0 then process.yield() end
  end
  local function add(part)
    if size + #part > LONGEST then pass() end
    parts[#parts + 1] = part
    size = size + #part
  end
  return function(piece)
    local from = 1
    for stop in function() return piece and piece:find("\n", from, true) end do
      add(piece:sub(from, stop - 1))
      pass()
      from = stop + 1
    end
    if piece then add(piece:sub(from)) elseif size > 0 then pass() end
  end
end

local BEHIND = 1000 -- messages in a mailbox from which on the program waits
local PAUSE = 10 -- ms between looks at a child that is behind
local LINE_BYTES = 1024 -- a longer line counts as several among those that wait in a hub

-- By destination, the lines that its hub keeps because the child has no process. They share the hub's limit with the
-- messages for all other children, and outlive the programs that have written them.
local kept = {}

-- Sends lines to a child, and waits while the child is behind. A program that is being stopped waits for no child:
-- lines for which there is no room then are lost. So are those for a child that cannot be reached: that is logged once,
-- until it can.
local function to_child(to, state)
  local hub = require "phub.hub.functions".functions
  local address = string.pack("s4", to.hub) .. to.child
  local dropping, lost = false, false
  -- A child that has slept again meanwhile is woken, so this ends whenever the kept lines are gone.
  local function await_child()
    while (kept[address] or 0) >= BEHIND and not state.stopping do
      local runs, err = core.child_await(to.hub, to.child, 10 * PAUSE)
      if runs or err.code == "no_child" or err.code == "not_alive" then kept[address] = nil end
      if kept[address] then process.sleep(PAUSE) end
    end
    dropping = dropping or (kept[address] or 0) >= BEHIND
  end
  local function send(line)
    if hub.get_pid(to.hub, to.child) then kept[address] = nil else await_child() end
    while not dropping do
      local _, err = hub.send(to.hub, to.child, { "os_process", state.options.id, line })
      if not err and not hub.get_pid(to.hub, to.child) then
        kept[address] = (kept[address] or 0) + 1 + math.floor(#line / LINE_BYTES)
      end
      if not err or err.code ~= "busy" then
        if err and not lost then
          core.log("warn", ("%s: its output to child %s of hub %s is lost: %s"):format(state.options.id, to.child,
            to.hub, err))
        end
        lost = err ~= nil
        return
      end
      dropping = state.stopping
      process.sleep(PAUSE)
    end
  end
  -- `send` itself waits for a child on another node, but never for one on this node.
  local function is_behind()
    local pid = hub.get_pid(to.hub, to.child)
    local info = pid and process.info(pid)
    return info and info.mailbox >= BEHIND
  end
  local write = by_lines(send)
  return function(piece)
    while not state.stopping and is_behind() do process.sleep(PAUSE) end
    write(piece)
  end
end

local function receiver(state)
  local options = state.options
  local to = options.output or "log"
  if type(to) == "string" then
    return by_lines(function(line) core.log("warn", ("%s: %s"):format(options.id, line)) end)
  end
  return to_child(to, state)
end

-- ---- The program and its two processes ---------------------------------------------------------

-- As the keeper knows it.
local function file_of(to)
  if to == "inherit" then return "-" end
  if type(to) ~= "string" or to == "log" then return "" end
  return to == "-" and "./-" or to
end

local function start(options)
  local changes, env = { NOTIFY_SOCKET = false }, {} -- only the node tells systemd about the service
  for name in pairs(secrets.variables()) do changes[name] = false end
  for name, value in pairs(options.env or {}) do changes[name] = value end
  for name, value in pairs(changes) do env[#env + 1] = value and name .. "=" .. value or name end
  return core.program_start(options.cmd, env, options.cwd or "", file_of(options.output), options.stop_signal or "TERM",
    options.stop_signal_to or "all", math.ceil(options.stop_timeout or 5000))
end

local ENDS = { failed = true, exited = true, killed = true }

-- The next thing that the program's keeper says: what, value
local function next_event(program)
  while true do
    local what, value = program:receive()
    if what then return what, value end
    process.wait_fd(program, "r")
  end
end

-- By id, the process that waits for the end of a program whose own process was killed.
local ending = {}

local function kill(id, program)
  program:kill()
  ending[id] = process.spawn(function()
    closing(program, function()
      repeat until ENDS[next_event(program)]
      ending[id] = nil
    end)
  end)
end

-- The next program of an id begins after the end of the one before.
local function wait_for_earlier(id)
  if not ending[id] then return end
  local ref = process.monitor(ending[id])
  process.receive(function(m) return type(m) == "table" and m[2] == ref end)
end

-- Runs the program, and tells the server: "started" or "failed", then "exited" or "killed" once all has ended.
local function run(server, state)
  local function tell(...) process.send(server, { process.self(), ... }) end
  local id = state.options.id
  wait_for_earlier(id)
  if state.stopping then return tell("exited", 0) end
  local program, err = start(state.options)
  if not program then return tell("failed", err) end
  local what, value
  local guard = setmetatable({}, { __close = function()
    if ENDS[what] then program:close() else kill(id, program) end
  end })
  closing(guard, function()
    state.program = program
    local write, has_started = receiver(state), false
    repeat
      what, value = next_event(program)
      if what == "started" or what == "output" then -- the first output may overtake "started"
        if not has_started then tell "started" end
        has_started = true
        if what == "output" then write(value) end
        process.yield() -- this loop is not preempted, and a program may write without a pause
      elseif what == "warning" then
        core.log("warn", ("%s: %s"):format(id, value))
      else
        if ENDS[what] then write(nil) end
        tell(what, value)
      end
    until ENDS[what]
  end)
end

-- What the program's process has said: what, value. It has ended, or was killed, when that is "EXIT".
local function next_word(state)
  local msg = process.receive(function(m)
    return type(m) == "table" and (m[1] == state.runner or m[1] == "EXIT" and m[2] == state.runner)
  end)
  if msg[1] == "EXIT" then return "killed", "KILL" end
  return msg[2], msg[3]
end

local function reason(what, value)
  if what == "exited" and value == 0 then return "normal" end
  return { what, value }
end

local server = { callback_timeout = math.huge } -- a hub's limit must not cut the program's time to stop short

-- The program begins after init. So whoever ends this server, also while the program is being started, waits for
-- `terminate`, and that for the end of the program.
function server.init(options)
  process.trap_exit(true)
  local state, me = { options = options }, process.self()
  state.runner = process.spawn_link(function() run(me, state) end)
  return state
end

-- For start_link: true once the program runs, or why it does not.
local function await_start(state, starter, from)
  local what, value = next_word(state)
  if what == "started" then
    state.runs = true
    gen_server.reply(from, true)
    process.sleep(0) -- The starter goes on first, and can link or monitor a program that ends at once.
    return gen_server.noreply
  end
  state.over = true
  process.unlink(starter) -- which hears of it by the answer
  if what == "failed" then value = type(value) == "string" and core.error("not_runnable", value) or value end
  return gen_server.stopping("normal", value)
end

function server.handle_call(state, msg, from)
  if not state.runs then return await_start(state, msg, from) end
  if type(msg) ~= "table" or msg[1] ~= "signal" then return end
  state.program:signal(msg[2])
  return true
end

function server.handle_cast() end

function server.handle_info(state, msg)
  if type(msg) ~= "table" then return end
  if msg[1] == state.runner then
    state.over = true
    return gen_server.stopping(reason(msg[2], msg[3]))
  elseif msg[1] == "EXIT" and msg[2] == state.runner then
    state.over = true
    return gen_server.stopping(reason("killed", "KILL"))
  elseif msg[1] == "EXIT" and msg[3] ~= "normal" then -- as in a process that does not trap exits
    return gen_server.stopping(msg[3])
  end
end

function server.terminate(state)
  if state.over then return end
  state.stopping = true
  if state.program then state.program:stop() end
  repeat until ENDS[next_word(state)]
end

-- A program begins anew where it moves to.
server._implies_handover = false
function server.prepare_handover_state() return false end
function server.alter_handover_state(state) return state end

--- The start function of such a child.
---@param options phub.os_process.options
---@return phub.pid?, any
function os_process.start_link(options)
  if type(options) ~= "table" then schema.argerror(1, "start_link", "table", options) end
  local own, err = check(options)
  if not own then return nil, err end
  local pid, answer
  pid, err = gen_server.start_link(server, own)
  if not pid then return nil, err end
  answer, err = gen_server.call(pid, process.self(), math.huge)
  if answer == true then return pid end
  return nil, err or answer
end

--- Sends a signal to the program of a child, wherever it runs. Processes that the program has started do not get it.
---@param hub phub.hub_or_id
---@param id string
---@param signal string  its name, as "HUP"
---@return true?
---@return phub.error? err  `not_supported` for a child that is no program; else as `phub.call`
function os_process.signal(hub, id, signal)
  local alive, err = schema.hub("signal", hub)
  if type(id) ~= "string" then schema.argerror(2, "signal", "string", id) end
  if not core.is_signal(signal) then
    error(("bad argument #3 to 'signal' (name of a signal, as \"HUP\", expected, got %s)"):format(
      schema.show(signal)), 2)
  end
  if not alive then return nil, err end
  local spec = core.child_lookup(hub, id)
  if spec and spec.start[1] ~= "phub.os_process" then
    return nil, core.error("not_supported", ("child %s is no program"):format(id))
  end
  local pids = core.get_pids(hub, id)
  if not pids or #pids < 2 then return core.hub_call(hub, id, { "signal", signal }) end
  local all, failed = true, nil
  for _, pid in ipairs(pids) do -- of a hub with replication
    local ok, why = gen_server.call(pid, { "signal", signal })
    if not ok then all, failed = nil, why end
  end
  return all, failed
end

return os_process
