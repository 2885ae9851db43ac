-- What a node tells people of its hubs and children.
local phub = require "phub"
local core = require "phub.core"
local inside = require "spec.support.inside"
local inspect = require "phub.inspect.answers"
local process = require "phub.process"

local NODE = process.self().node

local functions = {
  start = function() return process.spawn_link(function() process.receive() end) end,
  fail = function() return process.spawn_link(function() error("no water\27[1m", 0) end) end,
}

local function spec(id, fn) return { id = id, start = { "spec.inspect", fn or "start" } } end

local function start(hub, list, metadata)
  return hub:start_children(list, { awaitable = true, metadata = metadata }):await()
end

local function children(filter)
  local rows = {}
  local ok, err = inspect.children(filter, function(ids, place)
    for _, id in ipairs(ids) do rows[#rows + 1] = { id = id, hub = place.hub, node = place.node } end
  end)
  table.sort(rows, function(a, b) return a.hub .. a.id < b.hub .. b.id end)
  return ok and rows or err.code
end

describe("phub.inspect", function()
  setup(function() package.loaded["spec.inspect"] = functions end)
  teardown(function() package.loaded["spec.inspect"] = nil end)

  it("counts the children of each hub by node and by what they wait for", inside.hub(function(hub)
    start(hub, { spec "a", spec "b", spec("c", "fail") })
    inside.soon(function() return select(4, hub:child_lookup("c", { with_metadata = true })) == "backoff" end)
    local other <close> = setmetatable({ hub = assert(phub.start_link { hub_id = "a hub" }) },
      { __close = function(o) phub.stop(o.hub) end })
    local status = inspect.status()
    assert.same({ NODE }, status.nodes)
    assert.same({
      { id = other.hub.hub_id, nodes = { NODE }, children = 0, running = {}, waiting = {}, partitioned = false },
      { id = "h", nodes = { NODE }, children = 3, running = { [NODE] = 2 }, waiting = { backoff = 1 },
        partitioned = false },
    }, status.hubs)
  end))

  it("lists the children of a hub, a node or a tag", inside.hub(function(hub)
    start(hub, { spec "a", spec "b" }, { tag = "blue" })
    start(hub, { spec "c" })
    local function row(id) return { hub = "h", id = id, node = NODE } end
    local a, b, c = row "a", row "b", row "c"
    assert.same({ a, b, c }, children {})
    assert.same({ a, b, c }, children { hub = "h", node = NODE })
    assert.same({ a, b }, children { tag = "blue", node = NODE })
    assert.same({}, children { tag = "red" })
    assert.same({}, children { node = "nobody@nowhere" })
    assert.equal("not_alive", children { hub = "g" })
  end))

  it("reads many children while others run, and misses none", inside.hub(function(hub)
    local list = {}
    for i = 1, 20000 do list[i] = spec("c" .. i) end
    local ms = 60000 * require "spec.support.slower"
    assert.equal("ok", hub:start_children(list, { awaitable = true, timeout = ms, await_timeout = ms }):await().status)
    local turns, seen = 0, {}
    local other = process.spawn(function()
      while true do
        turns = turns + 1
        process.yield()
      end
    end)
    assert(inspect.children({}, function(ids)
      for _, id in ipairs(ids) do seen[id] = true end
    end))
    process.kill(other, "kill")
    for i = 1, 20000 do assert(seen["c" .. i], i) end
    assert.is_true(turns > 10)
  end))

  it("says where a child runs, or why it does not", inside.hub(function(hub)
    start(hub, { spec "a", spec("c", "fail") })
    inside.soon(function() return select(4, hub:child_lookup("c", { with_metadata = true })) == "backoff" end)
    local runs = inspect.why "a"
    assert.is_true(math.abs(runs[1].nodes[1].started - os.time()) < 60)
    runs[1].nodes[1].started = nil
    assert.same({ { hub = "h", id = "a", nodes = { { node = NODE, state = "running" } } } }, runs)
    local reason = "no water\27[1m"
    local fails = { node = NODE, state = "backoff", reason = reason }
    assert.same({ { hub = "h", id = "c", nodes = { fails }, waiting = "backoff", reason = reason } },
      inspect.why("c", "h"))
    assert.same({}, inspect.why "nobody")
    assert.equal("not_alive", select(2, inspect.why("a", "g")).code)
  end))

  it("refuses a page that no registry has", inside.hub(function(hub)
    for _, part in ipairs { -1, 1024 } do
      assert.has_error(function() core.children_page(hub, part, {}) end,
        "bad argument #2 to 'children_page' (no part of the registry)")
    end
  end))
end)
