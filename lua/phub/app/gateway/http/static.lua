-- Files that need no token: the JavaScript client, and those of the option `static`.
local core = require "phub.core"
local file_response = require "phub.app.gateway.http.file_response"
local input = require "phub.app.gateway.http.input"
local private = require "phub.app.gateway.http.private_files"
local registry = require "phub.app.actor.base.registry"
local response = require "phub.app.gateway.http.response"

local static = {}

local CLIENT = debug.getinfo(1, "S").source:match "^@?(.-)[^/]*$" .. "../client/client.js"

local TYPES = {
  html = "text/html", htm = "text/html", css = "text/css", js = "text/javascript", mjs = "text/javascript",
  txt = "text/plain", md = "text/plain", csv = "text/csv", vtt = "text/vtt", ics = "text/calendar",
  json = "application/json", map = "application/json", webmanifest = "application/manifest+json",
  xml = "application/xml", pdf = "application/pdf", wasm = "application/wasm", zip = "application/zip",
  rss = "application/rss+xml", atom = "application/atom+xml", m3u8 = "application/vnd.apple.mpegurl",
  svg = "image/svg+xml", png = "image/png", jpg = "image/jpeg", jpeg = "image/jpeg", gif = "image/gif",
  webp = "image/webp", avif = "image/avif", ico = "image/x-icon",
  woff = "font/woff", woff2 = "font/woff2", ttf = "font/ttf", otf = "font/otf",
  mp3 = "audio/mpeg", m4a = "audio/mp4", ogg = "audio/ogg", opus = "audio/ogg", wav = "audio/wav", flac = "audio/flac",
  mp4 = "video/mp4", m4v = "video/mp4", mov = "video/quicktime", webm = "video/webm",
}

local SUFFIXES = { br = ".br", gzip = ".gz" } -- of compressed copies
local NO_FILE = "there is no such file or actor type"
local CANNOT_OPEN = "the file cannot be opened now"

---@param name string
---@return string?
local function type_of(name)
  local kind = TYPES[name:lower():match "%.(%w+)$"]
  return kind and kind:find "^text/" and kind .. "; charset=utf-8" or kind
end

---@class phub.gateway.site
---@field root string  without links
---@field secrets? string[]

--- The real path of a public file or directory.
---@param site phub.gateway.site
---@param name string  with a leading slash
---@return string? path
---@return "file"|"directory"|nil
local function resolve(site, name)
  local root = site.root
  if private.is_name(name) then return nil end
  local path, kind = core.real_path(root .. name)
  if not path or path:sub(1, #root + 1) ~= root .. "/" then return nil end
  if private.is_target(root, path:sub(#root + 1)) then return nil end
  if kind == "file" and (private.has_private_content(path, site.secrets) or private.is_storage_file(path)) then
    return nil
  end
  return path, kind
end

--- The encodings of SUFFIXES that the client accepts, the preferred one first.
---@param request phub.gateway.request
---@return string[]
local function accepted_encodings(request)
  local weights = {}
  for item in (input.list_header(request, "accept-encoding") or ""):lower():gmatch "[^,]+" do
    weights[item:match "^%s*([^%s;]*)"] = tonumber(item:match "q=([%d.]+)" or "1")
  end
  local function weight(name) return weights[name] or weights["*"] or 0 end
  local accepted = {}
  for _, name in ipairs(weight "gzip" > weight "br" and { "gzip", "br" } or { "br", "gzip" }) do
    if weight(name) > 0 and weight(name) >= weight "identity" then table.insert(accepted, name) end
  end
  return accepted
end

--- A copy that is older than its original is left over from an earlier build.
---@param site phub.gateway.site
---@param name string  of the copy
---@param original phub.gateway.open_file
---@return phub.gateway.open_file?
local function open_copy(site, name, original)
  local path, kind = resolve(site, name)
  local copy = path and kind == "file" and file_response.open(path)
  if not copy then return nil end
  if copy.mtime // 1 >= original.mtime // 1 then return copy end -- some compressors keep only the seconds
  copy.handle:close()
end

---@param request phub.gateway.request
---@param site phub.gateway.site
---@param name string
---@param path string  to which the name resolves
---@return phub.gateway.response
local function serve_file(request, site, name, path)
  local file = file_response.open(path)
  if not file then return response.busy(CANNOT_OPEN) end
  local content_type = type_of(name) or type_of(path) or "application/octet-stream"
  local encodings = request.headers.range and {} or accepted_encodings(request) -- a part cannot be decompressed
  for _, encoding in ipairs(encodings) do
    local copy = open_copy(site, name .. SUFFIXES[encoding], file)
    if copy then
      file.handle:close()
      return file_response.new(request, copy, content_type, encoding)
    end
  end
  return file_response.new(request, file, content_type)
end

---@param byte string
---@return string
local function escape(byte) return ("%%%02X"):format(byte:byte()) end

--- The location is relative, so that it holds behind a proxy that adds a prefix.
---@param request phub.gateway.request
---@param segment string
---@return phub.gateway.response
local function redirect_to_directory(request, segment)
  local query = request.target:match "%?.*" or ""
  local location = segment:gsub("[^A-Za-z0-9_.-]", escape) .. "/" .. query:gsub("[^!-~]", escape)
  return { status = 302, headers = response.headers("text/plain", { Location = location }), body = "" }
end

--- True if a browser opens or reloads this address. Some libraries accept text/html too, but no XHTML.
---@param request phub.gateway.request
---@return boolean
function static.is_navigation(request)
  if request.method ~= "GET" or request.headers.authorization then return false end
  return (input.list_header(request, "accept") or ""):find "^text/html, ?application/xhtml%+xml" ~= nil
end

--- A missing script, image or API must get 404, not the page of a single-page application.
---@param request phub.gateway.request
---@param name string
---@return boolean
local function asks_for_page(request, name)
  if private.is_name(name) or name:find "^/%.well%-known/" then return false end
  local accepted = input.list_header(request, "accept") or "*/*"
  if accepted:lower():find("text/html", 1, true) then return true end
  return accepted == "*/*" and not type_of(name)
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param segments string[]
---@return phub.gateway.response
function static.get(request, config, segments)
  local root = core.real_path(config.static) -- for each request, since a deploy may replace a link
  if not root then return response.not_found(NO_FILE) end
  local site = { root = root, secrets = config.secrets }
  local last = segments[#segments]
  local wanted = "/" .. table.concat(segments, "/")
  local name = last == "" and wanted .. "index.html" or wanted
  local path, kind = resolve(site, name)
  if kind == "directory" and last ~= "" then return redirect_to_directory(request, last) end
  local depends_on_accept = config.spa and (kind ~= "file" or registry.get(segments[1]))
  if kind ~= "file" and config.spa and asks_for_page(request, wanted) then
    name = "/index.html"
    path, kind = resolve(site, name)
  end
  local reply = path and kind == "file" and serve_file(request, site, name, path) or response.not_found(NO_FILE)
  if reply.status < 400 then reply.static_name = name end
  return depends_on_accept and response.vary_by_accept(reply) or reply
end

---@param request phub.gateway.request
---@return phub.gateway.response
function static.client(request)
  local path = core.real_path(CLIENT)
  if not path then return response.not_found "the JavaScript client is not installed" end
  local file = file_response.open(path)
  if not file then return response.busy(CANNOT_OPEN) end
  return file_response.new(request, file, "text/javascript; charset=utf-8")
end

return static
