-- The lines that a user types, or the script that is piped in. Other processes run while input is awaited.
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
  out.write(prompt)
  out.flush()
  return read_plain(gives_up)
end

--- Reads to the end of the input, or until it is longer than `max_bytes`.
---@param max_bytes integer
---@param gives_up fun(): boolean
---@return string?  nil: the wait was given up
function terminal.read_all(max_bytes, gives_up)
  local parts, size = {}, 0
  while size <= max_bytes do
    if not await_input(gives_up) then return nil end
    local bytes = core.read_input()
    if not bytes then break end
    table.insert(parts, bytes)
    size = size + #bytes
  end
  return table.concat(parts)
end

--- The output of a node, in which only line breaks and tabs remain of the control characters.
---@param text string
---@return string
function terminal.plain(text) return (text:gsub("[^\n\t]+", out.plain)) end

return terminal
