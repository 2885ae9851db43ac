-- Runs the command `phub` on a further host of a simulated cluster.
local core = require "phub.core"
local phub = require "phub"

local function start_node(name)
  local options = assert(require "phub.internal.node_options".complete {
    name = name, heartbeat_interval = 100, heartbeat_timeout = 60000, max_message = 1 << 30, max_queue = 1 << 31,
  })
  options.listen = nil
  assert(core.node_start(options))
end

local function main(name, words)
  if not core.node_started() then start_node(name) end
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

local function add_host(node, delay_ms)
  local cluster = node.cluster
  local number = cluster.world:begin()
  cluster.world:call(number, "allow_files")
  if delay_ms then cluster.world:delay(number, node.number, delay_ms, delay_ms) end
  local name = ("phub-%d@command"):format(number)
  return setmetatable({ number = number, name = name, cluster = cluster }, getmetatable(node))
end

local function aimed_at(node, words) return { words[1], "--at", node.name, table.unpack(words, 2) } end

local simulated_command = {}

--- Returns the command's host at once, for `finish` or a kill.
function simulated_command.start(node, words, delay_ms)
  local host = add_host(node, delay_ms)
  host:run(function(...)
    local arguments, outcome = { ... }, core.future_new()
    _G.outcome = outcome
    core.spawn(function() outcome:resolve { pcall(main, table.unpack(arguments)) } end)
  end, host.name, aimed_at(node, words))
  return host
end

--- Waits for the command. Returns the exit code and all output.
function simulated_command.finish(host)
  local code, text = host:run(function() return select(2, _G.assert(table.unpack(_G.outcome:await()))) end)
  host.cluster.world:kill(host.number)
  return code, text
end

--- Returns a function like this module, which runs all of its commands on one host. That is much cheaper for many.
--- Add no node to the cluster afterwards, because the host has taken the next number.
function simulated_command.session(cluster)
  local host = add_host(cluster[1])
  return function(node, words)
    return host:run(function(...)
      local code, text = main(...)
      while core.node_list()[1] do -- or the next command would use this link
        core.node_disconnect(core.node_list()[1])
        core.sleep(1)
      end
      return code, text
    end, host.name, aimed_at(node, words))
  end
end

--- Asks `node`, over a link on which bytes take `delay_ms`. Returns the exit code and all output.
return setmetatable(simulated_command, {
  __call = function(_, ...) return simulated_command.finish(simulated_command.start(...)) end,
})
