-- A simulated cluster of booths (tickets.lua) on directories, and an operator who restores a backup into it.
local core = require "phub.core"
local folders = require "spec.support.folders"
local phub = require "phub"
local simulated_command = require "spec.support.simulated_command"
local testing = require "phub.testing"
local tickets = require "spec.app.support.tickets"
local uv = require "luv"

local BOOTHS, SEALED_KEYS = 8, 70
local BALLAST = 150000 -- bytes in each booth, so that a restore has several batches
local FILES = { "hub.db", "hub.db-wal", "lock" }

local restores = { NETWORK_MS = 4 }

local Site = {}
Site.__index = Site

function Site:__close(err) getmetatable(self.cluster).__close(self.cluster, err) end

--- The nodes run no hub yet.
function restores.site(size, seed)
  local cluster = testing.cluster { nodes = size, seed = seed, timeout = 200000,
    node = { heartbeat_interval = 500, heartbeat_timeout = 2000 },
    delays = { network = restores.NETWORK_MS, sync = 6 } }
  return setmetatable({ cluster = cluster, size = size, root = folders.new() }, Site)
end

function Site:directory(i) return self.root .. "/" .. i end

function Site:is_up(i) return (self.cluster.world:is_up(i)) end

--- Starts a node and its hub. If the hub refuses its directory, the node ends, and the message is returned.
function Site:start(i)
  if not self:is_up(i) then self.cluster[i]:start() end
  local problem = self.cluster[i]:run(function(size, directory)
    local started, err = pcall(tickets.start, { cluster_size = size, storage = directory }, { reads = {} })
    return not started and tostring(err) or nil
  end, self.size, self:directory(i))
  if problem then self.cluster[i]:kill() end
  return problem
end

function Site:start_all()
  for i = 1, self.size do
    local problem = self:start(i)
    assert(not problem, problem)
  end
end

--- A simulated node closes its database even when it is killed, so its files are put back as they were.
function Site:crash(i)
  local contents = {}
  for _, name in ipairs(FILES) do
    local path = self:directory(i) .. "/" .. name
    contents[path] = uv.fs_stat(path) and folders.read(path)
  end
  self.cluster[i]:kill()
  for path, bytes in pairs(contents) do folders.write(path, bytes) end
end

function Site:wipe(i) folders.remove_tree(self:directory(i)) end

function Site:command(i, ...) return simulated_command(self.cluster[i], { ... }) end

function Site:await_ready()
  for i = 1, self.size do
    self.cluster[i]:run(function()
      while core.hub_readiness "actors" or not core.backup_status "actors".is_founded do core.sleep(50) end
    end)
  end
end

local function count_tickets(ms)
  local calls = {}
  for booth = 1, BOOTHS do
    calls[booth] = core.future_new()
    phub.process.spawn(function() calls[booth]:resolve { _G.Booth(tostring(booth), { timeout = ms }):count() } end)
  end
  local counts = {}
  for booth, call in ipairs(calls) do counts[booth] = call:await()[1] or false end
  return counts
end

--- Calls each booth through a node. Raises if one answers with another state than that of the backup.
---@return boolean  all have answered
function Site:check_booths(i, ms)
  local have_all_answered = true
  for booth, count in ipairs(self.cluster[i]:run(count_tickets, ms)) do
    local expected = booth == 1 and SEALED_KEYS or 1
    assert(not count or count == expected, ("booth %d has sold %s tickets on node %d"):format(booth, count, i))
    have_all_answered = have_all_answered and count ~= false
  end
  return have_all_answered
end

function Site:check_running_nodes(ms)
  for i = 1, self.size do
    if self:is_up(i) then self:check_booths(i, ms) end
  end
end

function Site:check_restored()
  for i = 1, self.size do assert(self:check_booths(i, 30000), "a booth does not answer on node " .. i) end
  local reply = self.cluster[self.size]:run(tickets.sell, "1", "k1")
  assert(reply == "<k1 is ticket 1>", reply)
  self:await_ready()
end

--- Writes the backup that the checks expect.
function restores.make_backup(path)
  local site <close> = restores.site(1, 1)
  site.cluster[1]:run(function(directory)
    tickets.start { cluster_size = 1, storage = directory }
    for key = 1, SEALED_KEYS do tickets.sell("1", "k" .. key) end
    for booth = 2, BOOTHS do tickets.sell(tostring(booth), "k", { padding = BALLAST }) end
  end, site:directory(1))
  local code, text = site:command(1, "backup", path)
  assert(code == 0, text)
end

return restores
