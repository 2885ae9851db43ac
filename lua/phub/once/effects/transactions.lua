-- The steps of phub.sql. Unlike any other step, a transaction that has failed is known to have had no effect. So its
-- failure is recorded like that of a call, and a suspended callback makes it again under a new id.
local actions = require "phub.once.effects.actions"
local admissions = require "phub.once.effects.admission"
local call_sites = require "phub.once.replay.call_sites"
local changes = require "phub.once.replay.changes"
local contexts = require "phub.once.base.context"
local core = require "phub.core"
local divergence = require "phub.once.replay.divergence"
local journal = require "phub.once.replay.journal"
local program = require "phub.internal.program"
local rehearsal = require "phub.once.replay.rehearsal"
local values = require "phub.once.base.values"

local transactions = {}

---@class phub.once.transaction  a step that is under way
---@field id string
---@field name string
---@field began integer  the wall time of its first attempt
---@field is_new boolean  no earlier attempt at the callback has made the entry
---@field package instance phub.once.instance
---@field package run phub.once.run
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
  local note_variables = rehearsal.is_enabled() and rehearsal.watch_variables(self.run, fn)
  local _ <close> = contexts.enter { kind = "transaction", subject = self }
  local results = table.pack(pcall(fn, argument))
  local field = undo()
  if field then return false, CHANGED:format(program.place_of(fn), field) end
  if note_variables then note_variables(true) end
  return table.unpack(results, 1, results.n)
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
end

local function offer(new)
  local self = core.once_instance(core.self())
  local entry, number = journal.next_entry(self, self.run, new)
  self.run.waits = self.run.waits + 1
  return self, entry, number
end

-- A deploy may put a new unnamed transaction first, and name the old one. That looks like an edit and an addition.
local function check_not_renamed(new, fn)
  local self = core.once_instance(core.self())
  local run = self.run
  if not run.edited_transactions or journal.next_required(self, run) then return end
  local old = run.edited_transactions[call_sites.texts_of(fn)]
  if old and run.phase == "executing" then divergence.at_renamed(run, old, new) end
end

local function note_edit(run, entry)
  run.edited_transactions = run.edited_transactions or {}
  run.edited_transactions[entry.texts] = entry
end

--- Makes a transaction as a step of the running callback.
---@param name string?
---@param fn function  of the program
---@param settle fun(step: phub.once.transaction): phub.once.outcome  raises if the outcome is unknown
---@return any ...
function transactions.make(name, fn, settle)
  local new = { kind = "step", id = values.new_id(), name = "sql.once", sql = "transaction", began = core.wall() }
  if name then
    new.name = "sql.once " .. name
    check_not_renamed(new, fn)
  else
    new.texts = call_sites.texts_of(fn)
  end
  local self, entry, number = offer(new)
  local is_edited = entry.texts and entry.texts ~= new.texts
  if is_edited and not self.run.rehearses then note_edit(self.run, entry) end
  if not entry.outcome then settle_entry(self, self.run, number, settle, entry == new) end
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
