-- extra: needs Node
-- The recipes of doc/guide/clients.md print what the page says.
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local PAGE = folders.read "doc/guide/clients.md"

describe("the recipe for", function()
  local folder, node
  after_each(gateway.finish)

  -- Serves the page's program, and returns the block in this language.
  local function recipe(language, secret)
    folder = folders.new()
    folders.write(folder .. "/bank.lua", PAGE:match "```lua\n(.-)```")
    node = gateway.serve(folder .. "/bank.lua", { secret = secret, args = { "--reload" } })
    return (PAGE:match("```" .. language .. "\n(.-)```"):gsub("localhost:8080", "127.0.0.1:" .. node.port))
  end

  local function start(command)
    return gateway.own(os_process.start("/bin/sh", { args = { "-c", command }, env = {
      LD_PRELOAD = false, PHUB_GATEWAY_SECRET = gateway.SECRET, no_proxy = "*", DIR = folder,
      npm_config_cache = folder .. "/cache", npm_config_offline = "true", npm_config_update_notifier = "false",
    } }))
  end

  local function prints(process, code, comment)
    assert.same({ code = 0 }, process:wait(gateway.MS), process.errors)
    local expected = {}
    for line in code:gmatch(" " .. comment .. " ([^\n]*\n)") do expected[#expected + 1] = line end
    assert.equal(table.concat(expected), process.out)
  end

  it("curl works", function()
    local count = 0
    for command, output in recipe "console":gmatch "%$ ([^\n]*)\n([^\n]*)" do
      assert.equal(output, start("exec " .. command):line(gateway.MS))
      count = count + 1
    end
    assert.equal(5, count)
  end)

  it("JavaScript works with the package that npm makes", function()
    local code = recipe("js", gateway.SECRET)
    folders.write(folder .. "/main.mjs", code)
    prints(start(PAGE:match "`(npm pack .-)`" .. [[ --pack-destination "$DIR" >&2 && cd "$DIR" &&
      npm install --prefix . --no-audit ./phub-client-*.tgz >&2 && exec node main.mjs]]), code, "//")
    assert.same({ "client.d.ts", "client.js", "package.json" }, folders.names(folder .. "/node_modules/phub-client"))
  end)

  it("Python works, even if the node is down at first", function()
    local code = recipe("python", gateway.SECRET)
    folders.write(folder .. "/main.py", code)
    node.process:kill()
    local listener = assert(require "socket".bind("127.0.0.1", node.port))
    require "phub.core".adopt_fd(listener:getfd()) -- Python must not inherit it
    local python = start 'exec python3 "$DIR/main.py"'
    listener:settimeout(gateway.MS / 1000)
    assert(listener:accept()):close()
    listener:close()
    node:start()
    prints(python, code, "#")
  end)
end)
