-- Runs the commands, the JavaScript and the SQL of doc/guide/queries.md. spec/manual/doc_spec.lua runs its Lua.
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"
local uv = require "luv"

local PAGE = folders.read "doc/guide/queries.md"

local function follow(args)
  local folder, count = folders.new(), 0
  folders.write(folder .. "/lots.lua", PAGE:match "```lua\n(%-%- lots%.lua.-)```")
  local node = gateway.serve(folder .. "/lots.lua", { args = args }):await_ready()
  for block in PAGE:gmatch "```console\n(.-)```" do
    for line, expected in block:gmatch "%$ ([^\n]*)\n([^$]*)" do
      local command = line:gsub("localhost:8080", "127.0.0.1:" .. node.port):gsub("^curl", "LD_PRELOAD= curl")
        :gsub("^phub", ("%s %s/lua/bin/phub"):format(os_process.interpreter(), uv.cwd()))
      local result, out, errors = os_process.sh(command, gateway.MS, { cwd = folder, env = { PHUB_NODE = node.name } })
      assert.equal(0, result.code, line .. errors)
      if expected ~= "" then assert.equal(expected, out) end
      count = count + 1
    end
  end
  assert.equal(select(2, PAGE:gsub("\n%$ ", "")), count)
  assert.equal('\xEF\xBB\xBFNAME,seller,price\r\n"vase","bob",80\r\n', folders.read(folder .. "/report.csv"))
  local script = PAGE:match "```js\n(.-)```"
  folders.write(folder .. "/page.mjs", ('import { connect } from "%s/lua/phub/app/gateway/client/client.js";\n' ..
    'const client = connect("%s");\n%s'):format(uv.cwd(), node.url, script))
  assert.equal(script:match "// (%w+)", gateway.javascript(folder .. "/page.mjs"):line(gateway.MS))
end

describe("the guide to queries", function()
  after_each(gateway.finish)

  it("works with a directory", function() follow {} end)

  it("works with PostgreSQL", function()
    local server = servers.postgres()
    finally(function() server:stop() end)
    follow { "--storage", server.url }
    assert.equal("110", server:sql(PAGE:match "```sql\n(.-)```"))
  end)
end)
