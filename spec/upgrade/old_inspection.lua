-- The tools that look into processes say that a node of the previous release is too old, and do it no harm.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/old_inspection.lua OTHER_TREE
local eventually = require "spec.support.eventually"
local gateway = require "spec.support.gateway"

local other = assert(arg[1], "which other tree?")
local MS, APP = gateway.MS, "spec/support/inspected_app.lua"
local TOO_OLD = "runs phub 0%.8%.0, which is too old"

local old, new = gateway.name() .. "@127.0.0.1", gateway.name() .. "@127.0.0.1"
local old_process = gateway.phub({ "run", APP, "--name", old, "--join", new, "hall" }, { env = {} }, other)
gateway.phub { "run", APP, "--name", new, "--join", old, "--shell", "hall" }

local function run(at, name, ...)
  local process = gateway.phub { name, "--at", at, ... }
  return process:wait(MS).code, process.out .. process.errors
end

local function expect(wanted_code, pattern, ...)
  local code, text = run(...)
  assert(code == wanted_code and text:find(pattern), ("%s: %s %s"):format(table.concat({ ... }, " "), code, text))
  return text
end

local function move_to(node)
  local code = ([[phub.migrate_child("rooms", "hall", %q) phub.process.sleep(100)
    return phub.get_pid("rooms", "hall").node]]):format(node)
  eventually(function() return select(2, run(new, "shell", "-e", code)) == node .. "\n" end, MS)
end

move_to(old)
for _, words in ipairs { { "inspect", "hall" }, { "ps", "--processes" }, { "ps", "--queued" }, { "tail", "hall" },
  { "shell", "-e", "1" }, { "console" } } do
  expect(1, TOO_OLD, old, table.unpack(words))
end
assert(not expect(1, "runs no actors", old, "history", "room:1"):find "release")
assert(not expect(1, "runs no actors", old, "tail"):find "too old")

expect(1, TOO_OLD, new, "inspect", "hall")
expect(0, TOO_OLD, new, "ps", "--processes")
expect(1, TOO_OLD, new, "ps", "--processes", "--node", old)
for _, dest in ipairs { '{ hub = "rooms", child = "hall" }', 'phub.get_pid("rooms", "hall")' } do
  expect(0, "^nil\tnot_supported: .*" .. TOO_OLD, new, "shell", "-e", ("gen_server.get_state(%s)"):format(dest))
end
assert(not old_process.errors:find "crashed", old_process.errors)

local tail = gateway.phub { "tail", "hall", "--at", new }
tail:expect_error(TOO_OLD, MS)
move_to(new)
expect(0, "count = 0", new, "inspect", "hall")
expect(0, "^{ count = 0 }", new, "shell", "-e", 'gen_server.get_state { hub = "rooms", child = "hall" }')
expect(0, "1", old, "call", "hall", "--value", '["add", 1]')
tail:expect("hall  handle_call  <", MS)

gateway.finish()
print "ok"
