-- extra: a random suite
-- Random methods on the rows of two actors, compared with plain tables. Methods fail, refuse, delete their actor, wait in
-- steps and calls while nodes crash, and are rehearsed. Actors sleep and move.
--
-- A method gets the results that the model expects, and checks them itself, so each replay is checked too. A wrong
-- result raises, which fails or suspends the method and so the test.
--
-- PHUB_SPEC_SEEDS=n: the number of runs with each storage, from PHUB_SPEC_SEED on.
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or os.getenv "PHUB_SPEC_FULL" and 20 or 2
local FIRST = require "spec.support.seed"
local METHODS, KEEP, FRONT = 120, 7, 4

-- ---- The model

local function new_model() return { map = { rows = {}, last = 0 }, log = { rows = {}, last = 0, keep = KEEP } } end

local function is_below(a, b) return type(a) == type(b) and a < b or type(a) < type(b) end

local function sorted_keys(collection)
  local keys = {}
  for key in pairs(collection.rows) do keys[#keys + 1] = key end
  table.sort(keys, is_below)
  return keys
end

local model = {}

function model.put(c, key, value)
  c.rows[key] = core.copy(value)
  if type(key) == "number" then c.last = math.max(c.last, key) end
  local keys = sorted_keys(c)
  for i = 1, #keys - (c.keep or #keys) do c.rows[keys[i]] = nil end
end

function model.append(c, value)
  model.put(c, c.last + 1, value)
  return c.last
end

function model.get(c, key) return core.copy(c.rows[key]) end

function model.change(c, key)
  if type(c.rows[key]) == "table" then c.rows[key].n = c.rows[key].n + 1 end
end

function model.delete(c, key) c.rows[key] = nil end

function model.count(c) return #sorted_keys(c) end

function model.clear(c) c.rows = {} end

function model.list(c, range)
  local keys, values = {}, {}
  for _, key in ipairs(sorted_keys(c)) do
    local is_inside = not (range.from and is_below(key, range.from)) and (not range.below or is_below(key, range.below))
    if is_inside then keys[#keys + 1] = key end
  end
  while #keys > (range.first or range.last or math.huge) do table.remove(keys, range.last and 1 or #keys) end
  for i, key in ipairs(keys) do values[i] = core.copy(c.rows[key]) end
  return values, keys
end

-- ---- Random methods

local function pick(list) return list[math.random(#list)] end

local function random_key(c)
  if math.random(2) == 1 and next(c.rows) then return pick(sorted_keys(c)) end
  return (c.keep or math.random(2) == 1) and c.last + math.random(-9, 2) or pick { "", "a", "a\0", "ab", "1", "\255" }
end

local function random_value() return pick { { n = math.random(99) }, { n = 0, "x" }, false, "text", 1.5 } end

local function random_range(c)
  return { from = math.random(2) == 1 and random_key(c) or nil, below = math.random(2) == 1 and random_key(c) or nil,
    [pick { "first", "last" }] = math.random(3) > 1 and math.random(0, 5) or nil }
end

local function random_operation(collections)
  local name = pick { "map", "log" }
  local c = collections[name]
  local kind = math.random(60) == 1 and "clear" or
    pick { "put", "put", "append", "append", "get", "change", "delete", "count", "list", "list" }
  local arguments = { kind == "list" and random_range(c) or random_key(c) }
  if kind == "put" or kind == "append" then arguments[kind == "put" and 2 or 1] = random_value() end
  return { collection = name, kind = kind, arguments = arguments,
    results = { model[kind](c, table.unpack(arguments)) } }
end

-- Returns the method, and the model after it. `nil` is an actor that does not exist.
local function random_method(before)
  local after, method = core.copy(before) or new_model(),
    { ending = pick { "return", "return", "return", "refuse", "fail" } }
  if math.random(25) == 1 then method.ending = "delete" end
  local may_wait = method.ending ~= "fail"
  for i = 1, math.random(12) do
    method[i] = may_wait and math.random(8) == 1 and { wait = pick { "step", "call" } } or random_operation(after)
  end
  if method.ending == "delete" then return method, nil end
  if method.ending == "fail" then return method, before end
  return method, after
end

-- ---- On the nodes

local function perform(operation)
  local rows = actor.rows(operation.collection)
  if operation.kind ~= "change" then return { rows[operation.kind](rows, table.unpack(operation.arguments)) } end
  local row = rows:get(operation.arguments[1])
  if type(row) == "table" then row.n = row.n + 1 end
  return {}
end

local function serve(storage)
  local Peer = actor("peer", { state = { calls = 0 } })
  function Peer:note() self.calls = self.calls + 1 end

  local Table = actor("table", { rows = { map = {}, log = { keep = KEEP } }, sleep_after = 1000 })
  function Table.run(_, method)
    for i, operation in ipairs(method) do
      if operation.wait == "step" then
        actor.step("wait", function() phub.process.sleep(300) end)
      elseif operation.wait then
        _G.assert(Peer "p":note())
      elseif not core.equals_packed(perform(operation), core.once_pack(operation.results, "results")) then
        error(("operation %d has a wrong result: %s"):format(i, core.text(operation)))
      end
    end
    if method.ending == "fail" then error "as planned" end
    if method.ending == "refuse" then return nil, "as planned" end
    if method.ending == "delete" then actor.delete() end
  end
  function Table.all()
    return { map = { actor.rows "map":list { first = 1000 } }, log = { actor.rows "log":list { first = 1000 } } }
  end

  local number = tonumber(phub.node.self():match "%d+")
  local own = number ~= FRONT and storage .. "/" .. number or nil
  actor.start { cluster_size = 3, runs_children = number ~= FRONT,
    storage = storage:find "^postgresql:" and storage or own }
end

local function drive(name)
  local collections, Table = nil, actor "table"
  for number = 1, METHODS do
    local method, after = random_method(collections)
    local _, err = Table(name, { key = "m" .. number, timeout = 600000 }):run(method)
    _G.assert((err ~= nil) == (method.ending == "refuse" or method.ending == "fail"), err)
    _G.assert(not err or (err.reason == "as planned" or tostring(err):find "as planned"), err)
    collections = after
    if collections then
      local expected = {}
      for collection, c in pairs(collections) do expected[collection] = { model.list(c, { first = 1000 }) } end
      local all = _G.assert(Table(name, { key = "a" .. number, timeout = 600000 }):all())
      _G.assert(core.equals_packed(all, core.once_pack(expected, "rows")), "other rows after method " .. number)
    end
    if math.random(10) == 1 then phub.process.sleep(2500) end
    if math.random(15) == 1 then phub.migrate_child("actors", "table:" .. name, pick(phub.nodes "actors")) end
  end
end

local function start_drivers()
  _G.results = {}
  for _, name in ipairs { "a", "b" } do
    phub.process.spawn(function() _G.results[name] = tostring(select(2, pcall(drive, name)) or "ok") end)
  end
end

local STORAGES = { directories = folders.new, PostgreSQL = function() return "postgresql://simulated" end }

describe("rows under random methods and faults", function()
  after_each(folders.remove)

  for name, new_storage in pairs(STORAGES) do
    it("equal a plain table, with " .. name, function()
      testing.seeds(SEEDS, function(seed)
        math.randomseed(seed)
        local storage = new_storage()
        local cluster <close> = testing.cluster { nodes = FRONT, rehearse = true, timeout = 600000,
          node = { heartbeat_timeout = 2000 }, setup = function() serve(storage) end }
        cluster:slow(1, 10)
        cluster[FRONT]:run(start_drivers)
        for round = 1, 200 do
          if cluster[FRONT]:run(function() return _G.results.a and _G.results.b end) then break end
          local node = cluster[math.random(3)]
          cluster:sleep(math.random(6000))
          if round % 4 == 0 then node:stop() else node:kill() end
          cluster:sleep(round % 3 * 500)
          node:start()
        end
        assert.same({ a = "ok", b = "ok" }, cluster[FRONT]:run(function() return _G.results end))
      end, FIRST)
    end)
  end
end)
