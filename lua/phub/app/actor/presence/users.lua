-- The watched actor's side of presence: it stores its users by gateway, and has timers call `joined` and `left`.
--
-- A user is marked in the commit of `joined`, and unmarked in that of `left`, so the two alternate whatever fails.
local core = require "phub.core"
local gen_server = require "phub.gen_server"
local messages = require "phub.app.actor.base.messages"
local records = require "phub.app.actor.state.records"
local timer_names = require "phub.app.actor.timers.timer_names"

local users = {}

--- The method in a report of a gateway, whose arguments are those of `users.report`.
users.REPORT = "phub.presence"
--- Stands for the incarnation of an actor that has none.
users.NO_INCARNATION = 0

---@class phub.actor.present_user
---@field gateways integer  that report the user
---@field has_joined? true

local GATEWAYS, USERS = "gateways", "users" -- groups of records: a gateway's set of users, and each phub.actor.present_user
local TIMERS = { joined = "phub.joined", left = "phub.left" } -- no timer of a program has such a name
local METHODS = { ["phub.joined"] = "joined", ["phub.left"] = "left" }
local GRACE_MS, DEPLOY_POLL_MS = 5000, 10000
local DONE = {}

local function timer_name(method, user) return (timer_names.encode(messages.new(TIMERS[method], user))) end

local function set_timer(method, user, ms) core.server_noted_timer(timer_name(method, user), math.ceil(ms)) end

local function store(instance, user, gateways, has_joined)
  local is_known = gateways > 0 or has_joined
  records.put(instance, USERS, user, is_known and { gateways = gateways, has_joined = has_joined } or nil)
end

---@param instance phub.actor.instance
---@param user string
---@param change 1|-1
local function count(instance, user, change)
  local known = records.get(instance, USERS, user) or { gateways = 0 } ---@type phub.actor.present_user
  local gateways = known.gateways + change
  store(instance, user, gateways, known.has_joined)
  if gateways > 0 and known.gateways > 0 then return end
  if gateways == 0 and known.has_joined then
    set_timer("left", user, (instance.def.presence or DONE).grace or GRACE_MS)
  elseif gateways > 0 and not known.has_joined then
    set_timer("joined", user, 0)
  else
    gen_server.cancel_timer(timer_name(known.has_joined and "left" or "joined", user))
  end
end

--- Replaces the users of one gateway. Those who watch another incarnation do not count. An actor that had none gets one,
--- and the gateway then reports again.
---@param instance phub.actor.instance
---@param gateway string
---@param incarnation integer
---@param reported table<string, true>
---@return phub.actor.reply
function users.report(instance, gateway, incarnation, reported)
  if not instance.data then return DONE end
  if next(reported) and records.incarnation(instance) ~= incarnation then reported = {} end
  local former, has_changed = records.get(instance, GATEWAYS, gateway) or {}, false
  local function count_missing(set, other, change)
    for user in pairs(set) do
      if not other[user] then
        count(instance, user, change)
        has_changed = true
      end
    end
  end
  count_missing(former, reported, -1)
  count_missing(reported, former, 1)
  if has_changed then records.put(instance, GATEWAYS, gateway, next(reported) and reported or nil) end
  return DONE
end

---@param name string  of a timer
---@return boolean
function users.is_timer(name) return METHODS[name:match "^[^(]*"] ~= nil end

--- The record and the timer for a user in a backup, who leaves unless a gateway reports the user again.
---@param def phub.actor.definition
---@param user string
---@param known phub.actor.present_user
---@return phub.actor.present_user?
---@return { name: string, due: number }?
function users.restored(def, user, known)
  if not known.has_joined then return nil end
  local grace = math.ceil((def.presence or DONE).grace or GRACE_MS)
  return { gateways = 0, has_joined = true }, { name = timer_name("left", user), due = core.wall() + grace }
end

--- Makes the message of a timer of presence that of the program's method. Leaves other messages as they are.
---@param message phub.actor.message
---@return phub.actor.message
function users.translate(message)
  if METHODS[message[1]] then message[1], message.is_presence = METHODS[message[1]], true end
  return message
end

--- Marks or unmarks the user of such a message. Returns a reply if the method must not run.
---@param instance phub.actor.instance
---@param message phub.actor.message
---@return phub.actor.reply?
function users.intercept(instance, message)
  local user, joins = message[2], message[1] == "joined"
  local known = instance.data and records.get(instance, USERS, user) ---@type phub.actor.present_user?
  local is_due = known and (known.gateways > 0) == joins and (not known.has_joined) == joins
  if not (known and is_due) then return DONE end
  if joins and not instance.def.presence then -- the gateway has newer code than this node
    set_timer("joined", user, DEPLOY_POLL_MS)
    return DONE
  end
  store(instance, user, known.gateways, joins or nil)
  return not instance.def.presence and DONE or nil
end

return users
