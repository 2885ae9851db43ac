-- Runs the code of the command `phub` in a simulated process of its own.
local core = require "phub.core"
local phub = require "phub"

local LONGEST_MS = 900000

---@class year.output
---@field code integer
---@field stdout string
---@field text string  with standard error

local function capture(stream)
  local parts = {}
  rawset(io, stream, {
    write = function(self, ...) return table.move({ ... }, 1, select("#", ...), #parts + 1, parts) and self end,
    flush = function(self) return self end,
  })
  return parts
end

local function main(name, words)
  local options = assert(require "phub.internal.node_options".complete {
    name = name, heartbeat_interval = 100, heartbeat_timeout = 60000, max_message = 1 << 30, max_queue = 1 << 31,
  })
  options.listen = nil
  assert(core.node_start(options))
  function phub.run(fn) return fn() end -- the loop runs already
  local stdout, stderr = capture "stdout", capture "stderr"
  local code = require "phub.command".main(words) or 0
  phub.node.stop()
  for module in pairs(package.loaded) do
    if module:find "^phub%.command" then package.loaded[module] = nil end -- these remember their cluster
  end
  return { code = code, stdout = table.concat(stdout), text = table.concat(stdout) .. table.concat(stderr) }
end

-- A process is kept for later commands, because loading its modules costs more than most commands.
local function take_process(site)
  local number = site.settings.nodes + 1
  while site.hosts[number] and site.hosts[number].state == "up" do number = number + 1 end
  local world, host = site.cluster.world, site.hosts[number]
  site.hosts[number] = { state = "up", ends = 0 }
  if host and host.state == "idle" then return number end
  world:begin(host and number)
  world:set_time(number, site.FIRST_TIME + site:now() // 1)
  world:call(number, "intercept_http")
  world:call(number, "allow_files")
  return number
end

---@param site year.site
---@param node? integer  for --at
---@param name string
---@param ... string
---@return year.output
return function(site, node, name, ...)
  local number = take_process(site)
  local _ <close> = setmetatable({}, { __close = function() -- the thread may be cancelled
    if site.hosts[number].state == "idle" then return end
    site.cluster.world:kill(number)
    site:note_end(number)
  end })
  local words = node and { name, "--at", site.cluster[node].name, ... } or { name, ... }
  site.cluster:note("phub " .. table.concat(words, " "), number)
  local output = site:request(number, LONGEST_MS, main, ("phub-%d@command"):format(#site.replies), words)
  assert(output, ("phub %s does not end"):format(name))
  site.hosts[number].state = "idle"
  site.cluster:note(("phub %s exits with %d: %s"):format(name, output.code, output.text:gsub("\n", " | ")), number)
  return output
end
