-- Which line of an error belongs to the program, as opposed to phub.
local causes = require "phub.internal.causes"
require "phub"

local function place_of(file) return causes.place_of(file .. ":3: boom") end

describe("the place of an error", function()
  it("is not in phub's own files", function()
    assert.is_nil(place_of "/usr/share/lua/5.4/phub/init.lua")
    assert.is_nil(place_of "...share/lua/5.4/phub/internal/causes.lua")
  end)

  it("is not in the application layer, also under the paths that 0.9.0 has stored", function()
    package.loaded["phub.app.example.part"] = true
    finally(function() package.loaded["phub.app.example.part"] = nil end)
    assert.is_nil(place_of "lua/phub/app/example/part.lua")
    assert.is_nil(place_of "lua/phub/example/part.lua")
  end)

  it("is in a program whose folder is named phub", function()
    assert.equal("/srv/phub/app.lua:3", place_of "/srv/phub/app.lua")
    assert.equal("/srv/phub/shop.lua:3", place_of "/srv/phub/shop.lua")
  end)
end)
