-- The manual's steps for fewer nodes (doc/operations/storage.md and zones.md), while every running node makes calls.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local json = require "phub.json"
local new_site = require "spec.app.operator.site"
local phub = require "phub"
local suite_size = require "spec.support.size"

local DOWN_MS = 20000 -- for each restart, so that a call that waits for the node times out
local ZONES = { "a", "b", "c" }

-- ---- on the nodes ----------------------------------------------------------------------------------------------------

local function begin_load()
  local load = { problems = {}, calls = 0, writers = 3 }
  package.loaded.load = load
  for number = 1, load.writers do
    local counter = actor "counter"(("%s %d"):format(phub.node.self(), number), { timeout = 10000 })
    phub.process.spawn(function()
      local last
      repeat
        local count, err = counter:add(1)
        local is_right = count and (not last or count == last + 1)
        if not is_right then table.insert(load.problems, tostring(err or count)) end
        last = count
        load.calls = load.calls + 1
        phub.process.sleep(700)
      until load.is_over
      load.writers = load.writers - 1
    end)
  end
end

local function end_load()
  local load = package.loaded.load
  load.is_over = true
  while load.writers > 0 do phub.process.sleep(50) end
  return load.calls, load.problems
end

-- ---- the operator ----------------------------------------------------------------------------------------------------

local function new_loaded_site(options)
  local site = new_site(options)
  site.problems = {}
  for _, node in ipairs(site.members) do node:run(begin_load) end
  return site
end

local function unload(site, nodes)
  for _, node in ipairs(nodes) do
    local calls, problems = node:run(end_load)
    assert.is_true(calls > 0)
    table.move(problems, 1, #problems, #site.problems + 1, site.problems)
  end
end

local function stop(site, nodes)
  unload(site, nodes)
  if #nodes == 1 then site:stop(nodes[1]) else site:stop_together(nodes, DOWN_MS) end
  site:sleep(DOWN_MS)
end

local function start(site, nodes, size)
  for _, node in ipairs(nodes) do site:start(node, size) end
  for _, node in ipairs(nodes) do node:run(begin_load) end
end

local function drop(site, node)
  for i, member in ipairs(site.members) do
    if member == node then return table.remove(site.members, i) end
  end
end

local function nodes_of(site, zone)
  local nodes = {}
  for _, node in ipairs(site.members) do
    if node.zone == zone then table.insert(nodes, node) end
  end
  return nodes
end

local function restart_host(site, zone, keep, size)
  local nodes = nodes_of(site, zone)
  stop(site, nodes)
  local removed = {}
  for i = keep + 1, #nodes do table.insert(removed, drop(site, nodes[i])) end
  start(site, { table.unpack(nodes, 1, keep) }, size)
  for _, node in ipairs(removed) do
    site:await_absence(nodes[1], { no_quorum = true, single_copies = true })
    site:forget(node, nodes[1])
  end
  site:await_ready(nodes[1])
end

local function expect_no_outage(site)
  site:sleep(3000)
  unload(site, site.members)
  if site.problems[1] then site:fail("%d calls have failed, the first with %s", #site.problems, site.problems[1]) end
  site:verify()
end

--- The warnings of a `phub ready` that succeeds.
local function warnings_of(site, node)
  site:await_ready(node)
  local code, text = site.phub(node, { "ready", "--json" })
  assert.equal(0, code)
  return table.concat(json.decode(text).warnings or {}, "\n")
end

describe("removing a node", function()
  after_each(folders.remove)

  local function remove_last(site)
    local removed = table.remove(site.members) -- also from `join`
    for _, node in ipairs(site.members) do
      assert.equal("", warnings_of(site, site.members[1]))
      stop(site, { node })
      start(site, { node }, #site.members)
      site:await_ready(node)
    end
    stop(site, { removed })
    site:forget(removed, site.members[1])
    site:await_ready(site.members[1])
  end

  for _, zones in ipairs { false, ZONES } do
    for size = suite_size(4, 3), suite_size(4, 6) do
      it(("from %d%s has no outage"):format(size, zones and " in three zones" or ""), function()
        local site <close> = new_loaded_site { size = size, zones = zones or nil }
        remove_last(site)
        expect_no_outage(site)
      end)
    end
  end

  it("leaves a cluster of three that outlasts the next deploy", function()
    local site <close> = new_loaded_site { size = 4 }
    remove_last(site)
    for _, node in ipairs(site.members) do
      assert.equal("", warnings_of(site, node))
      stop(site, { node })
      start(site, { node })
    end
    expect_no_outage(site)
  end)
end)

describe("fewer nodes on each host", function()
  after_each(folders.remove)

  for from = 2, suite_size(2, 4) do
    local to = (from + 1) // 2
    it(("from %d to %d has no outage"):format(from, to), function()
      local site <close> = new_loaded_site { size = #ZONES * from, zones = ZONES }
      for _, zone in ipairs(ZONES) do restart_host(site, zone, from, #ZONES * to) end
      for _, zone in ipairs(ZONES) do restart_host(site, zone, to, #ZONES * to) end
      expect_no_outage(site)
    end)
  end
end)

describe("removing a host", function()
  after_each(folders.remove)

  it("of four with two nodes each has no outage", function()
    local zones = { "a", "b", "c", "d" }
    local site <close> = new_loaded_site { size = 2 * #zones, zones = zones }
    local removed = nodes_of(site, table.remove(zones))
    for _, node in ipairs(removed) do drop(site, node) end
    for _, zone in ipairs(zones) do restart_host(site, zone, 2, 2 * #zones) end
    stop(site, removed)
    for _, node in ipairs(removed) do site:forget(node, site.members[1]) end
    site:await_ready(site.members[1])
    expect_no_outage(site)
  end)
end)

describe("phub ready", function()
  after_each(folders.remove)

  it("warns that two nodes have none to spare, and says nothing of one", function()
    for size, pattern in ipairs { "^$", "^hub actors: has only the 2 nodes that it needs.* Add a node" } do
      local site <close> = new_site { size = size }
      assert.matches(pattern, warnings_of(site, site.members[1]))
    end
  end)

  it("warns before each stop that is an outage, if a node was removed before the size was lowered", function()
    local site <close> = new_loaded_site { size = 4 }
    local removed = table.remove(site.members)
    stop(site, { removed })
    site:forget(removed, site.members[1])
    local outages = 0
    for _, node in ipairs(site.members) do
      local warnings, before = warnings_of(site, node), #site.problems
      stop(site, { node })
      start(site, { node })
      site:await_ready(node)
      unload(site, site.members)
      for _, member in ipairs(site.members) do member:run(begin_load) end
      if #site.problems > before then
        outages = outages + 1
        assert.matches("has only the 3 nodes that it needs.*lower `%-%-cluster%-size`", warnings)
      end
    end
    assert.is_true(outages > 0)
    assert.equal("", warnings_of(site, site.members[1]))
  end)
end)
