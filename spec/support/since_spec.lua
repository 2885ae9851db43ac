-- extra: needs git
-- skip: address valgrind (runs none of phub's code)
-- `.ci/run since`, and the logs of .ci/run, in a small repository whose `make` only prints its arguments.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local MS = 120000
local PAGE = "doc/glossary.md"
local READS_PAGE = ("local text = read %q\n"):format(PAGE)
local FAKE = '#!/bin/sh\necho "ran ${0##*/} $*"\n[ "$*" != "$FAILING" ] || exit 1\n'
local FILES = {
  [".gitignore"] = "build/\n",
  [".ci/deps"] = FAKE .. "exit 0\n",
  ["bin/make"] = FAKE,
  ["bin/chrt"] = '#!/bin/sh\nshift 2\nexec "$@"\n',
  ["bin/lua5.4"] = "#!/bin/sh\necho 1\n",
  ["README.md"] = "",
  [PAGE] = "",
  ["core/hub.c"] = "",
  ["lua/phub/init.lua"] = "",
  ["lua/phub/app/init.lua"] = "",
  ["lua/src/app/app.c"] = "",
  ["spec/app/bank.lua"] = "",
  ["spec/app/bank_spec.lua"] = "",
  [".ci/hubs-only"] = "#!/bin/sh\n",
  ["examples/shop/shop_spec.lua"] = "",
  ["spec/support/recipe.lua"] = READS_PAGE,
  ["spec/upgrade/zones.lua"] = READS_PAGE,
  ["spec/a/page_spec.lua"] = READS_PAGE,
  ["spec/a/recipe_spec.lua"] = 'require "spec.support.recipe"\n',
  ["spec/a/plain_spec.lua"] = "-- " .. READS_PAGE,
  ["spec/a/join_spec.lua"] = "",
  ["spec/a/slow_spec.lua"] = "-- slow: takes minutes\n",
  ["spec/a/tls_spec.lua"] = 'loadfile(("spec/a/%s_spec.lua"):format "join")\n',
  ["spec/a/shop_spec.lua"] = 'loadfile "examples/shop/shop_spec.lua"\n',
}
local PAGE_READERS = "spec/a/page_spec.lua spec/a/recipe_spec.lua"
local COMMIT = "git add -A && git -c user.name=spec -c user.email=spec@example.com -c commit.gpgsign=false commit -qm x"

describe(".ci/run", function()
  local dir

  local function sh(command)
    local result, out = os_process.sh(("cd %s && PATH=$PWD/bin:$PATH && %s"):format(dir, command), MS)
    return result.code, out
  end

  local function must(command)
    local code, out = sh(command)
    assert.equal(0, code, out)
    return out
  end

  local function change(...)
    for _, path in ipairs { ... } do must(("echo >>'%s'"):format(path)) end
  end

  -- The steps that would run, and the steps that are skipped.
  local function plan(base)
    local skipped, steps = must(".ci/run -n since " .. (base or "HEAD")):match "skip: (.-)\n(.-)\n"
    return steps, skipped
  end

  local function specs_run() return must ".ci/run since HEAD":match "\nran make test RUN=(.-)\n" end

  local function every_change() return must ".ci/run -n":match "[^\n]+" end

  before_each(function()
    dir = folders.new()
    local _, root = os_process.sh "pwd"
    must "mkdir -p .ci bin core doc examples/shop lua/phub/app lua/src/app spec/a spec/app spec/support spec/upgrade"
    for path, text in pairs(FILES) do folders.write(dir .. "/" .. path, text) end
    must(("(cd '%s/.ci' && cp run affected select \"$OLDPWD/.ci\")"):format(root:match "[^\n]+"))
    must("chmod +x .ci/* bin/* && git init -q . && " .. COMMIT)
  end)

  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  it("runs no test if nothing has changed", function()
    assert.equal("packages", (plan()))
  end)

  it("runs only the readers of pages after a change of Markdown, and prints what it skips", function()
    change "README.md"
    local steps, skipped = plan()
    assert.equal("packages test-affected", steps)
    assert.equal(every_change(), "packages " .. skipped)
    assert.equal(PAGE_READERS, specs_run())
    assert.matches("skip: lint [^\n]*\n2 passed, 0 failed\n$", must ".ci/run since HEAD")
    change(PAGE)
    assert.matches("\nran make mixed ONLY=zones\n", must ".ci/run since HEAD")
  end)

  it("runs the linters, the changed specs, and the specs that load them", function()
    change "spec/a/plain_spec.lua"
    assert.equal("packages lint test-affected", (plan()))
    assert.equal("spec/a/plain_spec.lua", specs_run())
    must(COMMIT)
    change("spec/a/join_spec.lua", "examples/shop/shop_spec.lua", "spec/a/new_spec.lua")
    assert.equal("spec/a/join_spec.lua spec/a/new_spec.lua spec/a/shop_spec.lua spec/a/tls_spec.lua", specs_run())
  end)

  it("runs the readers of pages too when a spec has been renamed, or a page has changed with it", function()
    must "git mv spec/a/plain_spec.lua spec/a/z_spec.lua"
    assert.equal(PAGE_READERS .. " spec/a/z_spec.lua", specs_run())
    must(COMMIT)
    change("README.md", "spec/a/z_spec.lua")
    assert.equal(PAGE_READERS .. " spec/a/z_spec.lua", specs_run())
  end)

  it("skips only ASan and the simulator after a change of lua/phub, and runs ASan's own files without it", function()
    change("lua/phub/init.lua", PAGE, "spec/a/plain_spec.lua")
    local steps, skipped = plan()
    assert.equal("asan-build asan sim", skipped)
    assert.matches(" test%-extra%-native ", steps)
    assert.is_nil(specs_run())
    change "spec/a/slow_spec.lua"
    assert.equal("spec/a/slow_spec.lua", specs_run())
  end)

  for _, path in ipairs { "lua/phub/app/init.lua", "lua/src/app/app.c", "spec/app/bank.lua" } do
    it("runs no spec of hubs after a change of " .. path .. ", unless that spec has changed too", function()
      change(path, "spec/app/bank_spec.lua")
      assert.equal("asan-build hubs-only sim plain moves", (select(2, plan())))
      local out = must ".ci/run since HEAD"
      for _, goal in ipairs { "test", "test PART=extra-rest", "check-asan PART=native" } do
        assert.matches(("\nran make %s ONLY=/app/\n"):format(goal), out, 1, true)
      end
      assert.not_matches("RUN=", out)
      change "spec/a/plain_spec.lua"
      assert.equal("spec/a/plain_spec.lua", specs_run())
    end)
  end

  for what, command in pairs {
    ["a change of the application layer's C"] = "echo >>lua/src/app/app.c",
    ["a change of C"] = "echo >>core/hub.c",
    ["a change of a helper"] = "echo >>spec/support/recipe.lua",
    ["a new file with an unusual name"] = "touch 'core/größe 2.c'",
    ["a removal"] = "rm core/hub.c",
    ["a move into lua/phub"] = "git mv core/hub.c lua/phub/",
  } do
    it("runs everything after " .. what .. ", committed or not", function()
      change("README.md", "lua/phub/init.lua")
      must(command)
      assert.same({ every_change(), "nothing" }, { plan() })
      must(COMMIT)
      assert.same({ every_change(), "nothing" }, { plan "HEAD~1" })
    end)
  end

  it("refuses what is no commit", function()
    local code, out = sh ".ci/run since yesterday 2>&1"
    assert.equal(2, code)
    assert.matches("'yesterday' is no commit", out)
  end)

  it("compares by default with the last commit whose whole run has passed", function()
    must ".ci/run quick"
    assert.equal(1, (sh "FAILING=mixed .ci/run"))
    must "touch core/new.c && .ci/run && rm core/new.c"
    local code, out = sh ".ci/run since 2>&1"
    assert.equal(2, code)
    assert.matches("needs one commit", out)
    must ".ci/run"
    change "README.md"
    must(COMMIT)
    assert.equal("packages test-affected", (plan ""))
  end)

  it("keeps its logs and times, also after a failure", function()
    local code, out = sh "FAILING=test .ci/run quick"
    assert.equal(1, code)
    local logs = out:match "stay in (%S+/build/ci/%S+)\n"
    assert.equal("ran make test\n", folders.read(logs .. "/test.log"))
    assert.matches("\ntest +%d+ +%d+\n", folders.read(logs .. "/times.txt"))
  end)
end)
