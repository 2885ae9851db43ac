-- A seed repeats a run of a simulated cluster, event by event, in another OS process too.
local folders = require "spec.support.folders"
local quote = require "phub.internal.shell_word"
local testing = require "phub.testing"

local PROCESSES, MS, EVENTS = 4, 5000, 5000
local LUA = os.getenv "LUA" or "lua5.4"

local function run(seed)
  local pipe <close> = assert(io.popen(("%s spec/support/seeded.lua %d %d"):format(LUA, seed, MS)))
  local count, hash = assert(pipe:read "l", "it failed"):match "^(%d+)\t(%-?%d+)$"
  return tonumber(count), hash
end

describe("a seed", function()
  after_each(folders.remove)

  it("repeats a run exactly, and another one does not", function()
    local count, hash = run(7)
    assert.is_true(count >= EVENTS)
    for _ = 2, PROCESSES do assert.same({ count, hash }, { run(7) }) end
    assert.not_equal(hash, select(2, run(8)))
  end)
end)

describe("a file on a simulated node", function()
  after_each(folders.remove)

  it("has a name without its directory, and still finds its path", function()
    local folder = folders.new()
    assert(os.execute("mkdir " .. quote(folder .. "/other")))
    local paths = { folder .. "/a.lua", folder .. "/other/a.lua" }
    for _, path in ipairs(paths) do folders.write(path, "#!/bin/lua\nreturn debug.getinfo(1, 'Sl'), X") end
    local cluster <close> = testing.cluster { nodes = 1 }
    local first, second, x = cluster[1]:run(function()
      return dofile(paths[1]), loadfile(paths[2], "t", { debug = debug, X = 1 })()
    end)
    assert.same({ "a.lua", "@" .. paths[1], 2 }, { first.short_src, first.source, first.currentline })
    assert.same({ "./a.lua", "@" .. paths[2], 1 }, { second.short_src, second.source, x })
  end)

  it("has such a name in the functions of a test too, except in an error that `run` raises", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    local CODE = "return select(2, pcall(function() error 'bad' end)), debug.getinfo(1, 'S').source"
    for _, source in ipairs { "@a_spec.lua", "@spec/a_spec.lua", "@" .. ("/folder"):rep(30) .. "/a_spec.lua" } do
      assert.same({ "a_spec.lua:1: bad", source }, { cluster[1]:run(load(CODE, source)) })
      local raises = load("error 'bad'", source)
      assert.same({ pcall(raises) }, { pcall(cluster[1].run, cluster[1], raises) })
    end
  end)
end)
