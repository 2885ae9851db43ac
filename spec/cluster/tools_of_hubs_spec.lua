-- The command and the test clusters, where the application layer is not installed.
local eventually = require "spec.support.eventually"
local json = require "phub.json"
local os_process = require "spec.support.os_process"
local uv = require "luv"

local MS = 60000
local NODE = ("alone%d@127.0.0.1"):format(uv.os_getpid())
local ENV = { LUA_INIT = 'package.preload["phub.app"] = error', PHUB_COOKIE = "the cookie of hubs alone",
  PHUB_NODE = NODE }

describe("without the application layer,", function()
  local servers = {}

  local function start(...) return os_process.script("lua/bin/phub", { args = { ... }, env = ENV }) end

  local function serve(...)
    table.insert(servers, start(...))
    return servers[#servers]
  end

  local function phub(...)
    local process = start(...)
    return process:wait(MS).code, process.out .. process.errors
  end

  local function see(text, ...)
    local code, output = phub(...)
    assert(code == 0 and output:find(text, 1, true), output)
  end

  after_each(function()
    while servers[1] do table.remove(servers):kill() end
    os_process.finish()
  end)

  it("the command offers only what hubs have", function()
    local _, help = phub "--help"
    local names = {}
    for name in help:gmatch "\n  (%S+)" do table.insert(names, name) end
    assert.equal("run ready console status ps why inspect call cast start restart stop state logs tail drain forget " ..
      "reset-cluster-size backup archive restore verify import profile shell completion", table.concat(names, " "))
    assert.same({ 2, "phub: there is no command serve; phub --help lists them\n" }, { phub "serve" })
    assert.matches("there is no option %-%-suspended", select(2, phub("ps", "--suspended")))
    assert.matches("there is no option %-%-only", select(2, phub("restore", "file", "--only", "a:b")))
    assert.matches("list DIR or retire expected", select(2, phub("archive", "changes", "folder")))
  end)

  it("the command and the console show the children of a hub", function()
    serve("run", "spec/support/inspected_app.lua", "--name", NODE, "hall")
    eventually(function() return phub("why", "hall") == 0 end, MS)
    see("hall", "ps")
    see("rooms", "status")
    see('"hall"', "cast", "--json", "hall", "hello")

    local address, token = serve "console":expect("^Console.-: (http://%S+)#token=(%x+)$", MS)
    local function fetch(path, options)
      local curl = "curl -s -H 'Authorization: Bearer %s' %s %s%s"
      local _, body = os_process.sh(curl:format(token, options, address, path), MS, { env = { LD_PRELOAD = false } })
      return json.decode(body)
    end
    assert.same({ { id = "rooms" } }, fetch("api/pulse", "-d {}").result.hubs)
    assert.is_false(fetch("api/script", "-d {}").result)
    assert.equal("not_found", fetch("api/find", "-d {}").error.code)
    assert.equal("not_found", fetch("actors.js", "").error.code)
  end)

  it("a test cluster runs functions, and refuses the options for actors", function()
    local test = os_process.lua([[
      local testing = require "phub.testing"
      local cluster <close> = testing.cluster { nodes = 2 }
      assert(cluster[1]:run(function() return #require "phub".node.list() end) == 1)
      assert(cluster.deploy == nil and cluster[1].request == nil and testing.replay == nil)
      print(select(2, pcall(testing.cluster, { actors = "app.lua" })))
    ]], { env = ENV })
    assert.equal(0, test:wait(MS).code, test.errors)
    assert.matches("actors: an option of testing.cluster expected", test.out)
  end)
end)
