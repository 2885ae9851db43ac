-- The command `phub serve`, and the functions of phub.gateway.
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local COUNTER = [[
local step = require "step"
local Counter = require "phub.actor"("counter", { state = { n = 0 }, public = { add = "note: string?" } })
function Counter:add()
  self.n = self.n + step
  return self.n
end
]]

describe("phub serve", function()
  local folder, file
  before_each(function()
    folder = folders.new()
    file = folder .. "/app.lua"
    folders.write(file, COUNTER)
    folders.write(folder .. "/step.lua", "return 1")
  end)
  after_each(gateway.finish)

  local function add(node) return (select(2, node:post "/counter/demo/add")) end

  local function next_node(process) return gateway.at(process:expect("^Serving .*:(%d+)$", gateway.MS)) end

  it("prints a command that works, and keeps the states beside the file", function()
    for round, secret in ipairs { false, gateway.SECRET } do
      local process = gateway.phub({ "serve", file, "--http", "0", "--name", gateway.name() },
        { env = { PHUB_GATEWAY_SECRET = secret and secret .. "\n" } })
      local _, out = os_process.sh(process:expect("curl .*", gateway.MS), nil,
        { env = { PHUB_GATEWAY_SECRET = secret, LD_PRELOAD = false, no_proxy = "*" } })
      assert.equal(round .. "\n", out)
      assert.is_nil(process.out:find(gateway.SECRET, 1, true))
      process:kill()
    end
    assert.same({ "app.lua", "app.lua.data", "step.lua" }, folders.names(folder))
  end)

  it("runs one cluster with -n, also after a stop, and under another name", function()
    local first, count = gateway.name(), 0
    for _, name in ipairs { first, first, gateway.name() } do
      local args = { "serve", file, "-n", "3", "--http", "0", "--name", name, "--storage", file .. ".data" }
      local process = gateway.phub(args, { env = { PHUB_GATEWAY_SECRET = gateway.SECRET } })
      for _, node in ipairs { next_node(process), next_node(process), next_node(process) } do
        assert.equal(401, (node:post "/counter/demo/add"))
        node.secret, count = gateway.SECRET, count + 1
        assert.equal(count, (select(2, node:post("/counter/demo/add", nil, { ["Idempotency-Key"] = count }))))
      end
      process:signal "term"
      assert.same({ code = 143 }, process:wait(gateway.MS))
    end
    assert.equal(3, #folders.names(file .. ".data"))
  end)

  it("says each thing once with -n, and nothing alarming when it is stopped", function()
    local process = gateway.phub({ "serve", file, "-n", "3", "--http", "0", "--name", gateway.name() },
      { env = { PHUB_GATEWAY_SECRET = false } })
    local nodes = { next_node(process), next_node(process), next_node(process) }
    for i = 1, 20 do assert.equal(200, (nodes[1]:post(("/counter/c%d/add"):format(i)))) end
    process:signal "term"
    assert.same({ code = 143 }, process:wait(gateway.MS))
    assert.equal(1, select(2, process.out:gsub("curl", "")), process.out)
    require "spec.support.logs".assert_empty(process.errors)
  end)

  it("ends with one line if the storage or a port of -n is in use", function()
    local function serve(...) return gateway.phub { "serve", file, "-n", "2", "--name", gateway.name(), ... } end
    local first = serve("--http", "0")
    local port = first:expect("^Serving .*:(%d+)$", gateway.MS)
    next_node(first)
    for problem, second in pairs {
      ["the storage %S+/node1"] = serve("--http", "0"),
      ["the address 127.0.0.1:" .. port] = serve("--http", port, "--storage", folder .. "/other"),
    } do
      assert.same({ code = 1 }, second:wait(gateway.MS))
      assert.matches("^phub: " .. problem .. " is in use; is the server already running%?\n$", second.errors)
    end
  end)

  it("refuses to start empty beside saved states when -n is added or left out", function()
    local storage = file .. ".data"
    local function serve(...) return gateway.phub { "serve", file, "--http", "0", "--name", gateway.name(), ... } end
    local function count_and_stop(process)
      local count = select(2, next_node(process):post("/counter/demo/add", nil, { ["Idempotency-Key"] = process.pid }))
      process:signal "term"
      process:wait(gateway.MS)
      return count
    end
    local function assert_refused(process, advice)
      assert.same({ code = 2 }, process:wait(gateway.MS))
      assert.matches(advice, process.errors, 1, true)
    end
    assert.equal(1, count_and_stop(serve()))
    assert_refused(serve("-n", "3"), "move its files to " .. storage .. "/node1")
    assert_refused(serve("-n", "3"), ("restore into each of %s/node1 to %s/node3"):format(storage, storage))
    assert(os.rename(storage, folder .. "/moved"))
    assert(uv.fs_mkdir(storage, 448))
    assert(os.rename(folder .. "/moved", storage .. "/node1"))
    assert.equal(2, count_and_stop(serve("-n", "3")))
    assert_refused(serve(), "add -n 3")
    assert.same({ "node1", "node2", "node3" }, folders.names(storage))
  end)

  it("reloads changed files, keeps the states, and waits after an error", function()
    local node = gateway.serve(file, { args = { "--reload" } })
    local function save(name, text)
      folders.write(folder .. "/new", text)
      assert(os.rename(folder .. "/new", folder .. "/" .. name))
    end
    local function descriptors() return #folders.names(("/proc/%d/fd"):format(node.process.pid)) end
    assert.equal(1, add(node))
    local before = descriptors()
    save("step.lua", "return 10")
    assert.equal(11, add(next_node(node.process)), node.process.errors)
    save("app.lua", "not Lua")
    node.process:expect_error("app.lua:1:.*waiting for a change", gateway.MS)
    save("app.lua", (COUNTER:gsub('"step"', '"leap"')))
    node.process:expect_error("'leap' not found.*waiting for a change", gateway.MS)
    save("leap.lua", "return 100")
    assert.equal(111, add(next_node(node.process)))
    eventually(function() return descriptors() <= before end)
    node.process:signal "int"
    assert.same({ code = 130 }, node.process:wait(gateway.MS))
  end)

  it("reloads for what the program and its threads have read, but not for what they write", function()
    local function save(name, text)
      folders.write(folder .. "/new", text)
      assert(os.rename(folder .. "/new", folder .. "/" .. name))
    end
    save("files.lua", ("local folder = %q\n"):format(folder .. "/") .. [[
      local files = {}
      function files.read(name)
        local file <close> = io.open(folder .. name)
        return file and file:read "a" or "-"
      end
      function files.append(name) io.open(folder .. "./" .. name, "a"):write "x":close() end
      function files.run(name) os.execute(("echo x >>'%s%s'"):format(folder, name)) end
      return files
    ]])
    save("report.lua", 'return { render = function() return require "step" .. require "files".read "footer" end }')
    save("app.lua", [[
      local phub, files = require "phub", require "files"
      for _, name in ipairs { "own", "of thread", "of command" } do files.read(name) end
      io.open "/proc/uptime":close()
      local header = files.read "header"
      phub.gateway.route("GET /", function()
        files.append "own"
        files.run "of command"
        phub.process.offload("files", "append", "of thread")
        return { body = header .. files.read "body" .. phub.process.offload("report", "render") }
      end)
    ]])
    save("header", "h")
    local node = gateway.serve(file, { args = { "--reload" } })
    assert.equal("h-1-", (select(2, node:get "/")))
    for _, edit in ipairs {
      { "header", "H", "H-1-" }, { "body", "B", "HB1-" }, { "step.lua", "return 2", "HB2-" }, { "footer", "F", "HB2F" },
    } do
      save(edit[1], edit[2])
      assert.equal(edit[3], (select(2, next_node(node.process):get "/")))
    end
    node.process:expect_error("footer has changed", gateway.MS)
    local causes = {}
    for name in node.process.errors:gmatch "([^/]*) has changed" do table.insert(causes, name) end
    assert.same({ "header", "body", "step.lua", "footer" }, causes)
  end)

  for writer, code in pairs {
    ["a C library"] = [[uv.fs_write(assert(uv.fs_open(path, "a", 384)), "x")]],
    ["a C library that renames"] = [[assert(uv.fs_rename(folder .. "/write.sh", path))]],
    ["a script"] = [[assert(os.execute(("cd '%s' && sh write.sh"):format(folder)))]],
    ["a supervised program"] = [[
      assert(phub.os_process.start_link { id = "w", cwd = folder, cmd = { "sh", "-c", "echo x >>own; sleep 600" } })
      repeat phub.process.sleep(10) until uv.fs_stat(path).size > 0]],
  } do
    it("does not reload for a file that the program reads, and writes through " .. writer, function()
      local lacks_fanotify = writer:find "library" and not require "phub.core".file_notes_watch(folder)
      if lacks_fanotify then return pending "fanotify is not available" end
      assert(uv.fs_mkdir(folder .. "/pages", 448))
      folders.write(folder .. "/own", "")
      folders.write(folder .. "/write.sh", "echo x >>own")
      folders.write(file, ([[
        local phub, uv, folder = require "phub", require "luv", %q
        local path = folder .. "/own"
        io.open(path):close()
        io.open(folder .. "/pages/own")
        phub.gateway.route("POST /", function()
          %s
          phub.process.sleep(300)
          return { status = 200 }
        end)
      ]]):format(folder, code))
      local node = gateway.serve(file, { args = { "--reload" } })
      assert.equal(200, (node:post "/"))
      folders.write(folder .. "/pages/own", "")
      node.process:expect_error("has changed; restarting", gateway.MS)
      assert.equal(folder .. "/pages/own", node.process.errors:match "(%S*) has changed; restarting")
    end)
  end

  for failure, open in pairs {
    ["a lack of descriptors"] = "nil",
    ["an interrupted read"] =
      [[setmetatable({ read = function() return nil, "EINTR", 4 end }, { __close = type }), 1]],
  } do
    it("does not take " .. failure .. " for a changed file", function()
      folders.write(file, COUNTER .. ([[
        require "phub.gateway".route("POST /exhaust", function()
          local core = require "phub.core"
          local open, refused = core.open_file, 0
          function core.open_file()
            refused = refused + 1
            return %s
          end
          repeat require "phub.process".sleep(10) until refused >= 6
          core.open_file = open
          return { json = "survived" }
        end)
      ]]):format(open))
      local node = gateway.serve(file, { args = { "--reload" } })
      assert.same({ 200, "survived" }, { table.unpack({ node:post "/exhaust" }, 1, 2) })
      assert.is_nil(node.process.errors:find "has changed")
    end)
  end

  it("stops without waiting for a request to a suspended actor, and finishes the other requests", function()
    folders.write(file, [[
      local actor, process = require "phub.actor", require "phub.process"
      local Job = actor("job", { public = { fail = "", run = "" } })
      function Job:fail() error(actor.step("fail", function() return "a bug" end)) end
      function Job:run()
        actor.step("run", function() io.stderr:write "running\n" process.sleep(300) end)
        return "done"
      end
      require "phub.gateway".route("POST /hook", function()
        io.stderr:write "hooked\n"
        return { json = assert(Job("a", { timeout = 600000 }):run()) }
      end)
    ]])
    local node = gateway.run { app = file, gateway = "timeout = 600000" }
    local failing = node:connect():send("POST", "/job/a/fail", "", { ["Idempotency-Key"] = "k" })
    node.process:expect_error("is suspended", gateway.MS)
    local routed = node:connect():send("POST", "/hook")
    node.process:expect_error("hooked", gateway.MS)
    local running = node:connect():send("POST", "/job/b/run")
    node.process:expect_error("running", gateway.MS)
    node.process:signal "term"
    assert.same({ 200, "done" }, { table.unpack({ running:response() }, 1, 2) })
    assert.is_nil(failing:response())
    assert.is_nil(routed:response())
    assert.is_table(node.process:wait(gateway.MS))
  end)

  it("serves static files without a token, but nothing private or outside", function()
    local pages, outside = folders.new(), folders.new() .. "/outside.txt"
    for _, name in ipairs { "sub", "counter", "data" } do assert(uv.fs_mkdir(pages .. "/" .. name, 448)) end
    for _, name in ipairs {
      "index.html", "sub/index.html", "a b.CSS", ".env", "counter/a", "app.lua", "data/hub.db", "data/hub.db-wal",
      "data/lock", "data/state-fields",
    } do
      folders.write(pages .. "/" .. name, name)
    end
    folders.write(outside, "outside")
    assert(uv.fs_symlink(outside, pages .. "/link.txt"))
    local args = { "--static", pages, "--storage", folder .. "/data" }
    local visitor = gateway.at(gateway.serve(file, { secret = gateway.SECRET, args = args }).port)
    for path, name in pairs { ["/?v=1"] = "index.html", ["/sub/"] = "sub/index.html", ["/a%20b.CSS"] = "a b.CSS" } do
      local status, body, headers = visitor:get(path)
      assert.same({ 200, name }, { status, body })
      assert.matches("^text/" .. name:lower():match "%a+$", headers["content-type"])
    end
    assert.equal("sub/", select(3, visitor:get "/sub").location)
    local upwards = "../" .. outside:match "[^/]+/[^/]+$"
    for _, path in ipairs {
      upwards, upwards:gsub("%.%./", "%%2e%%2e%%2f"), outside, "link.txt", ".env", "app.lua", "app.lua%00.txt", "data/",
      "data/hub.db", "data/hub.db-wal", "data/lock", "data/state-fields",
    } do
      assert.equal(404, visitor:get("/" .. path), path)
    end
    assert.equal(401, (visitor:get "/counter/a"))
  end)

  it("serves no backup, archive, storage or secret that appears among the static files", function()
    local pages = folders.new()
    local node = gateway.serve(file,
      { secret = gateway.SECRET, args = { "--static", pages, "--storage", folder .. "/data" } })
    add(node)
    for _, args in ipairs { { pages .. "/monday.png" }, { "--archive", pages .. "/archive" } } do
      local backup = gateway.phub { "backup", "--at", node.name, table.unpack(args) }
      assert.same({ code = 0 }, backup:wait(gateway.MS), backup.errors)
    end
    assert(uv.fs_mkdir(pages .. "/next.partial-Ab12Cd", 448))
    local database = folders.read "spec/samples/storage-3/hub.db"
    local log
    eventually(function() -- an idle node empties its write-ahead log
      add(node)
      log = folders.read(folder .. "/data/hub.db-wal")
      return log ~= ""
    end, gateway.MS)
    local paths = { "monday.png", "archive/1/" .. folders.names(pages .. "/archive/1")[1] }
    for name, text in pairs {
      ["copy.sqlite"] = database, log = log, ["monday.phub.gz"] = "\x1F\x8B",
      ["dump.sql"] = "--\n-- PostgreSQL database dump\n", ["next.partial-Ab12Cd/a"] = "", env = "S=" .. gateway.SECRET,
    } do
      folders.write(pages .. "/" .. name, text)
      table.insert(paths, name)
    end
    for name, member in pairs { ["archive.tar"] = "archive", ["copy.tar"] = "copy.sqlite" } do
      assert(os.execute(("tar -C '%s' -cf '%s/%s' %s"):format(pages, pages, name, member)))
      table.insert(paths, name)
    end
    local visitor = gateway.at(node.port)
    for _, path in ipairs(paths) do
      assert.equal("file", uv.fs_stat(pages .. "/" .. path).type)
      assert.equal(404, visitor:get("/" .. path), path)
    end
    folders.write(pages .. "/atlas.sqlite", database:sub(1, 68) .. "GPKG" .. database:sub(73))
    assert(os.execute(("tar -C '%s' -cf '%s/atlas.tar' atlas.sqlite"):format(pages, pages)))
    for _, path in ipairs { "/atlas.sqlite", "/atlas.tar" } do assert.equal(200, visitor:get(path), path) end
  end)

  it("refuses a static folder that holds the program, a storage or a secret", function()
    local pages, link = folders.new(), folders.new() .. "/link"
    assert(uv.fs_symlink(pages, link))
    folders.write(pages .. "/token", gateway.SECRET)
    for _, case in ipairs {
      { "the program", "--static", folder }, { "the program", "--static", folder .. "/.." },
      { "the storage", "--static", pages, "--storage", link .. "/new/data" },
      { "the storage", "--static", link, "--storage", pages, "-n", "2" },
      { "the secret of PHUB_GATEWAY_SECRET_FILE", "--static", link, variable = "PHUB_GATEWAY_SECRET_FILE" },
      { "the secret of PHUB_COOKIE_FILE", "--static", pages, variable = "PHUB_COOKIE_FILE" },
    } do
      local env = case.variable and { [case.variable] = pages .. "/token" }
      local process = gateway.phub({ "serve", file, "--dev", "--http", "0", table.unpack(case, 2) }, { env = env })
      assert.same({ code = 2 }, process:wait(gateway.MS), process.errors)
      assert.matches("%-%-static: %S+ holds " .. case[1] .. ".*folder of their own", process.errors)
    end
    assert.same({ "token" }, folders.names(pages))
  end)

  it("has gateway.start refuse such a folder too", function()
    local main, data = folders.new(), folders.new()
    folders.write(main .. "/main.lua", [[
      local phub, folder, data = require "phub", ...
      package.path = folder .. "/?.lua;" .. package.path
      require "app"
      phub.actor.start { storage = data .. "/states" }
      for _, static in ipairs { arg[0]:match "^.*/", folder, data } do
        print(select(2, phub.gateway.start { listen = "127.0.0.1:0", dev = true, static = static }))
      end
      os.exit(0)
    ]])
    local process = gateway.phub { "run", main .. "/main.lua", folder, data }
    assert.same({ code = 0 }, process:wait(gateway.MS), process.errors)
    assert.matches("the program %S+main.lua.*the program %S+app.lua.*the storage %S+states", process.out)
  end)

  it("judges the name of a static file in linear time", function()
    local is_name, long = require "phub.app.gateway.http.private_files".is_name, ("a"):rep(15000)
    local function cost(path, times)
      local began = os.clock()
      for _ = 1, times do assert.is_false(is_name(path)) end
      return os.clock() - began
    end
    assert.is_true(cost("/" .. long .. "/x", 1) < cost("/x/" .. long, 100))
  end)

  it("serves no backups of Lua files and no private keys, but certificates and assets with similar names", function()
    local key = require "openssl.pkey".new { type = "EC", curve = "prime256v1" }
    local pem, public = key:toPEM "private", key:toPEM "public"
    local refused = {
      ["tls.pem"] = public .. pem, deploy = pem, ["account.json"] = require "dkjson".encode { private_key = pem },
      ["key.der"] = require "mime".unb64((pem:gsub("%-+[%u ]+%-+", ""):gsub("\n", ""))),
      ["utf16.txt"] = "\xFF\xFE" .. pem:gsub(".", "%0\0"), ["jwks.json"] = '{"keys": [{"kty": "OKP", "d": "AA"}]}',
      putty = "PuTTY-User-Key-File-3: ssh-ed25519", ssh2 = "---- BEGIN SSH2 ENCRYPTED PRIVATE KEY ----",
    }
    for name in ([[app.lua~ app.lua.bak #app.lua# APP.LUA app.lua.1 app.lua_old app.lua.txt app.luac app.bak
      app.bak2 app.old.2024-05-01 master.key.1
      app.lua.data/lock master.key id_rsa store.p12]]):gmatch "%S+" do refused[name] = "text" end
    local served = { ["public.pem"] = public, ["mode.lua.js"] = "PRIVATE KEY-----", ["a.luau"] = "a", empty = "" }
    served["public.json"], served.lock = '{"keys": [{"kty": "OKP", "x": "AA"}]}', "a"
    local pages = folders.new()
    assert(uv.fs_mkdir(pages .. "/app.lua.data", 448))
    local visitor = gateway.at(gateway.serve(file, { secret = gateway.SECRET, args = { "--static", pages } }).port)
    for status, files in pairs { [404] = refused, [200] = served } do
      for name, text in pairs(files) do
        folders.write(pages .. "/" .. name, text)
        assert.equal(status, visitor:get("/" .. name:gsub("#", "%%23")), name)
      end
    end
  end)

  it("names what is wrong with its options or its file", function()
    local taken = gateway.serve(file).port
    for _, case in ipairs {
      { 2, "%-%-http: .*PHUB_GATEWAY_SECRET", "--http", "0.0.0.0:0" }, { 2, "%-%-http: HOST:PORT", "--http", "x" },
      { 2, "PHUB_GATEWAY_SECRET must have", secret = "hunter2" }, { 2, "PHUB_GATEWAY_SECRET must have", secret = "" },
      { 2, "%-%-join needs", "--join", "127.0.0.1:" .. taken }, { 2, "%-%-cluster%-size", "--cluster-size", "0" },
      { 2, "%-%-static: a directory", "--static", file }, { 1, "%-%-http: cannot listen", "--http", tostring(taken) },
      { 1, ".* declares no actor type", text = "" },
      { 2, '%-%-storage: "~" is not expanded', "-n", "2", "--storage", "~" },
      { 1, ".* calls actor.start", text = COUNTER .. 'require "phub.actor".start()' },
    } do
      folders.write(file, case.text or COUNTER)
      local process = gateway.phub({ "serve", file, "--name", gateway.name(), "--http", "0", table.unpack(case, 3) },
        { env = { PHUB_GATEWAY_SECRET = case.secret or false } })
      assert.same({ code = case[1] }, process:wait(gateway.MS), process.errors)
      assert.matches("phub: " .. case[2], process.errors)
      assert.is_nil(process.errors:find "hunter2")
    end
  end)

  it("with a secret, creates no storage beside the file, but uses one that is there", function()
    local function serve(secret, ...)
      return gateway.phub({ "serve", file, "--name", gateway.name(), "--http", "0", ... },
        { env = { PHUB_GATEWAY_SECRET = secret } })
    end
    local function count(process)
      local port = process:expect("^Serving .*:(%d+)$", gateway.MS)
      local n = add(gateway.at(port, gateway.SECRET))
      process:signal "term"
      process:wait(gateway.MS)
      return n
    end
    for _, nodes in ipairs { {}, { "-n", "1" } } do
      file = ("%s/app%d.lua"):format(folder, #nodes)
      folders.write(file, COUNTER)
      local refused = serve(gateway.SECRET, table.unpack(nodes))
      assert.same({ code = 2 }, refused:wait(gateway.MS))
      assert.matches("needs %-%-storage", refused.errors)
      assert.is_nil(uv.fs_stat(file .. ".data"))
      assert.equal(1, count(serve(gateway.SECRET, "--dev", table.unpack(nodes))))
      assert.equal(2, count(serve(gateway.SECRET, table.unpack(nodes))))
    end
  end)

  it("serves a program that calls phub.run, and that starts and stops gateways of its own", function()
    folders.write(file, COUNTER .. [[
      local phub = require "phub"
      phub.run(function()
        local secret, address = ("s"):rep(32), "127.0.0.1:0"
        local token = assert(phub.gateway.token({ sub = "ann", exp = os.time() + 600 }, secret))
        for _, bearer in ipairs { secret, token } do
          local own = assert(phub.gateway.start { listen = address, secret = secret })
          address = own.address
          local url, headers = "http://" .. address .. "/counter/a/add", { Authorization = "Bearer " .. bearer }
          print(assert(phub.http.request { url = url, method = "POST", headers = headers }).status, own.stop())
        end
        print(Counter("a"):add(), select(2, phub.gateway.start { port = 1 }).key)
      end)]])
    local process = gateway.serve(file).process
    assert.same({ code = 0 }, process:wait(gateway.MS), process.errors)
    assert.matches("\n200\ttrue\n403\ttrue\n2\tport\n$", process.out)
  end)
end)

describe("the limits of phub serve", function()
  after_each(gateway.finish)

  it("reach the nodes of -n", function()
    local node = gateway.serve(gateway.APP, { args = { "-n", "1", "--max-body", "20", "--client-heartbeat=700" } })
    assert.equal(413, (node:post("/probe/a/echo", { value = ("x"):rep(20) })))
    assert.equal("700", select(3, node:get "/_watch?actor=probe/a&liveness=1")["phub-heartbeat"])
    node.process:signal "term"
    node.process:wait(gateway.MS)
  end)

  it("are refused by the name of their flag", function()
    local process = gateway.phub { "serve", gateway.APP, "--max-body", "5M" }
    assert.same({ code = 2 }, process:wait(gateway.MS))
    assert.matches("--max-body: an integer from 1 to", process.errors, 1, true)
  end)
end)
