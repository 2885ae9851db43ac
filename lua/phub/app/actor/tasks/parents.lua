-- Fetches the answers of actor.changed for maps and calls that 0.5.0 has begun, since these carry none.
--
-- The parent of a method is the task or item that has called it, that of an item is its map, and that of a map is its
-- task. A parent waits for its child, so its replay stops with the answers that it would have sent.
local ask = require "phub.peer.ask"
local backoff = require "phub.internal.backoff"
local core = require "phub.app.core"
local jobs = require "phub.app.actor.tasks.jobs"
local once = require "phub.app.once"
local registry = require "phub.app.actor.base.registry"

local parents = {}

local ASK_MS, WARN_MS = 5000, 30000
local PAUSES = backoff(10, 2000)
local WAITS = "hub %s: child %s waits for the markers of %s, which has not been replayed: see phub why"
local LOST = { tasks = {}, are_lost = true }

local fetched = setmetatable({}, { __mode = "k" }) ---@type table<phub.once.run, phub.actor.answers[]>

-- ---- On the parent's node

---@param child phub.once.instance
---@return phub.actor.answers?  nil: ask again
local function answers_of(child)
  if child.phase == "starting" then return nil end
  local data, run = child.state.data, child.run
  if child.ended or not data then return LOST end
  if data.from then -- a map
    local receipt = child.receipts[data.from.call]
    return receipt and { tasks = {}, parent = assert(receipt.sender).id } or LOST
  end
  if data.outcome then return { tasks = {}, parent = data.job.map, are_lost = true } end
  local has_caught_up = run and run.is_task and (run.waits_for or run.is_idle or run.phase == "stepping")
  return has_caught_up and child.state.answers or nil
end

ask.handle("task_answers", function(_, id)
  local pid = once.pid_of(registry.HUB, id)
  local child = pid and once.instance_of(pid)
  return child and answers_of(child)
end)

-- ---- In the method or item

--- The child id of the task or item that has sent the running method's message to its owner.
---@param def phub.actor.definition
---@return string?
function parents.of_method(def)
  local input = once.run().message
  local sender = input.sender and input.sender.id
  local is_from_task = input.origin and input.origin.kind == "task" or sender and sender:find "^_task%."
  local task = is_from_task and input.body and core.once_unpack(input.body).task
  if not task then return nil end
  return sender or jobs.child_id(def.name, task) -- a call from a step has no sender
end

---@param id string
---@return phub.actor.answers?
local function ask_once(id)
  local _, err = core.child_await(registry.HUB, id, ASK_MS)
  if err and err.code == "no_child" then return LOST end
  local pid = core.get_pid(registry.HUB, id)
  if not pid then return nil end
  local replies = ask.some({ pid.node }, { "task_answers", id }, ASK_MS)
  return replies[pid.node]
end

---@param id string
---@return phub.actor.answers
local function await(id)
  local pause, warn_at = PAUSES.first, core.now() + WARN_MS
  while true do
    local result = once.perform_read(function() return { answers = ask_once(id) } end, math.huge) --[[@as table]]
    if result.answers then return result.answers end
    if core.now() >= warn_at then
      core.log("warn", WAITS:format(registry.HUB, select(2, core.once_child()), id))
      warn_at = math.huge
    end
    core.sleep(pause)
    pause = PAUSES:after(pause)
  end
end

--- The answers of the run's parent and of those above it, the nearest first. The first call of a run waits for them.
---@param id string?
---@return phub.actor.answers[]
function parents.fetch(id)
  local run, list = once.run(), {}
  if fetched[run] then return fetched[run] end
  if run.rehearses or once.is_dry() then return list end
  if not coroutine.isyieldable() then return { LOST } end
  while id do
    table.insert(list, await(id))
    id = list[#list].parent
  end
  fetched[run] = list
  return list
end

return parents
