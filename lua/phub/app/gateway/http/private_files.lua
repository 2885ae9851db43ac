-- Files that the option `static` never serves, whenever they appear in its folder: code, storages, backups and keys.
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
local STORAGE_FILES = set_of "copy-of last-backup lock next-point state-fields"
local DATA_SIGNATURES = {
  "^phub backup\n", -- also a point of an archive
  "^SQLite format 3\0" .. ("."):rep(52) .. "phub", -- a storage, by its application_id
  "^\x37\x7F\x06[\x82\x83]", -- its write-ahead log
  "^PGDMP", "^%-%-\r?\n%-%- PostgreSQL database ", -- a dump of the other storage
}
local SIGNATURE_BYTES = 72
local TAR_BLOCK_BYTES, TAR_MAGIC_AT = 512, 258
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
  local is_backup_workspace = path:find "%.partial%-%w%w%w%w%w%w/" or path:find "%.partial/point%-"
  if is_backup_workspace then return true end
  if WEB_ASSETS[extension] then return false end
  local name = path:match "^.*/(.*)"
  return (name:find "%.luac?%f[^a-z]" or name:find "%.phub%f[^a-z]") ~= nil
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

--- Each member of a tar file begins with a block.
---@param head string
---@return boolean
local function is_stored_data(head)
  local is_tar = head:find("^ustar", TAR_MAGIC_AT)
  for at = 1, is_tar and #head or 1, TAR_BLOCK_BYTES do
    for _, signature in ipairs(DATA_SIGNATURES) do
      if head:find(signature, at) then return true end
    end
  end
  return false
end

--- True for a backup or a storage under any name, for a file that contains a private key or a secret, and for one that is
--- named like a key and does not show that it is public.
---@param path string  of a regular file; absolute
---@param secrets? string[]  of the gateway
---@return boolean
function private.has_private_content(path, secrets)
  local name = path:lower():match "^.*/(.*)"
  local extension = name:match "%.(%w+)$"
  local file <close> = io.open(path, "rb")
  if not file then return not WEB_ASSETS[extension] end -- an asset then gets 503, since the node may lack a descriptor
  if WEB_ASSETS[extension] then return is_stored_data(file:read(SIGNATURE_BYTES) or "") end
  local head = file:read(HEAD_BYTES) or ""
  if is_stored_data(head) or has_private_key(head) then return true end
  for _, secret in ipairs(secrets or {}) do
    if head:find(secret, 1, true) then return true end
  end
  local has_key_extension = KEYS[extension] or KEYS[plain_extension(name)]
  if not (has_key_extension or name:find "^id_%w*sa$" or name == "id_ed25519") then return false end
  return not (head:find("PUBLIC KEY", 1, true) or head:find("BEGIN CERTIFICATE", 1, true))
end

--- A storage may have any name, and its database is refused by `is_name`.
---@param path string  absolute
---@return boolean
function private.is_storage_file(path)
  local directory, name = path:match "^(.*/)(.*)$"
  return STORAGE_FILES[name] ~= nil and core.real_path(directory .. "hub.db") ~= nil
end

return private
