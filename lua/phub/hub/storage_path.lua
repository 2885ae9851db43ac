-- The path of a storage directory. A hub creates a directory that it does not find, so a path that a script or an editor
-- has garbled would start it empty beside its data. Such paths are refused, also if the directory exists.
local storage_path = {}

-- Of libpq, ODBC, .NET and PDO. "data source", "user id" and "initial catalog" count by one of their words.
local KEYWORDS = {}
for word in ([[host hostaddr port server source dsn driver service dbname database catalog user username uid
  pwd passfile sslmode]]):gmatch "%a+" do
  KEYWORDS[word] = true
end

local CONNECTION_FORMS = {
  "%w://",                        -- any URL, also in quotes or after the name of a variable
  "^%W*postgresq?l?:", "^%W*pgsql:", "^%W*jdbc:", "^%W*sqlite3?:", "^%W*file:",
  "^[^/:@]+:.*@",                 -- user:password@host
  "//[^/:@]+:.*@",                -- the same in a URL whose scheme is missing or mistyped
  "^[%w_ ]+=[^;]*;[%w_ ]+=",      -- key=value;key=value
}

-- The patterns list the bytes of UTF-8, because classes such as %c depend on the locale.
local CONTROLS = { "[\0-\31\127]", "\xC2[\x80-\x9F]" }
local BLANKS = { " ", "\u{A0}", "\xE2\x80[\x80-\x8B\xA8\xA9\xAF]", "\u{3000}", "\u{FEFF}" }

---@param path string
---@return boolean
local function looks_like_connection_string(path)
  local lower = path:lower()
  for word in lower:gmatch "%f[^%s\0;:,?&'\"]([%a_]+)%s*=" do
    if KEYWORDS[word] or word:find "password$" then return true end
  end
  for _, form in ipairs(CONNECTION_FORMS) do
    if lower:find(form) then return true end
  end
  return false
end

---@param path string
---@return boolean
local function exists(path)
  local allowed, file = pcall(io.open, path) -- a simulated node refuses the kernel's files
  return allowed and file ~= nil and file:close() == true
end

---@param path string
---@return string  in quotes, with each byte visible
local function quote(path)
  return '"' .. path:gsub("[^ -~]", function(byte) return ("\\x%02X"):format(byte:byte()) end) .. '"'
end

--- Each name is checked, because programs and `phub serve -n` append to the path that they are given.
---@param name string  between two slashes
---@return string?
local function find_flaw(name)
  for _, control in ipairs(CONTROLS) do
    if name:find(control) then return "a control character" end
  end
  for _, blank in ipairs(BLANKS) do
    if name:find("^" .. blank) or name:find(blank .. "$") then return "a name that begins or ends with a blank" end
  end
  return name == "~" and "the name ~" or nil
end

--- No shell has seen the path, so "~/" is expanded here.
---@param path string
---@return string?
---@return string? problem
local function expand(path)
  if not path:find "^[~$]" then return path end
  if not path:find "^~/" then
    return nil, ("%s is not expanded, since only a leading ~/ is; write the full path"):format(quote(path))
  end
  if exists(path) then
    return nil, ("the working directory has a folder named ~ with %s; move that storage to the home directory")
      :format(quote(path:sub(3)))
  end
  local home = os.getenv "HOME"
  if not home or home == "" then return nil, "it begins with ~, and HOME is not set" end
  return home .. path:sub(2)
end

--- The directory that a path names.
---@param given string
---@return string?
---@return string? problem  never shows a connection string, which may hold a password
function storage_path.resolve(given)
  if looks_like_connection_string(given) then
    return nil, "a folder or a postgresql:// URL expected; other connection strings belong in storage.postgresql, " ..
      "and a folder with such a name must be renamed"
  end
  local path, problem = expand(given)
  if not path then return nil, problem end
  for name in path:gmatch "[^/]+" do
    local flaw = find_flaw(name)
    if flaw then
      return nil, ("%s has %s; correct the path, and rename the folder if it exists"):format(quote(path), flaw)
    end
  end
  return path
end

return storage_path
