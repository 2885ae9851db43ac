-- Finds are whole, and judge what the code would see, whatever the actors have stored.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local json = require "phub.json"
local seed = require "spec.support.seed"
local model = require "spec.app.support.find_model"
local testing = require "phub.testing"

local APP = [[
local actor = require "phub.actor"
local Lot = actor("lot", { sleep_after = 1000, reads = { "get" }, %s
  lists = { all = { query = function() return { select = { "title", "price" } } end },
    names = { query = function() return {} end } } })
function Lot:put(state) for field, value in pairs(state) do self[field] = value end end
function Lot:get() return self end
function Lot:search(query) return Lot.find(query) end
]]
local DEFAULTS = 'defaults = { plan = "free", rank = 2, tags = {} },'
local MIGRATION = [[state_version = 2, migrate_state = function(saved)
  assert(not saved.is_broken)
  saved.price = saved.price and 5 - saved.price
end,]]
local LONG = ("\u{6587}"):rep(100)
local STORAGES = { database = "postgresql://simulated/lots" }

local function file_of(options)
  local path = folders.new() .. "/app.lua"
  folders.write(path, APP:format(options))
  return path
end

local function put(states)
  for name, state in pairs(states) do assert(actor "lot"(name):put(state)) end
end

local function find(query) return actor "lot".find(query) end

-- ---- A model, which filters and sorts what the actors' readers return

local VALUES = {
  plan = { "free", "pro", false, LONG }, rank = { 1, 2, 3, 2.5, { 1 } }, price = { 1, 2, 3, 4 }, title = { "a", LONG },
}
local CONDITIONS = {
  { "plan", "=", "free" }, { "plan", "=", "pro" }, { "plan", "=", optional = true }, { "plan", "<", "g" },
  { "rank", "=", 2 }, { "rank", ">=", 2 }, { "rank", "<", 2 }, { "rank", "<", 3 },
  { "price", "=", 1 }, { "price", ">=", 3 },
}
local NAMES = { "plan", "rank", "price", "title" }

local function pick(list) return list[math.random(#list + 1)] end

local function random_states(first, last)
  local states = {}
  for number = first, last do
    local state = { number = number }
    for _, field in ipairs(NAMES) do state[field] = pick(VALUES[field]) end
    states[("%03d"):format(number)] = state
  end
  return states
end

local function random_query()
  local query = { order = pick { "rank", "-rank", "price", "-price", "plan" }, limit = pick { 7, 30 } }
  for i = 1, math.random(0, 2) do
    query.where = query.where or {}
    query.where[i] = CONDITIONS[math.random(#CONDITIONS)]
  end
  query.select = pick { {}, { "title" }, { "rank", "price", "tags" } }
  return query
end

local function as_field(value)
  if type(value) ~= "table" and value ~= LONG then return value end
end

local function expected_rows(states, query)
  local rows, keys = {}, {}
  local sign, order = (query.order or ""):match "^(%-?)(.*)"
  for name, state in pairs(states) do
    local is_match, shown, value = model.matches(query, model.fields(state)), {}, as_field(state[order])
    for _, field in ipairs(query.select or {}) do shown[field] = state[field] end
    for field, stored in pairs(query.select and {} or state) do shown[field] = as_field(stored) end
    local text = math.type(value) and ("%.1f"):format(value) or tostring(value)
    keys[name] = ("%d %s %s"):format(({ string = 1, number = 2, boolean = 3 })[type(value)] or 0, text, name)
    if is_match then table.insert(rows, { name = name, fields = shown }) end
  end
  table.sort(rows, function(a, b)
    if sign == "-" then a, b = b, a end
    return keys[a.name] < keys[b.name]
  end)
  return rows
end

local function read_pages(query)
  local rows, count = {}, assert(actor "lot".count(query))
  repeat
    local page = assert(actor "lot".find(query))
    assert(not page.next or #page == query.limit)
    table.move(page, 1, #page, #rows + 1, rows)
    query.after = page.next
  until not page.next
  return rows, count
end

describe("a find", function()
  after_each(folders.remove)

  for _, storage in ipairs { "directory", "database" } do
    it(("judges what readers see after a deploy, with a %s (seed %d)"):format(storage, seed), function()
      math.randomseed(seed)
      local cluster <close> = testing.cluster { nodes = 2, actors = { file_of "", storage = STORAGES[storage] } }
      cluster[1]:run(put, random_states(1, 40))
      cluster:sleep(5000)
      cluster:deploy(file_of(DEFAULTS .. MIGRATION))
      cluster[1]:run(put, random_states(36, 50))
      local queries, results = {}, {}
      for i = 1, 12 do
        queries[i] = random_query()
        results[i] = { cluster[i % 2 + 1]:run(read_pages, queries[i]) }
      end
      assert.equal("older_state", select(2, cluster[1]:run(find, { min_version = 2 })).code) -- nothing was stored
      local states = cluster[1]:run(function()
        local all = {}
        for number = 1, 50 do all[("%03d"):format(number)] = assert(actor "lot"(("%03d"):format(number)):get()) end
        return all
      end)
      for i, query in ipairs(queries) do
        local rows = expected_rows(states, query)
        assert.same({ rows, #rows }, results[i], json.encode(query))
      end
    end)
  end

  it("keeps lists up if a state cannot be migrated, or JSON cannot hold a selected value", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = file_of "" }
    cluster[1]:run(put, { a = { price = 1, title = LONG }, b = { price = 1, is_broken = true, title = { 0 / 0 } } })
    cluster:sleep(5000)
    cluster:deploy(file_of(MIGRATION))
    local rows = { { name = "a", fields = { price = 4, title = LONG } }, { name = "b", fields = { price = 1 } } }
    assert.same(rows, cluster[1]:request { path = "/_list/lot/all", method = "GET", backend = true }.json.rows)
    assert.matches("migrate_state fails for some states of lot", cluster:log())
  end)

  it("logs the remedy if the older states cannot be read in time", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = file_of "" }
    cluster[1]:run(put, { a = { price = 1 } })
    cluster:sleep(5000)
    cluster:deploy(file_of "state_version = 2, migrate_state = function() require 'phub'.process.sleep(60000) end,")
    assert.equal(503, cluster[1]:request { path = "/_list/lot/all", method = "GET", backend = true }.status)
    assert.matches("run phub state migrate lot", cluster:log())
  end)

  it("without a limit returns all rows, or fails beyond max_message, also in a method", function()
    local query = require "phub.app.find.query"
    local cluster <close> = testing.cluster { nodes = 1, actors = file_of "", node = { max_message = 16384 } }
    cluster[1]:run(function()
      for number = 1, 120 do assert(actor "lot"(number):put { price = number % 7, title = ("x"):rep(200) }) end
    end)
    local whole = cluster[1]:run(find, { order = "-price", select = {} })
    assert.same({ 120 }, { #whole, whole.next })
    local body = cluster[1]:request { path = "/_find/lot", json = { select = { "price" } }, backend = true }.json
    assert.equal(120, #body.rows)
    assert.equal(query.DEFAULT_LIMIT,
      #cluster[1]:request { path = "/_list/lot/names", method = "GET", backend = true }.json.rows)

    cluster[1]:run(function() require "phub.app.find.query".MOST_ROWS = 25 end)
    assert.same(whole, cluster[1]:run(find, { order = "-price", select = {} }))
    local after = cluster[1]:run(find, { order = "-price", limit = 20 }).next
    assert.same({ table.unpack(whole, 21) }, cluster[1]:run(find, { order = "-price", select = {}, after = after }))
    assert.equal("too_large", select(2, cluster[1]:run(find, {})).code)
    local _, err = cluster[1]:run(function() return actor "lot"(1):search { limit = 120 } end)
    assert.same({ "refused", "too_large" }, { err.code, err.reason })
  end)
end)
