-- A server whose state has any size, and whose start on another node may be slow.
local phub = require "phub"

local ballast = {}

function ballast.init(options)
  if options.slow_on == phub.node.self() then phub.process.sleep(options.ms) end
  return { text = "" }
end

--- Returns the size of the state.
function ballast.handle_call(state, bytes)
  if bytes > 0 then state.text = ("x"):rep(bytes) end
  return #state.text
end

function ballast.start_link(options) return phub.gen_server.start_link(ballast, options) end

return ballast
