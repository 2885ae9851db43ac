-- Runs a spec where busted does not: busted needs modules in C, which Debian has for Lua 5.4 alone.
--
--   BUSTED=.ci/plain_busted.lua lua .ci/test.lua LOGDIR SPEC...
--
-- It has what phub's specs use of busted, writes TAP as that does, and takes assertions from luassert.
assert = require "luassert" -- luacheck: ignore

local path = select(-1, ...)
local count, failed = 0, 0

local function new_block(name, parent)
  return { name = name, parent = parent, setup = {}, teardown = {}, before_each = {}, after_each = {}, parts = {} }
end

local block = new_block("", nil)
local cleanup -- of the test that runs

for _, kind in ipairs { "setup", "teardown", "before_each", "after_each" } do
  _G[kind] = function(fn) table.insert(block[kind], fn) end
end

function _G.describe(name, fn)
  local outer = block
  block = new_block(name, outer)
  table.insert(outer.parts, block)
  fn()
  block = outer
end

function _G.it(name, fn) table.insert(block.parts, { name = name, fn = fn }) end

local SKIPPED = {} -- the error that ends a pending test
local is_running = false

function _G.pending(name)
  if is_running then error(SKIPPED) end
  _G.it(name, function() error(SKIPPED) end)
end

function _G.finally(fn) cleanup = fn end

local function show(err)
  if err == SKIPPED then return err end
  return debug.traceback(type(err) == "table" and tostring(err.message or err) or tostring(err), 2)
end

local function call_all(list)
  for _, fn in ipairs(list) do fn() end
end

local function before(of)
  if of.parent then before(of.parent) end
  call_all(of.before_each)
end

local function after(of)
  call_all(of.after_each)
  if of.parent then after(of.parent) end
end

local function report(name, ok, err)
  count = count + 1
  if err == SKIPPED then return print(("ok %d - # SKIP %s"):format(count, name)) end
  if not ok then failed = failed + 1 end
  print(("%s %d - %s"):format(ok and "ok" or "not ok", count, name))
  if not ok then print("# " .. err:gsub("\n", "\n# ")) end
end

local function run_test(of, test, name)
  cleanup = nil
  local ok, err = xpcall(function()
    before(of)
    test.fn()
  end, show)
  local over, late = xpcall(function()
    if cleanup then cleanup() end
    after(of)
  end, show)
  report(name, ok and over, err or late)
end

local function run(of, prefix)
  local ok, err = xpcall(call_all, show, of.setup)
  if not ok then report(prefix .. "setup", false, err) end
  for _, part in ipairs(ok and of.parts or {}) do
    if part.fn then
      run_test(of, part, prefix .. part.name)
    else
      run(part, prefix .. part.name .. " ")
    end
  end
  ok, err = xpcall(call_all, show, of.teardown)
  if not ok then report(prefix .. "teardown", false, err) end
end

_G.assert(loadfile(path))()
is_running = true
run(block, "")
print("1.." .. count)
os.exit(failed == 0 and 0 or 1, true)
