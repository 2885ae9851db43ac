-- Options, variables and files as people type them, or as their tools save them.
local node_options = require "phub.internal.node_options"
local folders = require "spec.support.folders"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

describe("input as people type it:", function()
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  -- The output and the log of a program. Whether a start takes long enough to be logged depends on the machine.
  local function run(code, env)
    local p = os_process.lua('local phub = require "phub"\n' .. code, { env = env })
    assert.same({ code = 0 }, p:wait(), p.errors)
    return p.out, logs.without_slowness(p.errors)
  end

  it("join takes lists, and a name with a port", function()
    local function join(text)
      local options, err = node_options.complete { name = "a@h", join = { text } }
      return options and options.join or err.key
    end
    assert.same({ "one@10.0.0.1:7000", "10.0.0.1:7000" }, join "one@10.0.0.1:7000")
    assert.same({ "one@[::1]:7000", "[::1]:7000" }, join "one@[::1]:7000")
    assert.same({ "one@h", "h:1", "g:2" }, join " one@h,h:1, g:2\n")
    assert.same({ "one@::1" }, join "one@::1")
    assert.same({ "a,b@h" }, join "a,b@h")
    for _, wrong in ipairs { "", ",", "g,h:1", "one@h,g", "h:1,g", "tcp://h:1" } do
      assert.equal("join", join(wrong))
    end
  end)

  describe("a storage under ~", function()
    local START = [[
      assert(require "luv".chdir(%q))
      phub.run(function()
        local hub, err = phub.start_link { hub_id = "h", storage = "~/data" }
        print(hub and "runs" or err.message)
      end)]]

    local function exists(path) return require "luv".fs_stat(path) ~= nil end

    it("lies in the home directory, and is refused without one", function()
      local home, here = folders.new(), folders.new()
      assert.same({ "runs\n", "" }, { run(START:format(here), { HOME = home }) })
      assert.matches("HOME is not set", (run(START:format(here), { HOME = "" })))
      assert.is_true(exists(home .. "/data"))
      assert.is_false(exists(here .. "/~"))
    end)

    it("is refused while it lies in a folder of that name", function()
      local home, here = folders.new(), folders.new()
      assert(os.execute(("mkdir -p '%s/~/data'"):format(here)))
      assert.matches("has a folder named ~", (run(START:format(here), { HOME = home })))
      assert.is_false(exists(home .. "/data"))
    end)
  end)

  it("a connection string is no directory, even if one has that name", function()
    local here = folders.new()
    local out, log = run(([[
      assert(require "luv".chdir(%q))
      phub.run(function()
        for _, text in ipairs { "Server=db;Uid=app;Pwd=hunter", "Data Source=db", "mysql:host=db;pwd=hunter",
          " redis://:hunter@db", '"postgresql://app:hunter@db"', "URL=postgres://app:hunter@db", "sqlite:hub.db",
          "app:hunter@tcp(db)/shop", "db/shop?password=hunter", "postgresql//app:hunter@db", "//app:hunter@db/shop",
          "AccountName=app;AccountKey=hunter", "PGPASSWORD=hunter" } do
          for _, storage in ipairs { text, { path = text } } do
            local _, err = phub.start_link { hub_id = "h", storage = storage }
            assert(err and err.code == "invalid_config" and not tostring(err):find "hunter", text)
          end
        end
        for _, path in ipairs { "data/a@::1", "data/host=a", "data/12:00", "old" } do
          assert(phub.start_link { hub_id = "h", storage = path }):stop()
        end
        assert(os.rename("old", "Pwd=hunter"))
        print(select(2, phub.start_link { hub_id = "h", storage = "Pwd=hunter" }))
      end)]]):format(here))
    assert.same({ "Pwd=hunter", "data" }, folders.names(here))
    assert.matches("must be renamed", out)
    assert.not_matches("hunter", out .. log)
  end)

  it("a garbled storage path is refused, even if that directory exists", function()
    local here = folders.new()
    local out = run(([[
      assert(require "luv".chdir(%q) and require "luv".fs_mkdir("data\r", 448))
      phub.run(function()
        for _, text in ipairs { "data\n", "da\tta", "data\127", "data\u{85}", "data ", " data", "data /", "data /hub",
          "data\u{A0}", "\u{FEFF}data", "~", "./~", "a/~/data", "~ann/data", "$DATA/hub", "~/data\r", "data\r" } do
          for key, storage in pairs { storage = text, ["storage.path"] = { path = text } } do
            local _, err = phub.start_link { hub_id = "h", storage = storage }
            assert(err and err.code == "invalid_config" and err.key == key, text)
            if text == "data\r" then print(err.message) end
          end
        end
        for _, path in ipairs { "my data", "voil\u{E0}", "data~", "./$a" } do
          assert(phub.start_link { hub_id = "h", storage = path }):stop()
        end
      end)]]):format(here), { HOME = here })
    assert.matches([["data\x0D" has a control character]], out, 1, true)
    assert.same({ "$a", "data\r", "data~", "my data", "voil\u{E0}" }, folders.names(here))
  end)

  describe("the command's settings", function()
    local function settings(env)
      local all = { PHUB_COOKIE = false, PHUB_COOKIE_FILE = false }
      for name, value in pairs(env) do all[name] = value end
      local out = run([[
        local read, problem = require "phub.command.base.settings".read()
        print(require "spec.support.values".line(read or { problem = problem }))]], all)
      return require "spec.support.values".parse(out)
    end

    it("have the cookie without what editors add", function()
      local path = folders.new() .. "/cookie"
      for _, saved in ipairs { "ok\r\n", "ok\n\n", " ok \n", "\u{FEFF}ok\r\n", "\xFF\xFEo\0k\0\r\0\n\0" } do
        folders.write(path, saved)
        assert.same({ cookie = "ok" }, settings { PHUB_COOKIE_FILE = path })
      end
      assert.same({ cookie = "ok" }, settings { PHUB_COOKIE = "ok\n" })
      assert.same({ problem = "PHUB_COOKIE is empty" }, settings { PHUB_COOKIE = " \r" })
    end)

    it("take empty variables for unset, unless that would turn protection off", function()
      assert.same({ cookie = "c" }, settings { PHUB_COOKIE = "c", PHUB_COOKIE_FILE = "", PHUB_STATUS_TOKEN = "" })
      assert.same({ status_token = "t" }, settings { PHUB_STATUS_TOKEN = "t\n" })
      assert.same({ problem = "PHUB_TLS_CERT is empty" },
        settings { PHUB_TLS_CERT = "", PHUB_TLS_KEY = "", PHUB_TLS_CA = "" })
    end)

    it("do not show a cookie that stands in place of its file", function()
      assert.is_nil(settings { PHUB_COOKIE_FILE = "s3cret/abc=" }.problem:find "s3cret")
    end)
  end)

  it("log variables may be in capitals, and unknown values are named", function()
    local LOG = 'require "phub.core".log("debug", "hello")'
    assert.matches('^{.*"hello"', select(2, run(LOG, { PHUB_LOG = " DEBUG\r", PHUB_LOG_FORMAT = "JSON" })))
    assert.equal("", select(2, run(LOG, { PHUB_LOG = "Warning", PHUB_LOG_FORMAT = "" })))
    assert.matches("PHUB_LOG is ignored.*PHUB_LOG_FORMAT is ignored",
      select(2, run(LOG, { PHUB_LOG = "debugging", PHUB_LOG_FORMAT = "xml" })))
  end)

  it("a misspelt hook key is warned of, and a program's own is not", function()
    local _, log = run [[
      phub.run(function()
        local handler = { id = "a", fn = print }
        local hub = assert(phub.start_link { hub_id = "h", hooks = { post_cluster_joined = { handler } } })
        for _, key in ipairs { "Drain_Completed", "order_paid", "pre_cluster_join", phub.hook.scoreboard_updated } do
          assert(phub.hook_manager.register_handler(hub, key, handler))
        end
      end)]]
    assert.matches('^[^\n]*"post_cluster_joined".-hook.post_cluster_join%?\n[^\n]*hook.drain_completed%?\n$', log)
  end)

  it("an argument error names the function that was called", function()
    local out = run [[
      local names = {}
      for _, module in ipairs { phub, phub.distributor } do
        for _, fn in pairs(module) do
          assert(type(fn) ~= "function" or not names[fn], "Lua would pick either name")
          names[fn] = true
        end
      end
      print(pcall(phub.start_children))
      print(pcall(phub.distributor.init_children))]]
    assert.matches("#1 to 'phub.start_children'.*#1 to 'init_children'", out)
  end)

  describe("the command", function()
    local function phub(...)
      local p = os_process.script("lua/bin/phub", { args = { ... }, env = { PHUB_NODE = "" } })
      p:wait()
      return p.out .. p.errors
    end

    it("runs a program whose file name is no node name", function()
      local folder = folders.new()
      for file, name in pairs { ["my house"] = "my_house", ["k\u{FC}che"] = "k_che", ["a@b@c"] = "a_b_c" } do
        local path = ("%s/%s.lua"):format(folder, file)
        folders.write(path, 'print(require "phub".node.self()) os.exit(0)')
        assert.equal(name .. "@127.0.0.1\n", phub("run", path))
      end
    end)

    it("takes a negative number for an argument", function()
      local options = require "phub.command.base.options"
      assert.same({ "a", "-5", "-0.5", value = true },
        options.parse({ "a", "--value", "-5", "-0.5" }, { most = 3, options = { value = {} } }))
    end)
  end)
end)
