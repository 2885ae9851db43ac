-- What before_stop_spec.lua shares with its counterpart in spec/app.
local os_process = require "spec.support.os_process"

local PRELUDE = [[
  local phub = require "phub"
  local node, process = phub.node, phub.process
  io.stdout:setvbuf "line"
  local echo = { init = function() return {} end, handle_call = function(_, message) return message end }
  package.loaded.echo = { start = function() return phub.gen_server.start_link(echo) end }
  local function start_node(shutdown_timeout)
    local name = ("before-stop-%d@127.0.0.1"):format(require "luv".os_getpid())
    assert(node.start { name = name, shutdown_timeout = shutdown_timeout or math.huge })
  end
  local function start(shutdown_timeout)
    start_node(shutdown_timeout)
    assert(phub.start_link { hub_id = "h" })
  end
  local function flush(text)
    process.sleep(20)
    print((assert(phub.call("h", { id = text, start = { "echo", "start" } }, text))))
  end
]]

-- Sends SIGTERM to a program that prints "ready".
local function run(code)
  local p = os_process.lua(PRELUDE .. code)
  if code:find "ready" then
    p:expect "^ready"
    p:signal "term"
  end
  local result = p:wait()
  return p.out:gsub("ready\n", ""):gsub("\n", " "):match "^(.-) ?$", result.code, p.errors
end

return { run = run }
