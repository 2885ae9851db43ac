-- The problems of outboxes that fill, for problem_kinds.lua.
local stuck = require "phub.app.operator.stuck"

local backlogs = {}

local NAMED_CHILDREN = 10
local ADVICE = "`phub why ID` names the longest queues. See why their targets are slow or stuck, or spread the " ..
  "casts over more targets."

---@param is_full boolean
---@param state string  of such an outbox
---@return fun(facts: phub.problem.facts, report: fun(finding: phub.problem.finding))
local function finder(is_full, state)
  return function(facts, report)
    local count = 0
    for _, child in ipairs(facts.backlogged) do
      local backlog = assert(child.backlog)
      if backlog.is_full == is_full then
        count = count + 1
        local text = ("the outbox of %s is %s: it has %d casts, including %s")
          :format(child.id, state, backlog.casts, stuck.queue_text(backlog.longest))
        if count <= NAMED_CHILDREN then report { text = text, child = child.id } end
      end
    end
    local rest = count - NAMED_CHILDREN
    if rest > 0 then report { text = ("further outboxes that are %s: %d"):format(state, rest), count = rest } end
  end
end

---@type phub.problem.kind
backlogs.full_outbox = {
  name = "full_outbox", severity = "critical", allows_stop = true, advice = ADVICE, find = finder(true, "full"),
}

---@type phub.problem.kind
backlogs.long_outbox = {
  name = "long_outbox", severity = "warning", allows_stop = true, advice = ADVICE, find = finder(false, "half full"),
}

return backlogs
