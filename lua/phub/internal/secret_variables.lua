-- Reads a secret that can be rotated from the environment. NAME is the value in use, and NAME_2 to NAME_4 are accepted too.
-- Each can come from a file instead, as with NAME_FILE or NAME_2_FILE. A problem never quotes a value.
local encoding = require "phub.internal.encoding"

local secret_variables = {}

---@class phub.secret_value
---@field text string  as it was given
---@field source string  what to call it in a message
---@field path? string  of its file

local SUFFIXES = { "", "_2", "_3", "_4" }

-- A file is read once. Otherwise a node would begin to use a new value that no other node accepts yet.
local files = {} ---@type table<string, string>

--- The path may be the secret itself, put into the wrong variable. So it is shown only if its directory exists.
---@param variable string
---@param path string
---@param problem string
---@return string
local function unreadable(variable, path, problem)
  local folder = path:match "^(.*/)"
  local exists <close> = folder and io.open(folder)
  if exists and folder ~= "/" then return variable .. ": " .. problem end
  return variable .. " does not name a readable file" .. problem:sub(#path + 1)
end

---@param name string
---@return phub.secret_value?
---@return string? problem
local function read_one(name)
  local variable = name .. "_FILE"
  local path = os.getenv(variable) or ""
  if path == "" then
    local text = os.getenv(name)
    return text and { text = text, source = name }
  end
  if not files[path] then
    local file <close>, problem = io.open(path)
    if not file then return nil, unreadable(variable, path, problem or "") end
    files[path] = file:read "a"
    if not files[path] then return nil, ("%s: %s is empty or a directory"):format(variable, path) end
  end
  return { text = files[path], source = variable .. ": " .. path, path = path }
end

secret_variables.read_one = read_one

--- A further value that is empty counts as unset, so that a deployment can keep its variable between rotations.
---@param name string
---@return phub.secret_value[]?  the value in use comes first; empty if there is none
---@return string? problem
function secret_variables.read(name)
  local values = {}
  for _, suffix in ipairs(SUFFIXES) do
    local value, problem = read_one(name .. suffix)
    if problem then return nil, problem end
    if suffix == "" then
      values[1] = value
    elseif value and encoding.decode(value.text):find "%S" then
      if not values[1] then return nil, ("%s%s needs %s, the value that is used"):format(name, suffix, name) end
      table.insert(values, value)
    end
  end
  return values
end

return secret_variables
