-- For a spec that uses `testing.cluster { real = true }` and runs under valgrind.
-- Real nodes run this process's executable. Under valgrind that is the tool, which only its wrapper can start.
if os.getenv "VALGRIND_LUA" then
  local new_world = require "phub.testing.processes"
  package.loaded["phub.testing.processes"] = function()
    local world = new_world()
    world.lua = assert(os.getenv "LUA")
    return world
  end
end
