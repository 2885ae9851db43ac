-- Generated tasks that deploys edit, with and without a marker (spec/app/support/edited_tasks.lua).
local audit = require "spec.app.year.checks.audit"
local edited_tasks = require "spec.app.support.edited_tasks"
local work = require "spec.app.year.activities.work"

local TASKS, JOBS, POLL_MS, LISTING_MS = 24, 3, 120000, 5000

local listings = setmetatable({}, { __mode = "k" }) -- by life

-- Among all kinds of operations, an edit of a call usually suspends the run before a subtle edit matters.
local MIXES = {
  { "draw", "draw", "draw", "step", "sleep" },
  { "time", "time", "pause", "request", "sleep" },
}

local function edit_of(settings, task)
  local kinds = MIXES[task % 3]
  return edited_tasks.new(settings.seed * TASKS + task, not kinds, task % 2 == 0, kinds)
end

-- By form: the version of a task that a release has. Three deploys add a marker, settle it and remove it.
local VERSIONS = {
  marked = function(code) return code.is_edited and "marked" or "old" end,
  settled = function(code) return code.is_edited and "settled" or "marked" end,
  finished = function(code) return code.is_edited and "new" or "settled" end,
  unmarked = function(code, task) return (code.variant + task) % 2 == 1 and "new" or "old" end,
}

local function declare(app)
  local tasks = {}
  for _, name in ipairs(app.settings.edits or {}) do
    local form, task = name:match "%a+", tonumber(name:match "%d+")
    tasks[name] = edit_of(app.settings, task)[VERSIONS[form](app.code, task)]
  end
  assert(load(edited_tasks.program(tasks), "=jobs"))()
end

-- Jobs that ask at the same time share one command.
local function is_suspended(event, id)
  local listing = listings[event.life]
  if not listing or event:now() > listing.at + LISTING_MS then
    listing = { at = event:now() }
    listings[event.life] = listing
    listing.children = audit.children(event, "--suspended")
  end
  for _, child in ipairs(event:await(function() return listing.children end)) do
    if (child.owner or child.id) == id then return true end
  end
  return false
end

-- Returns the job's readings of the time, or nil if it stays suspended.
local function await_result(event, id, ms)
  local deadline, was_suspended = event:now() + ms + event.PATIENCE, false
  while true do
    local reply = event:persist(id .. " result", function(node)
      local times, err = event:try(node, id, nil, "result")
      return not err and { times = times }, err
    end)
    if reply.times then return reply.times end
    local is_stuck = is_suspended(event, id)
    if is_stuck and was_suspended then return nil end
    if not is_stuck and event:now() > deadline then event.life:fail("progress: %s hangs in silence", id) end
    was_suspended = is_stuck
    event:sleep(POLL_MS)
  end
end

local function has_followed(event, job, operations)
  local last = job.effects[#job.effects]
  local ended = last and last.at - event.site.FIRST_TIME
  if event:has_right_clocks(ended) then return edited_tasks.has_followed(job, operations) end
  return edited_tasks.names_of(job.effects) == edited_tasks.names_of(edited_tasks.schedule(operations))
end

-- If the reply to `begin` is lost, its repetition may wait behind methods that the task has called.
local function sleeps_of_methods(operations)
  local ms = 0
  for _, operation in ipairs(operations) do
    if operation.place == "owner" or operation.place == "cast" then ms = ms + (operation.ms or 0) end
  end
  return ms
end

-- False if the key has expired before a reply. The job must then still answer a call without a key.
local function begin_job(event, id, key, task)
  if event:call(id, key, "begin", task) then return true end
  event:persist(id .. " wait", function(node)
    local _, err = event:try(node, id, nil, "wait")
    return not err, err
  end)
  return false
end

local function run_job(event, name, form, task)
  local edit, id = edit_of(event.settings, task), "job:" .. name
  local job = { began = event.site.FIRST_TIME + event:now() }
  if not begin_job(event:behind_sleeps(sleeps_of_methods(edit.marked)), id, name, form .. task) then return end
  local schedule = edited_tasks.schedule(edit.marked)
  local ms = schedule[#schedule].at
  work.await_final_code(event, ms)
  job.times = await_result(event, id, ms)
  job.effects = event.life.service.job_effects[name] or {}

  local title = ("%s has made '%s':\n%s\n%s"):format(id, edited_tasks.names_of(job.effects),
    edited_tasks.body(edit.marked))
  local is_made = {}
  for _, effect in ipairs(job.effects) do
    event:check(not is_made[effect.name], "safety: a task has repeated an effect. %s", title)
    is_made[effect.name] = true
  end
  event:check(edited_tasks.has_kept_draws(job.effects), "safety: a task has changed a draw. %s", title)
  if form == "unmarked" and event.life.has_deployed then return end
  event:check(job.times, "progress: a task is suspended without an unmarked edit. %s", title)
  local may_be_old = form == "marked" or form == "unmarked"
  local is_one_version = may_be_old and has_followed(event, job, edit.old) or has_followed(event, job, edit.new)
  event:check(is_one_version, "safety: a task has followed neither version. %s", title)
end

local function entry_for(form, rarity)
  return {
    name = form .. " edits",
    rarity = rarity,
    followed_by = "deploys",
    declare = form == "marked" and declare or nil,
    draw = function(random, settings)
      local tasks = random:sample(JOBS, TASKS)
      settings.edits = settings.edits or {}
      for _, task in ipairs(tasks) do table.insert(settings.edits, form .. task) end
      return { tasks = tasks }
    end,
    run = function(event, given)
      event:in_parallel(JOBS, function(i, name) run_job(event, name, form, given.tasks[i]) end)
    end,
  }
end

---@type year.entry[]
return { entry_for("marked", 3), entry_for("settled", 6), entry_for("finished", 6), entry_for("unmarked", 2) }
