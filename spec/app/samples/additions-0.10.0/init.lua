-- The program of the samples of what release 0.10.0 has added to the storage of actors. Do not change these files.
--
-- hub.db, state-fields  A directory after the deploys FIRST, MIGRATED, ROLLED_BACK and RENAMED. The operator has accepted
--                       that `account` replaces `client`, but not that `voucher` replaces `coupon`.
-- phub.sql              The same in PostgreSQL.
-- backup.phub           The directory before the last deploy.
-- job.txt               The file of the directory's unfinished run of EACH, which has credited ann and failed for bob.
--
-- document:1 has DOCUMENT in its state, in a row, and in a timer that is due two hours after WRITTEN_AT.
local folders = require "spec.support.folders"

local sample = {
  WRITTEN_AT = 1764072000000,
  DOCUMENT = '{"inner":{"":null,"a,b":null},"name":"ann","phone":null}',
  EACH = { "each", "customer", "--yes", "--call", "credit", "10" },
  FIRST = { fields = { "spent", "gift card" }, types = { "client", "coupon" } },
  MIGRATED = { fields = { "spent", "limit" }, version = 2, types = { "account", "coupon" } },
  ROLLED_BACK = { fields = { "spent" }, types = { "account", "coupon" } },
  RENAMED = { fields = { "spent" }, types = { "account", "voucher" } },
}

local PROGRAM = [[
local actor = require "phub.actor"
local json = require "phub.json"
local fields, version, types = %s, %d, %s

local state = {}
for _, field in ipairs(fields) do state[field] = 0 end
actor("wallet", { state = state, state_version = version, migrate_state = version > 1 and function() end or nil })

for _, name in ipairs(types) do
  local Type = actor(name, {})
  function Type:open() self.is_open = true end
end

local Customer = actor("customer", { state = { balance = 0 }, reads = { "get" } })
function Customer:open() self.is_open = true end
function Customer:get() return self.balance end
function Customer:credit(amount)
  if actor.name() == "bob" and os.getenv "SAMPLE_IS_BROKEN" then error("a bug", 0) end
  self.balance = self.balance + amount
end

local Document = actor("document", { rows = { copies = {} } })
function Document:fill()
  self.value = json.decode %q
  actor.rows "copies":put(1, self.value)
  actor.after(7200000, "remind", self.value)
end
function Document:remind(value) self.reminded = value end
function Document:get() return json.encode { self.value, actor.rows "copies":get(1), self.reminded } end
]]

local function list(names) return ('{ "%s" }'):format(table.concat(names, '", "')) end

--- Writes the program of a deploy to a temporary file, and returns its path.
--- `fields` and `version` are those of the type `wallet`, and `types` are further types.
function sample.file_of(deploy)
  local path = folders.new() .. "/app.lua"
  folders.write(path, PROGRAM:format(list(deploy.fields), deploy.version or 1, list(deploy.types), sample.DOCUMENT))
  return path
end

return sample
