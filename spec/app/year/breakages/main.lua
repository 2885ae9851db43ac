-- `make year-breakages`: plants one bug at a time, and one of CI's lives must fail because of it.
local breakages = require "spec.app.year.breakages"
local collisions = require "spec.app.year.collisions"
local first_seed = require "spec.support.seed"
local Life = require "spec.app.year.life"
local plan = require "spec.app.year.plan"
local workspace = require "spec.support.workspace"

local ONLY = (os.getenv "BREAKAGE" or ""):match ".+"
local PLAYS_ALL = os.getenv "ALL" == "1"

local function find_event(drawn, name)
  for _, event in ipairs(drawn.events) do
    if event.entry.name == name then return event.number end
  end
  return nil
end

local function is_shorter(a, b)
  if a.last_event == b.last_event then return a.settings.seed < b.settings.seed end
  return a.last_event < b.last_event
end

-- Most bugs show in the first event of their entry. So the beginnings of the lives precede the whole lives.
---@return year.plan[]
local function list_plans(name)
  local beginnings, lives = {}, {}
  for seed = first_seed, first_seed + collisions.LIVES - 1 do
    local drawn = plan.draw(seed)
    local number = find_event(drawn, name)
    if number then
      table.insert(beginnings, { settings = drawn.settings, events = drawn.events, last_event = number })
      table.insert(lives, drawn)
    end
  end
  if PLAYS_ALL then return lives end
  table.sort(beginnings, is_shorter)
  return table.move(lives, 1, #lives, #beginnings + 1, beginnings)
end

local function is_found(breakage)
  local folder <close> = workspace.new()
  breakages.plant(breakage, folder.path)
  local finds = 0
  for _, drawn in ipairs(list_plans(breakage.entry)) do
    local failure = Life.play(drawn, folder.path)
    if failure then print(("  seed %d: %s"):format(drawn.settings.seed, failure.text)) end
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
  io.stderr:write(("BREAKAGE: spec/app/year/breakages/init.lua has no %q\n"):format(ONLY))
  os.exit(2)
end
print(("%.0f s of CPU time"):format(os.clock()))
print(("%d passed, %d failed"):format(found, tried - found))
os.exit(found == tried)
