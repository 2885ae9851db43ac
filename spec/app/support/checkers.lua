-- Runs the real type checkers on a directory. Each returns a sorted list of "FILE:LINE: MESSAGE".
local luassert = require "luassert"
local dkjson = require "dkjson"
local folders = require "spec.support.folders"

local checkers = {}

local function run(command)
  local pipe = assert(io.popen(("(unset LD_PRELOAD; %s) 2>&1"):format(command)))
  local output = pipe:read "a"
  return output, pipe:close()
end

--- The directory has a .luarc.json. Call folders.remove afterwards.
--- Only for slow files: Debian has no package of LuaLS, and `make test` must need nothing else.
function checkers.luals(directory)
  local work = folders.new()
  local output = run((".ci/lua-language-server --check='%s' --checklevel=Warning --check_format=json " ..
    "--check_out_path=%s/report.json --logpath=%s/log --metapath=%s/meta"):format(directory, work, work, work))
  local report <close> = assert(io.open(work .. "/report.json"), output)
  local problems = {}
  for uri, findings in pairs((dkjson.decode(report:read "a"))) do
    local _, last = uri:find(directory .. "/", 1, true)
    for _, finding in ipairs(findings) do
      table.insert(problems, ("%s:%d: %s (%s)")
        :format(uri:sub((last or 0) + 1), finding.range.start.line + 1, finding.message, finding.code))
    end
  end
  table.sort(problems)
  return problems
end

--- The directory has a tsconfig.json.
function checkers.tsc(directory)
  local output, ok = run(("cd '%s' && tsc --strict --noEmit --skipDefaultLibCheck --pretty false"):format(directory))
  local problems = {}
  for file, line, message in output:gmatch "([^\n(]+)%((%d+),%d+%): ([^\n]*)" do
    table.insert(problems, ("%s:%s: %s"):format(file, line, message))
  end
  assert(ok or problems[1], output)
  table.sort(problems)
  return problems
end

--- Appends wrong lines to files. The checker must report each of them, and nothing else.
function checkers.assert_finds_only(checker, directory, names, mistakes)
  local expected, found = {}, {}
  for _, name in ipairs(names) do
    local text = folders.read(directory .. "/" .. name)
    local _, lines = text:gsub("\n", "")
    folders.write(directory .. "/" .. name, text .. table.concat(mistakes, "\n") .. "\n")
    for i = 1, #mistakes do expected[name .. ":" .. lines + i] = true end
  end
  local findings = checker(directory)
  for _, finding in ipairs(findings) do found[finding:match "^.-:%d+" or finding] = true end
  luassert.same(expected, found, table.concat(findings, "\n"))
end

return checkers
