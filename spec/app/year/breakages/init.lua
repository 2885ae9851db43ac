-- Bugs that the lives of CI have to find. Each replaces a piece of a module's source for the simulated nodes.
local folders = require "spec.support.folders"
local uv = require "luv"

---@class year.breakage
---@field name string
---@field file string  below lua/
---@field right string  occurs once in that file
---@field wrong string
---@field entry string  lives without this entry are not tried
---@field failure string  a pattern

local breakages = {}

---@type year.breakage[]
breakages.all = {
  {
    name = "cast_without_receipt", -- a method that only casts counts as a read
    file = "phub/app/once/commit.lua",
    right = "run.casts[1] or run.held[1]",
    wrong = "run.held[1]",
    entry = "relays",
    failure = "ended> twice",
  },
  {
    name = "limit_fails_accepted_work", -- a full outbox refuses the casts of every method
    file = "phub/app/once/delivery/backpressure.lua",
    right = " or not is_from_outside(run.message) then",
    wrong = " then",
    entry = "full outboxes",
    failure = "impossible: drop %d+ came as",
  },
  {
    name = "replay_skips_patch", -- what a step has changed is lost in a crash
    file = "phub/app/once/effects/actions.lua",
    right = "if outcome.patch then",
    wrong = "if false then",
    entry = "steps",
    failure = "lost what a step has changed",
  },
  {
    name = "key_stores_full_outbox", -- a repetition gets the refusal again
    file = "phub/app/once/failure.lua",
    right = " and err == run.outbox_refusal then",
    wrong = " and false then",
    entry = "full outboxes",
    failure = "pump:%S+ add",
  },
  {
    name = "pause_closes_cycle", -- the queues of a ring wait for each other
    file = "phub/app/once/delivery/backpressure.lua",
    right = "deadlock.is_queue_in_cycle(self, pause.queue)",
    wrong = "false",
    entry = "full outboxes",
    failure = "%(full outboxes%) has not happened",
  },
  {
    name = "calls_in_turn_keep_failure", -- code that stops at a failed call of a group does not repeat it
    file = "phub/app/once/replay/retries.lua",
    right = "failure_within_group(list, number, run) end",
    wrong = "nil end",
    entry = "calls at once or in turn",
    failure = "%(calls at once or in turn%) has not happened",
  },
  {
    name = "reader_lists_uncommitted_rows", -- a method changes the index of the saved rows
    file = "phub/app/rows/transaction.lua",
    right = "c.index:clone()",
    wrong = "c.index",
    entry = "readers of rows",
    failure = "lists",
  },
  {
    name = "result_of_unjudged_state", -- `allow` has judged only the state before the batch
    file = "phub/app/gateway/live/watched_reader.lua",
    right = "result.revision == self.revision",
    wrong = "result.revision",
    entry = "live readers",
    failure = "a page that its state forbids",
  },
  {
    name = "replay_counts_from_clock", -- its timers are late by the time of the suspension
    file = "phub/app/once/effects/timers.lua",
    right = "first = ms - lag_of(self)",
    wrong = "first = ms",
    entry = "due times",
    failure = "the due time of .* is off by",
  },
  {
    name = "cron_repeats_after_clock_step", -- the next time follows from the clock alone
    file = "phub/app/actor/timers/schedules.lua",
    right = "math.max(now, due)",
    wrong = "now",
    entry = "cron with clock steps",
    failure = "the cron job of %S+ has run",
  },
  {
    name = "batch_answered_before_commit", -- the sender forgets casts that the target can still lose
    file = "phub/app/once/delivery/batches.lua",
    right = "core.server_reply(caller,",
    wrong = 'require "phub.app.core".once_answer(caller,',
    entry = "stalled commits",
    failure = "has lost the cast %S+batch",
  },
  {
    name = "cast_passes_fence", -- a task casts to its owner as to any actor
    file = "phub/app/actor/calls.lua",
    right = "if job then return fence.cast(job, message) end",
    wrong = "",
    entry = "fences",
    failure = "cast of an? %a+ has passed the fence",
  },
}

--- The source with the bug. Raises if the module has changed so that the breakage does not fit.
---@param breakage year.breakage
---@return string
function breakages.source_of(breakage)
  local pattern = breakage.right:gsub("%p", "%%%0")
  local source, count = folders.read("lua/" .. breakage.file):gsub(pattern, function() return breakage.wrong end)
  assert(count == 1, ("%s: lua/%s has %q %d times"):format(breakage.name, breakage.file, breakage.right, count))
  return source
end

---@param breakage year.breakage
---@param folder string  of a workspace
function breakages.plant(breakage, folder)
  local path = folder
  for name in breakage.file:gmatch "([^/]+)/" do
    path = path .. "/" .. name
    assert(uv.fs_stat(path) or uv.fs_mkdir(path, tonumber("700", 8)))
  end
  folders.write(folder .. "/" .. breakage.file, breakages.source_of(breakage))
end

return breakages
