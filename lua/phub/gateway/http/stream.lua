-- GET /_watch: live views and events as server-sent events. The request's process waits for the end of the stream.
local acks = require "phub.gateway.http.acks"
local core = require "phub.core"
local registry = require "phub.actor.base.registry"
local response = require "phub.gateway.http.response"
local view = require "phub.gateway.live.view"
local Watcher = require "phub.gateway.live.watcher"

---@class phub.gateway.stream_terms  what the gateway and the client have agreed on
---@field headers table<string, string>
---@field heartbeat integer  ms
---@field ack_id? string  if the client has to acknowledge
---@field max_silence? integer  ms without an acknowledgement, after which the stream ends

local MAX_ACTORS = 100
local HEARTBEAT_MS, FAST_HEARTBEAT_MS = 15000, 2000 -- a client asks for the second with `heartbeat=fast`

---@type phub.gateway.event_format
local function format(object, is_failure)
  return (is_failure and "event: failure\ndata: " or "data: ") .. object .. "\n\n"
end

---@param request phub.gateway.request
---@param name string
---@return string?
local function parameter(request, name) return (request.query[name] or {})[1] end

--- An acknowledgement costs a request, so only a stream that makes its user present needs them.
---@param request phub.gateway.request
---@param liveness phub.gateway.liveness
---@param has_presence boolean
---@return phub.gateway.stream_terms
local function negotiate(request, liveness, has_presence)
  local headers = response.headers("text/event-stream", { ["X-Accel-Buffering"] = "no" })
  local terms = { headers = headers, heartbeat = HEARTBEAT_MS }
  local is_announced = parameter(request, "liveness") == "1"
  if not is_announced and parameter(request, "heartbeat") ~= "fast" then return terms end
  terms.heartbeat = is_announced and liveness.heartbeat or FAST_HEARTBEAT_MS
  headers["Phub-Heartbeat"] = ("%d"):format(terms.heartbeat)
  headers["Access-Control-Expose-Headers"] = "Phub-Heartbeat"
  if is_announced and has_presence then
    terms.ack_id = acks.new_id()
    terms.max_silence = liveness.ack + liveness.timeout
    headers["Phub-Ack"] = ("%s %d"):format(terms.ack_id, liveness.ack)
    headers["Access-Control-Expose-Headers"] = "Phub-Heartbeat, Phub-Ack"
  end
  return terms
end

--- Silence is counted in heartbeats, so a node that has stalled does not blame its clients.
---@param socket phub.gateway.socket
---@param caller phub.gateway.caller
---@param actors { def: phub.actor.definition, name: string }[]
---@param terms phub.gateway.stream_terms
---@param has_events boolean
local function serve(socket, caller, actors, terms, has_events)
  local watcher <close> = Watcher.new(caller, socket, format)
  local record <close> = terms.ack_id and acks.expect(terms.ack_id)
  for _, actor in ipairs(actors) do watcher:watch(actor.def, actor.name, has_events) end
  while true do
    local left = watcher.expires - core.wall()
    if left <= 0 or not socket:stays_open(math.min(left, terms.heartbeat)) then return end
    if record then
      if record.silent_ms >= terms.max_silence then return end
      record.silent_ms = record.silent_ms + terms.heartbeat
    end
    watcher:send_signal ":\n\n"
  end
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@return phub.gateway.response
return function(request, config)
  local paths, caller = request.query.actor, { user = request.user, lease = request.lease }
  if not paths or #paths > MAX_ACTORS then
    return response.bad_request(("1 to %d parameters actor=TYPE/NAME expected"):format(MAX_ACTORS))
  end
  local actors, seen, has_presence = {}, {}, false
  for _, path in ipairs(paths) do
    local type_name, name = path:match "^([^/]*)/(.*)$"
    if not type_name then return response.bad_request "actor: TYPE/NAME expected" end
    local def = registry.get(type_name)
    local denial = view.authorize(caller.user, def, name)
    if denial then return response.failure(denial) end
    if caller.user and assert(def).presence then has_presence = true end
    if not seen[path] then seen[path], actors[#actors + 1] = true, { def = def, name = name } end
  end
  local refusal = Watcher.admit(caller.lease, #actors)
  if refusal then return response.failure(refusal) end
  local terms = negotiate(request, config.liveness, has_presence)
  local has_events = parameter(request, "events") == "1"
  local function stream(socket) serve(socket, caller, actors, terms, has_events) end
  return { status = 200, headers = terms.headers, body = "", stream = stream }
end
