-- The examples that doc_spec.lua only loads, because they declare something, and the transcripts on the same pages.
-- timeout: 400
local dkjson = require "dkjson"
local actor = require "phub.actor"
local crypto = require "phub.crypto"
local testing = require "phub.testing"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local new_collector = require "spec.app.support.collector"
local servers = require "spec.support.servers"
local websocket = require "spec.app.support.websocket"

local MS, HOUR = gateway.MS, 3600 * 1000

-- The first block of that language in which `wanted` occurs.
local function block(page, language, wanted)
  for text in folders.read(page):gmatch("```" .. language .. "\n(.-)```") do
    if text:find(wanted, 1, true) then return text end
  end
  error(("%s has no block with %s"):format(page, wanted))
end

local function save(code)
  local path = folders.new() .. "/app.lua"
  folders.write(path, code)
  return path
end

local function fields(cluster, type)
  return cluster[1]:run(function() return assert(actor(type).find {})[1].fields end)
end

describe("on a simulated node,", function()
  after_each(folders.remove)

  it("the guide's webhook pays once, and only with the bank's signature", function()
    local file = save('local os = { getenv = function() return "shared" end }\n' ..
      block("doc/guide/clients.md", "lua", "/hooks/bank"))
    local cluster <close> = testing.cluster { nodes = 1, actors = file }
    local function deliver(id, secret)
      local body = dkjson.encode { id = id, customer = "ann", amount = 10 }
      local headers = { ["X-Signature"] = crypto.hex(crypto.hmac("sha256", secret, body)) }
      return cluster[1]:request { path = "/hooks/bank", body = body, headers = headers }.status
    end
    assert.same({ 200, 200, 400 }, { deliver("a", "shared"), deliver("a", "shared"), deliver("b", "forged") })
    assert.same({ balance = 10 }, fields(cluster, "account"))
  end)

  it("the login gives a token only for the right password", function()
    local file = save(block("doc/api/logins.md", "lua", "POST /login") ..
      "function User:set(hash) self.hash = hash end")
    local cluster <close> = testing.cluster { nodes = 1, actors = file }
    cluster[1]:run(function() assert(actor "user" "ann":set(crypto.hash_password "right")) end)
    local function login(name, password)
      return cluster[1]:request { path = "/login", form = { name = name, password = password } }
    end
    assert.same({ 401, 401, 400 }, { login("ann", "wrong").status, login("bob", "right").status, login("", "").status })
    local token = login("ann", "right").json.token
    assert.equal("ann", cluster[1]:run(function() return require "phub.gateway".verify(token).sub end))
  end)

  it("the schedule bills at two o'clock in Berlin", function()
    local midnight = 1767225600000 -- 2026-01-01 in UTC, which is one o'clock in Berlin
    local cluster <close> = testing.cluster {
      nodes = 1, actors = save(block("doc/api/schedules.md", "lua", "cron")), time = midnight + HOUR - 300000,
    }
    cluster:sleep(60000)
    assert.same({ runs = 0 }, fields(cluster, "billing"))
    cluster:sleep(300000)
    assert.same({ runs = 1 }, fields(cluster, "billing"))
  end)

  it("the streamed request collects the pieces of the answer", function()
    local lines = { 'data: {"text": "for"}', "", 'data: {"text": "ty"}', "", "data: [DONE]" }
    local cluster <close> = testing.cluster {
      nodes = 1, actors = save(block("doc/api/http.md", "lua", "on_line")), rehearse = true,
      http = function() return { lines = lines } end,
    }
    cluster[1]:run(function() assert(actor "chat" "a":ask "how many?") end)
    assert.same({ answer = "forty" }, fields(cluster, "chat"))
  end)

  it("a watcher gets an event and a gap in the forms that events.md shows", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = save [[
      local actor = require "phub.actor"
      local Room = actor("room", { state = { is_open = true }, view = function() return true end })
      function Room:open() end
      function Room:type() actor.emit("typing", "ann") end
      function Room:flood() for _ = 1, 10 do actor.emit("noise", ("x"):rep(60000)) end end
    ]] }
    local function call(method)
      cluster[1]:run(function()
        local room = actor "room" "lobby"
        assert(room[method](room))
      end)
      cluster:sleep(2000)
    end
    call "open"
    local watch <close> = cluster[1]:watch { actor = "room/lobby", backend = true }
    cluster:sleep(2000)
    local shown = block("doc/api/events.md", "text", "missed"):gmatch "[^\n]+"
    for _, method in ipairs { "type", "flood" } do
      call(method)
      assert.same(dkjson.decode(shown()), table.remove(watch:take()))
    end
  end)
end)

describe("a real node", function()
  local postgres
  after_each(function()
    if postgres then postgres:stop() end
    postgres = nil
    gateway.finish()
  end)

  local WALLETS = [[
    local actor = require "phub.actor"
    local Wallet = actor("wallet", {
      state = { balance = 0 }, history = 10, public = { pay = "to: string, amount: integer" },
      allow = function() return true end,
    })
    function Wallet:deposit(amount) self.balance = self.balance + amount end
    function Wallet:charge(amount) self.balance = self.balance - amount end
    function Wallet:charge_later(amount) actor.after(0, "charge", amount) end
    function Wallet:pay(to, amount)
      if amount > self.balance then return nil, "no_funds" end
      self.balance = self.balance - amount
      assert(Wallet(to):deposit(amount))
      return self.balance
    end
  ]]

  local function serve(code, options)
    options = options or {}
    options.secret = gateway.SECRET
    return gateway.serve(save(code), options):await_ready()
  end

  local function start(node, command)
    local args = {}
    for word in command:match "^phub (.*)":gmatch "%S+" do args[#args + 1] = word end
    return gateway.phub(args, { env = { PHUB_NODE = node and node.name or false } })
  end

  local function run(node, command)
    local process = start(node, command)
    assert.same({ code = 0 }, process:wait(MS), process.errors)
    return process.out
  end

  local function without_times(text)
    return (text:gsub("%d+%-%d+%-%d+T[%d:.]+Z", "TIME"):gsub("%d+%.%d+ ms", "DURATION"))
  end

  it("prints what observing.md shows for tail and history", function()
    local node = serve(WALLETS)
    run(node, "phub call wallet:ann deposit 100")
    local command, shown = block("doc/api/observing.md", "text", "phub tail"):match "^%$ (.-)\n(.*)"
    local tail = start(node, command)
    tail:expect_error("waiting for methods", MS)
    for _, amount in ipairs { 30, 500 } do
      node:post("/wallet/ann/pay", { to = "bob", amount = amount }, gateway.as "ann")
    end
    for line in shown:gmatch "[^\n]+" do assert.equal(without_times(line), without_times(tail:line(MS))) end

    run(node, "phub call wallet:bob charge_later 5")
    command, shown = block("doc/api/observing.md", "text", "phub history"):match "^%$ (.-)\n(.*)"
    eventually(function()
      local printed = run(node, command)
      return without_times(printed) == without_times(shown), printed
    end, MS)
  end)

  it("is backed up and restored by the commands of backup.md", function()
    local page = folders.read "doc/operations/backup.md"
    local file, folder = folders.new() .. "/monday.phub", folders.new() .. "/new"
    local old, new = serve(WALLETS), serve(WALLETS)
    run(old, "phub call wallet:ann deposit 100")
    postgres = servers.postgres()
    local url = postgres:create "auction"
    local function at_home(text)
      return (text:gsub("%S+", {
        ["monday.phub"] = file, ["new@10.0.1.1"] = new.name, ["/var/lib/auction"] = folder,
        ["postgresql://app@db.internal/auction"] = url, ["all.phub"] = "spec/app/samples/backup-3/coins.phub",
        ["actors=/data/actors"] = "actors=" .. folder .. "-actors", ["grid=/data/grid"] = "grid=" .. folder .. "-grid",
      }))
    end
    local function form(text)
      return (without_times(text):gsub("%S*monday", "monday"):gsub("%d+ child.*", "N children"))
    end

    local transcripts = 0
    for command, shown in page:gmatch "    %$ ([^\n]+)\n    ([^\n]+)" do
      assert.equal(form(shown), form(run(old, at_home(command))))
      transcripts = transcripts + 1
    end
    assert.is_true(transcripts > 0)
    for command in page:gmatch "\n    (phub [^\n]+)" do run(nil, at_home(command)) end
    for _, node in ipairs { new, serve(WALLETS, { storage = folder }), serve(WALLETS, { storage = url }) } do
      assert.equal(70, (select(2, node:post("/wallet/ann/pay", { to = "bob", amount = 30 }))))
    end
  end)

  it("answers the messages of websocket.md", function()
    local node = serve [[
      local Match = require "phub.actor"("match", {
        state = { turn = "white" }, public = { move = "to: string" }, allow = function() return true end,
        view = function(self) return { turn = self.turn } end,
      })
      function Match:open() self.is_open = true end
      function Match:move() end
    ]]
    run(node, "phub call match:7 open")
    local client <close> = assert(websocket.connect(node))
    for arrow, text in block("doc/api/websocket.md", "text", "token"):gmatch "(%S+) ([^\n]+)" do
      local shown = assert(dkjson.decode(text))
      if arrow == "->" then
        client:send(shown.token and { token = websocket.token "ann" } or text)
      else
        local received = client:next()
        for _, varying in ipairs { "expires_in", "nonce" } do
          shown[varying], received[varying] = type(shown[varying]), type(received[varying])
        end
        assert.same(shown, received)
      end
    end
  end)

  it("exports the trace that tracing.md shows", function()
    local receiver = serve [[
      local gateway, bodies = require "phub.gateway", {}
      gateway.route("POST /v1/traces", function(request)
        table.insert(bodies, request.body)
        return { status = 200 }
      end)
      gateway.route("GET /bodies", function() return { json = bodies } end)
      gateway.route("POST /mail", function() return { status = 200 } end)
    ]]
    local node = serve([[
      local actor, http = require "phub.actor", require "phub.http"
      local Stock, Mail, Order = actor("stock", {}), actor("mail", {}), actor("order", { public = { place = "" } })
      function Stock:take() self.is_taken = true end
      function Mail:send() self.task = actor.task "deliver" end
      function Mail.tasks.deliver() http.request { url = os.getenv "MAIL_URL", body = "hello" } end
      function Order:place()
        Stock("lamp"):take()
        Mail("ann", { cast = true }):send()
      end
    ]], { within = { "env", "OTEL_EXPORTER_OTLP_ENDPOINT=" .. receiver.url, "OTEL_BSP_SCHEDULE_DELAY=10",
      "MAIL_URL=" .. receiver.url .. "/mail" } })

    local shown, ancestors = {}, {}
    for indent, line in block("doc/api/tracing.md", "text", "order.place"):gmatch "( *)([^\n]+)" do
      local depth = #indent // 2 + 1
      ancestors[depth] = line:gsub("  .*", "")
      shown[#shown + 1] = table.concat(ancestors, " > ", 1, depth)
    end
    table.sort(shown)

    local trace, parent = ("ab"):rep(16), ("cd"):rep(8)
    assert.equal(200, (node:post("/order/1/place", "{}", { traceparent = ("00-%s-%s-01"):format(trace, parent) })))
    eventually(function()
      local collector = new_collector()
      for _, body in ipairs((select(2, receiver:get "/bodies"))) do collector:receive(dkjson.decode(body)) end
      assert.same(shown, collector:paths(trace, parent))
      return true
    end, MS)
  end)
end)
