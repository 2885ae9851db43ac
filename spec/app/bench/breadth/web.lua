-- The gateway's functions and requests, presence, phub.http and phub.crypto.
local phub = require "phub"
local timing = require "spec.bench.breadth.timing"

local once, often, baseline, list_of = timing.once, timing.often, timing.baseline, timing.list_of

local function encodings(n)
  local crypto, mime = require "phub.crypto", require "mime"
  local bytes = crypto.random(n * 1024)
  often("digest", n, function() crypto.digest("sha256", bytes) end)
  baseline("digest", "luaossl", n, function() require "openssl.digest".new "sha256":final(bytes) end)
  often("hmac", n, function() crypto.hmac("sha256", "key", bytes) end)
  often("equal", n, function() crypto.equal(bytes, bytes) end)
  often("random", n, function() crypto.random(#bytes) end)
  for _, name in ipairs { "hex", "base64", "base64url" } do
    local text = crypto[name](bytes)
    often(name, n, function() crypto[name](bytes) end)
    often("from_" .. name, n, function() assert(crypto["from_" .. name](text)) end)
  end
  local text = crypto.base64(bytes)
  baseline("base64", "LuaSocket", n, function() mime.b64(bytes) end)
  baseline("from_base64", "LuaSocket", n, function() mime.unb64(text) end)
  local hash
  once("hash_password, a call", 1, function() hash = crypto.hash_password "correct horse" end)
  once("verify_password, a call", 1, function() assert(crypto.verify_password("correct horse", hash)) end)
end

local function inputs(n)
  local gateway, secret = require "phub.gateway", ("s"):rep(32)
  for _, form in ipairs {
    { "English", "lorem+ipsum+dolor+sit+amet%2C+ut" }, { "Russian", "%D0%BF%D1%80%D0%B8%D0%B2%D0%B5+x" },
  } do
    local text = "text=" .. form[2]:rep(n * 32)
    often("form in " .. form[1], n, function() assert(gateway.form(text)) end)
  end
  local upload = {
    headers = { ["content-type"] = "multipart/form-data; boundary=bound" },
    body = '--bound\r\nContent-Disposition: form-data; name="photo"; filename="a.jpg"\r\n\r\n' ..
      require "phub.crypto".random(n * 1024) .. "\r\n--bound--",
  }
  often("uploads", n, function() assert(gateway.uploads(upload)) end)
  local claims = { sub = "ann", exp = os.time() + 3600, groups = list_of(n, function(i) return "group" .. i end) }
  local token = assert(gateway.token(claims, secret))
  often("token, a group", n, function() gateway.token(claims, secret) end)
  often("verify, a group", n, function() assert(gateway.verify(token, secret)) end)
end

local ROUTES = [[
local actor, gateway = require "phub.actor", require "phub.gateway"
local Cart = actor("cart", { public = { add = "items: { sku: string, count: integer }[]", add_any = "items: any" } })
function Cart:add(items) return #items end
Cart.add_any = Cart.add
for i = 1, %d do gateway.route("GET /pages/p" .. i .. "/{id}", function() return { body = "ok" } end) end
gateway.route("POST /form", function(request) return { body = gateway.form(request).field1 } end)]]

local function routes(n)
  local path = timing.write("app.lua", ROUTES:format(n))
  local cluster <close> = require "phub.testing".cluster { nodes = 1, actors = path }
  local function request(fields)
    local response = cluster[1]:request(fields)
    assert(response.status == 200, response.body)
  end
  often("the last route, a request", 1, function() request { path = ("/pages/p%d/7"):format(n) } end)
  local form, items = {}, list_of(n * 10, function(i) return { sku = "sku" .. i, count = i } end)
  for i = 1, n do form["field" .. i] = "some text & more" end
  often("a field of a form", n, function() request { path = "/form", form = form } end)
  local function add(method) request { path = "/cart/a/" .. method, json = { items = items }, backend = true } end
  often("an item of a typed argument, of ten times as many", #items, function() add "add" end)
  baseline("an item of a typed argument, of ten times as many", "as any", #items, function() add "add_any" end)
end

local ROOM = [[
local actor = require "phub.actor"
local Room = actor("room", { state = { topic = 0, guests = 0 }, presence = { grace = 100 },
  view = function(self) return { topic = self.topic, guests = self.guests } end,
  allow = function() return true end, public = { rename = "", type = "" } })
function Room:joined() self.guests = self.guests + 1 end
function Room:left() self.guests = self.guests - 1 end
function Room:rename() self.topic = self.topic + 1 end
function Room:type() actor.emit("typing", "ann") end]]

local function presence(n)
  local cluster <close> = require "phub.testing".cluster { nodes = 2, actors = timing.write("app.lua", ROOM) }
  local watches = {}
  local function time(what, items, fn)
    once(what, items, function()
      fn()
      cluster:sleep(1500)
    end)
    for _, watch in ipairs(watches) do watch:take() end
  end
  local function watch(i) return cluster[i % 2 + 1]:watch { actor = "room/lobby", user = "user" .. i } end
  local function call(method)
    for _ = 1, 10 do
      assert(cluster[1]:request { method = "POST", path = "/room/lobby/" .. method, backend = true }.status == 200)
      cluster:sleep(100)
    end
  end
  time("a watcher, the first", 1, function() watches[1] = watch(1) end)
  time("a watcher, as all come at once", n, function()
    for i = 2, n do watches[i] = watch(i) end
  end)
  time("a view, for a watcher", 10 * n, function() call "rename" end)
  time("an event, for a watcher", 10 * n, function() call "type" end)
  time("one more comes and goes, for a watcher", 5 * n, function()
    for _ = 1, 5 do
      local guest <close> = watch(0)
      cluster:sleep(500)
      assert(guest.is_open)
    end
  end)
  time("a watcher, as all go at once", n, function()
    while #watches > 0 do table.remove(watches):close() end
  end)
end

local function requests(n)
  local http, socket = require "phub.http", require "phub.socket"
  local bodies = { small = "ok", large = ("x"):rep(n * 1024), lines = ('data: {"text":"word"}\n'):rep(n * 10) }
  local server = assert(socket.serve("127.0.0.1", 0, function(client)
    client:setoption("tcp-nodelay", true)
    for line in function() return client:receive() end do
      repeat until (client:receive() or "") == ""
      local body = bodies[line:match "/(%a+)"]
      client:send(("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s"):format(#body, body))
    end
  end))
  local url = ("http://127.0.0.1:%d/"):format((select(2, server:getsockname())))
  local function get(path, on_line)
    return assert(http.request { url = url .. path, proxy = false, on_line = on_line })
  end
  often("a request, with the server's work", 1, function() get "small" end)
  once("requests at once", n, function()
    assert(phub.future.all(list_of(n, function() return phub.future.async(get, "small") end)))
  end)
  often("a request after these", 1, function() get "small" end)
  often("a KB of a body", n, function() get "large" end)
  often("a line of a stream, of ten times as many", n * 10, function() get("lines", function() end) end)
end

return {
  { name = "crypto", counts = "KB", size = 50, run = encodings },
  { name = "inputs", counts = "KB or groups", size = 20, run = inputs },
  { name = "routes", counts = "routes or fields", size = 30, run = routes, is_plain = true },
  { name = "presence", counts = "watchers of an actor", size = 30, run = presence, is_plain = true },
  { name = "http", counts = "requests or KB", size = 30, run = requests },
}
