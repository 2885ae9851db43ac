-- Brings an erasure to the tasks that their owner no longer lists, after a plain delete or a loss, and to the outcomes
-- of phub.sql.
--
-- The announcement of an erasure misses a task that is moving. So a hidden actor for each type keeps the ids of the
-- erased owners, until it has examined every task of that type. One search serves all erasures since the last one.
local ask = require "phub.peer.ask"
local backoff = require "phub.internal.backoff"
local context = require "phub.app.actor.base.context"
local core = require "phub.app.core"
local existence = require "phub.hub.existence"
local gen_server = require "phub.gen_server"
local hidden = require "phub.app.actor.hidden"
local jobs = require "phub.app.actor.tasks.jobs"
local once = require "phub.app.once"
local owner = require "phub.app.actor.tasks.owner"
local records = require "phub.app.actor.state.records"
local registry = require "phub.app.actor.base.registry"
local states = require "phub.hub.states"

local HUB, OWNERS = registry.HUB, "owners" -- the group of records: child ids, by their number
local PAUSES = backoff(5000, 60000)
local ROUNDS, ROUND_MS, ASK_MS = 4, 250, 5000 -- of a search, for tasks that are just starting
local MAX_OWNERS = 20000 -- of a search

ask.handle("erase_tasks", function(_, ids, owners)
  local open = {}
  for _, id in ipairs(ids) do
    if not once.check_erasure(HUB, id, owners) then table.insert(open, id) end
  end
  return open
end)

-- A database lists its ids in their order, so only those of the tasks are read.
---@param type_name string
---@return string[]?  nil if the hub cannot tell
local function task_ids(type_name)
  local prefix, found = jobs.child_id(type_name, ""), {}
  local is_sorted = core.hub_database(HUB)
  local part = is_sorted and prefix or 0 ---@type (integer|string)?
  while part do
    local page = states.ids(HUB, part)
    if not page then return nil end
    for _, id in ipairs(page.ids) do
      if id:sub(1, #prefix) == prefix then
        table.insert(found, id)
      elseif is_sorted then
        return found
      end
    end
    part = page.next
    core.yield()
  end
  return found
end

---@param id string
---@return boolean
local function is_gone(id)
  local err = existence.await(HUB, id, core.now())
  return err ~= nil and err.code == "no_child"
end

---@param ids string[]
---@param owners table<string, true>
---@return string[]  the tasks that have to be examined again
local function examine(ids, owners)
  local open, by_node = {}, {}
  for _, id in ipairs(ids) do
    local pid = core.get_pid(HUB, id)
    if pid then
      by_node[pid.node] = by_node[pid.node] or {}
      table.insert(by_node[pid.node], id)
    elseif not is_gone(id) then
      table.insert(open, id)
    end
  end
  for node, asked in pairs(by_node) do
    local rest = ask.some({ node }, { "erase_tasks", asked, owners }, ASK_MS)[node] or asked
    table.move(rest, 1, #rest, #open + 1, open)
  end
  return open
end

---@param type_name string
---@param owners table<string, true>
---@return boolean  true if no task is left
local function search(type_name, owners)
  local open = task_ids(type_name)
  if not open then return false end
  for _ = 1, ROUNDS do
    open = examine(open, owners)
    if not open[1] then return not core.once_is_stopping(HUB) end
    core.sleep(ROUND_MS)
  end
  return false
end

---@param type_name string
---@param owners table<string, true>
---@return boolean  true if nothing is left
local function erase(type_name, owners)
  local def, sql_erasure = registry.get(type_name), owner.sql_erasure()
  local is_only_for_sql = sql_erasure and def and not owner.has_tasks(def)
  local has_reached_tasks = is_only_for_sql or search(type_name, owners)
  local has_cleared_outcomes = not sql_erasure or sql_erasure.clear(HUB, owners)
  return has_reached_tasks and has_cleared_outcomes
end

---@class phub.actor.erasures  the state
---@field count? integer  of the owners
local Erasures = {}

---@param type_name string
---@param id string  of the erased actor
function Erasures:add(type_name, id)
  if not self.count then hidden.after(PAUSES.first, "search", type_name, PAUSES.first) end
  self.count = (self.count or 0) + 1
  records.put(context.expect "delete", OWNERS, self.count, id)
end

---@param type_name string
---@param pause integer  the ms since the last search
function Erasures:search(type_name, pause)
  local instance, owners = context.expect "delete", {}
  local rest = math.max(self.count - MAX_OWNERS, 0)
  for number = rest + 1, self.count do owners[records.get(instance, OWNERS, number)] = true end
  if gen_server.step("search", function() return erase(type_name, owners) end) then self.count = rest end
  if self.count == 0 then
    instance.is_deleted = true
    return
  end
  pause = PAUSES:after(pause)
  hidden.after(pause, "search", type_name, pause)
end

hidden.declare(owner.ERASURES, Erasures, { code_digest = function() end })
