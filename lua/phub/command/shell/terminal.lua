-- The lines that a user types, or that a script pipes in. Other processes run while a line is awaited.
local core = require "phub.core"
local out = require "phub.command.base.print"

local terminal = {}

local STDIN = 0
local CHECK_MS = 50 -- whether the wait is to be given up

local buffered = "" -- bytes behind the last line

terminal.is_interactive = core.input_is_terminal

-- A file cannot be polled, and is always readable.
---@param gives_up fun(): boolean
---@return boolean
local function await_input(gives_up)
  while not gives_up() do
    local is_ready, err = core.wait_fd(STDIN, "r", CHECK_MS)
    if is_ready or err.code ~= "timeout" then return true end
  end
  return false
end

local function read_edited(gives_up)
  local _ <close> = setmetatable({}, { __close = core.edit_end })
  while await_input(gives_up) do
    local is_entered, line = core.edit_key()
    if is_entered then return line end
  end
  return false
end

local function read_plain(gives_up)
  local parts = { buffered }
  while not parts[#parts]:find("\n", 1, true) do
    buffered = ""
    if not await_input(gives_up) then return false end
    local bytes = core.read_input()
    if not bytes then
      local rest = table.concat(parts)
      return rest ~= "" and rest or nil
    end
    table.insert(parts, bytes)
  end
  local line
  line, buffered = table.concat(parts):match "^([^\n]*)\n(.*)$"
  return line
end

---@param prompt string
---@param gives_up fun(): boolean
---@return string|false|nil  false: the wait was given up. nil: the input has ended
function terminal.read_line(prompt, gives_up)
  out.flush()
  if core.edit_begin(prompt) then return read_edited(gives_up) end
  if terminal.is_interactive() then io.stdout:write(prompt):flush() end
  return read_plain(gives_up)
end

--- Writes the output of a node. Of the control characters, only line breaks and tabs take effect.
---@param file file*
---@param text string
function terminal.write(file, text) file:write((text:gsub("[^\n\t]+", out.plain))):flush() end

return terminal
