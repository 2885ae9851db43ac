-- gen_server.get_state: a call with an envelope, which no callback sees (lua/src/process/observe.c).
--
-- Other processes would take the envelope for a message. So the target's node is asked first.
local core = require "phub.core"
local schema = require "phub.internal.schema"

local server_state = {}

local DEFAULT_MS = 5000

--- Puts `find_here` to another node. phub.peer.ask replaces it.
---@type fun(node: string, dest: phub.pid|string, ms: number): phub.pid?, phub.error?
function server_state.ask_node(node) return nil, core.error("noconnection", node .. " is not in view") end

--- Raises if the calling code must not read a state. phub.app.once replaces it.
function server_state.check_caller() end

--- The gen_server of this node with that pid or name.
---@param dest phub.pid|string
---@return phub.pid?
---@return phub.error?  `noproc`, `invalid_argument`
function server_state.find_here(dest)
  local pid = type(dest) == "string" and core.whereis(dest) or dest
  local view = core.is_pid(pid) and core.process_view(pid)
  if not view then return nil, core.error("noproc", "no such process: " .. core.text(dest)) end
  if view.kind ~= "gen_server" then
    return nil, core.error("invalid_argument", core.text(dest) .. " is no gen_server")
  end
  return pid --[[@as phub.pid]]
end

---@return phub.pid?, phub.error?
local function find(node, dest, ms)
  if node == core.node_self() then return server_state.find_here(dest) end
  local pid, err = server_state.ask_node(node, dest, ms)
  if err and err.code == "node_receive_timeout" then return nil, core.error("timeout", err.message) end
  return pid, err
end

-- Sleepers are gen_servers, and so may be called unseen.
---@param dest { hub: any, child: string|phub.hub_child_spec }
---@param ms_left fun(): number
---@return phub.error?
local function check_child(dest, ms_left)
  local id = type(dest.child) == "table" and dest.child.id or dest.child
  local spec, _, _, waiting = core.child_lookup(dest.hub, id, { with_metadata = true })
  if spec and waiting and waiting ~= "asleep" then core.child_await(dest.hub, id, ms_left()) end
  local pid = core.get_pid(dest.hub, id)
  if not pid then return nil end
  local _, err = find(pid.node, pid, ms_left())
  if err and err.code ~= "noproc" and err.code ~= "noconnection" then return err end
end

---@param dest phub.server
---@param timeout? number
---@return any
---@return phub.error?
function server_state.get(dest, timeout)
  local is_child = type(dest) == "table" and dest.hub ~= nil and dest.child ~= nil
  local is_remote_name = type(dest) == "table" and type(dest[1]) == "string" and type(dest[2]) == "string"
  if not (is_child or is_remote_name or type(dest) == "string" or core.is_pid(dest)) then
    schema.argerror(1, "get_state", "pid, name, { name, node } or { hub, child }", dest)
  end
  if timeout ~= nil and not (type(timeout) == "number" and timeout >= 0) then
    schema.argerror(2, "get_state", "number of milliseconds", timeout)
  end
  server_state.check_caller()
  local deadline = core.now() + (timeout or DEFAULT_MS)
  local function ms_left() return math.max(0, deadline - core.now()) end
  local request = setmetatable({ op = "state" }, core.once_envelope)
  local pid, reply, err
  if is_child then
    err = check_child(dest --[[@as table]], ms_left)
    if not err then reply, err = core.server_call(dest, request, ms_left()) end
  else
    local node = is_remote_name and dest[2] or core.is_pid(dest) and (dest --[[@as any]]).node or core.node_self()
    pid, err = find(node, is_remote_name and dest[1] or dest, ms_left())
    if pid then reply, err = core.call_with_envelope(pid, request, ms_left()) end
  end
  if not reply then return nil, err end
  return reply.state
end

return server_state
