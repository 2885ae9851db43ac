-- Nodes that are OS processes, for `testing.cluster { real = true }`: the same methods as those of simulated ones, in
-- lua/src/testing/testing.c.
local process = require "phub.process"
local program = require "phub.testing.program"
local shell = require "phub.testing.shell"
local shell_word = require "phub.internal.shell_word"

---@class phub.testing.processes
local Processes = {}
Processes.__index = Processes

local POLL_MS = 2
-- Lua would prefer these variables to the plain ones.
local UNSET_VERSIONED_PATHS = _VERSION:gsub("Lua (%d+)%.(%d+)", "-u LUA_PATH_%1_%2 -u LUA_CPATH_%1_%2")
local MAIN = 'require "phub".run(require "phub.testing.program".serve)'

-- What a shell command prints first.
local function ask(command)
  local pipe <close> = assert(io.popen(command))
  return pipe:read "l"
end

--- Starts the OS process of a node: a new one, or one that has ended.
---@param i? integer
---@return integer
function Processes:begin(i)
  i = i or #self.nodes + 1
  local requests = ("%s/n%d"):format(self.folder, i)
  os.remove(requests) -- the old one may hold half a request
  assert(os.execute("mkfifo " .. shell_word(requests)))
  local node = { requests = assert(io.open(requests, "r+")) } -- so it can be written to without a reader
  node.answers = assert(io.popen(table.concat({
    "exec env", UNSET_VERSIONED_PATHS,
    "PHUB_IN_MEMORY=1", -- as on simulated nodes, a test needs no storage
    "PHUB_GATEWAY_TRUST_LOCAL=1", -- and no secret
    "PHUB_LOG=debug LUA_PATH=" .. shell_word(package.path), "LUA_CPATH=" .. shell_word(package.cpath),
    "XDG_RUNTIME_DIR=" .. shell_word(self.folder), shell_word(self.lua), "-e", shell_word(MAIN),
    "<", shell_word(requests), "3>&1 >&2 2>>", shell_word(requests .. ".log"),
  }, " ")))
  self.nodes[i] = node
  node.pid = self:call(i, "pid")
  if not node.pid then error("a node cannot start: " .. self:log(), 0) end
  return i
end

--- Calls a function of phub.testing.agent.
function Processes:call(i, name, ...)
  local node = self.nodes[i]
  program.write(node.requests, { name = name, n = select("#", ...), ... })
  local answer = program.read(node.answers)
  if not answer then return nil end -- it has ended
  if not answer[1] then error(answer[2], 0) end
  return table.unpack(answer, 2, answer.n)
end

function Processes:signal(i, name) os.execute(("kill -%s %d 2> /dev/null"):format(name, self.nodes[i].pid)) end

-- Has it ended, though nobody has asked for its exit code?
local function is_over(pid)
  local file <close> = io.open(("/proc/%d/stat"):format(pid))
  return not file or file:read "a":match "^.*%) (%S)" == "Z"
end

function Processes:is_up(i)
  local node = self.nodes[i]
  if node.pid and is_over(node.pid) then
    node.answers:close()
    node.requests:close()
    node.pid = nil
  end
  return node.pid ~= nil, node.paused
end

function Processes:kill(i)
  self:signal(i, "KILL")
  while self:is_up(i) do process.sleep(POLL_MS) end
end

function Processes:pause(i, on)
  self:signal(i, on and "STOP" or "CONT")
  self.nodes[i].paused = on
end

--- ns
function Processes.now() return math.floor(process.now() * 1e6) end

--- A step of a wait until then.
function Processes:run(till)
  process.sleep(math.max(0, math.min(POLL_MS, (till - self.now()) / 1e6)))
end

--- Notes a line, or gives all: those of the nodes' logs, too, in the order of time.
function Processes:log(line, i)
  if line then
    table.insert(self.notes, { ask "date -u +%Y-%m-%dT%H:%M:%S.%3NZ", i, line })
    return
  end
  local lines = table.move(self.notes, 1, #self.notes, 1, {}) -- { time, node, text }
  for number = 1, #self.nodes do
    local last = "" -- a line without a time belongs to the one before
    for text in io.lines(("%s/n%d.log"):format(self.folder, number)) do
      local time, rest = text:match "^(%d+%-%d+%-%S+Z) phub (.*)"
      last = time or last
      lines[#lines + 1] = { last, number, ((rest or text):gsub("^info: ", ""):gsub("^debug: ", "")) }
    end
  end
  for place, l in ipairs(lines) do l.place = place end
  table.sort(lines, function(a, b)
    if a[1] ~= b[1] then return a[1] < b[1] end
    return a.place < b.place
  end)
  for place, l in ipairs(lines) do lines[place] = ("%s  %-3d %s\n"):format(l[1], l[2], l[3]) end
  return table.concat(lines)
end

function Processes:close()
  for i = 1, #self.nodes do
    if self:is_up(i) then self:kill(i) end
  end
  if self.folder then shell.remove_folder(self.folder) end
  self.folder, self.nodes = nil, {}
end
Processes.__gc = Processes.close

return function()
  local self = setmetatable({ nodes = {}, notes = {} }, Processes)
  self.folder = shell.make_folder()
  self.lua = assert(ask "readlink /proc/$PPID/exe")
  return self
end
