-- The demo: lua5.4 examples/demo/demo.lua [FOLDER]
--
-- The first act, deposits.lua, shows actors behind HTTP. The second act shows supervised processes:
-- three nodes, each an OS process, run one child per text file. Each child counts the words in its
-- file and keeps the count. The demo kills one node with -9, and later adds a fourth. After each step
-- it calls every child by id and compares the sum with that of `wc -w`. Children that move
-- to the fourth node keep their counts, so no file is read again.
--
-- On a mismatch or any other failure, the demo prints a message and exits with code 1.
--
-- The driver (this program) is a node too, but runs no hub. It sends requests to demo/control.lua.
package.path = arg[0]:match("^(.-)[^/]*$") .. "../?.lua;" .. package.path

local phub = require "phub"
local crypto = require "phub.crypto"
local node = require "phub.node"
local process = require "phub.process"
local files = require "demo.files"
local run_deposits = require "demo.deposits"
local node_process = require "demo.node_process"
local screen = require "demo.screen"

local POLL_MS = 20
local LIMIT_MS = 60000
local QUIET_MS = 500   -- the placement counts as stable after this long without a change
local MAX_ID = 1024    -- maximum length of a child id, in bytes

local nodes = {} ---@type demo.node[]  the nodes of the second act, in order
local paths, ids = {}, {}
local say = screen.say

local function live()
  local list = {}
  for _, n in ipairs(nodes) do
    if n.state == "up" then list[#list + 1] = n end
  end
  return list
end

-- ---- children ------------------------------------------------------------------------------

local function child_specs()
  local specs = {}
  for i, path in ipairs(paths) do
    local id = #path <= MAX_ID and path or ("%d:%s"):format(i, path:sub(-MAX_ID // 2))
    ids[i] = id
    specs[i] = { id = id, start = { "demo.wordcount", "start", { path } } }
  end
  return specs
end

-- Queries the cluster through one node and displays the result.
local function survey(observer)
  local seen = observer:ask("survey")
  for _, n in ipairs(nodes) do
    if n.state == "up" then n.count = seen.on[n.name] or 0 end
  end
  screen.update(nodes, "children", #ids)
  return seen
end

-- True if every child has exactly one instance, on a live node.
local function is_whole(seen)
  local running = 0
  for _, n in ipairs(live()) do
    running = running + (seen.on[n.name] or 0)
  end
  return seen.children == #ids and seen.single == #ids and running == #ids
end

local function wait_until(what, observer, is_done)
  local deadline = process.now() + LIMIT_MS
  while true do
    local seen = survey(observer)
    if is_done(seen) then return seen end
    if process.now() > deadline then
      error(("%s: not within %d s (%d of %d children run once)")
        :format(what, LIMIT_MS // 1000, seen.single, #ids), 0)
    end
    process.sleep(POLL_MS)
  end
end

local function wait_for_nodes(observer)
  return wait_until("the nodes see each other", observer, function(seen)
    return #seen.nodes == #live()
  end)
end

-- Waits until every child has exactly one instance and nothing has moved for a while.
local function wait_until_settled(observer)
  local last, since = "", process.now()
  wait_until("the children settle", observer, function(seen)
    local state = {}
    for _, n in ipairs(live()) do
      state[#state + 1] = seen.on[n.name] or 0
    end
    local now = table.concat(state, " ")
    if now ~= last or not is_whole(seen) or seen.moving then last, since = now, process.now() end
    return process.now() - since >= QUIET_MS
  end)
end

-- Calls every child by id through one node, and compares the sum with that of wc.
local function check_sum(asked)
  local counts = asked:ask("count", ids).counts
  local sum, answers = 0, 0
  for _, id in ipairs(ids) do
    sum = sum + counts[id].words
    answers = answers + 1
  end
  local expected, err = files.wc(paths)
  if not expected then error(err, 0) end
  screen.table(nodes, "children", #ids)
  say("  asked %d children through %s: %d words; wc -w: %d words%s", answers, asked.short, sum,
    expected, sum == expected and "" or "  <-- DIFFER")
  if sum ~= expected then
    error(("the children count %d words, wc counts %d"):format(sum, expected), 0)
  end
  return counts
end

-- ---- stages --------------------------------------------------------------------------------

local function start_node()
  local n = node_process.start("node" .. #nodes + 1, node.address())
  nodes[#nodes + 1] = n
  -- The node has connected to the driver. Wait until this side sees the connection too.
  local deadline = process.now() + LIMIT_MS
  while not table.concat(node.list(), " "):find(n.name, 1, true) do
    if process.now() > deadline then error(n.short .. " did not connect", 0) end
    process.sleep(POLL_MS)
  end
  return n
end

local function stage_start()
  say("Three nodes, %d files", #paths)
  for _ = 1, 3 do
    start_node()
  end
  for _, n in ipairs(nodes) do
    wait_for_nodes(n)
  end
  local began, answer = process.now(), nil
  process.spawn_link(function()
    answer = table.pack(pcall(nodes[1].ask, nodes[1], "start", child_specs()))
  end)
  while not answer do
    survey(nodes[1])
    process.sleep(POLL_MS)
  end
  if not answer[1] then error(answer[2], 0) end
  local took = process.now() - began
  wait_until("the children start", nodes[1], is_whole)
  say("  started %d children in %.0f ms", answer[2].started, took)
  check_sum(nodes[1])
end

local function stage_kill()
  local victim, observer = nodes[2], nodes[1]
  say("\nkill -9 %s, which runs %d children", victim.short, victim.count)
  local began = process.now()
  victim:kill()
  victim.count = nil
  wait_until("recovery", observer, is_whole)
  say("  every child runs again, once, after %.0f ms", process.now() - began)
  check_sum(nodes[3])
end

-- Describes the moves ("12 children moved: 7 from node1, 5 from node3") and names some of the children.
local function show_moves(before, after)
  local short, from, moved = {}, {}, {}
  for _, n in ipairs(nodes) do
    short[n.name] = n.short
  end
  for _, id in ipairs(ids) do
    if before[id] ~= after[id] then
      moved[#moved + 1] = ("%s: %s -> %s"):format(id, short[before[id]], short[after[id]])
      from[short[before[id]]] = (from[short[before[id]]] or 0) + 1
    end
  end
  local parts = {}
  for _, n in ipairs(nodes) do
    if from[n.short] then parts[#parts + 1] = ("%d from %s"):format(from[n.short], n.short) end
  end
  say("  %d children moved%s", #moved, #parts > 0 and ": " .. table.concat(parts, ", ") or "")
  for i = 1, math.min(#moved, 3) do
    say("    %s", moved[i])
  end
  if #moved > 3 then say("    ...") end
end

local function stage_join()
  local before = nodes[1]:ask("homes")
  local began = process.now()
  local newcomer = start_node()
  say("\n%s joins", newcomer.short)
  for _, n in ipairs(live()) do
    wait_for_nodes(n)
  end
  wait_until_settled(newcomer)
  say("  settled after %.0f ms", process.now() - began - QUIET_MS)
  show_moves(before, newcomer:ask("homes"))
  for id, count in pairs(check_sum(newcomer)) do
    if count.counted_on ~= before[id] then error(id .. " was counted again", 0) end
  end
  say("  the children that moved took their counts along")
end

local function stage_end()
  say("\nThe nodes leave")
  for _, n in ipairs(live()) do
    n:ask("leave")
  end
  for _, n in ipairs(live()) do
    n:await_exit()
  end
end

-- ---- main ----------------------------------------------------------------------------------

local function play()
  screen.heading("1. Actors: wallets behind HTTP")
  run_deposits()
  say("")
  screen.heading("2. Supervised processes: counting words")
  stage_start()
  stage_kill()
  stage_join()
  stage_end()
end

-- The acts run in a process of their own, so that this one can clean up after a failure or a signal.
---@return integer exit_code
local function main()
  process.trap_exit(true)
  local name = ("driver-%s@127.0.0.1"):format(crypto.hex(crypto.random(4)))
  assert(node.start { name = name, shutdown_timeout = LIMIT_MS })
  node_process.open()
  local player = process.spawn_link(function()
    local ok, problem = xpcall(play, function(e) return type(e) == "string" and e or debug.traceback(tostring(e)) end)
    if not ok then process.exit(problem) end
  end)
  local reason = process.receive()[3]
  process.kill(player, "kill")
  node.stop()
  local logs = node_process.close()
  -- Ctrl-C also ends a command such as wc, whose failure may arrive before the signal.
  local is_interrupted = reason == "shutdown" or process.receive(function(m) return m[3] == "shutdown" end, 0)
  if is_interrupted then
    say("\nInterrupted.")
  elseif reason == "normal" then
    say("Every sum was right.")
  else
    say("\nDEMO FAILED: %s\n%s", tostring(reason), logs)
  end
  return reason == "normal" and 0 or 1
end

local function usage(err)
  io.stderr:write("demo: ", err, "\n")
  os.exit(2)
end

if #arg > 1 then usage("one folder at most") end
local list, err
if arg[1] then
  list, err = files.of_folder(arg[1])
else
  list, err = files.default()
end
if not list then usage(err) end
paths = list

os.exit(phub.run(main))
