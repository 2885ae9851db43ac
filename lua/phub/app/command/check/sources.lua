-- The source files of the program that is being checked.
local sources = {}

---@class phub.check.source
---@field path string
---@field name string  as errors and tracebacks show the path, which may be shortened
---@field text string

---@type phub.check.source[]
local files = {}
local is_known = {} ---@type table<string, true>

---@param path any
local function add(path)
  if type(path) ~= "string" or is_known[path] then return end
  is_known[path] = true
  local file <close> = io.open(path, "rb")
  local text = file and file:read "a"
  if not text then return end
  local empty_chunk = assert(load("", "@" .. path))
  table.insert(files, { path = path, name = debug.getinfo(empty_chunk, "S").short_src, text = text })
end

--- Notes the main file, and from now on those of `require`, `dofile` and `loadfile`.
---@param main string
function sources.track(main)
  add(main)
  require "phub.internal.loads".watch(add)
end

--- The first "FILE:LINE" of the program at the beginning of a line of an error or a traceback.
---@param text string?
---@return string?
function sources.place_in(text)
  for line in (text or ""):gmatch "[^\t\n]+" do
    for _, file in ipairs(files) do
      local number = line:sub(1, #file.name) == file.name and line:match("^:(%d+)", #file.name + 1)
      if number then return file.path .. ":" .. number end
    end
  end
end

--- True if a string literal of the program begins with this text.
---@param text string
---@return boolean
function sources.has_literal(text)
  for _, file in ipairs(files) do
    if file.text:find('"' .. text, 1, true) or file.text:find("'" .. text, 1, true) then return true end
  end
  return false
end

---@return phub.check.source[]
function sources.all() return files end

--- Calls fn for each line that is not a comment.
---@param fn fun(line: string, place: string)
function sources.each_line(fn)
  for _, file in ipairs(files) do
    local number = 0
    for line in file.text:gmatch "([^\n]*)\n?" do
      number = number + 1
      if not line:find "^%s*%-%-" then fn(line, file.path .. ":" .. number) end
    end
  end
end

return sources
