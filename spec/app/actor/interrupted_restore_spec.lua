-- skip: thread valgrind (real commands)
-- timeout: 400
-- Kills the command or a node at each step of both restores, and then follows the printed advice. All states return,
-- and none is served empty once a mark exists. The usual form draws one victim for each step, and the long form takes all.
local core = require "phub.core"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local restores = require "spec.app.support.restores"
local simulated_command = require "spec.support.simulated_command"
local size_of = require "spec.support.size"
local uv = require "luv"

local SEED = require "spec.support.seed"
local COMMAND = 0 -- as a victim
local BRIEF_MS, LATE_MS = 300, 20000

describe("an interrupted restore", function()
  local file

  setup(function()
    file = os.tmpname()
    restores.make_backup(file)
  end)
  teardown(function() os.remove(file) end)
  after_each(gateway.finish)

  local function draw_victims(first, last)
    local all = {}
    for victim = first, last do table.insert(all, victim) end
    return size_of({ all[math.random(#all)] }, all)
  end

  local function explain(history, fn, ...)
    local ok, err = xpcall(fn, debug.traceback, ...)
    if not ok then error(("seed %d, %s: %s"):format(SEED, history, tostring(err)), 0) end
  end

  describe("into running nodes", function()
    local function record_steps()
      local sessions = require "phub.backup.node.sessions"
      local ask_all, begin_load = sessions.ask_all, core.restore_begin_load
      _G.steps = {}
      function sessions.ask_all(nodes, ms, question, id, name, ...)
        table.insert(_G.steps, { name = question == "step" and name or question, at = core.now() })
        return ask_all(nodes, ms, question, id, name, ...)
      end
      function core.restore_begin_load(...)
        _G.is_marked = true
        return begin_load(...)
      end
    end

    -- Returns the host of the command, and the time on the clock of the node that it asks.
    local function begin(site, asked)
      site:start_all()
      site:await_ready()
      for i = 1, site.size do site.cluster[i]:run(record_steps) end
      local now = site.cluster[asked]:run(function() return core.now() end)
      return simulated_command.start(site.cluster[asked], { "restore", file }, restores.NETWORK_MS), now
    end

    -- A simulation with the same seed has the same steps, in ms since its beginning. Repeated uploads count as one.
    local function list_steps(size, asked)
      local site <close> = restores.site(size, SEED)
      local host, began = begin(site, asked)
      assert.equal(0, (simulated_command.finish(host)))
      site:check_restored()
      local steps = {}
      for _, step in ipairs(site.cluster[asked]:run(function() return _G.steps end)) do
        local last = steps[#steps] or {}
        last.to = step.at - began
        local is_repeated = step.name == "upload" and last.name == "upload"
        if not is_repeated then table.insert(steps, { name = step.name, from = step.at - began }) end
      end
      steps[#steps].to = steps[#steps].from + restores.NETWORK_MS
      return steps
    end

    local function has_mark(site)
      for i = 1, site.size do
        if site.cluster[i]:run(function() return _G.is_marked end) then return true end
      end
      return false
    end

    local function restore_again(site)
      local code, text = site:command(math.random(site.size), "restore", file)
      assert(code == 0 or text:find "storage_in_use", text)
    end

    local function follow_status(site)
      for _ = 1, 10 do
        site.cluster:sleep(3000)
        local code, text = site:command(math.random(site.size), "status")
        if code == 0 then return restore_again(site) end
        if text:find "Stop all nodes, empty their directories, and restore again" then
          site:check_running_nodes(BRIEF_MS)
          assert.matches("a restore was interrupted. Stop all nodes", site.cluster:log(), 1, true)
          for i = 1, site.size do site.cluster[i]:stop() end
          for i = 1, site.size do site:wipe(i) end
          site:start_all()
          return restore_again(site)
        end
      end
      error((select(2, site:command(1, "status"))))
    end

    local function run_history(size, asked, victim, after_ms)
      local site <close> = restores.site(size, SEED)
      local host = begin(site, asked)
      site.cluster:sleep(after_ms)
      local is_marked = has_mark(site)
      if victim == COMMAND then site.cluster.world:kill(host.number) else site:crash(victim) end
      if is_marked then site:check_running_nodes(BRIEF_MS) end
      if victim ~= COMMAND then
        local code, text = simulated_command.finish(host)
        assert(code == 0 or text:find "Start any node that has stopped" or text:find "see phub status", text)
        site.cluster:sleep(math.random(0, 1) * 130000) -- longer than a pause
        if is_marked then site:check_running_nodes(BRIEF_MS) end
        assert.is_nil(site:start(victim))
        if is_marked then site:check_booths(victim, BRIEF_MS) end
      end
      follow_status(site)
      site:check_restored()
    end

    it("is reported as interrupted soon after a node has missed its last step", function()
      local site <close> = restores.site(3, SEED)
      local host = begin(site, 1)
      site.cluster[3]:run(function()
        local sessions = require "phub.backup.node.sessions"
        local steps, use = require "phub.backup.node.directories".steps, sessions.use
        function sessions.use(id, step, ...)
          if step == steps.confirm or step == steps.finish then return nil, core.error("noconnection", "frozen") end
          return use(id, step, ...)
        end
      end)
      assert.not_equal(0, (simulated_command.finish(host)))
      site.cluster:sleep(10000)
      assert.matches("Stop all nodes, empty their directories", (select(2, site:command(1, "status"))))
    end)

    for _, size in ipairs { 3, 5 } do
      it(("loses nothing on %d nodes"):format(size), function()
        math.randomseed(SEED, size)
        local asked = math.random(size)
        local steps, seen = list_steps(size, asked), {}
        for _, step in ipairs(steps) do
          seen[step.name] = true
          for _, victim in ipairs(draw_victims(COMMAND, size)) do
            local after_ms = step.from + math.random() * (step.to - step.from)
            explain(("node %d is asked, and %d dies after %.1f ms in %s"):format(asked, victim, after_ms, step.name),
              run_history, size, asked, victim, after_ms)
          end
        end
        assert.is_true(seen.stage and seen.mark and seen.load and seen.finish)
      end)
    end

    it("is reported by an empty node that replaces a lost one", function()
      local site <close> = restores.site(3, SEED)
      site:start_all()
      site:await_ready()
      site.cluster[1]:run(function()
        function core.restore_hub() return nil, core.error("no_memory", "out of memory") end
      end)
      assert.equal(1, (site:command(2, "restore", file)))
      site:crash(1)
      site:wipe(1)
      assert.is_nil(site:start(1))
      site.cluster:sleep(3000)
      local _, text = site:command(1, "status")
      assert.matches("Stop all nodes, empty their directories, and restore again", text, 1, true)
    end)

    it("advises to delete nothing while a member has taken no part in it", function()
      local site <close> = restores.site(3, SEED)
      site:start_all()
      site:await_ready()
      site.cluster[3]:stop()
      site.cluster[1]:run(function()
        function core.restore_hub() return nil, core.error("no_memory", "out of memory") end
      end)
      site.cluster:sleep(3000)
      assert.equal(1, (site:command(2, "restore", file)))
      assert.is_nil(site:start(3))
      site.cluster:sleep(5000)
      local _, text = site:command(3, "status")
      assert.not_matches("empty their directories", text, 1, true)
      assert.matches("Stop only the nodes with this problem", text, 1, true)
      assert.matches("Stop only the nodes that log this", site.cluster:log(), 1, true)
    end)
  end)

  describe("into directories", function()
    -- Each is a function of the core, and a moment in its first call.
    local STEPS = {
      { "make_directory", "before" }, { "entries_sorter", "before" }, { "restore_directory", "during" },
      { "publish_file", "before" }, { "publish_file", "after" },
    }
    local KILLER = [[
      local core, name, moment, signal = require "phub.core", %q, %q, %q
      local original, uv = core[name], require "luv"
      local function die_at(now) if now == moment then uv.kill(uv.os_getpid(), signal) end end
      core[name] = function(...)
        local arguments = table.pack(...)
        local batches, count = arguments[3], 0
        arguments[3] = batches and function()
          count = count + 1
          if count == 2 then die_at "during" end
          return batches()
        end
        die_at "before"
        local results = table.pack(original(table.unpack(arguments, 1, arguments.n)))
        die_at "after"
        return table.unpack(results, 1, results.n)
      end
    ]]

    local function restore(directory, killer, path)
      local process = gateway.phub({ "restore", path or file, "--storage", directory }, { env = { LUA_INIT = killer } })
      return process:wait(gateway.MS), process.errors
    end

    local databases = {} -- by node, since each restore draws a storage id

    local function restored_database(i)
      if not databases[i] then
        local directory = folders.new()
        assert.equal(0, restore(directory).code)
        databases[i] = folders.read(directory .. "/hub.db")
      end
      return databases[i]
    end

    local function restore_others(site, except)
      for i = 1, site.size do
        if i ~= except then
          assert(uv.fs_mkdir(site:directory(i), tonumber("700", 8)))
          folders.write(site:directory(i) .. "/hub.db", restored_database(i))
        end
      end
    end

    local function kill_command(size, step, victim)
      local site <close> = restores.site(size, SEED)
      local directory = site:directory(victim)
      restore_others(site, victim)
      assert.equal(9, restore(directory, KILLER:format(step[1], step[2], "sigkill")).signal)
      local refusal
      for i = 1, size do refusal = site:start(i) or refusal end
      assert.equal(step ~= STEPS[1] and step ~= STEPS[#STEPS], refusal ~= nil)
      site:check_running_nodes(BRIEF_MS)
      if refusal then
        assert.matches("Repeat `phub restore`", refusal)
        site.cluster:sleep(math.random(0, 1) * LATE_MS)
        assert.equal(0, restore(directory).code)
        assert.is_nil(site:start(victim))
      end
      site:check_restored()
      assert.is_nil((uv.fs_stat(directory .. "/partial")))
    end

    -- The last node starts `late_ms` after the others, and the victim dies `after_ms` after that.
    local function kill_node(size, victim, late_ms, after_ms)
      local site <close> = restores.site(size, SEED)
      restore_others(site)
      site.cluster[size]:kill()
      for i = 1, size - 1 do assert.is_nil(site:start(i)) end
      site.cluster:sleep(late_ms)
      assert.is_nil(site:start(size))
      site.cluster:sleep(after_ms)
      site:crash(victim)
      site:check_running_nodes(BRIEF_MS)
      site.cluster:sleep(math.random(0, 1) * LATE_MS)
      assert.is_nil(site:start(victim))
      site:check_restored()
    end

    for _, size in ipairs { 3, 5 } do
      it(("loses nothing on %d nodes if the command dies"):format(size), function()
        math.randomseed(SEED, size)
        for _, step in ipairs(STEPS) do
          for _, victim in ipairs(draw_victims(1, size)) do
            explain(("%s %s for node %d"):format(step[2], step[1], victim), kill_command, size, step, victim)
          end
        end
      end)

      it(("loses nothing on %d nodes if one of them dies"):format(size), function()
        math.randomseed(SEED, size)
        for _, step in ipairs {
          { name = "the greeting", late = 0, from = 0, to = 60 },
          { name = "the founding", late = 0, from = 2000, to = 2300 },
          { name = "the first claims", late = 0, from = 2300, to = 2600 },
          { name = "a founding without the last node", late = 9950, from = 0, to = 400 },
          { name = "a late start", late = LATE_MS, from = 0, to = 100 },
        } do
          for _, victim in ipairs(draw_victims(1, size)) do
            local after_ms = math.random(step.from, step.to)
            explain(("node %d dies after %d ms in %s"):format(victim, after_ms, step.name),
              kill_node, size, victim, step.late, after_ms)
          end
        end
      end)
    end

    it("admits a late founder again that dies before it has stored its entry", function()
      math.randomseed(SEED)
      for after_ms = 30, 50, 4 do explain(("after %d ms"):format(after_ms), kill_node, 3, 3, LATE_MS, after_ms) end
    end)

    it("fails `phub ready` until the last founder has joined", function()
      for _, is_restored in ipairs { true, false } do
        local site <close> = restores.site(3, SEED)
        restore_others(site, not is_restored and 3)
        site.cluster[3]:kill()
        for i = 1, 2 do assert.is_nil(site:start(i)) end
        assert.is_true(site:check_booths(1, 30000))
        site.cluster:sleep(LATE_MS)
        for i = 1, 2 do
          local code, text = site:command(i, "ready")
          assert.equal(1, code, text)
          assert.matches("was restored from a backup, and 1 founder has not joined yet", text, 1, true)
          assert.is_nil(site.cluster[i]:run(function() return require "phub.hub.readiness".obstacle() end))
        end
        assert.is_nil(site:start(3))
        assert.equal(0, site:command(3, "ready", "--wait", "60"))
      end
    end)

    it("stays marked after each signal, and after a later attempt with a wrong file", function()
      for _, signal in ipairs { "sigint", "sigterm", "sighup" } do
        local directory = folders.new()
        local result = restore(directory, KILLER:format("entries_sorter", "before", signal))
        assert.is_true(result.code ~= 0)
        assert.equal(1, restore(directory, nil, directory .. "/missing").code)
        assert.same({ "lock", "partial" }, folders.names(directory), signal)
      end
    end)

    it("leaves nothing behind if the file cannot be read", function()
      local parent = folders.new()
      for _, directory in ipairs { parent, parent .. "/new" } do
        assert.equal(1, restore(directory, nil, parent .. "/missing").code)
        assert.same({}, folders.names(parent))
      end
    end)
  end)
end)
