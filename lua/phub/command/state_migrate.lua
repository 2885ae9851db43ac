-- `phub state migrate TYPE`: restarts each actor with an older state, which then migrates that state and saves it.
local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.print"
local pages = require "phub.command.pages"
local query = require "phub.find.query"
local registry = require "phub.actor.base.registry"
local task = require "phub.find.task"

local AT_ONCE = 32
local ANSWER_MS = 5000 -- for the node's answer, after its own timeout
local COMMIT_MS = 2000 -- for the saves of the last restarts

--- Returns how many of the actors have restarted, and reports the others.
---@param session phub.command.state.session
---@param rows phub.find.row[]
---@return integer
local function restart(session, rows)
  local count, workers = 0, {}
  local function work(first)
    for i = first, #rows, AT_ONCE do
      local id = session.given[2] .. ":" .. rows[i].name
      local _, err = session.node:ask({ "restart", id, session.ms, registry.HUB }, session.ms + ANSWER_MS)
      if not err then count = count + 1 end
      if err and err.code ~= "no_child" then out.complain(("%s: %s"):format(id, tostring(err))) end
    end
  end
  for i = 1, AT_ONCE do workers[i] = task.spawn(work, i) end
  assert(require "phub.future".all(workers))
  return count
end

---@param session phub.command.state.session
---@return integer?
return function(session)
  local node, type_name, count = session.node, session.given[2], 0
  local version, err = node:ask { "actor_version", type_name }
  local function each_older(most, each)
    local plan = assert(query.plan(type_name, { select = {} }))
    plan.below_version = version
    return select(2, pages.read(node, plan, most, session.ms, each))
  end
  local function verify()
    local older
    local problem = each_older(1, function(rows) older = rows[1] end)
    return nil, problem or older and core.error("not_migrated", ("%s:%s still has an older state: see phub why, and " ..
      "check that all nodes run the new code"):format(type_name, older.name))
  end
  err = err or each_older(math.huge, function(rows) count = count + restart(session, rows) end) or
    select(2, task.retry(core.now() + COMMIT_MS, verify))
  if err then return command.failed(err) end
  if session.given.json then return out.json { type = type_name, version = version, migrated = count } end
  out.line(("migrated %d; no state of %s is older than version %d"):format(count, type_name, version))
end
