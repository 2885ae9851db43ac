-- A commit of an actor, as single readers, watches and waits read it: the state, and a snapshot of the rows.
--
-- An actor that is awake is read on its node, beside its process. The state and the snapshot are taken at one moment, as
-- they were last saved, because migrate_state and readers may be preempted. A result counts once a checkpoint has shown
-- that this save is committed, and that no other node has taken the actor over. So the state was the latest one at some
-- moment of the read, which makes readers linearizable.
--
-- Any other actor is read like a view: the calling node fetches the committed state. That wakes nobody and writes
-- nothing, but gives no rows.
local core = require "phub.app.core"
local format = require "phub.app.rows.format"
local stores = require "phub.app.rows.store"
local transactions = require "phub.app.rows.transaction"

local commits = {}

---@class phub.actor.commit
---@field packed string|false  the state. false: the actor does not exist
---@field transaction? phub.rows.transaction  if the type has rows
---@field package child? phub.once.instance  if the actor is awake
---@field package instance? phub.actor.instance  whose store has the snapshot
---@field package snapshot? table  keeps that until it is closed
local Commit = {}
Commit.__index = Commit

local function always() return true end

---@param def phub.actor.definition
---@param store phub.rows.store
---@return phub.rows.transaction?
local function transaction_of(def, store)
  return def.rows and transactions.new(store, def --[[@as phub.rows.rules]], always)
end

--- The last save of an actor on this node, which may be uncommitted. The result has to be closed.
---@param def phub.actor.definition
---@param child phub.once.instance
---@return phub.actor.commit?  nil: its process has ended
function commits.take(def, child)
  if child.ended then
    return setmetatable({ packed = false, child = child, transaction = transaction_of(def, stores.EMPTY) }, Commit)
  end
  local packed = core.once_saved_state(child.pid)
  if not packed then return nil end
  local commit = setmetatable({ packed = packed, child = child }, Commit)
  if not def.rows then return commit end
  local instance = child.state
  instance.store = instance.store or stores.new(child.pid)
  commit.instance = instance
  commit.transaction = transaction_of(def, instance.store)
  commit.snapshot = instance.store:keep_for(commit.transaction)
  return commit
end

---@param def phub.actor.definition
---@param packed string|false  from states.fetch
---@return phub.actor.commit?  nil: the actor has rows, so it has to be read on its node
function commits.of_fetched(def, packed)
  if packed and def.rows and core.state_record(packed, format.SUMMARY) then return nil end
  return setmetatable({ packed = packed, transaction = transaction_of(def, stores.EMPTY) }, Commit)
end

--- The snapshot reads through the actor's process. It is lost if a rollback restarts that process, or the actor is deleted.
---@return boolean  false: whatever has been read since must be read again
function Commit:is_intact()
  local child = self.child
  if not (child and self.instance) then return true end
  return child.state == self.instance and core.once_instance(child.pid) == child
end

--- Waits until the results may be used.
---@param timeout? number
---@return boolean  false: the read has to be repeated
function Commit:confirm(timeout) return not self.child or self.child:checkpoint(timeout) end

function Commit:__close()
  local _ <close> = self.snapshot
end

return commits
