-- Groups of failures that have one cause, and their texts.
local causes = require "phub.internal.causes"

local groups = {}

---@class phub.inspect.group
---@field cause phub.cause  with the error of the example
---@field count integer
---@field example string  the id of one child
---@field children? string[]  the ids of all
---@field unlisted? integer  see phub.problem

local FORMATS = {
  suspended = { one = "%s is suspended in the %s `%s`%s", several = "%d %ss `%s` are suspended%s (for example %s)" },
  failing_casts = { one = "%s has a failing %s `%s`%s", several = "%d %ss `%s` keep failing%s (for example from %s)" },
  errors = { one = "%s has failed in the %s `%s`%s", several = "%d runs of the %s `%s` have failed%s (last in %s)" },
}

--- Adds a group to another one of the same cause. The lowest id is the example, so that the text is steady.
---@param group phub.inspect.group|phub.problem
---@param other phub.inspect.group|phub.problem
function groups.merge(group, other)
  group.count = group.count + other.count
  if group.children or other.children then
    group.children = group.children or { group.example }
    for _, id in ipairs(other.children or { other.example }) do
      if id ~= group.children[#group.children] then table.insert(group.children, id) end
    end
  end
  if other.unlisted then group.unlisted = (group.unlisted or 0) + other.unlisted end
  if group.example <= other.example then return end
  group.example = other.example
  group.cause = other.cause
end

--- The failures of one child must be added in a row.
---@param by_key table<string, phub.inspect.group>
---@param id string
---@param cause phub.cause
function groups.add(by_key, id, cause)
  local new = { cause = cause, count = 1, example = id, children = { id } }
  if by_key[cause.key] then groups.merge(by_key[cause.key], new) else by_key[cause.key] = new end
end

---@param kind string  "suspended", "failing_casts" or "errors"
---@param group phub.inspect.group|phub.problem
---@return string
function groups.text(kind, group)
  local cause, formats = assert(group.cause), FORMATS[kind]
  if group.count == 1 then return formats.one:format(group.example, cause.what, cause.name, causes.text(cause)) end
  return formats.several:format(group.count, cause.what, cause.name, causes.text(cause), group.example)
end

--- The largest group first.
---@generic T
---@param by_key table<string, T>
---@return T[]
function groups.sorted(by_key)
  local list = {}
  for _, group in pairs(by_key) do table.insert(list, group) end
  table.sort(list, function(a, b)
    if a.count ~= b.count then return a.count > b.count end
    return a.cause.key < b.cause.key
  end)
  return list
end

return groups
