-- `phub logs` of each release shows the lines of both, whichever node it asks. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/program_logs.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local commands = require "spec.support.commands"
local json = require "phub.json"

local tree = assert(arg[1], "which other tree?")

local c = cluster.start(1, { env = { PHUB_LOG = false } })
c:add { env = {
  PHUB_LOG = false,
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(tree, tree),
  LUA_CPATH = tree .. "/build/release/?.so;;",
} }
c:settle()
c[1]:eval [[ require "phub.log".warn("from the program", { n = 7 }) ]]
c[2]:eval [[ require "phub.core".log("error", "from the old node") ]]

local function logs(node, command_tree, ...)
  local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = node.address }
  local process = commands.phub({ "logs", ... }, { env = env }, command_tree)
  assert(process:wait(commands.MS).code == 0, process.errors)
  return process.out
end

for _, node in ipairs(c) do
  for _, command_tree in ipairs { false, tree } do
    local text = logs(node, command_tree)
    assert(text:find ' app warn: from the program {"n":7}\n' and text:find " error: from the old node\n", text)
  end
  local by_message = {}
  for line in logs(node, nil, "--json"):gmatch "[^\n]+" do
    local decoded = assert(json.decode(line))
    by_message[decoded.message] = decoded
  end
  assert(by_message["from the program"].fields.n == 7 and not by_message["from the old node"].fields)
end
c:stop()
commands.finish()
print("ok", "phub logs shows the program's lines beside a node of the previous release")
