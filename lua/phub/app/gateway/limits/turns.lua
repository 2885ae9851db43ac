-- Lets users take turns at work that cannot be preempted and grows with their input: reading and writing JSON, and views.
--
-- A user whose work has filled a turn pauses. Meanwhile the node polls its sockets and runs everybody else's requests.
local core = require "phub.core"

--- Work on a text up to this size costs less than the rest of its request, and needs no turn.
local turns = { SHORT_BYTES = 256 }

local TURN_MS, PAUSE_MS = 5, 1

local now = core.now

---@class phub.gateway.turn_taker
---@field turn integer  the number of the current turn
---@field spent number  ms of that turn

--- Waits until the taker may work. The caller must then call `turns.finish` with the result.
---@param taker phub.gateway.turn_taker
---@return number began
function turns.await(taker)
  while taker.spent >= TURN_MS do
    local turn = taker.turn
    core.sleep(PAUSE_MS)
    if taker.turn == turn then taker.turn, taker.spent = turn + 1, 0 end
  end
  return now()
end

---@param taker phub.gateway.turn_taker
---@param began number
---@param ... any  is returned
---@return any ...
function turns.finish(taker, began, ...)
  taker.spent = taker.spent + now() - began
  return ...
end

--- Returns `fn(...)`, which runs in one of the taker's turns.
---@param taker phub.gateway.turn_taker
---@param fn function
---@param ... any
---@return any ...
function turns.run(taker, fn, ...) return turns.finish(taker, turns.await(taker), fn(...)) end

--- Waits for a turn, and counts an estimate for work whose end the caller cannot see.
---@param taker phub.gateway.turn_taker
---@param ms? number  default: the whole turn
function turns.spend(taker, ms)
  turns.await(taker)
  taker.spent = taker.spent + (ms or TURN_MS)
end

return turns
