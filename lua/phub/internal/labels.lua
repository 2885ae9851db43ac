-- The labels of a node: their rules, and their form NAME=VALUE.
local sorted_keys = require "phub.internal.sorted_keys"

local labels = {}

local MOST, MOST_BYTES = 16, 255 -- as in core/hub/base/spec.h

---@alias phub.labels table<string, string>

---@param text any
---@param pattern string
---@return boolean
local function fits(text, pattern)
  return type(text) == "string" and #text <= MOST_BYTES and text:find(pattern) ~= nil
end

---@param value any
---@return string? expected
function labels.check(value)
  if type(value) ~= "table" then return 'a table such as { gpu = "yes" } expected' end
  local count = 0
  for name, text in next, value do
    count = count + 1
    if count > MOST then return ("at most %d labels expected"):format(MOST) end
    if not fits(name, "^[A-Za-z0-9_./-]+$") then
      return ("names of 1 to %d letters, digits and _ . / - expected"):format(MOST_BYTES)
    end
    if not fits(text, "^[!-~]+$") then
      return ("a string of 1 to %d ASCII characters without spaces expected for %s"):format(MOST_BYTES, name)
    end
  end
  return nil
end

--- Reads words such as "gpu=yes", several of which may be joined by commas.
---@param words string[]
---@return phub.labels?
---@return string? expected
function labels.parse(words)
  local all = {}
  for word in table.concat(words, ","):gmatch "[^,%s]+" do
    local name, text = word:match "^([^=]*)=(.*)$"
    if not name then return nil, "NAME=VALUE expected" end
    if all[name] and all[name] ~= text then return nil, ("one value for %s expected"):format(name) end
    all[name] = text
  end
  local expected = labels.check(all)
  if expected then return nil, expected end
  return all
end

--- As "disk=ssd gpu=yes".
---@param all phub.labels
---@return string
function labels.text(all)
  local words = {}
  for i, name in ipairs(sorted_keys(all)) do words[i] = name .. "=" .. all[name] end
  return table.concat(words, " ")
end

return labels
