-- What unsteady_spec.lua shares with its counterpart in spec/app.
local command = require "spec.support.simulated_command"
local phub = require "phub"

local NODE = { heartbeat_timeout = 2000 }
local CHILDREN, STEADY_MS = 30, 65000

local function id_of(i) return "cart:" .. i end

-- Wakes all children, and counts those on the node.
local function count_on(node)
  return node:run(function()
    local n = 0
    for i = 1, CHILDREN do
      if package.loaded["phub.actor"] then assert(require "phub.actor" "cart"(i):add()) end
      local pid = assert(phub.get_pid("actors", id_of(i)))
      if pid.node == phub.node.self() then n = n + 1 end
    end
    return n
  end)
end

local function flap(cluster, times, sides, down_ms)
  for _ = 1, times do
    cluster:cut(table.unpack(sides or { { 1, 2 }, { 3 } }))
    cluster:sleep(down_ms or 4000)
    cluster:heal()
    cluster:sleep(8000)
  end
end

local function status(cluster) return (select(2, command(cluster[1], { "status" }))) end

local function it_gets_no_children(name, start, reason, sides, down_ms)
  it(name .. " gets no children until it is steady", function()
    local cluster <close> = start()
    flap(cluster, 2, sides, down_ms)
    assert(count_on(cluster[3]) > 0)
    flap(cluster, 1, sides, down_ms)
    assert.equal(0, count_on(cluster[3]))
    local text = status(cluster)
    assert.matches("takes no children, because it keeps losing " .. reason, text, 1, true)
    assert.not_matches("drained", text)
    assert.equal(1, (command(cluster[1], { "ready" })))
    cluster:sleep(STEADY_MS)
    assert(count_on(cluster[3]) > 0)
    assert.equal(0, (command(cluster[1], { "ready" })))
  end)
end

local function freeze(cluster, numbers, ms)
  for _ = 1, 4 do
    for _, i in ipairs(numbers) do cluster[i]:pause() end
    cluster:sleep(ms or 4000)
    for _, i in ipairs(numbers) do cluster[i]:resume() end
    cluster:sleep(8000)
  end
end

local function was_unsteady(node)
  return node.cluster:log():find(("%%d  %d [^\n]*this node keeps losing"):format(node.number)) ~= nil
end

local function it_freezes(name, start)
  it(name .. " is unsteady", function()
    local cluster <close> = start()
    freeze(cluster, { 3 })
    assert.equal(0, count_on(cluster[3]))
    assert.is_true(was_unsteady(cluster[3]))
    assert.is_false(was_unsteady(cluster[1]) or was_unsteady(cluster[2]))
  end)

  it(name .. " does not make a healthy minority unsteady", function()
    for _, ms in ipairs { 1700, 4000 } do
      local cluster <close> = start()
      freeze(cluster, { 2, 3 }, ms)
      assert.is_false(was_unsteady(cluster[1]))
    end
  end)

  it(name .. " is not unsteady if all nodes freeze together", function()
    local cluster <close> = start()
    freeze(cluster, { 1, 2, 3 })
    assert.not_matches("keeps losing", cluster:log())
  end)
end

return {
  NODE = NODE,
  CHILDREN = CHILDREN,
  STEADY_MS = STEADY_MS,
  id_of = id_of,
  count_on = count_on,
  flap = flap,
  status = status,
  it_gets_no_children = it_gets_no_children,
  it_freezes = it_freezes,
}
