-- `phub shell`. The node's side is phub/inspect/shell.lua.
local command = require "phub.command"
local core = require "phub.core"
local encoding = require "phub.internal.encoding"
local future = require "phub.future"
local out = require "phub.command.base.print"
local terminal = require "phub.command.shell.terminal"

local INTERRUPTED_CODE = 130 -- as after SIGINT
local CHECK_MS = 50 -- for Ctrl-C
local READ_MS = 86400000 -- an input may block its node, and a lost connection is noticed anyway
local MODULES = { phub = "phub", process = "phub.process", gen_server = "phub.gen_server" }
local LEAVES = { exit = true, quit = true, ["os.exit()"] = true }

---@class phub.shell.client
---@field node phub.command.link
---@field ending phub.future.object  of the input that runs, with its last event
---@field lost? phub.error  why the shell has ended
---@field has_dropped_lines? boolean
local Client = {}
Client.__index = Client

function Client:ask(name, ...) return self.node:ask({ "shell", name, core.node_self(), ... }, READ_MS) end

-- Runs in a process of its own, because other processes may print at any time. A piece of output may end inside a
-- character, so only whole lines are written.
function Client:show_events()
  local unfinished = ""
  local function show(events)
    for _, event in ipairs(events) do
      local text = unfinished .. (event.output or "")
      local is_whole = event.outcome or text:sub(-1) == "\n"
      unfinished = is_whole and "" or text:match("[\xC0-\xFF][\x80-\xBF]*$", -4) or ""
      out.write(terminal.plain(text:sub(1, #text - #unfinished)))
      if not out.flush() then self.lost = core.error("io", "the input is ended, because its output is lost") end
      if event.outcome then self.ending:resolve(event) end
    end
  end
  repeat
    local dropped, err = self.node:ask({ "shell", "read", core.node_self() }, READ_MS, show)
    if dropped and dropped > 0 then
      out.complain(("%d lines are lost, because the output is too slow"):format(dropped))
      self.has_dropped_lines = true
    end
    self.lost = self.lost or err
  until self.lost
end

--- A second Ctrl-C gives up on a node that the input blocks.
---@param code string
---@return "ok"|"error"|"interrupted"|"incomplete"|"abandoned"|"lost"
---@return string? error
function Client:run(code)
  if core.take_interrupt() then return "interrupted" end
  self.ending = future.new()
  local ending, interrupts = self.ending, 0
  core.spawn(function()
    local _, err = self:ask("run", code)
    if not err then return end
    local is_incomplete = err.code == "syntax" and err.message:find "<eof>$"
    ending:resolve { outcome = is_incomplete and "incomplete" or "error", error = err.message }
  end)
  while not self.lost do
    local event = ending:await(CHECK_MS)
    if event then return event.outcome, event.error end
    if core.take_interrupt() then
      interrupts = interrupts + 1
      if interrupts > 1 then return "abandoned" end
      core.spawn(function() self:ask "interrupt" end)
    end
  end
  return "lost"
end

---@return integer  the exit code that stands for the outcome
function Client:report(outcome, err)
  if outcome == "ok" then return command.DONE end
  if outcome == "lost" or self.lost then return command.failed(self.lost) end
  io.stderr:write(terminal.plain(err or "interrupted"), "\n")
  return err and command.NO or INTERRUPTED_CODE
end

---@return fun(): boolean  whether to give up the wait for input
function Client:giving_up()
  return function() return self.lost ~= nil or core.take_interrupt() end
end

-- Reads lines until they are a whole input, and runs that. Returns nothing at the end of all input.
function Client:read_and_run()
  local code, outcome, err
  repeat
    local line = terminal.read_line(code and ">> " or "> ", self:giving_up())
    if not line then out.line "" end
    if line == false then return self.lost and "lost" or "interrupted" end
    if not line then return code and "error", err end
    if not code and LEAVES[line] then return nil end
    code = code and code .. "\n" .. line or line
    outcome, err = self:run(code)
  until outcome ~= "incomplete"
  if outcome == "ok" and code:find "^%s*local%s[^\n]*$" then
    out.complain "a local variable ends with its input. Without `local`, it stays in this shell"
  end
  return outcome, err
end

---@return integer
function Client:prompt()
  out.line(out.plain(("%s in %s. Ctrl-C ends an input, and Ctrl-D leaves."):format(_VERSION, self.node.node)))
  while true do
    local outcome, err = self:read_and_run()
    if not outcome then return command.DONE end
    local code = self:report(outcome, err)
    if self.lost or outcome == "abandoned" then return code end
  end
end

--- Stops at the first failure.
---@param chunks string[]
---@return integer
function Client:run_all(chunks)
  for _, code in ipairs(chunks) do
    local exit_code = self:report(self:run(code))
    if exit_code ~= command.DONE then return exit_code end
  end
  return self.has_dropped_lines and command.NO or command.DONE
end

--- A script is one chunk, so its locals last, and a syntax error comes before any effect.
---@return integer
function Client:run_script()
  local most = self.node:max_message()
  local text = terminal.read_all(most, self:giving_up())
  if not text then return self:report(self.lost and "lost" or "interrupted") end
  if #text > most then
    return self:report("error", ("the script is larger than max_message (%d bytes), and has not run"):format(most))
  end
  return self:run_all { (encoding.decode(text):gsub("^#![^\n]*", "")) }
end

---@param node phub.command.link
---@return integer?
local function run(given, node)
  local self = setmetatable({ node = node, ending = future.new() }, Client)
  local user = os.getenv "SUDO_USER" or os.getenv "USER" or os.getenv "LOGNAME" or "an unknown user"
  local ok, err = node:ask { "shell", "open", core.node_self(), user, MODULES }
  if ok then ok, err = core.catch_interrupts() end
  if not ok then return command.failed(assert(err)) end
  core.spawn(function() self:show_events() end)
  if given.e then return self:run_all(given.e) end
  if terminal.is_interactive() then return self:prompt() end
  return self:run_script()
end

return {
  summary = "opens a Lua prompt inside a node that was started with --shell",
  notes = [[
An input runs in a process of the node, so it may wait. An expression prints its values. Variables stay in this shell,
which begins with `phub`, `process`, `gen_server` and `to_pid`. Ctrl-C ends the running input, and Ctrl-D leaves.
A script on the standard input is one chunk, like the code of -e. An error in either gives the exit code 1.]],
  asks = true,
  options = { e = { value = "CODE", several = true, help = "run this code instead of a prompt; may be repeated" } },
  check = function(given)
    if given.json then return "--json does not apply; print phub.json.encode(value) instead" end
  end,
  run = run,
}
