-- Faults that stop no deploy, and where failing moves show.
local command = require "spec.support.simulated_command"
local sites = require "spec.app.deploy.site"

local HOT, DURABLE, open = sites.KINDS[1], sites.KINDS[3], sites.open

describe("children that fail on all nodes alike", function()
  for _, case in ipairs { { HOT, "crash" }, { DURABLE, "crash" }, { HOT, "alter" }, { DURABLE, "alter" } } do
    local kind, bug = table.unpack(case)
    it(("stop no deploy: %s, in %s"):format(kind.name, bug), function()
      local site <close> = open(kind, {}, 5) -- few, since a refused state is retried for a minute
      for number = 1, 3 do site:restart(number, { bug = bug }) end
      site.cluster:sleep(70000)
      site:deploy { bug = bug }
      site:deploy {}
    end)
  end
end)

describe("a state that cannot be handed over", function()
  local function drain(site) return command(site.cluster[1], { "drain", site.cluster[1].name, "--timeout", "1" }) end

  it("counts on the node whose callback fails, and does not stop the fix", function()
    local site <close> = open(HOT, { bug = "prepare" })
    drain(site)
    local is_ready, text = site:is_ready(1)
    assert.is_false(is_ready)
    assert.matches("cannot hand over its state there: [^\n]*:%d+: the bug", text)
    site:deploy {}
  end)

  it("gives a warning at the second node of a deploy", function()
    local site <close> = open(HOT)
    site:deploy({ bug = "prepare" }, { 1, 2 })
    local is_ready, text = site:is_ready(2)
    assert(is_ready, text)
    assert.matches("warning: [^\n]*n1@%S* rejects [^\n]*:%d+: the bug", text)
  end)

  it("stops a deploy at the first node if the child is durable", function()
    local site <close> = open(DURABLE)
    site:deploy_in_vain { bug = "prepare" }
    site:deploy({}, { 1 })
    assert.same(site.counts, site:read())
  end)

  it("does not count if no move ever keeps it", function()
    local site <close> = open(HOT, { bug = "unserialisable" })
    drain(site)
    assert(site:is_ready(1))
    site:deploy { bug = "unserialisable" }
  end)
end)

describe("children that have crashed under the old code", function()
  local function crash_all(site)
    site.cluster[1]:run(function()
      local phub = require "phub"
      for _, child in ipairs(phub.which_children "actors".children) do phub.process.send(child.pid, "crash") end
    end)
  end

  for _, kind in ipairs { HOT, DURABLE } do
    it("stop a bad deploy once they have recovered: " .. kind.name, function()
      local site <close> = open(kind)
      crash_all(site)
      site.cluster:sleep(12000)
      site:deploy_in_vain { bug = "start" }
    end)
  end

  it("stop no deploy right after a crash", function()
    local site <close> = open(HOT)
    crash_all(site)
    site.cluster:sleep(1000)
    site:deploy({ bug = "crash" }, { 1 })
  end)
end)

describe("failing moves", function()
  it("appear in phub status, phub why and the metrics, and leave the node's own readiness alone", function()
    local site <close> = open(HOT)
    local node, id = site.cluster[1], next(site:ids_on(1))
    site:deploy_in_vain { bug = "alter" }
    local code, text = command(site.cluster[2], { "status" })
    assert.equal(1, code)
    assert.matches(node.name .. " rejects ", text, 1, true)
    text = select(2, command(site.cluster[2], { "why", id }))
    assert.matches("cannot take over its state on n1@[^\n]*:%d+: the bug", text)
    local metrics = node:run(function() return require "phub.inspect.prometheus".text() end)
    assert.matches('kind="rejected_children",severity="critical"} [1-9]', metrics)
    assert.is_nil(node:run(function() return require "phub.hub.readiness".obstacle() end))
  end)
end)

describe("a drain", function()
  for _, bug in ipairs { "alter", "start", "crash" } do
    it(("keeps the children that fail elsewhere in %s, until they can move"):format(bug), function()
      local site <close> = open(DURABLE)
      local cluster = site.cluster
      for number = 2, 3 do site:restart(number, { bug = bug, crash_ms = 0 }) end
      cluster:sleep(10000)
      local result = cluster[1]:run(function() return require "phub".drain("actors", { timeout = 500 }) end)
      assert.equal(0, result.moved)
      cluster:sleep(60000)
      assert.same(site.counts, site:read())
      local _, text = command(cluster[2], { "status" })
      assert.matches("is drained, but keeps %d+ children", text)
      for number = 2, 3 do site:restart(number, {}) end
      cluster:sleep(10000)
      assert.same({}, site:ids_on(1))
      assert.same(site.counts, site:read())
    end)
  end

  it("fails, and leaves phub status failing, if children crash soon after they have arrived elsewhere", function()
    local site <close> = open(DURABLE)
    local cluster = site.cluster
    for number = 2, 3 do
      cluster[number]:run(function()
        local process = require "phub".process
        function package.loaded.counter.init()
          process.send_after(300, process.self(), "crash")
          return { n = 0 }
        end
      end)
    end
    assert.equal(1, (command(cluster[1], { "drain", cluster[1].name, "--timeout", "10" })))
    cluster:sleep(3000)
    for _ = 1, 10 do
      assert.equal(1, (command(cluster[2], { "status" })))
      cluster:sleep(700)
    end
  end)
end)

describe("phub ready --ignore", function()
  it("refuses what is no kind of problem", function()
    local site <close> = open(HOT)
    local code, text = command(site.cluster[1], { "ready", "--ignore", "rejected" })
    assert.equal(2, code)
    assert.matches("rejected is no kind of problem", text)
  end)
end)
