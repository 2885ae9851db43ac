-- extra: runs whole examples
-- timeout: 600
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

package.path = "examples/?.lua;" .. package.path
local wordcount = require "demo.wordcount"
local files = require "demo.files"

local DEMO_MS = 120000 * require "spec.support.slower"

local function sh(command, ms)
  local result, out, errors = os_process.sh(command, ms)
  assert(result.code == 0, ("%s\n%s\n%s"):format(command, out, errors))
  return out
end

local function descendants(pid, list)
  local _, out = os_process.sh("pgrep -P " .. pid, nil, { env = { LD_PRELOAD = false } }) -- pgrep hangs under ASan
  for child in out:gmatch "%d+" do
    list[#list + 1] = child
    descendants(child, list)
  end
  return list
end

local function is_running(pid)
  local stat <close> = io.open("/proc/" .. pid .. "/stat")
  return stat ~= nil and (stat:read "a" or ""):find "%) [^ZX]" ~= nil
end

describe("the demo", function()
  local dir, temporary, node_log

  local function write(name, text)
    local file <close> = assert(io.open(dir .. "/" .. name, "wb"))
    file:write(text)
  end

  -- The demo leads a process group, as in a terminal. With `has_proxy`, the environment names a proxy that is down.
  local function start(folder, script, path, has_proxy)
    local lua = folders.new() .. "/lua" -- the demo deletes the logs of its nodes
    node_log = lua .. ".log"
    folders.write(lua, ('#!/bin/sh\nexec %s "$@" 2>>%s\n'):format(os_process.interpreter(), node_log))
    assert(uv.fs_chmod(lua, tonumber("700", 8)))
    return os_process.script(script or "examples/demo/demo.lua", { args = { folder }, within = { "setsid" },
      env = { TMPDIR = temporary, XDG_RUNTIME_DIR = temporary, PATH = path, LUA = lua,
        no_proxy = false, NO_PROXY = false,
        http_proxy = has_proxy and "http://127.0.0.1:1" or false, all_proxy = false, ALL_PROXY = false } })
  end

  local function assert_no_files()
    assert.equal("", sh(("find %s -mindepth 1 ! -path %s/phub"):format(temporary, temporary)))
  end

  local function demo(folder, script, has_proxy)
    local p = start(folder, script, nil, has_proxy)
    local result = p:wait(DEMO_MS)
    assert_no_files()
    return p, result
  end

  -- Returns the script of a copy of the demo, in whose wallet a pattern is replaced.
  local function with_wallet(pattern, replacement)
    local copy = folders.new()
    sh(("cp -r examples %s && ln -s \"$PWD/lua\" %s"):format(copy, copy))
    local wallet = copy .. "/examples/demo/wallet.lua"
    local text, count = folders.read(wallet):gsub(pattern, replacement)
    assert.equal(1, count)
    folders.write(wallet, text)
    return copy .. "/examples/demo/demo.lua"
  end

  before_each(function() dir, temporary = sh("mktemp -d"):gsub("%s+$", ""), folders.new() end)
  after_each(function()
    sh(("chmod -R u+rwx %s; rm -rf %s"):format(dir, dir))
    os_process.finish()
    folders.remove()
  end)

  it("counts words as wc does, whatever the bytes", function()
    math.randomseed(1)
    for i = 1, 20 do
      local bytes = {}
      for n = 1, math.random(0, 3000) do
        bytes[n] = string.char(i % 2 == 0 and math.random(0, 255) or math.random(0, 40))
      end
      write("f", table.concat(bytes))
      local path = { dir .. "/f" }
      assert.equal(files.wc(path), wordcount.words_of_file(path[1]))
    end
  end)

  it("counts a word once that lies across two blocks", function()
    write("long", ("x"):rep(3 << 20) .. " end")
    assert.equal(2, wordcount.words_of_file(dir .. "/long"))
  end)

  it("takes each regular file of a folder once, whatever its name", function()
    write("it's \"one\"", "a b c")
    write("two\nlines", "d")
    write("-n", "e")
    sh(("cd %s && ln -s ./-n link && mkdir sub && cp ./-n sub && mkfifo pipe"):format(dir))
    local list = assert(files.of_folder(dir))
    assert.equal(3, #list)
    assert.equal(5, files.wc(list))
  end)

  it("keeps the balances of actors and the counts of children right while nodes are killed and added", function()
    for i = 1, 60 do
      write(("it's file \"%d\""):format(i), ("word "):rep(i) .. "end")
    end
    local p, result = demo(dir, nil, true)
    assert.same({ code = 0 }, result, p.out .. p.errors)
    assert.matches("%-> 100\n[^\n]*%-> 100 %(added once", p.out)
    local before = tonumber(p.out:match "kill %-9 wallet2, after (%d+) deposits")
    local deposits, deposited, held = p.out:match "(%d+) deposits add up to (%d+); the wallets hold (%d+)"
    assert.is_true(0 < before and before < tonumber(deposits), p.out)
    assert.equal(deposited, held)
    assert.matches("the last 50 requests that wallet2 answered again", p.out)
    local sum = ("%d words"):format(60 * 61 // 2 + 60)
    local _, checks = p.out:gsub("asked 60 children through %S+: " .. sum .. "; wc %-w: " .. sum, "")
    assert.equal(3, checks, p.out)
    assert.matches("kill %-9 node2, which runs %d+ children", p.out)
    assert.matches("every child runs again, once, after %d+ ms", p.out)
    assert.matches("%d+ children moved: %d+ from node[13]", p.out)
    assert.matches("took their counts along", p.out)
    assert.matches("is down", folders.read(node_log))
    logs.assert_no_advice(p.errors .. folders.read(node_log))
    assert.is_nil(p.out:find("\27"), "control characters though stdout is no terminal")
  end)

  it("fails if a wallet loses money", function()
    write("f", "a")
    local p, result = demo(dir, with_wallet("= (self.balance %+ amount)", "= math.min(%1, 100)"), true)
    assert.same({ code = 1 }, result, p.out .. p.errors)
    assert.matches("DEMO FAILED: user%d+ has 100 after deposits of %d+", p.out)
  end)

  -- A wc that never ends keeps the demo from finishing before the signal.
  local function start_with_endless_wc()
    local bin = folders.new()
    folders.write(bin .. "/wc", '#!/bin/sh\necho "wc counts" >&2\nexec sleep 600\n')
    folders.write(bin .. "/xargs", '#!/bin/sh\necho "list $(readlink /proc/$$/fd/0)" >&2\nexec /usr/bin/xargs "$@"\n')
    sh("chmod +x " .. bin .. "/*")
    write("f", "a")
    return start(dir, nil, bin .. ":" .. os.getenv "PATH")
  end

  local function interrupt(p)
    local pids = descendants(p.pid, {})
    assert.is_true(#pids >= 3, p.out)
    assert(uv.kill(-p.pid, "sigint"))
    assert.same({ code = 130 }, p:wait(DEMO_MS), p.out .. p.errors)
    assert.matches("\nInterrupted.\n$", p.out)
    for _, pid in ipairs(pids) do eventually(function() return not is_running(pid) end, DEMO_MS) end
    assert_no_files()
  end

  it("leaves no process or file after Ctrl-C among the deposits", function()
    write("f", "a")
    -- Only the first wallet answers, so the act cannot end before the signal.
    local script = with_wallet("function Wallet:add%(amount%)",
      '%0 while actor.name() ~= "ann" do require "phub.process".sleep(60000) end')
    local p = start(dir, script, nil, true)
    p:expect("clients make random deposits", DEMO_MS)
    interrupt(p)
    assert.is_nil(p.out:find "kill %-9", p.out)
  end)

  it("leaves no process or file after Ctrl-C among the words", function()
    local p = start_with_endless_wc()
    p:expect_error("wc counts\n", DEMO_MS)
    local list = p:expect_error("list (/%S+)\n", DEMO_MS)
    assert.truthy(uv.fs_stat(list))
    interrupt(p)
    assert.is_nil(uv.fs_stat(list))
  end)

  it("refuses a folder without files, an unreadable file, and what is no folder", function()
    local p, result = demo(dir)
    assert.same({ code = 2 }, result)
    assert.matches("holds no file", p.errors)
    write("f", "a")
    sh(("ln -s nowhere %s/broken"):format(dir))
    p, result = demo(dir)
    assert.same({ code = 2 }, result)
    assert.matches("cannot read .*/broken", p.errors)
    p, result = demo(dir .. "/f")
    assert.same({ code = 2 }, result)
    assert.matches("is not a folder", p.errors)
  end)
end)
