-- skip: address valgrind (runs none of phub's code)
-- The build on systems without apt, which have other names for Lua and another C library.
local BIN_WITHOUT_APT = require "spec.support.bin_without_apt"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local MS = 120000

-- A system with all libraries, whose interpreter and pkg-config module are $NAME. Its `lua` is otherwise 5.1.
local SYSTEM = "set -e\n" .. BIN_WITHOUT_APT .. [[
  mkdir pc
  rm -f bin/lua* bin/ldconfig bin/pkgconf
  ln -s /usr/bin/false bin/ldconfig
  ln -s /usr/bin/lua5.1 bin/lua
  ln -sf /usr/bin/lua5.4 bin/$NAME
  ln -sf /usr/lib/*/pkgconfig/*.pc pc
  ln -sf /usr/share/pkgconfig/*.pc pc
  rm pc/lua*
  printf 'Name: Lua\nDescription: old\nVersion: 5.1.5\n' >pc/lua.pc
  cp /usr/lib/*/pkgconfig/lua5.4.pc pc/$NAME.pc
]]

describe("without apt, make", function()
  local dir

  local function set_up(name)
    dir = folders.new()
    local result, _, errors = os_process.sh(SYSTEM, MS, { cwd = dir, env = { NAME = name } })
    assert.same({ code = 0 }, result, errors)
  end

  local function make(goals)
    local command = "env -i PATH=DIR/bin PKG_CONFIG_LIBDIR=DIR/pc make B=DIR/build " .. goals
    local result, out, errors = os_process.sh((command:gsub("DIR/", dir .. "/")), MS)
    return result.code, out .. errors
  end

  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  for _, name in ipairs { "lua", "lua54", "lua-5.4" } do
    it("finds Lua as " .. name, function()
      set_up(name)
      assert.equal(0, make "DIR/build/obj/lua/src/io/zones.o DIR/build/bin/phub")
      assert.equal(("#!%s/bin/%s"):format(dir, name), folders.read(dir .. "/build/bin/phub"):match "[^\n]*")
    end)
  end

  for file, package in pairs {
    ["pc/libuv.pc"] = "libuv1-dev",
    ["pc/lua5.4.pc"] = "liblua5.4-dev",
    ["bin/pkg-config"] = "pkg-config",
  } do
    it("names only " .. package .. " if only that is missing", function()
      set_up "lua5.4"
      assert(os.remove(dir .. "/" .. file))
      local code, out = make "DIR/build/flags"
      assert.equal(2, code)
      assert.equal(package, out:match "phub: missing: ([^\n]*)")
    end)
  end
end)
