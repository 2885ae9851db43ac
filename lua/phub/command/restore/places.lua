-- Matches the values of --storage with the hubs of a backup.
local storage = require "phub.hub.storage"
local storage_argument = require "phub.command.base.storage_argument"

local places = {}

local DONE = "done"

---@class phub.restore.place
---@field hub? string  nil if that is known only after the backup has been read
---@field storage? string  nil: the running nodes, or a dry run

---@param text string
---@return string?
---@return string? problem
local function read_storage(text)
  if text == "" then return nil, "--storage: a directory or a PostgreSQL URL expected" end
  return storage_argument.read_option(text)
end

--- The id of a hub may contain "=", so the longest one counts.
---@param word string
---@param hubs string[]
---@return string? hub
---@return string rest
local function split(word, hubs)
  local found
  for _, hub in ipairs(hubs) do
    local is_prefix = word:sub(1, #hub + 1) == hub .. "="
    if is_prefix and #hub > #(found or "") then found = hub end
  end
  return found, found and word:sub(#found + 2) or word
end

--- The NAME of a word that reads like NAME=PLACE. Without this check, a mistyped hub would be taken for a directory.
---@param word string
---@return string?
function places.name_in(word)
  local name, rest = word:match "^([^/=]+)=(.*)$"
  local is_place = name and (storage.is_url(rest) or read_storage(word))
  return is_place and name or nil
end

---@param hubs string[]
---@return string
local function explain_several(hubs)
  local text = "the backup has several hubs. Restore them before the nodes start, with --storage %s=PLACE. " ..
    "HUB=done skips a hub that is restored already"
  return text:format(table.concat(hubs, "=PLACE --storage "))
end

--- Returns the hubs to restore. Several go only into storages: a running hub would cast into one that is still empty.
---@param given table
---@param hubs string[]  of the backup; empty if they are unknown
---@return phub.restore.place[]?
---@return string? problem
function places.assign(given, hubs)
  local by_hub = {} ---@type table<string, string|false>  false: it is skipped
  local is_directory_taken = {}
  for _, word in ipairs(given.storage or {}) do
    local hub, text = split(word, hubs)
    local unknown = not hub and places.name_in(word)
    if unknown then
      return nil, ("--storage: the backup has no hub %s, only %s. Write ./ before a directory with such a name")
        :format(unknown, table.concat(hubs, ", "))
    end
    local place, problem = read_storage(text)
    if not place then return nil, problem end
    if not hub and hubs[2] then return nil, explain_several(hubs) end
    local key = hub or hubs[1] or ""
    if by_hub[key] ~= nil then return nil, "--storage is given twice for one hub" end
    local is_skipped = hub and text == DONE
    by_hub[key] = not is_skipped and place
    if is_directory_taken[place] then return nil, "--storage: each hub needs a directory of its own" end
    is_directory_taken[place] = not is_skipped and not storage.is_url(place)
  end
  if not hubs[1] then return { { storage = by_hub[""] } } end
  local list = {}
  for _, hub in ipairs(hubs) do
    local lacks_storage = by_hub[hub] == nil and hubs[2] and not given["dry-run"]
    if lacks_storage then return nil, explain_several(hubs) end
    if by_hub[hub] ~= false then table.insert(list, { hub = hub, storage = by_hub[hub] }) end
  end
  if not list[1] then return nil, "--storage: all hubs are skipped" end
  return list
end

return places
