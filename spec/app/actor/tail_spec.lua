-- `phub tail`, `phub history` and the metrics of actors, on real nodes.
-- quick: phub tail
local json = require "dkjson"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"

local APP, MS = "spec/app/support/observed.lua", gateway.MS
local TIME, DURATION = "%d+%-%d+%-%d+T%d+:%d+:%d+%.%d%d%dZ", "%d+%.%d%d ms"
local ESCAPE = "\27[2J\n\u{202E}"

local function pattern(...)
  return ("^%s  %s  %s$"):format(TIME, table.concat({ ... }, "  "):gsub("%p", "%%%0"), DURATION)
end

local function start(node, ...) return gateway.phub({ ... }, { env = { PHUB_NODE = node.name } }) end

local function run(node, ...)
  local process = start(node, ...)
  return process:wait(MS).code, process.out .. process.errors
end

local function tail(node, ...)
  local process = start(node, "tail", ...)
  process:expect_error("waiting for methods", MS)
  return process
end

it("phub tail and phub history print the text of an error that is passed on as a refusal", function()
  for message, expected in pairs { slow = "slow", [("z"):rep(200)] = ("z"):rep(91) .. "..." } do
    local line = { outcome = "refused" }
    require "phub.inspect.excerpts".set_reason(line, require "phub.core".error("timeout", message))
    assert.equal("refused: timeout: " .. expected, require "phub.command.base.lines".outcome(line))
  end
end)

describe("on three nodes,", function()
  local nodes
  setup(function() nodes = gateway.cluster(APP, { "--heartbeat-timeout", "60000" }) end)
  teardown(gateway.finish)

  it("phub tail prints the methods of all nodes, of a type or of an actor", function()
    local all, shops = tail(nodes[1], "--json"), tail(nodes[2], "shop")
    local one = tail(nodes[3], "account:1", "--args")
    local expected = {}
    for i = 1, 40 do
      nodes[1]:post(("/account/%d/add"):format(i), { amount = i }, gateway.as "ann")
      expected["account:" .. i] = { "add", "user ann", "ok" }
    end
    local seen, places = {}, {}
    for _ = 1, 40 do
      local line = json.decode(all:line(MS))
      seen[line.actor], places[line.node] = { line.method, line.sender, line.outcome }, true
      assert.is_true(line.ms >= 0 and line.time:find(TIME) ~= nil and line.args == nil and line.result == nil)
    end
    assert.same(expected, seen)
    assert.is_not_nil(next(places, (next(places))))
    run(nodes[1], "call", "shop:s", "bill", "1", "2")
    assert.matches(pattern("shop:s", "bill", "command", "ok"), shops:line(MS))
    assert.matches(pattern("account:1", "add(1)", "user ann", "ok: 1"), one:line(MS))
    assert.matches(pattern("account:1", "add(2)", "actor shop:s", "ok: 3"), one:line(MS))
    for _, case in ipairs { { "refuse", "refused: no_funds" }, { "fail", "failed: as planned" }, { "get", "ok: 3" } } do
      run(nodes[1], "call", "account:1", case[1])
      assert.matches(pattern("account:1", case[1] .. "()", "command", case[2]), one:line(MS))
    end
    nodes[1]:post("/account/1/add", { amount = 1 }, gateway.as(ESCAPE))
    assert.matches(pattern("account:1", "add(1)", [[user \x1b[2J\x0a\xe2\x80\xae]], "ok: 4"), one:line(MS))
    run(nodes[1], "call", "account:1", "collect", "5")
    one:expect(pattern("account:1", "tasks.fetch(5)", "actor account:1", "ok: 9"), MS)
    for _, process in ipairs { all, shops, one } do process:kill() end
  end)

  it("phub tail ends on all nodes when its command is killed", function()
    local function await_observed(expected)
      for _, node in ipairs(nodes) do
        eventually(function() return (select(2, node:get "/observers") > 0) == expected end, MS)
      end
    end
    local process = tail(nodes[1])
    await_observed(true)
    process:kill()
    await_observed(false)
  end)

  it("phub history prints the changes of a field, also as JSON", function()
    nodes[1]:post("/account/h/add", { amount = 5 }, gateway.as(ESCAPE))
    run(nodes[1], "call", "account:h", "set", "name", ESCAPE)
    nodes[2]:post("/hooks/h", "-2")
    local code, text = run(nodes[3], "history", "account:h")
    assert.same({ 0, [[
1  T  add  user \x1b[2J\x0a\xe2\x80\xae  ok  balance: 0 -> 5
2  T  set  command                       ok  name: nil -> "\u001b[2J\n\u202e"
3  T  add  route POST /hooks/{name}      ok  balance: 5 -> 3
]] }, { code, (text:gsub(TIME, "T")) })
    local entries = {}
    for line in select(2, run(nodes[1], "history", "account:h", "--field", "balance", "--json")):gmatch "[^\n]+" do
      table.insert(entries, (json.decode((line:gsub(TIME, "T")))))
    end
    assert.same({ 2, ESCAPE }, { #entries, entries[1].sender:sub(6) })
    assert.same({ number = 3, time = "T", method = "add", sender = "route POST /hooks/{name}", outcome = "ok",
      changes = { balance = { old = 5, new = 3 } } }, entries[2])
    local set = start(nodes[1], "state", "set", "account:h", "--force")
    set:write '{"state": {"balance": 50}}'
    set:close_stdin()
    assert.same({ code = 0 }, set:wait(MS), set.errors)
    nodes[2]:post("/hooks/h", "1")
    assert.matches("\n4 .* ok  balance: 50 %-> 51\n$", (select(2, run(nodes[3], "history", "account:h"))))
  end)

  it("neither lets a name pass for further columns", function()
    local process, name = tail(nodes[1], "account:c  d"), "ann  ok \u{A0}1 \u{2003}a b "
    local shown = [[user ann\x20\x20ok \xc2\xa01 \xe2\x80\x83a b\x20]]
    nodes[1]:post("/account/c%20%20d/add", { amount = 1 }, gateway.as(name))
    assert.matches(pattern([[account:c\x20\x20d]], "add", shown, "ok"), process:line(MS))
    process:kill()
    assert.equal(("1  T  add  %s  ok  balance: 0 -> 1\n"):format(shown),
      (select(2, run(nodes[1], "history", "account:c  d")):gsub(TIME, "T")))
  end)

  it("both explain mistakes", function()
    assert.same({ 1, "phub: invalid_argument: acount is neither an actor type nor TYPE:NAME, and no child or " ..
      "process has that name\n" },
      { run(nodes[1], "tail", "acount") })
    assert.same({ 1, "phub: no_child: there is no actor account:none\n" }, { run(nodes[1], "history", "account:none") })
  end)

  it("phub history names each change of a balance once, while the nodes crash in turn", function()
    local expected, balance = {}, 0
    local function change(node, sender, amount, path, body)
      local function status() return node:post(path, body, gateway.as("ann", "key " .. #expected)) end
      eventually(function() return status() == 200 end, MS)
      assert.equal(200, (status()))
      expected[#expected + 1], balance = ("%s  ok  balance: %d -> %d"):format(sender, balance, balance + amount),
        balance + amount
    end
    for i, victim in ipairs(nodes) do
      local node = nodes[i % #nodes + 1]
      local under_way <close> = node:connect()
      under_way:send("POST", "/shop/c/bill", { name = "c", amount = 10 }, gateway.as("ann", "key " .. #expected))
      victim.process:kill()
      change(node, "actor shop:c", 10, "/shop/c/bill", { name = "c", amount = 10 })
      change(node, "user ann", 1, "/account/c/add", { amount = 1 })
      change(node, "timer", 100, "/account/c/later", { ms = 0, amount = 100 })
      eventually(function() return select(2, node:get "/account/c/get") == balance end, MS)
      victim:start():await_ready()
    end
    local lines = {}
    for line in select(2, run(nodes[1], "history", "account:c", "--field", "balance")):gmatch "  add  ([^\n]+)" do
      lines[#lines + 1] = line:gsub("  +", "  ")
    end
    assert.same(expected, lines)
  end)
end)

describe("an output that nobody reads slows no actor, and is told how many lines it has lost:", function()
  after_each(gateway.finish)

  local CALLS = 6000

  local function start_piped(...)
    local path = folders.new() .. "/pipe"
    assert(os.execute("mkfifo " .. path))
    local process = gateway.phub({ ... }, { within = { "sh", "-c", 'exec "$@" >' .. path, "sh" } })
    return assert(io.open(path)), process
  end

  local function check(node, pipe)
    for _ = 1, CALLS // 200 do assert.equal(200, (node:post("/flood", "200"))) end
    local shown, lost = 0, 0
    while shown + lost < CALLS do
      local line = assert(pipe:read "l")
      shown = shown + (line:find "account:flooded  get" and 1 or 0)
      lost = lost + (line:match "^%-%- lines of .* lost.*: (%d+)$" or 0)
    end
    assert.same({ CALLS, true }, { shown + lost, lost > 0 })
  end

  it("that of phub tail", function()
    local node = gateway.serve(APP, { args = { "--heartbeat-timeout", "60000" } })
    local pipe <close>, process = start_piped("tail", "--at", node.name)
    process:expect_error("waiting for methods", MS)
    check(node, pipe)
  end)

  it("that of phub serve --dev", function()
    local port = free_ports(1)[1]
    local pipe <close> =
      start_piped("serve", APP, "--dev", "--http", port, "--storage", folders.new(), "--name", gateway.name())
    assert.matches("^Serving", pipe:read "l")
    check(gateway.at(port), pipe)
  end)
end)

describe("phub serve", function()
  after_each(gateway.finish)

  it("with --dev prints each method", function()
    local node = gateway.serve(APP, { args = { "--dev" } })
    node:post("/account/a/add", { amount = 1 }, { ["Phub-User"] = "ann" })
    node.process:expect(pattern("account:a", "add", "user ann", "ok"), MS)
  end)

  it("counts methods, suspended actors and tasks in its metrics", function()
    local node = gateway.serve(APP)
    run(node, "call", "shop:s", "bill", "a", "1")
    for _, method in ipairs { "refuse", "fail", "get", "idle", "hang" } do run(node, "call", "account:a", method) end
    for _, line in ipairs {
      'phub_actor_tasks{type="account"} 1', 'phub_actor_suspended{type="account"} 1',
      'phub_actor_suspended{type="shop"} 0', 'phub_actor_methods_total{type="account",method="add",outcome="ok"} 1',
      'phub_actor_methods_total{type="account",method="get",outcome="ok"} 1',
      'phub_actor_methods_total{type="account",method="refuse",outcome="refused"} 1',
      'phub_actor_methods_total{type="account",method="fail",outcome="failed"} 1',
      'phub_actor_method_duration_seconds_bucket{type="shop",method="bill",le="+Inf"} 1',
    } do
      eventually(function() return node:metrics():find("\n" .. line .. "\n", 1, true), line end, MS)
    end
    assert.matches('method="hang",outcome="suspended"} [1-9]', node:metrics())
    assert.not_matches('type="_', node:metrics())
  end)
end)
