-- The program of the specs of `phub each`, `phub restore --only` and grouped problems. RELEASE=2 is a later deploy.
-- luacheck: no self
local actor = require "phub.actor"
local process = require "phub.process"

local DAY = 86400000
local is_later = os.getenv "RELEASE" == "2"

local Customer = actor("customer", {
  state = { credit = 0 }, rows = { notes = {} }, history = 10,
  state_version = is_later and 2 or 1,
  migrate_state = function(saved) saved.is_migrated = true end,
})

function Customer:sign_up(tenant) self.tenant = tenant end
function Customer:close() actor.delete() end
function Customer:set(field, value) self[field] = value end

function Customer:grant(amount)
  if self.is_broken then error("cannot grant to " .. actor.name()) end
  if self.is_frozen then return nil, "frozen" end
  process.sleep(30)
  self.credit = self.credit + amount
  return self.credit
end

function Customer:note(count, bytes)
  for _ = 1, count do actor.rows "notes":append(("x"):rep(bytes)) end
end

function Customer:subscribe()
  actor.every({ cron = "@yearly" }, "bill", "year")
  actor.every(DAY, "bill", "day")
  actor.after(DAY, "bill", "once")
  actor.task "drip"
end

function Customer:reschedule()
  actor.cancel("bill", "once")
  actor.every(2 * DAY, "bill", "day")
end

function Customer:postpone() actor.after(math.huge, "bill", "never") end
function Customer:bill(what) self["billed_" .. what] = true end
function Customer:welcome() actor.task "welcome" end
function Customer:suspend() actor.after(0, "crash") end
function Customer:crash() assert(self.is_fixed, "a bug") end

function Customer.tasks.welcome() error("no template " .. math.random(1000)) end

function Customer.tasks.drip(owner)
  owner:set("is_greeted", true)
  process.sleep(3 * DAY)
end

if not is_later then
  actor("coupon", { sleep_after = 1000 }).sign_up = Customer.sign_up
  actor("voucher", {}).sign_up = Customer.sign_up
end

local All = actor("all", {})

function All:call(type_name, count, method, ...)
  for name = 1, count do
    local target = actor(type_name)(name)
    assert(target[method](target, ...))
  end
end
