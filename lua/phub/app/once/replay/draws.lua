-- The random numbers of a run. Each action records what the run has drawn since the action before.
--
-- A loop that polls with jitter draws more or fewer numbers in a replay, which must not shift the numbers after it. So
-- draws are grouped in *series*, and a replay takes each number of a series from its recorded position. Series by call
-- site follow unchanged lines, and series by range outlast the edit of a line. draw_checks.lua compares them.
local call_sites = require "phub.app.once.replay.call_sites"
local draw_checks = require "phub.app.once.replay.draw_checks"
local entries = require "phub.app.once.replay.entries"

local draws = {}

---@class phub.once.series
---@field count integer
---@field digest integer  of the values
---@field position integer  of the generator after the last draw
---@field jumps table<integer, integer>  by the number of a draw: its position, unless it follows the series' draw before it
---@field jump_count integer
---@field located integer  the number of draws whose positions follow from `jumps`
---@field rounds integer  groups of draws that sleeps have separated
---@field sleeps integer  between the action before and the last draw
---@field site integer|false  false if there are several
---@field is_jitter? true  all its draws are in the argument of a sleep
---@field is_ambiguous? true  its line has equal draws in different blocks
---@field has_literal_range? true  so no setting changes it

---@class phub.once.draws  between two actions
---@field position integer  of the generator after them
---@field digest integer  of the ranges and values
---@field functions table<integer, true>  the digests of those that have drawn, unless the code's digest covers their files
---@field by_site table<integer, phub.once.series>  by site and range
---@field by_range table<integer, phub.once.series>
---@field bounds? table<integer, integer[]|false>  the arguments of each site that has one draw with one range

---@class phub.once.drawing  a run's draws since its latest action
---@field draws phub.once.draws
---@field ahead? phub.once.entry  the recorded action that comes next, unless it is from before 0.6.0
---@field ranges table<integer, integer>  the number of series, by site
---@field first_ranges table<integer, integer>  by site

local PROGRAM_LEVEL = 3 -- above draws.make and math.random
local MAX_JUMPS = 2048 -- of a series. Its further draws continue from the run's draw before them
local MAX_RANGES = 8 -- of a site. Further ones share a series, since each draw of a shuffle has another range
local ANY_SITE, FLOATS = 0, 1
local EQUAL_DRAWS = { "(random%b()).*%Wend%W.*%1", "(random%b()).*%Wuntil%W.*%1" }
local NO_DRAWS = draw_checks.NO_DRAWS

local mix = call_sites.mix

---@param self phub.once.instance
---@param run phub.once.run
---@return phub.once.entry?
local function action_ahead(self, run)
  local source = run.rehearses or self.journal
  if not source then return nil end
  local passed = run.rehearses and #run.entries or run.consumed
  for number = passed + 1, #source.entries do
    local entry = source.entries[number]
    if entries.is_action(entry) then return entry.code and entry end
  end
end

---@param self phub.once.instance
---@param run phub.once.run
---@return phub.once.drawing
local function begin_drawing(self, run)
  local made = { position = run.generator, digest = 0, functions = {}, by_site = {}, by_range = {}, bounds = {} }
  run.drawing = { draws = made, ahead = action_ahead(self, run), ranges = {}, first_ranges = {} }
  return run.drawing
end

---@param m? integer
---@param n? integer
---@return integer
local function range_of(m, n)
  if not m then return FLOATS end
  return mix(mix(0, n and tonumber(m) or 1), tonumber(n or m))
end

-- Unchanged code keeps the recorded range of a draw, which may come from a setting that has changed.
---@param self phub.once.instance
---@param drawing phub.once.drawing
---@param site integer
---@param line string
---@param m integer
---@param n? integer
---@return integer
---@return integer?
local function settle_bounds(self, drawing, site, line, m, n)
  local range, bounds, ahead = range_of(m, n), drawing.draws.bounds, drawing.ahead
  ---@cast bounds -nil
  if not drawing.first_ranges[site] then
    drawing.first_ranges[site] = range
    bounds[site] = not line:find "random%b().*random%(" and { m, n }
  elseif drawing.first_ranges[site] ~= range then
    bounds[site] = false
  end
  local recorded = ahead and ahead.code == self.host.code_digest() and (ahead.draws or NO_DRAWS).bounds
  local kept = recorded and bounds[site] and recorded[site]
  if kept then return kept[1], kept[2] end
  return m, n
end

-- Lua gives no columns, so the draws of one line share their site.
---@param series phub.once.series
---@param line string
local function describe_line(series, line)
  for _, pattern in ipairs(EQUAL_DRAWS) do
    if line:find(pattern) then series.is_ambiguous = true end
  end
  local is_literal = line:find("random(", 1, true) and not line:find "random%([^)]*%a"
  series.has_literal_range = is_literal or nil
end

-- Returns the series for a draw, and the recorded position of that draw.
---@param drawing phub.once.drawing
---@param index "by_site"|"by_range"
---@param site integer
---@param range integer
---@return phub.once.series
---@return integer?
local function find_series(drawing, index, site, range)
  local all, key = drawing.draws[index], site ~ range
  if not all[key] then
    local count = drawing.ranges[site] or 0
    if count < MAX_RANGES then drawing.ranges[site] = count + 1 else key = site end
    all[key] = all[key] or { count = 0, digest = 0, jumps = {}, jump_count = 0, located = 0, rounds = 0 }
  end
  local series = all[key]
  local recorded = drawing.ahead and (drawing.ahead.draws or NO_DRAWS)[index][key]
  if not recorded or series.count >= recorded.located then return series, nil end
  return series, recorded.jumps[series.count + 1] or series.position
end

-- The numbers beyond the recorded ones belong to later draws, so an added draw takes others.
---@param drawing phub.once.drawing
---@param position integer
---@return integer
local function unrecorded_position(drawing, position)
  local ahead = drawing.ahead
  local is_beyond = ahead and position == (ahead.draws or drawing.draws).position
  return is_beyond and mix(position, drawing.draws.digest) or position
end

---@param series phub.once.series
---@param site integer
---@param run phub.once.run
---@param position integer  before the draw
---@param bits integer
---@param is_jitter boolean
local function add_draw(series, site, run, position, bits, is_jitter)
  local sleeps = run.recent_sleeps or 0
  local count = series.count + 1
  series.count = count
  series.is_jitter = is_jitter and (count == 1 or series.is_jitter) or nil
  series.digest = mix(series.digest, bits)
  if series.jump_count < MAX_JUMPS then
    series.located = count
    if position ~= series.position then
      series.jumps[count] = position
      series.jump_count = series.jump_count + 1
    end
  end
  series.position = run.generator
  if series.site ~= site then series.site = count == 1 and site end
  if series.sleeps ~= sleeps then
    series.sleeps = sleeps
    series.rounds = series.rounds + 1
  end
end

--- math.random with valid arguments, for a run whose generator has a seed. Only tail calls may lead here.
---@param self phub.once.instance
---@param run phub.once.run
---@param files table<string, phub.source>  see call_sites.near
---@param draw fun(source: { generator: integer }, m?: integer, n?: integer): number
---@param m? integer
---@param n? integer
---@return number
function draws.make(self, run, files, draw, m, n)
  local drawing = run.drawing or begin_drawing(self, run)
  local site, is_jitter, line = call_sites.near(PROGRAM_LEVEL, files, drawing.draws.functions)
  if m and not is_jitter then m, n = settle_bounds(self, drawing, site, line, m, n) end
  local range = range_of(m, n)
  local of_site, site_position = find_series(drawing, "by_site", site, range)
  local of_range, range_position = find_series(drawing, "by_range", ANY_SITE, range)
  local position = site_position or range_position or unrecorded_position(drawing, run.generator)
  run.generator = position
  local value = draw(run --[[@as { generator: integer }]], m, n)
  local bits = (m and value or value * 0x1p53) | 0
  add_draw(of_site, site, run, position, bits, is_jitter)
  add_draw(of_range, site, run, position, bits, is_jitter)
  if of_site.count == 1 then describe_line(of_site, line) end
  drawing.draws.digest = mix(mix(drawing.draws.digest, range), bits) -- similar ranges often give the same number
  return value
end

---@param run phub.once.run
function draws.note_sleep(run) run.recent_sleeps = (run.recent_sleeps or 0) + 1 end

--- Notes the run's draws in its next action. After a recorded action, the run continues from the recorded position.
---@param self phub.once.instance
---@param run phub.once.run
---@param new phub.once.entry
---@param old? phub.once.entry  the recorded entry that stands for `new`
---@return boolean  false if the run may have drawn other numbers than those of `old`
function draws.conclude(self, run, new, old)
  local made = run.drawing and run.drawing.draws
  new.code = self.host.code_digest()
  new.sleeps = run.recent_sleeps
  new.draws = made
  run.recent_sleeps = nil
  run.drawing = nil
  if not (old and old.code) then
    if made then made.position = run.generator end
    return true
  end
  local standard = old.draws or made -- `made` still has the position before its first draw
  if standard then run.generator = standard.position end
  return draw_checks.agree(old, new)
end

--- If the run has left out the void call that holds its draws, returns a copy of the next call with these draws.
---@param self phub.once.instance
---@param run phub.once.run  that has drawn since its latest action
---@param old phub.once.entry  the recorded entry that the run has reached
---@return phub.once.entry?
function draws.pass_on(self, run, old)
  local holder = run.drawing.ahead
  local is_left_out = holder and holder.is_void and entries.is_action(old)
  if not is_left_out then return nil end
  local heir = {}
  for field, value in next, old do heir[field] = value end
  draws.conclude(self, run, heir)
  return heir
end

return draws
