-- skip: address (runs only the builds that it makes)
-- slow: builds phub afresh several times
-- timeout: 900
-- Each way to install phub, done by an ordinary user of a fresh machine: each ends in a program of three nodes that
-- runs in a folder of its own.
local os_process = require "spec.support.os_process"

local BUILD_MS = 600000

-- The user's shell: nothing of this tree is set, and a proxy that refuses fails whoever asks the network.
local SHELL = {
  http_proxy = "http://127.0.0.1:1", https_proxy = "http://127.0.0.1:1", MAKEFLAGS = "-j2",
  LUA_PATH = false, LUA_CPATH = false, MFLAGS = false, MAKELEVEL = false, MAKEOVERRIDES = false,
  SAN = false, LUA = false, LD_PRELOAD = false, PHUB_MALLOC = false, CCACHE_DIR = false, LTO = false,
}

-- All trees here hold the same sources, so each is compiled once: $KEPT has the object files. What is tested is the
-- installation, so nothing is optimised, which would take most of the time.
local COMPILER = [[
#!/bin/bash
for word; do
  [ "$last" = -o ] && out=$word
  last=$word
done
kept=$KEPT/${out//\//_}
case $out in
  *.o) [ -e "$kept" ] || { $REAL_CC "$@" -O0 -g0 -fno-lto && cp "$out" "$kept"; } && cp "$kept" "$out" ;;
  *) $REAL_CC "$@" ;;
esac
]]

local COUNTER = [[
local gen_server = require "phub.gen_server"
local counter = {}
function counter.start(first) return gen_server.start_link(counter, first) end
function counter.init(first) return { n = first } end
function counter.handle_call(state, by) return state.n + by end
return counter
]]

-- The last of three nodes starts the children and asks each.
local NODE = [[
local phub = require "phub"
print((package.searchpath("phub", package.path)))
phub.run(function()
  assert(phub.node.start { name = arg[1], join = { "n1@127.0.0.1" } })
  local hub = assert(phub.start_link { hub_id = "counters" })
  while #hub:nodes() < 2 do phub.process.sleep(10) end
  print "three nodes"
  if arg[1] ~= "n3@127.0.0.1" then return phub.process.receive() end
  local specs, sum, nodes = {}, 0, {}
  for i = 1, 30 do specs[i] = { id = "c" .. i, start = { "counter", "start", { i } } } end
  assert(assert(hub:start_children(specs, { awaitable = true })):await():format())
  for i = 1, 30 do
    sum = sum + assert(hub:call("c" .. i, 1))
    nodes[hub:get_pid("c" .. i).node] = true
  end
  print(sum, nodes["n1@127.0.0.1"] and nodes["n2@127.0.0.1"] and nodes["n3@127.0.0.1"])
  phub.process.wait_fd(0, "r") -- the others may not have seen this node yet
end)
]]

describe("phub is installed", function()
  local dir, user

  local function write(name, text)
    local file <close> = assert(io.open(dir .. "/" .. name, "w"))
    file:write(text)
  end

  local function start(command, cwd)
    return os_process.start("/bin/sh", {
      args = { "-c", command }, env = SHELL, cwd = dir .. "/" .. (cwd or "clone"), within = user, name = command,
    })
  end

  local function sh(command, cwd)
    local p = start(command, cwd)
    p:close_stdin()
    assert.same({ code = 0 }, p:wait(BUILD_MS), command .. "\n" .. p.out .. p.errors)
    return p.out
  end

  local function luarocks(words, cwd)
    return sh("luarocks --lua-version 5.4 " .. words, cwd)
  end

  local function serves(setting)
    local server = start(setting .. "; exec phub serve ~/clone/examples/deploy/house.lua --dev --http 0 " ..
      "--storage $(mktemp -d)", "program")
    local gateway = require "spec.app.support.gateway".at(server:expect "^Serving .*:(%d+)$")
    assert.equal(1, (select(2, gateway:post "/counter/visits/next")))
    assert.matches("export function connect", (select(2, gateway:get "/_client.js")))
    assert.matches("phub console", (select(2, require "spec.support.console".of(server):get "/")))
    server:kill()
  end

  -- `setting`: what the user's shell does to find phub, which is under `root`
  local function runs(root, setting)
    serves(setting)
    local settings = sh(setting .. "; cd $(mktemp -d) && phub new . && cat .luarc.json", "program")
    assert.matches(('"%s/%s/share/lua/5.4"'):format(dir, root), settings, 1, true)
    local nodes = {}
    for i = 1, 3 do
      nodes[i] = start(("%s; exec lua5.4 node.lua n%d@127.0.0.1"):format(setting, i), "program")
      assert.equal(("%s/%s/share/lua/5.4/phub/init.lua"):format(dir, root), nodes[i]:line())
    end
    for i = 1, 3 do nodes[i]:expect "three nodes" end
    assert.matches("\ncounters +all +%d+", sh(setting .. "; phub status --at n2@127.0.0.1", "program"))
    assert.equal("495\ttrue", nodes[3]:line())
    nodes[3]:close_stdin()
    assert.same({ code = 0 }, nodes[3]:wait(), nodes[3].errors)
    for i = 1, 2 do
      nodes[i]:signal "term"
      assert.same({ code = 143 }, nodes[i]:wait(), nodes[i].errors)
    end
  end

  local function runs_from(tree)
    runs(tree, ('eval "$(luarocks --lua-version 5.4 --tree ~/%s path)"'):format(tree))
  end

  setup(function()
    local _, out = os_process.sh "mktemp -d; id -u"
    local id
    dir, id = out:match "^(%S+)\n(%d+)"
    SHELL.HOME, SHELL.XDG_RUNTIME_DIR, SHELL.TMPDIR = dir, dir, dir
    SHELL.REAL_CC = os.getenv "CC" or "gcc"
    SHELL.CC, SHELL.KEPT = dir .. "/compiler", dir .. "/kept"
    local result, _, errors = os_process.sh([[
      mkdir ~/clone ~/program ~/kept ~/.luarocks &&
      git ls-files -z --cached --others --exclude-standard |
      tar -c --null --ignore-failed-read -T - | tar -x -C ~/clone]], nil, { env = SHELL })
    assert.same({ code = 0 }, result, errors)
    write("compiler", COMPILER)
    write(".luarocks/config-5.4.lua", ("variables = { CC = %q, CFLAGS = '-g' }\n"):format(SHELL.CC))
    write("program/counter.lua", COUNTER)
    write("program/node.lua", NODE)
    os_process.sh("chmod +x " .. SHELL.CC)
    if id == "0" then
      user = { "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups" }
      os_process.sh("chown -R 65534:65534 " .. dir)
    end
    sh [[git init -q -b main && git add -A &&
      git -c user.name=phub -c user.email=phub@localhost commit -q -m 'the tree as it is']]
  end)
  teardown(function() os_process.sh("rm -rf " .. dir) end)
  after_each(os_process.finish)

  it("by `make install` outside Lua's paths, with the settings that it prints", function()
    sh [[eval "$(make install PREFIX=$HOME/apart | grep -o 'export .*')" && cd / && $HOME/apart/bin/phub --version]]
  end)

  it("by `make install` over a release in which a folder was one file", function()
    sh [[mkdir -p $HOME/over/phub/command && touch $HOME/over/phub/command/run.lua]]
    sh [[make install PREFIX=$HOME/over LUADIR=$HOME/over]]
    sh [[cd $HOME/over/phub/command && test -f run/init.lua && test ! -e run.lua]]
  end)

  it("by `make install` over a release without the folder `app`", function()
    sh [[mkdir -p $HOME/flat/phub && cd $HOME/flat/phub && mkdir -p actor once/base command/serve &&
      touch actor/init.lua once/base/run.lua command/serve/init.lua]]
    sh [[make install PREFIX=$HOME/flat LUADIR=$HOME/flat]]
    assert.equal(sh "cd lua && find phub | sort", sh("find phub | sort", "flat"))
  end)

  it("by `make install`", function()
    sh "make install PREFIX=/opt/phub DESTDIR=$HOME/staged"
    runs("staged/opt/phub", [[at=~/staged/opt/phub
      export LUA_PATH="$at/share/lua/5.4/?.lua;$at/share/lua/5.4/?/init.lua;;" LUA_CPATH="$at/lib/lua/5.4/?.so;;"
      export PATH="$at/bin:$PATH"]])
    assert.equal(sh "cd lua && find phub -type f | sort",
      sh("find * -type f | sort", "staged/opt/phub/share/lua/5.4"))
    assert.equal("lib/lua/5.4/phub/core.so\n", sh("find lib -type f", "staged/opt/phub"))
  end)

  it("by `luarocks make` in a clone of an address, which finds the rockspec, and removed again", function()
    sh("git clone -q file://$HOME/clone phub", "program")
    assert.not_matches("export LUA_", luarocks("--tree ~/made make", "program/phub"))
    runs_from "made"
    local tested = sh('eval "$(luarocks --lua-version 5.4 --tree ~/made path)"; luarocks --lua-version 5.4 test')
    assert.matches("[1-9]%d* successes / 0 failures / 0 errors", tested)
    assert.matches("phub\n%s+scm%-1 %(installed%)", luarocks "--tree ~/made list")
    luarocks "--tree ~/made remove phub"
    assert.equal("", sh("find made -name core.so -o -path '*/phub/init.lua'", "."))
  end)

  it("not by `luarocks make` without two libraries, which names both and compiles nothing", function()
    sh "mkdir ~/without && git clone -q . ~/without/phub"
    write("without/dpkg-query", "#!/bin/sh\nexit 1\n")
    write("without/pkg-config",
      '#!/bin/sh\ncase "$*" in *libpq* | *libuv*) exit 1 ;; esac\nexec /usr/bin/pkg-config "$@"\n')
    os_process.sh(("chmod +x %s/without/dpkg-query %s/without/pkg-config"):format(dir, dir))
    local p = start("PATH=~/without:$PATH luarocks --lua-version 5.4 --tree ~/without/tree make", "without/phub")
    p:close_stdin()
    assert.same({ code = 1 }, p:wait(BUILD_MS), p.out .. p.errors)
    assert.matches("phub: missing: libuv1%-dev libpq%-dev\n", p.errors)
    assert.equal("", sh("find . -name '*.o'", "without"))
  end)

  it("by `luarocks make` with the rockspec of the release, and carried to other machines as a binary rock", function()
    luarocks "--tree ~/release make rockspec/phub-0.11.0-1.rockspec"
    runs_from "release"
    luarocks("--tree ~/release pack phub", "program")
    luarocks("--tree ~/binary install ./phub-0.11.0-1.*.rock", "program")
    runs_from "binary"
  end)

  it("by `luarocks install` of the clone's rockspec, from any folder, for one user", function()
    luarocks("--local install ../clone/rockspec/phub-scm-1.rockspec", "program")
    runs(".luarocks", 'eval "$(luarocks --lua-version 5.4 path)"')
  end)

  it("by `luarocks build`, of the clone's rockspec and of a source rock", function()
    luarocks "--tree ~/built build rockspec/phub-scm-1.rockspec"
    runs_from "built"
    luarocks "pack rockspec/phub-scm-1.rockspec"
    luarocks "--tree ~/source build phub-scm-1.src.rock"
    runs_from "source"
  end)
end)

describe("a rockspec", function()
  local function load_rockspec(version)
    local spec = {}
    assert(loadfile(("rockspec/phub-%s-1.rockspec"):format(version), "t", spec))()
    return spec
  end

  it("of a release is that of the tree, but for the version, which is phub's", function()
    local tree, release = load_rockspec "scm", load_rockspec "0.11.0"
    assert.equal("phub 0.11.0", require("phub")._VERSION)
    assert.equal("0.11.0-1", release.version)
    release.version = tree.version
    assert.same(tree, release)
  end)
end)
