-- Files that the option `static` never serves: `--static .` must not publish the program, its storage, .env, .git or keys.
local private = {}

local HEAD_BYTES = 65536 -- of a file that is searched for a key

---@param words string
---@return table<string, true>
local function set_of(words)
  local set = {}
  for word in words:gmatch "%S+" do set[word] = true end
  return set
end

local BACKUPS = set_of "bak backup bk old orig rej save swo swp"
local KEYS = set_of "jks key keystore p12 p8 pem pfx ppk"
-- Such files may be named after Lua or quote a key's first line, as mode.lua.js and libraries for tokens do.
local WEB_ASSETS = set_of [[
  avif css gif htm html ico jpeg jpg js map mjs mp3 mp4 pdf png svg ttf wasm webm webp woff woff2
]]

---@param path string  below the root, with a leading slash
---@return boolean
function private.is_name(path)
  path = path:lower()
  local extension = path:match "%.(%w+)$"
  if path:gsub("^/%.well%-known/", "/"):find "/%." or path:find "/hub%.db" then return true end
  if path:find "%.lua%.data/" or path:find "[~#]$" or BACKUPS[extension] then return true end
  return not WEB_ASSETS[extension] and path:match "^.*/(.*)":find "%.luac?%f[^a-z]" ~= nil
end

---@param head string
---@return boolean
local function has_private_key(head)
  local is_der = head:find "^\x30[^\x80-\xFF]\2\1[\0\1]" or head:find "^\x30\x81.\2\1[\0\1]"
    or head:find "^\x30\x82..\2\1[\0\1\3]" -- a sequence that begins with a version: PKCS #1, #8 and #12, and SEC 1
  return (is_der or head:find("PRIVATE KEY-----", 1, true) or head:find("PRIVATE KEY BLOCK-----", 1, true)) ~= nil
end

--- True for a file that contains a private key, or that is named like a key and does not show that it is public.
---@param path string  of a regular file; absolute
---@return boolean
function private.may_hold_key(path)
  local name = path:lower():match "^.*/(.*)"
  local extension = name:match "%.(%w+)$"
  if WEB_ASSETS[extension] then return false end
  local file <close> = io.open(path, "rb")
  if not file then return true end
  local head = file:read(HEAD_BYTES) or ""
  if has_private_key(head) then return true end
  if not (KEYS[extension] or name:find "^id_%w*sa$" or name == "id_ed25519") then return false end
  return not (head:find("PUBLIC KEY", 1, true) or head:find("BEGIN CERTIFICATE", 1, true))
end

return private
