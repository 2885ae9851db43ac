-- Sends one request and reads its response, with libcurl.
--
-- All requests share one client, and so its connections. One of the waiting processes, the leader, waits for the client's
-- descriptor and wakes the others when their transfers finish or have data. A leader that leaves, or that passes data to
-- the program, wakes a successor. One that vanishes without closing its variables, as an abandoned coroutine does, is
-- replaced after LEASE_MS.
local core = require "phub.app.core"
require "phub.future"
local senders = require "phub.internal.senders"

local exchange = {}

---@class phub.http.outgoing
---@field url string
---@field method string
---@field headers table<string, string>
---@field body? string
---@field max_size integer
---@field ca? string
---@field deadline number  by core.now()
---@field idle_timeout? number
---@field is_direct? boolean  uses no proxy
---@field allows_link_local? boolean
---@field is_fresh? boolean  needs a new connection
---@field stream? phub.http.stream  gets the body of a 2xx response
---@field interruption? phub.interruption
---@field completes_if_sent? boolean  despite the interruption

---@class phub.http.outcome  either a response, or a code and a message
---@field response? phub.http.response
---@field location? string  of a redirect
---@field code? string
---@field message? string
---@field is_unsent? boolean  the server has received nothing

local LEASE_MS = 1000
local IDLE_CHECKS = 10 -- within one idle_timeout
local IDEMPOTENT = { GET = true, HEAD = true, PUT = true, DELETE = true, OPTIONS = true, TRACE = true }
local ENCODINGS = { gzip = true, ["x-gzip"] = true, deflate = true, br = true, zstd = true }

local client, descriptor
local last_id, leader, led_at = 0, nil, 0
local followers = setmetatable({}, { __mode = "v" }) ---@type table<integer, phub.future.object>

local function wake(id)
  local future = followers[id]
  if future then future:resolve(true) end
end

local function resign(waiter)
  followers[waiter.id] = nil
  if leader == waiter.id then leader = nil end
  if not leader then wake((core.unordered_next(followers))) end
end

local Waiter = { __close = resign }

-- News may have come while on_line ran, so `has_news` is asked once a wake-up can reach the process.
local function wait(id, ms, has_news)
  if leader and leader ~= id and core.now() < led_at + LEASE_MS then
    local future = core.future_new()
    followers[id] = future
    if leader and not has_news() then future:await(math.min(ms, LEASE_MS)) end
    return
  end
  followers[id], leader, led_at = nil, id, core.now()
  if has_news() then return end
  local _, err = core.wait_fd(descriptor, "r", math.min(ms, LEASE_MS / 2))
  if err and err.code ~= "timeout" then error(err, 0) end
  for _, finished in ipairs(core.curl_advance(client)) do wake(finished) end
end

-- For libcurl, "name:" removes a header that it would add, and "name;" is an empty one.
local function header_lines(headers)
  local lines = {}
  for _, name in ipairs { "expect", "content-type" } do lines[#lines + 1] = not headers[name] and name .. ":" or nil end
  for name, value in next, headers do
    lines[#lines + 1] = name:gsub("%f[a-z][a-z]", string.upper) .. (value:find "[^ \t]" and ": " .. value or ";")
  end
  return lines
end

local function parse_headers(head)
  local lists, headers = {}, {}
  for line in head:gsub("\r?\n[ \t]+", " "):gmatch "[^\r\n]+" do
    local name, value = line:match "^([^: ]+):[ \t]*(.*)"
    if name then
      name = name:lower()
      lists[name] = lists[name] or {}
      table.insert(lists[name], value:match "^.*[^ \t]" or "")
    end
  end
  for name, list in next, lists do headers[name] = table.concat(list, name == "set-cookie" and "\n" or ", ") end
  local sender = headers["set-cookie"] and senders.current()
  if sender then sender:note_cookies(headers["set-cookie"]) end
  return headers
end

local function escape_byte(byte) return ("%%%02X"):format(byte:byte()) end

-- libcurl converts the host, but would send the other non-ASCII bytes of a query as they are.
local function escape(url)
  local origin, rest = url:match "^(.-//[^/?#]*)(.*)$"
  return origin .. rest:gsub("[\128-\255]", escape_byte)
end

-- Returns a function that tells whether the transfer has stalled. Each call counts at most one interval, because a
-- blocked node or a slow on_line is not the server's silence. Data for the program is progress too, because one read
-- from the network may be decompressed into many chunks.
local function watch_traffic(handle, interval)
  local traffic = 0
  local idle_ms = 0
  local checked_at = core.now()
  return function(has_delivered)
    local now, latest = core.now(), core.curl_traffic(handle)
    idle_ms = idle_ms + math.min(now - checked_at, interval)
    if has_delivered or latest ~= traffic then idle_ms = 0 end
    traffic = latest
    checked_at = now
    return idle_ms >= interval * IDLE_CHECKS
  end
end

local function await_result(waiter, handle, outgoing)
  local stream, interruption = outgoing.stream, outgoing.interruption
  local _ <close> = interruption and interruption:watch(function()
    if leader == waiter.id then core.curl_wake(client) else wake(waiter.id) end
  end)
  local function is_interrupted()
    if not (interruption and interruption.error) then return false end
    return not (outgoing.completes_if_sent and core.curl_is_sent(handle))
  end
  local function has_news() return is_interrupted() or core.curl_has_news(handle) end
  local interval = (outgoing.idle_timeout or math.huge) / IDLE_CHECKS
  local has_stalled = outgoing.idle_timeout and watch_traffic(handle, interval)
  repeat
    local left = math.max(0, outgoing.deadline - core.now())
    wait(waiter.id, math.min(left, interval), has_news)
    if is_interrupted() then return { code = "noconnection", message = "interrupted" } end
    local chunk = stream and core.curl_read(handle)
    if stream and chunk then
      resign(waiter)
      if not stream:write(chunk) then return { code = "too_large", message = "the response is too large" } end
    end
    local result = core.curl_result(handle)
    if result then return result end
    if has_stalled and has_stalled(chunk ~= nil) then
      return { code = "timeout", message = "no data within idle_timeout" }
    end
  until core.now() >= outgoing.deadline
  return { code = "timeout", message = "no complete response in time" }
end

local function transfer(outgoing, decompresses)
  core.check_wait()
  if not client then client, descriptor = core.curl_open() end
  if not client then return { code = "noconnection", message = descriptor.message }, false end
  last_id = last_id + 1
  local waiter <close> = setmetatable({ id = last_id }, Waiter)
  local is_repeatable = IDEMPOTENT[outgoing.method] or outgoing.headers["idempotency-key"] ~= nil
  local handle = core.curl_begin(client, waiter.id, escape(outgoing.url), outgoing.method,
    header_lines(outgoing.headers), outgoing.body, outgoing.max_size, outgoing.ca, decompresses, is_repeatable,
    outgoing.is_fresh, outgoing.stream ~= nil, outgoing.is_direct, outgoing.allows_link_local)
  local result
  do
    local _ <close> = handle
    result = await_result(waiter, handle, outgoing)
  end
  return result, core.curl_is_sent(handle) -- until the close, another process may still advance the transfer
end

-- Some servers put a charset or the like into Content-Encoding, which makes libcurl fail.
local function has_unknown_encoding(headers)
  for name in (headers["content-encoding"] or ""):lower():gmatch "[^%s,]+" do
    if not ENCODINGS[name] then return true end
  end
  return false
end

local function run(outgoing, decompresses)
  local result, is_sent = transfer(outgoing, decompresses)
  local headers = parse_headers(result.head or "")
  local may_repeat = decompresses and outgoing.method == "GET" and not (outgoing.stream and outgoing.stream.count > 0)
  if result.code == "bad_response" and may_repeat and has_unknown_encoding(headers) then
    if outgoing.stream then outgoing.stream:restart() end
    local outcome = run(outgoing, false)
    outcome.is_unsent = false
    return outcome
  end
  if result.code then return { code = result.code, message = result.message, is_unsent = not is_sent } end
  local has_body = outgoing.method ~= "HEAD" and result.status ~= 304
  if decompresses and has_body and headers["content-encoding"] and not has_unknown_encoding(headers) then
    headers["content-encoding"], headers["content-length"] = nil, nil -- they describe the compressed body
  end
  return { response = { status = result.status, headers = headers, body = result.body }, location = result.location }
end

---@param outgoing phub.http.outgoing
---@return phub.http.outcome
function exchange.run(outgoing)
  local headers = outgoing.headers -- a range of a compressed body cannot be decompressed
  return run(outgoing, not headers.range and (headers["accept-encoding"] or ""):lower() ~= "identity")
end

return exchange
