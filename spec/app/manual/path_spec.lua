-- skip: thread valgrind (a real node)
-- "The path of a call" in doc/dev/architecture.md names the Lua files that a trivial keyed write visits, and no others.
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local sorted_keys = require "phub.internal.sorted_keys"

-- From one run of the method to the next lies one whole request. Background work is missing from some of these lists.
local APP = [[
local Counter = require "phub.actor"("counter", { state = { n = 0 }, public = { add = "x: integer", visits = "" } })
local lists = {}
function Counter:add(x)
  self.n = self.n + x
  lists[self.n], VISITS = VISITS, {}
  return self.n
end
function Counter.visits() return lists end
]]
local WRITES = 30

local function documented_files()
  local section = folders.read "doc/dev/architecture.md":match "\n## The path of a call\n(.-)\nThe remaining steps"
  local files = {}
  for path in section:gmatch "`([%w_/]+%.lua)`" do
    files[path:find "^lua/" and path or "lua/phub/app/" .. path] = true
  end
  return sorted_keys(files)
end

local function files_in_all(lists)
  local counts = {}
  for _, list in ipairs(lists) do
    local files = {}
    for _, place in ipairs(list) do files[place:match "^[^:]+"] = true end
    for file in pairs(files) do counts[file] = (counts[file] or 0) + 1 end
  end
  for file, count in pairs(counts) do counts[file] = count == #lists or nil end
  return sorted_keys(counts)
end

describe("the path of a call", function()
  teardown(gateway.finish)

  it("is what the architecture says", function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, APP)
    local within = { "env", "LUA_INIT=@spec/app/support/visits.lua" }
    local node = gateway.serve(file, { secret = gateway.SECRET, within = within }):await_ready()
    for i = 1, WRITES do
      assert.equal(200, (node:post("/counter/a/add", { x = 1 }, { ["Idempotency-Key"] = "k" .. i })))
    end
    local _, lists = node:post("/counter/a/visits", {})
    assert.equal(WRITES, #lists)
    table.remove(lists, 1) -- no write has ended before the first
    assert.same(documented_files(), files_in_all(lists))
  end)
end)
