-- The cost of an operation does not grow with the number of others like it.
local core = require "phub.core"
local cost_ratio = require "spec.support.cost_ratio"
local folders = require "spec.support.folders"
local gen_server = require "phub.gen_server"
local phub = require "phub"
local sources = require "phub.internal.sources"
local testing = require "phub.testing"

-- Returns how often fn calls owner[name].
local function calls_of(owner, name, fn)
  local plain, count = owner[name], 0
  rawset(owner, name, function(...)
    count = count + 1
    return plain(...)
  end)
  local ok, err = pcall(fn)
  rawset(owner, name, plain)
  assert(ok, err)
  return count
end

describe("consistent hashing among some of the nodes", function()
  local hashing = phub.strategy.distribution.consistent_hashing
  local IDS = { "a", "b", "c", "d", "e", "f" }

  local function nodes_of(tenant, count)
    local nodes = {}
    for i = 1, tenant % 5 + 1 do nodes[i] = ("n%d@host"):format((tenant + i * (tenant // 5 % 4 + 1)) % count) end
    return nodes
  end

  local function with_hub(fn)
    phub.run(function()
      local hub = assert(phub.start_link { hub_id = "h" })
      local ok, err = pcall(fn, hub)
      hub:stop()
      assert(ok, err)
    end)
  end

  it("changes its ring only for a new name", function()
    with_hub(function(hub)
      assert.is_true(calls_of(core, "ring", function()
        for tenant = 1, 2000 do hashing:belongs_to(hub, IDS, 1, nodes_of(tenant, 23)) end
      end) <= 23)
    end)
  end)

  it("places as a ring of only those nodes would, also after it has dropped old names", function()
    with_hub(function(hub)
      for tenant = 1, 300, 3 do
        local nodes = nodes_of(tenant, 1000)
        for i = 1, 3 do table.insert(nodes, ("m%d-%d@host"):format(tenant, i)) end
        assert.same(core.ring_places(core.ring(nodes), IDS, 2, nodes), hashing:belongs_to(hub, IDS, 2, nodes))
      end
    end)
  end)
end)

describe("requests for one id", function()
  local function setup()
    local room = {}
    function room.start() return phub.gen_server.start_link(room) end
    function room.init()
      phub.process.sleep(1)
      return {}
    end
    package.loaded.room = room
    assert(phub.start_link { hub_id = "h" })
  end

  -- Runs on a node. `pattern` has an s for each start and an x for each stop, and `first` goes before its repetitions.
  local function request(first, pattern, count)
    local spec, futures = { id = "lobby", start = { "room", "start" } }, {}
    local options = { check_existing = false, awaitable = true, timeout = 3600000, await_timeout = 3600000 }
    for kind in (first .. pattern:rep(count // #pattern) .. "x"):gmatch "." do
      local future = kind == "s" and phub.start_child("h", spec, options) or
        phub.stop_child("h", "lobby", { awaitable = true, timeout = 3600000, await_timeout = 3600000 })
      table.insert(futures, (assert(future)))
    end
    for _, future in ipairs(futures) do assert(future:await(3600000)) end
  end

  for name, shape in pairs { starts = { "", "s" }, ["starts behind a stop"] = { "sx", "s" }, stops = { "s", "x" },
    ["pairs of a start and a stop"] = { "", "sx" } } do
    it("cost the same among many " .. name, function()
      local cluster <close> = testing.cluster { nodes = 1, setup = setup, timeout = 3600000 }
      local ratio, all = cost_ratio(function(count)
        local began = os.clock()
        cluster[1]:run(request, shape[1], shape[2], count)
        return os.clock() - began
      end, 400, 4000)
      assert(ratio < 30, all)
    end)
  end
end)

describe("the named timers of a server", function()
  it("are set and cancelled at the same cost among many", function()
    local server = {}
    function server.init() return { last = 0 } end
    function server.handle_info() end
    function server.handle_call(state, request)
      local began = os.clock()
      for _ = 1, request.count do
        state.last = state.last + 1
        gen_server.timer("t" .. state.last, 3600000)
        if request.cancels then gen_server.cancel_timer("t" .. state.last) end
      end
      return os.clock() - began
    end
    phub.run(function()
      local servers = {}
      for _, running in ipairs { 1, 100 } do
        servers[running] = assert(gen_server.start(server))
        assert(gen_server.call(servers[running], { count = running * 1000 }, 60000))
      end
      local ratios = {}
      for i = 1, 3 do
        local request = { count = 50000, cancels = true }
        ratios[i] = gen_server.call(servers[100], request, 60000) / gen_server.call(servers[1], request, 60000)
      end
      for _, pid in pairs(servers) do gen_server.stop(pid) end
      assert(math.min(table.unpack(ratios)) < 4, table.concat(ratios, " "))
    end)
  end)
end)

describe("the sources of a program", function()
  after_each(folders.remove)

  it("are searched once, however many types ask for them", function()
    local folder, path = folders.new(), package.path
    folders.write(folder .. "/dice.lua", "return math.random")
    folders.write(folder .. "/library.lua", ("return function() return dofile %q end"):format(folder .. "/dice.lua"))
    folders.write(folder .. "/main.lua", 'return function() return require "library" end')
    local main, found = dofile(folder .. "/main.lua"), nil
    package.path = folder .. "/?.lua"
    local searches = calls_of(package, "searchpath", function()
      for _ = 1, 10 do found = sources.read(main) end
    end)
    package.path = path
    assert.equal(1, searches)
    assert.is_table(found["@" .. folder .. "/dice.lua"])
  end)
end)

describe("a page of children by prefix", function()
  it("costs the same among twenty times as many", function()
    phub.run(function()
      local hubs = {}
      for _, count in ipairs { 500, 10000 } do
        hubs[count] = assert(phub.start_link { hub_id = "h" .. count })
        local specs = {}
        for i = 1, count do specs[i] = require "spec.support.children".spec(("%05d"):format(i)) end
        assert(hubs[count]:start_children(specs, { awaitable = true, timeout = 60000 }):await():format())
        assert(hubs[count]:children { prefix = "none" }) -- sorts the ids
      end
      local ratio, ratios = cost_ratio(function(count)
        local began = os.clock()
        local page = hubs[count]:children({ prefix = ("%03d"):format(count // 100 - 1) }, { limit = 100 })
        assert(#page == 100)
        return os.clock() - began
      end, 500, 10000)
      for _, hub in pairs(hubs) do hub:stop() end
      assert.is_true(ratio < 3, ratios)
    end)
  end)
end)
