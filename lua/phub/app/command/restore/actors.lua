-- `phub restore --only`: brings single actors back into a running cluster. phub/app/once/repairs.lua commits each one.
local actor_ids = require "phub.app.command.base.actor_ids"
local bulk = require "phub.command.base.bulk"
local command = require "phub.command"
local core = require "phub.core"
local entries = require "phub.backup.format.entries"
local image = require "phub.app.actor.image"
local named_actors = require "phub.app.command.base.named_actors"
local out = require "phub.command.base.print"
local points = require "phub.command.base.points"
local restored = require "phub.app.actor.timers.restored"
local sorted_keys = require "phub.internal.sorted_keys"
local sources = require "phub.backup.client.source"
local stored_actors = require "phub.app.command.base.stored_actors"
local stuck = require "phub.app.operator.stuck"

---@class phub.restore.timer: phub.actor.restored_timer
---@field part string  of the image
---@field is_overdue boolean
---@field verdict string

---@class phub.restore.actor
---@field id string
---@field state string  packed
---@field parts string[]  of its image, for the records
---@field timers phub.restore.timer[]  that are sent
---@field counts table<string, integer>  of its records by role, and of "timers" and "schedules"
---@field overdue { name: string, due: number }[]
---@field exists? boolean  in the cluster

local CONCURRENCY, ANSWER_MS = 4, 5000
local PIECE_BYTES, LEAST_PIECE_BYTES = 256 << 10, 512
local GROUP_BYTES = 1 << 20
local MAX_EXAMPLES = 5
local RESTORED = { { "rows", "row" }, { "history", "history record" }, { "timers", "timer" },
  { "schedules", "schedule" } }
local LEFT_OUT = { { "journal", "unfinished method" }, { "casts", "unsent cast" }, { "tasks", "task" } }
local IS_SENT = { rows = true, summary = true, history = true, users = true }
local EXISTS = "it exists: add --replace to overwrite it"
local HAS_JOURNAL = "it has an open journal: wait for its method, or discard a suspended one with phub abandon"
local OVERDUE = "the timer %s is overdue since %s: add --overdue to fire it at once, or --skip-overdue to leave it out"
local WOULD_REVIVE = "%s of the backup may have been deleted or erased on purpose: %s\n" ..
  "give the ids of those that should return, or add --revive for all. --revive --dry-run lists them"

-- ---- Reading the backup

local function count(actor, what) actor.counts[what] = (actor.counts[what] or 0) + 1 end

local function add_timer(given, actor, key, value)
  local name, record = stored_actors.timer_of(key, value)
  if not name or not record then return end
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

---@param given table
---@param child phub.backup.child
---@return phub.restore.actor
local function new_actor(given, child)
  local actor = { id = child.id, state = child.state, parts = {}, timers = {}, counts = {}, overdue = {} }
  for key, value in pairs(child.records) do add_record(given, actor, key, value) end
  return actor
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

---@param given table
---@param actor phub.restore.actor
---@return string? obstacles  one on each line
local function object_to_overdue(given, actor)
  if given.overdue or given["skip-overdue"] or given.timers == "skip" then return nil end
  local lines = {}
  for i, timer in ipairs(actor.overdue) do lines[i] = OVERDUE:format(timer.name, stuck.time_text(timer.due)) end
  return lines[1] and table.concat(lines, "\n")
end

--- The missing actors that only their type has selected. Nothing shows which of them were deleted on purpose.
---@class phub.restore.unconfirmed
---@field count integer
---@field examples string[]

---@class phub.restore.plan
---@field wanted phub.command.named_actors
---@field actors phub.restore.actor[]  only these stay in memory
---@field is_found table<string, true>  the wanted ids and types that the backup has
---@field is_declared table<string, true>  types
---@field kept table<string, integer>  by type, the actors that exist and are not named by their ids
---@field unconfirmed table<string, phub.restore.unconfirmed>  by type
---@field has_obstacle? boolean

---@param plan phub.restore.plan
---@param subject string
---@param lines string
local function object(plan, subject, lines)
  for line in lines:gmatch "[^\n]+" do out.complain(("%s: %s"):format(subject, line)) end
  plan.has_obstacle = true
end

---@param plan phub.restore.plan
---@param type_name string
---@param id string
local function note_unconfirmed(plan, type_name, id)
  local unconfirmed = plan.unconfirmed[type_name] or { count = 0, examples = {} }
  plan.unconfirmed[type_name] = unconfirmed
  unconfirmed.count = unconfirmed.count + 1
  if unconfirmed.count <= MAX_EXAMPLES then table.insert(unconfirmed.examples, id) end
end

---@param plan phub.restore.plan
local function object_to_unconfirmed(plan)
  for _, type_name in ipairs(sorted_keys(plan.unconfirmed)) do
    local unconfirmed = plan.unconfirmed[type_name]
    table.sort(unconfirmed.examples)
    if unconfirmed.count > MAX_EXAMPLES then table.insert(unconfirmed.examples, "...") end
    local examples = out.plain(table.concat(unconfirmed.examples, " "))
    object(plan, type_name, WOULD_REVIVE:format(bulk.counted(unconfirmed.count, "missing actor"), examples))
  end
end

---@param given table
---@param plan phub.restore.plan
---@param child phub.backup.child
---@param ms number
---@return string? obstacles
---@return boolean? is_hopeless  further actors would fail in the same way
local function consider(given, plan, child, ms)
  local type_name, is_named = assert(actor_ids.type_of(child.id)), plan.wanted.has_id[child.id]
  plan.is_found[type_name] = true
  plan.is_found[child.id] = is_named
  local facts, err = bulk.persist(given, ms, function(node)
    if not plan.is_declared[type_name] then
      local version, problem = node:ask { "actor_version", type_name }
      if not version then return nil, problem end
      plan.is_declared[type_name] = true
    end
    return node:ask({ "repair_actor", "inspect", child.id, ms }, ms + ANSWER_MS)
  end)
  if err then return tostring(err), not is_named or bulk.is_cluster_down(err) end
  if not is_named and (facts.exists or facts.has_journal) then
    plan.kept[type_name] = (plan.kept[type_name] or 0) + 1
    return nil
  end
  if not (is_named or given.revive) then return note_unconfirmed(plan, type_name, child.id) end
  if facts.exists and not given.replace then return EXISTS end
  if facts.has_journal then return HAS_JOURNAL end
  local actor = new_actor(given, child)
  actor.exists = facts.exists == true
  table.insert(plan.actors, actor)
  table.sort(actor.overdue, function(a, b) return a.due < b.due end)
  local overdue, changed = object_to_overdue(given, actor), compare_timers(given, actor, ms)
  return overdue and changed and overdue .. "\n" .. changed or overdue or changed, bulk.is_disconnected()
end

--- The next actors that fit into a bounded amount of memory, and at least one unless there is none.
---@param next_actor fun(): phub.backup.child?
---@return phub.backup.child[]
local function take_group(next_actor)
  local group, bytes = {}, 0
  for child in next_actor do
    table.insert(group, child)
    bytes = bytes + #child.spec + #child.state
    for key, value in pairs(child.records) do bytes = bytes + #key + #value end
    if bytes >= GROUP_BYTES then break end
  end
  return group
end

---@param word string  an id or a type that the backup lacks
---@return string
local function hint_for(word)
  if word:find "%*$" then return ". There are no patterns: give the type alone for its missing actors" end
  local is_path = core.file_owner(word) ~= nil
  return is_path and ". For a list of that name, write ./" .. word or ""
end

--- Prints each obstacle. Raises if a temporary file fails.
---@param given table
---@param wanted phub.command.named_actors
---@param source phub.backup.sorted
---@param ms number
---@return phub.restore.plan
local function make_plan(given, wanted, source, ms)
  local plan = { wanted = wanted, actors = {}, is_found = {}, is_declared = {}, kept = {}, unconfirmed = {} }
  local next_actor, report = stored_actors.each(source), bulk.progress()
  local checked, is_stopped = 0, false
  repeat
    local group = take_group(next_actor)
    bulk.each(nil, group, bulk.CONCURRENCY, function(child)
      local obstacles, is_hopeless = consider(given, plan, child, ms)
      checked = checked + 1
      report("checking: %d", checked)
      if obstacles then object(plan, child.id, obstacles) end
      if obstacles and is_hopeless then is_stopped = true end
      return is_stopped
    end)
    if is_stopped then return plan end
  until not group[1]
  for _, id in ipairs(wanted.ids) do
    if not plan.is_found[id] then object(plan, id, "the backup has no such actor" .. hint_for(id)) end
  end
  for _, type_name in ipairs(sorted_keys(wanted.types)) do
    if not plan.is_found[type_name] then
      object(plan, type_name, "the backup has no such actor or type" .. hint_for(type_name))
    end
  end
  object_to_unconfirmed(plan)
  table.sort(plan.actors, function(a, b) return a.id < b.id end)
  return plan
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
  for _, timer in ipairs(given.overdue and {} or actor.overdue) do
    local since = stuck.time_text(timer.due)
    bulk.note(("  the timer %s is overdue since %s, and is left out"):format(timer.name, since))
  end
  for _, timer in ipairs(actor.timers) do
    local fate = fate_of(given, actor, timer)
    if fate then bulk.note(("  the timer %s %s"):format(timer.name, fate)) end
  end
end

---@param given table
---@param plan phub.restore.plan
local function describe_plan(given, plan)
  for _, actor in ipairs(plan.actors) do describe(given, actor) end
  for _, type_name in ipairs(sorted_keys(plan.kept)) do
    bulk.note(("%s: leaving alone %s. Only an id or a list overwrites one"):format(type_name,
      bulk.counted(plan.kept[type_name], "existing actor")))
  end
  if not plan.actors[1] then return bulk.note "No actor of the backup is missing, so nothing was changed." end
  if given.revive and next(plan.wanted.types) then
    bulk.note "The missing actors of a type include those that were deleted or erased on purpose."
  end
  bulk.note "Journals, unsent casts and tasks are never restored, because they may have had their effects since."
  bulk.note("Note that " .. sources.REPEATS .. ".")
end

---@param given table
---@param actor phub.restore.actor
local function show_result(given, actor)
  if given.json then
    out.json { id = actor.id, replaced = actor.exists, overdue = actor.overdue, dry_run = given["dry-run"] }
  else
    out.line(out.plain(actor.id .. (given["dry-run"] and " would be restored" or " is restored")))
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
    else
      show_result(given, actor)
    end
    out.flush()
  end)
  return code
end

---@param problem? string
---@return integer  the exit code
local function refuse(problem)
  if problem then out.complain(problem) end
  out.complain "nothing was changed"
  return command.NO
end

---@param given table
---@param request phub.backup.request
---@param wanted phub.command.named_actors
---@return integer  the exit code
local function run(given, request, wanted)
  local ms = assert(bulk.timeout_of(given))
  local node, problem = require "phub.command.base.link".open(given.at)
  if not node then return command.failed(core.error("noconnection", problem)) end
  local err = bulk.keep_to_cluster(given, node)
  if err then return command.failed(err) end
  local source <close>, failure = stored_actors.open(given[1], request, function(id, type_name)
    return wanted.has_id[id] or wanted.types[type_name]
  end)
  if not source then return refuse(failure) end
  local ok, plan = pcall(make_plan, given, wanted, source, ms)
  if not ok then return refuse(tostring(plan)) end
  if plan.has_obstacle then return refuse() end
  describe_plan(given, plan)
  if given["dry-run"] or not plan.actors[1] then
    for _, actor in ipairs(plan.actors) do show_result(given, actor) end
    return command.DONE
  end
  local question = ("Restore %s to %s, %s?"):format(bulk.counted(#plan.actors, "actor"), source.label, source.distance)
  if not bulk.confirm(given, question) then return command.NO end
  return restore_all(given, plan.actors, ms)
end

---@param given table
---@return integer  the exit code
return function(given)
  local request = points.request(given)
  local wanted, problem = named_actors.read(given.only, { skips = "created", will_ask = not given.yes })
  if not wanted then return refuse("--only " .. problem) end
  local created = wanted.skipped
  if created > 0 then bulk.note(("leaving alone %s listed as created"):format(bulk.counted(created, "actor"))) end
  if not wanted.ids[1] and not next(wanted.types) then return refuse "--only: the list has no actor to restore" end
  return require "phub".run(function() return run(given, request, wanted) end)
end
