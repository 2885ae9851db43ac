-- What can be wrong with the application layer on a node. Each list follows the kind of inspect/problem_kinds.lua that
-- is its key.
local actor_names = require "phub.internal.actor_names"
local backlogs = require "phub.app.operator.backlogs"
local core = require "phub.core"
local groups = require "phub.inspect.groups"
local in_use = require "phub.app.in_use"
local key_holders = require "phub.app.operator.key_holders"
local key_memory = require "phub.internal.key_memory"
local sorted_keys = require "phub.internal.sorted_keys"

---@class phub.operator.sql_pool
---@field held integer  places with a backend
---@field waiting integer  callers in its queue
---@field full_since? number
---@field refusal? string  why its last attempt to connect has failed

local NAMED_CHILDREN, NAMED_CAUSES = 10, 20
local POOL_FULL_MS = 5000

local SHORTEN_KEYS = "Have callers send a shorter `Phub-Key-Lifetime` (in Lua: `key_lifetime`). If the node has the " ..
  "memory, restart it with a higher --max-key-memory."

---@param report fun(finding: phub.problem.finding)
---@param ids string[]
---@param one string  what is said of one child
---@param several string
local function report_children(report, ids, one, several)
  for i = 1, math.min(#ids, NAMED_CHILDREN) do report { text = ids[i] .. " " .. one, child = ids[i] } end
  local rest = table.move(ids, NAMED_CHILDREN + 1, #ids, 1, {})
  if not rest[1] then return end
  local text = rest[2] and ("%d more children %s"):format(#rest, several) or "1 more child " .. one
  report { text = text, count = #rest, children = rest }
end

-- Reports children by cause, and returns the ids of those that have a further failure.
---@param report fun(finding: phub.problem.finding)
---@param kind "suspended"|"failing_casts"
---@param children phub.once.stuck[]
---@return string[]
local function report_groups(report, kind, children)
  local by_key, is_other = {}, {}
  for _, child in ipairs(children) do
    for _, cause in ipairs(kind == "suspended" and { child.cause } or child.cast_causes) do
      local has_name = cause.what ~= "callback"
      if has_name then groups.add(by_key, child.id, cause) else is_other[child.id] = true end
    end
  end
  for rank, group in ipairs(groups.sorted(by_key)) do
    if rank <= NAMED_CAUSES then
      report { text = groups.text(kind, group), count = group.count, cause = group.cause, example = group.example,
        children = kind == "failing_casts" and group.children or nil } -- suspended runs have a list of their own
    else
      for _, id in ipairs(assert(group.children)) do is_other[id] = true end
    end
  end
  return sorted_keys(is_other)
end

---@type table<string, phub.problem.kind[]>
local after = {}

after.zone_needed = {
  {
    name = "keys_refused", severity = "critical", allows_stop = true,
    advice = SHORTEN_KEYS,
    find = function(facts, report)
      local text = key_memory.is_full() and key_holders.describe(facts.hub)
      if text then report { text = "refuses new keys, because " .. text } end
    end,
  },
  {
    name = "many_keys", severity = "warning", allows_stop = true,
    advice = SHORTEN_KEYS,
    find = function(facts, report)
      if key_memory.is_full() or not key_memory.is_high() then return end
      local text = key_holders.describe(facts.hub)
      if text then report { text = text } end
    end,
  },
}

after.offload_full = {
  {
    name = "sql_pool_full", severity = "warning", allows_stop = true,
    advice = "See in pg_stat_activity what the connections wait for, such as a lock or a synchronous standby. " ..
      "If they are only busy, raise the pool's size.",
    find = function(facts, report)
      if not facts.is_first_hub then return end
      for pool in pairs(in_use.sql_pools) do
        local ms = pool.full_since and core.now() - pool.full_since or 0
        if ms >= POOL_FULL_MS and pool.held > 0 then
          local refusal = pool.refusal and ", and a further one fails: " .. pool.refusal or ""
          report { text = ("all connections of an SQL pool have been busy for %d s (%d open, %d queued)%s"):format(
            ms // 1000, pool.held, pool.waiting, refusal) }
        end
      end
    end,
  },
  {
    name = "gateway_full", severity = "critical", allows_stop = true,
    advice = "Raise the gateway's limit, or add nodes.",
    find = function(facts, report)
      if facts.hub.hub_id ~= actor_names.HUB or not in_use.gateways then return end
      for _, finding in ipairs(in_use.gateways.problems()) do report(finding) end
    end,
  },
  {
    name = "undeclared_type", severity = "warning", is_shared = true, allows_stop = true,
    advice = "Deploy code that declares the type. Remove a declaration only after all its actors are deleted.",
    find = function(facts, report)
      local names = sorted_keys(facts.undeclared)
      if not names[1] then return end
      local example = facts.undeclared[names[1]]
      local text = "no node declares the type%s %s, so stored actors such as %s cannot run"
      report { text = text:format(names[2] and "s" or "", table.concat(names, ", "), example), count = #names,
        child = example }
    end,
  },
}

after.waiting_children = {
  {
    name = "suspended", severity = "critical", allows_stop = true,
    advice = "`phub ps --suspended` lists all, and `phub why ID` explains one. Remove the cause, or give the " ..
      "callback up with `phub abandon ID`.",
    find = function(facts, report)
      local others = report_groups(report, "suspended", facts.suspended)
      report_children(report, others, "is suspended", "are suspended")
    end,
  },
  {
    name = "awaiting_restore", severity = "critical", allows_stop = true,
    advice = "Bring the actor back with `phub restore FILE --only ID`. To go on with a fresh state instead, call a " ..
      "method that creates it: `phub call ID METHOD`.",
    find = function(facts, report)
      local text = "%s was ruined and stopped, and messages wait for its restore (for example from %s)"
      for _, target in ipairs(facts.unrestored) do
        report { text = text:format(target.id, target.sender), child = target.id }
      end
    end,
  },
  {
    name = "failing_casts", severity = "critical", allows_stop = true,
    advice = "`phub why ID` shows the error. Remove its cause, or give the cast up with `phub abandon ID`.",
    find = function(facts, report)
      local others = report_groups(report, "failing_casts", facts.failing_senders)
      report_children(report, others, "has a failing cast", "have a failing cast")
    end,
  },
  backlogs.full_outbox,
  backlogs.long_outbox,
}

after.late_archive = {
  {
    name = "ignored_cancel", severity = "warning", allows_stop = true,
    advice = "End the task with `phub abandon ID`. Its code should not retry after the error `cancelled`.",
    find = function(facts, report)
      report_children(report, facts.ignoring_cancel, "was cancelled, but keeps calling its owner",
        "were cancelled, but keep calling their owners")
    end,
  },
  {
    name = "hanging", severity = "warning", allows_stop = true,
    advice = "`phub why ID` shows the method and what it waits for. `phub abandon ID` ends the method.",
    find = function(facts, report)
      report_children(report, facts.hanging, "has been in one method for over 5 minutes",
        "have been in one method for over 5 minutes")
    end,
  },
}

return after
