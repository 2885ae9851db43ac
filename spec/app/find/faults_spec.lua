-- extra: a random suite
-- Finds beside writes, deletions and faults. An oracle judges each page and count by the states that each actor may
-- have had during the call. PHUB_SPEC_SEEDS sets the number of histories, and PHUB_SPEC_SEED the first one.
local folders = require "spec.support.folders"
local items = require "spec.app.support.items"
local model = require "spec.app.support.find_model"

local FIRST = require "spec.support.seed"
local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or os.getenv "PHUB_SPEC_FULL" and 100 or 3
local ACTORS, STEPS, MOST_NODES = 40, 300, 6

-- ---- On the nodes

local function begin(number, kind, name, value)
  _G.results = _G.results or {}
  require "phub".process.spawn(function()
    local id, result, err = "item:" .. name
    if kind == "find" or kind == "count" then
      result, err = _G.Item[kind](value)
    elseif kind == "stop" then
      result, err = require "phub.inspect.control".stop(id, 10000, "actors")
    elseif kind == "set" then
      local change = { packed = require "phub.core".state_pack(value) }
      result, err = require "phub.hub.states".replace("actors", id, change, 10000)
    else
      local item = _G.Item(name, { timeout = 60000, key = "k" .. number })
      result, err = item[kind](item, value)
    end
    _G.results[number] = { page = kind == "find" and result, count = kind == "count" and result,
      code = err and err.code }
  end)
end

local function take_results()
  local results = _G.results or {}
  _G.results = {}
  return results
end

-- ---- The oracle. Time is counted in steps, and a write with an unknown outcome never ends.

local function possible_writes(writes, find)
  local last_began, possible = 0, {}
  for _, write in ipairs(writes) do
    if write.ended < find.began then last_began = math.max(last_began, write.began) end
  end
  for _, write in ipairs(writes) do possible[#possible + 1] = write.ended >= last_began and write or nil end
  return possible
end

local function judge(history, find, page)
  local query, shown = find.value, {}
  assert(#page == query.limit or #page < query.limit and not page.next, "wrong page: its length")
  for i, row in ipairs(page) do
    assert(not shown[row.name] and model.matches(query, row.fields), "wrong page: a row does not belong")
    assert(i == 1 or model.is_before(query, page[i - 1], row), "wrong page: its order")
    shown[row.name] = row.fields.serial
  end
  for name, writes in pairs(history.writes) do
    local is_explained = false
    for _, write in ipairs(possible_writes(writes, find)) do
      local state = write.value
      local belongs = state and model.matches(query, state) and
        not (page.next and model.is_before(query, page[#page], { name = name, fields = state }))
      is_explained = is_explained or shown[name] == (belongs and state.serial or nil)
    end
    assert(is_explained, ("wrong page: %s is %s"):format(name, shown[name] and "stale" or "missing"))
  end
  history.pages = history.pages + 1
end

local function judge_count(history, operation, count)
  local least, most = 0, 0
  for _, writes in pairs(history.writes) do
    local may_match, must_match = false, true
    for _, write in ipairs(possible_writes(writes, operation)) do
      local matches = write.value and model.matches(operation.value, write.value)
      may_match, must_match = may_match or matches, must_match and matches
    end
    least, most = least + (must_match and 1 or 0), most + (may_match and 1 or 0)
  end
  assert(least <= count and count <= most, ("wrong count: %d is not from %d to %d"):format(count, least, most))
  history.counts = history.counts + 1
end

-- ---- Histories

local function pick(list) return list[math.random(#list)] end

local function random_state(serial) return { serial = serial, a = math.random(3), b = math.random(20) } end

local function random_query()
  return { where = ({ { { "a", "=", math.random(3) } }, { { "b", ">=", math.random(15) } } })[math.random(3)],
    order = ({ "b", "-b", "-serial" })[math.random(4)], limit = pick { 1, 3, 10, 100 }, timeout = pick { 500, 10000 } }
end

local function operate(history, node, kind)
  local number, name = #history.operations + 1, "i" .. math.random(ACTORS)
  local is_query = kind == "find" or kind == "count"
  local value = is_query and random_query() or (kind == "put" or kind == "set") and random_state(number) or nil
  local operation = { began = history.step, ended = math.huge, value = value }
  history.operations[number] = operation
  if not is_query then table.insert(history.writes[name], operation) end
  node:run(begin, number, kind, name, value)
end

local function collect(history, node)
  for number, result in pairs(node:run(take_results)) do
    local operation = history.operations[number]
    if result.code == "no_child" then operation.value = nil end -- it has seen that there is no such actor
    if not result.code or result.code == "no_child" then operation.ended = history.step end
    if result.page then judge(history, operation, result.page) end
    if result.count then judge_count(history, operation, result.count) end
  end
end

local function running(history)
  local nodes = {}
  for _, node in ipairs(history.cluster) do nodes[#nodes + 1] = not history.down[node] and node or nil end
  return nodes
end

local function repair(history)
  history.cluster:heal()
  for _, node in ipairs(history.cluster) do
    if history.down[node] then node[history.down[node] == "pause" and "resume" or "start"](node) end
  end
  history.down = {}
end

local function disturb(history)
  local cluster, nodes = history.cluster, running(history)
  local kind, node = pick { "kill", "stop", "pause", "cut", "cut", "slow", "join" }, pick(nodes)
  if kind == "cut" then -- nodes in the third group reach both sides
    local groups = { { node.number }, { math.random(2) == 1 and "database" or nil }, {} }
    for i = 1, #cluster do
      if i ~= node.number then table.insert(groups[pick { 1, 2, 2, 2, 3 }], i) end
    end
    if groups[2][1] then cluster:cut(groups[1], groups[2]) end
  elseif kind == "slow" then
    cluster:slow(1, math.random(2, 200))
  elseif kind == "join" then
    if #cluster < MOST_NODES then cluster:add() end
  elseif #nodes > 2 then
    history.down[node] = kind
    node[kind](node)
  end
end

local function run(storage, seed, prepare)
  math.randomseed(seed)
  local cluster <close> = items.cluster(storage, prepare, seed)
  local history, first = { cluster = cluster, down = {}, operations = {}, writes = {}, pages = 0 }, {}
  history.counts = 0
  for i = 1, ACTORS do
    first["i" .. i] = i % 4 > 0 and random_state(0) or nil
    history.writes["i" .. i] = { { began = 0, ended = 0, value = first["i" .. i] } }
  end
  cluster[1]:run(items.put, first)
  for step = 1, STEPS do
    history.step = step
    if math.random(20) == 1 then repair(history) end
    if math.random(15) == 1 then disturb(history) end
    local nodes = running(history)
    operate(history, pick(nodes), pick { "put", "put", "put", "put", "set", "remove", "stop", "find" })
    if math.random(2) == 1 then operate(history, pick(nodes), "find") end
    if math.random(4) == 1 then operate(history, pick(nodes), "count") end
    cluster:sleep(20000 ^ math.random() / 10)
    for _, node in ipairs(nodes) do collect(history, node) end
  end
  repair(history)
  cluster:sleep(30000)
  for _, node in ipairs(cluster) do collect(history, node) end
  for _, node in ipairs(cluster) do
    local query = { limit = ACTORS }
    local page, err = node:run(items.find, query)
    judge(history, { began = STEPS + 1, value = query }, page or error("after the faults: " .. tostring(err)))
  end
  return math.min(history.pages - #cluster, history.counts)
end

describe("find under faults", function()
  after_each(folders.remove)

  for _, storage in ipairs { "directory", "database" } do
    for seed = FIRST, FIRST + SEEDS - 1 do
      it(("gives a right page or count, or an error, with a %s, seed %d"):format(storage, seed), function()
        assert.is_true(run(storage, seed) > 0)
      end)
    end
  end

  it("gives wrong results without the checksums", function()
    local function accept_all() require "phub.app.find.checksums".agree = function() return true end end
    assert.error_matches(function()
      for seed = FIRST, FIRST + 9 do run("directory", seed, accept_all) end
    end, "wrong [pc]")
  end)
end)
