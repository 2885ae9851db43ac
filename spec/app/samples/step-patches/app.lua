-- The program of backup.phub, whose journal has the patch of a step. The backup was taken a second after a cast of
-- `pay` to order:1. Do not change these files.
local actor = require "phub.actor"
local json = require "phub.json"
local process = require "phub.process"

local Order = actor("order", { state = { log = {}, open = { "tea" } }, rows = { lines = {} }, reads = { "get" } })

function Order:pay()
  actor.rows "lines":put(1, { dish = "tea" })
  local line, log, open, basket, receipt = actor.rows "lines":get(1), self.log, self.open, {}, nil
  local ok, err = actor.step("charge", function()
    receipt = json.decode '{"id":7,"extras":{}}'
    line.is_paid, self.open, self.basket = true, {}, basket
    table.insert(log, "charged")
    return pcall(error, "a secret", 0)
  end)
  process.sleep(60000)
  table.insert(log, "shipped")
  table.insert(basket, open[1])
  self.receipt, self.is_paid = json.encode(receipt), line.is_paid
  return ok, err
end

function Order:get() return self end
