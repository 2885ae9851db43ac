-- For the specs of watched readers and of `allow`. `package.loaded.probe` counts and steers what runs on a node.
local actor = require "phub.actor"
local process = require "phub.process"

local probe = { runs = 0, checks = {}, delays = {} }
package.loaded.probe = probe

local function note_check(user)
  table.insert(probe.checks, process.now())
  if probe.delays[user.sub] then process.sleep(probe.delays[user.sub]) end
  if probe.is_down then error(require "phub.internal.error".new("timeout", "a confidential cause")) end
end

local function declare(name, options)
  options.state = { members = {}, present = {}, version = 0 }
  options.reads = { "page", "mine", "clock", "slow", "search", "large", "odd", "has" }
  options.public = { page = "last: integer", mine = "", clock = "how: string",
    large = "bytes: integer, tag: integer?, ms: integer?",
    slow = "ms: integer, tag: integer?, loops: integer?", odd = "how: string", leave = "", close = "",
    post = "text: string", search = "" }
  options.view = function(self) return { version = self.version } end
  local Type = actor(name, options)

  function Type:post(text)
    self.version = self.version + 1
    if options.rows then actor.rows "lines":put(1, text) else self.text = text end
    actor.emit("posted", text)
    return self.version
  end
  function Type:set(members, text)
    self.members = members
    return self:post(text or "set")
  end
  function Type.append(_, text) actor.rows "lines":append(text) end
  function Type:pad(bytes) self.padding = ("x"):rep(bytes) end
  function Type:leave()
    self.members[actor.caller()] = nil
    return self:post "left"
  end
  function Type.close() actor.delete() end
  function Type.forget() actor.delete { erase = true } end
  function Type:joined(user) self.present[user] = true end
  function Type:left(user) self.present[user] = nil end

  function Type:has(user, field) return self[field or "members"][user] == true end
  function Type:page(last)
    probe.runs = probe.runs + 1
    return table.concat(options.rows and actor.rows "lines":list { last = last } or { self.text }, " ")
  end
  function Type:mine() return (actor.caller() or "backend") .. ":" .. self:page(1) end
  function Type.clock(_, how) return how == "now" and actor.now() or os[how]() end
  function Type:large(bytes, _, ms) return self:slow(ms or 0) .. (" "):rep(bytes) end
  function Type:slow(ms, _, loops)
    for _ = 1, loops or 0 do end
    if ms > 0 and not probe.is_cured then process.sleep(ms) end
    return self:page(1)
  end
  function Type:search() return self:slow(60, nil, 2000000) end
  function Type:odd(how)
    if self:page(1) == "fine" then return "fine" end
    if how == "refuses" then return nil, "closed", { since = 1 } end
    if how == "no_json" then return 0 / 0 end
    error "a confidential error"
  end
  return Type
end

local function by_state(user, _, _, self)
  note_check(user)
  return self.members[user.sub] == true and not user.is_guest
end

local Project = declare("project", { rows = { lines = {} }, allow = by_state, sleep_after = 20000 })
declare("note", { allow = by_state })
declare("room", { allow = by_state, presence = { grace = 0 } })

local function by_call(user)
  note_check(user)
  if user.is_guest then return false end
  if user.is_lost then return nil, require "phub.internal.error".new("timeout", "no answer") end
  return Project "a":has(user.sub)
end

declare("ticket", { rows = { lines = {} }, allow = by_call, presence = { grace = 0 } })

declare("board", { allow = function(user)
  if Project "a":has(user.sub) then table.insert(user.roles, "member") end
  return user.roles[#user.roles] == "member"
end })

local Summary = actor("summary", { view = function() return Project "a":has "ann" end })
function Summary:open() self.is_open = true end
