-- Where a cluster keeps its files.
local folders = require "spec.support.folders"
local testing = require "phub.testing"
local uv = require "luv"

local ACTORS = "spec/app/support/bank.lua"

describe("TMPDIR", function()
  local original = os.getenv "TMPDIR"

  after_each(function()
    if original then uv.os_setenv("TMPDIR", original) else uv.os_unsetenv "TMPDIR" end
    folders.remove()
  end)

  for kind, case in pairs { simulated = { folders = 1 }, real = { real = true, folders = 2 } } do
    it(("holds the files of %s nodes until they end, also if its name needs quotes"):format(kind), function()
      local parent = folders.new() .. "/ann's $files"
      assert(uv.fs_mkdir(parent, tonumber("700", 8)))
      uv.os_setenv("TMPDIR", parent)
      do
        local cluster <close> = testing.cluster { nodes = 1, actors = ACTORS, real = case.real }
        assert.equal(case.folders, #folders.names(parent))
        cluster[1]:kill()
        cluster[1]:erase()
        for _, name in ipairs(folders.names(parent)) do assert.falsy(uv.fs_stat(("%s/%s/1"):format(parent, name))) end
        cluster[1]:start()
      end
      assert.same({}, folders.names(parent))
    end)
  end

  it("is named in the error if it does not exist", function()
    uv.os_setenv("TMPDIR", folders.new() .. "/absent")
    assert.error_matches(function() testing.cluster { actors = ACTORS } end, "in .*/absent %(TMPDIR%)")
  end)
end)
