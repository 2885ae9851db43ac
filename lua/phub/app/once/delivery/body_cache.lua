-- The bodies of the segments that this node has read last. Keys that were used together share a segment, so a run of
-- repetitions reads each body once.
--
-- A name stands for one body, so no entry is ever stale. The cache has two generations: when the young one is full, it
-- replaces the old one.
local body_cache = {}

local GENERATION_BYTES, ENTRY_BYTES = 2 << 20, 200

---@alias phub.once.bodies table<phub.once.instance, table<string, string>>  by instance and name

---@return phub.once.bodies
local function new_generation() return setmetatable({}, { __mode = "k" }) end

local young = new_generation()
local old = new_generation()
local young_bytes = 0

---@param instance phub.once.instance
---@param name string
---@param body string
function body_cache.put(instance, name, body)
  local bytes = #body + ENTRY_BYTES
  if bytes > GENERATION_BYTES then return end
  if young_bytes + bytes > GENERATION_BYTES then
    old = young
    young = new_generation()
    young_bytes = 0
  end
  young[instance] = young[instance] or {}
  young[instance][name] = body
  young_bytes = young_bytes + bytes
end

---@param instance phub.once.instance
---@param name string
---@return string?
function body_cache.get(instance, name)
  local body = young[instance] and young[instance][name]
  return body or old[instance] and old[instance][name]
end

---@param instance phub.once.instance
function body_cache.drop(instance)
  young[instance] = nil
  old[instance] = nil
end

return body_cache
