-- `phub restore --only`: brings single actors back into a running cluster. phub/once/repairs.lua commits each one.
local bulk = require "phub.command.bulk"
local command = require "phub.command"
local core = require "phub.core"
local entries = require "phub.command.check.entries"
local image = require "phub.actor.image"
local out = require "phub.command.print"
local registry = require "phub.actor.base.registry"
local stuck = require "phub.inspect.stuck"
local users = require "phub.actor.presence.users"

---@class phub.restore.actor
---@field id string
---@field state? string  packed
---@field parts string[]  of its image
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
  local due = image.single_due(record)
  if due and due <= core.wall() then
    table.insert(actor.overdue, { name = name, due = due })
    if not given.overdue then return end
  end
  count(actor, due and "timers" or "schedules")
  table.insert(actor.parts, image.part(given.overdue and image.TIMER_EVEN_IF_OVERDUE or image.TIMER, name, value))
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
---@return phub.backup.description
local function read(given)
  local actors, by_id = {}, {}
  for _, id in ipairs(given.only) do
    if not by_id[id] then
      by_id[id] = { id = id, parts = {}, counts = {}, overdue = {} }
      table.insert(actors, by_id[id])
    end
  end
  local backup = entries.each(given[1], function(kind, id, a, b)
    local actor = by_id[id]
    if actor and kind == entries.STATE then actor.state = a end
    if actor and kind == entries.RECORD then add_record(given, actor, a, b) end
  end, require "phub.command.backup_session".progress("reading " .. given[1]))
  if backup.hub ~= registry.HUB then error(("--only restores actors, and this is hub %s"):format(backup.hub), 0) end
  return actors, backup
end

-- ---- The plan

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
  return facts.has_journal and HAS_JOURNAL or nil
end

local function listed(actor, nouns, parts)
  for _, noun in ipairs(nouns) do
    if actor.counts[noun[1]] then table.insert(parts, bulk.counted(actor.counts[noun[1]], noun[2])) end
  end
  return table.concat(parts, ", ")
end

local function describe(given, actor)
  bulk.note(("%s: %s"):format(actor.id, listed(actor, RESTORED, { "its state" })))
  if actor.exists then bulk.note "  replaces the present state, rows, history and timers, and cancels the tasks" end
  local left_out = listed(actor, LEFT_OUT, {})
  if left_out ~= "" then bulk.note("  left out: " .. left_out) end
  table.sort(actor.overdue, function(a, b) return a.due < b.due end)
  local fate = given.overdue and "fires at once" or "is left out without --overdue"
  for _, timer in ipairs(actor.overdue) do
    bulk.note(("  the timer %s is overdue since %s, and %s"):format(timer.name, stuck.time_text(timer.due), fate))
  end
end

-- ---- Restoring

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

---@return string? problem
---@return phub.error?
local function restore(given, actor, ms)
  local bytes = image.part(image.STATE, "", actor.state) .. table.concat(actor.parts)
  local request = { op = "restore", mark = random(), replaces = actor.exists }
  local is_in_doubt = false
  local result, err = bulk.persist(given, ms, function(node)
    return upload(function(fields)
      is_in_doubt = is_in_doubt or fields == request
      return node:ask({ "repair_actor", "restore", actor.id, fields, ms }, ms + ANSWER_MS)
    end, bytes, request)
  end)
  if not err then return result ~= "done" and "it was created meanwhile, and is unchanged" or nil end
  local may_be_restored = is_in_doubt and err.code ~= "bad_state"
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
    out.complain(("%s: %s"):format(actor.id, obstacle))
    has_obstacle = true
    return bulk.is_disconnected()
  end)
  return has_obstacle
end

---@param given table
---@return integer  the exit code
return function(given)
  local ms = assert(bulk.timeout_of(given))
  local node, problem = require "phub.command.link".open(given.at)
  if not node then return command.failed(core.error("noconnection", problem)) end
  local err = bulk.keep_to_cluster(given, node)
  if err then return command.failed(err) end
  local ok, actors, backup = pcall(read, given)
  if not ok then out.complain(tostring(actors)) end
  if not ok or find_obstacles(given, actors, ms) then
    out.complain "nothing was changed"
    return command.NO
  end
  for _, actor in ipairs(actors) do describe(given, actor) end
  bulk.note "Journals, unsent casts and tasks are never restored, because they may have had their effects since."
  local question = ("Restore %s to %s?"):format(bulk.counted(#actors, "actor"), stuck.time_text(backup.time * 1000))
  if not bulk.confirm(given, question) then return command.NO end
  return restore_all(given, actors, ms)
end
