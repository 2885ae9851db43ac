-- The command of each release takes a joint backup of two hubs through a node of the other. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/backups.lua OTHER_TREE
local coin_site = require "spec.app.support.coin_site"
local commands = require "spec.support.commands"
local folders = require "spec.support.folders"
local servers = require "spec.support.servers"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}

local postgres = servers.postgres()

-- The node that the command asks also reads the database.
for _, urls in ipairs { {}, { grid = postgres:create "mixed" } } do
  local site <close> = coin_site.new(3, urls)
  site:start(1)
  for i = 2, 3 do site:start(i, OLD) end
  site:heal():call(1, "toss")
  local least, files = site:call(1, "count"), {}
  for asked, command_tree in ipairs { tree, false } do
    files[asked] = folders.new() .. "/backup.phub"
    local code, text = coin_site.run({ "backup", files[asked] }, site:env(asked), command_tree)
    assert(code == 0 and text:find "hub actors is backed up" and text:find "hub grid is backed up", text)
    code, text = coin_site.run({ "verify", files[asked] }, {}, not command_tree and tree)
    assert(code == 0, text)
  end
  for _, node in ipairs(site.nodes) do assert(node:logged "not answered" == 0, node.process.errors) end
  site:__close()
  for _, file in ipairs(files) do coin_site.check_backup(file, 1, nil, least) end
end

postgres:stop()
commands.finish()
print("ok", "two hubs are backed up together beside nodes of the previous release")
