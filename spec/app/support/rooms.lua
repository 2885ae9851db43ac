-- Actors with events. Only a room's members have a view.
local phub = require "phub"
local actor, process = phub.actor, phub.process

local Room = actor("room", {
  state = { members = {}, version = 0 },
  public = { say = "text: any?", flood = "count: integer, bytes: integer", add = "user: string", heap = "" },
  reads = { "peek" },
  view = function(self, user)
    assert(not self.is_broken, "a broken view")
    return (not user or self.members[user.sub]) and self.version or nil
  end,
  allow = function(user) return user.sub ~= "stranger" end,
})

function Room:set(user, is_member, text)
  self.members[user], self.version = is_member or nil, self.version + 1
  if text then actor.emit("said", text) end
end

function Room:add(user) self:set(user, true) end
function Room:pad(bytes) self.padding = ("x"):rep(bytes) end
function Room:set_broken(is_broken) self.is_broken = is_broken end
function Room.say(_, text) actor.emit("said", text) end
function Room.emit(_, ...) actor.emit(...) end
function Room.peek() actor.emit "peeked" end
function Room.in_step() actor.step("emit", function() actor.emit "stepped" end) end
function Room.close() actor.delete() end

function Room.whisper(_, ...)
  for i, user in ipairs { ... } do actor.emit("said", i, user ~= "all" and { to = user } or nil) end
end

function Room.flood(_, count, bytes)
  for _ = 1, count do actor.emit("said", ("x"):rep(bytes)) end
end

function Room.heap()
  collectgarbage()
  collectgarbage()
  return collectgarbage "count" * 1024
end

function Room.fail()
  actor.emit "failed"
  error "a failure"
end

function Room.slowly(_, ms)
  actor.emit("said", "before")
  actor.step("wait", function() process.sleep(ms) end)
  actor.emit("said", "after")
end

function Room.start(_, ...) actor.task(...) end

function Room.tasks.count(_, last, ms)
  for n = 1, last do
    actor.emit("count", n)
    process.sleep(ms)
  end
end

function Room.tasks.stumble()
  actor.emit("count", 1)
  assert(_G.is_fixed, "a bug")
end

-- Goes on after a cancel, since a step is not interrupted.
function Room.tasks.chatter(_, last)
  actor.step("chatter", function()
    for n = 1, last do
      actor.emit("count", n)
      process.sleep(100)
    end
  end)
end

function Room.tasks.stream()
  phub.http.request { url = "https://model.test/", body = "", on_line = function(line) actor.emit("line", line) end }
  process.sleep(60000)
  actor.emit("line", "end")
end
