-- The command `phub`, as people use it beside running nodes.
local certificates = require "spec.support.certificates"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local uv = require "luv"

local fixture = assert(loadfile("spec/cluster/command_fixture.lua", "t", _ENV))()
local SERVER = fixture.SERVER

local WRITE_ONLY, NONBLOCK = 1, 2048 -- flags of open(2)

describe("the command phub", function()
  local c

  local function phub(args, env)
    local all = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = c and c[1].address or false }
    for k, v in pairs(env or {}) do all[k] = v end
    local p = os_process.script("lua/bin/phub", { args = args, env = all })
    p:close_stdin()
    return p:wait().code, p.out, p.errors
  end

  local function words(line)
    local list = {}
    for word in line:gmatch "%S+" do list[#list + 1] = word end
    return list
  end

  -- The command has this exit code, writes that, and complains so.
  local function says(line, code, out, errors, env)
    local got, text, complaint = phub(type(line) == "table" and line or words(line), env)
    assert.equal(code, got, text .. complaint)
    if out then assert.matches(out, text) end
    assert.matches(errors or "^$", complaint)
    return text
  end

  local function follow()
    return os_process.script("lua/bin/phub", {
      args = { "logs", "--follow", "--level", "error", "--at", c[1].address }, env = { PHUB_COOKIE = cluster.cookie },
    })
  end

  describe("beside two nodes", function()
    setup(function()
      c = cluster.start(2, { hub = [[{ hub_id = "house" }]] }):settle()
      for _, node in ipairs(c) do node:eval(SERVER) end
      c[1]:eval [[ came = {}; phub.node.monitor(function(...) came[#came + 1] = { ... } end) ]]
    end)
    teardown(function()
      c:stop()
      c = nil
    end)

    it("starts, shows, calls and stops a child", function()
      local out = says("start kitchen spec.told start a 2 --tag=room", 0, "^kitchen runs on (%S+)\n$")
      local where = out:match "on (%S+)":gsub("%p", "%%%0")
      says("ps --hub house", 0, "\nhouse  kitchen  " .. where .. "\n")
      says("why kitchen", 0, "^hub house: kitchen runs on " .. where .. " since %d+%-%d+%-%d+T[%d:]+[Z+-][%d:]*\n$")
      says("call kitchen given", 0, '^{"a", "2"}\n$')
      says("status", 0, "\nhouse  all .* 1 ")
      says("status --json", 0, '"waiting":{}')
      says("stop kitchen", 0, "^kitchen has ended on " .. where .. "\n$")
      says("why kitchen", 1, "^kitchen is not meant to run: ")
      says("call kitchen given", 1, "^$", "^phub: no_child: no hub here knows the child kitchen\n$")
    end)

    it("takes text as text, and values as JSON", function()
      says({ "start", "v", "spec.told", "start", "--value", '{"a":[1,2.5,true]}', '"x"' }, 0)
      says("call v given --json", 0, '^%[{"a":%[1,2.5,true%]},"x"%]\n$')
      says({ "call", "v", '[1]; os.exit(1) $(id)' }, 0, '^%[1%]; os%.exit%(1%) %$%(id%)\n$')
      says({ "call", "v", "--", "--value" }, 0, "^%-%-value\n$")
      says({ "call", "v", "--value", "[1" }, 2, "^$", "a comma or %] expected at character 3 of %[1")
      says("stop v", 0)
    end)

    it("says why a child does not run, and that not all is well", function()
      says("start dry spec.told start", 0)
      for _, node in ipairs(c) do node:eval "is_dry = true" end
      says("call dry fail", 1, "^$", "^phub: exit: .*ouch")
      -- During each attempt to start it, the child is shown as moving.
      eventually(function()
        return says("why dry", 1, "^hub house: dry fails on %S+, and waits for its next start: no water\n$")
      end)
      eventually(function() return says("status", 1, "1 backoff") end)
      eventually(function() return says("ps", 0, "\nhouse  dry  %(backoff%)\n") end)
      says("stop dry", 0)
      for _, node in ipairs(c) do node:eval "is_dry = false" end
      says("start once spec.told start --restart temporary", 0)
      says("call once fail", 1, "^$", "^phub: exit: .*ouch")
      says("why once", 1, "^once is not meant to run: .*\n%S+ %S+ error: process .*child once of hub house.* ouch")
      says("start never spec.told refuse", 1, "^$", "^phub: start_failed: .*never: no database")
      says("start never spec.nowhere start", 1, "^$", "^phub: start_failed: .*module_not_found")
      says("status", 0)
    end)

    it("shows a reply whole, however long or deep", function()
      says("start v spec.told start", 0)
      local long = ("x"):rep(5000)
      assert.equal('{"' .. long .. '", 1}\n', (says({ "call", "v", "--value", '["' .. long .. '", 1]' }, 0)))
      assert.equal(("{"):rep(20) .. "1" .. ("}"):rep(20) .. "\n",
        (says({ "call", "v", "--value", ("["):rep(20) .. "1" .. ("]"):rep(20) }, 0)))
      says({ "call", "v", "--value", '["error", 2, 3]' }, 0, '^{"error", 2, 3}\n$')
      says("stop v", 0)
    end)

    it("says whom a blocked child waits for, for how long, and how many messages are queued", function()
      local ids = { "cart", "till", "stock" }
      for _, id in ipairs(ids) do says(("start %s spec.told start"):format(id), 0) end
      c[1]:eval [[
        local function call(id, message) phub.process.spawn(phub.call, "house", id, message, math.huge) end
        for _ = 1, 4 do call("cart", { child = "stock" }) end
        call("till", { process = phub.get_pid("house", "stock") })
      ]]
      local waited = "^hub house: %a+ runs on [^;]*; has waited [%d.]+ m?s in a call to "
      for _, node in ipairs(c) do
        local function why(id) return select(2, phub { "why", id, "--at", node.address }) end
        for id, rest in pairs { cart = waited .. "child stock of hub house on %S+; 3 messages are queued\n$",
          till = waited .. "<%S+>.* on %S+; 0 messages are queued\n$", stock = ":%d+Z?; 1 message is queued\n$" } do
          eventually(function() return why(id):find(rest), why(id) end)
        end
      end
      local function ms() return tonumber(says("why cart --json", 0):match '"ms":(%d+)') end
      local first = ms()
      eventually(function() return ms() > first end)
      for _, id in ipairs(ids) do says("stop " .. id, 0) end
    end)

    it("lists what the options say", function()
      says("start a spec.told start --tag=blue", 0)
      says("start b spec.told start", 0)
      assert.equal("HUB  ID  NODE\n", (says("ps --tag red", 0)))
      assert.matches("^HUB%s+ID%s+NODE\nhouse  a   %S+\n$", (says("ps --tag blue", 0)))
      local at = { [c[1].name] = "", [c[2].name] = "" }
      for name in pairs(at) do at[name] = says({ "ps", "--json", "--node", name }, 0) end
      local both = at[c[1].name] .. at[c[2].name]
      assert.equal(1, select(2, both:gsub('"id":"a"', "")))
      assert.equal(1, select(2, both:gsub('"id":"b"', "")))
      says("ps --hub garden", 1, "^$", "not_alive: %S+ runs no hub garden")
      says("stop a", 0)
      says("stop b", 0)
    end)

    it("finds the children that are busy, and those that are large", function()
      says("start hot spec.told spin", 0)
      says({ "start", "large", "spec.told", "start", ("x"):rep(100000) }, 0)
      says("start small spec.told start", 0)
      says("ps --busy", 0, "^BUSY +UNREAD +HUB +ID +NODE\n%d+%.%d %% +0 +house +hot +%S+\n")
      says("stop hot", 0)
      says("ps --large", 0, "^MEMORY +UNREAD +HUB +ID +NODE\n%d%d%d?%.%d KiB +0 +house +large +%S+\n")
      assert.is_nil(says("ps --large --tag none", 0):find "house")
      says("ps --busy --large", 2, "^$", "not both")
      for _, id in ipairs { "large", "small" } do says("stop " .. id, 0) end
    end)

    it("shows the logs of all nodes, and goes on with them", function()
      for _, node in ipairs(c) do node:eval [[ require "phub.core".log("warn", "it rains") ]] end
      local out = says("logs", 0)
      for _, node in ipairs(c) do
        assert.matches("\n%d+%-%d+%-%d+T[%d:.]+Z " .. node.name:gsub("%p", "%%%0") .. " warn: it rains\n", "\n" .. out)
      end
      assert.is_nil(says("logs --level error", 0):find "it rains")
      says("logs --level all", 2, "^$", "error or warn expected")
      local p = follow()
      c[2]:eval [[ require "phub.core".log("error", "it snows") ]]
      p:expect "error: it snows$"
      c[1]:eval [[ require "phub.core".log("error", "it hails") ]]
      p:expect "error: it hails$"
      p:signal "int"
      assert.same({ code = 130 }, p:wait())
    end)

    -- Blocks the node's Lua thread, and returns a function that releases it.
    local function block(node)
      local path = os.tmpname()
      finally(function() os.remove(path) end)
      os.remove(path)
      assert.same({ code = 0 }, (os_process.sh("mkfifo " .. path, nil, { env = { LD_PRELOAD = false } })))
      local over = node:send([[
        local path = ...
        phub.process.undisturbed(function() io.open(path):read() end) ]], path)
      local writer = eventually(function() return (uv.fs_open(path, WRITE_ONLY | NONBLOCK, 0)) end) -- it reads by now
      return function()
        uv.fs_close(writer)
        over()
      end
    end

    it("says whose log and whose children are missing", function()
      local release = block(c[2])
      says("ps --large", 1, nil, "^phub: " .. c[2].name:gsub("%p", "%%%0") .. " has not answered: its children")
      says("logs", 1, nil, "^phub: " .. c[2].name:gsub("%p", "%%%0") .. " has not answered: its log is not shown\n$")
      release()
    end)

    it("drains a node, and gives it children again", function()
      for i = 1, 10 do c[1]:eval([[ phub.start_child("house",
        { id = "d" .. ..., start = { "spec.told", "start" } }, { awaitable = true }):await() ]], i) end
      says("drain " .. c[2].name, 0, "^HUB +MOVED +FORCED +KEPT\nhouse +%d+ +0 +0\n$")
      assert.equal("HUB  ID  NODE\n", (says("ps --node " .. c[2].name, 0)))
      for _, node in ipairs(c) do
        says("status --at " .. node.address, 0, "\nhub house: " .. c[2].name:gsub("%p", "%%%0") .. " is drained")
      end
      assert.matches('"drained":["' .. c[2].name .. '"]', says("status --json", 0), 1, true)
      assert.equal("", (says("drain --undo " .. c[2].name, 0)))
      assert.not_matches("drained", says("status --at " .. c[2].address, 0))
      eventually(function() return select(2, phub { "ps", "--node", c[2].name }):find "house" end)
      says("drain nobody@nowhere", 3, "^$", "^phub: noconnection: nobody@nowhere is not in view")
      for i = 1, 10 do says("stop d" .. i, 0) end
    end)

    it("fails if a drain leaves children on the node", function()
      c[2]:eval [[ package.loaded["spec.local"] = package.loaded["spec.told"] ]]
      says("start bound spec.local start --at " .. c[2].address, 0)
      says("drain --timeout 0 " .. c[2].name, 1, "\nhouse +0 +0 +1\n$", "^phub: 1 child is left on ")
      says("drain --undo " .. c[2].name, 0)
      says("stop bound", 0)
    end)

    it("takes -h for --help", function()
      assert.equal(says("--help", 0), (says("-h", 0)))
      for _, line in ipairs { "call -h", "help call" } do assert.equal(says("call --help", 0), (says(line, 0))) end
    end)

    it("forgets no node that is there, or that nobody knows", function()
      says("forget nobody@nowhere --json", 1, "^$", "^phub: no node in view knows of nobody@nowhere\n$")
      says("forget " .. c[2].name, 1, "^$", "^phub: in_view: ")
      for _, line in ipairs { "forget", "drain", "ps --node" } do
        says(line .. " two", 2, "^$", "^phub: two: the whole name of a node expected")
      end
    end)

    it("shows names as text, whatever they hold", function()
      local id = "\27]0;x\7\u{9b}2J\nb"
      says({ "start", id, "spec.told", "start" }, 0)
      local out = says("ps", 0, "\\x1b%]0;x\\x07\\xc2\\x9b2J\\x0ab")
      assert.is_nil(out:find "[\1-\9\11-\31]")
      assert.matches([[\u001b%]0;x\u0007]], (says("ps --json", 0)))
      says({ "stop", id }, 0)
      says({ "call", "\x9bA", "x" }, 1, "^$", "the child \\x9bA\n$")
    end)

    it("says that a node does not answer", function()
      local release = block(c[2])
      assert.equal("node_receive_timeout", c[1]:eval([[
        return select(2, require "phub.peer.ask".node(..., { "status" }, 100)).code ]], c[2].name))
      release()
    end)

    it("is seen by no node, nor by any program", function()
      for _ = 1, 3 do says("status", 0, "\n2 nodes in view: ") end
      for _, node in ipairs(c) do assert.equal(1, #node:sees()) end
      assert.same({}, c[1]:eval "return came")
    end)

    it("finds a node of this host by itself, and one by its name", function()
      says("status", 0, c[1].name:gsub("%p", "%%%0"), nil, { PHUB_NODE = false })
      says("status --at " .. c[2].name, 0, "^" .. c[2].name:gsub("%p", "%%%0"))
    end)

    it("needs the cookie, from the environment or a file", function()
      says("status", 3, "^$", "the cookies differ; PHUB_COOKIE", { PHUB_COOKIE = "another" })
      says("status", 3, "^$", "the cookies differ; PHUB_COOKIE", { PHUB_COOKIE = false })
      says("status", 3, "^$", "^phub: PHUB_COOKIE is empty", { PHUB_COOKIE = "" })
      local path = os.tmpname()
      local file = assert(io.open(path, "w"))
      file:write(cluster.cookie, "\n")
      file:close()
      says("status", 0, nil, nil, { PHUB_COOKIE = false, PHUB_COOKIE_FILE = path })
      os.remove(path)
      says("status", 3, "^$", "^phub: PHUB_COOKIE_FILE: " .. path, { PHUB_COOKIE_FILE = path })
    end)
  end)

  it("lists all children of a node that sends small messages only", function()
    c = cluster.start(1, { node = "{ max_message = 4096 }" })
    c[1]:eval(SERVER)
    c[1]:eval [[
      for i = 1, 2000 do phub.start_child("h", { id = ("child %04d "):format(i) .. ("x"):rep(100),
        start = { "spec.told", "start" } }) end ]]
    eventually(function() return c[1]:eval "return phub.metrics().local_children" == 2000 end)
    assert.equal(2001, select(2, says("ps", 0):gsub("\n", "")))
    local rows = require "dkjson".decode((says("ps --json", 0)))
    assert.equal(2000, #rows)
    for i, row in ipairs(rows) do
      assert.same({ hub = "h", id = ("child %04d "):format(i) .. ("x"):rep(100), node = c[1].name }, row)
    end
    local function piped(to)
      local line = ("LD_PRELOAD='%s' %s lua/bin/phub ps --at %s %s"):format(os.getenv "LD_PRELOAD" or "",
        os_process.interpreter(), c[1].address, to)
      local env = { PHUB_COOKIE = cluster.cookie, LD_PRELOAD = false } -- a sanitizer is not meant for the shell
      local result, out, errors = os_process.sh(line, nil, { env = env })
      return { result.code, out, errors }
    end
    -- as a pager reads
    assert.same({ 0, "2000\n", "" }, piped "| (read -r heading; sleep 1.5; wc -l)")
    assert.same({ 1, "", "phub: the answer cannot be written: No space left on device\n" }, piped "> /dev/full")
    c:stop()
    c = nil
  end)

  it("follows the log of a node that is started again", function()
    c = cluster.start(2)
    local function log(node, text) node:eval([[ require "phub.core".log("error", ...) ]], text) end
    for i = 1, 9 do log(c[2], "before " .. ("x"):rep(i)) end
    local p = follow()
    p:expect "before x*$"
    c[2]:kill()
    c.count = 1 -- the next one gets its name
    log(c:add(), "it thaws")
    p:expect "it thaws$"
    for _, text in ipairs { "one", "two" } do
      log(c[1], text)
      assert.matches("error: " .. text .. "$", p:expect "(.*error: %l.*)$")
    end
    p:signal "int"
    p:wait()
    c:stop()
    c = nil
  end)

  it("asks nodes with TLS, with the certificate of any host", function()
    c = cluster.start(1, { node = certificates.node() })
    local function files(name, ca)
      local at = certificates.dir() .. "/"
      return {
        PHUB_TLS_CERT = at .. name .. ".pem", PHUB_TLS_KEY = at .. name .. ".key", PHUB_TLS_CA = at .. ca .. ".pem",
      }
    end
    says("status", 0, nil, nil, files("elsewhere", "ca"))
    says("status", 3, "^$", "unable to get local issuer", files("stranger", "other-ca"))
    says("status", 3, "^$", "belong together", { PHUB_TLS_CERT = "x" })
    c:stop()
    c = nil
  end)

  it("says what is wrong with its words", function()
    for line, complaint in pairs {
      [""] = "which command%?; phub %-%-help",
      ["dance"] = "there is no command dance",
      ["why"] = "why: too few arguments: ID expected",
      ["why a b"] = 'too many arguments: "b"',
      ["ps --colour"] = "there is no option %-%-colour",
      ["ps --hub"] = "%-%-hub needs a value: ID",
      ["ps --json=yes"] = "%-%-json takes no value",
      ["ps -a"] = "there is no option %-a",
    } do says(line, 2, "^$", complaint) end
    says("status --at nowhere", 3, "^$", "nowhere: an address")
    says("status --at 127.0.0.1:1", 3, "^$", "connection refused")
  end)

  it("has help for each command", function()
    local list = says("--help", 0, "^usage: phub COMMAND")
    for _, name in ipairs(require "phub.command".names) do
      assert.matches("\n  " .. name .. " ", list, 1, true)
      says(name .. " --help", 0, "^usage: phub " .. name:gsub("%-", "%%-") .. " .*%-%-help +shows this")
    end
    says("--version", 0, "^phub %d+%.%d+%.%d+\n$")
  end)

  it("completes commands and their options in bash", function()
    local script = says("completion", 0)
    local function completes(...)
      local typed = { ... }
      local result, out, errors = os_process.sh(([[bash -c '%s
        COMP_WORDS=(phub "$@"); COMP_CWORD=$#; _phub; echo ${COMPREPLY[@]}' - %s]]):format(
        script:gsub("'", "'\\''"), table.concat(typed, " ")), nil, { env = { LD_PRELOAD = false } })
      assert.same({ code = 0 }, result, errors)
      return out
    end
    assert.equal("status start stop state\n", completes "st")
    assert.equal("--hub --help\n", (completes("why", "x", "--h"):gsub("%-%-help %-%-hub", "--hub --help")))
    assert.equal("\n", completes("call", "x"))
  end)
end)
