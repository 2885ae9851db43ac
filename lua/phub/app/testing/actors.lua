-- The option `actors` of a cluster: each node loads a file of actor types and calls actor.start, as `phub serve` does.
local core = require "phub.core"
local shell = require "phub.testing.shell"

local actors = {}
actors.__index = actors

---@class phub.testing.actors : phub.actor.start_options
---@field [1] string  the file

---@param given string|phub.testing.actors
---@param size integer  of the cluster
---@param is_real? boolean
---@return table
function actors.new(given, size, is_real)
  local options = { cluster_size = math.max(size, 1) }
  for key, value in pairs(type(given) == "table" and given or { given }) do options[key] = value end
  local self = setmetatable({ file = table.remove(options, 1), files = {}, options = options }, actors)
  if options.storage == nil then self.folder = shell.make_folder() end
  if options.storage and not is_real then self.database_folder = shell.make_folder() end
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

local function read(path)
  local file <close> = io.open(path)
  return file and file:read "a"
end

-- The names under which `require` finds the file: "shop" and "app.shop" for app/shop.lua.
local function module_names(file)
  local names, name = {}, nil
  local folders = {}
  for part in file:gsub("%.lua$", ""):gsub("/init$", ""):gmatch "[^/]+" do table.insert(folders, 1, part) end
  for _, part in ipairs(folders) do
    name = name and part .. "." .. name or part
    local found = package.searchpath(name, package.path)
    if found and read(found) == read(file) then table.insert(names, name) end
  end
  return names
end

-- The test's functions may also require the file, which must declare its types only once.
local function serve(file, names, options, folder, database_folder)
  local beside = file:match "^.*/" or "./"
  package.path = ("%s?.lua;%s?/init.lua;%s"):format(beside, beside, package.path)
  local actor = require "phub.app.actor"
  local module
  for _, name in ipairs(names) do module = module or package.loaded[name] end
  module = module or dofile(file) or true
  for _, name in ipairs(names) do package.loaded[name] = module end
  options.storage = folder or options.storage
  require "phub.app.actor.base.hub".simulated_directory = database_folder
  actor.start(options)
end

---@param node phub.testing.node
function actors:start(node)
  local file = self.files[node.number] or self.file
  node:run(serve, file, module_names(file), self.options, self.folder and self.folder .. "/" .. node.number,
    self.database_folder)
end

--- Removes the storages.
function actors:close()
  if self.folder then shell.remove_folder(self.folder) end
  if self.database_folder then shell.remove_folder(self.database_folder) end
  self.folder, self.database_folder = nil, nil
end
actors.__gc = actors.close

return actors
