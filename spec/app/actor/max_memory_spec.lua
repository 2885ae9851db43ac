-- An actor that exceeds its node's max_memory fails as by an error.
-- extra: fills the memory of its nodes several times
local folders = require "spec.support.folders"
local testing = require "phub.testing"

-- The leaks end by themselves at twice the limit, and `_G.is_fixed` stands for a deploy.
local APP = [[
local actor = require "phub.actor"
local Report = actor("report", { state = { n = 0, pages = {} } })
local function fill(list)
  for i = 1, _G.is_fixed and 0 or 1024 do list[i] = ("x"):rep(1024):rep(64) .. i end
end
local LEAKS = {
  locals = function() pcall(fill, {}) end,
  state = function(self) fill(self.pages) end,
  unyieldable = function() pcall(string.gsub, "a", ".", function() fill {} end) end,
}
function Report:add() self.n = self.n + 1 return self.n end
function Report:build(where)
  self.n = self.n + 100
  LEAKS[where](self)
end
function Report:plan(where) actor.after(500, "build", where) end
]]

local function start()
  local file = folders.new() .. "/app.lua"
  folders.write(file, APP)
  return testing.cluster { nodes = 3, actors = file, node = { max_memory = 32 << 20 } }
end

local function call(cluster, id, method, where)
  return cluster[1]:run(function()
    local handle = require "phub.actor" "report"(id)
    return handle[method](handle, where)
  end)
end

for _, where in ipairs { "locals", "state", "unyieldable" } do
  describe("an actor that leaks (" .. where .. ")", function()
    it("in a call is rolled back to its last commit", function()
      local cluster <close> = start()
      assert.equal(1, call(cluster, "a", "add"))
      local _, err = call(cluster, "a", "build", where)
      assert.is_true(err.rolled_back)
      assert.matches("exceeded the max_memory", err.reason[2])
      assert.equal(2, call(cluster, "a", "add"))
    end)

    it("in a timer runs it once after a fix, and the others go on meanwhile", function()
      local cluster <close> = start()
      call(cluster, "a", "plan", where)
      cluster:sleep(3000)
      assert.matches("report:a of hub actors%) crashed: the child holds", cluster:log())
      assert.equal(1, call(cluster, "b", "add"))
      for _, node in ipairs(cluster) do node:run(function() _G.is_fixed = true end) end
      cluster:sleep(10000)
      assert.equal(101, call(cluster, "a", "add"))
    end)
  end)
end
