-- Under --dev, a restored storage reaches only the hosts and databases that the flags name.
local checked = require "spec.app.support.checked"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local MS = gateway.MS
local BY_DEV = "is unreachable, because %-%-dev serves a restored storage and %-%-allow%-"

-- The outside service is a route of the node itself.
local APP = [[
local phub, http, sql = require "phub", require "phub.http", require "phub.sql"
local pool = sql.pool %q
local function reach(url)
  local response, http_error = http.request { url = url, proxy = false, retry_for = 0 }
  local rows, sql_error = pool:read "select 1 as one"
  return { host = response and "reached" or http_error.message, database = rows and "reached" or sql_error.message }
end
local Client = phub.actor("client", { public = { reach = "url: string" } })
function Client:reach(url)
  self.has_run = true
  return reach(url)
end
phub.gateway.route("GET /service", function() return {} end)
phub.gateway.route("POST /reach", function(request) return { json = reach(request.body) } end)
]]

describe("phub serve --dev", function()
  local postgres, file, backup

  local function succeed(...)
    local process = gateway.phub { ... }
    assert.equal(0, process:wait(MS).code, process.errors)
  end

  local function serve(storage, ...) return gateway.serve(file, { storage = storage, args = { ... } }):await_ready() end

  local function stop(node)
    node.process:signal "term"
    node.process:wait(MS)
  end

  local function from_route(node) return (select(2, node:post("/reach", node.url .. "/service"))) end

  local function from_method(node)
    return eventually(function()
      local status, body = node:post("/client/1/reach", { url = node.url .. "/service" })
      assert.equal(200, status)
      return body
    end, MS)
  end

  local function assert_reaches(result) assert.same({ host = "reached", database = "reached" }, result) end

  local function assert_confined(result)
    assert.matches(BY_DEV .. "host", result.host)
    assert.matches(BY_DEV .. "database", result.database)
  end

  setup(function()
    postgres = servers.postgres()
    file, backup = checked.program(APP:format(postgres.url)), folders.new() .. "/backup.phub"
    local node = serve(folders.new())
    assert_reaches(from_method(node))
    succeed("backup", "--at", node.name, backup)
    stop(node)
  end)

  teardown(function()
    postgres:stop()
    gateway.finish()
  end)

  for kind, new_storage in pairs {
    directory = function() return folders.new() .. "/storage" end,
    database = function(name) return postgres:create(name) end,
  } do
    it(("confines a restored %s, also after it has served without --dev"):format(kind), function()
      local storage = new_storage "offline"
      succeed("restore", backup, "--storage", storage)
      local node = serve(storage, "--dev")
      assert_confined(from_method(node))
      stop(node)

      node = serve(storage)
      assert_reaches(from_method(node))
      stop(node)

      node = serve(storage, "--dev", "--allow-database", postgres.url:match "@(.*)")
      local result = from_method(node)
      assert.matches(BY_DEV .. "host", result.host)
      assert.equal("reached", result.database)
      stop(node)
    end)

    it(("confines a %s only once a restore has filled it, also with open connections"):format(kind), function()
      local node = serve(new_storage "running", "--dev")
      assert_reaches(from_route(node))
      succeed("restore", "--at", node.name, backup)
      assert_confined(from_route(node))
      assert_confined(from_method(node))
      stop(node)
    end)
  end

  it("reaches the host that --allow-host names", function()
    local storage = folders.new() .. "/storage"
    succeed("restore", backup, "--storage", storage)
    local result = from_method(serve(storage, "--dev", "--allow-host", "127.0.0.1"))
    assert.equal("reached", result.host)
    assert.matches("%-%-allow%-database does not name it", result.database)
  end)
end)
