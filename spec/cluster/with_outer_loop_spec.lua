-- extra: repeats other specs
-- skip: thread (repeats other specs)
-- Some specs of this folder once more, with nodes that are guests in a loop of luasocket's. (All of them:
-- SPEC_OUTER_LOOP=1 make test RUN="...".)
-- timeout: 200
require "luv".os_setenv("SPEC_OUTER_LOOP", "1")

for _, name in ipairs { "join", "stands_still" } do
  describe("in another program's loop:", assert(loadfile(("spec/cluster/%s_spec.lua"):format(name), "t", _ENV)))
end
