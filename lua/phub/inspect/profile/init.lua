-- The nodes' side of `phub profile`. The node that the command asks has the others record.
--
-- A recording has a lease, which the asked node renews while the command is connected. The lease is counted in
-- checks, so that it does not expire while the profiled code blocks its node.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local recording = require "phub.inspect.profile.recording"

local profile = {}

local CHECK_MS = 250
local LEASE_CHECKS = 12
local ANSWER_MS = 10000

local leases = {} ---@type table<string, integer>  the checks that are left, by the name of the command's node

---@param reader string
---@param ms number
---@return phub.profile.result?
---@return phub.error?
function profile.here(_, reader, ms)
  local running <close>, err = recording.start()
  if not running then return nil, err end
  local deadline = core.now() + ms
  leases[reader] = LEASE_CHECKS
  while leases[reader] > 0 and ms > 0 do
    leases[reader] = leases[reader] - 1
    core.sleep(math.min(CHECK_MS, ms))
    ms = deadline - core.now()
  end
  leases[reader] = nil
  local result = running:finish()
  result.has_expired = ms > 0
  return result
end

---@param reader string
function profile.renew_here(_, reader)
  if leases[reader] then leases[reader] = LEASE_CHECKS end
end

---@param reader string
local function keep_renewing(reader)
  while ask.has_command(reader) do
    ask.all({ "profile", "renew_here", reader }, CHECK_MS)
    core.sleep(CHECK_MS)
  end
end

--- Sends the stacks of each node as a part.
---@param say phub.peer.say
---@param reader string
---@param ms number
---@param node? string  default: all in view
---@return { cpu_ms: table<string, integer>, failed: table<string, phub.error>, expired: string[] }
function profile.all(say, reader, ms, node)
  local nodes = node and { node } or { core.node_self(), table.unpack(core.node_list()) }
  local renewer = core.spawn(function() keep_renewing(reader) end)
  local results, failed = ask.some(nodes, { "profile", "here", reader, ms }, ms + ANSWER_MS)
  core.kill(renewer, "kill")
  local answer = { cpu_ms = {}, failed = failed, expired = {} }
  for name, result in pairs(results) do
    say(result.stacks)
    answer.cpu_ms[name] = result.cpu_ms
    if result.has_expired then table.insert(answer.expired, name) end
  end
  return answer
end

return profile
