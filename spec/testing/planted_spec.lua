-- The kit finds faults that users make. Each of ten is planted into spec/support/till.lua, where it does no harm as long as
-- the cluster is well, and one spec of a few lines fails within 200 seeds. PHUB_SPEC_FULL=1: without a fault it passes with
-- all of them.
local testing = require "phub.testing"
local phub = require "phub"

local file <close> = assert(io.open "spec/support/till.lua")
local SOURCE = file:read "a"

-- The spec that a user would write.
local function pays_each_order_once(source, faults)
  local cluster <close> = testing.cluster { timeout = 600000, setup = function()
    package.loaded.till = assert(load(source, "=till"))()
    package.loaded.till.open()
  end }
  cluster[1]:run(function() require "till".shop(200) end)
  cluster:faults { n = faults, kinds = { "pause", "cut", "slow" }, nodes = { 2, 3 } }
  cluster[1]:run(function() while not require "till".done do phub.process.sleep(100) end end)
  cluster:settle()
  assert.equal(200, cluster[2]:run(function() return phub.call("shop", "till", "sum") end))
end

-- What it is, and the wrong code in the place of the right one.
local FAULTS = {
  { "the state stays behind", "{ handover = true }", "{ handover = false }" },
  { "the state is thrown away at the new place", "  return state\nend\n\nlocal spec",
    "  return till.init()\nend\n\nlocal spec" },
  { "after a cut the orders of one side are forgotten", "function till.alter_handover_state(state, other)",
    "function till.alter_handover_state(state, other)\n  if state.sum > 0 then return state end" },
  { "after a cut those of the other side are forgotten", "function till.alter_handover_state(state, other)",
    "function till.alter_handover_state(state, other)\n  if state then return other end" },
  { "after a cut orders are added twice", "    if not state.orders[id] then state.sum = state.sum + amount end",
    "    state.sum = state.sum + amount" },
  { "after a cut orders are put together, and the sum is not",
    "    if not state.orders[id] then state.sum = state.sum + amount end\n", "" },
  { "the orders do not move with the sum", "function till.alter_handover_state(state, other)",
    "function till.prepare_handover_state(state) return { orders = {}, sum = state.sum } end\n"
    .. "function till.alter_handover_state(state, other)\n  if state.sum == 0 then return other end" },
  { "an order that is sent again is counted again", "  if not state.orders[order.id] then\n", "  do\n" },
  { "the answer comes before the work, which does not move", "function till.handle_call(state, order)\n", [[
      function till.handle_info(state, order)
        state.orders[order.id], state.sum = order.amount, state.sum + order.amount
      end
      function till.handle_call(state, order)
        if order.id and not state.orders[order.id] then
          process.send_after(50, process.self(), order)
          return "paid"
        end
    ]] },
  { "a customer takes an error for a yes", '500) ~= "paid" do process.sleep(100) end', "500) == false do end" },
}

local function plant(fault)
  local source = SOURCE
  for i = 2, #fault, 2 do
    local first, last = source:find(fault[i], 1, true)
    assert(first and not source:find(fault[i], last, true), fault[i])
    source = source:sub(1, first - 1) .. fault[i + 1] .. source:sub(last + 1)
  end
  return source
end

describe("a spec of a few lines", function()
  local stderr = io.stderr
  setup(function() rawset(io, "stderr", { write = function() end }) end) -- what led to each failure
  teardown(function() rawset(io, "stderr", stderr) end)

  it("passes where there is no fault", function()
    testing.seeds(os.getenv "PHUB_SPEC_FULL" and 200 or 20, function() pays_each_order_once(SOURCE, 8) end)
  end)

  for _, fault in ipairs(FAULTS) do
    it("finds that " .. fault[1], function()
      local source = plant(fault)
      pays_each_order_once(source, 0)
      local ok, err = pcall(testing.seeds, 1000, function() pays_each_order_once(source, 8) end)
      assert.is_false(ok)
      assert.matches("Expected objects to be equal.*seed %d+", type(err) == "table" and err.message or err)
    end)
  end
end)
