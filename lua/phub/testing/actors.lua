-- The option `actors` of a cluster: each node loads a file of actor types and calls actor.start, as `phub serve` does.
local core = require "phub.core"
local shell = require "phub.testing.shell"

local actors = {}
actors.__index = actors

---@class phub.testing.actors : phub.actor.start_options
---@field [1] string  the file

---@param given string|phub.testing.actors
---@param size integer  of the cluster
---@return table
function actors.new(given, size)
  local options = { cluster_size = math.max(size, 1) }
  for key, value in pairs(type(given) == "table" and given or { given }) do options[key] = value end
  local self = setmetatable({ file = table.remove(options, 1), files = {}, options = options }, actors)
  if options.storage == nil then self.folder = shell.make_folder() end
  return self
end

--- Fills the directories of the first nodes.
---@param backup phub.backup.contents
---@param count integer
function actors:restore(backup, count)
  core.expect_run() -- a restore leaves a runnable process, and a test need not call phub.run
  for number = 1, count do
    local directory = self.folder .. "/" .. number
    assert(core.make_storage_directory(directory))
    assert(core.restore_directory(directory, backup.hub, backup.entries, backup.identity))
  end
end

local function serve(file, options, folder)
  local beside = file:match "^.*/" or "./"
  package.path = ("%s?.lua;%s?/init.lua;%s"):format(beside, beside, package.path)
  local actor = require "phub.actor"
  dofile(file)
  options.storage = options.storage or folder
  actor.start(options)
end

---@param node phub.testing.node
function actors:start(node)
  local file = self.files[node.number] or self.file
  node:run(serve, file, self.options, self.folder and self.folder .. "/" .. node.number)
end

--- Removes the storages.
function actors:close()
  if self.folder then shell.remove_folder(self.folder) end
  self.folder = nil
end
actors.__gc = actors.close

return actors
