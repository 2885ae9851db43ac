-- The examples of the manual that need the application layer print what they say, and each link leads somewhere.

local fixture = assert(loadfile("spec/manual/doc_fixture.lua", "t", _ENV))()
local lines = fixture.lines
local pages = fixture.pages
local paths = fixture.paths
local manual = fixture.manual
local describe_examples = fixture.describe_examples

for _, path in ipairs(manual(true)) do
  describe_examples(path)
end

describe("links", function()
  -- The names by which a page's headings can be linked.
  local function anchors(text)
    local names = {}
    for heading in ("\n" .. text:gsub("```.-```", "")):gmatch "\n#+ ([^\n]+)" do
      local name = heading:lower():gsub("[^%w_ -]", ""):gsub(" ", "-")
      assert.is_nil(names[name], "two headings are called " .. heading)
      names[name] = true
    end
    return names
  end

  -- Where a relative link leads to: "doc/api/../glossary.md" is "doc/glossary.md".
  local function resolve(from, target)
    local path = (from:match "^(.*/)" or "") .. target
    repeat
      local n
      path, n = path:gsub("[^/]+/%.%./", "", 1)
    until n == 0
    return path
  end

  for _, path in ipairs(paths) do
    it("of " .. path .. " lead to files and headings that exist", function()
      local text = pages[path]:gsub("```.-```", ""):gsub('<img src="(.-)"', "](%1)")
      for link in text:gmatch "%]%(([^)]+)%)" do
        if not link:find "^%a+:" then
          local target, anchor = link:match "^([^#]*)#?(.*)$"
          target = target == "" and path or resolve(path, target)
          assert.is_truthy(io.open(target), link)
          assert.is_true(anchor == "" or anchors(pages[target])[anchor], link)
        end
      end
    end)
  end

  it("to files of the tree name files that exist", function()
    for line in lines "grep -rnoE '\\b(core|lua|spec)/[a-z_/]+\\.(c|h|lua|def)\\b' doc/dev core lua" do
      assert.is_truthy(io.open(line:match "[^:]+$"), line)
    end
  end)

  it("to test programs name programs that have a source", function()
    for line in lines "grep -rnoE 'build/release/test/[a-z_/]+' doc" do
      assert.is_truthy(io.open(line:match "build/release/test/(.*)" .. ".c"), line)
    end
  end)

  it("in comments name sources that exist", function()
    local exists = {}
    for path in lines "find core lua spec -name '*.c'" do exists[path:match "[^/]+$"] = true end
    for line in lines "grep -rnE '[a-z_]\\.c\\b' core lua" do
      local comment = line:match "/%*.*" or line:match ":%s*%* .*" or line:match "%-%- .*" or ""
      for name in comment:gmatch "[%l_]+%.c%f[^%w_]" do assert.is_true(exists[name], line) end
    end
  end)

  it("in the code name pages and headings that exist", function()
    local sources = " Makefile .ci core lua rockspec spec examples"
    for line in lines([[grep -rnoIP '(?<!share/)\bdoc/[\w/]+\.md(#[\w-]+)?']] .. sources) do
      local page, anchor = line:match "([^:#]+)#?([^:#]*)$"
      assert.is_truthy(pages[page], line)
      assert.is_true(anchor == "" or anchors(pages[page])[anchor], line)
    end
  end)

  it("in commands and comments name examples that exist", function()
    local sources = " README.md Makefile core lua doc examples"
    for line in lines([[grep -rnoIP '(?<![\w/])examples/[\w/]+\.(lua|html|service|ya?ml)\b']] .. sources) do
      assert.is_truthy(io.open(line:match "[^:]+$"), line)
    end
  end)
end)
