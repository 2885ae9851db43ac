-- A cluster of etcd with its default settings, whose leader meets a fault while a client writes through a follower.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local etcd = {}

local CLIENT_PORT, PEER_PORT, LIMIT_MS = 2379, 2380, 60000

-- Prints the duration of each write. etcd holds a request for 7 s if the leader has lost it, so the client repeats
-- a request after 250 ms.
local WRITER = [[
  local socket, http = require "socket", require "socket.http"
  http.TIMEOUT = 0.25
  io.stdout:setvbuf "line"
  while true do
    local began = socket.gettime()
    while select(2, http.request(... .. "/v3/kv/put", '{"key":"aw==","value":"dg=="}')) ~= 200 do socket.sleep(0.01) end
    print(socket.gettime() - began)
    socket.sleep(0.01)
  end ]]
local STATUS = [[ print((require "socket.http".request(... .. "/v3/maintenance/status", "{}"))) ]]

function etcd.is_installed() return os_process.sh "command -v etcd".code == 0 end

local function url(net, host, port) return ("http://%s:%d"):format(net:address(host):match "[^:]+", port) end

local function start_member(net, count, host, folder)
  local peers, client, peer = {}, url(net, host, CLIENT_PORT), url(net, host, PEER_PORT)
  for i = 1, count do peers[i] = ("m%d=%s"):format(i, url(net, i, PEER_PORT)) end
  return os_process.start("etcd", { within = net:host(host).within, args = {
    "--name", "m" .. host, "--data-dir", folder .. "/" .. host, "--initial-cluster", table.concat(peers, ","),
    "--listen-client-urls", client, "--advertise-client-urls", client,
    "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
  } })
end

local function await_ready(member) member:expect_error("ready to serve client requests", LIMIT_MS) end

local function start_client(net, count, host, code)
  return os_process.lua(code, { args = { url(net, host, CLIENT_PORT) }, within = net:host(count + 1).within })
end

local function find_leader(net, count)
  for host = 1, count do
    local client = start_client(net, count, host, STATUS)
    client:wait(LIMIT_MS)
    local leader = client.out:match '"leader":"(%d+)"'
    if leader and leader == client.out:match '"member_id":"(%d+)"' then return host end
  end
end

--- Returns seconds. The members run on the first `count` hosts, and the client on the next one.
---@param inject fun(victim: bench.victim, net: table)
function etcd.longest_wait(net, count, inject)
  local members, folder = {}, folders.new()
  for host = 1, count do members[host] = start_member(net, count, host, folder) end
  for _, member in ipairs(members) do await_ready(member) end
  local leader = eventually(function() return find_leader(net, count) end, LIMIT_MS)
  local writer = start_client(net, count, leader % count + 1, WRITER)
  writer:line(LIMIT_MS)
  inject({ host = leader, process = members[leader], restart = function()
    members[leader]:signal "term"
    members[leader]:wait(LIMIT_MS)
    members[leader] = start_member(net, count, leader, folder)
    await_ready(members[leader])
  end }, net)
  local longest, written = 0, select(2, writer.out:gsub("\n", ""))
  for _ = 1, written + 20 do longest = math.max(longest, tonumber(writer:line(LIMIT_MS))) end
  writer:kill()
  for _, member in ipairs(members) do member:kill() end
  net:heal()
  return longest
end

return etcd
