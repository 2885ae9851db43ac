-- skip: thread valgrind (runs only make and the shell)
-- What make asks for on a system without apt.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local SCRIPT = [[
tree=$PWD; cd %q; mkdir bin pc spec; cp -r "$tree/.ci" "$tree/Makefile" .; touch spec/tests.mk
ln -s /usr/bin/* bin; rm -f bin/apt* bin/dpkg*
cp /usr/lib/*/pkgconfig/*.pc /usr/share/pkgconfig/*.pc pc; rm %s
env -i PATH="$PWD/bin" PKG_CONFIG_LIBDIR="$PWD/pc" make deps 2>&1]]

after_each(folders.remove)

describe("make without apt", function()
  local MISSING = { ["bin/awk bin/pkg-config"] = false, ["pc/libssl.pc"] = "libssl-dev", ["pc/libpq.pc"] = "libpq-dev",
    ["bin/find"] = "findutils" }
  for files, package in pairs(MISSING) do
    it("names only what is missing without " .. files, function()
      local result, out = os_process.sh(SCRIPT:format(folders.new(), files), 120000)
      assert.same({ package and 2 or 0, package or nil }, { result.code, out:match "missing: ([^\n]*)" }, out)
    end)
  end
end)
