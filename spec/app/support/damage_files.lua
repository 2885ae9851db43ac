-- Damages one file of a node's directory, as math.random decides. The directory must have a file with contents.
local uv = require "luv"
local damaged = require "spec.app.support.damaged"
local folders = require "spec.support.folders"

local PAGE = damaged.PAGE
local random = math.random

local function pick(list) return list[random(#list)] end

local DAMAGE = {
  truncates = function(path, size) damaged.truncate(path, random(0, size - 1)) end,
  shortens = function(path, size) damaged.truncate(path, math.max(0, size - random(8 * PAGE))) end,
  zeroes = function(path, size)
    for _ = 1, random(4) do
      local offset = random(0, math.min(size, pick { size, 12 * PAGE }) - 1) // PAGE * PAGE
      damaged.overwrite(path, offset, ("\0"):rep(math.min(PAGE, size - offset)))
    end
  end,
  flips = function(path, size)
    local bytes = folders.read(path)
    for _ = 1, random(8) do
      local offset = random(0, math.min(size, #bytes) - 1)
      local flipped = string.char(bytes:byte(offset + 1) ~ 1 << random(0, 7))
      damaged.overwrite(path, offset, flipped)
    end
  end,
}

local function damage_files(world, node)
  local name = pick { "hub.db", "hub.db", "hub.db", "hub.db-wal", "hub.db-wal", "hub.db-wal", "lock" }
  local stat = uv.fs_stat(world:path(node, name))
  if not stat or stat.size == 0 then return damage_files(world, node) end
  local kind = pick { "truncates", "shortens", "zeroes", "flips" }
  world.cluster:note(("the test %s %s"):format(kind, name), node)
  DAMAGE[kind](world:path(node, name), stat.size)
end

return damage_files
