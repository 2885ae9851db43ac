-- skip: address thread valgrind (no code of phub's runs)
-- The checker of spec.support.history, against a search through all orders.
local history = require "spec.support.history"
local seed_random = require "spec.support.seed_random"

local function has_order(ops, done, count, writer)
  local first_return = math.huge
  for _, op in ipairs(ops) do
    if not done[op] and op.returned then first_return = math.min(first_return, op.returned) end
  end
  if first_return == math.huge then return true end
  for _, op in ipairs(ops) do
    local fits = not op.returned or op.count == count and op.writer == writer
    if not done[op] and op.invoked <= first_return and fits then
      done[op] = true
      local found = has_order(ops, done, op.increments and count + 1 or count, op.increments and op.token or writer)
      done[op] = nil
      if found then return true end
    end
  end
  return false
end

-- A counter that now and then falls back to an earlier state, or repeats an increment.
local function random_history()
  local ops, states = {}, { { count = 0, writer = "none" } }
  for i = 1, 7 do
    local op = { token = "t" .. i, increments = math.random(3) > 1, invoked = 10 * i - math.random(30) }
    local state = states[math.random(6) == 1 and math.random(#states) or #states]
    if math.random(4) > 1 then
      op.returned, op.count, op.writer = 10 * i + math.random(30), state.count, state.writer
    end
    if op.increments then state = { count = state.count + (math.random(20) == 1 and 2 or 1), writer = op.token } end
    ops[i], states[#states + 1] = op, state
  end
  return ops
end

describe("the check of a history", function()
  it("agrees with an exhaustive search", function()
    seed_random()
    local verdicts = { [true] = 0, [false] = 0 }
    for i = 1, 5000 do
      local ops = random_history()
      local passes, problem = pcall(history.check, { counter = ops })
      assert(passes == has_order(ops, {}, 0, "none"), ("history %d: %s"):format(i, problem))
      verdicts[passes] = verdicts[passes] + 1
    end
    assert.is_true(verdicts[true] > 1000 and verdicts[false] > 1000)
  end)
end)
