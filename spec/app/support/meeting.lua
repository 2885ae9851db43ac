-- An actor that records who has called it and who is present. Its view names the watcher, and takes several parts.
local actor = require "phub.actor"

local Meeting = actor("meeting", {
  state = { callers = {}, total = 0, present = {}, leaves = 0 },
  public = { open = "letters: integer", say = "id: string", echo = "text: string" },
  presence = { grace = 0 },
  view = function(self, user)
    if not user then return self end
    return { user = user.sub, total = self.total, padding = ("€"):rep(self.letters) }
  end,
  allow = function() return true end,
})

function Meeting:open(letters) self.letters = letters end
function Meeting.echo(_, text) return text end

function Meeting:say(id)
  self.callers[id] = self.callers[id] and "twice" or actor.caller()
  self.total = self.total + 1
  return actor.caller()
end

function Meeting:joined(sub) self.present[sub] = true end

function Meeting:left(sub)
  self.present[sub] = nil
  self.leaves = self.leaves + 1
end
