-- The procedure of doc/operations/zones.md: three nodes of the previous release get zones, grow to two nodes on each host, and then
-- lose a host with its disks. No zone ever has a majority. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_zones.lua OTHER_TREE
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local Hosts = require "spec.app.support.hosts"

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local MOVE = assert(folders.read "doc/operations/zones.md":match "d=/var/lib/auction; ([^\n]+)")

local hosts <close> = Hosts.new()

local function assert_no_majority(at)
  local status, sizes = hosts:status(at), {}
  for _, zone in pairs(status.zones) do
    sizes[zone] = (sizes[zone] or 0) + 1
    assert(2 * sizes[zone] <= status.hubs[1].voters, zone .. " has a majority")
  end
end

for i = 1, 3 do hosts:start(i, "--cluster-size 3", OLD) end
hosts:increment(1)

for i = 1, 3 do
  local next_host = i % 3 + 1
  hosts:increment(next_host, function() hosts:stop(i) end)
  hosts:start(i, "--cluster-size 3 --zone z" .. i)
  hosts:increment(next_host)
  hosts:await_ready(i)
  assert_no_majority(i)
end

local function double(i)
  local next_host = i % 3 + 1
  hosts:increment(next_host, function() hosts:stop(i) end)
  assert_no_majority(next_host)
  assert(os.execute(("d=%s; %s"):format(hosts[i].storage, MOVE)))
  hosts:start(i, "-n 2 --reuse-port --cluster-size 6 --zone z" .. i)
  hosts:increment(next_host)
  eventually(function() return #hosts:status(next_host).nodes == 3 + i end, hosts.MS)
  hosts:await_ready(i)
  assert_no_majority(i)
end

for i = 1, 3 do double(i) end

assert(hosts:status(1).hubs[1].voters == 6)
hosts:increment(2, function() hosts:destroy(1) end)
hosts:increment(3)
print "zones: three nodes of the previous release have grown to six, and survive the loss of a host"
