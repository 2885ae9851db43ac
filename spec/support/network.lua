-- Links that are real, for specs: each node of a cluster has a network namespace of its own on one
-- bridge, and what a network does to links can be done to them.
--
--   local net = network.open(3)                 -- raises where that is not permitted: network.missing()
--   local c = cluster.start(0)
--   local a = c:add(net:host(1))                -- a node there, at net:address(1)
--   net:cut(1, 2)                               -- nothing of 1 reaches 2
--   net:split({ 1 }, { 2, 3 })                  -- both ways, each of one to each of the other
--   net:heal()
--   net:down(3) net:up(3)                       -- its interface
--   net:slow(3, "64kbit") net:fast(3)           -- both ways
--   net:delay(200)                              -- all that nodes started from now on say, one way
--   net:close()
--
-- A namespace lives as long as the process that holds it, which ends with its stdin: so nothing is
-- left behind, however the spec ends.
local os_process = require "spec.support.os_process"

local network = {}
local Network = {}
Network.__index = Network

local PORT = 7000
local BEHIND = 100 -- the relay in front of host n has the address of host BEHIND + n

local TOOL = { LD_PRELOAD = false } -- a sanitizer's runtime is none of the tools' business
local HELD = { "--net", "sh", "-c", "echo held; exec cat" }

local function inside(holder)
  return { "nsenter", ("--net=/proc/%d/ns/net"):format(holder.pid) }
end

local function hold(name)
  local holder = os_process.start("unshare", { args = HELD, env = TOOL, name = "namespace of " .. name })
  holder:expect "^held$"
  return holder
end

local function sh(command)
  return os_process.sh(command, 20000, { env = TOOL })
end

local function run(holder, commands)
  local result, output, errors = sh(table.concat(inside(holder), " ") .. " sh -ec '" .. commands .. "'")
  if result.code ~= 0 then error(commands .. "\n" .. errors, 3) end
  return output
end

--- Why there can be no network here, or nil.
function network.missing()
  for _, tool in ipairs { "unshare", "nsenter", "ip", "nft", "tc" } do
    if sh("command -v " .. tool).code ~= 0 then return tool .. " is not installed" end
  end
  local result, _, errors = sh "unshare --net true"
  if result.code ~= 0 then return "network namespaces are not permitted: " .. errors:gsub("%s+$", "") end
end

function Network:address(i)
  return ("10.77.0.%d:%d"):format(self.ms and BEHIND + i or i, PORT)
end

local function plug(self, i)
  local holder = hold("host " .. i)
  self.hosts[i] = holder
  run(self.bridge, ([[
    ip link add v%d type veth peer name eth0 netns %d
    ip link set v%d master br0 up]]):format(i, holder.pid, i))
  run(holder, ([[
    ip link set lo up
    ip address add 10.77.0.%d/24 dev eth0
    ip link set eth0 up
    nft "add table inet cut; add set inet cut from { type ipv4_addr; };
      add chain inet cut in { type filter hook input priority 0; };
      add rule inet cut in ip saddr @from drop"]]):format(i))
end

--- n hosts and a bridge.
---@param n integer
function network.open(n)
  local self = setmetatable({ hosts = {}, cuts = {}, isolated = {} }, Network)
  self.dir = os.tmpname()
  os.remove(self.dir)
  self.bridge = hold "the bridge"
  run(self.bridge, "ip link set lo up; ip link add br0 type bridge; ip link set br0 up")
  for i = 1, n do plug(self, i) end
  assert(sh("for i in $(seq " .. n .. "); do mkdir -p -m 700 " .. self.dir .. "/$i; done").code == 0)
  return self
end

--- Options of Cluster:add for a node on host i.
---@param i integer
---@param join? integer[]  hosts; default: the first one of the cluster
---@param more? string  fields of node.start
function Network:host(i, join, more)
  local addresses = {}
  for k, other in ipairs(join or {}) do addresses[k] = ("%q"):format(self:address(other)) end
  return {
    node = ("{ listen = '10.77.0.%d:%d', advertise = %q, %s %s }"):format(i, PORT, self:address(i),
      join and ("join = { %s },"):format(table.concat(addresses, ", ")) or "", more or ""),
    within = inside(self.hosts[i]),
    env = { XDG_RUNTIME_DIR = self.dir .. "/" .. i }, -- hosts do not see each other's files
  }
end

--- Nothing that host a sends reaches host b.
function Network:cut(a, b)
  run(self.hosts[b], ("nft \"add element inet cut from { 10.77.0.%d }\""):format(a))
  self.cuts[b] = self.cuts[b] or {}
  self.cuts[b][a] = true
end

--- Does anything of one not reach the other?
function Network:is_cut(a, b)
  return (self.cuts[a] or {})[b] or (self.cuts[b] or {})[a] or false
end

--- Nothing passes between a host of one list and one of the other.
function Network:split(one, other)
  for _, a in ipairs(one) do
    for _, b in ipairs(other) do
      self:cut(a, b)
      self:cut(b, a)
    end
  end
end

--- From one moment to the next, nothing passes between the host and any other. Its interface stays up.
function Network:isolate(i)
  run(self.bridge, ("ip link set v%d nomaster"):format(i))
  self.isolated[i] = true
end

--- Undoes all cuts.
function Network:heal()
  for i in pairs(self.cuts) do run(self.hosts[i], "nft flush set inet cut from") end
  for i in pairs(self.isolated) do run(self.bridge, ("ip link set v%d master br0"):format(i)) end
  self.cuts, self.isolated = {}, {}
end

function Network:set_mtu(bytes)
  for i, host in ipairs(self.hosts) do
    run(host, "ip link set eth0 mtu " .. bytes)
    run(self.bridge, ("ip link set v%d mtu %d"):format(i, bytes))
  end
end

--- Each TCP segment of later connections travels as a packet of its own.
function Network:disable_offload()
  for _, host in ipairs(self.hosts) do run(host, "ip link set eth0 gso_max_segs 1") end
end

--- Packets of more than so many bytes vanish on their way to and from the host.
function Network:lose_large_packets(i, bytes)
  self:disable_offload()
  for other, host in ipairs(self.hosts) do
    local from = other == i and "iifname eth0" or "ip saddr 10.77.0." .. i
    run(host, ('nft "add rule inet cut in %s meta length gt %d drop"'):format(from, bytes))
  end
end

function Network:down(i) run(self.hosts[i], "ip link set eth0 down") end

function Network:up(i) run(self.hosts[i], "ip link set eth0 up") end

--- Connections that are made from now on have a window of a few KB, so that those of a host fit in the queue of `slow`.
--- A queue that overflows is an outage: TCP then waits 5 to 10 s before it sends a lost packet again.
function Network:limit_windows()
  for _, host in ipairs(self.hosts) do
    run(host, [[
      echo 4096 4096 4096 >/proc/sys/net/ipv4/tcp_rmem
      ip route replace 10.77.0.0/24 dev eth0 rto_min 2s]])
  end
end

--- A modem's link: so many bits a second both ways, and a queue that is two seconds long at 64kbit.
---@param rate string  as tc has it
function Network:slow(i, rate)
  local tbf = "root tbf rate " .. rate .. " burst 2k limit 16k"
  run(self.hosts[i], "tc qdisc replace dev eth0 " .. tbf)
  run(self.bridge, ("tc qdisc replace dev v%d %s"):format(i, tbf))
end

--- How many bytes host i has sent over its slow link, and how many packets that link has dropped in either direction.
function Network:slow_traffic(i)
  local sent = run(self.hosts[i], "tc -s qdisc show dev eth0")
  local received = run(self.bridge, ("tc -s qdisc show dev v%d"):format(i))
  return tonumber(sent:match "Sent (%d+)"), sent:match "dropped (%d+)" + received:match "dropped (%d+)"
end

--- How often in a row the retransmission timer of the host's connection has expired and been doubled.
function Network:backoffs(i)
  return tonumber(run(self.hosts[i], "ss -tin state established"):match "backoff:(%d+)") or 0
end

function Network:fast(i)
  run(self.hosts[i], "tc qdisc delete dev eth0 root")
  run(self.bridge, ("tc qdisc delete dev v%d root"):format(i))
end

--- Nodes started from now on are reached through a relay that keeps every byte for so long. Cuts do
--- not see who is behind it.
function Network:delay(ms)
  self.ms = ms
  local args, addresses = { tostring(ms) }, {}
  for i in ipairs(self.hosts) do
    addresses[i] = ("ip address add 10.77.0.%d/24 dev br0"):format(BEHIND + i)
    args[i + 1] = self:address(i) .. "=" .. ("10.77.0.%d:%d"):format(i, PORT)
  end
  run(self.bridge, table.concat(addresses, "\n"))
  self.relay = os_process.script("spec/support/relay_main.lua", { args = args, within = inside(self.bridge) })
  self.relay:expect "^ready$"
end

--- Ends all namespaces; the nodes have ended before.
function Network:close()
  local holders = { self.bridge, self.relay, table.unpack(self.hosts) }
  for _, holder in pairs(holders) do holder:close_stdin() end
  for _, holder in pairs(holders) do holder:wait() end
  sh("rm -rf " .. self.dir)
  local ended = self.relay and self.relay.result
  if ended and ended.code ~= 0 then error(("the relay failed: %s\n%s"):format(next(ended), self.relay.errors), 2) end
end

return network
