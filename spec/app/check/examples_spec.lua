-- `phub check` finds nothing if the code has not changed: backups of the examples, taken at random moments under load.
-- skip: thread valgrind (many runs of the command)
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local folders = require "spec.support.folders"
local process = require "phub.process"
local seed = require "spec.support.seed"
local stand_in = require "examples.agent.stand_in"
local testing = require "phub.testing"

local BACKUPS, CLIENTS = 3 * (tonumber(os.getenv "CHECK_ROUNDS") or 1), 6
local ENVIRONMENT = {
  PHUB_GATEWAY_SECRET = "the secret of the examples in these specs", STAFF_CODE = "code",
  MODEL_URL = "https://model.test/v1", MODEL_KEY = "key", MODEL_NAME = "small",
  BANK_URL = "https://bank.test", BANK_KEY = "key", BANK_SECRET = "secret",
}

-- What client number n does, by example.
local VISITS = {}

function VISITS.shop(n) require "examples.shop.books".visit(n) end

function VISITS.auction(n)
  local user, lot = "user" .. n % 10, n // 10
  actor "wallet"(user):top_up()
  actor "auction"(lot):open("a lamp", 30)
  actor "auction"(lot, { caller = user }):bid(n % 10 + 1)
end

function VISITS.game(n)
  local user = "user" .. n
  actor "lobby"("main", { caller = user }):play()
  local match = actor "player"(user):current()
  if match then actor "match"(match, { caller = user }):resign() end
end

function VISITS.agent(n)
  local user = "user" .. n
  actor "account"(user):register "none"
  actor "chat"(user, { caller = user }):say "Which payments have I made?"
  process.sleep(math.random(400))
  if n % 3 == 0 then actor "chat"(user, { caller = user }):interrupt() end
end

local function set_environment()
  local getenv = os.getenv
  rawset(os, "getenv", function(name) return ENVIRONMENT[name] or getenv(name) end)
end

local function answer(request)
  if request.url == ENVIRONMENT.MODEL_URL then return { lines = stand_in.lines(request.json), line_delay = 50 } end
  return { delay = 500 }
end

local function start_clients(visit)
  for first = 1, CLIENTS do
    process.spawn(function()
      for n = first, math.maxinteger, CLIENTS do visit(n) end
    end)
  end
end

describe("phub check", function()
  after_each(folders.remove)

  for name, visit in pairs(VISITS) do
    it(("finds nothing for the unchanged example %s (seed %d)"):format(name, seed), function()
      local file = ("examples/%s/%s.lua"):format(name, name)
      local cluster <close> = testing.cluster { actors = file, seed = seed, setup = set_environment, http = answer }
      cluster:slow(2, 20)
      cluster[1]:run(start_clients, visit)
      local with_journals = 0
      for _ = 1, 20 * BACKUPS do
        cluster:sleep(700)
        local code, text, errors = checked.run({ file, "--from", checked.backup(cluster) }, ENVIRONMENT)
        assert.equal(0, code, text .. errors)
        assert.matches("^Checked as of", text)
        if not text:find ", 0 journals" then with_journals = with_journals + 1 end
        if with_journals == BACKUPS then break end
      end
      assert.equal(BACKUPS, with_journals)
    end)
  end
end)
