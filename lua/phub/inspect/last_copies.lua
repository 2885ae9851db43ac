-- Counts the states that would be lost with an absent node. Every member's table of claims shows that.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local existence = require "phub.hub.existence"

local last_copies = {}

local ALL_MS = 5000 -- for the answers of all nodes

---@class phub.inspect.last_copies
---@field only integer  states of which no other node has a copy
---@field with_absent integer  states whose other copy is on a node that is absent too
---@field may_have_more boolean  children wait for the node's storage, which may know of states that these counts lack

---@param hub_id string
---@param name string
---@return boolean
local function awaits_storage(hub_id, name)
  for _, missed in ipairs(existence.missed(hub_id)) do
    if missed == name then return true end
  end
  return false
end

--- What this node knows, by the ids of its hubs. False: it cannot tell, as an observer.
---@param name string  of the absent node
---@return table<string, phub.inspect.last_copies|false>
function last_copies.here(name)
  local by_hub = {}
  for _, hub in ipairs(core.hubs()) do
    local only, with_absent = core.hub_last_copies(hub, name)
    by_hub[hub.hub_id] = only ~= nil
      and { only = only, with_absent = with_absent, may_have_more = awaits_storage(hub.hub_id, name) }
  end
  return by_hub
end

-- The tables of the members differ only for moments. The highest count is the safe one.
---@param answers table<string, table<string, phub.inspect.last_copies|false>>
---@return table<string, phub.inspect.last_copies|false>
local function merge(answers)
  local by_hub = {}
  for _, answer in pairs(answers) do
    for hub_id, count in pairs(answer) do
      local known = by_hub[hub_id]
      if known and count then
        known.only = math.max(known.only, count.only)
        known.with_absent = math.max(known.with_absent, count.with_absent)
        known.may_have_more = known.may_have_more or count.may_have_more
      else
        by_hub[hub_id] = known or count
      end
    end
  end
  return by_hub
end

--- The sums for all hubs of the nodes in view.
---@param name string
---@return phub.inspect.last_copies?
---@return phub.error?  `in_view`, or no member of some hub has answered
function last_copies.all(name)
  local answers, failed = ask.all({ "last_copies_here", name }, ALL_MS)
  if answers[name] or failed[name] then return nil, core.error("in_view", name .. " is still connected") end
  local by_hub = merge(answers)
  local _, failure = next(failed)
  if failure and not next(by_hub) then return nil, failure end
  local sum = { only = 0, with_absent = 0, may_have_more = false }
  for hub_id, count in pairs(by_hub) do
    if not count then
      return nil, failure or core.error("noconnection", ("no member of hub %s is in view"):format(hub_id))
    end
    sum.only = sum.only + count.only
    sum.with_absent = sum.with_absent + count.with_absent
    sum.may_have_more = sum.may_have_more or count.may_have_more
  end
  return sum
end

return last_copies
