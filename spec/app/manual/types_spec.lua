-- slow: runs tsc and lua-language-server
-- timeout: 600
-- `phub types`, judged by the real checkers: they must report the lines that are marked as wrong, and no others.
local checkers = require "spec.app.support.checkers"
local folders = require "spec.support.folders"
local json = require "phub.json"
local os_process = require "spec.support.os_process"
local uv = require "luv"

local APP = "spec/app/support/typed.lua"
local ENVIRONMENT = { PHUB_GATEWAY_SECRET = ("s"):rep(32) }
local EXAMPLES = { "agent", "auction", "deploy", "game", "shop" }

local TYPESCRIPT = [[
import { connect } from "/_client.js";
import type { Actors, Lists } from "/_client.js";
import * as untyped from "./client.js";
const client = connect(), cart = client.cart("a");
const total: number = await cart.add({ items: [{ sku: "a", count: 1n, tags: ["x"] }], note: null }, { key: "k" });
await cart.clear();
const friend: string = await cart.share({ with: 7, others: ["a"] });
await cart.peek({ grid: [ [1] ], scores: { a: 1.5 } }, { read: true });
await client["odd-one"](1).new({ end: 1 });
await client.list("cart", "large", { from: 1, after: null });
await client.actor("any", "a").thing({ a: 1 });
cart.watch((view) => view?.total.toFixed());
await untyped.connect().any("a").thing({ a: 1 });
await untyped.connect().list(String(1), String(2));
await untyped.connect<{ a: { b(args: { n: number }): true } }>().a("a").b({ n: 1 });
await untyped.connect<Actors>().list("any", "thing", { a: 1 }, { timeout: 1 });
const typeOf = <T>(from: untyped.Client<T>, name: keyof T) => from[name];
const methodOf = <T>(from: untyped.Actor<T>, name: Exclude<keyof T, "call" | "view" | "watch">) => from[name];
untyped.connect<Actors, Lists>().cart("a").cleer(); // wrong
const snapshot = cart.read.live({ value: 1 }).getSnapshot();
if (snapshot.status === "ready") snapshot.value.toFixed();
cart.view.live().subscribe(({ value, error }) => value?.total ?? error?.code)();
(await cart.read.live().refresh()).value?.toFixed();
untyped.connect().any("a").thing.live({ a: 1 });
untyped.connect().any("a").view.live();
untyped.connect<Actors>().cart("a").read.live();
if (snapshot.status !== "ready") snapshot.value?.toFixed();
if (snapshot.status === "error") snapshot.value.toFixed(); // wrong
snapshot.value.toFixed(); // wrong
cart.clear.live(); // wrong
cart.peek.live({ grid: 1 }); // wrong
cart.view.live().getSnapshot().value?.sum; // wrong
client.kart("a"); // wrong
cart.ad({ items: [] }); // wrong
cart.grow({ by: 1 }); // wrong
cart.share({ with: true }); // wrong
cart.add(); // wrong
cart.add({ items: [{ sku: 1, count: 1 }] }); // wrong
cart.add({ items: [{ sku: "a" }] }); // wrong
cart.add({ items: [], nose: "" }); // wrong
cart.clear({ all: true }); // wrong
const text: string = await cart.add({ items: [] }); // wrong
(await cart.first()).sku; // wrong
cart.watch((view) => view?.sum); // wrong
client.list("cart", "larg", { from: 1 }); // wrong
client.list("cart", "large"); // wrong
]]

local LUA = [[
local actor = require "phub.actor"
local Cart = actor "cart"
local total, err = Cart("a", { key = "k" }):add { { sku = "a", count = 1 } }
if not total then print(err.reason) end
actor "odd-one"(1):new(1, { package = "x" })
actor "odd-one"(1):private(1, 2)
actor(tostring(total))("a"):anything()
actor(tostring(total))("a"):grow(1)
actor("newer", {})("a"):anything()
actor.map("refill", { 1 }, { limit = 2 })
print(Cart.count {}, assert(Cart.find {})[1].name)
actor.task("async", "a", { "b" })
Cart("a"):share("b", { "c" })
actor.every(1000, "grow", 1)
actor.after(1000, "on_" .. total)
function Cart:added() self.sum = math.abs(self.sum or 0) + #self.text:upper() end
function Cart:dispatch(name) return self[name](self), self["on_" .. name](self, 1) end
function Cart:misspelt() self:cleer() end -- wrong
actor.after(1000, "gro") -- wrong
actor.at(1000, "gro") -- wrong
actor.every(1000, "gro") -- wrong
actor.task("refill", "a") -- wrong
actor.task("async", 1) -- wrong
actor.task("async", "a", { 1 }) -- wrong
Cart("a"):ad {} -- wrong
Cart("a"):new(1) -- wrong
Cart("a"):add "x" -- wrong
Cart("a"):share(true) -- wrong
Cart("a"):add() -- wrong
Cart("a"):clear(1) -- wrong
Cart("a"):add { { sku = 1, count = 1 } } -- wrong
Cart("a"):add { { sku = "a" } } -- wrong
Cart("a"):grow "x" -- wrong
require "phub".actor "cart" "a":gro(1) -- wrong
print(assert(Cart("a"):first()).name) -- wrong
actor.map("refil", {}) -- wrong
actor.task("refil", 1) -- wrong
Cart.tasks.refill(Cart "a", "x") -- wrong
function Cart.tasks.refill(cart) cart:gro(1) end -- wrong
function Cart:more() self:grow "x" end -- wrong
]]

local function phub_types(...)
  local process = os_process.script("lua/bin/phub", { args = { "types", ... }, env = ENVIRONMENT })
  return process:wait(60000).code, process.out, process.errors
end

local function generate(...)
  local code, text, problem = phub_types(...)
  assert(code == 0, problem)
  return text
end

local function assert_only_marked(problems, file, source)
  local is_marked, missed, number = {}, {}, 0
  for line in source:gmatch "(.-)\n" do
    number = number + 1
    is_marked[file .. ":" .. number] = line:find " wrong$"
    missed[file .. ":" .. number] = line:match ".* wrong$"
  end
  local unexpected = {}
  for _, problem in ipairs(problems) do
    local place = problem:match "^.-:%d+"
    missed[place] = nil
    if not is_marked[place] then table.insert(unexpected, problem) end
  end
  assert.equal("", table.concat(unexpected, "\n"))
  assert.same({}, missed)
end

-- The programs of the guide, README and examples, by path. A block that requires nothing continues an earlier one.
local function read_programs()
  local programs = {}
  for _, page in ipairs(folders.names "doc/guide") do
    local path
    for position, block in folders.read("doc/guide/" .. page):gmatch "()```lua\n(.-)```" do
      if block:find "require" then path = ("%s%d/main.lua"):format(page:match "[%w_]+", position) end
      if path and not block:find "^[^\n]*replaced" then programs[path] = (programs[path] or "") .. block end
    end
  end
  for position, block in folders.read "README.md":gmatch "()```lua\n(.-)```" do
    programs[("readme%d/main.lua"):format(position)] = block
  end
  for _, example in ipairs(EXAMPLES) do
    for _, name in ipairs(folders.names("examples/" .. example)) do
      local path = example .. "/" .. name
      if name:find "%.lua$" then programs[path] = folders.read("examples/" .. path) end
    end
  end
  return programs
end

-- All programs share one run of LuaLS, so the names of their actor types get the folder as a prefix.
local function new_workspace()
  local folder, paths = folders.new(), {}
  folders.write(folder .. "/.luarc.json", json.encode {
    ["runtime.version"] = "Lua 5.4",
    ["runtime.pathStrict"] = true,
    ["workspace.library"] = { uv.cwd() .. "/lua", "${3rd}/busted/library", "${3rd}/luassert/library" },
  })
  for path, source in pairs(read_programs()) do
    local prefix = path:match "^[^/]+"
    uv.fs_mkdir(folder .. "/" .. prefix, tonumber("700", 8))
    folders.write(folder .. "/" .. path, (source:gsub('%f[%w]actor[( ]"', "%0" .. prefix .. "_")))
    if source:find 'actor%("[%w_]+", {' then table.insert(paths, folder .. "/" .. path) end
  end
  return folder, paths
end

describe("phub types", function()
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  it("lets tsc tell right calls from wrong ones", function()
    local folder = folders.new()
    folders.write(folder .. "/app.d.ts", generate(APP))
    folders.write(folder .. "/client.d.ts", folders.read "lua/phub/app/gateway/client/client.d.ts")
    folders.write(folder .. "/use.ts", TYPESCRIPT)
    folders.write(folder .. "/tsconfig.json", json.encode { compilerOptions = {
      target = "es2022", module = "es2022", types = {}, paths = { ["/_client.js"] = { "./app.d.ts" } },
    } })
    assert_only_marked(checkers.tsc(folder), "use.ts", TYPESCRIPT)
  end)

  it("writes a package whose types tsc finds, and replaces only its own files", function()
    local folder = folders.new()
    local use = 'import { connect } from "phub-client";\nconnect().cart(1).read.live();\nconnect().kart(1); // wrong\n'
    for _ = 1, 2 do assert.equal("", generate("--package", folder .. "/node_modules/phub-client/", APP)) end
    folders.write(folder .. "/use.ts", use)
    folders.write(folder .. "/tsconfig.json", json.encode { compilerOptions = { module = "node16", types = {} } })
    folders.write(folder .. "/package.json", '{"type":"module"}')
    local code, _, problem = phub_types("--package", folder, APP)
    assert.same({ 1, '{"type":"module"}' }, { code, folders.read(folder .. "/package.json") })
    assert.matches("package.json was not generated by phub types", problem)
    assert.equal(1, (phub_types("--package", folder .. "/use.ts", APP)))
    assert.equal(2, (phub_types("--package", folder, "--lua", APP)))
    assert_only_marked(checkers.tsc(folder), "use.ts", use)
  end)

  it("lets LuaLS find wrong calls, and nothing in the guide and the examples", function()
    local folder, paths = new_workspace()
    assert.is_true(#paths > 15)
    for i, path in ipairs(paths) do
      local setup = folders.read(path):match "^.*\nlocal function app%(%).-\nend\n" -- of a simulated cluster
      local program = setup and folders.new() .. "/main.lua" or path
      if setup then folders.write(program, setup .. "app()") end
      folders.write(("%s/types%d.lua"):format(folder, i), generate("--lua", program))
    end
    folders.write(folder .. "/types.lua", generate("--lua", APP))
    folders.write(folder .. "/app.lua", folders.read(APP))
    folders.write(folder .. "/use.lua", LUA)
    assert_only_marked(checkers.luals(folder), "use.lua", LUA)
  end)

  it("lets LuaLS find wrong calls, and nothing else in the application of phub new", function()
    local folder = folders.new()
    assert.same({ code = 0 }, os_process.script("lua/bin/phub", { args = { "new", folder } }):wait())
    checkers.assert_finds_only(checkers.luals, folder, { "app.lua", "app_spec.lua" },
      { 'Board("a"):psot "x"', 'Board("a"):post(1)' })
  end)

  it("is not needed for the guide and the examples to pass LuaLS", function()
    assert.equal("", table.concat(checkers.luals((new_workspace())), "\n"))
  end)

  it("stops a program at actor.start, and keeps its output out of the types", function()
    local path = folders.new() .. "/app.lua"
    folders.write(path, [[
      local actor = require "phub.actor"
      print "loading"
      assert(os.execute() and os.execute "echo a; echo b")
      io.popen("cat", "w"):write(io.popen "echo c":read "a"):close()
      actor(..., { view = print })
      actor.start { storage = arg[0] .. ".data" }
      error "has started"]])
    local code, text, output = phub_types(path, "named")
    assert.same({ 0, "loading\na\nb\nc\n" }, { code, output })
    assert.matches("^// Generated.*\n  named: {\n    view: any;", text)
    assert.is_nil(uv.fs_stat(path .. ".data"))
  end)

  it("prints only the cause for a program that it cannot describe", function()
    local path = folders.new() .. "/app.lua"
    assert.equal(2, (phub_types(path)))
    for source, cause in pairs {
      ["local ="] = "app.lua:1:",
      ["os.exit(0)"] = "calls os.exit",
      ['require "absent"'] = "not found:\nphub: no field",
      ["return"] = "declares no actor type",
      ['require "phub.actor"("a", { public = { b = "" } })'] = "has no method",
    } do
      folders.write(path, source)
      local code, text, problem = phub_types(path)
      assert.same({ 1, "" }, { code, text })
      assert.matches(cause, problem, 1, true)
    end
  end)
end)
