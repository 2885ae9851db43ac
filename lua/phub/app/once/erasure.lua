-- Erasure: an end of the state after which the child keeps no earlier reply, and no text of a key.
--
-- The commit that ends the state notes the erasure in its `ended` record. Further commits replace the keys by their
-- digests, and remove the replies from segments. The server handles no message until the last one, also after a
-- restart, and only then answers.
local ask = require "phub.peer.ask"
local core = require "phub.app.core"
local dry = require "phub.app.once.base.dry"
local ending = require "phub.app.once.ending"
local instances = require "phub.app.once.base.instance"
local keys = require "phub.app.once.delivery.keys"
local records = require "phub.app.once.base.records"
local segments = require "phub.app.once.delivery.segments"

local erasure = {}

---@class phub.once.erasure
---@field spares? string  the digest of the erasing call's key, which keeps its reply

local ASK_MS = 5000
local KEYS_PER_SCAN, KEYS_PER_COMMIT = 4096, 500

--- Makes the end of the state an erasure. Only for a callback that ends it.
function erasure.request()
  if dry.examiner then return end
  local self = core.once_instance(core.self())
  self.run.erasure = {}
end

---@param self phub.once.instance
---@param key string
local function erase_key(self, key)
  local record = core.once_saved_record(self.pid, instances.KEY .. key)
  local digest = keys.is_digest(key) and key or keys.digest_of(key)
  if digest ~= key then self:put(instances.KEY .. key, nil) end
  if not record or digest == self.ended.erasure.spares then return end
  self:put(instances.KEY .. digest, { record[1] or record.expires })
end

-- The oldest keys come first, so a key that was used again replaces its expired digest.
---@param self phub.once.instance
local function erase_keys(self)
  local queue, cursor = core.once_key_queue(), 0
  while cursor do
    cursor = select(3, core.once_scan_keys(self.pid, queue, KEYS_PER_SCAN, math.maxinteger, cursor))
    core.yield()
  end
  repeat
    local slice, left = core.once_take_keys(self.pid, queue, KEYS_PER_COMMIT)
    for _, key in ipairs(slice) do erase_key(self, key) end
  until left == 0 or not self:checkpoint()
  self.sweep = nil -- its queue has the former names
end

-- Asks all nodes to drop what they have cached of the child, after the commit. Caches also expire by themselves.
---@param self phub.once.instance
local function announce(self)
  local question = { "forget_erased", self.hub, self.id }
  core.spawn(function() ask.all(question, ASK_MS) end)
end

--- Removes what the saved end of the state has left.
---@param self phub.once.instance
function erasure.complete(self)
  announce(self)
  if not ending.is_needed(self) then return end -- all records end with the register
  records.remove_leftovers(self)
  erase_keys(self)
  if not segments.erase(self) then return end
  self.ended.erasure = nil
  self:put(instances.ENDED, self.ended)
  self:flush()
end

return erasure
