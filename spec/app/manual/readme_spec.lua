-- extra: runs whole examples
-- timeout: 600
-- What README.md tells people to type works as it stands, and what it shows is true.
local folders = require "spec.support.folders"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

local DEMO_MS = 300000

-- { language =, text = } of each fenced block, in order.
local function blocks(text)
  local list = {}
  for language, body in text:gmatch "```(%w+)\n(.-)```" do
    list[#list + 1] = { language = language, text = body }
  end
  return list
end

local page <close> = assert(io.open "README.md")
local readme = page:read "a"

-- Lua blocks begin with the name of their file.
local function files()
  local found = {}
  for _, block in ipairs(blocks(readme)) do
    if block.language == "lua" then
      local name = assert(block.text:match "^%-%- ([%w_]+%.lua)\n", "a Lua block without a file name")
      found[name] = block.text
    end
  end
  return found
end

local function commands(text)
  local list = {}
  for _, block in ipairs(blocks(text)) do
    if block.language == "sh" then
      for line in block.text:gmatch "%S[^\n]*" do list[#list + 1] = line:gsub("%s+#.*", "") end
    end
  end
  return list
end

describe("README.md", function()
  local dir, env

  setup(function()
    local _, out = os_process.sh "mktemp -d"
    dir = out:gsub("%s+$", "")
    for name, text in pairs(files()) do
      local file <close> = assert(io.open(dir .. "/" .. name, "wb"))
      file:write(text)
    end
    -- what the user's shell has after eval "$(make env)"
    local result, vars, errors = os_process.sh(
      'eval "$(make env)"; printf "%s\\n%s\\n" "$LUA_PATH" "$LUA_CPATH"', 60000,
      { env = { LUA_PATH = false, LUA_CPATH = false, MAKEFLAGS = false, MAKELEVEL = false, MFLAGS = false } })
    assert.same({ code = 0 }, result, errors)
    local path, cpath = vars:match "^(.-)\n(.-)\n$"
    env = { LUA_PATH = path, LUA_CPATH = os.getenv "SAN" == "" and cpath or os.getenv "LUA_CPATH" }
  end)
  teardown(function() os_process.sh("rm -rf " .. dir) end)
  after_each(os_process.finish)

  local function run(command)
    return os_process.start("/bin/sh", { args = { "-c", "exec " .. command }, env = env, cwd = dir, name = command })
  end

  it("tells these commands and no others: each has its test here", function()
    assert.same({ "make demo", "make test", "lua5.4 visits.lua one", "lua5.4 visits.lua two" }, commands(readme))
    assert.same({
      "apt-get update && apt-get install -y make", "make install", "make", 'eval "$(make env)"',
      ("luarocks --lua-version 5.4 --local make rockspec/phub-%s-1.rockspec"):format(require "phub.core".version),
      'eval "$(luarocks --lua-version 5.4 path)"', -- install_spec
      -- package_spec compares these with the libraries that the module needs.
      "apt-get install lua5.4 libcurl4 libedit2 libglib2.0-0 libjansson4 libmicrohttpd12 " ..
        "libmimalloc2.0 libpq5 libsqlite3-0 \\",
      "libssl3 libuv1 libwslay1 libyajl2 ca-certificates tzdata libjs-dygraphs",
    }, commands(folders.read "doc/installation.md"))
  end)

  it("has a demo that ends well, and prints the lines shown, apart from their numbers", function()
    local result, out, errors = os_process.sh("make demo", DEMO_MS)
    assert.same({ code = 0 }, result, out .. errors)
    local printed = out:gsub("%d+", "N")
    for line in readme:match "```text\n(.-)```":gmatch "[^\n]+" do
      if line ~= "  ..." then assert.truthy(printed:find(line:gsub("%d+", "N"), 1, true), line) end
    end
  end)

  it("names targets that exist", function()
    for _, target in ipairs { "test", "deps", "demo DIR=.", "install PREFIX=/usr/local DESTDIR=" .. dir .. "/none" } do
      local result, _, errors = os_process.sh("make -n " .. target, 60000, { env = { MAKEFLAGS = false } })
      assert.same({ code = 0 }, result, errors)
    end
  end)

  it("has a counter that names the missing node if it is made durable", function()
    local program = files()["visits.lua"]
      :gsub("{ 0 } }", "%0, durable = true")
      :gsub('hub_id = "counters"', "%0, storage = false, founding_size = 2, founding_timeout = 100")
      :gsub("awaitable = true", "%0, timeout = 500")
    folders.write(dir .. "/durable.lua", program)
    local one = run "lua5.4 durable.lua one"
    assert.same({ code = 1 }, one:wait(), one.errors)
    assert.matches("durable.lua:%d+: children that save wait for two@127.0.0.1", one.errors)
  end)

  -- Starts both nodes, and returns them once each has called the counter.
  local function start_nodes()
    local one = run "lua5.4 visits.lua one"
    assert.equal("1 on one@127.0.0.1", one:line())
    local two = run "lua5.4 visits.lua two"
    two:expect "^%d+ on one@"
    return one, two
  end

  it("has a counter that two nodes share, and that keeps its count after Ctrl-C", function()
    local one, two = start_nodes()
    one:signal "int"
    assert.same({ code = 130 }, one:wait(), one.errors)
    two:expect "^%d+ on two@"
    two:kill()
    local seen = {}
    for count in (one.out .. two.out):gmatch "(%d+) on " do
      assert.is_nil(seen[count], one.out .. two.out)
      seen[count] = true
    end
    assert.is_nil(two.out:find "nil", two.out)
    local errors = (one.errors .. two.errors):gsub("[^\n]*cannot join %S+ yet[^\n]*\n", "")
    logs.assert_empty(errors)
  end)

  it("has a counter that `phub inspect` shows with the printed lines, apart from their numbers", function()
    local one, two = start_nodes()
    local command, shown = readme:match "%$ (phub inspect [^\n]*)\n(.-)%.%.%.\n```"
    local result, out, errors = os_process.sh("lua5.4 lua/bin/" .. command, 60000, { env = env })
    assert.same({ code = 0 }, result, errors)
    local function without_numbers(text) return (text:gsub("%([^()]* so far%)", "(so far)"):gsub("%d+", "N")) end
    for line in shown:gmatch "[^\n]+" do
      assert.truthy(without_numbers(out):find(without_numbers(line), 1, true), out)
    end
    one:kill()
    two:kill()
  end)

  it("has a counter that restarts on the other node after a crash", function()
    local one, two = start_nodes()
    one:kill()
    assert.equal("1", two:expect "^(%d+) on two@")
    two:kill()
  end)
end)
