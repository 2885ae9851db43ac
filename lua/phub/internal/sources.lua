-- Digests of the program's source files, which tell a restart from a deploy with any version of Lua.
--
-- Files are read while the program loads, since a deploy may replace them long before this node stops.
local core = require "phub.core"

local sources = {}

---@class phub.source
---@field text string
---@field lines? string[]  without their indentation
---@field sites table<integer, integer>  the results of sources.site
---@field digest integer  of the text
---@field modules string[]  that it requires by a literal name, also inside functions
---@field loaded_paths string[]  that it passes to dofile or loadfile as literals
---@field uses? table<string, string[]>  by package.path: the chunks of those modules and files that count

local REQUIRE = "require[%s(,]*[\"']([%w_./-]+)[\"']"
local LOAD, IS_LOADER = "%f[%a](%l+file)[%s(,]*[\"']([^\"'\n]+)[\"']", { dofile = true, loadfile = true }

local open = io.open
local files = {} ---@type table<string, phub.source>  by the name of the chunk

---@param text string
---@return integer
local function hash(text) return (string.unpack("<i8", core.digest("sha256", text))) end

---@param path string
---@return phub.source?
local function read(path)
  local file <close> = open(path, "rb")
  local text = file and file:seek "set" and file:read "a" -- a pipe cannot seek
  if not text then return nil end
  local modules = {}
  for name in text:gmatch(REQUIRE) do
    if name:match "^[^.]*" ~= "phub" then table.insert(modules, name) end
  end
  local loaded_paths = {}
  if text:find("dofile", 1, true) or text:find("loadfile", 1, true) then -- the pattern is slow
    for loader, name in text:gmatch(LOAD) do
      if IS_LOADER[loader] then table.insert(loaded_paths, name) end
    end
  end
  return { text = text, sites = {}, digest = hash(text), modules = modules, loaded_paths = loaded_paths }
end

--- Each actor type asks again, so the result is kept.
---@param source phub.source
---@return string[] chunks
local function chunks_used_by(source)
  source.uses = source.uses or {}
  if source.uses[package.path] then return source.uses[package.path] end
  local chunks = {}
  for _, name in ipairs(source.modules) do
    local path = package.searchpath(name, package.path)
    if path then table.insert(chunks, "@" .. path) end
  end
  for _, path in ipairs(source.loaded_paths) do
    local loaded = files["@" .. path] or read(path)
    local draws = loaded and loaded.text:find("math.random", 1, true) -- other such files are mostly settings
    if draws then table.insert(chunks, "@" .. path) end
  end
  source.uses[package.path] = chunks
  return chunks
end

---@param found table<string, phub.source>
---@param chunk string
local function collect(found, chunk)
  if found[chunk] or chunk:sub(1, 1) ~= "@" then return end
  local source = files[chunk] or read(chunk:sub(2))
  if not source then return end
  files[chunk] = source
  found[chunk] = source
  for _, used in ipairs(chunks_used_by(source)) do collect(found, used) end
end

--- Reads the file of a function, and the modules that it requires, directly or not.
---@param fn? function
---@param found? table<string, phub.source>  an earlier result, which is extended
---@return table<string, phub.source>  by the name of the chunk
function sources.read(fn, found)
  found = found or {}
  if fn then collect(found, debug.getinfo(fn, "S").source) end
  return found
end

---@param source phub.source
---@return string[]
local function lines_of(source)
  if source.lines then return source.lines end
  source.lines = {}
  for line in source.text:gmatch "[ \t]*([^\n]*)\n?" do table.insert(source.lines, line) end
  return source.lines
end

--- Identifies a line by its text and its rank among the equal lines of its function, so it survives other edits.
---@param source phub.source
---@param fn { linedefined: integer, lastlinedefined: integer }
---@param line integer
---@return integer
function sources.site(source, fn, line)
  local key = fn.linedefined << 32 | line
  if source.sites[key] then return source.sites[key] end
  local lines, rank, count = lines_of(source), 0, 0
  for number = fn.linedefined, fn.lastlinedefined do
    if lines[number] == lines[line] then count = count + 1 end
    if number == line then rank = count end
  end
  local heading = (lines[fn.linedefined] or ""):match "^[^(]*"
  source.sites[key] = hash(("%d %d %s %s"):format(rank, count, heading, lines[line]))
  return source.sites[key]
end

---@param source phub.source
---@param line integer
---@return string
function sources.line(source, line) return lines_of(source)[line] or "" end

--- The text of the file that defines a function, or "" if it cannot be read. Keeps nothing.
---@param fn function
---@return string
function sources.text_of(fn)
  local chunk = debug.getinfo(fn, "S").source
  local source = files[chunk] or chunk:sub(1, 1) == "@" and read(chunk:sub(2))
  return source and source.text or ""
end

--- The current line of a frame, or "" if its file cannot be read. Keeps nothing.
---@param frame debuginfo  with the fields of "Sl"
---@return string
function sources.line_of_frame(frame)
  local source = files[frame.source] or frame.source:sub(1, 1) == "@" and read(frame.source:sub(2))
  return source and sources.line(source, frame.currentline) or ""
end

return sources
