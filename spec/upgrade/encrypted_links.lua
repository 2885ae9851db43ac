-- Nodes and commands of both releases encrypt their links between hosts, whichever one dials, and also if only one has a
-- certificate. Needs root, for network namespaces. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/encrypted_links.lua OTHER_TREE
local certificates = require "spec.support.certificates"
local cluster = require "spec.support.cluster"
local dkjson = require "dkjson"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"

local missing = network.missing()
if missing then return print("encryption: skipped, " .. missing) end

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local NEW = {}
local HOSTS = 2
local OPTIONAL = "tls = " .. certificates.tls(nil, "required = false")

local net = network.open(HOSTS)
local c = cluster.start(0, { join = false })

local function options_of(host, release, more)
  local options = net:host(host, nil, more)
  for name, value in pairs(release) do options.env[name] = value end
  return options
end

local function status(host, release)
  local options = options_of(host % HOSTS + 1, release)
  options.env.PHUB_COOKIE = cluster.cookie
  options.args = { "status", "--json", "--at", net:address(host) }
  local process = os_process.script(release == OLD and other .. "/lua/bin/phub" or "lua/bin/phub", options)
  process:wait(30000)
  return assert(dkjson.decode(process.out), process.errors)
end

for _, more in ipairs { { "", "" }, { OPTIONAL, "" }, { "", OPTIONAL } } do
  for dialler = 1, HOSTS do
    local old, new = c:add(options_of(1, OLD, more[1])), c:add(options_of(2, NEW, more[2]))
    local pair = { old, new }
    pair[dialler]:eval("assert(phub.node.connect(...))", net:address(3 - dialler))
    assert(status(1, NEW).links[new.name] == "tls")
    assert(status(2, OLD).links[old.name] == "tls")
    c:leave()
  end
end

for _, node in ipairs(c) do assert(node:logged "encrypted" == 0, node.process.errors) end
net:close()
os_process.finish()
print("ok", "links between the releases are encrypted")
