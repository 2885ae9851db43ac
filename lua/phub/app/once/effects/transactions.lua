-- The steps of phub.sql. Unlike any other step, a transaction that has failed is known to have had no effect. So its
-- failure is recorded like that of a call, and a suspended callback makes it again under a new id.
local actions = require "phub.app.once.effects.actions"
local admissions = require "phub.app.once.effects.admission"
local call_sites = require "phub.app.once.replay.call_sites"
local caught = require "phub.app.once.replay.caught"
local changes = require "phub.app.once.replay.changes"
local contexts = require "phub.app.once.base.context"
local core = require "phub.core"
local divergence = require "phub.app.once.replay.divergence"
local journal = require "phub.app.once.replay.journal"
local patches = require "phub.app.once.replay.patches"
local program = require "phub.internal.program"
local rehearsal = require "phub.app.once.replay.rehearsal"
local snapshots = require "phub.app.once.replay.snapshots"
local transaction_ids = require "phub.app.once.effects.transaction_ids"
local values = require "phub.app.once.base.values"

local transactions = {}

---@class phub.once.transaction  a step that is under way
---@field id string
---@field name string
---@field began integer  the wall time of its first attempt
---@field is_new boolean  no earlier attempt at the callback has made the entry
---@field package instance phub.once.instance
---@field package run phub.once.run
---@field package snapshot? phub.once.snapshot  from before the first call of the function
local Step = {}
Step.__index = Step

local CHANGED = "%s: the function of a transaction has changed %s, but may run repeatedly or not at all: return the " ..
  "value, and assign it to self afterwards"

--- pcall for the program's function, which must neither act nor change the state.
---@param fn function
---@param argument any
---@return boolean, any ...
function Step:call(fn, argument)
  local undo = changes.guard(self.instance)
  local note_variables = rehearsal.is_enabled() and rehearsal.watch_variables(self.instance, self.run, fn)
  local has_patch = self.run.rules.step_patches
  self.snapshot = self.snapshot or has_patch and snapshots.take(self.instance, fn) or nil
  local _ <close> = contexts.enter { kind = "transaction", subject = self }
  local results = table.pack(pcall(fn, argument))
  local field = undo()
  if field then return false, CHANGED:format(program.place_of(fn), field) end
  if note_variables then note_variables() end
  return table.unpack(results, 1, results.n)
end

--- Gives the outcome what the function has changed in the callback's variables, if that fits. The database has to
--- store it, since the journal may never get the outcome from this attempt.
---@param outcome phub.once.outcome
---@param most_bytes integer
function Step:add_patch(outcome, most_bytes)
  if not self.snapshot then return end
  patches.record(self.instance, self.snapshot, outcome, most_bytes)
  caught.record(outcome)
end

--- Waits between two attempts, without holding up a stop or a move.
---@param ms number
---@param cause string  for `phub why`
function Step:pause(ms, cause)
  self.run.obstacle = cause
  admissions.new(self.instance, self.run, {}, false):sleep(ms)
end

---@param text string
function Step:warn(text) self.instance:log("warn", text) end

-- A callback that caught the error of an unknown outcome could report a failure, so that error stays.
---@return boolean  true if the function has run
local function settle_entry(self, run, number, settle, is_new)
  local entry = actions.begin_step(self, run, number)
  local step = { id = entry.id, name = entry.name, began = entry.began, is_new = is_new, instance = self, run = run }
  run:resume "stepping"
  local is_known, outcome = pcall(settle, setmetatable(step, Step))
  run:resume "executing"
  run.obstacle = nil
  actions.end_step(self, run, number, is_known and outcome or nil)
  if not is_known then
    run:enter("diverged", core.text(outcome))
    error(run.divergence, 0)
  end
  if outcome.is_rolled_back then actions.commit_journal(self, run) end -- the database may not know of the failure
  return step.snapshot ~= nil
end

local function offer(new)
  local self = core.once_instance(core.self())
  local entry, number = journal.next_entry(self, self.run, new)
  self.run.waits = self.run.waits + 1
  return self, entry, number
end

-- A deploy may put a new unnamed transaction first, and name the old one. Nothing tells that from an edit and an
-- addition, so a run whose unnamed transaction has changed makes no new named one.
local function check_not_renamed(self, new)
  local run = self.run
  local old = run.edited_transaction
  local is_new = old and run.phase == "executing" and not journal.next_required(self, run)
  if is_new then divergence.at_renamed(run, old, new) end
end

-- Strings also differ in unchanged code, if they are settings. Sites depend on the version of Lua.
local function is_edited(old, new)
  local has_other_site = old.lua == new.lua and old.site ~= new.site
  return old.texts ~= new.texts and (old.code ~= new.code or has_other_site)
end

--- Makes a transaction as a step of the running callback.
---@param name string?
---@param fn function  of the program
---@param settle fun(step: phub.once.transaction): phub.once.outcome  raises if the outcome is unknown
---@return any ...
function transactions.make(name, fn, settle)
  local self = core.once_instance(core.self())
  local id = transaction_ids.new(self)
  local new = { kind = "step", id = id, name = "sql.once", sql = "transaction", began = core.wall() }
  local run = self.run
  if name then
    new.name = "sql.once " .. name
    check_not_renamed(self, new)
  else
    new.texts = call_sites.texts_of(fn)
    new.site = run.unnamed_site
    new.lua = _VERSION
  end
  local _, entry, number = offer(new)
  local has_run = not entry.outcome and settle_entry(self, run, number, settle, entry == new)
  if entry.outcome.patch and not has_run then patches.apply(self, fn, entry.outcome.patch) end
  if not has_run then caught.replay(entry.outcome) end
  local may_be_repeated = not (entry.outcome.is_rolled_back or run.rehearses)
  if may_be_repeated and is_edited(entry, new) then run.edited_transaction = entry end
  return actions.results_of(entry.outcome)
end

--- Makes a read as a step of the running callback.
---@param name string
---@param digest string  of the statement and its parameters
---@param fn fun(): any, phub.error?
---@return any, phub.error?
function transactions.read(name, digest, fn)
  local new = { kind = "step", id = values.new_id(), name = name, sql = digest, is_query = true }
  local self, entry, number = offer(new)
  return actions.results_of(entry.outcome or actions.take_step(self, self.run, number, fn, new))
end

--- False if the run has made an unnamed transaction from another place. The callers belong to the place, because one
--- helper may make all transactions of a program.
---@param fn function  of the transaction
---@return boolean
function transactions.admit_unnamed(fn)
  local run = core.once_instance(core.self()).run
  local site = call_sites.mix(call_sites.current() or 0, program.has_function(fn) and call_sites.digest_of(fn) or 0)
  run.unnamed_site = run.unnamed_site or site
  return run.unnamed_site == site
end

return transactions
