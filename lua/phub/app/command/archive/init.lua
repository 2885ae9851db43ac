-- Adds the action `changes` to `phub archive`.
local actor_ids = require "phub.app.command.base.actor_ids"
local point_options = require "phub.command.base.points"

local NOTES = [[
`phub archive changes` lists the actors whose state, rows or timers differ between two points, for `phub restore`:
  phub archive changes /backup/shop --since 14:04 --deleted customer > victims.txt
  phub restore /backup/shop --time 14:04 --only victims.txt
]]

local OPTIONS = {
  since = { value = "TIME", help = "with changes: from the last point that is not after this time" },
  ["until"] = { value = "TIME", help = "with changes: to the last point that is not after it (default: the newest)" },
  timeline = point_options.TIMELINE,
  created = { help = "with changes: list the actors that only the later point has" },
  changed = { help = "with changes: list the actors that both points have" },
  deleted = { help = "with changes: list the actors that only the earlier point has" },
}

---@param given table
---@return string?
local function check(given)
  if given[1] == "changes" and given[2] then
    if not given.since then return "changes needs --since TIME" end
    if given[3] and not actor_ids.as_type(given[3]) then return given[3] .. ": the name of an actor type expected" end
    return point_options.check(given[2], given, "since") or point_options.check(given[2], given, "until")
  end
  local is_valid = given[1] == (given[2] and "list" or "retire") and not given[3]
  if not is_valid then return "changes DIR, list DIR or retire expected" end
  for _, name in ipairs { "since", "until", "timeline", "created", "changed", "deleted" } do
    if given[name] then return ("--%s goes only with changes"):format(name) end
  end
  return nil
end

---@type phub.command.addition
return function(own)
  local of_list, of_retire = own.notes:match "^(.-\n)(.*)$"
  return {
    summary = own.summary .. ", or the actors that have changed",
    notes = of_list .. NOTES .. of_retire,
    arguments = "list DIR | changes DIR [TYPE] | retire",
    most = 3,
    check = check,
    options = OPTIONS,
    run = function(given)
      if given[1] == "changes" then return require "phub.app.command.archive.changes"(given) end
      return own.run(given)
    end,
  }
end
