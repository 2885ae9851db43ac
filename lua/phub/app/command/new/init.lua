-- `phub new`: writes an application from the templates in this folder.
local command = require "phub.command"
local core = require "phub.core"
local json = require "phub.json"
local out = require "phub.command.base.print"
local shell_word = require "phub.internal.shell_word"

local HERE = debug.getinfo(1, "S").source:match "^@?(.-)[^/]*$"

--- The template of each is its base name, without a leading dot and with ".in".
local TEMPLATED = {
  "README.md", "app.lua", "rules.lua", "app_spec.lua", "public/index.html", "public/app.js",
  "tsconfig.json", ".luarc.json", ".gitignore",
}

---@alias phub.new.file { path: string, text: string }

---@param directory string
---@return phub.new.file[]
local function render(directory)
  local values = { LIBRARY = json.encode(assert(core.real_path(HERE .. "../../../.."))) }
  local files = {}
  local function add(name, text) files[#files + 1] = { path = directory .. "/" .. name, text = text } end
  for _, name in ipairs(TEMPLATED) do
    local template <close> = assert(io.open(HERE .. name:match "[^./][^/]*$" .. ".in"))
    add(name, (template:read "a":gsub("@(%u+)@", values)))
  end
  require "phub".run(function()
    local types = require "phub.app.command.types"
    local definitions = assert(types.load(HERE .. "app.lua.in", {}))
    add("types/app.d.ts", types.typescript(definitions))
    add("types/app.lua", types.lua(definitions))
  end)
  return files
end

--- Also true for an unreadable file and a dangling link. Renaming a path to itself changes nothing.
---@param path string
---@return boolean
local function exists(path) return os.rename(path, path) == true end

---@param make fun(path: string): boolean?, string?
---@param path string
---@param created string[]  gets the path
---@return string? problem
local function create(make, path, created)
  local ok, problem = make(path)
  if not ok then return problem end
  created[#created + 1] = path
end

---@param path string
---@param created string[]  gets the new directories and the file
---@return string? problem
local function create_empty(path, created)
  for last in path:gmatch "()[^/]/" do
    local parent = path:sub(1, last --[[@as integer]])
    if not core.real_path(parent .. "/.") then
      if exists(parent) then return parent .. " is not an accessible directory" end
      local problem = create(core.make_directories, parent, created)
      if problem then return problem end
    end
  end
  return create(core.make_empty_file, path, created)
end

---@param file phub.new.file
---@return string? problem
local function fill(file)
  local handle, open_problem = io.open(file.path, "w")
  if not handle then return open_problem end
  local _, write_problem = handle:write(file.text)
  local _, close_problem = handle:close()
  return write_problem or close_problem
end

--- Writes all files or none.
---@param files phub.new.file[]
---@return string? problem
local function write_all(files)
  local existing = {}
  for _, file in ipairs(files) do
    if exists(file.path) then existing[#existing + 1] = file.path end
  end
  if existing[1] then return "these files exist already: " .. table.concat(existing, ", ") end

  local created = {}
  for _, file in ipairs(files) do
    local problem = create_empty(file.path, created) or fill(file)
    if problem then
      for i = #created, 1, -1 do os.remove(created[i]) end
      return ("%s: %s"):format(file.path, problem)
    end
  end
end

---@param given table
---@return integer
local function run(given)
  local directory = given[1]:gsub("(.)/+$", "%1"):gsub("^%-", "./-")
  local problem = write_all(render(directory))
  if problem then
    out.complain("no file was written: " .. problem)
    return command.NO
  end
  out.line(("Wrote an application to %s. Its README.md goes from here to a deploy:"):format(out.plain(directory)))
  out.line("  cd " .. out.plain(shell_word(directory)))
  out.line "  phub serve app.lua --static public --dev"
  return command.DONE
end

return {
  summary = "writes a small application: an actor, a live page, tests and types",
  notes = "Creates DIR if necessary. If one of the files exists already, none is written.",
  arguments = "DIR",
  least = 1,
  check = function(given) return given[1] == "" and "DIR is empty; write . for the current directory" or nil end,
  asks = false,
  run = run,
}
