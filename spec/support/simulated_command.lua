-- Runs the command `phub` on a further host of a simulated cluster.
local core = require "phub.core"
local phub = require "phub"

local function main(name, words)
  local options = assert(require "phub.internal.node_options".complete {
    name = name, heartbeat_interval = 100, heartbeat_timeout = 60000, max_message = 1 << 30, max_queue = 1 << 31,
  })
  options.listen = nil
  assert(core.node_start(options))
  function phub.run(fn) return fn() end -- the loop runs already
  local parts = {}
  local output = {
    write = function(self, ...) return table.move({ ... }, 1, select("#", ...), #parts + 1, parts) and self end,
    flush = function(self) return self end,
  }
  rawset(io, "stdout", output)
  rawset(io, "stderr", output)
  local code = require "phub.command".main(words) or 0
  return code, table.concat(parts)
end

--- Asks `node`, over a link on which bytes take `delay_ms`. Returns the exit code and all output.
return function(node, words, delay_ms)
  local cluster = node.cluster
  local number = cluster.world:begin()
  cluster.world:call(number, "allow_files")
  if delay_ms then cluster.world:delay(number, node.number, delay_ms, delay_ms) end
  local name = ("phub-%d@command"):format(number)
  local host = setmetatable({ number = number, name = name, cluster = cluster }, getmetatable(node))
  local code, text = host:run(main, name, { words[1], "--at", node.name, table.unpack(words, 2) })
  cluster.world:kill(number)
  return code, text
end
