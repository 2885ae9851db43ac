-- skip: thread valgrind (real commands)
-- Until its first checkpoint, a restored directory has the founding only in its log. Without that log it looks
-- as if it had never run, and the node has a new id.
local damaged = require "spec.app.support.damaged"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local phub = require "phub"
local restores = require "spec.app.support.restores"
local tickets = require "spec.app.support.tickets"

local SEED = require "spec.support.seed"
local BOOTHS, STOPPED = 6, 6

describe("a restored node that loses its log after the founding", function()
  after_each(gateway.finish)

  local function sell(site, node, booth, key) return site.cluster[node]:run(tickets.sell, tostring(booth), key) end

  local function succeed(site, node, ...)
    local code, text = site:command(node, ...)
    assert.equal(0, code, text)
  end

  local function make_backup()
    local site <close> = restores.site(1, SEED)
    local file = folders.new() .. "/backup.phub"
    site:start_all()
    for booth = 1, BOOTHS do sell(site, 1, booth, "before") end
    succeed(site, 1, "backup", file)
    return file
  end

  -- Each booth sells its second ticket after the restore.
  local function restore(site)
    local file = make_backup()
    for node = 1, site.size do
      assert.equal(0, gateway.phub { "restore", file, "--storage", site:directory(node) }:wait(gateway.MS).code)
    end
    site:start_all()
    for node = 1, site.size do succeed(site, node, "ready", "--wait", "60") end
    for booth = 1, BOOTHS do sell(site, 1, booth, "after") end
  end

  local function stop_booth(booth)
    return phub.stop_child("actors", "booth:" .. booth, { awaitable = true }):await().status
  end

  local function lose_log(site, node)
    site:crash(node)
    damaged.truncate(site:directory(node) .. "/hub.db-wal", 0)
  end

  for victim = 1, 3 do
    it(("joins as a new member, and brings back nothing of the backup (node %d)"):format(victim), function()
      local site <close> = restores.site(3, SEED)
      restore(site)
      assert.equal("ok", site.cluster[1]:run(stop_booth, STOPPED))
      lose_log(site, victim)
      site.cluster:sleep(victim * victim * 1000)
      assert.is_nil(site:start(victim))
      succeed(site, victim, "ready", "--wait", "60")
      succeed(site, victim, "verify")
      site:crash(victim % 3 + 1)
      for booth = 1, BOOTHS do
        local ticket = booth == STOPPED and 1 or 3
        assert.equal(("<last is ticket %d>"):format(ticket), sell(site, victim, booth, "last"))
      end
    end)
  end

  it("reports the loss if another node has lost its log too", function()
    local site <close> = restores.site(3, SEED)
    restore(site)
    for node = 1, 2 do lose_log(site, node) end
    for node = 1, 2 do assert.is_nil(site:start(node)) end
    site.cluster:sleep(30000)
    for booth = 1, BOOTHS do assert.matches("<last is ticket [23]>", sell(site, 1, booth, "last")) end
    local code, text = site:command(1, "verify")
    assert.equal(1, code, text)
    assert.matches("loss", text)
  end)
end)
