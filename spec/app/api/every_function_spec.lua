-- The errors of those functions of spec/api/every_function_spec.lua that need the application layer.
local phub = require "phub"

describe("gen_server.step", function()
  it("names exactly_once if it is called outside such a callback", function()
    assert.error_matches(function() phub.gen_server.step(function() end) end, "exactly_once = true")
  end)
end)
