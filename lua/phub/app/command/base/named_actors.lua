-- Reads the words that name actors for `phub each` and `phub restore --only`: ids, types, and the names of lists.
local actor_ids = require "phub.app.command.base.actor_ids"
local backup_file = require "phub.backup.format.file"
local core = require "phub.core"
local out = require "phub.command.base.print"

local named_actors = {}

local IS_INPUT = { ["-"] = true, ["/dev/stdin"] = true }

---@class phub.command.named_actors
---@field ids string[]  each once, in the given order
---@field has_id table<string, true>
---@field types table<string, true>
---@field skipped integer

---@class phub.command.named_actors.options
---@field skips? phub.archive.change  leaves out the lines of a list that have this word
---@field will_ask boolean  the command needs the terminal afterwards

---@param named phub.command.named_actors
---@param id string
local function add_id(named, id)
  if not named.has_id[id] then table.insert(named.ids, id) end
  named.has_id[id] = true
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

---@param named phub.command.named_actors
---@param path string
---@param options phub.command.named_actors.options
---@return string? problem
local function add_list(named, path, options)
  local text, problem = read_text(path)
  if not text then return problem end
  if IS_INPUT[path] and options.will_ask then core.read_from_terminal() end
  local is_empty = true
  problem = actor_ids.read(text, function(id, change)
    is_empty = false
    if change and change == options.skips then named.skipped = named.skipped + 1 else add_id(named, id) end
  end)
  if problem and actor_ids.as_type(path) then
    return ('%s. For the type instead of this file, write "%s:"'):format(problem, path)
  end
  return problem or is_empty and "the list is empty. Has its command failed?" or nil
end

---@param word string
---@return string?  nil unless the word names a type, and no file
function named_actors.as_type(word)
  return select(2, core.real_path(word)) ~= "file" and actor_ids.as_type(word) or nil
end

--- Blocks while a pipe is open, so it must precede the connection to a node.
---@param words string[]
---@param options phub.command.named_actors.options
---@return phub.command.named_actors?
---@return string? problem
function named_actors.read(words, options)
  local named = { ids = {}, has_id = {}, types = {}, skipped = 0 }
  for _, word in ipairs(words) do
    local type_name, problem = named_actors.as_type(word), nil
    if word:find "%c$" then
      problem = "it ends in a control character, like a line from Windows. Give the name of the list instead"
    elseif actor_ids.type_of(word) then
      add_id(named, word)
    elseif type_name then
      named.types[type_name] = true
    else
      problem = add_list(named, word, options)
    end
    if problem then return nil, ("%s: %s"):format(out.plain(word), problem) end
  end
  return named
end

return named_actors
