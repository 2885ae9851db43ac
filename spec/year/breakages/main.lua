-- `make year-breakages`: plants one bug at a time, and one of CI's lives must fail because of it.
local breakages = require "spec.year.breakages"
local collisions = require "spec.year.collisions"
local first_seed = require "spec.support.seed"
local Life = require "spec.year.life"
local plan = require "spec.year.plan"
local workspace = require "spec.year.world.workspace"

local ONLY = (os.getenv "BREAKAGE" or ""):match ".+"
local PLAYS_ALL = os.getenv "ALL" == "1"

local function has_entry(drawn, name)
  for _, event in ipairs(drawn.events) do
    if event.entry.name == name then return true end
  end
  return false
end

local function is_found(breakage)
  local folder <close> = workspace.new()
  breakages.plant(breakage, folder.path)
  local finds = 0
  for seed = first_seed, first_seed + collisions.LIVES - 1 do
    local drawn = plan.draw(seed)
    local failure = has_entry(drawn, breakage.entry) and Life.play(drawn, folder.path)
    if failure then print(("  seed %d: %s"):format(seed, failure.text)) end
    if failure and failure.text:find(breakage.failure) then finds = finds + 1 end
    if finds > 0 and not PLAYS_ALL then break end
  end
  print(("%s: %s"):format(breakage.name, finds > 0 and "found" or "FAILED, no life finds it"))
  return finds > 0
end

io.stdout:setvbuf "no"
local tried, found = 0, 0
for _, breakage in ipairs(breakages.all) do
  if breakage.name == (ONLY or breakage.name) then
    tried = tried + 1
    if is_found(breakage) then found = found + 1 end
  end
end
if tried == 0 then
  io.stderr:write(("BREAKAGE: spec/year/breakages/init.lua has no %q\n"):format(ONLY))
  os.exit(2)
end
print(("%.0f s of CPU time"):format(os.clock()))
print(("%d passed, %d failed"):format(found, tried - found))
os.exit(found == tried)
