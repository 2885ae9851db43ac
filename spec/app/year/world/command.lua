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

-- A simulated kill runs no finalizer, so this function closes the files as the kernel would. Nil: the time is up.
local function run_until_kill(words, ms)
  local files, ended = {}, core.future_new()
  for module, field in pairs { [io] = "open", [core] = "snapshot_copy" } do
    local open = module[field]
    module[field] = function(...)
      local file, problem = open(...)
      files[#files + 1] = file
      return file, problem
    end
  end
  core.spawn(function() ended:resolve { pcall(require "phub.command".main, words) } end)
  local outcome = ended:await(ms)
  for _, file in ipairs(files) do pcall(file.close, file) end
  return outcome and select(2, assert(table.unpack(outcome)))
end

-- Keeps the single backup from which a point of an archive was made, as POINT.full.
local function keep_full_backups()
  local publish = core.publish_file
  function core.publish_file(from, to)
    local workspace = from:match "^(.*)/point$"
    if workspace then assert(os.rename(workspace .. "/backup", to .. ".full")) end
    return publish(from, to)
  end
  return setmetatable({}, { __close = function() core.publish_file = publish end })
end

local function main(name, words, kill_ms)
  local options = assert(require "phub.internal.node_options".complete {
    name = name, heartbeat_interval = 100, heartbeat_timeout = 60000, max_message = 1 << 30, max_queue = 1 << 31,
  })
  options.listen = nil
  assert(core.node_start(options))
  function phub.run(fn) return fn() end -- the loop runs already
  local stdout, stderr = capture "stdout", capture "stderr"
  local _ <close> = keep_full_backups()
  if kill_ms then return { code = run_until_kill(words, kill_ms) or 137, text = table.concat(stderr) } end
  local code = require "phub.command".main(words) or 0
  phub.node.stop()
  for module in pairs(package.loaded) do
    local is_command = module:find "^phub%.command" or module:find "^phub%.app%.command"
    if is_command then package.loaded[module] = nil end -- these remember their cluster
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
---@param ... string|{ kill_ms: number }  the last may be the time after which the process is killed
---@return year.output
return function(site, node, name, ...)
  local number = take_process(site)
  local _ <close> = setmetatable({}, { __close = function() -- the thread may be cancelled
    if site.hosts[number].state == "idle" then return end
    site.cluster.world:kill(number)
    site:note_end(number)
  end })
  local words = node and { name, "--at", site.cluster[node].name, ... } or { name, ... }
  local kill_ms = type(words[#words]) == "table" and table.remove(words).kill_ms
  site.cluster:note("phub " .. table.concat(words, " "), number)
  local output = site:request(number, LONGEST_MS, main, ("phub-%d@command"):format(#site.replies), words, kill_ms)
  assert(output, ("phub %s does not end"):format(name))
  if not kill_ms then site.hosts[number].state = "idle" end
  site.cluster:note(("phub %s exits with %d: %s"):format(name, output.code, output.text:gsub("\n", " | ")), number)
  return output
end
