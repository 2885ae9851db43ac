-- extra: keeps real nodes under heavy load
-- skip: address thread (mostly waits for timeouts)
-- Promise 2 over real links: five nodes on hosts of their own, whose network is cut, one way too, goes
-- down, is slow, or far. Afterwards, and where they stay in one view meanwhile too, all views and
-- registries are equal, what was answered is what runs, once, and answers every node by its id.
--
-- Needs root, for network namespaces. PHUB_SPEC_SEED=n: the storm's seed.
-- timeout: 400
local Storm = require "spec.support.storm"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"
local tally = require "spec.support.tally"
local SLOWER = require "spec.support.slower"

local HOSTS = 5
local TIMEOUT_MS = 1000 * SLOWER
local FAST = ("heartbeat_interval = %d, heartbeat_timeout = %d,"):format(TIMEOUT_MS // 10, TIMEOUT_MS)
local SLOW = "heartbeat_interval = 500, heartbeat_timeout = 4000," -- they alone do not fill a slow link
local PATIENT = "heartbeat_interval = 500, heartbeat_timeout = 15000,"
local SETTLE_MS = 20000
local STEPS = 60
local FULL = os.getenv "PHUB_SPEC_FULL"
local SEED = require "spec.support.seed"

local WATCH = [[
  downs = {}
  phub.node.monitor(function(event, name) if event == "nodedown" then downs[#downs + 1] = name end end)
]]

local missing = network.missing()

describe("over links that fail", function()
  local net, c, storm

  local function all() return { 1, 2, 3, 4, 5 } end

  local function add(host, join, more)
    local options = net:host(host, join, more or FAST)
    local node = c:add(options)
    node.host = host
    return node
  end

  -- Five nodes, each of which starts some children.
  local function begin(more)
    c = cluster.start(0)
    for i = 1, HOSTS do add(i, i > 1 and { 1 } or nil, more) end
    tally.hubs(c, SETTLE_MS)
    storm = Storm.new(c, { network = net, still_ms = 500 })
    for i = 1, HOSTS do storm:ask("start", storm:fresh(20), c[i]) end
    storm:collect(true)
  end

  local function each(nodes, fn)
    for _, i in ipairs(nodes) do fn(c[i]) end
  end

  local function sees(node, ...)
    local names = {}
    for _, i in ipairs { ... } do
      if c[i] ~= node then names[#names + 1] = c[i].name end
    end
    table.sort(names)
    local seen = node:sees()
    return table.concat(seen, " ") == table.concat(names, " "), node.name .. " sees " .. table.concat(seen, " ")
  end

  -- The view of each of these nodes becomes just these.
  local function apart(...)
    local nodes = { ... }
    each(nodes, function(node)
      eventually(function() return sees(node, table.unpack(nodes)) end, SETTLE_MS)
    end)
  end

  local function watch() each(all(), function(node) node:eval(WATCH) end) end

  local function downs()
    local list = {}
    each(all(), function(node)
      for _, name in ipairs(node:eval [[ return downs ]]) do list[#list + 1] = node.name .. " lost " .. name end
    end)
    return list
  end

  -- Some ids that are known to run, taken from what this one has.
  local function running(n)
    local ids = storm:take("runs", n, c[1])
    assert.equal(n, #ids)
    return ids
  end

  -- These nodes each start some children, and one of them stops some.
  local function work(nodes)
    local ids = running(10)
    each(nodes, function(node) storm:ask("start", storm:fresh(10), node) end)
    storm:ask("stop", ids, c[nodes[1]])
  end

  local function scenario(name, fn, more)
    it(name, function()
      if missing then return pending(missing) end
      net = network.open(HOSTS)
      if more == SLOW then net:limit_windows() end
      begin(more)
      storm:tell(fn)
      c:leave()
    end)
  end

  after_each(function()
    for _, node in ipairs(c or {}) do node.process:signal "cont" end
    local ok, err = true, nil
    if c then ok, err = pcall(c.leave, c) end
    for _, node in ipairs(not ok and c or {}) do node:kill() end
    if net then net:close() end
    c, net = nil, nil
    os_process.finish()
    assert(ok, err)
  end)

  scenario("two nodes that do not reach each other stay in one cluster by the others", function()
    watch()
    net:split({ 1 }, { 2 })
    work(all())
    storm:rest(2 * TIMEOUT_MS)
    work(all())
    storm:quiet()
    assert.same({}, downs())
    net:heal()
    work(all())
    storm:quiet()
    assert.same({}, downs())
  end)

  scenario("so do two of which only one hears the other", function()
    watch()
    net:cut(3, 1)
    net:cut(5, 4)
    work(all())
    storm:rest(2 * TIMEOUT_MS)
    storm:quiet()
    assert.same({}, downs())
    net:heal()
    storm:quiet()
  end)

  scenario("a node that nobody hears is alone, and comes back", function()
    for i = 2, HOSTS do net:cut(1, i) end
    work { 2, 3 }
    work { 1 }
    apart(1)
    apart(2, 3, 4, 5)
    storm:collect(true)
    net:heal()
    storm:quiet()
  end)

  scenario("two halves run all children each, and become one", function()
    net:split({ 1, 2 }, { 3, 4, 5 })
    apart(1, 2)
    apart(3, 4, 5)
    for _, half in ipairs { { 1, 2 }, { 3, 4, 5 } } do
      local part = { live = function() return { c[half[1]], c[half[2]], c[half[3]] } end }
      tally.settle(part, tally.ids("c", 20 * HOSTS), SETTLE_MS)
    end
    work { 1, 2 }
    local same = storm:fresh(10)
    storm:ask("start", same, c[2]) -- on both sides
    storm:ask("start", same, c[3])
    work { 3, 4, 5 }
    storm:collect(true)
    net:heal()
    storm:quiet()
  end)

  scenario("a start or a stop that races a cut ends in what is answered", function()
    for _, sides in ipairs { { { 1, 2 }, { 3, 4, 5 } }, { { 4 }, { 1, 2, 3, 5 } }, { { 1, 3, 5 }, { 2, 4 } } } do
      each(all(), function(node) storm:ask("stop", running(5), node) end)
      each(all(), function(node) storm:ask("start", storm:fresh(5), node) end)
      net:split(table.unpack(sides))
      each(all(), function(node) storm:ask("stop", running(5), node) end)
      storm:rest(1.3 * TIMEOUT_MS)
      net:heal()
      storm:quiet()
    end
  end)

  scenario("a node whose interface goes down comes back with it", function()
    net:down(3)
    work { 1, 2 }
    apart(1, 2, 4, 5)
    apart(3)
    work { 3 }
    storm:collect(true)
    net:up(3)
    storm:quiet()
  end)

  scenario("a node that is killed and started again during a cut is one of all", function()
    net:split({ 1, 2 }, { 3, 4, 5 })
    apart(3, 4, 5)
    c[4]:kill()
    work { 1, 2 }
    local again = add(4, { 3 }, FAST .. ("name = %q"):format(c[4].name))
    again.name = c[4].name
    work { 3, 5 }
    storm:collect(true)
    net:heal()
    storm:quiet()
  end)

  scenario("a node leaves during a cut", function()
    net:split({ 1, 2 }, { 3, 4, 5 })
    work { 1, 2 }
    c[5]:stop(SETTLE_MS) -- perhaps before the others are known to be gone
    apart(1, 2)
    c[2]:stop(SETTLE_MS)
    net:heal()
    storm:quiet()
    net:split({ 1 }, { 3 }) -- now with 4 between them
    storm:rest(1.3 * TIMEOUT_MS)
    c[4]:stop(SETTLE_MS)
    apart(1)
    apart(3)
    net:heal()
    storm:quiet()
    net:split({ 1 }, { 3 }) -- alone
    c[3]:stop(SETTLE_MS)
    storm:quiet()
  end)

  scenario("a node that others needed to reach each other leaves as soon as they do without", function()
    c[4]:stop(SETTLE_MS)
    c[5]:stop(SETTLE_MS)
    net:split({ 1 }, { 2 })
    storm:rest(4 * TIMEOUT_MS)
    for i = 1, 2 do c[i]:eval(WATCH) end
    net:heal()
    c[3]:stop(SETTLE_MS)
    storm:quiet()
    for i = 1, 2 do assert.same({ c[3].name }, c[i]:eval [[ return downs ]]) end
  end)

  it("TCP does not back off during a short cut, and no call fails", function()
    if missing then return pending(missing) end
    net = network.open(2)
    c = cluster.start(0)
    add(1, nil, PATIENT)
    add(2, { 1 }, PATIENT)
    eventually(function() return sees(c[1], 2) end, SETTLE_MS)
    c[2]:eval [[
      local echo = { init = function() return {} end, handle_call = function(_, x) return x end }
      assert(phub.gen_server.start(echo, nil, { name = "echo" }))
    ]]
    c[1]:eval([[
      answers, failed = 0, nil
      local to = { "echo", ... }
      for _ = 1, 20 do -- so much that TCP does not take it for a link that is hardly used
        phub.process.spawn(function()
          while true do
            local ok, err = phub.gen_server.call(to, true, 20000)
            if not ok then failed = tostring(err) end
            answers = answers + 1
            phub.process.sleep(5)
          end
        end)
      end
      while answers < 1000 do phub.process.sleep(5) end
    ]], c[2].name)
    net:isolate(2)
    -- With pauses that double from 200 ms, the heartbeat timeout would close the connection after the sixth.
    eventually(function() return net:backoffs(1) >= 8 end, SETTLE_MS)
    c[1]:eval [[ answers = 0 ]]
    net:heal()
    eventually(function() return c[1]:eval [[ return answers ]] > 100 end, SETTLE_MS)
    assert.is_nil(c[1]:eval [[ return failed ]])
    c:leave()
  end)

  if SLOWER == 1 then -- nothing in them is for a sanitizer to find
    scenario("a slow link is no dead one", function()
      watch()
      net:slow(2, "64kbit")
      storm:ask("start", storm:fresh(30), c[2])
      storm:ask("start", storm:fresh(30), c[3])
      each({ 1, 3, 4, 5 }, function(node)
        c[2]:send([[ return phub.gen_server.cast({ "nobody", ... }, ("x"):rep(20000)) ]], node.name)
      end)
      eventually(function()
        storm:rest(1000)
        return net:slow_traffic(2) > 4 * 20000 -- which takes more than twice the heartbeat timeout
      end, 3 * SETTLE_MS)
      storm:collect(true)
      assert.same({}, downs(), ("%d bytes sent, %d packets dropped"):format(net:slow_traffic(2)))
      net:fast(2)
      storm:quiet()
      assert.same({}, downs())
    end, SLOW)

    it("a far network is as good as a near one", function()
      if missing then return pending(missing) end
      net = network.open(HOSTS)
      net:delay(200)
      begin()
      storm:tell(function()
        watch()
        work(all())
        storm:rest(TIMEOUT_MS)
        assert.same({}, downs())
        storm:quiet()
        c[5]:kill()
        storm:quiet()
        c[4]:stop(SETTLE_MS)
        storm:quiet()
      end)
      c:leave()
    end)
  end

  for i = 0, FULL and 19 or 0 do
    it("a storm ends in quiet (" .. i + 1 .. ")", function()
      if missing then return pending(missing) end
      math.randomseed(SEED + i)
      net = network.open(HOSTS)
      begin()
      storm:tell(function()
        storm:note("seed %d", SEED + i)
        storm:rage(STEPS)
        storm:quiet()
      end)
      c:leave()
    end)
  end
end)
