-- The program of the samples in this folder, which release 0.10.0 has written with write.lua: a directory, a dump of
-- PostgreSQL, a backup and an archive. Do not change these files.
--
-- The jobs of 0.9.0 follow the rules of 0.10.0 here. There is no job:addresses, since that release refuses its loop.
local actor = require "phub.actor"
local gen_server = require "phub.gen_server"
local process = require "phub.process"

dofile "spec/app/samples/stored-0.9.0/app.lua"

local DAY = 24 * 3600 * 1000
local FOREVER = 10000 * DAY
local IS_BROKEN = os.getenv "SAMPLE_IS_BROKEN" ~= nil

local Notes = actor "notes"

local Stock = actor("stock", {})

function Stock.take() return nil, "sold_out" end

-- ---- Tasks with unsent casts

local Campaign = actor("campaign", {})

function Campaign:begin() self.task = actor.task(actor.name()) end

function Campaign:cancel() return actor.cancel_task(self.task) end

-- In the samples, each of the three tasks is in its first sleep, and its cast has not left.
local function cast_and_sleep()
  local mails = Notes(actor.name(), { cast = true })
  mails:add "welcome"
  process.sleep(DAY)
  return mails
end

function Campaign.tasks.ending() cast_and_sleep():add "tips" end

function Campaign.tasks.lasting()
  cast_and_sleep():add "tips"
  actor.step("pause", function() end)
  assert(Notes "lasting awake":add "awake")
  process.sleep(FOREVER)
end

-- The cast is dropped with the rest of the run, and the task is not suspended.
function Campaign.tasks.refusing()
  cast_and_sleep()
  assert(Stock "mail":take())
end

-- ---- Suspended runs

local Till = actor("till", { state = { keys = {} }, reads = { "count_keys" } })

function Till:charge(key) self.keys[key] = true end

function Till:count_keys()
  local count = 0
  for _ in pairs(self.keys) do count = count + 1 end
  return count
end

local Lot = actor("lot", {})

function Lot:offer(status, price)
  self.status = status
  self.price = price
end

local Chore = actor("chore", { reads = { "get" } })

local WORK = {}

local function unnamed_step(result)
  return gen_server.step(function() return IS_BROKEN and result or "repeated" end)
end

function WORK.unnamed() return unnamed_step "charged" .. " " .. unnamed_step "shipped" end

-- This chore is suspended inside its first step, after the till has got the key. It has not begun the second one.
function WORK.unsettled()
  assert(Notes "unsettled":add "began")
  gen_server.step(function(key)
    assert(Till("main", { key = key }):charge(key))
    assert(not IS_BROKEN, "the receipt is lost")
  end)
  return gen_server.step(function() return "settled" end)
end

-- In the samples, lot:lamp has been sold since.
function WORK.find()
  local where = { status = "open", price = { from = 10, below = 100 } }
  local names = {}
  for i, row in ipairs(assert(Lot.find { where = where, order = "price" })) do names[i] = row.name end
  return ("%s of %d"):format(table.concat(names, " "), assert(Lot.count { where = { status = "open" } }))
end

function WORK.schedules()
  actor.every(DAY, "remind")
  actor.every(FOREVER, "remind")
  return "scheduled"
end

-- The run has caught the error for a loop whose keys are equal.
function WORK.loop()
  local has_looped = pcall(function()
    for _ in pairs { [{}] = true, [{}] = true } do assert(Notes "loop":add "visited") end
  end)
  return has_looped and "looped" or "refused"
end

-- In the samples, there is a chore for each kind of work, and each is suspended.
function Chore:run()
  local outcome = WORK[actor.name()]()
  assert(Notes "chores":add "worked")
  assert(not IS_BROKEN, "the chore cannot end")
  self.outcome = outcome
end

function Chore:remind() self.outcome = "reminded" end

function Chore:get() return self.outcome end

-- ---- Runs without an effect, which an error would roll back

local Cart = actor("cart", { defaults = { coupon = 10 }, rows = { bills = {} }, reads = { "get" } })

function Cart.open() actor.rows "bills":put(1, { status = "open" }) end

local ENDINGS = {}

function ENDINGS.listed()
  for _, bill in ipairs((actor.rows "bills":list())) do bill.status = "paid" end
end

function ENDINGS.refused() return Stock "lamp":take() end

function ENDINGS.cleared(cart) cart.coupon = nil end

function ENDINGS.unnamed() gen_server.step(function() end) end

-- In the samples, there is a cart for each ending, and each is in this sleep.
function Cart:check_out()
  self.price = actor.step("price", function() return IS_BROKEN and 30 or 99 end, { read_only = true })
  process.sleep(DAY)
  return ENDINGS[actor.name()](self)
end

function Cart:get()
  return ("price %s, coupon %s, bill %s"):format(self.price, self.coupon, actor.rows "bills":get(1).status)
end
