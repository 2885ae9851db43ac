-- Random routes and servers run once with direct calls, and once with some calls inside future.async.
-- Their statuses, effects and deadlocks must agree. PHUB_SPEC_SEEDS=n runs more of them.
local phub = require "phub"
local size = require "spec.support.size"
local testing = require "phub.testing"

local FIRST_SEED = require "spec.support.seed"
local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or size(12, 200)
local ROUTES, CHAINS, SERVERS = 6, 3, 5

local function setup()
  local actor, future, process = phub.actor, phub.future, phub.process

  local WRAPPERS = {
    function(fn) return future.async(fn):await() end,
    function(fn) return future.async(function() return future.async(fn):await() end):await() end,
    function(fn) return future.any { future.async(fn) } end,
    function(fn)
      local values, err = future.all { future.async(function() return true end), future.async(fn) }
      return values and values[2], err
    end,
    function(fn)
      local result <close> = future.async(fn)
      return result:await()
    end,
  }
  local function wrap(wrapper, fn)
    if wrapper == 0 then return fn() end
    return WRAPPERS[wrapper](fn)
  end

  local Book = actor("book", { state = { lines = {} }, reads = { "count" }, history = 100 })
  function Book:add(line) return table.insert(self.lines, line) or true end
  function Book:count() return #self.lines end
  function Book.decline() return actor.refuse "declined" end
  function Book.crash() error "on purpose" end
  package.loaded.books = Book

  local STEPS = {
    write = function(name) return Book(name):add "write" end,
    keyed = function(name) return Book(name, { key = "backend:1" }):add "keyed" end,
    cast = function(name) return Book(name, { cast = true }):add "cast" end,
    read = function(name) return Book(name):count() end,
    decline = function(name) return Book(name):decline() end,
    crash = function(name) return Book(name):crash() end,
    unavailable = function() return phub.call("absent", "child", "message") end,
    bug = function(name) return name.field.missing end,
    text = function() return nil, "no luck" end,
    json = function() return phub.json.decode "{" end,
    exit = function() process.exit "tired" end,
    spawn = function() return process.spawn(function() end) end,
    sleep = function() return process.sleep(4000) or true end,
    background = function(name)
      return future.async(function() return process.sleep(500) or Book(name .. "-later"):add "later" end)
    end,
  }

  local function play(name, steps, is_wrapped)
    for _, step in ipairs(steps) do
      assert(wrap(is_wrapped and step.wrapper or 0, function()
        if step.steps then return play(name, step.steps, is_wrapped) end
        return STEPS[step.kind](name)
      end))
    end
    return true
  end

  phub.gateway.route("POST /play/{name}", function(request)
    local plan = phub.json.decode(request.body)
    return { json = play(request.params.name, plan.steps, plan.is_wrapped) }
  end)
  actor.start()

  -- Each server calls the next one of a chain, and notes the outcome.
  local relay = { init = function() return {} end }
  function relay.handle_call(outcomes, chain)
    local hop = table.remove(chain.hops, 1)
    if not hop then return "end" end
    local reply, err = wrap(chain.is_wrapped and hop.wrapper or 0, function()
      return phub.gen_server.call(chain.pids[hop.to], chain, hop.timeout or math.huge)
    end)
    table.insert(outcomes, reply or err.code == "circular_call" and err.message or err.code)
    return "reply"
  end
  relay.handle_cast = relay.handle_call
  package.loaded.relay = relay
end

-- ---- Plans

local HARMLESS = { "write", "keyed", "cast", "read", "read", "sleep", "sleep", "spawn", "background" }
local FAILING = { "unavailable", "unavailable", "unavailable", "decline", "crash", "bug", "text", "json", "exit" }

local function pick(list) return list[math.random(#list)] end
local function new_wrapper() return math.random(0, 5) end

local function new_steps(depth)
  local steps = {}
  for i = 1, math.random(3) do
    local is_group = depth < 2 and math.random(4) == 1
    local kinds = math.random(3) == 1 and FAILING or HARMLESS
    steps[i] = is_group and { steps = new_steps(depth + 1) } or { kind = pick(kinds) }
    steps[i].wrapper = new_wrapper()
  end
  return steps
end

-- No two sums of timeouts are equal, so the delays of the network do not decide which one expires first.
local function new_chain()
  local chain = { hops = {}, nodes = {} }
  local has_timeouts, nodes = math.random(3) > 1, math.random(2)
  local timeouts = { 1000, 2000, 4000, 8000, 16000, 32000 }
  for i = 1, SERVERS do chain.nodes[i] = math.random(nodes) end
  local at = 1
  for i = 1, math.random(2, #timeouts) do
    at = (at + math.random(SERVERS - 1) - 1) % SERVERS + 1
    local timeout = table.remove(timeouts, math.random(#timeouts))
    chain.hops[i] = { to = at, wrapper = new_wrapper(), timeout = has_timeouts and timeout or nil }
  end
  return chain
end

-- ---- Runs

local function effects_on(cluster, name)
  local effects = {}
  for i, entry in ipairs(cluster:history("book:" .. name)) do
    effects[i] = { entry.method, entry.sender, entry.outcome, entry.changes }
  end
  return effects
end

local function run_route(cluster, name, steps, is_wrapped)
  local body = phub.json.encode { steps = steps, is_wrapped = is_wrapped }
  cluster[1]:run(function()
    local Book = package.loaded.books
    assert(Book(name, { key = "backend:1" }):add "first") -- a route's guard keeps its keys apart from this one
    assert(Book(name .. "-later"):add "first")
  end)
  local response = cluster[1]:request { method = "POST", path = "/play/" .. name, body = body }
  cluster:sleep(1000)
  return {
    status = response.status, code = response.status ~= 200 and response.json.error.code,
    effects = effects_on(cluster, name), later = effects_on(cluster, name .. "-later"),
  }
end

-- The numbers of the servers that a text names, in its order.
local function servers_in(text, numbers)
  local found = {}
  for pid in text:gmatch "<[^>]*>" do found[#found + 1] = numbers[pid] end
  return found
end

local function run_chain(cluster, chain, is_wrapped)
  local pids, numbers, logged = {}, {}, #cluster:log()
  for i, node in ipairs(chain.nodes) do
    local text
    pids[i], text = cluster[node]:run(function()
      local state = {}
      local module = setmetatable({ init = function() return state end }, { __index = package.loaded.relay })
      local pid = assert(phub.gen_server.start(module))
      package.loaded.relay[i] = state
      return pid, tostring(pid)
    end)
    numbers[text] = i
  end
  local message = { hops = chain.hops, pids = pids, is_wrapped = is_wrapped }
  cluster[1]:run(function() phub.gen_server.cast(pids[1], message) end)
  cluster:sleep(chain.hops[1].timeout and 64000 or 1000)
  local seen = { outcomes = {}, deadlocks = {} }
  for text in cluster:log():sub(logged + 1):gmatch "wait for each other's replies: ([^\n]*)" do
    table.insert(seen.deadlocks, servers_in(text, numbers))
  end
  for i, node in ipairs(chain.nodes) do
    local outcomes = cluster[node]:run(function() return package.loaded.relay[i] end)
    for k, text in ipairs(outcomes) do outcomes[k] = text:find "<" and servers_in(text, numbers) or text end
    seen.outcomes[i] = outcomes
  end
  for i, node in ipairs(chain.nodes) do cluster[node]:run(function() phub.process.kill(pids[i], "kill") end) end
  return seen
end

-- The processes that run code of future.async, or of the keepers of routes.
local function leftovers(node)
  return node:run(function()
    local core, found = require "phub.core", {}
    for _, pid in ipairs(phub.process.list()) do
      local task = pid ~= phub.process.self() and core.process_view(pid).task
      local stack = task and task[1] and debug.traceback(task[1]) or ""
      local is_left = stack:find "/async%.lua" or stack:find "/unread%.lua" or stack:find "/attempt%.lua"
      if is_left then table.insert(found, stack) end
    end
    return found
  end)
end

describe("future.async around a call", function()
  it("changes nothing that a client or an operator observes", function()
    for seed = FIRST_SEED, FIRST_SEED + SEEDS - 1 do
      math.randomseed(seed)
      local cluster <close> = testing.cluster { nodes = 2, seed = seed, setup = setup }
      local label = "PHUB_SPEC_SEED=" .. seed .. ": "
      for i = 1, ROUTES do
        local steps = new_steps(0)
        local direct = run_route(cluster, "direct" .. i, steps, false)
        assert.same(direct, run_route(cluster, "wrapped" .. i, steps, true), label .. phub.json.encode(steps))
      end
      for _ = 1, CHAINS do
        local chain = new_chain()
        assert.same(run_chain(cluster, chain, false), run_chain(cluster, chain, true), label .. phub.json.encode(chain))
      end
      cluster:sleep(100)
      for _, node in ipairs(cluster) do assert.same({}, leftovers(node), label) end
    end
  end)
end)
