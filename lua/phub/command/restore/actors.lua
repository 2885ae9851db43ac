-- `phub restore --only`: brings single actors back into a running cluster. phub/once/repairs.lua commits each one.
local bulk = require "phub.command.base.bulk"
local command = require "phub.command"
local core = require "phub.core"
local entries = require "phub.backup.format.entries"
local image = require "phub.actor.image"
local out = require "phub.command.base.print"
local registry = require "phub.actor.base.registry"
local restored = require "phub.actor.timers.restored"
local sources = require "phub.backup.client.source"
local stuck = require "phub.inspect.stuck"
local users = require "phub.actor.presence.users"

---@class phub.restore.timer: phub.actor.restored_timer
---@field part string  of the image
---@field is_overdue boolean
---@field verdict string

---@class phub.restore.actor
---@field id string
---@field state? string  packed
---@field parts string[]  of its image, for the records
---@field timers phub.restore.timer[]  that are sent
---@field counts table<string, integer>  of its records by role, and of "timers" and "schedules"
---@field overdue { name: string, due: number }[]
---@field exists? boolean  in the cluster

local CONCURRENCY, ANSWER_MS = 4, 5000
local PIECE_BYTES, LEAST_PIECE_BYTES = 256 << 10, 512
local RESTORED = { { "rows", "row" }, { "history", "history record" }, { "timers", "timer" },
  { "schedules", "schedule" } }
local LEFT_OUT = { { "journal", "unfinished method" }, { "casts", "unsent cast" }, { "tasks", "task" } }
local IS_SENT = { rows = true, summary = true, history = true, users = true }
local EXISTS = "it exists: add --replace to overwrite it"
local HAS_JOURNAL = "it has an open journal: wait for its method, or discard a suspended one with phub abandon"

-- ---- Reading the backup

local function count(actor, what) actor.counts[what] = (actor.counts[what] or 0) + 1 end

local function add_timer(given, actor, key, value)
  local name, record = entries.timer_of(key, value)
  if not name or not record or users.is_timer(name) then return end
  local timer = restored.timer_of(name, record) --[[@as phub.restore.timer]]
  timer.is_overdue = restored.is_overdue(timer)
  if timer.is_overdue then
    table.insert(actor.overdue, { name = name, due = timer.due })
    if not given.overdue then return end
  end
  timer.part = image.part(given.overdue and image.TIMER_EVEN_IF_OVERDUE or image.TIMER, name, value)
  timer.verdict = restored.ACCEPTED
  table.insert(actor.timers, timer)
end

local function add_record(given, actor, key, value)
  if not entries.is_once_record(key) then return add_timer(given, actor, key, value) end
  local name = core.once_unpack(key)
  local role = image.role_of(name)
  if role then count(actor, role) end
  if IS_SENT[role] then table.insert(actor.parts, image.part(image.RECORD, name, value)) end
end

-- Checks the whole file, and keeps only the wanted actors in memory. Raises if the file is damaged.
---@return phub.restore.actor[]
---@return string  the time of the backup
local function read(given)
  local actors, by_id = {}, {}
  for _, id in ipairs(given.only) do
    if not by_id[id] then
      by_id[id] = { id = id, parts = {}, timers = {}, counts = {}, overdue = {} }
      table.insert(actors, by_id[id])
    end
  end
  local backup <close>, problem = sources.read(given[1], given, by_id)
  if not backup then error(problem, 0) end
  if backup.hub ~= registry.HUB then error(("--only restores actors, and this is hub %s"):format(backup.hub), 0) end
  for batch in backup:batches() do
    entries.visit_complete(batch, function(kind, id, a, b)
      if kind == entries.STATE then by_id[id].state = a end
      if kind == entries.RECORD then add_record(given, by_id[id], a, b) end
    end)
  end
  return actors, backup.label
end

-- ---- Sending an image

local function random() return ((">i8"):unpack(core.random_bytes(8))) end

local function upload(send, bytes, request)
  local at, size = 1, PIECE_BYTES
  request.upload = random()
  request.pieces = 0
  while at <= #bytes do
    local _, err = send { op = "stage", upload = request.upload, piece = bytes:sub(at, at + size - 1) }
    if not err then
      at = at + size
      request.pieces = request.pieces + 1
    elseif err.code == "too_large" and size > LEAST_PIECE_BYTES then
      size = size // 2
    else
      return nil, err
    end
  end
  return send(request)
end

---@return string? result
---@return phub.error?
---@return boolean was_sent  the request has followed the image
local function submit(given, actor, request, records, ms)
  local parts = { image.part(image.STATE, "", actor.state), records }
  for _, timer in ipairs(actor.timers) do table.insert(parts, timer.part) end
  local bytes, was_sent = table.concat(parts), false
  request.replaces = actor.exists
  request.timers = given.timers
  local result, err = bulk.persist(given, ms, function(node)
    return upload(function(fields)
      was_sent = was_sent or fields == request
      return node:ask({ "repair_actor", "restore", actor.id, fields, ms }, ms + ANSWER_MS)
    end, bytes, request)
  end)
  return result, err, was_sent
end

-- ---- The plan

-- The commit compares the timers again.
---@return string? obstacles  one on each line
local function compare_timers(given, actor, ms)
  if not actor.timers[1] then return nil end
  table.sort(actor.timers, function(a, b) return a.due < b.due end)
  local verdicts, err = submit(given, actor, { op = "compare" }, "", ms)
  if not verdicts then return tostring(err) end
  local objections = {}
  for i, timer in ipairs(actor.timers) do
    timer.verdict = verdicts:sub(i, i)
    objections[#objections + 1] = restored.objection(timer.name, timer.verdict, given.timers)
  end
  return objections[1] and table.concat(objections, "\n")
end

local function obstacle_of(given, actor, ms)
  local is_in_backup = actor.state and select(2, core.state_value(actor.state)) ~= nil
  if not is_in_backup then return "the backup has no such actor" end
  local facts, err = bulk.persist(given, ms, function(node)
    local version, problem = node:ask { "actor_version", actor.id:match "^[^:]*" }
    if not version then return nil, problem end
    return node:ask({ "repair_actor", "inspect", actor.id, ms }, ms + ANSWER_MS)
  end)
  if not facts then return tostring(err) end
  actor.exists = facts.exists == true
  if actor.exists and not given.replace then return EXISTS end
  if facts.has_journal then return HAS_JOURNAL end
  return compare_timers(given, actor, ms)
end

local function listed(actor, nouns, parts)
  for _, noun in ipairs(nouns) do
    if actor.counts[noun[1]] then table.insert(parts, bulk.counted(actor.counts[noun[1]], noun[2])) end
  end
  return table.concat(parts, ", ")
end

local function is_skipped(given, timer) return given.timers == "skip" and timer.verdict ~= restored.ACCEPTED end

-- Returns nil for a timer that the actor has anyway.
local function fate_of(given, actor, timer)
  if is_skipped(given, timer) then
    return timer.verdict == restored.CHANGED and "stays as it is now" or "is left out"
  end
  if timer.is_overdue then return ("is overdue since %s, and fires at once"):format(stuck.time_text(timer.due)) end
  if actor.exists and timer.verdict == restored.ACCEPTED then return nil end
  return restored.schedule_of(timer) and "resumes its schedule" or "is set again"
end

local function describe(given, actor)
  for _, timer in ipairs(actor.timers) do
    if not is_skipped(given, timer) then count(actor, restored.schedule_of(timer) and "schedules" or "timers") end
  end
  bulk.note(("%s: %s"):format(actor.id, listed(actor, RESTORED, { "its state" })))
  if actor.exists then bulk.note "  replaces the present state, rows, history and timers, and cancels the tasks" end
  local left_out = listed(actor, LEFT_OUT, {})
  if left_out ~= "" then bulk.note("  left out: " .. left_out) end
  table.sort(actor.overdue, function(a, b) return a.due < b.due end)
  for _, timer in ipairs(given.overdue and {} or actor.overdue) do
    local since = stuck.time_text(timer.due)
    bulk.note(("  the timer %s is overdue since %s, and is left out without --overdue"):format(timer.name, since))
  end
  for _, timer in ipairs(actor.timers) do
    local fate = fate_of(given, actor, timer)
    if fate then bulk.note(("  the timer %s %s"):format(timer.name, fate)) end
  end
end

-- ---- Restoring

---@return string? problem
---@return phub.error?
local function restore(given, actor, ms)
  local request = { op = "restore", mark = random() }
  local result, err, was_sent = submit(given, actor, request, table.concat(actor.parts), ms)
  if not err then return result ~= "done" and "it was created meanwhile, and is unchanged" or nil end
  local may_be_restored = was_sent and err.code ~= "bad_state"
  return tostring(err) .. (may_be_restored and "; it may have been restored" or "; it is unchanged"), err
end

local function restore_all(given, actors, ms)
  local code, is_cluster_down = command.DONE, false
  bulk.each("restoring", actors, CONCURRENCY, function(actor)
    local problem, err = "it was not tried", nil ---@type string?, phub.error?
    if not is_cluster_down then problem, err = restore(given, actor, ms) end
    if err and bulk.is_cluster_down(err) then is_cluster_down = true end
    if problem then
      out.complain(("%s: %s"):format(actor.id, problem))
      code = command.NO
    elseif given.json then
      out.json { id = actor.id, replaced = actor.exists, overdue = actor.overdue }
    else
      out.line(out.plain(actor.id .. " is restored"))
    end
    out.flush()
  end)
  return code
end

local function find_obstacles(given, actors, ms)
  local has_obstacle = false
  bulk.each("checking", actors, bulk.CONCURRENCY, function(actor)
    local obstacle = obstacle_of(given, actor, ms)
    if not obstacle then return false end
    for line in obstacle:gmatch "[^\n]+" do out.complain(("%s: %s"):format(actor.id, line)) end
    has_obstacle = true
    return bulk.is_disconnected()
  end)
  return has_obstacle
end

---@param given table
---@return integer  the exit code
return function(given)
  local ms = assert(bulk.timeout_of(given))
  local node, problem = require "phub.command.base.link".open(given.at)
  if not node then return command.failed(core.error("noconnection", problem)) end
  local err = bulk.keep_to_cluster(given, node)
  if err then return command.failed(err) end
  local ok, actors, time = pcall(read, given)
  if not ok then out.complain(tostring(actors)) end
  if not ok or find_obstacles(given, actors, ms) then
    out.complain "nothing was changed"
    return command.NO
  end
  for _, actor in ipairs(actors) do describe(given, actor) end
  bulk.note "Journals, unsent casts and tasks are never restored, because they may have had their effects since."
  bulk.note("Note that " .. sources.REPEATS .. ".")
  local question = ("Restore %s to %s?"):format(bulk.counted(#actors, "actor"), time)
  if not bulk.confirm(given, question) then return command.NO end
  return restore_all(given, actors, ms)
end
