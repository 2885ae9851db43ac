-- What in_memory_spec.lua shares with its counterpart in spec/app.
local commands = require "spec.support.commands"
local os_process = require "spec.support.os_process"

local UNSET = { PHUB_IN_MEMORY = false }

local REMEDIES = "storage, a directory.*storage = false.*PHUB_IN_MEMORY=1"
local WAIT_MS = 30000

local PRELUDE = [[
  local phub, meters = require "phub", require "spec.support.meters"
  local function told(result, err) return result or ("%s %s: %s"):format(err.code, err.key, err.reason or err) end
]]

local function assert_refused(text) assert.matches("^invalid_config storage: .*" .. REMEDIES, tostring(text)) end

--- What a program prints, and its log. `start_node()` makes it a node.
local function run(code, env, join)
  local start = ("local function start_node() return phub.node.start { name = %q, join = { %s } } end\n")
    :format(commands.name() .. "@127.0.0.1", join and ("%q"):format(join) or "")
  local process = os_process.lua(PRELUDE .. start .. code, { env = env or UNSET })
  assert.same({ code = 0 }, process:wait(WAIT_MS), process.errors)
  return process.out, process.errors
end

return {
  UNSET = UNSET,
  REMEDIES = REMEDIES,
  WAIT_MS = WAIT_MS,
  PRELUDE = PRELUDE,
  assert_refused = assert_refused,
  run = run,
}
