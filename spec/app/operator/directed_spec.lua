-- Procedures that have lost states or stopped a cluster, and the checks that an operator has against that.
local folders = require "spec.support.folders"
local new_site = require "spec.app.operator.site"
local operated = require "spec.support.operated"
local os_process = require "spec.support.os_process"

local ELEVEN_MINUTES = 660000

local function restart(site, node, directory)
  site:stop(node)
  site.directories[node] = directory
  site:start(node)
  site:await_ready(node)
end

local function count_rebirths(site)
  return select(2, site.cluster:log():gsub("the others have given this node up", ""))
end

describe("a replaced directory", function()
  after_each(folders.remove)

  for _, pause in ipairs { 60000, ELEVEN_MINUTES } do
    it(("joins as a new member when a deploy is rolled back after %d s"):format(pause // 1000), function()
      local site <close> = new_site { size = 3 }
      local old = {}
      for i, node in ipairs(site.members) do
        old[i] = site.directories[node]
        restart(site, node, folders.new_in_memory())
      end
      site:add_to_all(site.members[1], 1)
      site:sleep(pause)
      for i, node in ipairs(site.members) do restart(site, node, old[i]) end
      site:verify()
    end)
  end

  it("joins as a new member under another name, although no member has met it", function()
    local site <close> = new_site { size = 3, spares = 1 }
    local first, second = site.members[1], site.members[2]
    local old = { site.directories[first], site.directories[second] }
    for _, node in ipairs(site.members) do restart(site, node, folders.new_in_memory()) end
    site:sleep(ELEVEN_MINUTES)
    for _, node in ipairs(site.members) do restart(site, node, folders.new_in_memory()) end
    site:add_to_all(first, 1)

    local renamed = site:take_spare()
    site:stop(first)
    site:forget(first, second)
    site.members[1] = renamed
    site.directories[renamed] = old[1]
    site:start(renamed)
    site:await_ready(renamed)
    assert.equal(1, count_rebirths(site))
    restart(site, second, old[2]) -- which has stored the death of the first one
    site:verify()
  end)

  it("is recognised by its name after more replacements than the members remember", function()
    local site <close> = new_site { size = 3, counters = 6 }
    local first, second = site.members[1], site.members[2]
    local old = { site.directories[first], site.directories[second] }
    for i = 1, 69 do restart(site, site.members[(i - 1) % 3 + 1], folders.new_in_memory()) end
    site:add_to_all(first, 1)
    site:sleep(ELEVEN_MINUTES)
    restart(site, first, old[1])
    restart(site, second, old[2])
    site:verify()
  end)
end)

describe("a node that takes the name of an absent voter", function()
  after_each(folders.remove)

  it("is not ready while actors wait for that voter's directory", function()
    local site <close> = new_site { size = 5, counters = 100 }
    local first, second, last = site.members[1], site.members[2], site.members[5]
    for _, node in ipairs { first, second, last } do site:kill(node) end
    site.directories[first], site.directories[second] = site.directories[second], site.directories[first]
    site:start(first)
    site:sleep(40000)
    assert.equal(("hub actors waits for the directory that %s had before"):format(first.name), operated.obstacle(first))
    site:start(second)
    site:await_absence(first, { not_ready = true })
    site:start(last)
    site:verify()
  end)
end)

describe("actors that wait for two nodes", function()
  after_each(folders.remove)

  it("take no more space while other actors are deleted, and continue when a node returns", function()
    local site <close> = new_site { size = 5, counters = 60 }
    local node = site.members[1]
    local function stored_bytes_after(ms)
      site:sleep(ms)
      local query = "SELECT sum(length(bundle)) FROM children WHERE CAST(id AS TEXT) NOT LIKE '%guest%'"
      local _, out = os_process.sh(("LD_PRELOAD= sqlite3 %s/hub.db %q"):format(site.directories[node], query))
      return assert(tonumber(out), out)
    end
    site:sleep(5000)
    site:kill(site.members[4])
    site:kill(site.members[5])
    node:run(function()
      local process = require "phub".process
      process.spawn(function()
        for i = 1, math.maxinteger do
          local guest = require "phub.actor" "counter"("guest" .. i)
          guest:add(1)
          guest:remove()
          process.sleep(10000)
        end
      end)
    end)
    local early = stored_bytes_after(60000)
    assert.equal(early, stored_bytes_after(120000))
    assert.is_table(operated.problems(node).missing_nodes)
    site:start(site.members[4])
    site:await_absence(node, { missing_nodes = true })
    site:add_to_all(node, 1)
  end)
end)

describe("lowering the number of nodes on each host", function()
  after_each(folders.remove)

  local ZONES = { "a", "b", "c" }

  -- Restarts a host with its first `keep` nodes, and returns the others.
  local function restart_host(site, zone, keep, crashes)
    local nodes, members = site.cluster:zone(zone), {}
    local removed = { table.unpack(nodes, keep + 1) }
    site:begin_slow_calls(site.cluster:zone(zone == "a" and "b" or "a")[1])
    for _, node in ipairs(crashes and nodes or {}) do site:kill(node) end
    if not crashes then site:stop_together(nodes) end
    for _, node in ipairs(site.members) do
      if node.zone ~= zone or node.number <= nodes[keep].number then members[#members + 1] = node end
    end
    site.members = members
    for i = 1, keep do site:start(nodes[i], #ZONES * keep) end
    site:sleep(3000)
    return removed
  end

  for _, from in ipairs { 4, 2 } do
    it(("loses nothing from %d to %d, if the size is lowered in the same round"):format(from, from // 2), function()
      local site <close> = new_site { size = #ZONES * from, zones = ZONES }
      local asked = site.members[1]
      for _, zone in ipairs(ZONES) do
        for _, node in ipairs(restart_host(site, zone, from // 2)) do
          site:await_absence(asked, { no_quorum = true, single_copies = true })
          site:forget(node, asked)
        end
        site:await_absence(asked, { no_quorum = true, single_copies = true })
        site:add_to_all(asked, 1)
      end
      site:await_ready(asked)
      site:verify()
    end)
  end

  it("hands the last copies to the nodes that get their quorum through the leave", function()
    local site <close> = new_site { size = #ZONES * 4, zones = ZONES, counters = 60 }
    local asked = site.members[1]
    for _, zone in ipairs(ZONES) do
      if zone == "c" then assert.is_table(operated.problems(asked).no_quorum) end
      local removed = restart_host(site, zone, 1, zone == "b") -- whose states then have only their copies on host c
      for _, node in ipairs(removed) do site:run(asked, { "forget", node.name, "--yes" }) end
      site:sleep(20000)
    end
    site:verify()
    assert.not_matches("only copy", site.cluster:log())
  end)
end)

describe("a node with the only copy of some states", function()
  after_each(folders.remove)

  it("says so when it has to leave, and `phub forget` counts the same states", function()
    local site <close> = new_site { size = 5, counters = 100 }
    local asked, gone, holder = site.members[1], site.members[4], site.members[5]
    local function forget(node, ...) return site.phub(asked, { "forget", node.name, ... }) end
    assert.same({ 1, ("phub: in_view: %s is still connected\n"):format(holder.name) }, { forget(holder, "--dry-run") })
    for _, node in ipairs { site.members[2], site.members[3], gone } do site:kill(node) end
    site:sleep(5000)

    local code, text = forget(gone, "--dry-run")
    assert.equal(1, code)
    assert.matches("only copy of 0 states\nit shares %d+ states with other nodes that are absent\n", text)
    assert.equal(0, (forget(gone, "--yes")))
    site:stop(holder)
    local count = site.cluster:log():match "this node leaves with the only copy of (%d+) states. Start it again"
    local warning = ("%s has the only copy of %d states\n"):format(holder.name, count)
    assert.equal(warning, select(2, forget(holder, "--dry-run")):match "^.-\n")
    code, text = forget(holder, "--dry-run", "--json")
    assert.same({ 1, tonumber(count) }, { code, require "phub.json".decode(text).only_copies })
    assert.equal(1, (forget(holder)))
    assert.same({ 0, "phub: " .. warning }, { forget(holder, "--yes") })
    assert.matches("only copy of 0 states", (select(2, forget(holder, "--dry-run"))))
  end)

  it("fails the dry run of a node that has missed the creation of those states", function()
    local site <close> = new_site { size = 3, counters = 1 }
    local stale, second, third = table.unpack(site.members)
    for _, node in ipairs { second, third } do -- so that the stale node has a copy of every state that it knows
      site:stop(node)
      site:sleep(20000)
      site:start(node)
      site:await_ready(node)
    end
    site:kill(stale)
    site:call(second, { 1, 1, 1, 1 })
    site:kill(second)
    site:kill(third)
    site:start(stale)
    site:sleep(5000)
    for _, node in ipairs { second, third } do
      local code, text = site.phub(stale, { "forget", node.name, "--dry-run" })
      assert.equal(1, code)
      assert.matches("may have states that no running node knows of", text)
      code, text = site.phub(stale, { "forget", node.name, "--dry-run", "--json" })
      assert.same({ 1, true }, { code, require "phub.json".decode(text).may_have_more })
      assert.equal(1, (site.phub(stale, { "forget", node.name })))
      site:run(stale, { "forget", node.name, "--yes" })
    end
  end)

  it("leaves silently as the last node, and so do the nodes before it", function()
    local site <close> = new_site { size = 3 }
    for _, node in ipairs(site.members) do site:stop(node) end
    assert.not_matches("only copy", site.cluster:log())
  end)
end)
