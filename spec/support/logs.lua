-- Assertions about a log that hold however slow the machine is.
local assert = require "luassert"

local logs = {}

local SLOW_MACHINE = {
  "warn: the node was blocked for ",
  "warn: the node has been blocked for ",
  "warn: hub .-: its disk is slow: ",
}

--- The log without the warnings about a slow machine.
function logs.without_slowness(log)
  return (log:gsub("[^\n]*\n", function(line)
    for _, pattern in ipairs(SLOW_MACHINE) do
      if line:find(pattern) then return "" end
    end
  end))
end

--- Fails for a warning about a line of the program (doc/api/mistakes.md).
function logs.assert_no_advice(log)
  assert.not_matches("warn: [^\n:]+:%d+: ", log)
end

function logs.assert_empty(log, message)
  assert.equal("", logs.without_slowness(log), message)
end

return logs
