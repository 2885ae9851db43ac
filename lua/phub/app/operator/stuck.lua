-- The exactly_once children that need an operator: those with a suspended callback, a failing cast or a long outbox.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local in_use = require "phub.app.in_use"
local rows = require "phub.hub.rows"
local timestamp = require "phub.internal.timestamp"

local stuck = {}

local ASK_MS, POLL_MS = 5000, 50
local YEAR_10000_MS = 253402300800000

-- A node that has never run such a child does not load the modules.
local function once() return in_use.once end

---@return phub.once.stuck[]  of this node, sorted
function stuck.children() return once() and once().stuck() or {} end

---@param pid phub.pid  of this node
---@return phub.once.status?
function stuck.status(pid) return once() and once().status(pid) or nil end

--- The same for a child that this node is stopping.
---@param hub string
---@param id string
---@return phub.once.status?
function stuck.status_of_stopping(hub, id)
  local pid = once() and once().pid_of(hub, id)
  return pid and stuck.status(pid) or nil
end

---@return { hub: string, id: string, ms: number }[]  the callbacks that are running on this node, the oldest first
function stuck.running() return once() and once().running() or {} end

--- The numbers of suspended children and of failing casts on this node.
---@return integer, integer
function stuck.count()
  local suspended, casts = 0, 0
  for _, child in ipairs(stuck.children()) do
    suspended, casts = suspended + (child.suspended and 1 or 0), casts + child.failing_casts
  end
  return suspended, casts
end

-- The node that runs the child, or that waits for its callback in order to stop it.
local function node_of(hub, id)
  local pid = core.get_pid(hub, id)
  if pid then return pid.node end
  local node, state = core.child_holder(hub, id, 1)
  return state == "stopping" and node or nil
end

--- True if the process finishes the work of a child whose spec no longer has exactly_once.
---@param pid phub.pid  of this node
---@return boolean
function stuck.has_lost_field(pid) return once() and once().has_lost_field(pid) or false end

local function runs_exactly_once(hub, id, spec)
  if spec.exactly_once then return true end
  local pid = spec.durable and core.get_pid(hub, id)
  return pid and ask.some({ pid.node }, { "has_lost_field_here", pid }, ASK_MS)[pid.node]
end

--- Discards a child's suspended callback, or else its oldest failing cast, or else a callback that does not return. Waits
--- if the child is between two instances.
---@param hub string
---@param id string
---@param cause? string  the key of a cause: only a callback that is suspended with it is discarded
---@param run? string  only the callback or cast with this id is discarded
---@return phub.once.status?  what was discarded
---@return phub.error?  `not_found`: the child is not stuck
function stuck.abandon(hub, id, cause, run)
  local question = { "once", cause and "abandon_cause" or "abandon", hub, id, cause }
  if run then question = { "abandon_run_here", hub, id, run } end
  local deadline = core.now() + ASK_MS
  repeat
    local spec, _, _, waiting = core.child_lookup(hub, id, { with_metadata = true })
    local row, problem
    if not spec then row, problem = rows.find(hub, id) end
    if not spec and not row then return nil, problem or core.error("no_child", "there is no child " .. id) end
    if not spec or waiting == "asleep" or not runs_exactly_once(hub, id, spec) then
      return nil, core.error("not_found", ("child %s has neither a suspended callback nor a failing cast"):format(id))
    end
    local node = node_of(hub, id)
    if node then
      local answers, errors = ask.some({ node }, question, ASK_MS)
      local err = errors[node]
      if not err or err.code ~= "again" then return answers[node], err end
    end
    core.sleep(POLL_MS)
  until core.now() > deadline
  return nil, core.error("timeout", ("child %s does not run: see phub why"):format(id))
end

---@param cast phub.once.failing_cast
---@return string
function stuck.cast_text(cast)
  return ("cast to %s of hub %s with %s, which has failed %d times: %s")
    :format(cast.child, cast.hub, cast.message, cast.attempts, cast.error)
end

---@param ms number  since 1970
---@return string
function stuck.time_text(ms)
  if ms >= YEAR_10000_MS then return "further notice" end
  return timestamp.in_zone(ms)
end

---@param queue phub.once.queue_summary
---@return string
function stuck.queue_text(queue)
  local size = queue.bytes >= 1 << 20 and (" with %d MiB"):format(queue.bytes >> 20) or ""
  return ("%d%s to %s"):format(queue.casts, size, queue.child)
end

local function outbox_text(status)
  local queues = {}
  for rank, queue in ipairs(status.queues or {}) do queues[rank] = stuck.queue_text(queue) end
  local text = ("has %d in its outbox"):format(status.outbox)
  return queues[1] and ("%s (%s)"):format(text, table.concat(queues, ", ")) or text
end

---@param run phub.once.timeline  that has a due time
---@return string
local function pause_text(run)
  local wait, time = run.wait, stuck.time_text(run.due)
  if not wait then return "sleeps until " .. time end
  local text = ("waits for %s until %s"):format(wait.text, time)
  return wait.problem and ("%s, and cannot read its owner: %s"):format(text, wait.problem) or text
end

--- What `phub why` adds about an instance.
---@param status phub.once.status
---@return string[]
function stuck.texts(status)
  local texts, suspended, call = {}, status.suspended, status.waits_for
  if status.ended then texts[1] = "has ended, and stays only for its outbox, receipts and keys" end
  local run = status.run
  if run and run.task then texts[#texts + 1] = "belongs to " .. run.task.owner end
  if run and run.due and not suspended then texts[#texts + 1] = pause_text(run) end
  if suspended then
    texts[#texts + 1] = ("is suspended after %d attempts: %s; its journal is: %s")
      :format(suspended.attempts, suspended.error, table.concat(suspended.journal, "; "))
  end
  if call then texts[#texts + 1] = ("waits for the reply of child %s of hub %s"):format(call.child, call.hub) end
  if status.outbox then texts[#texts + 1] = outbox_text(status) end
  for _, cast in ipairs(status.failing_casts or {}) do texts[#texts + 1] = "retries a " .. stuck.cast_text(cast) end
  if suspended or status.failing_casts then texts[#texts + 1] = "deploy a fix, or give up with phub abandon" end
  return texts
end

return stuck
