-- The program of backup.phub, which 0.5.0 has written a few seconds after `begin` of the orders "call", "items",
-- "nested" and "casts". Each has been charged, and none is shipped. Do not change these files.
local actor = require "phub.actor"
local http = require "phub.http"
local process = require "phub.process"

local Order = actor("order", {})

local function send(body) assert(http.request { url = "https://shop.test/", body = body }) end

local function ship()
  process.sleep(60000)
  if false then send "charge" end -- luacheck: ignore 511
  send(actor.changed "kept" and actor.name() or "old branch")
end

function Order:begin() self.task = actor.task "run" end

function Order.ship() ship() end

function Order.tasks.items() ship() end

function Order.tasks.casts() Order(actor.name(), { cast = true }):ship() end

function Order.tasks.call(order) assert(order:ship()) end

function Order.tasks.nested() actor.map("call", { 1, 2 }, { limit = 1 }) end

function Order.tasks.run(order)
  assert(actor.changed "kept")
  if true then send "charge" end
  if actor.name() == "call" then return assert(order:ship()) end
  actor.map(actor.name(), { 1, 2 }, { limit = 1 })
end
