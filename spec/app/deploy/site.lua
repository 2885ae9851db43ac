-- Three nodes with the program of app.lua, and an operator who follows `phub ready`.
-- The seed names the nodes, and so decides where the children run.
local assert = require "luassert"
local app = require "spec.app.deploy.app"
local command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"
local FIRST = 100 -- each child's count before the deploy

local KINDS = {
  { name = "plain children with hot_swap", migration = "hot_swap" },
  { name = "plain children with cold_swap", migration = "cold_swap" },
  { name = "durable children", durable = true },
  { name = "replicated children", migration = "hot_swap", replicas = 2 },
  { name = "actors in directories", actors = true },
  { name = "actors in PostgreSQL", actors = true, storage = "postgresql://db/app" },
}

local function on(node, name, ...)
  return node:run(function(fn, ...) return require "spec.app.deploy.app"[fn](...) end, name, ...)
end

local Site = {}
Site.__index = Site

function Site:file_of(release)
  local path = os.tmpname()
  table.insert(self.files, path)
  assert(io.open(path, "w")):write(app.actor_source(release)):close()
  return path
end

function Site:__close(err)
  for _, path in ipairs(self.files) do os.remove(path) end
  getmetatable(self.cluster).__close(self.cluster, err)
end

local function open(kind, release, children)
  local site = setmetatable({ kind = kind, files = {}, counts = {} }, Site)
  local actors = kind.actors and { site:file_of {}, storage = kind.storage }
  site.cluster = testing.cluster { seed = SEED, actors = actors, timeout = 200000, delays = { network = 1 } }
  for i = 1, kind.actors and 0 or 3 do on(site.cluster[i], "start", kind, release or {}) end
  site.cluster:settle()
  for i = 1, children or app.CHILDREN do site.counts[i] = assert(on(site.cluster[1], "add", kind, i, FIRST)) end
  site.cluster:sleep(3000)
  return site
end

function Site:restart(number, release)
  local node = self.cluster[number]
  if self.kind.actors then return self.cluster:deploy(self:file_of(release), { nodes = { number } }) end
  node:stop()
  node:start()
  on(node, "start", self.kind, release)
end

--- Asks as a script does, and takes the first success.
function Site:is_ready(number, ...)
  local code, text = command(self.cluster[number], { "ready", "--wait", "15", ... })
  return code == 0, text
end

function Site:deploy(release, numbers)
  for _, number in ipairs(numbers or { 1, 2, 3 }) do
    self:restart(number, release)
    assert(self:is_ready(number))
  end
end

--- Returns what `phub ready` says.
function Site:deploy_in_vain(release)
  self:restart(1, release)
  local is_ready, text = self:is_ready(1)
  assert(not is_ready, "the deploy goes on")
  assert.matches(self.cluster[1].name .. " rejects ", text, 1, true)
  assert.matches(":%d+: the bug", text)
  return text
end

function Site:read()
  local counts = {}
  for i = 1, app.CHILDREN do counts[i] = on(self.cluster[3], "add", self.kind, i, 0) end
  return counts
end

function Site:ids_on(number)
  return self.cluster[number]:run(function()
    local ids = {}
    for _, child in ipairs(require "phub".which_children "actors".children) do ids[child.id] = true end
    return ids
  end)
end

--- A plain child that crashes after taking its state over has lost it.
function Site:assert_restored(crashed)
  local counts = self:read()
  for i, count in ipairs(self.counts) do
    local may_be_fresh = crashed["c" .. i] and not self.kind.durable
    assert(counts[i] == count or (may_be_fresh and counts[i] == 0), ("child %d has %s"):format(i, counts[i]))
  end
end

return { KINDS = KINDS, open = open, on = on }
