-- The actors of spec/app/bench/aged and of the sections that use its cluster, and a route that fills and checks them in
-- batches.
local actor = require "phub.actor"
local core = require "phub.core"
local gateway = require "phub.gateway"
local phub = require "phub"

local MONTH_MS = 30 * 86400 * 1000
local TIMEOUT_MS = 60000
local ROW_BYTES = tonumber(os.getenv "AGED_ROW_BYTES") or 1000
local ROWS = 1000000 // ROW_BYTES
local TIMER_STEP = 10 -- every tenth user has a timer
local KEY_STEP = 10 -- the check repeats every tenth key
local TILLS, REPLY_BYTES = 200, 1000
local PATIENT = { timeout = TIMEOUT_MS }

local Counter = actor("counter", { state = { n = 0 }, sleep_after = MONTH_MS, public = { add = "", close = "" } })

function Counter:add()
  self.n = self.n + 1
  return { n = self.n, node = phub.node.self() }
end

function Counter:sell(reply)
  if self.is_closed then return nil, "a key is lost" end
  return reply
end

function Counter.report(_, bytes) return ("x"):rep(bytes) end

-- From now on, only repetitions of `sell` succeed.
function Counter:close() self.is_closed = true end

local User = actor("user", { sleep_after = 1000, reads = { "get_email" }, index = { { "email" } } })

local function email_of(number) return ("user%d@example.com"):format(number) end

function User:register(number)
  self.email = email_of(number)
  self.since = actor.now()
  if number % TIMER_STEP == 0 then actor.after(MONTH_MS, "renew") end
end

function User:get_email() return self.email end

function User:remind() self.reminders = (self.reminders or 0) + 1 end

function User:renew() self.since = actor.now() end

function User.cancel_renewal() return actor.cancel "renew" end

local Room = actor("room", { rows = { messages = {} }, sleep_after = 1000 })

-- Rows are cut from these bytes, which are the same on all nodes, and which a database cannot compress.
local NOISE
do
  local bytes, state = {}, 1
  for i = 1, ROWS + ROW_BYTES do
    state = state * 48271 % 0x7fffffff
    bytes[i] = state & 255
  end
  NOISE = string.char(table.unpack(bytes))
end

local function message_of(row) return (actor.name() .. NOISE:sub(row)):sub(1, ROW_BYTES) end

function Room.fill()
  for row = 1, ROWS do actor.rows "messages":append(message_of(row)) end
end

function Room.check()
  local messages = actor.rows "messages"
  assert(messages:count() == ROWS, "a room has lost or gained rows")
  for row, message in ipairs((messages:list { first = ROWS })) do
    assert(message == message_of(row), "a row has changed")
  end
end

local Note = actor("note", { sleep_after = 1000 })

function Note:write(text) self.text = text end

local function with_key(number)
  local key = ("%036x"):format(number * 0x9e3779b97f4a7c15) -- as long and as unordered as a UUID
  return { key = key, timeout = TIMEOUT_MS }
end

local function sell(counter, number, reply)
  assert(assert(Counter(counter, with_key(number)):sell(reply)) == reply, "a key has another reply")
end

-- Different for each number, so that a database cannot compress a segment.
local function long_reply(number)
  local words, state = {}, number
  for i = 1, REPLY_BYTES // 8 do
    state = (state ~ state >> 31) * 0x9e3779b97f4a7c15 + i
    words[i] = ("i8"):pack(state)
  end
  return table.concat(words)
end

local function till_of(number) return "till" .. number % TILLS end

local jobs = {}

function jobs.fill_keys(number) sell("shop", number, number) end

function jobs.fill_replies(number) sell("shop", -number, long_reply(number)) end

function jobs.fill_till_keys(number) sell(till_of(number), number, number) end

function jobs.close_till(number) assert(Counter(till_of(number), PATIENT):close()) end

function jobs.fill_awake(number) assert(Counter(number, PATIENT):add()) end

function jobs.fill_sleepers(number) assert(User(number, PATIENT):register(number)) end

function jobs.renew(number) assert(User(number, PATIENT):renew()) end

function jobs.fill_rooms(number) assert(Room(number, PATIENT):fill()) end

function jobs.fill_notes(number) assert(Note(number, PATIENT):write(long_reply(number))) end

function jobs.edit_notes(number) assert(Note(number, with_key(number)):write(long_reply(-number))) end

function jobs.fill_large_reports(number) assert(Counter("shop", with_key(number)):report(8 * REPLY_BYTES)) end

function jobs.fill_small_reports(number) assert(Counter("shop", with_key(-number)):report(REPLY_BYTES)) end

-- Affects only the node that gets the request.
function jobs.disable_caches() core.set_cache_threshold(math.maxinteger) end

for _, kind in ipairs { "keys", "replies", "till_keys" } do
  jobs["check_" .. kind] = function(number)
    local round = number // TILLS -- which spreads the checks over all tills
    if (number + round) % KEY_STEP == 0 then jobs["fill_" .. kind](number) end
  end
end

function jobs.check_sleepers(number)
  local user = User(number, PATIENT)
  assert(assert(user:get_email()) == email_of(number), "a state has changed")
  if number % TIMER_STEP == 0 then assert(user:cancel_renewal(), "a timer is lost") end
end

function jobs.check_rooms(number) assert(Room(number, PATIENT):check()) end

-- Runs the job for each of the numbers, all at once.
gateway.route("POST /jobs/{job}/{first}/{last}", function(request)
  local params = request.params
  local running, failure = 0, nil
  for number = tonumber(params.first), tonumber(params.last) do
    phub.process.undisturbed(function() running = running + 1 end)
    phub.process.spawn(function()
      local ok, err = pcall(jobs[params.job], number)
      if not ok then failure = ("%s %d: %s"):format(params.job, number, err) end
      phub.process.undisturbed(function() running = running - 1 end)
    end)
  end
  while running > 0 do phub.process.sleep(2) end
  return { status = failure and 500 or 200, body = failure }
end)
