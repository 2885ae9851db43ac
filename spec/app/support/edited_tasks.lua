-- Generates tasks and edits of them, for tests of deploys. A task is a list of operations.
--
--   local edit = edited_tasks.new(seed)                  -- edit.old, edit.new, and edit.marked with actor.changed
--   local source = edited_tasks.program { t1 = edit.old } -- a file for the option `actors` of a cluster
--   local http, effects = edited_tasks.service(function() return cluster:now() end)
--   actor "job"("ann"):begin "t1"                        -- on a node. effects.ann then lists { name, at, drawn }
--   edited_tasks.has_followed(job, edit.old)             -- see there
local edited_tasks = {}

local MINUTE = 60000
local KINDS = { "call", "step", "request", "failure", "time", "sleep", "sleep", "sleep", "pause", "draw", "draw" }
local PAUSES = { 0, 50, 500, 2000 }
local PLACES = { "owner", "cast", "item" }
local ITEM_MS = 2 * MINUTE -- that an item sleeps before its request
local CLOCK_MS = 20 -- for rounding

-- The seed alone decides, so a test may use math.random meanwhile.
local function new_random(seed)
  return function(count)
    seed = seed * 6364136223846793005 + 1442695040888963407
    return ((seed ~ seed >> 29) * 0x2545f4914f6cdd1d >> 33) % count + 1
  end
end

-- Few lengths, so that equal sleeps and equal sums are common.
local function new_operation(random, kinds, name)
  kinds = kinds or KINDS
  local kind = kinds[random(#kinds)]
  if kind == "sleep" then return { kind = "sleep", ms = 2 * random(3) * MINUTE } end
  if kind == "pause" then return { kind = "sleep", ms = PAUSES[random(#PAUSES)] } end
  if kind == "draw" then return { kind = "draw", name = name, range = random(1 << 30) } end
  return { kind = kind, name = name }
end

local function select_version(marked, version)
  local operations = {}
  for _, operation in ipairs(marked) do
    local copy = {}
    for field, value in pairs(operation) do copy[field] = value end
    copy.only = nil
    if (operation.only or version) ~= version then copy.kind, copy.ms = "nothing", nil end
    if copy.kind ~= "nothing" or copy.place then table.insert(operations, copy) end
  end
  return operations
end

-- The new version, with the settled form of the marker wherever the first form has been.
local function settle(marked)
  local operations = {}
  for i, operation in ipairs(marked) do
    operations[i] = select_version({ operation }, "new")[1] or { kind = "nothing" }
    operations[i].only = operation.only and "settled"
  end
  return operations
end

-- Moves an operation within the task, or into a method of the owner or an item.
local function move_operation(marked, random)
  local operation = marked[random(#marked)]
  if operation.only then return end
  operation.only = "old"
  local moved = { kind = operation.kind, name = "shifted", ms = operation.ms, range = operation.range, only = "new" }
  moved.place = operation.kind ~= "call" and PLACES[random(2 * #PLACES)] or nil
  if operation.kind == "draw" and not moved.place then moved.name = operation.name end
  table.insert(marked, random(#marked + 1), moved)
end

--- A task before and after a few insertions and removals. In `marked`, these have `only` = "old" or "new".
--- With `spans`, half of the edits also move a request between the task, a method of its owner and an item. Such an
--- operation has a `place`, which the task visits in both versions. With `moves`, an operation of any kind may move too.
--- `kinds` lists the kinds of operations to draw from. Such a task rests near its end, so deploys find it past its edits.
function edited_tasks.new(seed, spans, moves, kinds)
  local random = new_random(seed)
  local marked = {}
  for i = 1, 2 + random(5) do marked[i] = new_operation(random, kinds, "o" .. i) end
  for i = 1, random(3) do
    if random(2) == 1 then
      marked[random(#marked)].only = "old"
    else
      local inserted = new_operation(random, kinds, "n" .. i)
      inserted.only = "new"
      table.insert(marked, random(#marked + 1), inserted)
    end
  end
  if random(4) == 1 then -- by chance alone, few edits would shift a number that an effect has seen
    table.insert(marked, 1, { kind = "draw", name = "shift", range = 2, only = random(2) == 1 and "old" or "new" })
    table.insert(marked, 2, { kind = "draw", name = "voucher", range = 1 << 40 })
    table.insert(marked, 3, { kind = "request", name = "mail" })
  end
  for _, version in ipairs(spans and random(2) == 1 and { "old", "new" } or {}) do
    local moved = { kind = "request", name = "moved_" .. version, only = version, place = PLACES[random(#PLACES + 1)] }
    table.insert(marked, random(#marked + 1), moved)
  end
  if moves then move_operation(marked, random) end
  if kinds then
    table.insert(marked, { kind = "step", name = "rest" })
    table.insert(marked, { kind = "sleep", ms = 4 * MINUTE })
  end
  table.insert(marked, { kind = "request", name = "last" })
  return { old = select_version(marked, "old"), new = select_version(marked, "new"), marked = marked,
    settled = settle(marked) }
end

local STATEMENTS = {
  call = 'assert(job:act "$name")',
  step = 'actor.step("$name", function() send("$name", "", drawn) end)',
  request = 'send("$name", "", drawn)',
  failure = 'send("$name", "late", drawn)',
  time = "times.$name = actor.now()",
  sleep = "process.sleep($ms)",
  draw = "drawn.$name = math.random($range)",
  nothing = "",
}
local GUARDS = {
  old = 'if not actor.changed "edit" then %s end',
  new = 'if actor.changed "edit" then %s end',
  settled = 'actor.changed("edit", "settled") %s',
}

local METHOD = "function Job.%s() local times, drawn = {}, {} %s end\n"
local ITEM = "function Job.tasks.%s() local times, drawn = {}, {} process.sleep(" .. ITEM_MS .. ") %s end\n"
local VISITS = {
  owner = { "assert(job:%s())", METHOD },
  cast = { "Job(actor.name(), { cast = true }):%s() assert(job:wait())", METHOD },
  item = { 'actor.map("%s", { 1 })', ITEM },
}

--- The statements of a task, one on each line, and the methods and items that it visits.
function edited_tasks.body(operations, task)
  local lines, members = {}, {}
  for i, operation in ipairs(operations) do
    local statement = (GUARDS[operation.only] or "%s"):format((STATEMENTS[operation.kind]:gsub("%$(%a+)", operation)))
    local visit = VISITS[operation.place]
    if visit then
      local member = ("%s_%s"):format(task or "task", operation.name)
      table.insert(members, visit[2]:format(member, statement))
      statement = (GUARDS[operation.only] or ""):format "" .. " " .. visit[1]:format(member)
    end
    lines[i] = "  " .. statement
  end
  return table.concat(lines, "\n"), table.concat(members)
end

local PRELUDE = [[
local actor, http, process = require "phub.actor", require "phub.http", require "phub.process"
local function send(name, body, drawn)
  http.request { url = ("https://effects.test/%s/%s"):format(actor.name(), name), body = body or "", timeout = 200,
    headers = { drawn = require "phub.json".encode(drawn or {}) } }
end
local Job = actor("job", { reads = { "result" } })
function Job:begin(task) actor.task(task) return actor.now() end
function Job:act(name) send(name) end
function Job:wait() end
function Job:finish(times) self.times = times end
function Job:result() return self.times end
]]

local TASK = [[
function Job.tasks.%s(job)
  local times, drawn = {}, {}
%s
  Job(actor.name(), { cast = true }):finish(times)
end
%s]]

--- The source of the type `job` with these tasks, by name. Once a task has ended, `result` gives its readings of the time.
function edited_tasks.program(tasks)
  local functions = {}
  for name, operations in pairs(tasks) do
    table.insert(functions, TASK:format(name, edited_tasks.body(operations, name)))
  end
  table.sort(functions)
  return PRELUDE .. table.concat(functions)
end

local EFFECTS = { call = true, step = true, request = true, failure = true }

local function sleep_of(operation) return (operation.ms or 0) + (operation.place == "item" and ITEM_MS or 0) end

--- The effects of an undisturbed run as { name, at }, with the ms that it has slept until then. Not for `marked`.
function edited_tasks.schedule(operations)
  local effects, slept = {}, 0
  for _, operation in ipairs(operations) do
    slept = slept + sleep_of(operation)
    if EFFECTS[operation.kind] then table.insert(effects, { name = operation.name, at = slept }) end
  end
  return effects
end

function edited_tasks.names_of(effects)
  local names = {}
  for i, effect in ipairs(effects) do names[i] = effect.name end
  return table.concat(names, " ")
end

--- True if all effects have seen the same value of each draw. A replay does not compare the header that shows them.
function edited_tasks.has_kept_draws(effects)
  local seen = {}
  for _, effect in ipairs(effects) do
    for name, value in effect.drawn:gmatch '"(%w+)":(%d+)' do
      seen[name] = seen[name] or value
      if seen[name] ~= value then return false end
    end
  end
  return true
end

--- True if the job has made the effects of these operations, with all sleeps between them, and has read plausible times.
--- A job has the time at which it `began`, its `effects`, and the `times` of its result.
function edited_tasks.has_followed(job, operations)
  if edited_tasks.names_of(job.effects) ~= edited_tasks.names_of(edited_tasks.schedule(operations)) then
    return false
  end
  local earliest, made = job.began, 0
  for _, operation in ipairs(operations) do
    earliest = earliest + sleep_of(operation)
    local at = earliest
    if operation.kind == "time" and not operation.place then
      at = job.times[operation.name]
    elseif EFFECTS[operation.kind] then
      made = made + 1
      at = job.effects[made].at
    end
    if not at or at < earliest - CLOCK_MS then return false end
    earliest = at
  end
  return edited_tasks.has_kept_draws(job.effects)
end

--- The option `http` of a cluster, and the effects by the name of the job. A repetition with the same key is no effect.
function edited_tasks.service(now)
  local effects, keys = {}, {}
  local function answer(request)
    local job, name = request.url:match "([^/]+)/([^/]+)$"
    local key = request.headers["idempotency-key"]
    effects[job] = effects[job] or {}
    if not keys[key] then table.insert(effects[job], { name = name, at = now(), drawn = request.headers.drawn }) end
    keys[key] = true
    return { delay = request.body == "late" and 1000 or 100 }
  end
  return answer, effects
end

return edited_tasks
