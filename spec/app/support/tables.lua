-- An actor with presence and events. It logs the calls of `joined` and `left`, and only users who are not barred have a view.
local phub = require "phub"
local actor = phub.actor

local Table = actor("table", {
  state = { log = {}, present = {}, barred = {}, said = 0 },
  presence = { grace = 3000 },
  created_by = { "open" },
  sleep_after = 5000,
  reads = { "get", "get_log" },
  view = function(self, user)
    return not (user and self.barred[user.sub]) and { life = self.life, said = self.said } or nil
  end,
  allow = function() return true end,
})

local function note(self, user, is_present)
  if (self.present[user] or false) == is_present then self.wrong = user .. " does not alternate" end
  self.present[user], self.log[#self.log + 1] = is_present or nil, (is_present and "+" or "-") .. user
end

function Table:joined(user)
  note(self, user, true)
  assert(user ~= "buggy" or _G.is_fixed, "a bug")
  if user == "refused" then assert(self:refuse()) end
  if user == "slow" then actor.step("greet", function() phub.process.sleep(2000) end) end
end

function Table:left(user) note(self, user, false) end
function Table.refuse() return nil, "no" end
function Table:open(life) self.life = self.life or life end
function Table:get() return self end
function Table:get_log() return table.concat(self.log, " ") end
function Table.count_records() return #require "phub.app.core".once_row_names(phub.process.self()) end

function Table:close()
  actor.delete()
  return self.wrong or true
end

-- Each event has its number, and the users who must not get it.
function Table:say(barred_user)
  if barred_user then self.barred[barred_user] = true end
  self.said = self.said + 1
  actor.emit("said", { life = self.life, n = self.said, barred = self.barred })
end

function Table:admit(user) self.barred[user] = nil end
