-- Adds --only to `phub restore`.
local bulk = require "phub.command.base.bulk"

local NOTES = [[
--only restores actors into a cluster in use, without their journals, unsent casts and tasks:
  phub restore monday.phub --only customer:ann customer:bob
It also takes a list of `phub archive changes`, or - for a pipe, and with --revive a type, for its missing actors.
Of an archive, the command takes the newest point, or the last one that is not after --time:
  phub restore /backup/shop --time 14:04 --replace --only customer:ann]]

local OPTIONS = {
  only = { value = "ID|TYPE|LIST", several = true, takes_rest = true,
    help = "restore only these actors, and those that follow" },
  replace = { help = "with --only: overwrite the named or listed actors that exist, and cancel their tasks" },
  revive = { help = "with --only TYPE: restore all its missing actors, also the deleted and erased ones" },
  overdue = { help = "with --only: restore overdue timers too, which fire at once" },
  ["skip-overdue"] = { help = "with --only: leave overdue timers out" },
  timers = { value = "CHOICE", help = "with --only: restore or skip the timers that have ended or changed since" },
  timeout = bulk.TIMEOUT,
  yes = bulk.YES,
}

---@param given table
---@return string?
local function check(given)
  if given.only and given.storage then return "--only needs a running cluster, and does not go with --storage" end
  for _, name in ipairs { "replace", "revive", "overdue", "skip-overdue", "timers", "timeout" } do
    if given[name] and not given.only then return ("--%s needs --only"):format(name) end
  end
  if given.overdue and given["skip-overdue"] then return "either --overdue or --skip-overdue expected" end
  local is_choice = given.timers == "restore" or given.timers == "skip"
  if given.timers and not is_choice then return "--timers: restore or skip expected" end
  return not bulk.timeout_of(given) and bulk.BAD_TIMEOUT or nil
end

---@type phub.command.addition
return function(own)
  return {
    summary = own.summary .. ", or brings single actors back",
    notes = own.notes .. "\n" .. NOTES,
    check = function(given) return check(given) or own.check(given) end,
    options = OPTIONS,
    run = function(given)
      if given.only then return require "phub.app.command.restore.actors"(given) end
      return own.run(given)
    end,
  }
end
