-- Children end, or only obey, while they move between this release and the previous one. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/endings.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local ENVIRONMENTS = {
  new = {},
  old = {
    LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
    LUA_CPATH = other .. "/build/release/?.so;;",
  },
}
local WAIT_MS = 60000

-- A child's id names its behaviour. All of them are transient, and stay on their node until it leaves.
local SETUP = [[
  local migration, handover = ...
  local process, gen_server = phub.process, phub.gen_server
  local job = {}
  local function await_move(id)
    repeat process.sleep(5) until not phub.get_pid("h", id) or phub.get_pid("h", id) ~= process.self()
    process.sleep(100)
  end
  function job.start(id) return gen_server.start_link(job, id) end
  function job.init(id)
    process.trap_exit(id ~= "terminates")
    return { id = id, count = 0 }
  end
  function job.handle_call(state)
    state.count = state.count + 1
    return state.count
  end
  function job.handle_cast(state)
    state.is_done = true
    job[state.id] = true
    if state.id == "finishes" then await_move(state.id) end
    return gen_server.stopping "normal"
  end
  function job.terminate(state)
    if state.is_done and state.id == "terminates" then await_move(state.id) end
  end
  function job.start_plain()
    return process.spawn_link(function()
      process.trap_exit(true)
      for message in function() return process.receive() end do
        if message[1] == "EXIT" then return end
        if message[2] == "send_handover_state" then
          process.send(message[3], { "process_hub", "handover", message[4], { state = true } })
        end
      end
    end)
  end
  package.loaded.job = job

  local first_node = { name = "first_node", sticky = true, init = function() end }
  function first_node.children_init() return true end
  function first_node.belongs_to(_, _, ids, _, nodes)
    assert(not job.fails, "no answer")
    local places = {}
    for _, id in ipairs(ids) do places[id] = { nodes[1] } end
    return places
  end
  assert(phub.start_link {
    hub_id = "h",
    distribution_strategy = first_node,
    migration_strategy = phub.strategy.migration[migration] { handover = handover },
  }) ]]
local START = [[
  local specs = { { id = "obeys", start = { "job", "start_plain" }, restart = "transient" } }
  for _, id in ipairs { "counts", "finishes", "terminates" } do
    specs[#specs + 1] = { id = id, start = { "job", "start", { id } }, restart = "transient" }
  end
  assert(phub.start_children("h", specs, { awaitable = true }):await():format())
  assert(phub.call("h", "counts", "add") == 1) ]]
local BEGIN_TO_END = [[
  local job = package.loaded.job
  for _, id in ipairs { "finishes", "terminates" } do
    assert(phub.cast("h", id, "finish"))
    repeat phub.process.sleep(5) until job[id]
  end
  job.fails = ... ]]
local LIST = [[
  local ids = {}
  for id, child in pairs(phub.registry_dump "h") do ids[#ids + 1] = next(child.instances) and id or id .. "?" end
  table.sort(ids)
  return table.concat(ids, " ") ]]

local function run(migration, handover, from, to)
  local c = cluster.start(0, { hub = false })
  local leaver = c:add { env = ENVIRONMENTS[from] }
  local successor = c:add { env = ENVIRONMENTS[to] }
  leaver:eval(SETUP, migration, handover)
  leaver:eval_within(WAIT_MS, START)
  successor:eval(SETUP, migration, handover)
  eventually(function() return #leaver:eval "return phub.nodes 'h'" == 1 end, WAIT_MS)
  assert(leaver:eval "return next(phub.process_list('h', 'local'))", "the children have moved too early")
  leaver:eval_within(WAIT_MS, BEGIN_TO_END, handover)
  leaver:eval_within(WAIT_MS, "phub.stop 'h'")
  eventually(function() return successor:eval(LIST) == "counts obeys" end, WAIT_MS)
  local count = successor:eval_within(WAIT_MS, "return phub.call('h', 'counts', 'add', 40000)")
  assert(count == (handover and 2 or 1), ("%s, %s to %s: the count is %s"):format(migration, from, to, count))
  for _, node in ipairs(c) do node:kill() end
  c:stop()
end

for _, migration in ipairs { "hot_swap", "cold_swap" } do
  for _, handover in ipairs { false, true } do
    run(migration, handover, "new", "old")
    run(migration, handover, "old", "new")
  end
end
print("ok", "children that end during a move stay ended, and all others move in both directions")
