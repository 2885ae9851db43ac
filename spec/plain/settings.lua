-- The environment variables of `make plain`.
local entries = require "spec.plain.entries"

local function refuse(problem)
  io.stderr:write(problem, "\n")
  os.exit(2, true)
end

local function count_from(name, least, default)
  local given = (os.getenv(name) or ""):match ".+" or default
  if given:find "^%d+$" and tonumber(given) >= least then return tonumber(given) end
  refuse(("%s: an integer of at least %d expected, got %q"):format(name, least, given))
end

local settings = { skip = os.getenv "SKIP" or "", skipped = {}, is_traced = count_from("TRACE", 0, "0") > 0 }
settings.seeds = count_from("PHUB_SPEC_SEEDS", 1, settings.is_traced and "1" or "200")
for name in settings.skip:gmatch "[^,]+" do
  if not entries.named[name] then refuse(("SKIP: no entry is called %q"):format(name)) end
  settings.skipped[name] = true
end

return settings
