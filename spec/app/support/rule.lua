-- Tests a rule of doc/dev/once_protocol.md. Its scenario has to pass, and to fail when the rule is taken out.
local once = require "spec.support.once"

--- Takes busted's functions, and returns rule(title, breakages, scenario).
--- breakages: by name, { module of lua/phub/app/once, its text, the text that breaks the rule }
return function(it, assert)
  return function(title, breakages, scenario)
    it(title, scenario)
    for name, breakage in pairs(breakages) do
      it(("%s: fails with %s"):format(title, name), function()
        once.check_breakage(breakage)
        once.breakage = breakage
        local ok, err = pcall(scenario)
        once.breakage = nil
        assert.is_false(ok)
        local message = tostring(type(err) == "table" and err.message or err)
        assert.matches("Expected", message) -- an assertion, and no accident
      end)
    end
  end
end
