-- The program of the samples in this folder, which release 0.6.0 has written: a directory, a dump of
-- PostgreSQL, a backup and an archive. Do not change these files.
local actor = require "phub.actor"
local sql = require "phub.sql"

dofile "spec/app/samples/stored-0.5.0/app.lua"

local IS_BROKEN = os.getenv "SAMPLE_IS_BROKEN" ~= nil

local Inbox = actor("inbox", { state = { numbers = {} } })

function Inbox:add(number)
  assert(not IS_BROKEN or number <= 10, "the inbox is full")
  table.insert(self.numbers, number)
end

function Inbox:list() return table.concat(self.numbers, " ") end

local Sender = actor("sender", { state = { sent = 0 } })

-- In the samples, sender:1 has sent 30 numbers. Those after 10 are in its outbox.
function Sender:send(count)
  for _ = 1, count do
    self.sent = self.sent + 1
    Inbox("a", { cast = true }):add(self.sent)
    Inbox("b", { cast = true }):add(self.sent)
  end
end

local db = sql.pool(os.getenv "SAMPLE_DATABASE" or "dbname=simulated")
local Order = actor("order", {})

-- In the samples, two orders are suspended after their read: order:empty has got no row, and order:absent no table.
function Order:place(table_name)
  assert(Inbox "payments":add(1))
  local rows = assert(db:read("select price from " .. table_name))
  self.price = assert(rows[1], "there is no price").price
end

function Order:get() return self.price end
