-- Files that need no token: the JavaScript client, and those of the option `static`.
local core = require "phub.core"
local private = require "phub.gateway.http.private_files"
local response = require "phub.gateway.http.response"

local static = {}

local CLIENT = debug.getinfo(1, "S").source:match "^@?(.-)[^/]*$" .. "../client/client.js"

local TYPES = {
  html = "text/html", htm = "text/html", css = "text/css", js = "text/javascript", mjs = "text/javascript",
  txt = "text/plain", md = "text/plain", csv = "text/csv",
  json = "application/json", map = "application/json", webmanifest = "application/manifest+json",
  xml = "application/xml", pdf = "application/pdf", wasm = "application/wasm",
  svg = "image/svg+xml", png = "image/png", jpg = "image/jpeg", jpeg = "image/jpeg", gif = "image/gif",
  webp = "image/webp", avif = "image/avif", ico = "image/x-icon",
  woff = "font/woff", woff2 = "font/woff2", ttf = "font/ttf",
  mp3 = "audio/mpeg", mp4 = "video/mp4", webm = "video/webm",
}

---@param path string  without links
---@return phub.gateway.response
local function file(path)
  local kind = TYPES[path:lower():match "%.(%w+)$"] or "application/octet-stream"
  if kind:find "^text/" then kind = kind .. "; charset=utf-8" end
  return { status = 200, headers = response.headers(kind), body = "", file = path }
end

---@param segment string
---@return phub.gateway.response
local function redirect_to_directory(segment)
  local escaped = segment:gsub("[^A-Za-z0-9_.-]", function(byte) return ("%%%02X"):format(byte:byte()) end)
  return { status = 302, headers = response.headers("text/plain", { Location = escaped .. "/" }), body = "" }
end

---@param directory string  is resolved for each request, since a deploy may replace a link
---@param segments string[]
---@return phub.gateway.response
function static.get(directory, segments)
  local root, last = core.real_path(directory), segments[#segments]
  local wanted = "/" .. table.concat(segments, "/") .. (last == "" and "index.html" or "")
  local path, kind
  if root and not private.is_name(wanted) then path, kind = core.real_path(root .. wanted) end
  if path and path:sub(1, #root + 1) == root .. "/" and not private.is_name(path:sub(#root + 1)) then
    if kind == "file" and not (private.may_hold_key(path) or private.is_storage_lock(path)) then return file(path) end
    if kind == "directory" and last ~= "" then return redirect_to_directory(last) end
  end
  return response.not_found "there is no such file or actor type"
end

---@return phub.gateway.response
function static.client()
  local path = core.real_path(CLIENT)
  return path and file(path) or response.not_found "the JavaScript client is not installed"
end

return static
