-- Backups of two hubs beside nodes of the previous release, which has no joint backups. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/joint_backups.lua OTHER_TREE
local coin_site = require "spec.app.support.coin_site"
local commands = require "spec.support.commands"
local folders = require "spec.support.folders"
local servers = require "spec.support.servers"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}

local postgres = servers.postgres()
local file = folders.new() .. "/backup.phub"

local function expect(expected_code, pattern, words, env, command_tree)
  local code, text = coin_site.run(words, env or {}, command_tree)
  assert(code == expected_code and text:find(pattern), text)
end

-- Only the node that the command asks is new. It also reads the database.
for _, urls in ipairs { {}, { grid = postgres:create "mixed" } } do
  local site <close> = coin_site.new(3, urls)
  site:start(1)
  for i = 2, 3 do site:start(i, OLD) end
  site:heal():call(1, "toss")
  local least = site:call(1, "count")
  expect(1, "choose a hub with %-%-hub.*ask an upgraded node", { "backup", file }, site:env(2))
  expect(0, "only hub grid is taken, without actors", { "backup", file, "--hub", "grid" }, site:env(2))
  expect(0, "Not checked: the saved states of hub grid", { "check", "spec/app/support/coins.lua" }, site:env(2))
  expect(1, "choose a hub with %-%-hub", { "backup", file }, site:env(1), tree)
  expect(0, "hub grid is backed up", { "backup", file, "--hub", "grid" }, site:env(1), tree)
  expect(0, "hub actors is backed up", { "backup", file }, site:env(1))
  for i = 2, 3 do assert(site.nodes[i]:logged "not answered" == 0, site.nodes[i].process.errors) end
  site:__close()
  coin_site.check_backup(file, 1, nil, least)
end

for _, words in ipairs { { "verify", file }, { "restore", file, "--storage", folders.new() } } do
  expect(1, "has format 3, and this release reads formats up to 2", words, {}, tree)
end

do -- No new node can read the database of the second hub.
  local site <close> = coin_site.new(2)
  local START = [[ assert(phub.start_link { hub_id = ..., storage = select(2, ...) }) ]]
  site:launch(1):eval(START, "new", folders.new())
  site:launch(2, OLD):eval_within(coin_site.MS, START, "old", postgres:create "old")
  site.cluster:settle(coin_site.MS)
  expect(1, "hub old runs only on nodes older than 0.10.0", { "backup", file .. "2" }, site:env(1))

  -- An old node refuses the mark of a restore, also in a schema that its release has created.
  local url = postgres.url:gsub("postgres$", "old")
  local words = coin_site.new(1, { actors = url, grid = url }):restore_words(file, 1)
  expect(1, "stopped here", words, { LUA_INIT = [[
    require "phub.core".backup_import = function() io.stderr:write "stopped here" os.exit(1) end ]] })
  local refusal = site.nodes[2]:eval_within(coin_site.MS,
    [[ return select(2, phub.start_link { hub_id = "grid", storage = ... }).message ]], url)
  assert(refusal:find "a restore of hub grid has not finished", refusal)
end

postgres:stop()
commands.finish()
print("ok", "two hubs are backed up together beside nodes of the previous release")
