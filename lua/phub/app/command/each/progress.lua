-- The outcomes in the file of a job, in four bits for each actor.
local progress = {}

---@class phub.each.progress
---@field words integer[]  the codes of outcomes, by the actors' numbers
---@field by_id table<string, phub.each.outcome>  for lines without a number, as 0.5.0 writes them
---@field failures table<string|integer, integer>  by id or number
local Progress = {}
Progress.__index = Progress

local OUTCOMES = { "done", "gone", "new", "refused" }
local CODES = { done = 1, gone = 2, new = 3, refused = 4 }
local BITS, MASK, PER_WORD = 4, 15, 16

---@return phub.each.progress
function progress.new() return setmetatable({ words = {}, by_id = {}, failures = {} }, Progress) end

local function place_of(number) return number // PER_WORD + 1, number % PER_WORD * BITS end

--- The line of a failure has its count, so two commands that resume one file cannot count a failure twice.
---@param actor string|integer  its id or number
---@param outcome phub.each.outcome
---@param failures integer
function Progress:add(actor, outcome, failures)
  if outcome == "failed" then
    self.failures[actor] = math.max(self.failures[actor] or 0, failures)
  elseif type(actor) == "string" then
    self.by_id[actor] = outcome
  else
    local word, shift = place_of(actor)
    local others = (self.words[word] or 0) & ~(MASK << shift)
    self.words[word] = others | CODES[outcome] << shift
  end
end

--- Sets the item's outcome and failures.
---@param item phub.each.item
function Progress:apply(item)
  local word, shift = place_of(item.number)
  item.outcome = OUTCOMES[(self.words[word] or 0) >> shift & MASK] or self.by_id[item.id]
  item.failures = math.max(self.failures[item.number] or 0, self.failures[item.id] or 0)
end

return progress
