-- What a history and `phub tail` add to the CPU time of a keyed write, on three nodes of `phub serve` with directories.
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local new_callers = require "spec.app.bench.callers"
local new_meter = require "spec.app.bench.meter"

local CALLERS, ROUNDS = 50, 9

local APP = [[
for name, history in pairs { plain = false, recorded = 100, tailed = false } do
  local Type = require "phub.actor"(name,
    { state = { balance = 0, name = "Ann", tags = { "new" } }, history = history or nil, public = { add = "" } })
  function Type:add() self.balance = self.balance + 1 end
end]]

local function median(list)
  table.sort(list)
  return list[(#list + 1) // 2]
end

return function(b)
  local _ <close> = setmetatable({}, { __close = gateway.finish })
  local meter <close> = new_meter()
  local file, pids = folders.new() .. "/app.lua", {}
  folders.write(file, APP)
  local nodes = gateway.cluster(file, { "--heartbeat-timeout", "20000" })
  for i, node in ipairs(nodes) do pids[i] = node.process.pid end
  local callers <close> = new_callers(nodes, CALLERS)
  local function cpu(name, times)
    return meter:cost(pids, function()
      return callers:run(times, function(caller) return ("/%s/%d/add"):format(name, caller), "{}" end)
    end).cpu
  end
  local function compare(name, what)
    local own, plain = {}, {}
    for round = 1, b.full and ROUNDS or 3 do plain[round], own[round] = cpu("plain", 20), cpu(name, 20) end
    b:row { key = "observing_" .. name, nodes = 3, unit = "s", what = "CPU time of a keyed write " .. what,
      value = median(own), limit = { what = "without", value = median(plain) } }
    return median(own) / median(plain)
  end
  for _, name in ipairs { "plain", "recorded", "tailed" } do cpu(name, b.full and 100 or 10) end
  local ratio = compare("recorded", "with a history")
  b:check("a history adds under 20 % to a keyed write", ratio < 1.2, ("%.2f times"):format(ratio))
  gateway.phub({ "tail", "tailed", "--at", nodes[1].name }):expect_error("waiting for methods", gateway.MS)
  compare("tailed", "that phub tail prints")
end
