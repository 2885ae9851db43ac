-- The examples and the runnable snippets of the previous release's manual run unchanged on this tree, or stop with
-- an error that leads to their row of the changelog's table. `make previous-manual` runs this script.
--
--   lua5.4 .ci/previous_manual.lua RELEASE [SPEC...]      RELEASE is the folder of `make previous`
--
-- It makes a copy of this tree that has the release's pages, examples and specs. A program of STOPS has to fail there
-- as listed, and is then replaced by its present version. After that, all specs that run pages or examples must pass.

local COPY = "build/previous-manual"

-- A row of the table: how it begins, and a pattern that matches both its remedy and the error.
local WHERE = { begins = "Queries with `where` in Lua", remedy = '{ { "%w+", "[<=>]+", ' }

-- Files, or the blocks of Lua with that number in a page. Empty this list after each release.
local SIMULATE, LUA = "lua/bin/phub simulate --runs 3", ""
local STOPS = {
  { file = "examples/agent/agent.lua", runner = SIMULATE, row = WHERE },
  { file = "examples/auction/auction.lua", runner = SIMULATE, row = WHERE },
  { file = "doc/guide/queries.md", block = 1, runner = LUA, row = WHERE },
  { file = "doc/guide/queries.md", block = 2, runner = SIMULATE, row = WHERE },
}

-- These name pages or examples, but run none: they check the release's own code, tables, packages or version.
local OTHER_SPECS = "/support/|/(install|package|tables|types)_spec"
local OTHER_TESTS = {
  "^links ",
  "^README.md tells these commands",
  "^PostgreSQL as a storage refuses .* a newer schema",
}

local function read(path)
  local file <close> = assert(io.open(path, "rb"))
  return file:read "a"
end

local function write(path, text)
  local file <close> = assert(io.open(path, "wb"))
  assert(file:write(text))
end

---@return string output
---@return boolean? has_succeeded
local function run_in_copy(command)
  local pipe = assert(io.popen(("cd %s && { %s; } 2>&1"):format(COPY, command)))
  return pipe:read "a", (pipe:close())
end

local function make_copy(release)
  local script = ([[
    set -e
    rm -rf COPY && mkdir -p COPY
    cp -R RELEASE/README.md RELEASE/doc RELEASE/examples RELEASE/spec COPY
    cp spec/tests.mk COPY/spec
    for name in * .ci; do [ -e "COPY/$name" ] || ln -s "$PWD/$name" COPY; done
  ]]):gsub("%u+", { COPY = COPY, RELEASE = release })
  assert(os.execute(script))
  local patterns = {}
  for i, pattern in ipairs(OTHER_TESTS) do patterns[i] = ("%q"):format(pattern) end
  write(COPY .. "/.busted", ('return { _all = { ["filter-out"] = { %s } } }'):format(table.concat(patterns, ", ")))
end

--- Splits a file into the program of `stop` and the text around it.
---@return string before
---@return string program
---@return string after
local function split(path, stop)
  local text, number = read(path), 0
  if not stop.block then return "", text, "" end
  for first, code, after in text:gmatch "```lua\n()(.-)()```" do
    number = number + 1
    if number == stop.block then return text:sub(1, first - 1), code, text:sub(after) end
  end
  error(("%s has no block %d"):format(path, stop.block))
end

local function remedy_in_changelog(row)
  local release = read "CHANGELOG.md":match "\n## (.-)\n## "
  for who, remedy in release:gmatch "\n| ([^|]+)|[^|]+|([^|]+)|" do
    if who:find(row.begins, 1, true) == 1 then return remedy end
  end
  return ""
end

---@return string? problem
local function check_stop(stop, program)
  if not remedy_in_changelog(stop.row):find(stop.row.remedy) then return "the changelog lacks its row or remedy" end
  local path = stop.file
  if stop.block then
    path = "snippet.lua"
    write(COPY .. "/" .. path, program)
  end
  local output, has_succeeded = run_in_copy(("%s %s %s"):format(arg[-1], stop.runner, path))
  if has_succeeded then return "it is listed, but does not stop" end
  if not output:find(stop.row.remedy) then return "its error lacks the remedy:\n" .. output end
end

make_copy(assert(arg[1], "usage: previous_manual.lua RELEASE [SPEC...]"))

local all_stop_as_listed = true
for _, stop in ipairs(STOPS) do
  local path = COPY .. "/" .. stop.file
  local before, program, after = split(path, stop)
  local problem = check_stop(stop, program)
  local name = stop.file .. (stop.block and ", block " .. stop.block or "")
  print(("%-6s %s: %s"):format(problem and "FAILED" or "ok", name, problem or 'stops for "' .. stop.row.begins .. '"'))
  if problem then all_stop_as_listed = false end
  local _, present = split(stop.file, stop)
  write(path, before .. present .. after)
end
io.stdout:flush()

local specs = table.concat(arg, " ", 2)
if specs == "" then
  local readers = [[grep -rlE 'examples/|"(README|doc/[a-z_/]+)\.md"|doc_fixture' spec --include='*_spec.lua']]
  specs = run_in_copy(("%s | grep -vE '%s' | xargs"):format(readers, OTHER_SPECS)):match "[^\n]+"
end
local have_passed = os.execute(("make --no-print-directory -C %s test RUN='%s'"):format(COPY, assert(specs)))
os.execute("rm -rf " .. COPY) -- its link to build is a cycle, which other tools might follow
os.exit(all_stop_as_listed and have_passed == true)
