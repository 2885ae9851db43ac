-- The options of testing.cluster that concern actors, journals and their effects.
local callable = require "phub.internal.callable"

local cluster_options = {}

---@class phub.testing.options
---@field actors? string|phub.testing.actors  a file of actor types, which each node serves after `setup`
---@field from? string  a file of `phub backup`, with whose actors the cluster begins
---@field http? fun(request: phub.testing.request): phub.testing.response?  answers phub.http instead of the network
---@field sql? phub.testing.sql  answers phub.sql instead of a database
---@field rehearse? boolean  each method with a journal runs again as a replay, and a difference fails the test

cluster_options.CHECKS = {
  rehearse = function(v) return type(v) ~= "boolean" and "true or false" end,
  http = function(v) return not callable.is(v) and "a function that answers requests" end,
  sql = function(v) return not callable.is(v) and "a function that answers statements" end,
  actors = function(v)
    return type(type(v) == "table" and v[1] or v) ~= "string" and "a file, or { file, options of actor.start },"
  end,
  from = function(v) return type(v) ~= "string" and "a file of phub backup" end,
}

---@param options phub.testing.options
---@return phub.backup.contents?
---@return string? problem
local function read_backup(options)
  if options.real then return nil, "real nodes would repeat the requests of production: leave out real" end
  if not options.actors then return nil, "the option actors is missing" end
  if type(options.actors) == "table" and options.actors.storage ~= nil then
    return nil, "a backup of either storage is restored into directories: leave out storage"
  end
  local backup, problem = require "phub.backup.format.file".read(options.from, "actors")
  if backup and backup.hub ~= "actors" then return nil, ("a backup of hub %s has no actors"):format(backup.hub) end
  return backup, problem
end

--- Reads the file of the option `from` into the field `backup`.
---@param options table
---@return string? problem
function cluster_options.complete(options)
  if not options.from then return nil end
  local backup, problem = read_backup(options)
  if not backup then return ("from: %s"):format(problem) end
  options.backup = backup
  options.time = options.time or backup.time * 1000
  return nil
end

return cluster_options
