-- skip: thread valgrind (runs only make and the shell)
-- What make asks for on a system without apt.
local BIN_WITHOUT_APT = require "spec.support.bin_without_apt"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local SCRIPT = [[
tree=$PWD; cd %q; mkdir pc spec; cp -r "$tree/.ci" "$tree/Makefile" .; touch spec/tests.mk
%s
cp /usr/lib/*/pkgconfig/*.pc /usr/share/pkgconfig/*.pc pc; rm %s
env -i PATH="$PWD/bin" PKG_CONFIG_LIBDIR="$PWD/pc" make deps 2>&1]]

after_each(folders.remove)

describe("make without apt", function()
  local MISSING = { ["bin/awk bin/pkg-config"] = false, ["pc/libssl.pc"] = "libssl-dev", ["pc/libpq.pc"] = "libpq-dev",
    ["bin/find"] = "findutils" }
  for files, package in pairs(MISSING) do
    it("names only what is missing without " .. files, function()
      local result, out = os_process.sh(SCRIPT:format(folders.new(), BIN_WITHOUT_APT, files), 120000)
      assert.same({ package and 2 or 0, package or nil }, { result.code, out:match "missing: ([^\n]*)" }, out)
    end)
  end
end)

describe("the tests' Node.js", function()
  -- dpkg claims to have every package, so that only Node can be missing.
  local function check(version, groups)
    local bin = folders.new()
    folders.write(bin .. "/dpkg-query", '#!/bin/sh\nshift 3; printf "ii %s\\n" "$@"')
    folders.write(bin .. "/node", "#!/bin/sh\necho " .. version)
    folders.write(bin .. "/npm", "#!/bin/sh")
    local script = 'chmod +x %s/*; PATH=%s:$PATH PHUB_DEPS=check .ci/deps %s 2>&1'
    local result, out = os_process.sh(script:format(bin, bin, groups), 120000)
    return result.code, out
  end

  it("must be 26 or later for test-all", function()
    local code, out = check("v20.19.2", "test test-all")
    assert.equal(2, code, out)
    assert.matches("missing: Node.js 26.*micromamba create", out)
    assert.equal(0, check("v26.0.0", "test test-all"))
    assert.equal(0, check("v27.1.0", "test test-all"))
  end)

  it("is not needed by the demo and the standalone tests", function()
    assert.equal(0, check("v18.20.4", "build run cmocka test"))
  end)
end)
