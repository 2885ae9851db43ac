-- Generated methods give the same results, states, calls and requests wherever their node crashes.
--
-- Actor 0 runs first, without a crash, and counts the points that it passes: each commit of a journal, each effect, and
-- the end of each method, before and after its commit. Then actor n stalls at point n, and one kill hits them all.
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local generated = require "spec.app.support.generated_methods"
local process = require "phub.process"
local testing = require "phub.testing"
local transport = "phub.app.http.transport"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or 6

-- ---- On the node

local function setup(source, folder)
  local node = { passed = {}, stalled = 0 }
  package.loaded.node_of_spec = node
  function node.point(name)
    node.passed[name] = (node.passed[name] or 0) + 1
    if not node.stalls or node.passed[name] ~= tonumber(name) then return end
    node.stalled = node.stalled + 1
    core.future_new():await(math.huge)
  end
  local function after(module, field, name_of)
    local former = module[field]
    module[field] = function(subject, ...)
      local results, name = table.pack(former(subject, ...)), name_of(subject)
      if name then node.point(name) end
      return table.unpack(results, 1, results.n)
    end
  end
  after(require "phub.app.once.effects.actions", "commit_journal", function(instance)
    return instance.id:match "%d+"
  end)
  after(require "phub.app.once.delivery.outbox", "add_call", function(instance) return instance.id:match "%d+" end)
  after(require(transport), "send", function(request) return request.url:match "%d+$" end)
  assert(load(source, "=generated"))(node.point)
  actor.start { storage = folder }
end

local function drive(name)
  local results = {}
  for number = 1, generated.METHODS do
    local subject = actor "subject"(name, { key = "call " .. number, timeout = 60000 })
    local result, err = subject["m" .. number](subject)
    results[number] = result or tostring(err)
    package.loaded.node_of_spec.point(name)
  end
  process.sleep(2000) -- for the casts
  local json = require "phub.json"
  return { results = results, state = json.encode(actor "subject"(name):get()), peer = actor "peer"(name):get() }
end

local function stall_all(count)
  local node = package.loaded.node_of_spec
  node.stalls = true
  for n = 1, count do process.spawn(drive, tostring(n)) end
  while node.stalled < count do process.sleep(1) end
end

local function finish_all(count)
  local outcomes, left = {}, count
  for n = 1, count do
    process.spawn(function()
      outcomes[n] = drive(tostring(n))
      process.undisturbed(function() left = left - 1 end)
    end)
  end
  while left > 0 do process.sleep(100) end
  return outcomes
end

-- ---- In the test

-- A service that acts once for each key. `acted` has the bodies by the actor's name.
local function service(acted)
  local by_key = {}
  return function(request)
    local name, key = request.url:match "%d+$", assert(request.headers["idempotency-key"])
    acted[name] = acted[name] or {}
    if not by_key[key] then
      table.insert(acted[name], request.body)
      by_key[key] = { request = request.body, answer = "answer " .. #acted[name] }
    end
    assert.equal(by_key[key].request, request.body)
    return { body = by_key[key].answer }
  end
end

after_each(folders.remove)

it("generated methods survive a crash at each commit", function()
  testing.seeds(SEEDS, function(seed)
    math.randomseed(seed)
    local source, folder, acted = generated.source(), folders.new(), {}
    local cluster <close> = testing.cluster { nodes = 1, timeout = 600000, http = service(acted),
      setup = function() setup(source, folder) end }
    local node = cluster[1]
    local wanted = node:run(drive, "0")
    for _, result in ipairs(wanted.results) do assert.is_table(result, source) end
    local count = node:run(function() return package.loaded.node_of_spec.passed["0"] end)
    node:run(stall_all, count)
    node:kill()
    node:start()
    for n, outcome in ipairs(node:run(finish_all, count)) do
      assert.same({ wanted, acted["0"] }, { outcome, acted[tostring(n)] }, ("at point %d of\n%s"):format(n, source))
    end
  end, (require "spec.support.seed"))
end)

it("a simulated node has a new order of keys after a restart, which the seed repeats", function()
  local function order()
    local t, keys = {}, {}
    for i = 1, 50 do t["key" .. i] = true end
    for key in pairs(t) do keys[#keys + 1] = key end
    return table.concat(keys)
  end
  local function orders()
    local cluster <close> = testing.cluster { nodes = 1 }
    local first = cluster[1]:run(order)
    cluster[1]:kill()
    cluster[1]:start()
    return { first, cluster[1]:run(order) }
  end
  local once = orders()
  assert.not_equal(once[1], once[2])
  assert.same(once, orders())
end)
