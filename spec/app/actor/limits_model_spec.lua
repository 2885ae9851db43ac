-- extra: a random suite
-- A busy limit on three nodes under random faults. The service judges what it sees by the section "Failures" of
-- doc/api/limits.md, and in the end every permit has to be free.
--
-- PHUB_SPEC_SEEDS=n: the number of runs of each test.
local actor = require "phub.actor"
local first_seed = require "spec.support.seed"
local folders = require "spec.support.folders"
local http = require "phub.http"
local phub = require "phub"
local testing = require "phub.testing"
local workshop = require "spec.app.support.workshop"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or os.getenv "PHUB_SPEC_FULL" and 20 or 1
local WORKERS, RATE, CONCURRENT, TIMEOUT_MS, ROUNDS = 12, 3, 6, 12000, 6
local BUNCHED = 1 -- the grants within the 250 ms of a commit and the latency of a message

local function mail() return actor.limit("mail", { rate = RATE, concurrent = CONCURRENT }) end

local function post(body, limit)
  return http.request { url = "https://mail.test/", body = body, limit = limit, timeout = TIMEOUT_MS,
    headers = { node = phub.node.self() }, retry_for = limit and 5000, cancellable = true }
end

local CODE = {}

function CODE.work(_, number)
  local limit = mail()(number % 3)
  while true do
    if number % 4 == 0 then
      actor.step("send", function() post "step" end, { limit = limit, cancellable = true })
    else
      post("request", limit)
    end
  end
end

function CODE.probe() post("probe", mail()) end

local function start(seed, longest_ms)
  math.randomseed(seed)
  local w = workshop.new(CODE, function(request)
    if request.body == "probe" then return { delay = 5000 } end
    return { delay = math.random(longest_ms), status = math.random(5) == 1 and 503 or 200 }
  end, { nodes = 3, node = { heartbeat_timeout = 2000 } })
  for number = 1, WORKERS do w:start(number, "work", number) end
  w:sleep(3000)
  return w
end

local function assert_no_leak(w)
  for number = 1, WORKERS do w:cancel(number) end
  w:sleep(120000)
  assert.equal("", w:tasks())
  w.requests = {}
  for number = 1, 2 * CONCURRENT do w:start(number, "probe") end
  w:sleep(30000)
  assert.same({ 2 * CONCURRENT, CONCURRENT }, { #w.requests, workshop.most_concurrent(w.requests) })
end

local function limiter_of(w)
  return w.node:run(function()
    local pid = phub.call("actors", "_limit:mail", "locate", 60000).pid
    return tostring(pid), tonumber(pid.node:match "%d+")
  end)
end

local REPAIRS = { kill = "start", stop = "start", pause = "resume" }

local function disturb(w, kind, node)
  local number = node.number
  if kind == "cut" then w.cluster:cut({ number }, { number % 3 + 1, (number + 1) % 3 + 1 }) else node[kind](node) end
  w:sleep(math.random(6000))
  if kind == "cut" then w.cluster:heal() else node[REPAIRS[kind]](node) end
  w:sleep(10000)
end

local function counted(requests)
  local rest = {}
  for _, request in ipairs(requests) do
    if not request.may_be_forgotten then table.insert(rest, request) end
  end
  return rest
end

local function run_round(w, hits_limiter)
  local kind = ({ "kill", "stop", "pause", "cut" })[math.random(4)]
  local limiter, home = limiter_of(w)
  local node = w.cluster[hits_limiter and home or math.random(3)]
  local began = w.cluster:now()
  w.cluster:slow(1, math.random(2, 30))
  disturb(w, kind, node)
  local has_failed_over = kind ~= "stop" and limiter_of(w) ~= limiter
  for _, request in ipairs(w.requests) do
    if request.ends_at >= began and request.headers.node == node.name then
      request.may_be_forgotten = request.may_be_forgotten or has_failed_over
    end
  end
  local fault = ("after a %s of %s at %d"):format(kind, node.name, began // 1)
  assert(workshop.most_concurrent(counted(w.requests)) <= CONCURRENT, "concurrency " .. fault)
  assert(workshop.most_concurrent(w.requests) <= 2 * CONCURRENT, "more than double " .. fault)
  assert(workshop.highest_rate(counted(w.requests)) <= RATE + BUNCHED, "rate " .. fault)
end

describe("a limit under random faults", function()
  after_each(folders.remove)

  for service, longest_ms in pairs { quick = 50, slow = 5000 } do
    it(("is exceeded only as the manual says, with a %s service"):format(service), function()
      testing.seeds(SEEDS, function(seed)
        local w <close> = start(seed, longest_ms)
        for round = 1, ROUNDS do run_round(w, round % 2 == 0) end
        assert.is_true(#w.requests > WORKERS)
        assert_no_leak(w)
      end, first_seed)
    end)
  end

  it("leaks no permit if the faults overlap, and memory runs out", function()
    testing.seeds(SEEDS, function(seed)
      local w <close> = start(seed, 3000)
      w.cluster:faults { n = 15 }
      w.cluster:faults { n = 6, kinds = { "memory" } }
      assert_no_leak(w)
    end, first_seed)
  end)
end)
