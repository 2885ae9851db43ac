-- A request in a callback: what its entry in the journal holds, and how a replay passes recorded lines to on_line.
local once = require "phub.app.once"
local streams = require "phub.app.http.stream"

local recorded = {}

---@class phub.http.record : phub.once.answer
---@field response? phub.http.response  the body of a stream is its lines, each followed by "\n"
---@field error? phub.error  of a stream that has broken after its first line
---@field lines? string  of a stream that has broken or was interrupted
---@field __summary string  a response may hold secrets, so the log and `phub why` show only this

---@alias phub.http.send fun(request: phub.http.prepared, key: string): phub.http.response?, phub.error?

local MAX_STREAM = 32 << 20 -- the lines have to fit into one entry

local function is_success(response) return response and response.status // 100 == 2 end

local function may_be_cut(request) return request.method == "GET" or request.on_line ~= nil end

---@return phub.once.request_options
local function options_of(request)
  return { limit = request.limit, cancellable = request.cancellable, timeout = request.timeout,
    may_be_cut = may_be_cut(request) }
end

local function record_whole(request, send, key, admission)
  request.admission = admission
  request.completes_if_sent = not may_be_cut(request)
  local response, err = send(request, key)
  if response then return { response = response, __summary = "status " .. response.status } end
  local cause = admission:take_interruption()
  if cause then return { interrupted = cause, __summary = "interrupted" } end
  return nil, err
end

local function send_whole(request, identity, send)
  return once.request(identity, function(key, admission)
    return record_whole(request, send, key, admission)
  end, options_of(request))
end

-- ---- Streams

-- The first error of on_line is kept, and no further line is passed on.
local function pass(reader, phase, line)
  if reader.has_failed then return end
  local ok, err = once.pass_line(phase, reader.on_line, line)
  if not ok then reader.has_failed, reader.error = true, err end
end

-- The stream is read to its end even if on_line has failed, so that the corrected code gets the whole answer.
local function record_stream(request, send, key, admission, reader)
  local lines, max_size = {}, math.min(request.max_size, MAX_STREAM)
  request.stream = streams.new(function(line, raw)
    lines[#lines + 1] = raw
    pass(reader, "receiving", line)
  end, max_size, max_size)
  local record, err = record_whole(request, send, key, admission)
  if not lines[1] then return record, err end
  local text = table.concat(lines, "\n") .. "\n"
  record = record or { error = err, __summary = "a stream that has broken" }
  if record.response then record.response.body = text else record.lines = text end
  return record
end

local function reread(record, reader)
  local text = is_success(record.response) and record.response.body or record.lines or ""
  local stream = streams.new(function(line) pass(reader, "rereading", line) end, #text, #text)
  stream:write(text)
  stream:finish()
end

local function send_streamed(request, identity, send)
  local reader, is_replayed = { on_line = request.on_line }, true
  once.prepare_stream()
  local record, err = once.request(identity, function(key, admission)
    is_replayed = false
    return record_stream(request, send, key, admission, reader)
  end, options_of(request))
  if record and is_replayed then reread(record, reader) end
  if reader.has_failed then error(reader.error, 0) end
  if record and is_success(record.response) then record.response.body = "" end
  return record, err
end

--- Sends the request as a step, or takes its outcome from the journal. Raises the error of on_line or of an interruption.
---@param request phub.http.prepared
---@param identity phub.once.identity
---@param send phub.http.send
---@return phub.http.response?
---@return phub.error?
function recorded.send(request, identity, send)
  local record, err = (request.on_line and send_streamed or send_whole)(request, identity, send)
  if not record then return nil, err end
  if record.interrupted then error(record.interrupted, 0) end
  return record.response, record.error
end

return recorded
