-- Each block of Lua in the manual's pages about hubs is run as a script, and prints what stands behind its arrows.
-- quick: the examples for hubs

local fixture = assert(loadfile("spec/manual/doc_fixture.lua", "t", _ENV))()
local lines = fixture.lines
local pages = fixture.pages
local paths = fixture.paths
local manual = fixture.manual
local describe_examples = fixture.describe_examples

for _, path in ipairs(manual(false)) do
  describe_examples(path)
end

describe("the pages", function()
  it("have distinct names", function()
    local path_of = {}
    for _, path in ipairs(paths) do
      local name = path:match "[^/]+$"
      assert.is_nil(path_of[name], path)
      if name ~= "README.md" then path_of[name] = path end
    end
  end)

  local function assert_indexed(folder, entries)
    local index = folder .. "/README.md"
    for path in entries do
      local link = ("](%s)"):format(path:sub(#folder + 2))
      if path ~= index then assert(pages[index]:find(link, 1, true), index .. " lacks a line for " .. path) end
    end
  end

  it("are all in the index", function()
    assert_indexed("doc", lines "find doc -name '*.md'")
  end)

  it("have an index of all examples", function()
    assert_indexed("examples", lines "find examples -mindepth 1 -maxdepth 1")
  end)
end)
