-- The child of most groups, and its specs.
local phub = require "phub"

local counter = { AWAIT = { awaitable = true, timeout = 600000, await_timeout = 600000 } }

function counter.start() return phub.gen_server.start_link(counter) end
function counter.init() return { n = 0 } end
function counter.handle_call(state) return state.n end
function counter.handle_cast(state) state.n = state.n + 1 end
function counter.handle_info() end

function counter.id(i) return "child-" .. i end
function counter.spec(i) return { id = counter.id(i), start = { "spec.bench.breadth.counter", "start" } } end

--- Waits for a start or a stop, which has to succeed.
function counter.await(future, err)
  local result = assert(future, err):await()
  assert(result.status == "ok")
  return result
end

return counter
