-- Refuses a folder for the option `static` that holds the program, a storage or a secret. Such a folder is a working
-- directory, and no rule of private_files.lua could know everything that is put there.
local core = require "phub.core"
local readiness = require "phub.hub.readiness"
local registry = require "phub.app.actor.base.registry"

local static_folder = {}

local PROGRAM, STORAGE = "the program", "the storage"
local NAMES_SECRET_FILE = { PHUB_TLS_KEY = true, PGPASSFILE = true, PGSSLKEY = true }
local REFUSAL = "%s holds %s, and its files need no token: move the pages to a folder of their own, such as public"

--- The real path of a file that may not exist yet, as a new storage does not.
---@param path string
---@return string?
local function location_of(path)
  local real = core.real_path(path)
  if real then return real end
  local parent, name = path:match "^(.-)([^/]+)/*$"
  if not name or path == "." then return nil end
  local folder = location_of(parent == "" and "." or parent)
  if not folder or name == "." then return folder end
  if name == ".." then return location_of(folder:match "^.*/") end
  return folder:gsub("/$", "") .. "/" .. name
end

---@param folder string
---@param path? string
---@return boolean
local function holds(folder, path)
  local root, location = core.real_path(folder), path and location_of(path)
  if not (root and location) then return false end
  local prefix = root:gsub("/$", "") .. "/"
  return (location .. "/"):sub(1, #prefix) == prefix
end

--- Why the folder must not be served with this program or this storage directory; nil if it may be.
---@param folder string
---@param program? string
---@param storage? string
---@return string?
function static_folder.refusal_for(folder, program, storage)
  local is_file = program and core.real_path(program)
  if is_file and holds(folder, program) then return REFUSAL:format(folder, PROGRAM .. " " .. program) end
  if holds(folder, storage) then return REFUSAL:format(folder, STORAGE .. " " .. storage) end
end

--- A variable may hold the secret itself by mistake, so the message has only its name.
---@param folder string
---@return string?
local function refusal_for_secrets(folder)
  for _, entry in ipairs(core.environment()) do
    local name, path = entry:match "^([^=]+)=(.+)$"
    local names_file = name and (NAMES_SECRET_FILE[name] or name:find "^PHUB_.+_FILE$")
    if names_file and core.real_path(path) and holds(folder, path) then
      return REFUSAL:format(folder, "the secret of " .. name)
    end
  end
end

--- The same for all that this OS process knows: its script, the files of its actor types, its hubs and its secrets.
---@param folder string
---@return string?
function static_folder.refusal(folder)
  local arguments = rawget(_G, "arg")
  local script = type(arguments) == "table" and arguments[0] or nil
  local refusal = static_folder.refusal_for(folder, script) or refusal_for_secrets(folder)
  for _, def in ipairs(registry.all()) do
    local file = def.declarer and debug.getinfo(def.declarer, "S").source:match "^@(.*)"
    refusal = refusal or static_folder.refusal_for(folder, file)
  end
  for _, directory in pairs(readiness.directories) do
    refusal = refusal or static_folder.refusal_for(folder, nil, directory)
  end
  return refusal
end

return static_folder
