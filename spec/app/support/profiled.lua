-- An application with one costly function, whose calls are short.
local function costly()
  local sum = 0
  for i = 1, 100000 do sum = sum + i % 7 end
  return sum
end

local TEXT = ("x"):rep(500)
local function search() return TEXT:find ".-y" end

local function descend(depth) return depth == 0 and costly() or descend(depth - 1) + 1 end

local phub = require "phub"
local Shop = phub.actor("shop", {
  state = { n = 0 }, reads = { "read" }, view = function() return costly() end,
  public = { buy = "", read = "", order = "", step = "", save = "" },
})

function Shop:buy()
  self.n = self.n + 1
  return costly()
end

function Shop:save()
  if self.list then return end
  self.list = {}
  for i = 1, 20000 do self.list[i] = { i } end
end

function Shop.read() return costly() end
function Shop.step() return phub.actor.step("step", costly) end
function Shop.order() phub.actor.task "ship" end
function Shop.tasks.ship() return costly() end

phub.gateway.route("POST /deep/{id}", function() return { json = coroutine.wrap(descend)(120) + descend(120) } end)
phub.gateway.route("POST /search", function() return { json = search() or false } end)
phub.gateway.route("POST /loaded", function() return { json = load "for _ = 1, 3e5 do end return 'zebra'"() } end)
