-- Generates tasks and edits of them, for tests of deploys. A task is a list of operations.
--
--   local edit = edited_tasks.new(seed)                  -- edit.old, edit.new, and edit.marked with actor.changed
--   local source = edited_tasks.program { t1 = edit.old } -- a file for the option `actors` of a cluster
--   local http, effects = edited_tasks.service(function() return cluster:now() end)
--   actor "job"("ann"):begin "t1"                        -- on a node. effects.ann then lists { name, at }
local edited_tasks = {}

local MINUTE = 60000
local KINDS = { "call", "step", "request", "failure", "time", "sleep", "sleep", "sleep", "pause" }
local PAUSES = { 0, 50, 500, 2000 }

-- The seed alone decides, so a test may use math.random meanwhile.
local function new_random(seed)
  return function(count)
    seed = seed * 6364136223846793005 + 1442695040888963407
    return ((seed ~ seed >> 29) * 0x2545f4914f6cdd1d >> 33) % count + 1
  end
end

-- Few lengths, so that equal sleeps and equal sums are common.
local function new_operation(random, name)
  local kind = KINDS[random(#KINDS)]
  if kind == "sleep" then return { kind = "sleep", ms = 2 * random(3) * MINUTE } end
  if kind == "pause" then return { kind = "sleep", ms = PAUSES[random(#PAUSES)] } end
  return { kind = kind, name = name }
end

local function select_version(marked, version)
  local operations = {}
  for _, operation in ipairs(marked) do
    if (operation.only or version) == version then
      table.insert(operations, { kind = operation.kind, name = operation.name, ms = operation.ms })
    end
  end
  return operations
end

--- A task before and after up to three insertions and removals. In `marked`, these have `only` = "old" or "new".
function edited_tasks.new(seed)
  local random = new_random(seed)
  local marked = {}
  for i = 1, 2 + random(5) do marked[i] = new_operation(random, "o" .. i) end
  for i = 1, random(3) do
    if random(2) == 1 then
      marked[random(#marked)].only = "old"
    else
      local inserted = new_operation(random, "n" .. i)
      inserted.only = "new"
      table.insert(marked, random(#marked + 1), inserted)
    end
  end
  table.insert(marked, { kind = "request", name = "last" })
  return { old = select_version(marked, "old"), new = select_version(marked, "new"), marked = marked }
end

local STATEMENTS = {
  call = 'assert(job:act "$name")',
  step = 'actor.step("$name", function() send "$name" end)',
  request = 'send "$name"',
  failure = 'send("$name", "late")',
  time = "times.$name = actor.now()",
  sleep = "process.sleep($ms)",
}
local GUARDS = { old = 'if not actor.changed "edit" then %s end', new = 'if actor.changed "edit" then %s end' }

--- The statements of a task, one on each line.
function edited_tasks.body(operations)
  local lines = {}
  for i, operation in ipairs(operations) do
    local statement = STATEMENTS[operation.kind]:gsub("%$(%a+)", operation)
    lines[i] = "  " .. (GUARDS[operation.only] or "%s"):format(statement)
  end
  return table.concat(lines, "\n")
end

local PRELUDE = [[
local actor, http, process = require "phub.actor", require "phub.http", require "phub.process"
local function send(name, body)
  http.request { url = ("https://effects.test/%s/%s"):format(actor.name(), name), body = body or "", timeout = 200 }
end
local Job = actor("job", { reads = { "result" } })
function Job:begin(task) actor.task(task) return actor.now() end
function Job:act(name) send(name) end
function Job:finish(times) self.times = times end
function Job:result() return self.times end
]]

local TASK = [[
function Job.tasks.%s(job)
  local times = {}
%s
  Job(actor.name(), { cast = true }):finish(times)
end
]]

--- The source of the type `job` with these tasks, by name. Once a task has ended, `result` gives its readings of the time.
function edited_tasks.program(tasks)
  local functions = {}
  for name, operations in pairs(tasks) do table.insert(functions, TASK:format(name, edited_tasks.body(operations))) end
  table.sort(functions)
  return PRELUDE .. table.concat(functions)
end

--- The effects of an undisturbed run as { name, at }, with the ms that it has slept until then. Not for `marked`.
function edited_tasks.schedule(operations)
  local effects, slept = {}, 0
  for _, operation in ipairs(operations) do
    if operation.kind == "sleep" then
      slept = slept + operation.ms
    elseif operation.kind ~= "time" then
      table.insert(effects, { name = operation.name, at = slept })
    end
  end
  return effects
end

--- The option `http` of a cluster, and the effects by the name of the job. A repetition with the same key is no effect.
function edited_tasks.service(now)
  local effects, keys = {}, {}
  local function answer(request)
    local job, name = request.url:match "([^/]+)/([^/]+)$"
    local key = request.headers["idempotency-key"]
    effects[job] = effects[job] or {}
    if not keys[key] then table.insert(effects[job], { name = name, at = now() }) end
    keys[key] = true
    return { delay = request.body == "late" and 1000 or 100 }
  end
  return answer, effects
end

return edited_tasks
