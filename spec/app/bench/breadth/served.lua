-- A real node for the groups of commands and clients. Its CPU time counts, and that of this OS process does not.
local gateway = require "spec.app.support.gateway"
local measure = require "spec.bench.measure"
local timing = require "spec.bench.breadth.timing"

local served = {}

served.APPLICATION = [[
local phub = require "phub"
local actor = phub.actor
local Lot = actor("lot", { state = { price = 0 }, view = function(self) return { price = self.price } end,
  allow = function() return true end, public = { offer = "price: integer" }, sleep_after = 3600000, history = 10 })
function Lot:offer(price) self.price = price end
function Lot:touch() self.is_touched = true end
local Admin = actor("admin", { rows = { log = {} }, public = { fill = "first: integer, count: integer" } })
function Admin:fill(first, count)
  local calls = {}
  for i = 1, count do calls[i] = { Lot(first + i), "offer", (first + i) * 7919 % 10007 } end
  actor.all(calls)
end
function Admin:grow(n)
  for i = 1, n do
    self["key" .. i] = { i }
    actor.rows "log":append { text = "hello", at = i }
  end
end
]]

--- Serves this text, and calls `work(node, path)`.
function served.run(text, args, work)
  local path = timing.write("app.lua", text)
  local node = gateway.serve(path, { secret = gateway.SECRET, storage = timing.storage, args = args }):await_ready()
  local _ <close> = setmetatable({}, { __close = gateway.finish })
  require "luv".os_setenv("PHUB_NODE", node.name) -- so that no command can choose another
  local clock_with_server = timing.clock
  function timing.clock() return clock_with_server() - os.clock() + measure.cpu_of(node.process.pid) end
  work(node, path)
end

return served
