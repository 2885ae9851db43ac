-- A database's password reaches commands and their nodes through the environment, and never through a command line.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local PASSWORD = "sesame4711"
local APP = [[
  local Counter = require "phub.actor"("counter", { state = { n = 0 }, public = { add = "", hides_url = "" } })
  function Counter:add()
    self.n = self.n + 1
    return self.n
  end
  function Counter:hides_url() return require "phub.internal.secrets".variables().DATABASE_URL ~= nil end
]]

local function write(name, text)
  local path = folders.new() .. "/" .. name
  folders.write(path, text)
  return path
end

local function run(env, ...)
  local process = gateway.phub({ ... }, { env = env })
  return process:wait(gateway.MS).code, process.out .. process.errors
end

local function serve(env, ...)
  local port = free_ports(2)[1]
  local node = gateway.at(port, gateway.SECRET)
  env.PHUB_GATEWAY_SECRET = gateway.SECRET
  node.name = gateway.name()
  node.process = gateway.phub({ "serve", write("app.lua", APP), "--http", tostring(port), "--name",
    node.name .. "@127.0.0.1", ... }, { env = env })
  node.process:expect("^Serving.*:" .. port, gateway.MS)
  return node
end

local function add(node)
  return eventually(function()
    local status, body = node:post("/counter/a/add", {}, { ["Idempotency-Key"] = node.name })
    return status == 200 and body, status
  end, gateway.MS)
end

local function stop(node)
  node.process:signal "term"
  node.process:wait(gateway.MS)
end

-- Those of the command, its nodes and their keepers.
local function command_lines(pid, found)
  table.insert(found, (folders.read(("/proc/%d/cmdline"):format(pid)):gsub("\0", " ")))
  for _, thread in ipairs(folders.names(("/proc/%d/task"):format(pid))) do
    for child in folders.read(("/proc/%d/task/%s/children"):format(pid, thread)):gmatch "%d+" do
      command_lines(math.tointeger(child), found)
    end
  end
  return found
end

describe("the storage of a command", function()
  local server

  local function new_url(name)
    server:create(name)
    server:sql(("alter database %s owner to guarded"):format(name))
    return ("postgresql://guarded:%s@127.0.0.1:%d/%s"):format(PASSWORD, server.port, name)
  end

  setup(function()
    server = servers.postgres { logins = "host all guarded samenet scram-sha-256" }
    server:sql(("create user guarded password '%s'"):format(PASSWORD))
  end)
  teardown(function()
    server:stop()
    gateway.finish()
  end)

  it("is refused with a password in any form, which the error does not repeat", function()
    local app, at = write("app.lua", APP), "127.0.0.1:" .. server.port
    for _, form in ipairs { "postgresql://app:%s@" .. at, "postgres://" .. at .. "/db?pass%%77ord=%s",
      "postgresql://" .. at .. "?sslpassword=%s", "host=127.0.0.1 password = '%s'" } do
      local target = form:format(PASSWORD)
      for _, words in ipairs { { "serve", app, "--storage", target }, { "serve", app, "-n2", "--storage=" .. target },
        { "restore", app, "--storage", target }, { "import", folders.new(), target } } do
        local code, text = run({}, table.unpack(words))
        assert.equal(2, code, text)
        assert.matches("env:DATABASE_URL", text)
        assert.not_matches(PASSWORD, text)
      end
    end
  end)

  it("is refused with a password among the arguments of a program, and passed on without one", function()
    local program = write("main.lua", "print(...) os.exit(0)")
    for _, name in ipairs { "run", "serve" } do
      local code, text = run({}, name, program, "--", "--db=postgres://app:" .. PASSWORD .. "@db/shop")
      assert.equal(2, code, text)
      assert.matches("read the URL from a variable", text)
      assert.not_matches(PASSWORD, text)
    end
    local url = "postgresql://db:5432/shop?user=app@corp"
    assert.same({ 0, url .. "\n" }, { run({}, "run", program, "--name", gateway.name() .. "@127.0.0.1", url) })
  end)

  it("is refused if its variable is missing, empty or mistyped", function()
    local app = write("app.lua", APP)
    for expected, case in pairs {
      ["NO_SUCH_URL is not set"] = { {}, "--storage", "env:NO_SUCH_URL" },
      ["PHUB_STORAGE is empty"] = { { PHUB_STORAGE = "" } },
      ["without a %$"] = { {}, "--storage", "env:postgresql://app:" .. PASSWORD .. "@db" },
      ["postgresql:// URL expected"] = { { PHUB_STORAGE = "'postgresql://app:" .. PASSWORD .. "@db'" }, "-n2" },
      ["percent%-encoding"] = { {}, "--storage", "postgresql://app:%zz" .. PASSWORD .. "@db" },
    } do
      local code, text = run(case[1], "serve", app, table.unpack(case, 2))
      assert.equal(2, code, text)
      assert.matches(expected, text)
      assert.not_matches(PASSWORD, text)
    end
  end)

  it("is refused as false, or as a path with a blank at its end, from any source", function()
    local app, path = write("app.lua", APP), folders.new() .. "/data "
    for _, case in ipairs {
      { "ends with a blank", {}, "--storage", path },
      { "ends with a blank", { PHUB_STORAGE = path } },
      { "ends with a blank", { PHUB_STORAGE_FILE = write("path", path .. "\n") } },
      { "a control character", { PHUB_STORAGE = path .. "x\n" } },
      { "%./false.*storage = false", {}, "--storage", "false" },
      { "%./false.*storage = false", { PHUB_STORAGE_FILE = write("path", "false\r\n") } },
    } do
      local code, text = run(case[2], "serve", app, table.unpack(case, 3))
      assert.equal(2, code, text)
      assert.matches(case[1], text)
    end
  end)

  it("comes from a variable, also for the nodes of -n", function()
    local node = serve({ DATABASE_URL = new_url "several" }, "-n2", "--storage", "env:DATABASE_URL")
    assert.equal(1, add(node))
    assert.is_true((select(2, node:post("/counter/a/hides_url", {}))))
    local lines = table.concat(command_lines(node.process.pid, {}), "\n")
    assert.matches(node.name .. "2@", lines)
    assert.not_matches(PASSWORD, lines .. node.process.errors)
    stop(node)
  end)

  it("comes from a variable or its file for serve, import and restore", function()
    local directory, backup = folders.new(), folders.new() .. "/backup.phub"
    local node = serve { PHUB_STORAGE_FILE = write("path", directory .. "\n") }
    assert.equal(1, add(node))
    assert.equal(0, (run({}, "backup", backup, "--at", node.name .. "@127.0.0.1")))
    stop(node)
    local imported, restored = new_url "imported", write("url", new_url "restored" .. "\n")
    assert.equal(0, (run({ URL = imported }, "import", directory, "env:URL")))
    assert.equal(0, (run({ URL_FILE = restored }, "restore", backup, "--storage", "env:URL")))
    for _, env in ipairs { { PHUB_STORAGE = imported }, { PHUB_STORAGE_FILE = restored } } do
      node = serve(env)
      assert.equal(2, add(node))
      stop(node)
    end
  end)
end)
