-- skip: address thread valgrind (runs only make, and compiles nothing)
-- The paths that make passes on to the compiler and to the shell.
local os_process = require "spec.support.os_process"

local function sh(command)
  local env = { MAKEFLAGS = false, MAKELEVEL = false, MFLAGS = false, SAN = false, LUA = false }
  local result, out, errors = os_process.sh(command, 120000, { env = env })
  assert.same({ code = 0 }, result, errors)
  return out
end

describe("make", function()
  it("extends a versioned path of Lua only if that is set", function()
    local out = sh [[export LUA_PATH_5_4='/mine/?.lua'; unset LUA_CPATH_5_4; eval "$(make env)"
      echo "$LUA_PATH_5_4 ${LUA_CPATH_5_4-unset}"]]
    assert.matches("/lua/%?/init%.lua;/mine/%?%.lua;* unset\n$", out)
  end)

  it("uses the folders of libraries that it is given, but not the system's", function()
    local out = sh [[make -n B=build/not-built INCLUDE_DIRS='/own/include /usr/local/include' \
      LIBRARY_DIRS='/own/lib /usr/local/lib' build/not-built/phub/core.so]]
    assert.matches("%-isystem /own/include [^\n]*json%.c", out)
    assert.matches("-L/own/lib -Wl,-rpath,/own/lib ", out, 1, true)
    assert.matches("PKG_CONFIG_PATH='/own/lib/pkgconfig:", out, 1, true)
    assert.not_matches("%-isystem /usr/local", out)
    assert.not_matches("rpath,/usr", out)
  end)
end)
