-- Shared objects from the C files of the specs.
local os_process = require "spec.support.os_process"

---@param name string  of a C file in a folder `support`, without its ending
---@return string path  of a temporary file, which the caller removes
return function(name)
  local path = os.tmpname()
  local source = assert(package.searchpath(name, "spec/support/?.c;spec/app/support/?.c"))
  local command = ("%s -shared -fPIC -pthread -o %s %s"):format(os.getenv "CC" or "cc", path, source)
  local result, _, errors = os_process.sh(command, 60000, { env = { LD_PRELOAD = false } })
  assert(result.code == 0, errors)
  return path
end
