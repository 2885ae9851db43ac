-- The console's server, without a browser.
local uv = require "luv"
local commands = require "spec.support.commands"
local consoles = require "spec.support.console"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local NEWSLETTER = "spec/app/support/newsletter.lua"

local MS = gateway.MS
local CALL = { id = "subscriber:ann", method = "award", args = '"gift", 5', key = "k" }

local function count_sockets(process)
  local folder, count = ("/proc/%d/fd/"):format(process.pid), 0
  for name in uv.fs_scandir_next, assert(uv.fs_scandir(folder)) do
    if (uv.fs_readlink(folder .. name) or ""):find "^socket" then count = count + 1 end
  end
  return count
end

local function check_sleeper(node, console)
  local id = "archive:a"
  local function is_asleep() return console:ask("why", { hub = "actors", id = id }).waiting == "asleep" end
  for _ = 1, 52 do assert.equal(200, (node:post("/archive/a/put", {}))) end
  eventually(is_asleep, MS)
  assert.equal('{"is_filled":true}', console:ask("state", { id = id }).text)
  assert.same({ { key = "51", value = '"old"' }, { key = "52", value = '"old"' } },
    console:ask("rows", { id = id, collection = "notes", offset = 50 }).items)
  assert.equal(52, console:ask("history", { id = id, offset = 0 }).items[1].number)
  assert.equal("a", console:ask("find", { type = "archive", where = {}, order = "", after = "" }).items[1].name)
  assert.equal(1, console:ask("count", { type = "archive", where = { "is_filled=true" } }))
  assert.is_true(is_asleep())
  assert.is_false(console:ask("state", { id = "archive:none" }))
end

describe("phub console", function()
  local node, console

  setup(function()
    node = gateway.serve(NEWSLETTER)
    console = consoles.start(node.name)
  end)
  teardown(gateway.finish)

  it("disconnects while nobody asks, and connects again", function()
    local connected = count_sockets(console.process)
    eventually(function() return count_sockets(console.process) < connected end, MS)
    assert.equal(node.name, console:ask("overview").status.node)
  end)

  it("needs the token in its header, and its own Host and Origin", function()
    for _, case in ipairs {
      { 200, { Host = "localhost:9", Origin = "http://localhost:9" } },
      { 401, { Authorization = false, Cookie = "token=" .. console.secret } },
      { 401, { Authorization = "Bearer " .. console.secret:sub(1, -2) } },
      { 403, { Host = "localhost.example" } },
      { 403, { Host = "other.example", Origin = "http://other.example" } },
      { 403, { Origin = "http://localhost:9" } },
      { 403, { Origin = "null" } },
    } do
      local status, _, headers = console:post("/api/types", {}, case[2])
      assert.equal(case[1], status)
      assert.is_nil(headers["access-control-allow-origin"])
      assert.matches("^default%-src 'none'", headers["content-security-policy"])
    end
  end)

  it("refuses every change without --write", function()
    for _, name in ipairs { "call", "set_state", "abandon" } do
      local status, answer = console:post("/api/" .. name, CALL)
      assert.same({ 403, "read_only" }, { status, answer.error.code })
    end
    assert.is_false(console:ask("state", { id = CALL.id }))
  end)

  it("serves only the page's files, and refuses malformed requests", function()
    assert.equal(200, (console:get "/main.js"))
    for _, path in ipairs { "/../server.lua", "/../page/main.js", "/missing.js", "/." } do
      assert.equal(404, (console:get(path)))
    end
    for _, body in ipairs { "", "7", "{}", '{"id": 1}', '{"id": "a:b", "more": 1}' } do
      assert.equal(400, (console:post("/api/state", body)))
    end
  end)

  it("reads a sleeping actor without waking it", function() check_sleeper(node, console) end)

  it("keeps a state when its replacement is invalid", function()
    local writing = consoles.start(node.name, "--write")
    writing:ask("call", CALL)
    local before = writing:ask("state", { id = CALL.id })
    for _, text in ipairs { "{", "7", '{"a": null}', '{"a": {"$bytes": "x"}}', '{}, "rows": {}' } do
      local _, answer = writing:post("/api/set_state", { id = CALL.id, text = text, revision = before.revision })
      assert.equal("invalid_argument", answer.error.code)
    end
    assert.same(before, writing:ask("state", { id = CALL.id }))
  end)
end)

describe("a console", function()
  after_each(gateway.finish)

  it("opens and calls each listed actor, whatever the bytes of its name", function()
    local node = gateway.serve(NEWSLETTER)
    local console = consoles.start(node.name, "--write")
    local names = { "caf\xe8", "caf\xe9", "caf\u{FFFD}", "caf\u{FFFD}{e9}", "caf\u{e9}" }
    for _, name in ipairs(names) do
      local call = gateway.phub { "call", "--at", node.name, "archive:" .. name, "put" }
      assert.equal(0, call:wait(MS).code, call.errors)
    end
    eventually(function() return console:ask("count", { type = "archive", where = {} }) == #names end, MS)
    local items = console:ask("find", { type = "archive", where = {}, order = "", after = "" }).items
    assert.equal(#names, #items)
    for _, row in ipairs(items) do
      local id = "archive:" .. row.name
      assert.equal(1, console:ask("rows", { id = id, collection = "notes", offset = 0 }).total)
      console:ask("call", { id = id, method = "put", args = "", key = "k" })
      assert.equal(2, console:ask("rows", { id = id, collection = "notes", offset = 0 }).total)
    end
  end)

  it("reads a sleeping actor from PostgreSQL without waking it", function()
    local database = servers.postgres()
    finally(function() database:stop() end)
    local node = gateway.serve(NEWSLETTER, { storage = database.url }):await_ready()
    check_sleeper(node, consoles.start(node.name))
  end)

  it("goes on with another node after a crash, and repeats a call without a second effect", function()
    local nodes = gateway.cluster(NEWSLETTER)
    local console = consoles.start(nodes[1].name .. "," .. nodes[2].name, "--write")
    assert.is_table(console:ask("overview").counters[nodes[3].name].limits)
    assert.equal("5", console:ask("call", CALL))
    nodes[1].process:kill()
    assert.equal("5", (eventually(function() return console:ask("call", CALL) end, MS)))
    assert.are_not.equal(nodes[1].name, console:ask("overview").status.node)
    eventually(function() return console:ask("pulse").states[nodes[1].name] == "lost" end, MS)
  end)

  it("does not follow a member's address into another cluster, also if it only reads", function()
    local first = gateway.serve(NEWSLETTER):await_ready()
    assert.equal(200, (first:post("/archive/a/put", {}))) -- with which the cluster has an id
    local address = "127.0.0.1:" .. free_ports(1)[1]
    local member = commands.phub { "run", "spec/support/inspected_app.lua", "--name", commands.name() .. "@127.0.0.1",
      "--listen", address, "--join", first.name }
    local console = consoles.start(first.name)
    eventually(function() return #console:ask("pulse").hubs == 2 end, MS)
    first.process:kill()
    eventually(function() return console:ask("pulse").node ~= first.name end, MS) -- which has no actors, and so no id
    member:kill()
    gateway.serve(NEWSLETTER, { args = { "--listen", address } }):await_ready()
    local refusal = eventually(function()
      local _, answer = console:post("/api/pulse", {})
      assert.is_nil(answer.result)
      return answer.error.other_cluster and answer.error
    end, MS)
    assert.matches("is not in the cluster %x+ of " .. first.name:gsub("%p", "%%%0"), refusal.message)
  end)

  it("ranks a sleeper once, although two nodes store it", function()
    local nodes = gateway.cluster(NEWSLETTER)
    local console = consoles.start(nodes[1].name)
    assert.equal(200, (nodes[1]:post("/archive/a/put", {})))
    eventually(function() return console:ask("why", { hub = "actors", id = "archive:a" }).waiting == "asleep" end, MS)
    local rows = eventually(function()
      local answer = console:ask "largest"
      return not answer.silent[1] and answer.rows
    end, MS)
    assert.same({ 1, "archive:a" }, { #rows, rows[1].id })
  end)

  it("of phub serve --dev can write, outlasts a reload, and stays out of the log and the metrics", function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, folders.read(NEWSLETTER))
    local node = gateway.serve(file, { args = { "--dev" } })
    local console = consoles.of(node.process)
    assert.equal("5", console:ask("call", CALL))
    assert.is_nil(node:metrics():find "\nphub_gateway_requests_total")
    folders.write(file .. ".new", folders.read(file) .. "actor('added', {})\n")
    assert(os.rename(file .. ".new", file))
    assert.equal(console.address, consoles.of(node.process).address)
    assert.equal("added", console:ask("types")[1].name)
    check_sleeper(node, console)
    assert.is_nil(node.process.errors:find(console.secret, 1, true))
  end)
end)
