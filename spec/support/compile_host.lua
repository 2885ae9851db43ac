-- Programs in C that embed Lua.
local os_process = require "spec.support.os_process"

local COMMAND = [[%s -Wall -Wextra -Werror -pthread -o %s %s $(pkg-config --cflags --libs "$(.ci/find-lua module %s)")]]

---@param source string  the path of a C file
---@return string path  of a temporary file, which the caller removes
return function(source)
  local path = os.tmpname()
  local command = COMMAND:format(os.getenv "CC" or "cc", path, source, _VERSION:match "[%d.]+")
  local result, _, errors = os_process.sh(command, 60000, { env = { LD_PRELOAD = false } })
  assert(result.code == 0, errors)
  return path
end
