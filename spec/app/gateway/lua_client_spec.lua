-- extra: needs LuaJIT
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local PLAIN = { LD_PRELOAD = false, LUA_PATH = false, LUA_CPATH = false }

local function start(program, ...) return gateway.own(os_process.start(program, { args = { ... }, env = PLAIN })) end

local function succeeds(process) assert.same({ code = 0 }, process:wait(gateway.MS), process.out .. process.errors) end

describe("the Lua client", function()
  after_each(gateway.finish)

  for _, pair in ipairs { { "luajit", "cjson" }, { "lua5.1", "dkjson" }, { "lua5.4", "dkjson" } } do
    it(("passes its scripted tests with %s and %s"):format(pair[1], pair[2]), function()
      succeeds(start(pair[1], "spec/app/gateway/lua_client_scripts.lua", pair[2]))
    end)
  end

  it("installs as a rock without a compiler, and has phub's version", function()
    local tree = folders.new()
    succeeds(start("luarocks", "--lua-version", "5.4", "--tree", tree, "make", "CC=false", "LD=false",
      "rockspec/client/phub-client-" .. require "phub"._VERSION:match "%S+$" .. "-1.rockspec"))
    local installed = dofile(tree .. "/share/lua/5.4/phub_client.lua")
    assert.equal(require "phub"._VERSION, (installed._VERSION:gsub("_client", "")))
  end)

  it("runs the manual's program for LÖVE, whose keys differ although math.random repeats", function()
    local folder = folders.new()
    folders.write(folder .. "/bank.lua", folders.read "doc/guide/clients.md":match "```lua\n(.-)```")
    local node = gateway.serve(folder .. "/bank.lua")
    node:post("/wallet/ann/deposit", { amount = 5 })
    local program = folders.read "doc/api/lua_client.md":match "```lua\n(.-)```"
    folders.write(folder .. "/main.lua", [[
      package.path = "lua/?.lua;examples/clients/?.lua;" .. package.path
      local socket, shown = require "socket"
      love = { timer = { getTime = socket.gettime }, graphics = { print = function(text) shown = text end } }
    ]] .. program:gsub("localhost:8080", "127.0.0.1:" .. node.port) .. [[
      love.keypressed()
      repeat love.update() love.draw() socket.sleep(0.005) until shown == ...
    ]])
    for _, text in ipairs { "Coins: 4", "Coins: 3" } do succeeds(start("luajit", folder .. "/main.lua", text)) end
  end)

  it("watches a reader of a real node, which gets its arguments unchanged", function()
    local node = gateway.serve "spec/app/support/notes.lua"
    local path = folders.new() .. "/main.lua"
    folders.write(path, [[
      package.path = "lua/?.lua;examples/clients/?.lua;" .. package.path
      local options = { url = ..., json = require "cjson", open = require "luasocket_open" }
      local client = require "phub_client".connect(options)
      local notes, shown = client:actor("notes", "a/b é"), {}
      local function watch(reader, args)
        notes:watch { read = reader, args = args, on_view = function(view) shown[reader] = view end, on_error = error }
      end
      local function await(condition) repeat client:update() require "socket".sleep(0.005) until condition() end
      watch("page", { last = 1 })
      watch("echo", { value = "12", text = '"é" &+%' })
      await(function() return shown.page and shown.echo end)
      assert(shown.echo.value == "12" and shown.echo.text == '"é" &+%')
      notes:call("add", { value = "new" })
      await(function() return shown.page[1] == "new" end)
    ]])
    succeeds(start("luajit", path, "ws://127.0.0.1:" .. node.port))
  end)

  it("keeps its calls in order and applies each once, through a kill of its gateway", function()
    local nodes = gateway.cluster "spec/app/support/sequence.lua"
    local urls = {}
    for i, node in ipairs(nodes) do urls[i] = "ws://127.0.0.1:" .. node.port end
    local token = gateway.jwt { sub = "ann", exp = os.time() + 3600 }
    local client = start("luajit", "spec/app/gateway/lua_client_run.lua", "defold", token, table.unpack(urls))
    client:expect("running", gateway.MS)
    gateway.watching(nodes).process:kill()
    client:close_stdin()
    succeeds(client)
  end)
end)
