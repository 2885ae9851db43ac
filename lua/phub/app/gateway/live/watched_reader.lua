-- A watch of a reader. For each state that `allow` admits, it asks for a result instead of making a view.
--
-- A result of another revision may be ahead of the feed. It gets a verdict of its own, and the watch continues with a
-- read that begins after that. So neither a result nor a denial is followed by an older one.
local feed = require "phub.app.gateway.live.feed"
local snapshots = require "phub.app.gateway.live.snapshots"
local Watch = require "phub.app.gateway.live.watched_actor"

---@class phub.gateway.reader_watch : phub.gateway.watch
---@field query phub.gateway.query
---@field caller string|false
---@field revision? string  of the feed's last state that `allow` has admitted
---@field private results phub.gateway.results
---@field private sent? string  the revision of the last result, unless an error has replaced it
---@field private unjudged? { result: phub.gateway.snapshot, member: string, is_outdated: true? }  of another revision
local ReaderWatch = {}
for name, method in pairs(Watch) do ReaderWatch[name] = method end
ReaderWatch.__index = ReaderWatch

---@param watcher phub.gateway.watcher
---@param def phub.actor.definition
---@param name string
---@param query phub.gateway.query
---@return phub.gateway.reader_watch
function ReaderWatch.new(watcher, def, name, query)
  local self = setmetatable({ watcher = watcher, query = query, caller = watcher.sub or false }, ReaderWatch)
  self:open(def, name)
  self.results = feed.results(self.source)
  self.results:add(self)
  return self
end

function ReaderWatch:leave()
  self.results:remove(self)
  Watch.leave(self)
end

---@param source phub.gateway.feed
---@param snapshot phub.gateway.snapshot
function ReaderWatch:update(source, snapshot)
  if not self.unjudged then Watch.update(self, source, snapshot) end
end

--- Only a result has a revision.
---@param snapshot phub.gateway.snapshot
function ReaderWatch:send(snapshot)
  self.sent = snapshot.revision
  self.unsent = snapshot
  self.watcher:note_due(self)
end

--- The order of the feed's states so far to the state of a result is unknown, so their verdicts must not apply.
---@private
function ReaderWatch:forget_states()
  if self.latest then self.grant:cancel(self) end
  self.latest = nil
end

---@private
function ReaderWatch:rejoin()
  self.unjudged = nil
  self:forget_states()
  feed.rejoin(self.source, self)
end

---@param snapshot phub.gateway.snapshot
function ReaderWatch:show(snapshot)
  local unjudged = self.unjudged
  if unjudged then
    snapshots.revive(unjudged.result, false, unjudged.member)
    self:send(unjudged.result)
    if unjudged.is_outdated then self.sent = nil end
    return self:rejoin()
  end
  self.revision = snapshot.revision
  if self.revision == self.sent then self.results:cancel(self) else self.results:request(self) end
end

function ReaderWatch:withhold()
  self.results:cancel(self)
  if self.unsent then self.sent = nil end
  if self.unjudged then self:rejoin() end
  Watch.withhold(self)
end

---@param result phub.gateway.snapshot
---@param basis phub.gateway.snapshot  the state that has produced it, unless that has the watch's revision
function ReaderWatch:receive(result, basis)
  if result.revision == self.revision then return self:send(result) end
  self.unjudged = { result = result, member = assert(result.member) }
  self:forget_states()
  Watch.update(self, self.source, basis)
end

function ReaderWatch:refresh()
  if self.sent then self:reread() end
  self.sent = nil
end

--- The watch asks for another result, also if the revision stays the same.
function ReaderWatch:outdate()
  if self.unjudged then self.unjudged.is_outdated = true end
  self:refresh()
end

---@param snapshot phub.gateway.snapshot
function ReaderWatch:note_rendered(snapshot)
  if self.unsent == snapshot then self.unsent = nil end
end

return ReaderWatch
