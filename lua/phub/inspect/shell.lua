-- The node's side of `phub shell`.
--
-- A session has its variables, a process that runs one input after the other, and a bounded list of events, which the
-- command fetches. It ends with the command's connection. The log never gets an input or its results.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local future = require "phub.future"
local node_options = require "phub.internal.node_options"
local outline = require "phub.inspect.values.outline"
local render = require "phub.inspect.values.render"
local targets = require "phub.inspect.processes.targets"

local shell = {}

local CHECK_MS = 100 -- whether the command is still connected
local READ_MS = 2000 -- for which a read waits for events
local FIND_MS = 5000
local MAX_UNREAD = 32 * 1024 -- bytes of output, beyond which the input waits
local MAX_KEPT = 1024 * 1024 -- beyond which the output of other processes is dropped
local PIECE_BYTES, EVENT_BYTES = 8 * 1024, 32
local MAX_RESULTS = 100
local CHUNK_NAME = "=shell"

---@class phub.shell.event  has one of these
---@field output? string
---@field outcome? "ok"|"error"|"interrupted"  of an input, which has ended
---@field error? string  with the outcome "error"

---@class phub.shell.session
---@field label string  for the log
---@field env table
---@field inputs integer  so far
---@field state "idle"|"running"|"interrupted"|"closed"
---@field worker phub.pid
---@field coroutine? thread  of the worker
---@field work phub.future.object  gives the worker its next input
---@field events phub.shell.event[]
---@field unread integer  bytes in `events`
---@field dropped integer  lines of other processes for which there was no room
---@field changed phub.future.object  resolved and replaced when events are added or fetched
local Session = {}
Session.__index = Session

local sessions = {} ---@type table<string, phub.shell.session>  by the name of the command's node

-- ---- Output

function Session:notify()
  local changed = self.changed
  self.changed = future.new()
  changed:resolve(true)
end

---@param event phub.shell.event
function Session:add(event)
  table.insert(self.events, event)
  self.unread = self.unread + EVENT_BYTES + #(event.output or "")
  self:notify()
end

-- The shell's own process waits for room where it can. A server that prints must not wait for a terminal.
---@param text string
function Session:write(text)
  local may_wait = core.self() == self.worker and pcall(core.check_wait) and coroutine.running() == self.coroutine
  for at = 1, #text, PIECE_BYTES do
    while may_wait and self.unread > MAX_UNREAD and self.state ~= "closed" do self.changed:await(CHECK_MS) end
    if self.state == "closed" then return end
    if self.unread > MAX_KEPT then
      self.dropped = self.dropped + 1
      return
    end
    core.undisturbed(self.add, self, { output = text:sub(at, at + PIECE_BYTES - 1) })
  end
end

---@param value any
---@return string
local function text_of(value)
  local metatable = debug.getmetatable(value)
  if type(value) ~= "table" or metatable and rawget(metatable, "__tostring") then return tostring(value) end
  return render.text(outline.of(value, "value", {}, {}), "")
end

---@param values { n: integer }
---@param convert fun(value: any): string
---@return string
local function line_of(values, convert)
  local texts = {}
  for i = 1, values.n do texts[i] = convert(values[i]) end
  return table.concat(texts, "\t") .. "\n"
end

-- ---- Inputs

local function refuse_input()
  error("reading the node's standard input would block the node. Put the value into a variable of the shell", 2)
end

---@return table  `io` without the standard input
local function new_io()
  local stdin = setmetatable({}, { __index = refuse_input })
  ---@param ... any
  ---@return any
  local function input(...)
    local file = (io.input --[[@as function]])(...)
    return file == io.stdin and stdin or file
  end
  local function read(...) return input():read(...) end
  local function lines(path, ...)
    if path then return io.lines(path, ...) end
    return input():lines(...)
  end
  return setmetatable({ stdin = stdin, input = input, read = read, lines = lines }, { __index = io })
end

--- The pid of a living process, from the text that the shell or `phub ps` has printed.
---@param text string
---@return phub.pid
local function to_pid(text)
  local node = type(text) == "string" and targets.parse_pid(text)
  if not node then error('to_pid: a text such as "<one@127.0.0.1.42>" expected', 2) end
  local answers, failed = ask.some({ node }, { "shell", "find", text }, FIND_MS)
  local found, err = answers[node], failed[node]
  if not (found and found[1]) then error(("to_pid: %s: %s"):format(text, err or "there is no such process"), 2) end
  return found[1].pid
end

---@param session phub.shell.session
---@param modules table<string, string>  by the variable that has each
---@return table
local function new_env(session, modules)
  local env = setmetatable({ os = setmetatable({}, { __index = os }) }, { __index = _G })
  env.io = new_io()
  env.to_pid = to_pid
  for variable, module in pairs(modules) do env[variable] = require(module) end
  function env.print(...) session:write(line_of(table.pack(...), text_of)) end
  function env.os.exit() error("os.exit would end the node. Ctrl-D leaves the shell", 2) end
  return env
end

-- An expression shows its values.
---@return function?, string?
local function compile(code, env)
  local chunk = load("return " .. code, CHUNK_NAME, "t", env)
  if chunk then return chunk end
  return load(code, CHUNK_NAME, "t", env)
end

-- A traceback helps only if the error comes from a function of the program. The frames below the input are left out.
local function describe_error(err)
  local ok, text = pcall(text_of, err)
  local traceback = debug.traceback(nil, 2):gsub("\n\t[^\n]*inspect/shell%.lua:.*$", "")
  traceback = traceback:gsub("\n\tshell:%d+: in [^\n]*$", ""):gsub("\n\t%(%.%.%.tail calls%.%.%.%)$", "")
  local has_program = traceback:find "\n\t[^\n]*:%d+: in "
  return ((ok and text or core.text(err)) .. (has_program and "\n" .. traceback or "")):sub(1, PIECE_BYTES)
end

---@param event phub.shell.event
function Session:finish(event)
  self.state = "idle"
  self:add(event)
end

---@param chunk function
function Session:evaluate(chunk)
  local ok, err = xpcall(function()
    local results = table.pack(chunk())
    if results.n > MAX_RESULTS then
      results[MAX_RESULTS + 1] = ("(%d more)"):format(results.n - MAX_RESULTS)
      results.n = MAX_RESULTS + 1
    end
    if results.n > 0 then self:write(line_of(results, text_of)) end
  end, describe_error)
  core.undisturbed(function()
    self.work = future.new()
    if self.state == "running" then self:finish { outcome = ok and "ok" or "error", error = err } end
  end)
end

-- ---- The session's life

function Session:start_worker()
  self.work = future.new()
  self.worker = assert(core.spawn_monitor(function()
    self.coroutine = coroutine.running()
    local chunk = self.work:await()
    while chunk do
      self:evaluate(chunk)
      chunk = self.work:await()
    end
  end))
end

-- A link, process.exit or Ctrl-C has ended the worker. The variables stay.
function Session:replace_worker(reason)
  local text = "the shell's process has ended, and a new one follows: " .. core.text(reason)
  self:start_worker()
  if self.state == "idle" then return self:add { output = text .. "\n" } end
  self:finish(self.state == "interrupted" and { outcome = "interrupted" } or { outcome = "error", error = text })
end

-- An idle worker ends normally, so the servers that it has started with a link go on.
function Session:close()
  if self.state == "idle" then self.work:resolve(false) else core.kill(self.worker, "kill") end
  self.state = "closed"
  self.events = {}
  self:notify()
  core.log("warn", self.label .. " is closed")
end

---@param reader string
---@param opened phub.future.object
function Session:supervise(reader, opened)
  self:start_worker()
  opened:resolve(true)
  while ask.has_command(reader) do
    local down = core.receive(CHECK_MS)
    if down then core.undisturbed(self.replace_worker, self, down[4]) end
  end
  sessions[reader] = nil
  core.undisturbed(self.close, self)
end

-- ---- Questions

local opened_count = 0

---@param reader string  the command's node
---@param user string  as the command says
---@param modules table<string, string>
local function open(reader, user, modules)
  if sessions[reader] then return true end
  opened_count = opened_count + 1
  local self = setmetatable({ label = ("shell %d of %s"):format(opened_count, user), inputs = 0, state = "idle",
    events = {}, unread = 0, dropped = 0, changed = future.new() }, Session)
  self.env = new_env(self, modules)
  core.log("warn", self.label .. " is opened")
  local opened = future.new()
  assert(core.spawn(function() self:supervise(reader, opened) end))
  sessions[reader] = self
  return opened:await()
end

local QUESTIONS = {}

--- Begins an input. Its end is an event.
---@param self phub.shell.session
---@param code string
function QUESTIONS.run(self, _, code)
  local chunk, problem = compile(code, self.env)
  if not chunk then return nil, core.error("syntax", problem) end
  return core.undisturbed(function()
    if self.state ~= "idle" then return nil, core.error("busy", "the previous input still runs") end
    self.inputs = self.inputs + 1
    core.log("warn", ("%s runs its input %d"):format(self.label, self.inputs))
    self.state = "running"
    return self.work:resolve(chunk)
  end)
end

---@param self phub.shell.session
function QUESTIONS.interrupt(self)
  core.undisturbed(function()
    if self.state ~= "running" then return end
    self.state = "interrupted"
    core.kill(self.worker, "kill")
  end)
  return true
end

--- Sends the events as parts, and returns how many lines were dropped after them.
---@param self phub.shell.session
---@param say phub.peer.say
function QUESTIONS.read(self, say)
  local changed = self.changed
  if not self.events[1] then changed:await(READ_MS) end
  local events, dropped
  core.undisturbed(function()
    events, dropped = self.events, self.dropped
    self.events = {}
    self.unread = 0
    self.dropped = 0
    self:notify()
  end)
  if events[1] then say(events) end
  return dropped
end

--- Answers { "shell", name, the command's node, arguments... }.
---@param say phub.peer.say
---@param name "open"|"run"|"interrupt"|"read"|"find"
---@param reader string  for "find", which any node answers: the text of a pid
---@return any
---@return phub.error?
function shell.answer(say, name, reader, ...)
  if name == "find" then return targets.find(reader) end
  if not node_options.in_force.shell then
    core.log("warn", "a shell is refused, because this node was started without the option `shell`")
    return nil, core.error("forbidden", core.node_self() ..
      " accepts no shell. Start it with the flag --shell, or with the option `shell = true` of node.start")
  end
  if name == "open" then return open(reader, ...) end
  if not sessions[reader] then return nil, core.error("noconnection", "the shell has ended") end
  return QUESTIONS[name](sessions[reader], say, ...)
end

return shell
