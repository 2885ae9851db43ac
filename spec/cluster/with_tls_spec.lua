-- extra: repeats other specs
-- skip: thread (repeats other specs)
-- Some specs of this folder once more, with nodes that talk TLS. (All of them: SPEC_TLS=1 make test RUN="...".)
require "luv".os_setenv("SPEC_TLS", "1")

for _, name in ipairs { "cookie", "formation", "join", "leave", "promise" } do
  describe("with TLS:", assert(loadfile(("spec/cluster/%s_spec.lua"):format(name), "t", _ENV)))
end
