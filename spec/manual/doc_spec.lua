-- The documentation is true: each block of Lua is run as a script and prints what stands behind its arrows, and each
-- link leads somewhere.
local folders = require "spec.support.folders"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

-- Pages whose Lua is run elsewhere.
local NOT_RUN = {
  ["doc/hubs/hub_tutorial.md"] = true, -- tutorial_spec
  ["doc/guide/tutorial.md"] = true, ["doc/guide/testing_actors.md"] = true, ["doc/guide/stuck.md"] = true, -- guide_spec
  ["doc/api/supervisor.md"] = true, -- supervisor_spec
  ["doc/api/lua_client.md"] = true, -- lua_client_spec
}

local function read(path)
  local file <close> = assert(io.open(path, "rb"))
  return file:read "a"
end

-- The lines that a shell command prints.
local function lines(command)
  local result, out, errors = os_process.sh(command)
  assert(result.code == 0, errors)
  return out:gmatch "[^\n]+"
end

local pages, paths = {}, {} -- texts by path
for path in lines "find README.md CHANGELOG.md CONTRIBUTING.md doc examples -name '*.md' | sort" do
  pages[path], paths[#paths + 1] = read(path), path
end

-- An address of the reader's, and a port that may be taken here.
local function at_home(code)
  return (code:gsub("10%.0%.0%.%d:7000", "127.0.0.1:0"))
end

-- The environment in which the examples of a page can require the blocks that begin with the name of a file.
local function with_modules(text)
  local folder = folders.new()
  for name, code in text:gmatch "```lua\n%-%- ([%l_]+%.lua)\n(.-)```" do
    folders.write(folder .. "/" .. name, code)
  end
  return { LUA_PATH = ("%s;%s/?.lua"):format(package.path, folder) }
end

for _, path in ipairs(paths) do
  if path:find "^doc/" then
    local text = pages[path]
    describe(path, function()
      after_each(os_process.finish)
      after_each(folders.remove)
      local n = 0
      for code in text:gmatch "```lua\n(.-)```" do
        n = n + 1
        it("example " .. n .. " does what it says", function()
          assert(load(code, "=" .. path))
          if NOT_RUN[path] then return end
          local p = os_process.lua(at_home(code), { name = path, env = with_modules(text) })
          assert.same({ code = 0 }, p:wait(), p.errors)
          -- Some only begin a program, and the children of a node end with it.
          local errors = p.errors:gsub("[^\n]*did not call phub%.run[^\n]*\n", "")
          logs.assert_empty((errors:gsub("[^\n]*the last node has stopped[^\n]*\n", "")))
          local said = {}
          for line in code:gmatch "%-%->%s*([^\n]*)\n" do said[#said + 1] = line .. "\n" end
          assert.equal(table.concat(said), p.out)
        end)
      end
    end)
  end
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
