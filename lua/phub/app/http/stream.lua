-- Splits the body of a response into lines for the option on_line.
local streams = {}

local BYTE_ORDER_MARK, CARRIAGE_RETURN = "\239\187\191", 13

---@class phub.http.stream
---@field count integer  of the lines that have been passed on
---@field on_line fun(line: string, raw: string)
---@field max_line integer
---@field max_size integer
---@field size integer  of the body so far
---@field parts string[]  of the line that has not ended yet
---@field line_size integer
local Stream = {}
Stream.__index = Stream

---@param on_line fun(line: string, raw: string)  `raw` still has its carriage return or byte order mark
---@param max_line integer  bytes of a line
---@param max_size integer  bytes of the body
---@return phub.http.stream
function streams.new(on_line, max_line, max_size)
  local self = setmetatable({ on_line = on_line, max_line = max_line, max_size = max_size, count = 0 }, Stream)
  self:restart()
  return self
end

--- Forgets the part of a first line that an earlier attempt has received.
function Stream:restart()
  assert(self.count == 0, "a request is repeated after its first line")
  self.size, self.parts, self.line_size = 0, {}, 0
end

local function end_line(self, last_part)
  local raw = last_part
  if self.parts[1] then raw, self.parts = table.concat(self.parts) .. last_part, {} end
  local line = raw:byte(-1) == CARRIAGE_RETURN and raw:sub(1, -2) or raw
  if self.count == 0 and line:sub(1, #BYTE_ORDER_MARK) == BYTE_ORDER_MARK then line = line:sub(#BYTE_ORDER_MARK + 1) end
  self.count, self.line_size = self.count + 1, 0
  self.on_line(line, raw)
end

--- Passes on the lines that end in this part of the body. False if a limit is exceeded.
---@param chunk string
---@return boolean
function Stream:write(chunk)
  local first = 1
  while first <= #chunk do
    local newline = chunk:find("\n", first, true)
    local length = (newline or #chunk) - first + 1
    self.size, self.line_size = self.size + length, self.line_size + length
    if self.size > self.max_size or self.line_size > self.max_line then return false end
    if newline then end_line(self, chunk:sub(first, newline - 1)) else table.insert(self.parts, chunk:sub(first)) end
    first = first + length
  end
  return true
end

--- The body is complete, so its last line needs no line break.
function Stream:finish()
  if self.parts[1] then end_line(self, "") end
end

return streams
