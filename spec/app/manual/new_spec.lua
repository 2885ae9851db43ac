-- skip: address (runs mostly other programs)
-- `phub new`, and the application that it writes. .ci/deb runs the deploy in that application's README.
local uv = require "luv"
local checkers = require "spec.app.support.checkers"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local MS = 180000

local dir

local function phub(code, ...)
  local process = gateway.phub({ ... }, { cwd = dir })
  assert.same({ code = code }, process:wait(MS), process.errors)
  return process.out .. process.errors
end

before_each(function() dir = folders.new() end)
after_each(gateway.finish)

describe("phub new", function()
  it("creates the directory, whatever its name", function()
    local name = "-it's $HOME/bücher 100%"
    phub(0, "new", "--", name .. "/")
    assert.same({ "app.js", "index.html" }, folders.names(("%s/%s/public"):format(dir, name)))
    assert.matches("DIR is empty", phub(2, "new", ""))
  end)

  it("needs no other program, and leaves the permissions to the umask", function()
    local line = "umask 027; cd %s; PATH=/nowhere %s %s/lua/bin/phub new a/b >&2 && stat -c %%a a a/b a/b/app.lua"
    local _, out, errors = os_process.sh(line:format(dir, uv.exepath(), uv.cwd()), MS)
    assert.equal("750\n750\n640\n", out, errors)
  end)

  it("writes nothing if one of its files exists, even as a dangling link", function()
    folders.write(dir .. "/tsconfig.json", "mine")
    assert(uv.fs_symlink("nowhere", dir .. "/app.lua"))
    assert.matches("exist already: ./app.lua, ./tsconfig.json\n", phub(1, "new", "."), 1, true)
    assert.same({ "app.lua", "tsconfig.json" }, folders.names(dir))
    assert.equal("mine", folders.read(dir .. "/tsconfig.json"))
  end)

  it("removes its files if it cannot write all", function()
    folders.write(dir .. "/public", "mine")
    local message = "no file was written: ./public/index.html: ./public is not an accessible directory"
    assert.matches(message, phub(1, "new", "."), 1, true)
    assert.same({ "public" }, folders.names(dir))
  end)

  it("then also removes the directories that it has made", function()
    folders.write(dir .. "/types", "mine")
    phub(1, "new", ".")
    phub(1, "new", "a/b/" .. ("x"):rep(300))
    assert.same({ "types" }, folders.names(dir))
  end)

  it("keeps an empty directory that existed before it failed", function()
    folders.write(dir .. "/types", "mine")
    assert(uv.fs_mkdir(dir .. "/public", tonumber("755", 8)))
    phub(1, "new", "a/..")
    assert.same({ "public", "types" }, folders.names(dir))
  end)
end)

describe("the application of phub new", function()
  before_each(function() phub(0, "new", ".") end)

  it("passes its spec", function()
    local run = os_process.start("busted", { args = { "--lua=lua5.4", "app_spec.lua" }, cwd = dir })
    assert.same({ code = 0 }, run:wait(MS), run.out .. run.errors)
    assert.matches("3 successes", run.out)
  end)

  it("keeps its rules, which notice a wrong count", function()
    local words = { "simulate", "app.lua", "--rules", "rules.lua", "--runs", "3" }
    assert.equal("3 runs, 0 errors, 0 warnings, 0 unchecked\n", phub(0, table.unpack(words)))
    folders.write(dir .. "/app.lua", (folders.read(dir .. "/app.lua"):gsub("total %+ 1", "total + 2")))
    assert.matches("counted twice", phub(1, table.unpack(words)))
  end)

  it("has the types that phub types prints", function()
    assert.equal(phub(0, "types", "app.lua"), folders.read(dir .. "/types/app.d.ts"))
    assert.equal(phub(0, "types", "--lua", "app.lua"), folders.read(dir .. "/types/app.lua"))
  end)

  it("passes tsc --strict, except for a misspelt method and a wrong argument", function()
    checkers.assert_finds_only(checkers.tsc, dir, { "public/app.js" },
      { 'board.psot({ text: "x" });', "board.post({ text: 1 });" })
  end)

  it("shows a note in another window, in development and with a token", function()
    local browser = require "spec.support.browser".start()
    finally(function() browser:stop() end)
    local function shows(page, selector, text)
      eventually(function() return page:text(selector):find(text, 1, true), page:text "body" end, gateway.MS)
    end
    local function post_and_see(node, token)
      local url = ("http://127.0.0.1:%d/#%s"):format(node.port, token)
      local reader, writer = browser:open(url), browser:open(url)
      shows(writer, "output", "online")
      writer:type("input", "<b>hello</b>\n")
      shows(reader, "ul", "<b>hello</b>")
      writer:type("input", " \n")
      shows(writer, "output", "Please write something.")
    end
    local app, static = dir .. "/app.lua", "--static=" .. dir .. "/public"
    post_and_see(gateway.serve(app, { args = { static, "--dev" } }), "")
    local token = gateway.jwt { sub = "ann", exp = os.time() + 3600 }
    post_and_see(gateway.serve(app, { args = { static }, secret = gateway.SECRET }), token)
  end)
end)
