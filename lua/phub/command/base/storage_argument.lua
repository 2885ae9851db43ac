-- The storage that a command is given. All users of a host can read a command line, so a password is refused there,
-- and `env:NAME` takes the storage from a variable.
local core = require "phub.core"
local secret_variables = require "phub.internal.secret_variables"
local secrets = require "phub.internal.secrets"
local storage = require "phub.hub.storage"
local storage_path = require "phub.hub.storage_path"

local storage_argument = {}

local DEFAULT = "PHUB_STORAGE"
local HAS_PASSWORD = "other users can read a password on a command line. Put the URL into a variable and name that, " ..
  "as in env:DATABASE_URL, or move the password to PGPASSWORD"
local IN_ARGUMENT = "an argument holds a database's password, which other users can read on a command line. Let the " ..
  "program read the URL from a variable, or move the password to PGPASSWORD"
local IS_FALSE = "false would be the name of a folder; write ./false for that. To keep states only in memory, set " ..
  "storage = false in a program that you start with phub run"
local UNREADABLE = "libpq cannot read the connection string; special characters in a URL need percent-encoding"

---@param name string
---@return string?
---@return string? problem
local function read_variable(name)
  if not name:find "^[%a_][%w_]*$" then return nil, "the name of a variable expected after env:, without a $" end
  local value, problem = secret_variables.read_one(name)
  if not value then return nil, problem or name .. " is not set" end
  local text = value.text:match "^%s*(.*%S)"
  if not text then return nil, value.source .. " is empty" end
  if core.storage_has_password(text) then secrets.remember_value(value.text) end
  if storage.is_url(text) or core.storage_has_password(text) then return text end
  -- The blanks of a path stay, so that it is refused like one on the command line.
  return value.path and value.text:gsub("\r?\n$", "") or value.text
end

--- The argument that stands for PHUB_STORAGE; nil if that is not set.
---@return string?
function storage_argument.default()
  local is_set = os.getenv(DEFAULT) or (os.getenv(DEFAULT .. "_FILE") or "") ~= ""
  return is_set and "env:" .. DEFAULT or nil
end

--- The text that an argument stands for. A problem never quotes it.
---@param argument string
---@return string?
---@return string? problem
function storage_argument.read(argument)
  local name = argument:match "^env:(.*)$"
  if name then return read_variable(name) end
  local has_password = core.storage_has_password(argument)
  if has_password then return nil, HAS_PASSWORD end
  if has_password == nil and storage.is_url(argument) then return nil, UNREADABLE end
  return argument
end

--- The same for --storage. A mistyped URL is refused here, since `-n` would pass it to its nodes as a directory.
---@param argument string
---@return string?
---@return string? problem
function storage_argument.read_option(argument)
  local place, problem = storage_argument.read(argument)
  if place == "false" then return nil, "--storage: " .. IS_FALSE end
  local is_directory = place and place ~= "" and not storage.is_url(place)
  if is_directory then problem = select(2, storage_path.resolve(place --[[@as string]])) end
  if problem then return nil, "--storage: " .. problem end
  return place
end

--- The arguments of a program are on the command line of each of its nodes, for as long as they run.
---@param arguments string[]
---@return string? problem
function storage_argument.check_program(arguments)
  for _, argument in ipairs(arguments) do
    if core.storage_has_password(argument:match "postgresq?l?://.*" or "") then return IN_ARGUMENT end
  end
end

return storage_argument
