-- The timer of a child's keys is stored by the wall clock, which may have been wrong.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local LIFETIME, DAY, FIRST_TIME = 150000, 86400000, 1700000000000

local PROGRAM = [[
local Wallet = require "phub.actor"("wallet", { state = { payments = 0 }, sleep_after = 1000 })
function Wallet:pay() self.payments = self.payments + 1 return self.payments end
]]

local function pay(key) return actor "wallet"(1, { key = key, key_lifetime = LIFETIME }):pay() end

describe("a sleeper's key", function()
  after_each(folders.remove)

  it("expires in time although an earlier key was stored while the clock was ahead", function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, PROGRAM)
    local cluster <close> = testing.cluster { nodes = 1, actors = file, time = FIRST_TIME + DAY }
    local node = cluster[1]
    assert.equal(1, node:run(pay, "early"))
    cluster:sleep(3000)
    node:set_time(FIRST_TIME + cluster:now())
    cluster:sleep(LIFETIME / 2)
    assert.equal(2, node:run(pay, "late"))
    assert.equal(1, node:run(pay, "early"))
    cluster:sleep(2 * LIFETIME)
    assert.equal(3, node:run(pay, "late"))
  end)
end)
