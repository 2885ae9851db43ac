-- Reads the words of `phub restore --only`: ids, types, and the names of lists.
local actor_ids = require "phub.app.command.base.actor_ids"
local backup_file = require "phub.backup.format.file"
local bulk = require "phub.command.base.bulk"
local core = require "phub.core"

local IS_INPUT = { ["-"] = true, ["/dev/stdin"] = true }

---@class phub.restore.wanted
---@field ids string[]  each once, in the given order
---@field has_id table<string, true>
---@field types table<string, true>

---@param wanted phub.restore.wanted
---@param id string
local function add_id(wanted, id)
  if not wanted.has_id[id] then table.insert(wanted.ids, id) end
  wanted.has_id[id] = true
end

---@param path string
---@return string? text
---@return string? problem
local function read_text(path)
  if IS_INPUT[path] then return io.stdin:read "a" end
  if backup_file.is_backup(path) then return nil, "this is a backup, and no list of ids" end
  local file <close>, problem = io.open(path, "rb")
  if not file then return nil, ("an id, a type or a list expected (%s)"):format(problem) end
  return file:read "a"
end

---@param wanted phub.restore.wanted
---@param path string
---@return string? problem
local function add_list(wanted, path)
  local text, problem = read_text(path)
  if not text then return problem end
  if text == "" then return "the list is empty, so it has no actor to restore. Has its command failed?" end
  local created = 0
  problem = actor_ids.read(text, function(id, change)
    if change == "created" then created = created + 1 else add_id(wanted, id) end
  end)
  if created > 0 then bulk.note(("leaving alone %s listed as created"):format(bulk.counted(created, "actor"))) end
  if problem and actor_ids.as_type(path) then
    return ('%s. For the type instead of this file, write "%s:"'):format(problem, path)
  end
  return problem
end

--- Blocks while a pipe is open, so it must precede the connection to a node.
---@param given table
---@return phub.restore.wanted?
---@return string? problem
return function(given)
  local wanted, has_read_input = { ids = {}, has_id = {}, types = {} }, false
  for _, word in ipairs(given.only) do
    local type_name = actor_ids.as_type(word)
    if actor_ids.type_of(word) then
      add_id(wanted, word)
    elseif type_name and select(2, core.real_path(word)) ~= "file" then
      wanted.types[type_name] = true
    else
      local problem = add_list(wanted, word)
      if problem then return nil, ("--only %s: %s"):format(word, problem) end
      has_read_input = has_read_input or IS_INPUT[word]
    end
  end
  if not wanted.ids[1] and not next(wanted.types) then return nil, "--only: the list has no actor to restore" end
  if has_read_input and not given.yes then core.read_from_terminal() end
  return wanted
end
