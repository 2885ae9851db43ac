-- Notes which files the program uses, in the node and in the threads of process.offload, for `phub serve --reload`.
local core = require "phub.core"
local loads = require "phub.internal.loads"
local program = require "phub.internal.program"

local file_notes = {}

---@alias phub.file_use
---| "load"  as code
---| "read"
---| "write"  also removing and renaming
---| "command"  a word of a command line, which the command may write

local FORMAT = "zs4s4" -- use, path, version
local MAX_COMPARED = 1 << 20 -- bytes; a larger file is compared by its size and time
local IS_TRANSIENT = { [4] = true, [12] = true, [23] = true, [24] = true } -- EINTR, ENOMEM, ENFILE, EMFILE

local MISSING = "missing" -- or unreadable for good, or no regular file
file_notes.UNKNOWN = "unknown" -- the node has lacked the descriptors or the memory to find out

--- A text that changes when the file does.
---@param path string
---@return string
function file_notes.version(path)
  local resolved, kind = core.real_path(path)
  if kind ~= "file" or resolved:find "^/proc/" or resolved:find "^/sys/" then return MISSING end
  local file <close>, size, modified = core.open_file(resolved)
  if not file then return file_notes.UNKNOWN end
  if size > MAX_COMPARED then return ("%d %a"):format(size, modified) end
  local text, _, errno = file:read "a"
  if text then return core.digest("sha256", text) end
  return IS_TRANSIENT[errno] and file_notes.UNKNOWN or MISSING
end

--- The same text for all spellings of a path, also if the file is missing.
---@param path string
---@return string
function file_notes.resolve(path)
  local folder, name = path:match "^(.-)([^/]*)$"
  return core.real_path(path) or (core.real_path(folder .. ".") or folder) .. "/" .. name
end

local written = {} ---@type table<string, true>  by the result of `watch`

--- Has the kernel report this process's writes in the file's directory. Returns the file's key in those reports.
---@param resolved string
---@return string?
local function watch(resolved)
  local folder, name = resolved:match "^(.-)([^/]*)$"
  local handle = core.file_notes_watch(folder)
  return handle and handle .. name
end

--- True if this OS process, including its C libraries, had written a noted file by the last `take`.
---@param resolved string
---@return boolean
function file_notes.was_written(resolved) return written[watch(resolved)] == true end

local is_noted = {} ---@type table<string, true>

---@param use phub.file_use
---@param path any
local function note(use, path)
  if type(path) ~= "string" or is_noted[use .. path] then return end
  is_noted[use .. path] = true
  local is_input = use == "load" or use == "read"
  if is_input then watch(file_notes.resolve(path)) end
  core.file_notes_add(FORMAT:pack(use, path, is_input and file_notes.version(path) or ""))
end

---@param path any
local function note_load(path) note("load", path) end

---@param path any
local function note_read(path) note("read", path) end

---@param path any
---@param other? any
local function note_writes(path, other)
  note("write", path)
  note("write", other)
end

---@param path any
---@param mode any
local function note_open(path, mode) note(tostring(mode):find "[wa+]" and "write" or "read", path) end

---@param path string
---@param cwd? string  of the command
local function note_word(path, cwd) note("command", cwd and path:find "^[^/]" and cwd .. "/" .. path or path) end

---@param line any
---@param cwd? string
local function note_words(line, cwd)
  if type(line) ~= "string" then return end
  for word in line:gmatch "[^%s'\"<>|&;=()]+" do note_word(word, cwd) end
  for _, quoted in line:gmatch "(['\"])(.-)%1" do note_word(quoted, cwd) end
end

---@param line any
local function note_command(line) note_words(line) end

--- Gets the arguments of core.program_start.
---@param arguments string[]
---@param cwd string
---@param output string
local function note_program(arguments, _, cwd, output)
  if cwd == "" then cwd = "." end
  note("write", output)
  for _, argument in ipairs(arguments) do
    note_word(argument, cwd)
    note_words(argument, cwd)
  end
end

--- True if the function that asks was called by the program, and not by phub.
---@return boolean
local function is_called_by_program()
  if debug.getinfo(2, "t").istailcall then return true end
  local level = 3
  while true do
    local info = debug.getinfo(level, "Sl")
    if not info then return true end
    if info.what ~= "C" then return program.owns(info) end
    level = level + 1
  end
end

---@param library table
---@param observers table<string, function>  each gets the arguments of the function of its name
local function observe(library, observers)
  for name, observer in pairs(observers) do
    local original = library[name]
    library[name] = function(...)
      local is_relevant = library ~= io or is_called_by_program() -- process.offload may call os.execute directly
      if is_relevant then observer(...) end
      return original(...)
    end
  end
end

--- Notes the files of this Lua state from now on, each before its use.
function file_notes.track()
  loads.watch(note_load, note_load)
  observe(io, { open = note_open, lines = note_read, input = note_read, output = note_writes, popen = note_command })
  observe(os, { remove = note_writes, rename = note_writes, execute = note_command })
  observe(core, { program_start = note_program })
end

--- Takes the new notes of all Lua states. Threads that start after the first call track their files.
---@param visit fun(use: phub.file_use, path: string, version: string)
function file_notes.take(visit)
  core.file_notes_written(written)
  local notes, at = core.file_notes_take(), 1
  while at <= #notes do
    local use, path, version, next_at = FORMAT:unpack(notes, at)
    visit(use, path, version)
    at = next_at
  end
end

return file_notes
