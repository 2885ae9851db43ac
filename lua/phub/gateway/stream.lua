-- GET /_watch: live views as server-sent events.
--
-- The request's process waits for the end of the stream. A second process exists only while there is something to write.
-- A stream keeps the latest unsent state of each actor, so a slow client skips states instead of building a queue.
local core = require "phub.core"
local feed = require "phub.gateway.feed"
local json = require "phub.json"
local metrics = require "phub.gateway.metrics"
local registry = require "phub.actor.registry"
local response = require "phub.gateway.response"
local view = require "phub.gateway.view"

local MAX_ACTORS = 100
local MAX_WATCHED = 100000 -- actors on one node
local HEARTBEAT_MS, FAST_HEARTBEAT_MS = 15000, 2000 -- a client asks for the second with `heartbeat=fast`
local HEADERS = response.headers("text/event-stream", { ["X-Accel-Buffering"] = "no" })
local FAST_HEADERS = response.headers("text/event-stream", {
  ["X-Accel-Buffering"] = "no", ["Phub-Heartbeat"] = tostring(FAST_HEARTBEAT_MS),
  ["Access-Control-Expose-Headers"] = "Phub-Heartbeat",
})

---@class phub.gateway.stream : phub.gateway.watcher
---@field socket phub.gateway.socket
---@field user phub.gateway.user?
---@field expires number  ms since 1970
---@field feeds phub.gateway.feed[]
---@field unsent table<phub.gateway.feed, phub.gateway.snapshot>
---@field sent table<phub.gateway.feed, string>  the last event
---@field needs_heartbeat boolean
---@field is_writing boolean
local Stream = {}
Stream.__index = Stream

---@param source phub.gateway.feed
---@param snapshot phub.gateway.snapshot
---@param user phub.gateway.user?
---@return string
local function event_of(source, snapshot, user)
  if not user and snapshot.backend_event then return snapshot.backend_event end
  local text = not snapshot.state and "null" or view.render(source.def, snapshot.state --[[@as table]], user)
  local event = text and 'data: {"actor":' .. json.encode(source.path) .. ',"view":' .. text .. "}\n\n"
    or "event: failure\ndata: " .. json.encode { actor = source.path, error = view.FAILURE } .. "\n\n"
  if not user then snapshot.backend_event = event end
  return event
end

--- Goes round the actors, so that a busy one cannot starve the others.
---@return boolean  false if the stream has to end
function Stream:write_round()
  for _, source in ipairs(self.feeds) do
    local snapshot = self.unsent[source]
    self.unsent[source] = nil
    local event = snapshot and event_of(source, snapshot, self.user)
    if event and event ~= self.sent[source] then
      self.sent[source] = event
      if core.wall() >= self.expires or not self.socket:write(event) then return false end
    end
  end
  if not self.needs_heartbeat then return true end
  self.needs_heartbeat = false
  return self.socket:write ":\n\n"
end

function Stream:close() self.socket:close() end

-- Ends the stream unless its writer has finished, whatever has stopped that process.
local Writer = {}
function Writer:__close()
  if self.stream.is_writing then self.stream:close() end
end

function Stream:flush()
  if self.is_writing then return end
  self.is_writing = true
  local pid = core.spawn(function()
    local _ <close> = setmetatable({ stream = self }, Writer)
    while next(self.unsent) or self.needs_heartbeat do
      if not self:write_round() then return end
    end
    self.is_writing = false
  end)
  if not pid then self:close() end
end

---@param source phub.gateway.feed
---@param snapshot phub.gateway.snapshot
function Stream:update(source, snapshot)
  self.unsent[source] = snapshot
  self:flush()
end

function Stream:__close()
  metrics.streams = metrics.streams - 1
  for _, source in ipairs(self.feeds) do feed.leave(source, self) end
end

---@param socket phub.gateway.socket
---@param user phub.gateway.user?
---@param actors { def: phub.actor.definition, name: string }[]
---@param heartbeat integer  ms
local function serve(socket, user, actors, heartbeat)
  local self <close> = setmetatable({
    socket = socket, user = user, expires = (user and user.exp or math.huge) * 1000.0,
    feeds = {}, unsent = {}, sent = {}, needs_heartbeat = false, is_writing = false,
  }, Stream)
  metrics.streams = metrics.streams + 1
  for i, actor in ipairs(actors) do self.feeds[i] = feed.join(actor.def, actor.name, self) end
  while true do
    local left = self.expires - core.wall()
    if left <= 0 or not socket:stays_open(math.min(left, heartbeat)) then return end
    self.needs_heartbeat = true
    self:flush()
  end
end

---@param request phub.gateway.request
---@return phub.gateway.response
return function(request)
  local paths, user = request.query.actor, request.user
  if not paths or #paths > MAX_ACTORS then
    return response.bad_request(("1 to %d parameters actor=TYPE/NAME expected"):format(MAX_ACTORS))
  end
  local actors, seen = {}, {}
  for _, path in ipairs(paths) do
    local type_name, name = path:match "^([^/]*)/(.*)$"
    if not type_name then return response.bad_request "actor: TYPE/NAME expected" end
    local def = registry.get(type_name)
    local denial = view.authorize(user, def, name)
    if denial then return denial end
    if not seen[path] then seen[path], actors[#actors + 1] = true, { def = def, name = name } end
  end
  if metrics.watched_actors >= MAX_WATCHED then return response.busy "too many actors are being watched" end
  local is_fast = (request.query.heartbeat or {})[1] == "fast"
  local function stream(socket) serve(socket, user, actors, is_fast and FAST_HEARTBEAT_MS or HEARTBEAT_MS) end
  return { status = 200, headers = is_fast and FAST_HEADERS or HEADERS, body = "", stream = stream }
end
