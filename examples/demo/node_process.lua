-- Starts and controls the OS processes of the demo's nodes. They run under phub.os_process, so none outlives the
-- driver. All of their files are in one temporary directory.
local gen_server = require "phub.gen_server"
local os_process = require "phub.os_process"
local process = require "phub.process"
local supervisor = require "phub.supervisor"

local node_process = {}

---@class demo.node
---@field short string  "node1"
---@field name string  "node1@127.0.0.1"
---@field state "starting"|"up"|"killed"|"ended"
---@field pid integer  of the OS process
---@field address? string  of its gateway
---@field count? integer  what the table on the screen shows
---@field monitor any  the monitor of the process that runs the program
local Node = {}
Node.__index = Node

local LUA = os.getenv("LUA") or "lua5.4"
local HERE = arg[0]:match("^(.-)[^/]*$")
local POLL_MS, LIMIT_MS = 10, 120000

local directory, programs
local started = {} ---@type demo.node[]

--- Quotes a word for the shell.
---@param s string
---@return string
local function quote(s)
  return "'" .. s:gsub("'", "'\\''") .. "'"
end

--- Creates the directory, and a supervisor that is linked to the caller.
function node_process.open()
  local mktemp <close> = assert(io.popen("mktemp -d -t phub-demo.XXXXXX"))
  directory = assert(mktemp:read("l"), "cannot create a temporary directory")
  programs = assert(supervisor.start_link {})
end

--- Kills the nodes that still run, and removes the directory.
---@return string logs  the output of the nodes that have not ended as planned
function node_process.close()
  gen_server.stop(programs)
  local logs = {}
  for _, n in ipairs(started) do
    if n.state ~= "ended" then logs[#logs + 1] = ("--- log of %s\n%s"):format(n.short, n:logged()) end
  end
  os.execute("rm -rf -- " .. quote(directory))
  return table.concat(logs)
end

-- Starts a Lua program, and waits until its output matches a pattern. The output goes to a file, so that it does
-- not garble the table on the screen.
---@return demo.node
---@return string capture
local function start(short, words, ready)
  local self = setmetatable({ short = short, name = short .. "@127.0.0.1", state = "starting" }, Node)
  local spec = assert(os_process.spec {
    id = short,
    cmd = { "sh", "-c", 'echo "pid $$"; exec "$@"', "sh", LUA, table.unpack(words) },
    env = { PHUB_LOG = "warn", XDG_RUNTIME_DIR = directory }, -- nodes find each other by name in that directory
    output = ("%s/%s.log"):format(directory, short),
    stop_signal = "KILL",
  })
  spec.restart = "temporary"
  started[#started + 1] = self
  local server = assert(supervisor.start_child(programs, spec))
  self.monitor = process.monitor(server)
  local deadline = process.now() + LIMIT_MS
  while not self:logged():find(ready) do
    if not process.alive(server) or process.now() > deadline then error(short .. " did not start", 0) end
    process.sleep(POLL_MS)
  end
  self.pid, self.state = math.tointeger(self:logged():match("pid (%d+)")), "up"
  return self, self:logged():match(ready)
end

--- Starts node.lua, and waits until it has connected to the driver.
---@param short string
---@param driver_address string
---@return demo.node
function node_process.start(short, driver_address)
  return (start(short, { HERE .. "node.lua", short .. "@127.0.0.1", driver_address }, "\nready\n"))
end

--- Starts `phub serve` on a free port, and waits until its gateway listens.
---@param short string
---@param file string  relative to examples/
---@param join string  the name of a node
---@param cluster_size integer
---@return demo.node
function node_process.serve(short, file, join, cluster_size)
  local self, address = start(short, {
    HERE .. "../../lua/bin/phub", "serve", HERE .. file, "--name", short, "--http", "127.0.0.1:0", "--trust-local",
    "--storage", directory .. "/" .. short, "--join", join, "--cluster-size", tostring(cluster_size),
  }, "\nServing [^\n]* at http://(%S+)\n")
  self.address = address
  return self
end

--- Sends a request to the control process of node.lua. Raises an error if the request fails or times out.
---@param request string
function Node:ask(request, argument)
  local answer, err = gen_server.call({ "control", self.name }, { request, argument }, LIMIT_MS)
  if err then error(("%s: %s: %s"):format(self.short, request, tostring(err)), 0) end
  if type(answer) == "table" and answer.error then
    error(("%s: %s"):format(self.short, answer.error), 0)
  end
  return answer
end

function Node:kill()
  self.state = "killed"
  assert(os.execute("kill -9 " .. self.pid))
end

--- Ends the OS process, if it still runs.
function Node:stop()
  supervisor.terminate_child(programs, self.short)
  self.state = "ended"
end

--- Returns the node's output so far.
function Node:logged()
  local file <close> = io.open(("%s/%s.log"):format(directory, self.short), "rb")
  return file and file:read("a") or ""
end

--- Waits for the OS process to exit. Raises an error unless its exit code is 0.
function Node:await_exit()
  local down = process.receive(function(m) return type(m) == "table" and m[2] == self.monitor end, LIMIT_MS)
  if not down or down[4] ~= "normal" then error(self.short .. " did not end well", 0) end
  self.state = "ended"
end

return node_process
