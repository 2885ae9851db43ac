-- Which pairs of entries have met: an event of one began during an event of the other, or shortly after it.

local AFTERMATH_MS, NAMES_PER_LINE = 10000, 5

---@class year.meetings
---@field entries year.entry[]
---@field met table<year.entry, table<year.entry, true>>
local Meetings = {}
Meetings.__index = Meetings

---@param entries year.entry[]
---@return year.meetings
function Meetings.new(entries)
  local met = {}
  for _, entry in ipairs(entries) do met[entry] = {} end
  return setmetatable({ entries = entries, met = met }, Meetings)
end

---@param events year.event[]  of one life, in the order of their beginnings
function Meetings:add(events)
  for i, earlier in ipairs(events) do
    for j = i + 1, #events do
      local later = events[j]
      if later.began > (earlier.ended or math.huge) + AFTERMATH_MS then break end
      if not earlier.is_skipped and not later.is_skipped then
        self.met[earlier.entry][later.entry] = true
        self.met[later.entry][earlier.entry] = true
      end
    end
  end
end

---@param entries? year.entry[]  only the pairs among these
---@return string[]  for each entry, the later ones that it could have met and has not
---@return integer pairs
function Meetings:missing(entries)
  entries = entries or self.entries
  local lines, count = {}, 0
  for i, a in ipairs(entries) do
    local names = {}
    for j = i + 1, #entries do
      local b = entries[j]
      local can_meet = not a.storage or not b.storage or a.storage == b.storage
      if can_meet and not self.met[a][b] then table.insert(names, b.name) end
    end
    count = count + #names
    for first = 1, #names, NAMES_PER_LINE do
      local last = math.min(first + NAMES_PER_LINE - 1, #names)
      table.insert(lines, a.name .. " + " .. table.concat(names, ", ", first, last))
    end
  end
  return lines, count
end

return Meetings
