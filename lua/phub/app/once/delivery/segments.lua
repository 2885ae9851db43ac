-- Sealed idempotency keys, which stay in the storage: doc/dev/keys.md. lua/src/app/hubs/segments.c does the work.
local body_cache = require "phub.app.once.delivery.body_cache"
local core = require "phub.app.core"
local damaged_keys = require "phub.internal.damaged_keys"

local segments = {}

--- The number of short keys that make a segment. Tests lower it.
segments.least_keys = 64

--- The bytes of a reply that count as one more key: LPH_WEIGHT_BYTES.
segments.WEIGHT_BYTES = 256

local RETRY_MS = 500

local UNKNOWN_KEYS = "the idempotency keys of segment %s and their index are both damaged. " ..
  "To let those keys run again, delete the row of phub.record with that `key`. `phub stop` gives up the child"

--- Seals the answered keys, if there are enough. Sets `seal_credit`.
---@param self phub.once.instance  whose keys and segments are saved
---@param now integer  by the child's clock
---@return boolean?  true if the caller has to save
function segments.seal(self, now)
  local credit, has_changed, cursor = core.once_seal_keys(self.pid, now, segments.least_keys, self.seal_cursor)
  self.seal_credit, self.seal_cursor = credit, cursor
  return has_changed
end

--- Looks a key up, and waits for the storage if a segment may have it.
---@param self phub.once.instance
---@param key string
---@param now integer  by the child's clock
---@return "absent"|"unreadable"|"lost"  unless a record is alive. lost: no copy has a segment that may have the key
---@return table[]?  the key's records, which may have expired
function segments.find(self, key, now)
  local names = core.once_find_segments(self.pid, key, now)
  if not names then return names == false and "unreadable" or "absent" end
  local records, is_lost = {}, false
  for _, name in ipairs(names) do
    local cached = body_cache.get(self, name)
    local body = cached or core.once_read_segment(self.pid, name)
    if not body then return "unreadable" end
    local packed = core.once_search_segment(body, key)
    if packed then table.insert(records, core.once_unpack(packed)) end
    if packed == false then
      is_lost = true
    elseif not cached then
      body_cache.put(self, name, body)
    end
  end
  if is_lost then damaged_keys.add(self.hub, self.id) end
  return is_lost and "lost" or "absent", records
end

---@param self phub.once.instance
---@param names string[]
---@return string[]?  nil: the instance has ended
local function read_patiently(self, names)
  local bodies = {}
  while #bodies < #names do
    local body = core.once_read_segment(self.pid, names[#bodies + 1])
    if not body and not self:is_alive() then return nil end
    if body then table.insert(bodies, body) else core.sleep(RETRY_MS) end
  end
  return bodies
end

--- Indexes the segments again whose index is damaged or missing. Raises if the keys of one are unknown.
---@param self phub.once.instance  that is being loaded
function segments.repair_indexes(self)
  local names = core.once_check_indexes(self.pid)
  if not names or not self:checkpoint() then return end
  self:log("error", "has a damaged index of its idempotency keys, and rebuilds it")
  for _, name in ipairs(names) do
    local bodies = read_patiently(self, { name })
    if not bodies then return end
    local is_lost = core.once_search_segment(bodies[1], "") == false
    if is_lost then error(UNKNOWN_KEYS:format(core.hex_encode(name)), 0) end
    core.once_index_segment(self.pid, name, bodies[1])
    if not self:checkpoint() then return end
  end
end

--- Removes all replies from the segments, over several commits.
---@param self phub.once.instance
---@return boolean  false: the instance has ended
function segments.erase(self)
  body_cache.drop(self)
  while true do
    local names = core.once_unerased_segments(self.pid)
    if not names then return names == nil end
    local bodies = read_patiently(self, names)
    if not bodies then return false end
    core.once_erase_segments(self.pid, names, bodies)
    if not self:checkpoint() then return false end
  end
end

return segments
