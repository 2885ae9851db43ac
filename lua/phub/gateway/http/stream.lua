-- GET /_watch: live views and events as server-sent events. The request's process waits for the end of the stream.
local core = require "phub.core"
local registry = require "phub.actor.base.registry"
local response = require "phub.gateway.http.response"
local view = require "phub.gateway.live.view"
local Watcher = require "phub.gateway.live.watcher"

local MAX_ACTORS = 100
local HEARTBEAT_MS, FAST_HEARTBEAT_MS = 15000, 2000 -- a client asks for the second with `heartbeat=fast`
local HEADERS = response.headers("text/event-stream", { ["X-Accel-Buffering"] = "no" })
local FAST_HEADERS = response.headers("text/event-stream", {
  ["X-Accel-Buffering"] = "no", ["Phub-Heartbeat"] = tostring(FAST_HEARTBEAT_MS),
  ["Access-Control-Expose-Headers"] = "Phub-Heartbeat",
})

---@type phub.gateway.event_format
local function format(object, is_failure)
  return (is_failure and "event: failure\ndata: " or "data: ") .. object .. "\n\n"
end

---@param socket phub.gateway.socket
---@param caller phub.gateway.caller
---@param actors { def: phub.actor.definition, name: string }[]
---@param heartbeat integer  ms
---@param has_events boolean
local function serve(socket, caller, actors, heartbeat, has_events)
  local watcher <close> = Watcher.new(caller, socket, format)
  for _, actor in ipairs(actors) do watcher:watch(actor.def, actor.name, has_events) end
  while true do
    local left = watcher.expires - core.wall()
    if left <= 0 or not socket:stays_open(math.min(left, heartbeat)) then return end
    watcher:send_signal ":\n\n"
  end
end

---@param request phub.gateway.request
---@return phub.gateway.response
return function(request)
  local paths, caller = request.query.actor, { user = request.user, lease = request.lease }
  if not paths or #paths > MAX_ACTORS then
    return response.bad_request(("1 to %d parameters actor=TYPE/NAME expected"):format(MAX_ACTORS))
  end
  local actors, seen = {}, {}
  for _, path in ipairs(paths) do
    local type_name, name = path:match "^([^/]*)/(.*)$"
    if not type_name then return response.bad_request "actor: TYPE/NAME expected" end
    local def = registry.get(type_name)
    local denial = view.authorize(caller.user, def, name)
    if denial then return response.failure(denial) end
    if not seen[path] then seen[path], actors[#actors + 1] = true, { def = def, name = name } end
  end
  local refusal = Watcher.admit(caller.lease, #actors)
  if refusal then return response.failure(refusal) end
  local is_fast = (request.query.heartbeat or {})[1] == "fast"
  local heartbeat, has_events = is_fast and FAST_HEARTBEAT_MS or HEARTBEAT_MS, (request.query.events or {})[1] == "1"
  local function stream(socket) serve(socket, caller, actors, heartbeat, has_events) end
  return { status = 200, headers = is_fast and FAST_HEADERS or HEADERS, body = "", stream = stream }
end
