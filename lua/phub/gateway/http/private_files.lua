-- Files that the option `static` never serves: `--static .` must not publish the program, its storage, .env, .git or keys.
local core = require "phub.core"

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
local KEY_MARKERS = {
  "PRIVATE KEY-----", "PRIVATE KEY BLOCK-----", "PRIVATE KEY ----", "PuTTY-User-Key-File-", "AGE-SECRET-KEY-1",
}
-- Such files may be named after Lua or quote a key's first line, as mode.lua.js and libraries for tokens do.
local WEB_ASSETS = set_of [[
  avif css gif htm html ico jpeg jpg js map mjs mp3 mp4 pdf png svg ttf wasm webm webp woff woff2
]]

--- The extension before any number or date, as in app.bak2 and tls.key.2024-05-01.
---@param path string  in lower case
---@return string?
local function plain_extension(path) return path:match "%.(%a+)[-._0-9]*$" end

---@param path string  below the root, with a leading slash
---@return boolean
function private.is_name(path)
  path = path:lower()
  local extension = path:match "%.(%w+)$"
  if path:gsub("^/%.well%-known/", "/"):find "/%." or path:find "/hub%.db" then return true end
  if path:find "%.lua%.data/" or path:find "[~#]$" or BACKUPS[plain_extension(path)] then return true end
  return not WEB_ASSETS[extension] and path:match "^.*/(.*)":find "%.luac?%f[^a-z]" ~= nil
end

--- As `is_name`, for a path to which links have led. The files of a Kubernetes volume are links through ..data into a
--- hidden directory named ..TIME, which an update replaces. Secrets have that layout too, but on a tmpfs.
---@param root string  without links
---@param path string  below the root, with a leading slash and without links
---@return boolean
function private.is_target(root, path)
  local volume, version, name = path:match "^(.-)(/%.%.[^/]+)(/.*)$"
  if not volume then return private.is_name(path) end
  local directory = root .. volume
  local is_version = version:find "^/%.%.%d%d%d%d_" or core.real_path(directory .. "/..data") == directory .. version
  local may_be_secret = volume ~= "" and core.may_be_tmpfs_mount(directory)
  return not is_version or may_be_secret or private.is_name(volume .. name)
end

---@param head string
---@return boolean
local function has_private_key(head)
  local is_der = head:find "^\x30[^\x80-\xFF]\2\1[\0\1]" or head:find "^\x30\x81.\2\1[\0\1]"
    or head:find "^\x30\x82..\2\1[\0\1\3]" -- a sequence that begins with a version: PKCS #1, #8 and #12, and SEC 1
  if is_der then return true end
  if head:find "^\xFF\xFE" or head:find "^\xFE\xFF" then head = head:gsub("\0", "") end -- UTF-16
  for _, marker in ipairs(KEY_MARKERS) do
    if head:find(marker, 1, true) then return true end
  end
  return head:find('"kty"', 1, true) ~= nil and head:find '"[dk]"%s*:%s*"' ~= nil -- a JWK with a private part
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
  local has_key_extension = KEYS[extension] or KEYS[plain_extension(name)]
  if not (has_key_extension or name:find "^id_%w*sa$" or name == "id_ed25519") then return false end
  return not (head:find("PUBLIC KEY", 1, true) or head:find("BEGIN CERTIFICATE", 1, true))
end

--- A storage may have any name, and its database is refused by `is_name`.
---@param path string  absolute
---@return boolean
function private.is_storage_lock(path)
  return path:sub(-5) == "/lock" and core.real_path(path:sub(1, -5) .. "hub.db") ~= nil
end

return private
