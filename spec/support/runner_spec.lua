-- skip: address valgrind (runs none of phub's code)
-- The test runner (.ci/test.lua), the selection of files for sanitizers (.ci/select), and the sums of .ci/run.
local os_process = require "spec.support.os_process"

local PASSES = [[it("passes", function() end)]]

describe("the test runner", function()
  local dir

  before_each(function() dir = select(2, os_process.sh "mktemp -d"):match "%S+" end)
  after_each(function()
    os_process.sh("rm -rf " .. dir)
    os_process.finish()
  end)

  -- Writes a file in which DIR stands for the test's folder, and returns its path.
  local function write(name, text)
    local path = dir .. "/" .. name
    local file <close> = assert(io.open(path, "w"))
    file:write((text:gsub("DIR", dir)))
    return path
  end

  local function read(path)
    local file <close> = assert(io.open(path))
    return file:read "a"
  end

  local function run_with(env, ...)
    local command = ('"$LUA" .ci/test.lua %s/log %s'):format(dir, table.concat({ ... }, " "))
    env.SPEC_FOOTER = env.SPEC_FOOTER or false
    env.JOBS, env.LUA = "3", os.getenv "LUA" or "lua5.4"
    local result, out = os_process.sh(command, 60000, { env = env })
    return result.code, out
  end

  local function run(...) return run_with({}, ...) end

  it("is green when every test passes", function()
    local code, out = run(write("a_spec.lua", PASSES), write("b_spec.lua", PASSES))
    assert.equal(0, code, out)
    assert.matches("\n2 passed, 0 failed\n$", out)
  end)

  for name, header in pairs { ["beside others"] = "", alone = "-- alone: measures time\n" } do
    it("is red when a test that runs " .. name .. " fails once and would then pass", function()
      local code, out = run(write("other_spec.lua", PASSES), write("flaky_spec.lua", header .. [[
        it("fails the first time", function()
          local runs <close> = assert(io.open("DIR/runs", "a+"))
          local is_first = runs:read "a" == ""
          runs:write "run\n"
          assert(not is_first, "lost the race")
        end)
      ]]))
      assert.equal(1, code, out)
      assert.matches("\n1 passed, 1 failed\n$", out)
      assert.equal("run\n", read(dir .. "/runs"))
      local _, logs = os_process.sh(("cat %s/*flaky_spec.lua.log"):format(out:match "logs: (%S+)"))
      assert.matches("lost the race", logs)
    end)
  end

  for name, busted in pairs { busted = false, ["the runner for Lua 5.5"] = ".ci/plain_busted.lua" } do
    it("names the skipped tests of " .. name .. " in its last lines, and fails them in CI", function()
      local file = write("a_spec.lua", PASSES .. [[ it("needs root", function() pending "needs root" end) ]])
      local code, out = run_with({ CI = false, BUSTED = busted }, file)
      assert.equal(0, code, out)
      assert.matches("\nskipped: %S+/a_spec.lua: [^\n]*needs root\n1 skipped\n1 passed, 0 failed\n$", out)
      code, out = run_with({ CI = "true", BUSTED = busted }, file)
      assert.equal(1, code, out)
      assert.matches("needs root\n1 skipped, which CI counts as failed\n1 passed, 1 failed\n$", out)
    end)
  end

  it("starts new files first and then the longest, and records their durations", function()
    local files = {}
    for name in ("short long new"):gmatch "%S+" do
      local text = ('it("notes", function() os.execute "echo %s >>DIR/order" end)'):format(name)
      table.insert(files, write(name .. "_spec.lua", "-- alone: shows the order\n" .. text))
    end
    os_process.sh(("mkdir %s/log"):format(dir))
    local other = write("other_spec.lua", PASSES)
    local record = write("log/durations.txt", [[
      999.0 999.0 DIR/short_spec.lua
     1000.0   1.0 DIR/long_spec.lua
        7.0   2.5 DIR/other_spec.lua
        7.0   2.5 DIR/removed_spec.lua
    ]])
    assert.equal(0, run(table.unpack(files)))
    assert.equal("new\nlong\nshort\n", read(dir .. "/order"))
    local recorded = dofile ".ci/durations.lua".read(record)
    assert.same({ seconds = 7, cpu = 2.5 }, recorded[other])
    assert.is_nil(recorded[dir .. "/removed_spec.lua"])
    assert.not_equal(1000, recorded[files[2]].seconds)
    assert.is_number(recorded[files[3]].seconds)
  end)

  it("records the CPU time of a file", function()
    local file = write("busy_spec.lua", [[it("computes", function() repeat until os.clock() > 0.3 end)]])
    assert.equal(0, run(file))
    assert.is_true(dofile ".ci/durations.lua".read(dir .. "/log/durations.txt")[file].cpu >= 0.3)
  end)

  it("prints the footer just above the sums", function()
    local _, out = run_with({ SPEC_FOOTER = "There is more." }, write("a_spec.lua", PASSES))
    assert.matches("\nThere is more.\n1 passed, 0 failed\n$", out)
  end)

  it("puts each file into one of the parts quick, extra and slow", function()
    local REQUIRE = 'local helper = require "spec.support.%s"\n'
    write("plain", REQUIRE:format "cluster")
    write("database", REQUIRE:format "servers")
    write("page", REQUIRE:format "browser")
    write("marked", "-- extra: needs Node\n")
    write("slow", "-- slow: takes minutes\n" .. REQUIRE:format "servers")
    for part, files in pairs { quick = "plain", extra = "database marked page", slow = "slow" } do
      local _, out = os_process.sh(('select=$PWD/.ci/select; cd %s && "$select" %s * | xargs'):format(dir, part))
      assert.equal(files .. "\n", out)
    end
  end)

  it("leaves a costly file to `extra`, unless it stands for a feature, and runs it without ASan too", function()
    os_process.sh(("cd %s && mkdir -p .ci spec/hub && cp $OLDPWD/.ci/select .ci/"):format(dir))
    for name in ("cheap costly new"):gmatch "%S+" do write("spec/hub/" .. name, "") end
    write("spec/hub/feature", "-- quick: hooks\n")
    write("spec/durations.txt", "9.0 0.9 spec/hub/cheap\n1.0 1.0 spec/hub/costly\n9.0 9.0 spec/hub/feature\n")
    for part, files in pairs {
      quick = "cheap feature new", extra = "costly", ["extra-rest"] = "costly", standalone = "cheap costly feature new",
    } do
      local _, out = os_process.sh(("cd %s && .ci/select %s spec/hub/* | xargs basename -a | xargs"):format(dir, part))
      assert.equal(files .. "\n", out)
    end
  end)

  it("has a quick suite whose stored CPU times add up to less than five minutes", function()
    local stored, seconds = dofile ".ci/durations.lua".read "spec/durations.txt", 0
    local _, out = os_process.sh "find core lua spec -name 'test_*.c' -o -name '*_spec.lua' | xargs .ci/select quick"
    for path in out:gmatch "%S+" do seconds = seconds + (stored[path] and stored[path].cpu or 0) end
    assert.is_true(seconds > 0 and seconds < 300, seconds)
  end)

  it("lets every testing.seeds begin with the run's seed", function()
    local file = write("a_spec.lua", [[it("has the seed", function() assert(os.getenv "PHUB_FIRST_SEED" == "77") end)]])
    assert.equal(0, run_with({ PHUB_SPEC_SEED = "77" }, file))
  end)

  it("runs nothing beside a file that asks to be alone", function()
    local function noting(name)
      return ([[it("notes", function()
        os.execute "echo begin %s >>DIR/order; sleep 0.2; echo end %s >>DIR/order"
      end)]]):format(name, name)
    end
    local alone = "-- alone: measures time\n"
    local code, out = run(write("a_spec.lua", alone .. noting "a"), write("b_spec.lua", noting "b"),
      write("c_spec.lua", alone .. noting "c"))
    assert.equal(0, code, out)
    assert.equal("begin b\nend b\nbegin a\nend a\nbegin c\nend c\n", read(dir .. "/order"))
  end)

  it("gives a sanitizer the files that their opening comment or their folder selects", function()
    write("plain", "-- Text.\nlocal x\n-- skip: address (only the opening comment counts)\n")
    write("skips", "-- Text.\n-- skip: address valgrind (a thread is no reason)\n")
    write("both", "/* skip: valgrind (slow); also: thread */\n")
    write("slow", "-- Text.\n-- slow: takes minutes\n")
    local function selected(tool)
      local command = ('select=$PWD/.ci/select; cd %s && "$select" %s plain skips both slow | xargs'):format(dir, tool)
      return (select(2, os_process.sh(command)))
    end
    assert.equal("plain both\n", selected "address")
    assert.equal("both\n", selected "thread")
    assert.equal("plain\n", selected "valgrind")
    assert.equal("plain skips both\n", selected "usual")
    assert.equal("slow\n", selected "slow")
  end)

  it("divides the files of ASan into those that exercise C on real nodes, and the rest", function()
    local native = "core/base/test/test_buf.c spec/app/gateway/calls_spec.lua spec/cluster/postgres_spec.lua"
    local rest = "spec/app/once/keys_spec.lua spec/manual/doc_spec.lua"
    os_process.sh(("cd %s && for f in %s %s; do install -D /dev/null $f; done"):format(dir, native, rest))
    for part, files in pairs { native = native, rest = rest } do
      local command = 'select=$PWD/.ci/select; cd %s && "$select" %s %s %s | xargs'
      local _, out = os_process.sh(command:format(dir, part, native, rest))
      assert.equal(files .. "\n", out)
    end
  end)

  it("leaves a long file that exercises C to ASan, unless it measures memory or time", function()
    os_process.sh(("mkdir -p %s/spec/hub %s/spec/once"):format(dir, dir))
    write("spec/hub/quick_spec.lua", "")
    write("spec/hub/long_spec.lua", "-- extra: long\n")
    write("spec/hub/memory_spec.lua", "-- extra: long\n-- measures: memory\n")
    write("spec/hub/skips_spec.lua", "-- extra: long\n-- skip: address (too slow)\n")
    write("spec/once/lua_spec.lua", "-- extra: long\n")
    local function selected(part)
      local command = 'select=$PWD/.ci/select; cd %s && "$select" %s spec/*/* | xargs basename -a -s _spec.lua | xargs'
      return (select(2, os_process.sh(command:format(dir, part))))
    end
    assert.equal("long\n", selected "extra-native")
    assert.equal("memory skips lua\n", selected "extra-rest")
    assert.equal("long memory quick\n", selected "native")
  end)

  it("runs each step of CI, prints its time, and draws a seed only for `all`", function()
    os_process.sh(("cd %s && mkdir .ci && cp $OLDPWD/.ci/run .ci/"):format(dir))
    local fake = '#!/bin/sh\necho "ran $* with seed <$PHUB_SPEC_SEED>"'
    for name in ("make chrt lua5.4"):gmatch "%S+" do write(name, fake) end
    for name in ("deb debian deps hubs-only lua55 musl postgres-versions"):gmatch "%S+" do
      write(".ci/" .. name, fake)
    end
    local command = ("chmod -R +x %s; unset PHUB_SPEC_SEED; PATH=%s:$PATH %s/.ci/run"):format(dir, dir, dir)
    assert.matches("\nran test with seed <>\n", (select(2, os_process.sh(command, 120000))))
    local result, out = os_process.sh(command .. " all", 120000)
    assert.matches("\nran test with seed <" .. out:match "PHUB_SPEC_SEED=(%d+)" .. ">\n", out)
    assert.equal(0, result.code, out)
    local count = 0
    for name in select(2, os_process.sh ".ci/run -n all"):gmatch "%S+" do
      count = count + 1
      assert.matches("\n" .. name:gsub("%-", "%%-") .. " +%d+ +%d+\n", out)
      assert.matches("output of " .. name .. "\nran ", out, 1, true)
    end
    assert.matches("\n" .. count .. " passed, 0 failed\n$", out)

    out = select(2, os_process.sh(command .. " quick", 120000))
    assert.matches(" lint with seed <>\n.*\nran test with seed <>\n.*\n3 passed, 0 failed\n$", out)
    write(".ci/deps", "#!/bin/sh\nexit 1")
    assert.matches("\nlint +not run\n.*\n0 passed, 1 failed\n$", (select(2, os_process.sh(command, 120000))))
    assert.matches("\n" .. count - 1 .. " passed, 1 failed\n$", (select(2, os_process.sh(command .. " all", 120000))))
  end)

  it("makes CI red by a failed test, and by a step that skips or fails without a count", function()
    write("make", [[#!/bin/sh
      case $* in
        *test*) echo "5 passed, 2 failed"; exit 2 ;;
        *check-asan*) echo "7 passed, 0 failed" ;;
        *lint) echo "skipped: no tool" ;;
        *check-tsan) exec sleep 600 ;;
        *mixed) exit 2 ;;
      esac]])
    os_process.sh(("cd %s && mkdir .ci && cp $OLDPWD/.ci/run .ci/ && chmod +x make"):format(dir))
    local function ci(steps)
      local result, out = os_process.sh(("PATH=%s:$PATH %s/.ci/run %s"):format(dir, dir, steps))
      return { result.code, out:match "([^\n]*)\n$" }
    end
    assert.same({ 0, "8 passed, 0 failed" }, ci "asan bench")
    assert.same({ 1, "12 passed, 2 failed" }, ci "asan test")
    assert.same({ 1, "7 passed, 1 failed" }, ci "asan mixed")
    assert.same({ 1, "7 passed, 1 failed" }, ci "asan lint")
    assert.same({ 1, "5 passed, 2 failed" }, ci "test asan", "a later stage does not run")
    assert.same({ 1, "0 passed, 1 failed" }, ci "lint asan")
    assert.same({ 1, "12 passed, 2 failed" }, ci "-k test asan")
    assert.same({ 1, "5 passed, 2 failed" }, ci "tsan+test", "a step beside it is ended")
    assert.same({ 0, "9 passed, 0 failed" }, ci "asan,bench+module")
    assert.same({ 1, "5 passed, 2 failed" }, ci "test,tsan", "a failure ends its lane")
    assert.same({ 1, "5 passed, 2 failed" }, ci "tsan,tsan+test", "and the lanes beside it")
    assert.same({ 2 }, ci "no-such-step")
  end)

  it("has exactly the steps of CI that doc/dev/testing.md lists", function()
    local steps, listed = {}, {}
    for name in select(2, os_process.sh ".ci/run -n all; .ci/run -n quick"):gmatch "%S+" do steps[name] = true end
    for cell in read "doc/dev/testing.md":match "\n## CI\n(.-)\n## ":gmatch "\n| (`.-) |" do
      for name in cell:gmatch "`(.-)`" do listed[name] = true end
    end
    assert.same(steps, listed)
  end)
end)
