-- What the command writes. Names of children and nodes are text: whatever they hold, it does nothing to a terminal.
local hex = require "phub.internal.hex_escapes"
local json = require "phub.inspect.json"

local out = {}

--- The text with what would control a terminal made visible.
---@param text string
---@return string
function out.plain(text)
  if text:find "^[ -~]*$" then return text end
  if not utf8.len(text) then text = text:gsub("[\x80-\xFF]", hex) end
  text = text:gsub("%c", hex):gsub("\xC2[\x80-\x9F]", hex)
  return (text:gsub("\xE2\x80[\xA8-\xAE]", hex):gsub("\xE2\x81[\xA6-\xA9]", hex)) -- line breaks, text direction
end

local lost -- why output could not be written

---@param ... string
function out.write(...)
  local ok, err = io.stdout:write(...)
  if not ok then lost = err end
end

---@param text string
function out.line(text) out.write(text, "\n") end

--- Has all output been written?
---@return boolean
---@return string? problem
function out.flush()
  local ok, err = io.stdout:flush()
  if not ok then lost = lost or err end -- the C library drops what it could not write
  return not lost, lost
end

---@param value any
function out.json(value) out.line(json.encode(value)) end

--- How many columns a plain text takes.
---@param text string
---@return integer
function out.width(text) return utf8.len(text) end

--- A plain text, and the blanks up to the next column.
---@param text string
---@param width integer  of its own column
---@return string
function out.padded(text, width) return text .. (" "):rep(width - out.width(text) + 2) end

--- Rows of text in columns; the first one is the heading.
---@param rows string[][]
function out.columns(rows)
  local widths = {}
  for _, row in ipairs(rows) do
    for i, text in ipairs(row) do
      row[i] = out.plain(text)
      widths[i] = math.max(widths[i] or 0, out.width(row[i]))
    end
  end
  for _, row in ipairs(rows) do
    local last = #row
    while row[last] == "" do last = last - 1 end
    for i = 1, last - 1 do row[i] = out.padded(row[i], widths[i]) end
    out.line(table.concat(row, "", 1, last))
  end
end

---@param text string
function out.complain(text) io.stderr:write("phub: ", out.plain(text), "\n") end

---@param text string
function out.progress(text) io.stderr:write(out.plain(text), "\n") end

return out
