-- `phub ready`: the gate between two nodes of a rolling restart.
local command = require "phub.command"
local core = require "phub.core"
local links = require "phub.command.base.link"
local out = require "phub.command.base.print"

local OTHERS_MS, POLL_MS = 3000, 250

---@param problem phub.problem
---@return boolean
local function allows_stop(problem)
  for _, kind in ipairs(require "phub.inspect.problem_kinds") do
    if kind.name == problem.kind then return kind.allows_stop == true end
  end
  return problem.allows_stop == true -- of a later release
end

-- After a repair, an absent node is no problem of `phub status`. But its cluster may have no second node to spare.
---@param hub phub.inspect.hub
---@return boolean
local function needs_all_present(hub)
  local voters = hub.voters or 0
  local majority = voters // 2 + 1
  return #hub.nodes < voters and #hub.nodes == majority
end

---@param status table
---@return string[]
local function obstacles_in(status)
  local obstacles = {}
  for _, problem in ipairs(status.problems) do
    if not allows_stop(problem) then
      local hub = problem.hub and ("hub %s: "):format(problem.hub) or ""
      local nodes = problem.nodes and (" [%s]"):format(table.concat(problem.nodes, ", ")) or ""
      table.insert(obstacles, ("%s%s%s. %s"):format(hub, problem.text, nodes, problem.advice))
    end
  end
  for _, hub in ipairs(status.hubs) do
    if needs_all_present(hub) then
      table.insert(obstacles, ("hub %s: has %d of its %d nodes, and would lose its quorum. Start each absent node, " ..
        "or run `phub forget NODE` if it is gone for good."):format(hub.id, #hub.nodes, hub.voters))
    end
  end
  return obstacles
end

---@param at? string
---@return integer code
---@return string[] obstacles
local function poll(at)
  local link, problem = links.open(at, { only_reads = true })
  if not link then return command.UNREACHABLE, { problem } end
  local status, err = links.read_status(link, OTHERS_MS)
  if err and err.code == "old_members" then return command.NO, { tostring(err) } end
  if not status then return command.UNREACHABLE, { tostring(err) } end
  local obstacles = obstacles_in(status)
  return obstacles[1] and command.NO or command.DONE, obstacles
end

---@param at? string
---@param deadline number
---@return integer code
---@return string[] obstacles
local function poll_until(at, deadline)
  local last_shown
  while true do
    local code, obstacles = poll(at)
    if code == command.DONE or core.now() >= deadline then return code, obstacles end
    if obstacles[1] ~= last_shown then out.complain("waiting: " .. obstacles[1]) end
    last_shown = obstacles[1]
    core.sleep(POLL_MS)
  end
end

---@param given table
---@return integer
local function run(given)
  local seconds = tonumber(given.wait or "0")
  if not seconds or seconds < 0 then return command.misused "--wait: a number of seconds expected" end
  local code, obstacles = command.NO, { "interrupted" }
  require "phub".run(function() code, obstacles = poll_until(given.at, core.now() + seconds * 1000.0) end)
  if given.json then
    out.json { ready = code == command.DONE, obstacles = obstacles }
  else
    out.line(code == command.DONE and "ready" or "not ready")
    for _, obstacle in ipairs(obstacles) do out.line("  " .. out.plain(obstacle)) end
  end
  return code
end

return {
  summary = "succeeds when the next node may safely be stopped",
  notes = [[
Ask the node that you have just started. Unlike phub status, this command ignores faults of the program, such as
suspended actors, so that their fix can be deployed.]],
  asks = false,
  options = {
    at = { value = "NODE", help = "the name or address of a node (default: PHUB_NODE, or a local node)" },
    wait = { value = "SECONDS", help = "keep trying for this long, also while the node cannot be reached" },
    json = { help = "print JSON" },
  },
  run = run,
}
