-- A move lets the running callback of a server with exactly_once end.

local fixture = assert(loadfile("spec/handover/last_callback_fixture.lua", "t", _ENV))()
local it_ends_its_callback = fixture.it_ends_its_callback
local it_is_interrupted = fixture.it_is_interrupted

for name, storage in pairs { ["in memory"] = false, ["with PostgreSQL"] = "postgresql://test" } do
  describe("a durable server " .. name, function()
    it_ends_its_callback("with exactly_once and no journal", { exactly_once = true }, storage)
  end)
end

describe("a callback that does not end", function()
  it_is_interrupted("exactly_once", { exactly_once = true })
end)
