-- The first seed of every random test: PHUB_SPEC_SEED, or else a number that depends only on the release.
-- So a change meets the same seeds as the change before it. `.ci/run all` sets a fresh one.
local SEEDS_PER_RELEASE = 1000000

local given = os.getenv "PHUB_SPEC_SEED"
if given and given ~= "" then
  return math.tointeger(tonumber(given)) or error(("PHUB_SPEC_SEED is %q, which is not an integer"):format(given), 0)
end

local root = debug.getinfo(1, "S").source:match "^@(.-)spec/support/seed%.lua$"
local header <close> = assert(io.open(root .. "core/wire/proto.h"))
local release = header:read "a":match "PH_RELEASE = PH_RELEASE_0_(%d+)"
return tonumber(release) * SEEDS_PER_RELEASE
