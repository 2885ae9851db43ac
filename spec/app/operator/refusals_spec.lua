-- extra: runs 200 commands
-- A command that refuses has changed neither a file nor the cluster. Each command that writes meets each of its refusals.
local core = require "phub.core"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local APP = [[
local actor, phub = require "phub.actor", require "phub"
local Customer = actor("customer", { state = { credits = 0 } })
function Customer:set(name, value) self[name] = value end
function Customer:link() self.chat = 1234567890123456789 end
function Customer:plan(ms) actor.after(ms, "credit", 1) end
function Customer:drop() actor.delete() end
function Customer:credit(amount)
  self.credits = self.credits + amount
  assert(not self.is_broken, "broken")
end
package.loaded.note = { start = function()
  return phub.gen_server.start_link { init = function() return {} end, handle_call = function()
    return phub.process.save "saved"
  end }
end }
actor.start { storage = "data" }
phub.start_link { hub_id = "notes", storage = "notes", child_specs = {
  { id = "saver", start = { "note", "start" } }, { id = "plain", start = { "note", "start" } },
} }
]]

describe("a command", function()
  local folder, name

  --- Runs a line of the system's shell in the folder.
  local function run(line)
    local prelude = ('root=$PWD; phub() { %s "$root/lua/bin/phub" "$@"; }; cd %s; exec </dev/null; ')
      :format(os_process.interpreter(), folder)
    local options = { args = { "-c", prelude .. line }, env = { PHUB_NODE = name } }
    local process = gateway.own(os_process.start("sh", options))
    return process:wait(gateway.MS).code, process.out .. process.errors
  end

  local function succeed(line)
    local code, text = run(line)
    assert(code == 0, line .. ": " .. text)
    return text
  end

  --- The files outside the running node's storages, its children, and their states with their timers.
  local function snapshot()
    return succeed [[
      find . \( -name data -o -name notes \) -prune -o -printf '%p %y %m %U\n' -type f -exec cksum {} + | sort
      for hub in actors notes; do phub state export --hub $hub | sort; done
      phub ps --json | grep -o '"id":"[^"]*']]
  end

  setup(function()
    folder, name = folders.new(), gateway.name() .. "@127.0.0.1"
    folders.write(folder .. "/app.lua", APP:gsub('storage = "', "%0" .. folder .. "/"))
    gateway.phub { "run", folder .. "/app.lua", "--name", name }
    eventually(function() return run "phub why saver && phub call customer:ann link" == 0 end, gateway.MS)
    succeed [[set -e
      phub call saver save
      phub call customer:ann plan 3600000
      phub call customer:bob set tenant '"1042"'
      phub call customer:bob set is_broken true
      phub call customer:gone plan 2000
      phub backup --hub actors good.phub
      phub call customer:gone drop
      head -c -10 good.phub >cut.phub
      mkdir -p lost/partial lost2 used unreadable app && echo 00000007 | tee lost/lock lost2/lock
      touch lost/partial/mine lost2/hub.db
      echo x | tee used/hub.db app/app.lua app/package.json
      mkfifo fifo unreadable/hub.db && ln -s nowhere dangling]]
    assert.equal(1, (run "phub each customer --yes --timeout 1 --call credit 10"))
    eventually(function() return run "phub restore good.phub --only customer:gone --dry-run" == 1 end, gateway.MS)
    eventually(function() return not succeed "phub ps":find "customer:gone" end, gateway.MS)
  end)
  teardown(gateway.finish)

  local REFUSALS = {
    { "phub stop customer:ann", "saved state.*%-%-yes" },
    { "echo y | phub stop saver", "saved state.*%-%-yes" },
    { "phub stop nobody --yes", "no_child" },
    { "phub restart nobody", "no_child" },
    { "phub start plain note start --hub notes", "already" },
    { "phub start other absent start --hub nowhere", "no hub nowhere" },
    { "phub call customer:ann absent", "absent" },
    { "phub cast nobody hello", "no_child" },
    { "phub abandon customer:ann", "suspended" },
    { "phub abandon --cause 0000 --yes", "nothing is suspended" },
    { "phub drain absent@127.0.0.1", "absent" },
    { "phub forget $PHUB_NODE --yes", "still connected" },
    { "phub forget absent@127.0.0.1", "knows" },
    { "phub reset-cluster-size 3 --hub notes", "majority_quorum" },
    { "phub state set customer:ann '{'", "invalid JSON" },
    { [[phub state set customer:ann '{"state":{},"revision":"0000000000000000"}']], "state_changed" },
    { [[phub state set customer:nobody --hub actors '{"state":{}}']], "no_child" },
    { [[phub state get customer:ann | sed 's/"due":1/"due":2/; s/:10}/:0}/' | phub state set customer:ann]],
      "timers cannot be set" },
    { "phub state get customer:ann | sed s/6789,/6800,/ | phub state set customer:ann", "rounded it to a double" },
    { [[{ printf '{"state":"'; head -c 68000000 /dev/zero | tr '\0' x; echo '"}'; } | phub state set saver]],
      "larger than max_message" },
    { "phub state set saver </dev/zero", "larger than max_message" },
    { "phub state migrate absent", "absent" },
    { "phub each customer --delete", "no %-%-yes" },
    { "phub each customer tenant=1042 --delete --yes", 'write \'tenant="1042"\'' },
    { "phub each customer tenant==acme --delete --yes", "write tenant=acme" },
    { "phub each customer --yes --call absent", "absent" },
    { "phub each customer:ann customer:bbo --yes --call credit 1", "customer:bbo does not exist" },
    { "cd app; phub each customer --yes --call credit 10", "unfinished.*%-%-resume /.*%-%-again" },
    { "phub each customer --yes --file fifo --call credit 1", "regular file" },
    { "phub each customer --yes --file dangling --call credit 1", "regular file" },
    { "phub each customer --yes --file good.phub --call credit 1", "exists" },
    { "phub each customer --yes --file absent/file --call credit 1", "absent/file" },
    { "phub each --resume good.phub --yes", "no file of phub each" },
    { "phub backup fifo --hub actors", "regular file" },
    { "phub backup used/hub.db --hub actors", "storage uses this name" },
    { "phub backup good.phub --hub nowhere", "nowhere" },
    { "phub backup --archive archive --hub nowhere", "nowhere" },
    { "phub restore good.phub", "empty cluster" },
    { "phub restore good.phub --storage used", "has a storage already" },
    { "phub restore good.phub --storage unreadable", "has a storage already" },
    { "phub restore cut.phub --storage lost", "cut.phub" },
    { "phub restore cut.phub --storage lost2", "cut.phub" },
    { "phub restore absent.phub --storage new/shop/data", "absent.phub" },
    { "phub restore good.phub --only customer:ann --yes", "%-%-replace" },
    { "phub restore good.phub --only customer:ann --replace", "no %-%-yes" },
    { "phub restore good.phub --only customer:ann customer:absent --replace --yes", "no such actor" },
    { "phub restore good.phub --only customer:gone --yes", "%-%-overdue.*%-%-skip%-overdue" },
    { "phub restore good.phub --only customer --yes", "%-%-revive" },
    { "phub import used postgresql://user:secret@db/shop", "password" },
    { "phub new app", "exist already" },
    { "phub types app.lua --lua --package app", "%-%-package" },
    { "phub shell -e 'os.remove \"good.phub\"'", "accepts no shell" },
  }

  it("that refuses says why, fails, and changes nothing", function()
    local before, faults = snapshot(), {}
    for _, refusal in ipairs(REFUSALS) do
      local line, reason = table.unpack(refusal)
      local code, text = run(line)
      local after = snapshot()
      local has_refused = code >= 1 and code <= 3 and text:find(reason)
      if not has_refused then table.insert(faults, ("%s exits with %d: %s"):format(line, code, text)) end
      if after ~= before then table.insert(faults, ("%s turns\n%s\ninto\n%s"):format(line, before, after)) end
      before = after
    end
    assert.equal("", table.concat(faults, "\n"))
  end)

  it("fails if its answer is lost or misses actors", function()
    for _, line in ipairs { "restore good.phub --dry-run", "verify good.phub", "--version" } do
      assert.equal(1, (run("phub " .. line .. " >/dev/full")), line)
    end
    assert.equal(1, (run "phub find customer tenant=1042"))
  end)

  it("goes on once its refusal is answered", function()
    succeed [[set -e
      phub stop plain
      phub stop saver --yes
      phub call customer:bob set is_broken false
      phub each --resume phub-each-*.txt --yes
      ! ls phub-each-*
      phub each customer --yes --call credit 10
      test "$(phub find customer credits=20 --count)" = 2
      phub state get customer:ann | sed s/6789,/6800,/ | phub state set customer:ann --force
      phub restore good.phub --only customer:gone --yes --skip-overdue]]
    assert.not_matches("_each", succeed "phub ps")
  end)

  it("restores beside an empty database, for the directory's owner", function()
    run "chown nobody lost2"
    succeed "phub restore good.phub --storage lost2"
    for _, file in ipairs { "hub.db", "lock" } do
      assert.equal(core.file_owner(folder .. "/lost2"), (core.file_owner(folder .. "/lost2/" .. file)))
    end
  end)
end)
