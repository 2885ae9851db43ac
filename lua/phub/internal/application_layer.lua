-- Loads the tables with which the application layer extends the tools of hubs. Only their entry points use this module.
local application_layer = {}

-- Decided while phub itself is being loaded. A later search could also fail for lack of file descriptors, or because
-- the program has changed package.path, and that must be an error.
local is_installed = pcall(require, "phub.app")

--- Raises if the layer is installed, and the module does not load.
---@param name string  of a module of the application layer
---@return table?  nil if hubs are installed alone
function application_layer.load(name)
  if not is_installed then return nil end
  return (require(name))
end

return application_layer
