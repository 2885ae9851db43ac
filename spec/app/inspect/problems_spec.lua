-- The problems that a node reports of children with exactly_once.
local phub = require "phub"
local testing = require "phub.testing"
local operated = require "spec.support.operated"

local serve, problems = operated.serve, operated.problems

local function define_orders()
  local order = {}
  package.loaded.order = order
  function order.start() return phub.gen_server.start_link(order) end
  function order.init() return {} end
  function order.handle_call(_, request)
    if request == "hang" then phub.gen_server.step("ship", function() phub.process.sleep(600000) end) end
    if request == "pay" then
      phub.gen_server.step("work", function() assert(order.is_repaired, "the bank is down") end)
    end
    if request == "notify" then
      phub.cast("h", { id = "mail", start = { "order", "start" }, durable = true, exactly_once = true }, "paid")
    end
    return true
  end
  function order.handle_cast() error "no address" end
end

local function call(id, request, key)
  local spec = { id = id, start = { "order", "start" }, durable = true, exactly_once = true, sleep_after = 5000 }
  return select(2, phub.call("h", spec, request, { timeout = 2000, key = key }))
end

-- A member and an observer.
local function shop()
  local cluster = testing.cluster { nodes = 2, timeout = 200000, setup = define_orders }
  for i, node in ipairs(cluster) do assert(node:run(serve, { runs_children = i == 1, quorum = 1 })) end
  cluster:settle()
  return cluster, cluster[1], cluster[2]
end

local function metric(kind)
  return tonumber(require "phub.inspect.prometheus".text():match('kind="' .. kind .. '",severity="%a+"} (%d+)'))
end

local function why(id) return require "phub.inspect.why".text(require "phub.inspect.answers".why(id)[1]) end

describe("the list of problems", function()
  it("covers hubs that the asked node does not run", function()
    local cluster <close>, member = shop()
    member:run(call, "order", "pay")
    local bystander = cluster:add()
    cluster:sleep(40000)
    assert.equal("order", problems(bystander).suspended.child)
  end)

  it("names ten suspended children of another node, counts the rest, and is empty after the repair", function()
    local _ <close>, member, observer = shop()
    for i = 10, 21 do observer:run(call, "order" .. i, "pay") end
    local list = select(2, problems(observer))
    assert.same({ "order10", "order10 is suspended", { member.name } }, { list[1].child, list[1].text, list[1].nodes })
    assert.same({ 11, "2 more children are suspended" }, { #list, list[11].text })
    assert.same({ 12, 0 }, { member:run(metric, "suspended"), observer:run(metric, "suspended") })
    assert.is_nil(operated.obstacle(member))
    member:run(function() package.loaded.order.is_repaired = true end)
    operated.await_success(observer)
  end)

  it("names the sender of a failing cast, and a node that does not answer", function()
    local cluster <close>, member, observer = shop()
    observer:run(call, "order", "notify")
    cluster:sleep(3000)
    assert.equal("order", problems(observer).failing_casts.child)
    member:pause()
    assert.matches(member.name .. " does not answer", problems(observer).silent_node.text, 1, true)
  end)
end)

describe("a child with exactly_once", function()
  it("is named as suspended in timeouts, on all nodes, for as long as it is", function()
    local cluster <close>, member, observer = shop()
    observer:run(call, "order", "pay")
    assert(cluster:add():run(serve, { runs_children = false, quorum = 1 }))
    for _, node in ipairs(cluster) do
      for _, err in ipairs { node:run(call, "order", "get"), node:run(call, "order", "get", "key") } do
        assert.same({ "timeout", true }, { err.code, err.suspended, err.waiting })
        assert.matches("suspended.*the bank is down", tostring(err))
      end
    end
    member:run(function() package.loaded.order.is_repaired = true end)
    operated.await_success(observer)
    local err = observer:run(call, "order", "hang")
    assert.same({ "timeout" }, { err.code, err.suspended })
  end)

  it("is shown with the step that it is in", function()
    local cluster <close>, _, observer = shop()
    observer:run(call, "order", "hang")
    cluster:sleep(10500)
    assert.matches("has been in the step ship for 12%.%d s", observer:run(why, "order"))
  end)

  it("counts as a local child only while it is awake", function()
    local cluster <close>, member = shop()
    local function count() return phub.metrics().local_children end
    for _ = 1, 2 do
      member:run(call, "order", "get")
      assert.equal(1, member:run(count))
      cluster:sleep(20000)
      assert.equal(0, member:run(count))
    end
  end)
end)
