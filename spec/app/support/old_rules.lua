-- Has a node begin its runs as an earlier release does, for specs that need many journals of that release.
local rules = require "phub.app.once.replay.rules"

local old_rules = {}

local VERSIONS = { [3] = 2, [4] = 3, [9] = 4 } -- of the journals; 0.2.0 has written none

--- Until the node restarts. `release` is 4 for 0.4.0.
function old_rules.follow(release)
  local for_run, new_head = rules.for_run, rules.new_head
  function rules.for_run(self) return self.journal and for_run(self) or rules.OF_RELEASE[release] end
  function rules.new_head(self, run)
    if release >= 10 then return new_head(self, run) end
    return { message = run.message, version = VERSIONS[release] }
  end
end

--- The same as a line of a program.
function old_rules.code(release) return ('require "spec.app.support.old_rules".follow(%d) '):format(release) end

return old_rules
