-- A page by name costs what lies between its cursor and its end.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local APP = [[
local actor = require "phub.actor"
local Lot = actor("lot", { sleep_after = 1000, %s })
function Lot:put(number) self.number, self.is_rare = number, number %% 500 == 0 end
local Shop = actor("shop", {})
function Shop:open() self.is_open = true end
]]
local MIGRATION = 'state_version = 2, migrate_state = function(saved) saved.plan = "free" end'
local COUNT, LIMIT = 1000, 20

local function file_of(options)
  local path = folders.new() .. "/app.lua"
  folders.write(path, APP:format(options))
  return path
end

local function put(first, last, step)
  local calls = {}
  for number = first, last, step do table.insert(calls, { actor "lot"(("%04d"):format(number)), "put", number }) end
  assert(not select(2, actor.all(calls)))
end

-- Runs on a node. Counts the rows that its scans visit, and the states that its finds read.
local function count_work()
  local methods, states = debug.getregistry()["phub.selection"], require "phub.app.find.states"
  local scan, rows = methods.scan, states.rows
  _G.work = { visits = 0, reads = 0 }
  function methods.scan(...)
    local work, reached = scan(...)
    _G.work.visits = _G.work.visits + (work or 0)
    return work, reached
  end
  function states.rows(def, plan, ids, deadline)
    _G.work.reads = _G.work.reads + #ids
    return rows(def, plan, ids, deadline)
  end
end

local function read_pages(query)
  local names = {}
  repeat
    local page = assert(actor "lot".find(query))
    for _, row in ipairs(page) do table.insert(names, row.name) end
    query.after = page.next
  until not query.after
  return names
end

describe("with a directory, the pages of all actors", function()
  after_each(folders.remove)

  local function start(options)
    local cluster = testing.cluster { nodes = 1, actors = file_of "" }
    cluster[1]:run(put, 1, COUNT, 1)
    if options then cluster:deploy(file_of(options)) end
    cluster:sleep(60000)
    cluster[1]:run(count_work)
    return cluster
  end

  -- Scanning all actors for each page would take 50 visits for each.
  local function check_pages(cluster, where)
    cluster[1]:run(function() _G.work = { visits = 0, reads = 0 } end)
    local names = cluster[1]:run(read_pages, { where = where, limit = LIMIT })
    assert.equal(COUNT, #names)
    for number, name in ipairs(names) do assert.equal(("%04d"):format(number), name) end
    local work = cluster[1]:run(function() return _G.work end)
    assert(work.visits < 10 * COUNT and work.reads < 2 * COUNT, ("%d visits, %d reads"):format(work.visits, work.reads))
  end

  it("visit each a few times, and no actor of another type", function()
    local cluster <close> = start()
    check_pages(cluster)
    assert.same({ "0500", "1000" }, cluster[1]:run(read_pages, { where = { { "is_rare", "=", true } }, limit = 1 }))
    local count, visits = cluster[1]:run(function()
      assert(actor "shop"("s"):open())
      _G.work.visits = 0
      return actor "shop".count(), _G.work.visits
    end)
    assert(count == 1 and visits < COUNT / 10, visits)
  end)

  for name, options in pairs { ["a migration"] = MIGRATION, ["a default"] = 'defaults = { plan = "free" }' } do
    it("read each once after " .. name .. ", while all, some or few states lack it", function()
      local cluster <close> = start(options)
      check_pages(cluster, { { "plan", "=", "free" } })
      local query = { where = { { "plan", "=", "free" } } }
      assert.equal(COUNT, cluster[1]:run(function(given) return actor "lot".count(given) end, query))
      cluster[1]:run(put, 2, COUNT, 2)
      check_pages(cluster, { { "plan", "=", "free" } })
      for first = 1, 37, 2 do cluster[1]:run(put, first, COUNT, 40) end
      check_pages(cluster, { { "plan", "=", "free" } })
    end)
  end
end)
