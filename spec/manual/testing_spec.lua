-- The specs among the examples pass, and the page about testing shows them as they are.
local function read(path)
  local file <close> = assert(io.open(path))
  return file:read "a"
end

assert(loadfile("examples/lobby/guess_spec.lua", "t", _ENV))()

describe("doc/api/test_clusters.md", function()
  it("shows examples/shop/shop_spec.lua", function()
    local n = 0
    for code in read "doc/api/test_clusters.md":gmatch "```lua\n(.-)```" do
      n = n + 1
      assert.is_truthy(read "examples/shop/shop_spec.lua":find(code, 1, true), code)
    end
    assert.is_true(n > 0)
  end)
end)
