-- `luarocks test`: runs a few quick specs against the installed rock, each in an OS process of its own.
local SPECS = { "spec/otp/gen_server_spec.lua", "spec/hub/results_spec.lua", "spec/otp/supervisor_spec.lua" }

local VERSION = _VERSION:match "%d+%.%d+"

local function fail(message)
  io.stderr:write(message, "\n")
  os.exit(1)
end

if arg[1] then return require "busted.runner" { standalone = false } end

-- LuaRocks does not put its trees on the paths of a test.
local prefix = package.searchpath("phub", package.path) and "" or
  ('eval "$(luarocks --lua-version %s path)"; '):format(VERSION)

local function run(words) return os.execute(("%s'%s' %s"):format(prefix, arg[-1], words)) end

local function can_load(module) return run(("-l %s -e '' 2>/dev/null"):format(module)) end

if not can_load "phub" then
  fail(("phub cannot be loaded: install the rock first. For a tree of your own, run\n" ..
    '  eval "$(luarocks --lua-version %s --tree TREE path)"'):format(VERSION))
end
if not can_load "busted.runner" then fail "the specs need busted (Debian: lua-busted, LuaRocks: busted)" end

for _, spec in ipairs(SPECS) do
  local command = ("%s %s 2>/dev/null"):format(arg[0], spec) -- the specs crash processes on purpose
  if not run(command) then fail(spec .. " has failed") end
end
