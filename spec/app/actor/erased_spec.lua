-- actor.delete { erase = true }, in simulated time. repairs_spec.lua searches real storages.
local actor = require "phub.actor"
local core = require "phub.app.core"
local folders = require "spec.support.folders"
local hidden_actors = require "spec.app.support.hidden_actors"
local os_process = require "spec.support.os_process"
local phub = require "phub"
local testing = require "phub.testing"

local MARK, LIFETIME_MS = "Quince Lane", 120000
local STORAGES = { directories = folders.new, PostgreSQL = function() return "postgresql://simulated" end }

local function serve(storage)
  local Customer = actor("customer", { rows = { notes = {} }, history = 5, sleep_after = 5000 })
  function Customer:move(address)
    self.address = address
    actor.rows "notes":append(address)
    return address
  end
  function Customer:get() return self.address or "nothing" end
  function Customer:fail() error(self.address) end
  function Customer.locate() return tonumber(phub.node.self():match "%d+") end
  function Customer:close(options)
    actor.delete(options)
    return self.address and "farewell" or "nobody"
  end
  function Customer.close_with_colon() actor:delete { erase = true } end
  Customer.drop = actor.delete
  function Customer:begin(task) self.task = actor.task(task, self.address) end
  function Customer:cancel() return actor.cancel_task(self.task) end
  function Customer:last_task() return self.task end
  function Customer.count_ending() return #require "phub.app.actor.state.records".saved_keys "ending" end
  function Customer.tasks.wait() phub.process.sleep(3600000) end
  function Customer.tasks.persist()
    while true do pcall(phub.process.sleep, 3600000) end
  end
  function Customer.tasks.hang() actor.step("mail", function() phub.process.sleep(3600000) end) end
  function Customer.tasks.crash(_, address)
    actor.step("mail", function() return address end)
    error "a bug"
  end
  function Customer.block()
    actor.step("mail", function() end)
    error "a bug"
  end
  function Customer.tasks.ask() Customer "blocked":count_ending() end
  function Customer.tasks.ask_in_map(_, address) actor.map("ask", { address }) end
  function Customer.tasks.wait_in_map() actor.map("wait", { 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12 }) end
  function Customer.tasks.spread(_, address) actor.map("crash", { address }) end
  if not storage:find "^postgresql:" then storage = storage .. "/" .. phub.node.self():match "%d+" end
  actor.start { cluster_size = 3, storage = storage }
end

-- Returns the result, or the reason of a refusal, or the error as text.
local function call(key, method, ...)
  local ann = actor "customer"("ann", { key = key, key_lifetime = key and LIFETIME_MS, timeout = 60000 })
  local result, err = ann[method](ann, ...)
  return result or core.text(err.reason or err)
end

-- Leaves a task as the loss of its owner's last writes does: neither listed nor cancelled.
local function begin_unlisted(task)
  call(nil, "begin", task)
  local message = { require "phub.app.actor.tasks.owner".ENDED, n = 1, task = call(nil, "last_task") }
  _G.assert(core.hub_call("actors", "customer:ann", message))
end

-- Each later task is listed, but only one item is left of it, as after the loss of the task and its map.
local function start_only_items()
  local jobs = require "phub.app.actor.tasks.jobs"
  local start = jobs.start
  function jobs.start(_, job)
    job.map, job.index = "_map:lost", 1
    start("lost.1", job)
  end
end

local function move_often(count)
  local calls = {}
  for i = 1, count do calls[i] = require "phub.app.find.task".spawn(call, MARK .. i, "move", MARK) end
  _G.assert(phub.future.all(calls))
end

for kind, new_storage in pairs(STORAGES) do
  describe("an erasure with " .. kind, function()
    local cluster, node, storage

    local function erase(key) return node:run(call, key, "close", { erase = true }) end

    local function is_stored()
      if kind == "PostgreSQL" then return cluster.world:database_contains(MARK) end
      for number = 1, 3 do cluster[number]:run(function() core.hub_verify "actors" end) end
      cluster:sleep(2000)
      for number = 1, 3 do
        local path = ("%s/%d/hub.db"):format(storage, number)
        if (folders.read(path) .. folders.read(path .. "-wal")):find(MARK, 1, true) then return true end
      end
      return false
    end

    before_each(function()
      local place = new_storage()
      storage = place
      cluster = testing.cluster { nodes = 3, timeout = 900000, setup = function() serve(place) end }
      node = cluster[1]
    end)

    after_each(function()
      cluster:close()
      folders.remove()
    end)

    it("removes replies, errors and the text of keys, which a plain deletion keeps", function()
      node:run(call, MARK, "move", MARK)
      assert.matches(MARK, node:run(call, "fail", "fail"))
      assert.matches("unknown option", node:run(call, nil, "close", { erased = true }))
      assert.is_true(node:run(call, nil, "drop"))
      assert.equal(MARK, node:run(call, MARK, "move", MARK))
      assert.is_true(is_stored())
      assert.equal("nobody", erase("erase " .. MARK))
      assert.is_false(is_stored())
      assert.equal("erased", node:run(call, MARK, "move", MARK))
      assert.equal("erased", node:run(call, "fail", "fail"))
      assert.is_nil(node:run(function() return require "phub.inspect.answers".status(1000).errors end))
    end)

    it("keeps its own reply and the refusals through later lives, until the keys expire", function()
      node:run(call, "first", "move", MARK)
      assert.equal("farewell", erase "erase")
      cluster:sleep(20000)
      node:run(call, "second", "move", "Walnut Way")
      assert.equal("farewell", erase "erase")
      assert.equal("erased", node:run(call, "first", "move", MARK))
      assert.equal("Walnut Way", node:run(call, nil, "get"))
      assert.equal("farewell", erase())
      for _, key in ipairs { "first", "second", "erase" } do assert.equal("erased", node:run(call, key, "get")) end
      cluster:sleep(3 * LIFETIME_MS)
      assert.is_nil(node:run(function() return (phub.child_lookup("actors", "customer:ann")) end))
      assert.equal(MARK, node:run(call, "first", "move", MARK))
    end)

    if kind == "directories" then
      it("removes discarded states and the copy in format 1, and warns of damaged files", function()
        local function shell(command)
          local options = { cwd = storage .. "/3", env = { LD_PRELOAD = false } }
          local result, out, errors = os_process.sh(command, nil, options)
          assert.equal(0, result.code, errors)
          return out
        end
        node:run(call, nil, "move", MARK)
        cluster[3]:stop()
        shell(("sqlite3 hub.db %q && touch hub.db.format-1 && mkdir damaged-1"):format(
          ("INSERT INTO discarded VALUES (1, 'customer:ann', '', '%s'), (2, 'customer:anna', '', '')"):format(MARK)))
        cluster[3]:start()
        cluster:sleep(20000)
        erase()
        cluster:sleep(2000)
        assert.is_false(is_stored())
        assert.matches("damaged%-1 may still have", cluster:log())
        cluster[3]:stop()
        assert.equal("customer:anna\n", shell "sqlite3 hub.db 'SELECT child FROM discarded'")
        assert.not_matches("format", shell "ls")
      end)
    end

    it("may be written with a colon, like a deletion", function()
      node:run(call, "move", "move", MARK)
      node:run(call, nil, "close_with_colon")
      assert.equal("erased", node:run(call, "move", "move", MARK))
    end)

    it("answers if it leaves no child", function()
      node:run(call, nil, "move", MARK)
      assert.equal("farewell", erase())
      assert.is_false(is_stored())
    end)

    it("reaches the rows that a former owner has cached", function()
      node:run(call, "move", "move", MARK:rep(5000))
      local owner = cluster[node:run(call, nil, "locate")]
      owner:stop()
      owner:start()
      cluster:sleep(20000)
      erase()
      cluster:sleep(2000)
      assert.is_false(is_stored())
    end)

    it("ends tasks and items that are suspended after an effect", function()
      node:run(call, nil, "move", MARK)
      node:run(call, nil, "begin", "crash")
      node:run(call, nil, "begin", "spread")
      cluster:sleep(3000)
      assert.equal(4, #node:run(hidden_actors.ids))
      erase()
      cluster:sleep(30000)
      assert.same({}, node:run(hidden_actors.describe))
      assert.is_false(is_stored())
    end)

    for _, method in ipairs { "cancel", "drop" } do
      it("ends suspended tasks that a " .. method .. " has cancelled before", function()
        for _, case in ipairs { { "crash", 0 }, { "crash", 30000 }, { "spread", 30000 } } do
          local task, pause = table.unpack(case)
          node:run(call, nil, "move", MARK)
          node:run(call, nil, "begin", task)
          cluster:sleep(3000)
          assert.is_true(node:run(call, nil, method))
          cluster:sleep(pause)
          erase()
          cluster:sleep(30000)
          assert.same({}, node:run(hidden_actors.describe))
        end
        assert.is_false(is_stored())
      end)
    end

    it("ends a cancelled task whose node is down at the erasure", function()
      node:run(call, nil, "move", MARK)
      local host
      repeat
        node:run(call, nil, "begin", "crash")
        cluster:sleep(3000)
        assert.is_true(node:run(call, nil, "cancel"))
        local id = "_task.customer:" .. node:run(call, nil, "last_task")
        host = node:run(function() return tonumber(phub.get_pid("actors", id).node:match "%d+") end)
      until host ~= node:run(call, nil, "locate")
      cluster:sleep(3000)
      node = cluster[node:run(call, nil, "locate")]
      cluster[host]:pause()
      erase()
      cluster[host]:kill()
      cluster:sleep(60000)
      assert.same({}, node:run(hidden_actors.describe))
    end)

    it("ends unlisted tasks whose node is down at the erasure, also after a restart of all nodes", function()
      node:run(call, nil, "move", MARK)
      local host
      repeat
        node:run(begin_unlisted, "crash")
        cluster:sleep(3000)
        local id = "_task.customer:" .. node:run(call, nil, "last_task")
        host = node:run(function() return tonumber(phub.get_pid("actors", id).node:match "%d+") end)
      until host ~= node:run(call, nil, "locate")
      node = cluster[node:run(call, nil, "locate")]
      cluster[host]:pause()
      erase()
      for number = 1, 3 do cluster[number]:kill() end
      for number = 1, 3 do cluster[number]:start() end
      cluster:sleep(90000)
      assert.same({}, node:run(hidden_actors.describe))
    end)

    it("needs a cancelled task's id only until that task has ended", function()
      for _, task in ipairs { "wait", "persist" } do
        node:run(call, nil, "begin", task)
        cluster:sleep(3000)
        node:run(call, nil, "cancel")
      end
      cluster:sleep(30000)
      assert.equal(1, node:run(call, nil, "count_ending"))
    end)

    it("ends tasks that the owner has lost from its list", function()
      node:run(call, nil, "move", MARK)
      for _, task in ipairs { "wait", "crash", "spread" } do node:run(begin_unlisted, task) end
      cluster:sleep(3000)
      assert.equal(5, #node:run(hidden_actors.ids))
      erase()
      cluster:sleep(30000)
      assert.same({}, node:run(hidden_actors.describe))
      assert.is_false(is_stored())
    end)

    it("is not needed to end such tasks once the loss is accepted", function()
      node:run(begin_unlisted, "wait")
      node:run(call, nil, "begin", "wait")
      cluster:sleep(3000)
      for number = 1, 3 do
        cluster[number]:run(function() require "phub.inspect.verification".here("actors", false, true) end)
      end
      cluster:sleep(30000)
      assert.same({ "_task.customer:" .. node:run(call, nil, "last_task") }, node:run(hidden_actors.ids))
    end)

    -- The task's node does not accept the loss, so only the items get a cancel, as when the task itself is lost.
    it("is not needed to end a forgotten map, although all nodes crash just after the loss is accepted", function()
      node:run(begin_unlisted, "wait_in_map")
      cluster:sleep(3000)
      local id = "_task.customer:" .. node:run(call, nil, "last_task")
      local host = node:run(function() return tonumber(phub.get_pid("actors", id).node:match "%d+") end)
      for _, number in ipairs { host % 3 + 1, (host + 1) % 3 + 1 } do
        cluster[number]:run(function() require "phub.inspect.verification".here("actors", false, true) end)
      end
      cluster:sleep(200)
      for number = 1, 3 do cluster[number]:kill() end
      for number = 1, 3 do cluster[number]:start() end
      cluster:sleep(90000)
      assert.same({}, node:run(hidden_actors.describe))
    end)

    it("is not needed to end the items of a lost task either", function()
      node:run(call, nil, "begin", "wait_in_map")
      cluster:sleep(3000)
      local living = node:run(hidden_actors.ids)
      for number = 1, 3 do cluster[number]:run(start_only_items) end
      node:run(call, nil, "begin", "wait")
      cluster:sleep(3000)
      assert.equal(#living + 1, #node:run(hidden_actors.ids))
      for number = 1, 3 do
        cluster[number]:run(function() require "phub.inspect.verification".here("actors", false, true) end)
      end
      cluster:sleep(30000)
      assert.same(living, node:run(hidden_actors.ids))
    end)

    it("spares the tasks and items of a later life on a node that learns of it late", function()
      node:run(call, nil, "move", "Walnut Way")
      for _, task in ipairs { "wait", "spread" } do node:run(call, nil, "begin", task) end
      cluster:sleep(3000)
      local listed = node:run(hidden_actors.ids)
      node:run(begin_unlisted, "wait")
      cluster:sleep(3000)
      node:run(function() require "phub.peer.ask".all({ "forget_erased", "actors", "customer:ann" }, 5000) end)
      cluster:sleep(30000)
      assert.equal(4, #listed)
      assert.same(listed, node:run(hidden_actors.ids))
    end)

    it("ends tasks and items that wait for a call", function()
      node:run(function() actor "customer" "blocked":block() end)
      node:run(call, nil, "move", MARK)
      node:run(call, nil, "begin", "ask")
      node:run(call, nil, "begin", "ask_in_map")
      cluster:sleep(3000)
      erase()
      cluster:sleep(280000)
      assert.is_true(is_stored())
      cluster:sleep(90000)
      assert.same({}, node:run(hidden_actors.describe))
      assert.is_false(is_stored())
    end)

    it("gives tasks that ignore the cancel five minutes, also after a restart", function()
      for _, restarts in ipairs { false, true } do
        node:run(call, nil, "move", MARK)
        node:run(call, nil, "begin", "persist")
        node:run(call, nil, "begin", "hang")
        cluster:sleep(3000)
        erase()
        cluster:sleep(3000)
        if restarts then
          for number = 1, 3 do cluster[number]:kill() end
          for number = 1, 3 do cluster[number]:start() end
        end
        cluster:sleep(280000)
        assert.is_true(is_stored())
        cluster:sleep(90000)
        assert.same({}, node:run(hidden_actors.describe))
        assert.is_false(is_stored())
      end
    end)

    for form, least_keys in pairs { sealed = 4, unsealed = 100000 } do
      it(("of %s keys is completed by the next instance after a crash"):format(form), function()
        for _, each in ipairs(cluster) do
          each:run(function() require "phub.app.once.delivery.segments".least_keys = least_keys end)
        end
        node:run(move_often, 1600)
        local number = node:run(call, nil, "locate")
        cluster:slow(5, 10)
        cluster[number]:run(function()
          local pid = phub.get_pid("actors", "customer:ann")
          local function first_reply()
            return (core.once_unerased_segments(pid) or {})[1] or core.once_saved_record(pid, "k" .. MARK .. 1) ~= nil
          end
          local before = _G.assert(first_reply())
          phub.process.spawn(call, "erase", "close", { erase = true })
          while first_reply() == before do phub.process.sleep(1) end
          _G.assert(core.once_saved_record(pid, "E").erasure, "the erasure is complete already")
        end)
        cluster[number]:kill()
        cluster[number]:start()
        assert.equal("farewell", erase "erase")
        for i = 1, 1600, 123 do assert.equal("erased", node:run(call, MARK .. i, "move", MARK)) end
        cluster:sleep(150000) -- the node may have cached its old copy after the erasure
        assert.is_false(is_stored())
      end)
    end
  end)
end

describe("the erased keys that 0.6.0 has stored", function()
  it("are refused, except for that of the erasure", function()
    local SAMPLES = "spec/app/samples/stored-erased/"
    local cluster <close> =
      testing.cluster { nodes = 1, actors = SAMPLES .. "app.lua", from = SAMPLES .. "backup.phub" }
    assert.equal("erased", cluster[1]:run(call, "move", "move", MARK))
    assert.equal("farewell", cluster[1]:run(call, "erase", "erase"))
  end)
end)
