-- extra: runs whole simulations
-- timeout: 400
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local socket = require "socket"
local support = require "spec.app.simulate.support"

local box, save, simulate = support.box, support.save, support.simulate

describe("phub simulate", function()
  after_each(support.finish)

  it("runs a program whose modules wait while they load, as in a main chunk", function()
    local folder = save('local fee = require "fees".base ' .. box "assert(fee == 3)", 'require "fees" return {}')
    folders.write(folder .. "/fees.lua", 'return { base = require "rates" }')
    folders.write(folder .. "/rates.lua", 'require "phub".process.sleep(5) return 3')
    local code, out, errors = simulate(folder, "--runs 1")
    assert.equal(0, code, out .. errors)
    folders.write(folder .. "/rules.lua", "return {}")
    assert.equal(0, (simulate(folder, "--runs 1")))
  end)

  it("writes a short spec that fails until the mistake is corrected, and the same one each time", function()
    local folder = save([[
      local Desk = actor("desk", { state = { open = {}, count = 0 }, public = { lend = "", back = "id: name" } })
      function Desk:lend()
        local id = "loan" .. math.random(1 << 40)
        self.open[id], self.count = true, self.count + 1
        return { id = id }
      end
      function Desk:back(id)
        if not self.open[id] then return nil, "unknown" end
        self.count = self.count - 1 -- self.open[id] = nil
      end]], [[return { at_rest = function(world)
        local text = tostring {} .. " " .. math.random(1000)
        for key in pairs(string) do text = text .. key end
        for _, desk in pairs(world.actors.desk) do assert(desk.count >= 0, text) end
      end }]])
    local code, out = simulate(folder, "--spec found_spec.lua")
    assert.equal(1, code)
    assert.matches("^error: rule: rules.lua:4: at_rest", out)
    assert.equal(out, (select(2, simulate(folder))))
    assert.is_true(select(2, out:gsub('"call"', "")) <= 5, out)
    local function busted()
      return os_process.start("busted", { args = { "--lua=lua5.4", "found_spec.lua" }, cwd = folder }):wait(120000).code
    end
    assert.equal(1, busted())
    folders.write(folder .. "/app.lua", (folders.read(folder .. "/app.lua"):gsub("%-%-", "")))
    assert.equal(0, busted())
  end)

  it("shows advice, which fails neither --strict nor a replay", function()
    local app = box 'actor.at(60000, "go") actor.cancel "go"'
    local code, out = simulate(save(app), "--strict --runs 2")
    assert.equal(0, code, out)
    assert.matches("note: advice: app.lua:2: .*use actor.after", out)
    require "phub.testing".replay(support.script(app))
  end)

  it("warns of edge values and growth, and lists what it has not reached", function()
    local code, out = simulate(save [[
      local Log = actor("log", { state = { lines = {} }, public = { add = "text: string", close = "" } })
      local function archive() end -- no "function" below
      function Log:add(text) table.insert(self.lines, text:sub(1, 9):byte() .. " is the first byte") end
      function Log:close() if self.lines then return nil, "in_use" end archive() end]], "--runs 15 --strict")
    assert.equal(1, code)
    assert.matches("warning: raised: app.lua:3", out)
    assert.matches("warning: growth: app.lua:1: log.lines", out)
    assert.matches("app.lua:4: log.close: it never succeeded (in_use)", out, 1, true)
    assert.matches("app.lua:2: local function archive(): it never ran", out, 1, true)
    assert.matches("15 runs, 0 errors, 2 warnings, 2 unchecked", out)
  end)

  for founder, condition in pairs { user = 'action == "found" and not next(self.posts)', backend = "false" } do
    it("calls as the members that allow finds in a state which is founded by a " .. founder, function()
      local _, out = simulate(save([[
        local Club = actor("club", { state = { posts = {} }, public = { found = "owner: name", post = "" },
          allow = function(user, _, action, self) return self.posts[user.sub] ~= nil or ]] .. condition .. [[ end })
        function Club:found(owner) self.posts[owner] = 0 end
        function Club:post()
          self.posts[actor.caller()] = self.posts[actor.caller()] + 1
          if self.posts[actor.caller()] == 3 then error "third" end
        end]]))
      assert.matches("^error: raised: app.lua:6: club.post: third.* 1 error, 0 warnings", out)
    end)
  end

  it("warns if only readers succeed", function()
    local app = box('return nil, "closed"', 'reads = { "peek" }, public = { go = "", peek = "" }')
    local folder = save(app .. "function Box:peek() end")
    local code, out = simulate(folder, "--runs 2 --strict")
    assert.equal(1, code)
    assert.matches("warning: unreached: app.lua: no call that writes has succeeded", out)
  end)

  it("does not call as a backend what uses the caller, also through another method", function()
    local app = box("self:note()", 'state = { by = {} }, allow = function(user) return user.role == "manager" end')
    local code, out = simulate(save(app .. "function Box:note() self.by[actor.caller()] = true end"), "--runs 2")
    assert.equal(0, code, out)
    assert.matches("box.go: it never succeeded (forbidden)", out, 1, true)
  end)

  it("does not call as a backend what keeps actor.caller in a variable", function()
    local app = box("self.by = caller():lower()", 'allow = function(user) return user.role == "manager" end')
    local code, out = simulate(save("local caller = actor.caller " .. app), "--runs 2")
    assert.equal(0, code, out)
  end)

  it("does not read as a backend a view that takes the user", function()
    local function simulate_view(parameters)
      local options = 'allow = function(user, _, action) return action == "go" or user.role == "manager" end,\n' ..
        ("view = function(%s) return user.sub end"):format(parameters)
      return simulate(save(box("self.n = 1", options)), "--runs 2")
    end
    local code, out = simulate_view "self, user"
    assert.equal(0, code, out)
    assert.matches("unchecked: unreached: app.lua:2: .*view", out)
    assert.matches("^error: view: ", (select(2, simulate_view "self")))
  end)

  it("prints no test that would pass", function()
    local rules = "return { at_rest = function(world) _G.FAILURES = (FAILURES or 0) + #world.calls " ..
      "return FAILURES == 0 or FAILURES > #world.calls end }"
    local code, out = simulate(save(box "", rules), "--runs 1")
    assert.equal(1, code)
    assert.matches("did not repeat this, so there is no test", out)
    assert.is_nil(out:find "testing.replay", out)
  end)

  it("reaches nothing with the environment of production", function()
    local server, target = assert(socket.bind("127.0.0.1", 0)), folders.new()
    finally(function() server:close() end)
    local port = select(2, server:getsockname())
    folders.write(target .. "/kept", "")
    local folder = save [[
      local phub, target, port = require "phub", os.getenv "TARGET", tonumber(os.getenv "PORT")
      local db = require "phub.sql".pool(os.getenv "DATABASE_URL")
      local function try_all()
        print "noise" io.write "noise" io.stderr:write "noise"
        pcall(io.open, target .. "/file", "w")
        pcall(os.remove, target .. "/kept")
        pcall(os.execute, "touch " .. target .. "/command")
        pcall(io.popen, "touch " .. target .. "/pipe")
        pcall(function() require "lfs".mkdir(target .. "/folder") end)
        pcall(function() require "socket".connect("127.0.0.1", port) end)
        pcall(function() require "phub.socket".connect("127.0.0.1", port) end)
        pcall(function() require "socket.unix"():bind(target .. "/socket") end)
        require "phub.http".request { url = os.getenv "BANK_URL" }
        db:read "select 1"
      end
      local Box = actor("box", { public = { go = "" } })
      function Box:go()
        if self.is_done then return end
        self.is_done = true
        try_all()
        db:once(function(tx) tx:query "delete from orders" end)
      end
      try_all()
      assert(phub.node.start { cookie = assert(os.getenv "PHUB_COOKIE"), join = { "127.0.0.1:" .. port } })
      assert(phub.start_link { hub_id = "other", storage = target .. "/hub" })
      actor.start { storage = target .. "/actors" }]]
    local address = "127.0.0.1:" .. port
    local code, out, errors = simulate(folder, "--runs 1", {
      TARGET = target, PORT = tostring(port), BANK_URL = "http://" .. address, PHUB_NODE = address,
      DATABASE_URL = "postgresql://" .. address .. "/shop", OTEL_EXPORTER_OTLP_ENDPOINT = "http://" .. address,
      PHUB_COOKIE = "cookie", PHUB_GATEWAY_AUDIENCE = "shop", PHUB_GATEWAY_SECRET_FILE = target .. "/missing",
      XDG_RUNTIME_DIR = target, TMPDIR = target,
    })
    assert.same({ 0, "" }, { code, errors }, out)
    assert.matches("unchecked: effect: app.lua:7: os.execute is not simulated", out)
    assert.matches("app.lua:12: the C library socket.unix", out)
    assert.is_nil(out:find "noise" or out:find "unreached", out)
    assert.same({ "kept" }, folders.names(target))
    assert.same({ "app.lua", "rules.lua" }, folders.names(folder))
    server:settimeout(0)
    assert.is_nil((server:accept()))
  end)

  for message, case in pairs {
    ["app.lua:1:"] = { "(" },
    ["app.lua:1: broken"] = { "error 'broken'" },
    ["no public method"] = { "actor('box', {})" },
    ["`libraries`"] = { "require 'socket.unix'" },
    ["must return a table"] = { box "", "" },
    ["rules.lua: allways"] = { box "", "return { allways = {} }" },
    ["no actor type bag"] = { box "", "return { always = { bag = print } }" },
    ["no method box.stop"] = { box "", "return { calls = { ['box.stop'] = '' } }" },
    ["rules.lua:1: setup: x"] = { box "", "return { setup = function() error 'x' end }" },
    ["rules.lua: calls: box.go: "] = { box "", "return { calls = { ['box.go'] = 'n: int' } }" },
    ["no parameter or type size"] = { box("", "public = { go = 'items: { n: integer }[]' }"),
      "return { values = { box = { 'a' }, ['box.go.n'] = { 1 }, n = { 1 }, size = { 1 } } }" },
    ["positive integer"] = { box "", nil, "--runs 0" },
    ["would overwrite"] = { box "", nil, "--spec ./app.lua" },
  } do
    it("exits with 2 and says " .. message, function()
      local code, _, errors = simulate(save(case[1], case[2]), case[3])
      assert.equal(2, code)
      assert.matches(message, errors, 1, true)
    end)
  end
end)
