-- The temporary folders of a cluster.
local core = require "phub.core"
local shell_word = require "phub.internal.shell_word"

local shell = {}

--- Makes a private folder in TMPDIR, or raises.
---@return string  its absolute path
function shell.make_folder()
  local parent = (os.getenv "TMPDIR" or ""):match ".+" or "/tmp"
  local folder, problem = core.make_private_directory(parent .. "/phub-testing-XXXXXX")
  if not folder then error(("cannot make a folder in %s (TMPDIR): %s"):format(parent, problem), 0) end
  return (assert(core.real_path(folder)))
end

--- Removes a folder with all that it holds.
---@param folder string
---@return boolean?
function shell.remove_folder(folder) return (os.execute("rm -rf " .. shell_word(folder))) end

return shell
