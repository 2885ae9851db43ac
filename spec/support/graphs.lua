-- A server whose state is a graph of tables, some of which are in several places.
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local graphs = {}

local function sorted_keys(t)
  local keys = {}
  for key in next, t do keys[#keys + 1] = key end
  table.sort(keys, function(a, b) return type(a) .. tostring(a) < type(b) .. tostring(b) end)
  return keys
end

--- A text that two graphs have in common if they are isomorphic, and the graph's tables.
function graphs.describe(root)
  local numbers, tables, pieces = {}, {}, {}
  local function visit(value)
    if type(value) ~= "table" then return table.insert(pieces, tostring(value)) end
    if numbers[value] then return table.insert(pieces, "#" .. numbers[value]) end
    table.insert(tables, value)
    numbers[value] = #tables
    table.insert(pieces, getmetatable(value) and "object{" or "{")
    for _, key in ipairs(sorted_keys(value)) do
      table.insert(pieces, tostring(key) .. "=")
      visit(value[key])
      table.insert(pieces, ",")
    end
    table.insert(pieces, "}")
  end
  visit(root)
  return table.concat(pieces), tables
end

local function contains(root, wanted)
  for _, t in ipairs(select(2, graphs.describe(root))) do
    if t == wanted then return true end
  end
  return false
end

local function tree_size(value)
  local size = 1
  for _, item in next, type(value) == "table" and value or {} do size = size + tree_size(item) end
  return size
end

local function shallow_copy(t)
  local copy = {}
  for key, item in next, t do copy[key] = item end
  return setmetatable(copy, getmetatable(t))
end

--- Changes the graph a number of times, and keeps it free of cycles. Only the seed determines how.
local function change(root, seed, count)
  local function draw(n)
    seed = seed * 6364136223846793005 + 1442695040888963407
    return (seed >> 33) % n + 1
  end
  local function pick(list) return list[draw(#list)] end
  for _ = 1, count do
    local tables = select(2, graphs.describe(root))
    local parent, other = pick(tables), pick(tables)
    local key = pick { #sorted_keys(parent) + 1, #sorted_keys(parent) + 1, "a", "b", "\255", -1, 2.5, true }
    local kind = draw(10)
    if kind <= 3 then
      parent[key] = {}
    elseif kind == 4 then
      parent[key] = phub.json.object {}
    elseif kind == 5 then
      parent[key] = pick { 7, "text", false }
    elseif kind == 6 then
      local old = sorted_keys(parent)[1]
      if old and type(parent[old]) == "table" then parent[old] = shallow_copy(parent[old]) end
    elseif not contains(other, parent) and tree_size(root) < 400 then
      parent[key] = other
    end
  end
end

local function handle_call(state, request)
  if request.seed then change(state, request.seed, request.count) end
  if request.share then state.b = state.a end
  if request.split then state.b = shallow_copy(state.a) end
  if request.set then state.a[request.set] = true end
  if request.attach then
    gen_server.timer("far", 1e9)
    assert(phub.topic.subscribe "news")
  end
  return (graphs.describe(state))
end

local function init() return { a = {}, b = {} } end

local function ignore() end

local MODULES = {
  whole = { init = init, handle_call = handle_call, handle_info = ignore },
  versioned = { init = init, handle_call = handle_call, handle_info = ignore, state_version = 3 },
  callbacks = {
    init = init,
    handle_call = handle_call,
    handle_info = ignore,
    prepare_handover_state = function(state) return { state, state } end,
    alter_handover_state = function(_, both) return assert(both[1] == both[2] and both[2]) end,
  },
  explicit = {
    init = function() return process.saved() or init() end,
    handle_call = function(state, request)
      local text = handle_call(state, request)
      assert(process.save(state))
      return text
    end,
    handle_info = ignore,
  },
}

function graphs.start(name) return gen_server.start_link(MODULES[name]) end

--- The spec of a server with one of MODULES, and with further fields.
function graphs.spec(id, name, fields)
  local spec = { id = id, start = { "spec.support.graphs", "start", { name } } }
  for key, value in pairs(fields or {}) do spec[key] = value end
  return spec
end

return graphs
