-- Reads actors' states and turns them into views, whatever the transport.
local admission = require "phub.app.gateway.limits.admission"
local core = require "phub.app.core"
local cpu_shares = require "phub.app.operator.cpu_shares"
local entry_points = require "phub.internal.entry_points"
local failure = require "phub.app.gateway.base.failure"
local find_observers = require "phub.app.actor.base.find_observers"
local json = require "phub.json"
local once = require "phub.app.once"
local permission = require "phub.app.gateway.auth.permission"
local program = require "phub.internal.program"
local states = require "phub.app.actor.state.states"
local turns = require "phub.app.gateway.limits.turns"
local watchdog = require "phub.app.actor.base.watchdog"

local now = core.now

local view = { NO_VIEW = failure.not_found "there is no such actor type with a view" }

local FAILED = failure.new(500, "view_failed", "the view has failed; the server's log has the reason")
local FAILED_JSON = assert(json.encode(FAILED.error))
local SHARING_TRIALS = 32 -- results of one state that are compared although none has been equal to another
local SEED = core.once_random()
local WEAK = { __mode = "v" }
local CALLS = "%s: a watched view cannot call an actor, because only a change of its own actor runs it again: watch " ..
  "both actors, or let the other one cast its changes to this one"
local FINDS = "%s is watched and runs a find or a count, but an open watch shows a new result only when its own " ..
  "actor changes. Let the other actors cast their changes to this one, or fetch the result when you need it"

local warns_of_finds = false

--- For development.
function view.warn_of_finds() warns_of_finds = true end

---@param subject string  the view or the reader
---@param place string?  of the find
function view.warn_of_find(subject, place)
  if warns_of_finds then program.warn_once(place, FINDS:format(subject)) end
end

---@param def phub.actor.definition
---@return table  to be closed after the view
local function watch_for_finds(def)
  return find_observers.add(function(place) view.warn_of_find("the view of " .. def.name, place) end)
end

---@param def phub.actor.definition
---@return phub.once.context  to be closed after the view
local function forbid_calls(def)
  local function guard()
    error(core.error("invalid_argument", CALLS:format(program.place() or program.place_of(def.view))), 0)
  end
  return once.enter { kind = "sender", guard = guard }
end

--- Like states.decode, and logs a failed migration, of which the actor's own node may know nothing.
---@param def phub.actor.definition
---@param name string
---@param packed string|false
---@return table|false|nil state, phub.error? err
function view.decode(def, name, packed)
  local state, err = states.decode(def, name, packed)
  if err and err.code == "bad_state" then core.log("error", ("gateway: %s: %s"):format(def.name, err.message)) end
  return state, err
end

---@param def phub.actor.definition
---@param ok boolean  whether the view function has returned
---@param value any  its result or its error
---@return string?  JSON; nil if the view has failed, which is logged
---@return any err
local function encode(def, ok, value)
  local text, err = nil, value
  if ok and def.mark_view then value = def.mark_view(value) end
  if ok then text, err = core.json_encode_public(value) end
  if not text then core.log("error", ("gateway: the view of %s has failed: %s"):format(def.name, core.text(err))) end
  return text, err
end

-- ---- single views --------------------------------------------------------------------------------

---@param err phub.error
---@return phub.gateway.failure
local function unreadable(err) return failure.new(503, err.code, "the actor's state cannot be read at the moment") end

---@param def phub.actor.definition
---@return phub.gateway.failure
local function overdue(def)
  core.log("warn", ("gateway: the view of %s has not returned within its request's timeout"):format(def.name))
  return failure.new(503, "timeout", "the view cannot be read at the moment")
end

---@param caller phub.gateway.caller
---@param def phub.actor.definition
---@param packed string|false
---@param deadline number
---@return string?, phub.gateway.failure?
local function render(caller, def, name, packed, deadline)
  local account = caller.lease.account
  local denial = not account.is_backend and account:check("unsent_bytes", 0) or nil
  if denial then return nil, denial end
  local state, err = view.decode(def, name, packed)
  if err then return nil, unreadable(err) end
  if def.allow_takes_state then
    local read = { state = state, packed = packed, deadline = deadline }
    denial = permission.check_in_read(caller, def, name, "view", read)
  end
  if denial then return nil, denial end
  if not state then return nil, failure.new(404, "no_actor", "the actor does not exist") end
  local pid = watchdog.begin_limit(caller, deadline, overdue, def)
  local ok, value = once.call_view(def.view, debug.traceback, state, caller.user)
  watchdog.end_limit(pid)
  local text, cause = encode(def, ok, value)
  return text, not text and failure.new(FAILED.status, FAILED.error.code, FAILED.error.message, cause) or nil
end

entry_points[render] = function(_, def) return "view " .. def.name end

---@param timeout number
---@param caller phub.gateway.caller
---@param def phub.actor.definition
---@param name string
---@return string?, phub.gateway.failure?
local function read(timeout, caller, def, name)
  local deadline = now() + timeout
  local packed, err = states.fetch(def, name, timeout)
  if err then return nil, unreadable(err) end
  local account = caller.lease.account
  local began = turns.await(account)
  local text, failed = render(caller, def, name, packed or false, deadline)
  turns.finish(account, began)
  admission.count_served(caller.lease)
  return text, failed
end

--- Authorises the caller, and returns the actor's current view as JSON.
---@param caller phub.gateway.caller
---@param timeout number
---@param def phub.actor.definition
---@param name string
---@return string?, phub.gateway.failure?
function view.get(caller, timeout, def, name)
  if not def.view then return nil, view.NO_VIEW end
  local began = caller.user and now() -- `allow` is not asked about a backend
  local denial = permission.check_without_state(caller, timeout, def, name, "view") -- `render` does the rest
  if denial then return nil, denial end
  if began then timeout = math.max(began + timeout - now(), 0) end
  return admission.run_read(caller.lease, timeout, read, caller, def, name)
end

-- ---- live views ----------------------------------------------------------------------------------

--- Frames a JSON object for a transport.
---@alias phub.gateway.event_format fun(object: string, is_failure: boolean): string

---@class phub.gateway.event
---@field text string
---@field fingerprint integer
---@field is_visible boolean  the view is not null, false or a failure

--- The events of one snapshot in one format. They are weak, so only the watchers that are still writing keep them.
---@class phub.gateway.shared_events
---@field by_result table<string|true, phub.gateway.event>  by the packed result of the view; `true`: that of a view without a user
---@field takes_user boolean  false if the view function has no parameter for the user, so that one call serves all
---@field credit integer  packing is wasted if each user has another view, so it stops when this reaches 0

---@param source phub.gateway.feed
---@param text string?  nil if the view has failed
---@param format phub.gateway.event_format
---@return phub.gateway.event
local function new_event(source, text, format)
  local member, is_visible = text and ',"view":' or ',"error":', text ~= nil and text ~= "null" and text ~= "false"
  text = format('{"actor":' .. source.quoted_path .. member .. (text or FAILED_JSON) .. "}", not text)
  return { text = text, fingerprint = core.fingerprint(text, SEED), is_visible = is_visible }
end

--- The event for a reader's result or an error. All watches of such a snapshot have the same path.
---@param quoted_path string
---@param snapshot phub.gateway.snapshot
---@param member string  of the snapshot
---@param format phub.gateway.event_format
---@return phub.gateway.event
function view.member_event(quoted_path, snapshot, member, format)
  local event = snapshot.events[format]
  if event then return event end
  local text = format('{"actor":' .. quoted_path .. "," .. member .. "}", member:find '^"error"' ~= nil)
  event = { text = text, fingerprint = core.fingerprint(text, SEED), is_visible = false }
  if snapshot.member then snapshot.events[format] = event end
  return event
end

---@param fn function
---@return boolean
local function takes_user(fn)
  local info = type(fn) == "function" and debug.getinfo(fn, "u")
  return not info or info.isvararg or info.nparams > 1
end

--- The event that shows a state to a user. Users whose views are equal share one event, which is encoded once.
---@param source phub.gateway.feed
---@param snapshot phub.gateway.snapshot
---@param state table|false  of the snapshot
---@param user phub.gateway.user?
---@param format phub.gateway.event_format
---@return phub.gateway.event
function view.event(source, snapshot, state, user, format)
  if not state then return new_event(source, "null", format) end
  local def, shared = source.def, snapshot.events[format]
  if not shared then
    local is_crowd = snapshot.watchers > 1
    shared = {
      by_result = setmetatable({}, WEAK), credit = is_crowd and SHARING_TRIALS or 0,
      takes_user = not is_crowd or takes_user(def.view),
    }
    snapshot.events[format] = shared
  end
  if not shared.takes_user then user = nil end
  local event = not user and shared.by_result[true] ---@type phub.gateway.event|false
  if event then return event end
  local _ <close> = forbid_calls(def)
  local _ <close> = warns_of_finds and watch_for_finds(def) or nil
  local ok, value = once.call_view(def.view, debug.traceback, state, user)
  local result = not user or ok and shared.credit > 0 and core.state_pack(value)
  event = result and shared.by_result[result]
  shared.credit = shared.credit + (event and SHARING_TRIALS or -1)
  event = event or new_event(source, encode(def, ok, value), format)
  if result then shared.by_result[result] = event end
  return event
end

entry_points[view.event] = function(source) return "view " .. source.def.name end

do
  local plain_render, plain_event = render, view.event
  local counting_render = cpu_shares.counting(render, function(_, def, name) return def.name .. ":" .. name end)
  local counting_event = cpu_shares.counting(view.event, function(feed) return feed.def.name .. ":" .. feed.name end)
  cpu_shares.instrument(function(is_on)
    render = is_on and counting_render or plain_render
    view.event = is_on and counting_event or plain_event
  end)
end

return view
