-- A snapshot that is used again and again gives the results of a plain copy, and keeps no outdated values alive.
local core = require "phub.core"
local first_seed = require "spec.support.seed"
local size = require "spec.support.size"

local OPAQUE = {}

local function is_plain(value)
  local kind = type(value)
  return kind == "nil" or kind == "boolean" or kind == "number" or kind == "string"
end

local function text_of(value)
  if math.type(value) == "float" and value == 0 then return "0.0" end
  return is_plain(value) and ("%q"):format(value) or ("%s %p"):format(type(value), value)
end

local function texts_of(...)
  local texts = table.pack(...)
  for i = 1, texts.n do texts[i] = text_of(texts[i]) end
  return table.concat(texts, ", ")
end

-- Breadth first. Returns the first place of each value, the entries of each table, and the functions.
local function plain_copy(root, options)
  local places, copies, closures, queue = {}, {}, {}, {}
  local function reach(value, parent, key)
    if is_plain(value) or not is_plain(key) or places[value] or options.skipped[value] then return end
    places[value] = texts_of(parent, key)
    table.insert(queue, value)
  end
  reach(root, false, false)
  for _, value in ipairs(queue) do
    if type(value) == "function" then table.insert(closures, value) end
    if type(value) == "table" and value ~= options.unread and getmetatable(value) ~= OPAQUE then
      copies[value] = {}
      for key, item in core.unordered_next, value do
        copies[value][key] = item
        reach(item, value, key)
      end
    end
  end
  return places, copies, closures
end

local function plain_changes(copies)
  local changes = {}
  for container, copy in pairs(copies) do
    for _, keys in ipairs { container, copy } do
      for key in core.unordered_next, keys do
        local value, old = container[key], copy[key]
        if text_of(value) ~= text_of(old) then changes[texts_of(container, key, value, old)] = true end
      end
    end
  end
  return changes
end

local function play(seed)
  math.randomseed(seed)
  local function pick(list) return list[math.random(#list)] end
  local pool, snapshot, skipped = {}, core.snapshot_new(), {}
  for i = 1, 12 do pool[i] = {} end
  local has_object_keys = seed % 4 == 0
  local function any_key()
    if has_object_keys and math.random(20) == 1 then return pick(pool) end
    return pick { 1, 2, 3, "1", "a", "b", true, false, 0.5, ("k"):rep(50) }
  end
  local function any_value()
    if math.random(3) == 1 then return pick(pool) end
    local long = ("v"):rep(50) .. math.random(2)
    return pick { 1, 1.0, "1", 0 / 0, true, false, long, { n = 1 }, function() return seed end }
  end
  local function change()
    local kind = math.random(20)
    if kind == 1 then
      pool[math.random(2, #pool)] = {}
    elseif kind == 2 then
      setmetatable(pool[math.random(2, #pool)], pick { OPAQUE, {}, {} })
    else
      pick(pool)[any_key()] = ({ any_value() })[kind < 7 and 2 or 1]
    end
  end
  for round = 1, 60 do
    local where = ("seed %d, round %d"):format(seed, round)
    for _ = 1, pick { 0, 1, 30 } do change() end
    if math.random(10) == 1 then skipped = { [pick(pool)] = true } end
    if round % 6 == 0 then collectgarbage() end
    local options = { skipped = skipped, opaque = { [OPAQUE] = true }, closures = {}, unread = pick { false, pool[2] } }
    local places, copies, closures = plain_copy(pool[1], options)
    snapshot:add(pool[1], false, false, options)
    assert(texts_of(table.unpack(closures)) == texts_of(table.unpack(options.closures)), where)
    for _ = 1, pick { 0, 1, 10 } do change() end
    for value, place in pairs(places) do assert(place == texts_of(select(2, snapshot:find(value))), where) end
    for _, value in ipairs(pool) do assert(places[value] or not snapshot:find(value), where) end
    local changes = {}
    for _, c in ipairs(snapshot:changes()) do changes[texts_of(c.container, c.key, c.value, c.old)] = true end
    assert.same(plain_changes(copies), changes, where)
    snapshot:clear()
  end
end

local function use(snapshot, state)
  snapshot:add(state, false, false, { opaque = { [OPAQUE] = true }, closures = {} })
  snapshot:clear()
end

local function heap_kb()
  collectgarbage()
  return collectgarbage "count"
end

local PAGE_KB = 256
local function page(number) return ("x"):rep(1024):rep(PAGE_KB) .. number end

-- The ways in which a record can hold a page.
local HOLDERS = {
  value = function(number) return { held = page(number) } end,
  key = function(number) return { [page(number)] = true } end,
  table = function(number) return { held = { page(number) } } end,
  ["opaque table"] = function(number) return { held = setmetatable({ page(number) }, OPAQUE) } end,
  ["table as a key"] = function(number) return { [{ page(number) }] = true } end,
}

describe("a snapshot that is used again", function()
  it("finds the places and changes that a plain copy finds", function()
    for seed = first_seed, first_seed + size(23, 400) do play(seed) end
  end)

  for name, holder in pairs(HOLDERS) do
    it("does not keep a page that a record has held in a " .. name, function()
      local state, snapshot = {}, core.snapshot_new()
      for i = 1, 2000 do state[i] = { id = i } end
      use(snapshot, state)
      local before = heap_kb()
      for i = 1, 40 do state[i] = holder(i) end
      use(snapshot, state)
      for i = 1, 40 do
        if i % 2 == 0 then state[i] = false else state[i][next(state[i])] = nil end
        use(snapshot, state)
      end
      assert.is_true(heap_kb() - before < 5 * PAGE_KB)
      snapshot:clear()
    end)
  end
end)
