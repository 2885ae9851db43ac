-- The cause of a failure, by which operators see many failures as one: the same function has failed at the same line.
-- Error texts often hold names and numbers, so they tell causes apart only if there is no line.
local core = require "phub.core"

local causes = {}

---@alias phub.cause.subject "method"|"task"|"cast"|"callback"|"start"

---@class phub.cause
---@field key string  the same on every node
---@field what phub.cause.subject  "callback": of a child that is no actor
---@field name string  such as "subscriber.welcome"
---@field place? string  "FILE:LINE"
---@field error string  of one of the failures, shortened, and without the place

local ERROR_BYTES = 300

-- Lua shortens long paths at their beginning. In the errors that 0.9.0 has stored, no path has the folder `app`.
local function is_phub(file)
  local path = file:match "^.*(phub/.*)%.lua$"
  if not path or path == "phub/app" then return false end -- a program's app.lua: phub.app is a folder
  local name = path:gsub("/init$", ""):gsub("/", ".")
  return package.loaded[name] ~= nil or package.loaded[name:gsub("^phub", "phub.app")] ~= nil
end

local function place_in(text)
  for line in text:gmatch "[^\t\n]+" do
    local file, number = line:match "^([^:]+):(%d+): "
    local is_source = file and (file:find "%.lua$" or line:find ":%d+: in ")
    if is_source and not is_phub(file) then return file .. ":" .. number end
  end
end

local function shortened(text)
  if #text <= ERROR_BYTES then return text end
  return text:sub(1, ERROR_BYTES):gsub("[\xC0-\xFF][\x80-\xBF]*$", "") .. "..."
end

--- A traceback with only the program's frames, unless it has none.
---@param traceback string
---@return string
function causes.trim(traceback)
  local kept = {}
  for frame in traceback:gmatch "\n\t[^\n]*" do
    if place_in(frame) then table.insert(kept, frame) end
  end
  return kept[1] and "stack traceback:" .. table.concat(kept) or traceback
end

--- The program's line that the error names, or else its first line in the traceback.
---@param reason any  of an exit
---@return string?
function causes.place_of(reason)
  local traceback = type(reason) == "table" and reason[3]
  return place_in(core.text(reason)) or type(traceback) == "string" and place_in(traceback) or nil
end

---@param what phub.cause.subject
---@param name string
---@param text string  of the error
---@param place? string  by default that in the text
---@return phub.cause
function causes.new(what, name, text, place)
  place = place or place_in(text)
  if place and text:sub(1, #place + 2) == place .. ": " then text = text:sub(#place + 3) end
  text = shortened(text)
  local identity = table.concat({ what, name, place or (text:gsub("%d+", "0")) }, "\0")
  local key = ("%010x"):format(((">I5"):unpack(core.hmac_sha256("cause", identity))))
  return { key = key, what = what, name = name, place = place, error = text }
end

--- " at FILE:LINE: ERROR", for the end of a sentence.
---@param cause phub.cause
---@return string
function causes.text(cause) return (cause.place and " at " .. cause.place or "") .. ": " .. cause.error end

return causes
