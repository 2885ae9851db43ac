-- Answers a request for one file: validators, preconditions and ranges (RFC 9110, sections 8.8, 13 and 14).
local core = require "phub.app.core"
local dates = require "phub.app.http.dates"
local input = require "phub.app.gateway.http.input"
local response = require "phub.app.gateway.http.response"

local file_response = {}

local MAX_HASHED_BYTES = 4 << 20
local MAX_TAGS = 10000
local SETTLING_SECONDS = 2 -- the coarsest clock of a file system: within it, a further write may keep the ctime

---@class phub.gateway.open_file
---@field path string
---@field handle file*
---@field size integer
---@field mtime number  seconds since 1970
---@field ctime number

---@param path string  without links
---@return phub.gateway.open_file?
function file_response.open(path)
  local handle, size, mtime, ctime = core.open_file(path)
  return handle and { path = path, handle = handle, size = size, mtime = mtime, ctime = ctime }
end

-- ---- validators ----------------------------------------------------------------------------------

local tags = {} ---@type table<string, string>  by the version of a file
local tag_count = 0

--- A hash of the content is equal on all nodes, and changes even if a build gives every file the same time.
--- Hashing a large file would block the node.
---@param file phub.gateway.open_file
---@return string
local function tag_of(file)
  if file.size > MAX_HASHED_BYTES then return ('"%.0f-%x"'):format(file.mtime * 1e6, file.size) end
  local version = string.pack("jnnz", file.size, file.mtime, file.ctime, file.path)
  if tags[version] then return tags[version] end
  local tag = ('"%016x-%x"'):format(core.fingerprint(file.handle:read(file.size) or "", 0), file.size)
  if math.abs(core.wall() / 1000 - file.ctime) < SETTLING_SECONDS then return tag end
  if tag_count == MAX_TAGS then
    tags = {}
    tag_count = 0
  end
  tags[version] = tag
  tag_count = tag_count + 1
  return tag
end

---@param list string  of entity tags
---@param tag string
---@param comparison "strong"|"weak"
---@return boolean
local function has_tag(list, tag, comparison)
  for item in list:gmatch "[^,%s]+" do
    if item == tag or comparison == "weak" and item == "W/" .. tag then return true end
  end
  return list == "*"
end

---@param request phub.gateway.request
---@param name string
---@return number?  seconds since 1970
local function date_in(request, name)
  local ms = dates.parse(request.headers[name] or nil)
  return ms and ms // 1000
end

---@param request phub.gateway.request
---@param file phub.gateway.open_file
---@param tag string
---@return boolean
local function meets_precondition(request, file, tag)
  local list = input.list_header(request, "if-match")
  if list then return has_tag(list, tag, "strong") end
  local date = date_in(request, "if-unmodified-since")
  return not date or file.mtime // 1 <= date
end

---@param request phub.gateway.request
---@param file phub.gateway.open_file
---@param tag string
---@return boolean
local function is_cached(request, file, tag)
  local list = input.list_header(request, "if-none-match")
  if list then return has_tag(list, tag, "weak") end
  local date = date_in(request, "if-modified-since")
  if not date then return false end
  local last_change = math.max(file.mtime, file.ctime) -- a rollback restores an older mtime
  return date == file.mtime // 1 or date >= last_change
end

-- ---- ranges --------------------------------------------------------------------------------------

--- The positions of the first and the last byte. If the range cannot be satisfied, the first is the greater one.
--- nil stands for the whole file, which also answers a malformed header and a request for several ranges.
---@param request phub.gateway.request
---@param file phub.gateway.open_file
---@param tag string
---@return integer? first
---@return integer? last
local function range_of(request, file, tag)
  local range = request.headers.range
  if not range or request.method ~= "GET" or file.size == 0 then return nil end
  local condition = request.headers["if-range"]
  local is_same_file = condition == nil or condition == tag or date_in(request, "if-range") == file.mtime // 1
  if not is_same_file then return nil end
  local from, to = range:lower():match "^bytes= *(%d*)%-(%d*)$"
  if not from or from .. to == "" then return nil end
  local function number(digits) return math.tointeger(tonumber(digits) or math.huge) or math.maxinteger end
  if from == "" then return math.max(file.size - number(to), 0), file.size - 1 end
  return number(from), math.min(number(to), file.size - 1)
end

-- ---- the response --------------------------------------------------------------------------------

--- Takes over the file.
---@param request phub.gateway.request
---@param file phub.gateway.open_file
---@param content_type string
---@param encoding? string
---@return phub.gateway.response
function file_response.new(request, file, content_type, encoding)
  local tag = tag_of(file)
  if not meets_precondition(request, file, tag) then
    file.handle:close()
    return response.error(412, "precondition_failed", "the file has changed")
  end
  local headers = response.headers(content_type, {
    ["Cache-Control"] = "no-cache", ["Accept-Ranges"] = "bytes", Vary = "Accept-Encoding", ETag = tag,
    ["Last-Modified"] = dates.format(math.floor(math.min(file.mtime, core.wall() / 1000))),
  })
  headers["Content-Encoding"] = encoding
  local part = { handle = file.handle, offset = 0, size = file.size }
  local reply = { status = 200, headers = headers, body = "", file = part }
  if is_cached(request, file, tag) then
    reply.status = 304 -- libmicrohttpd omits the body, but sends a Content-Length, which must be that of the file
    headers["Content-Type"] = nil
    headers["Content-Encoding"] = nil
    return reply
  end
  local first, last = range_of(request, file, tag)
  if not (first and last) then return reply end
  if first > last then
    file.handle:close()
    local refusal = response.error(416, "range_not_satisfiable", ("the file has %d bytes"):format(file.size))
    refusal.headers = response.headers("application/json", { ["Content-Range"] = "bytes */" .. file.size })
    return refusal
  end
  reply.status = 206
  headers["Content-Range"] = ("bytes %d-%d/%d"):format(first, last, file.size)
  part.offset = first
  part.size = last - first + 1
  return reply
end

return file_response
