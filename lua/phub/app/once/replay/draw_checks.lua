-- Decides whether a replay has drawn the recorded numbers before an action.
--
-- A replay fails if a draw could not find its recorded number. Otherwise unchanged code passes. In changed code, a series
-- may have more or fewer rounds where a loop has slept another number of times, but only jitter may be new. All other
-- series must be equal, and no series may take the place of another.
local core = require "phub.core"

local draw_checks = {}

local next = core.unordered_next

---@type phub.once.draws
draw_checks.NO_DRAWS = { position = 0, digest = 0, functions = {}, by_site = {}, by_range = {} }

---@alias phub.once.series_pair { old?: phub.once.series, new?: phub.once.series }

---@param entry phub.once.entry
---@return phub.once.draws
local function draws_of(entry) return entry.draws or draw_checks.NO_DRAWS end

---@param entry phub.once.entry
---@return integer
local function sleeps_of(entry) return entry.sleeps or 0 end

---@param recorded table<integer, phub.once.series>
---@param made table<integer, phub.once.series>
---@return phub.once.series_pair[]
local function differences(recorded, made)
  local list = {}
  for key, old in next, recorded do
    local new = made[key]
    if not new or new.digest ~= old.digest then table.insert(list, { old = old, new = new }) end
  end
  for key, new in next, made do
    if not recorded[key] then table.insert(list, { new = new }) end
  end
  return list
end

---@param series phub.once.series
---@return boolean
local function may_poll(series) return series.is_jitter or series.rounds > 1 end

---@param old phub.once.entry
---@param new phub.once.entry
---@param pair phub.once.series_pair
---@return boolean
local function may_differ(old, new, pair)
  local was, now = pair.old, pair.new
  if not was then return assert(now).is_jitter == true and sleeps_of(new) > sleeps_of(old) end
  if not now then return may_poll(was) and sleeps_of(new) < sleeps_of(old) end
  local has_one_site = was.site and now.site
  local has_other_rounds = was.rounds ~= now.rounds and was.count ~= now.count
  if not (has_one_site and has_other_rounds) then return false end
  local has_slept_in_each_round = was.rounds <= sleeps_of(old) and now.rounds <= sleeps_of(new)
  return has_slept_in_each_round and sleeps_of(old) ~= sleeps_of(new)
end

---@param old phub.once.entry
---@param new phub.once.entry
---@param list phub.once.series_pair[]
---@return boolean
local function has_only_other_rounds(old, new, list)
  local has_lost, has_gained = false, false
  for _, pair in ipairs(list) do
    if not may_differ(old, new, pair) then return false end
    if not pair.new then has_lost = true end
    if not pair.old then has_gained = true end
  end
  return not (has_lost and has_gained)
end

---@param set table<integer, true>
---@param other table<integer, true>
---@return boolean
local function is_subset(set, other)
  for key in next, set do
    if not other[key] then return false end
  end
  return true
end

-- A function outside the digest of the code, such as one from `load`, was edited if another draws in its place.
---@param old phub.once.entry
---@param new phub.once.entry
---@return boolean
local function is_unchanged(old, new)
  local was, now = draws_of(old).functions, draws_of(new).functions
  return old.code == new.code and (is_subset(was, now) or is_subset(now, was))
end

-- True if some draws had no recorded position, or may have taken that of others.
---@param was phub.once.series
---@param now phub.once.series
---@return boolean
local function may_have_shifted(was, now)
  return was.is_ambiguous or math.min(was.count, now.count) > was.located
end

---@param list phub.once.series_pair[]  by site
---@return boolean
local function has_lost_numbers(list)
  local lost, gained = {}, {}
  for _, pair in ipairs(list) do
    local series = assert(pair.old or pair.new)
    if pair.old and pair.new then
      if not series.is_jitter and may_have_shifted(pair.old, pair.new) then return true end
    elseif not (series.is_jitter or series.has_literal_range) then
      local sites = pair.old and lost or gained
      sites[series.site] = true
      if lost[series.site] and gained[series.site] then return true end -- its ranges have changed
    end
  end
  return false
end

--- True if a replay may take the recorded action for the new one, as far as their draws go.
---@param old phub.once.entry
---@param new phub.once.entry
---@return boolean
function draw_checks.agree(old, new)
  local recorded, made = draws_of(old), draws_of(new)
  if recorded.digest == made.digest then return true end
  local by_site = differences(recorded.by_site, made.by_site)
  if has_lost_numbers(by_site) then return false end
  if is_unchanged(old, new) or has_only_other_rounds(old, new, by_site) then return true end
  return has_only_other_rounds(old, new, differences(recorded.by_range, made.by_range))
end

return draw_checks
