-- Bounds the memory of the states that wait with events, for the whole node.
--
-- All watchers share a state, so it counts once. Beyond the limit, the actors that hold the most lose their oldest
-- states. So neither a busy actor nor its stalled clients cost the watchers of other actors their events.
local kept_states = {}

local MAX_BYTES = 128 << 20
local TRIMMED_BYTES = MAX_BYTES // 4 * 3 -- leaves room, so that not each state causes a pass over all shelves
local OVERHEAD_BYTES = 512               -- of a commit

--- The states of one actor, by their order of arrival.
---@class phub.gateway.shelf
---@field package commits table<integer, phub.gateway.commit>
---@field package first integer  no commit has a lower number
---@field package last integer
---@field package bytes integer

local shelves = {} ---@type table<phub.gateway.shelf, true>  those that are not empty
local total = 0

---@return phub.gateway.shelf
function kept_states.new_shelf() return { commits = {}, first = 1, last = 0, bytes = 0 } end

--- Discards the state of a commit, unless that has been done.
---@param shelf phub.gateway.shelf
---@param number integer
function kept_states.remove(shelf, number)
  local commit = shelf.commits[number]
  if not commit then return end
  local bytes = #commit.packed + OVERHEAD_BYTES
  commit.packed = nil
  shelf.commits[number] = nil
  shelf.bytes = shelf.bytes - bytes
  total = total - bytes
  if shelf.bytes > 0 then return end
  shelf.first = shelf.last + 1
  shelves[shelf] = nil
end

---@param shelf phub.gateway.shelf
---@param bytes integer  that it may keep
local function trim(shelf, bytes)
  while shelf.bytes > bytes do
    local oldest = shelf.first
    shelf.first = oldest + 1
    kept_states.remove(shelf, oldest)
  end
end

local function trim_largest()
  local share = TRIMMED_BYTES
  while total > TRIMMED_BYTES do
    for shelf in next, shelves do trim(shelf, share) end
    share = share * 3 // 4
  end
end

--- Any call may discard the state of any commit.
---@param shelf phub.gateway.shelf
---@param commit phub.gateway.commit
---@return integer number  for `remove`
function kept_states.add(shelf, commit)
  local number, bytes = shelf.last + 1, #commit.packed + OVERHEAD_BYTES
  shelves[shelf] = true
  shelf.commits[number] = commit
  shelf.last = number
  shelf.bytes = shelf.bytes + bytes
  total = total + bytes
  if total > MAX_BYTES then trim_largest() end
  return number
end

---@return integer
function kept_states.bytes() return total end

return kept_states
