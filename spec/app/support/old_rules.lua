-- Has a node begin its runs under the rules of an earlier release, for specs that need many such journals.
local rules = require "phub.app.once.replay.rules"

local old_rules = {}

--- Until the node restarts. `release` is 4 for 0.4.0.
function old_rules.follow(release)
  local for_run = rules.for_run
  function rules.for_run(self) return self.journal and for_run(self) or rules.OF_RELEASE[release] end
end

--- The same as a line of a program.
function old_rules.code(release) return ('require "spec.app.support.old_rules".follow(%d) '):format(release) end

return old_rules
