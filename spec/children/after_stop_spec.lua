-- Messages and restarts that follow a start or a stop of the same node, which nobody has awaited.
local testing = require "phub.testing"
local phub = require "phub"

local OBSERVER = 4
local IDS = 4 -- for each case, so that its arbiter and its home vary

local function setup(storage)
  local list = {}
  function list.start(first) return phub.gen_server.start_link(list, first) end
  function list.init(first)
    if first == "hangs" then phub.process.sleep(math.huge) end
    return { first }
  end
  function list.handle_cast(items, item) table.insert(items, item) end
  function list.handle_call(items, item)
    table.insert(items, item)
    return table.concat(items, " ")
  end
  function list.spec(id, first)
    return { id = id, start = { "list", "start", { first } }, durable = id:find "^durable" ~= nil }
  end
  package.loaded.list = list
  local runs_children = not phub.node.self():find "^n4@"
  assert(phub.start_link { hub_id = "h", runs_children = runs_children, storage = storage })
end

-- Each word is a request that is not awaited. The result is the reply of the child in the end.
local function play(id, words)
  local list = package.loaded.list
  assert(phub.call("h", list.spec(id, "old"), "ready"))
  local step = 0
  for word in words:gmatch "%S+" do
    step = step + 1
    local spec = list.spec(id, "new")
    if word == "stop" then assert(phub.stop_child("h", id)) end
    if word == "start" then assert(phub.start_child("h", spec)) end
    if word == "cast" then assert(phub.cast("h", id, step)) end
    if word == "cast+spec" then assert(phub.cast("h", spec, step)) end
    if word == "call+spec" then assert(phub.call("h", spec, step)) end
    if word == "restart" then assert(phub.restart_child("h", list.spec(id, "restarted"))) end
  end
  phub.process.sleep(1000)
  local reply, err = phub.call("h", id, "end")
  return reply or err.code
end

local EXPECTED = {
  { "stop cast+spec", "new 2 end" },
  { "stop call+spec", "new 2 end" },
  { "stop cast", "no_child" },
  { "cast+spec stop", "no_child" },
  { "cast+spec stop cast+spec cast+spec cast", "new 3 4 5 end" },
  { "stop start cast", "new 3 end" },
  { "stop start stop start cast", "new 5 end" },
  { "stop cast+spec stop", "no_child" },
  { "stop cast+spec stop cast+spec", "new 4 end" },
}

local function new_cluster(has_database)
  local cluster = testing.cluster { nodes = 0, timeout = 200000, delays = { network = 10 } }
  for _ = 1, OBSERVER do cluster:add():run(setup, has_database and "postgresql://simulated/test" or nil) end
  cluster:settle()
  return cluster
end

for _, has_database in ipairs { false, true } do
  describe(has_database and "with a database" or "without a storage", function()
    for _, kind in ipairs { "plain", "durable" } do
      it(("a message after the stop of a %s child is for the next one"):format(kind), function()
        local cluster <close> = new_cluster(has_database)
        for node = 1, OBSERVER do
          for _, case in ipairs(EXPECTED) do
            for i = 1, IDS do
              local id = ("%s %d %s %d"):format(kind, node, case[1], i)
              assert.equal(case[2], cluster[node]:run(play, id, case[1]), id)
            end
          end
        end
      end)
    end

    it("a leaving node finishes the stop and the start that its accepted casts wait for", function()
      local cluster <close> = new_cluster(has_database)
      cluster[1]:run(function()
        local list, ids = package.loaded.list, { "plain a", "plain b", "plain c", "durable a", "durable b" }
        for _, id in ipairs(ids) do assert(phub.call("h", list.spec(id, "old"), "ready")) end
        for i, id in ipairs(ids) do
          assert(phub.stop_child("h", id))
          if i % 2 == 0 then assert(phub.start_child("h", list.spec(id, "new"))) end
          assert(phub.cast("h", i % 2 == 0 and id or list.spec(id, "new"), "cast"))
        end
        assert(phub.stop "h")
      end)
      for _, id in ipairs { "plain a", "plain b", "plain c", "durable a", "durable b" } do
        assert.equal("new cast end", cluster[2]:run(function(child) return phub.call("h", child, "end") end, id), id)
      end
    end)

    it("a cast after a stop is refused if its spec cannot start the next child", function()
      local cluster <close> = new_cluster(has_database)
      assert.equal("invalid_child_spec", cluster[1]:run(function()
        assert(phub.call("h", package.loaded.list.spec("plain", "old"), "ready"))
        assert(phub.stop_child("h", "plain"))
        return select(2, phub.cast("h", { id = "plain" }, 1)).code
      end))
    end)

    it("restart_child after a stop can correct the next child, while an earlier cast still waits", function()
      local cluster <close> = new_cluster(has_database)
      assert.equal("fixed end", cluster[1]:run(function()
        local list = package.loaded.list
        assert(phub.call("h", list.spec("plain", "old"), "ready"))
        assert(phub.restart_child("h", list.spec("plain", "hangs"), { timeout = 500 }) == nil)
        assert(phub.cast("h", "plain", "early"))
        assert(phub.stop_child("h", "plain"))
        assert(phub.start_child("h", list.spec("plain", "hangs")))
        assert(phub.restart_child("h", list.spec("plain", "fixed"), { timeout = 5000 }))
        return phub.call("h", "plain", "end")
      end))
    end)

    it("restart_child waits for the starts and stops before it", function()
      local cluster <close> = new_cluster(has_database)
      for node = 1, OBSERVER do
        local id = "plain " .. node
        assert.equal("restarted end", cluster[node]:run(play, id, "stop start restart"))
        assert.is_true(cluster[node]:run(function(other)
          assert(phub.start_child("h", package.loaded.list.spec(other, "new")))
          return assert(phub.restart_child("h", other))
        end, "other " .. node))
      end
    end)
  end)
end
