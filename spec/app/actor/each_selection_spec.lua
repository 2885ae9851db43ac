-- skip: thread valgrind (real nodes and PostgreSQL)
-- `phub each` reaches the actors that its operator means, or says why not.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local APP = [[
local actor = require "phub.actor"
local is_later = os.getenv "LATER"
local Wallet = actor("wallet", { created_by = { "open" } })
function Wallet:open() end
function Wallet:take() end
local User = actor("user", { sleep_after = 1000, state_version = is_later and 2 or 1,
  defaults = is_later and { plan = "free", seats = 1, is_locked = false },
  migrate_state = function(saved) saved.plan = saved.plan or saved.tariff end })
function User:set(field, value) self[field] = value end
function User:bill() return Wallet(actor.name()):take() end
]]

for _, kind in ipairs { "directories", "PostgreSQL" } do
  describe("phub each with " .. kind, function()
    local node, postgres

    local function phub(code, line)
      local words = {}
      for word in line:gmatch "%S+" do table.insert(words, word) end
      local process = gateway.phub(words, { env = { PHUB_NODE = node.name } })
      local result = process:wait(2 * gateway.MS)
      assert.equal(code, result.code, process.out .. process.errors)
      return process.errors .. process.out
    end

    local function each(code, line)
      return phub(code, ("each user --yes --file %s/job %s"):format(folders.new(), line))
    end

    setup(function()
      local file = folders.new() .. "/app.lua"
      folders.write(file, APP)
      postgres = kind == "PostgreSQL" and servers.postgres() or nil
      node = gateway.serve(file, { storage = postgres and postgres:create "selection" }):await_ready()
      local fields = { ann = 'tenant "1042"', bob = "tenant 7", cy = "plan paid", dee = "plan [1]", eve = "tariff paid",
        fay = "plan free" }
      for name, field in pairs(fields) do phub(0, ("call user:%s set %s"):format(name, field)) end
    end)

    teardown(function()
      if postgres then postgres:stop() end
      gateway.finish()
    end)

    it("reports an actor that passes on the no_actor of another one", function()
      assert.matches("user:cy: [^\n]*no_actor.*0 of 1 actor called, 1 refused", each(1, "plan=paid --call bill"))
    end)

    it("refuses a value that is stored as another type, and warns of an unknown field", function()
      assert.matches([[user:ann .*write 'tenant="1042"']], each(1, "tenant=1042 --delete"))
      assert.matches([[user:ann .*write 'tenant>="1000"']], each(1, "tenant>=1000 tenant<2000 --delete"))
      assert.matches("user:bob .*write 'tenant=7'", each(1, 'tenant="7" --delete'))
      assert.matches("no user has stored a field tenat", each(0, "tenat=7 --delete"))
      assert.matches("user:bob .*write 'tenant=7'", each(1, "tenant=007 --delete"))
      assert.matches("nor lists.*write plan=paid.*absent field", each(1, "plan==paid tariff=null tenant=7,8 --delete"))
      assert.not_matches("warning", each(0, "tenant=8 --delete"))
    end)

    it("reaches sleepers by their defaults and migrations, unless they have another value", function()
      eventually(function() return not phub(0, "ps"):find(node.name, 1, true) end, gateway.MS)
      node.process:signal "term"
      node.process:wait(gateway.MS)
      node.within = { "env", "LATER=1" }
      node:start():await_ready()
      assert.matches("0 of 0 actors", each(0, "seats>=2 --delete"))
      assert.matches("user:bob\n.*1 of 1 actor deleted", each(0, "tenant=7 seats<2 is_locked=false --delete"))
      assert.equal("2\n", phub(0, "find user plan=paid --count"))
      assert.matches("2 actors: user:ann, user:fay\n", each(0, "plan=free --call set hit 1"))
      assert.equal("2\n", phub(0, "find user hit=1 --count"))
    end)
  end)
end
