-- The actors of the WebSocket's specs. The gateway waits long for pongs and tokens, since a spec can stall.
local actor = require "phub.actor"
local process = require "phub.process"

require "phub.app.gateway.websocket.connection".pong_ms = 60000
require "phub.app.gateway.websocket.session".token_ms = 60000

dofile "spec/app/support/served.lua"

local Log = actor("log", {
  state = { entries = {} },
  public = { add = "entry: integer", list = "", wait_for = "path: string", shout = "bytes: integer, times: integer" },
  view = function(self, user) return { count = #self.entries, role = user and user.role } end,
  allow = function(user, name)
    local is_allowed = name ~= "staff" or user.role == "staff"
    user.sub, user.role = "spoiled", "spoiled"
    return is_allowed
  end,
})

function Log:add(entry)
  table.insert(self.entries, entry)
  return actor.caller()
end

function Log:list() return self.entries end

function Log.wait_for(_, path)
  actor.step("wait", function()
    while not os.remove(path) do process.sleep(5) end
  end)
end

function Log.shout(_, bytes, times)
  for i = 1, times do actor.emit("shout", { number = i, text = ("x"):rep(bytes) }) end
end

-- Its `allow` keeps the calls to `hold` waiting, and changes the claims.
local held = 0
local Gate = actor("gate", {
  public = { hold = "value: any", count = "", whisper = "to: string" },
  view = function() return true end,
  allow = function(user, _, action)
    if action == "hold" then
      held = held + 1
      process.sleep(600000)
    end
    user.sub = "spoiled"
    return true
  end,
})

function Gate.hold() end
function Gate.count() return held end
function Gate.whisper(_, to) actor.emit("whisper", to, { to = to }) end

-- The `allow` of a door whose name begins with "slow" waits for a call of `release`.
local is_released, waiting = false, 0
local Waiting = { __close = function() waiting = waiting - 1 end }
local Door = actor("door", {
  public = { knock = "", release = "is_on: boolean", waiting = "", peek = "" },
  reads = { "peek" },
  view = function(_, user) return user.role or "anybody" end,
  allow = function(user, name)
    waiting = waiting + 1
    local _ <close> = setmetatable({}, Waiting)
    while name:find "^slow" and not is_released do process.sleep(5) end
    return not name:find "staff" or user.role == "staff"
  end,
})

function Door.knock() actor.emit("knocked") end
function Door.peek() return true end
function Door.release(_, is_on) is_released = is_on end
function Door.waiting() return waiting end

local Ledger = actor("ledger", {
  state = { last = {}, total = 0, faults = 0 },
  public = { open = "", write = "number: integer" },
  view = function(self) return self end,
  allow = function() return true end,
})

function Ledger.open() end

function Ledger:write(number)
  local user = actor.caller()
  if number ~= (self.last[user] or 0) + 1 then self.faults = self.faults + 1 end
  self.last[user], self.total = number, self.total + 1
  actor.emit("written", self.total)
  return number
end
