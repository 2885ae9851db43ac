-- An application for the tests of the clients' stores and watched readers.
local actor = require "phub.actor"

local Notes = actor("notes", {
  state = { banned = {} }, rows = { notes = {} }, reads = { "page", "echo", "who" },
  public = {
    add = "value: any", ban = "user: string, is_banned: boolean",
    page = "last: integer", echo = "value: any?, text: string?", who = "",
  },
  view = function(self, user) return { last = self.last, org = user and user.org } end,
  allow = function(user, _, _, self) return not self.banned[user.sub] end,
})

function Notes:add(value) self.last = actor.rows "notes":append(value) end
function Notes:ban(user, is_banned) self.banned[user] = is_banned end
function Notes.echo(_, value, text) return { value = value, text = text } end
function Notes.who() return actor.caller() end

function Notes.page(_, last)
  if last < 1 then return nil, "too_few" end
  return (actor.rows "notes":list { last = last })
end

actor("org", { view = function() return true end, allow = function(user, name) return user.org == name end })
