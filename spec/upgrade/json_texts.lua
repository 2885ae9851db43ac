-- phub.json writes the same bytes and errors as the previous release, because journals compare them. `make mixed` runs
-- this. PHUB_SPEC_SEED=n generates other values.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/json_texts.lua OTHER_TREE
local folders = require "spec.support.folders"
local json_texts = require "spec.support.json_texts"
local os_process = require "spec.support.os_process"
local seed = require "spec.support.seed"

local tree = assert(arg[1], "which other tree?")
local COUNT, WAIT_MS = 20000, 600000

local path = folders.new() .. "/texts"
local previous = os_process.lua([[
  local path, seed, count = ...
  require "phub.core".show_values()
  local file <close> = assert(io.open(path, "w"))
  assert(file:write(table.concat(require "spec.support.json_texts"(tonumber(seed), tonumber(count)), "\n")))]], {
  args = { path, tostring(seed), tostring(COUNT) },
  env = {
    LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(tree, tree),
    LUA_CPATH = tree .. "/build/release/?.so;;",
  },
})
require "phub.core".show_values() -- so that the paths in errors have every key
local own = json_texts(seed, COUNT)
assert(previous:wait(WAIT_MS).code == 0, previous.errors)
local next_line = folders.read(path):gmatch "[^\n]+"
folders.remove()
for number, text in ipairs(own) do
  local expected = next_line()
  assert(text == expected, ("seed %d, value %d:\n%s\ninstead of\n%s"):format(seed, number, text, expected))
end
print("ok", ("%d values have the texts and errors of the previous release"):format(#own))
