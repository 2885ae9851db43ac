-- A prepaid account, as an actor. It pays for the energy of its chargers, and switches them off when its credit is spent.
local phub = require "phub"
local log, meter = require "phub.log", require "phub.meter"

local billed = meter.counter("devices_billed_wh_total", { help = "Energy that accounts have paid for." })

local Account = phub.actor("account", {
  state = { credit_wh = 0, used_wh = 0, chargers = {} },
  public = { top_up = "wh: integer" },
  view = function(self) return { credit_wh = self.credit_wh, used_wh = self.used_wh } end,
})

-- A cast to the other hub leaves with the method's commit, and takes effect once.
local function switch(self, charger) assert(phub.cast("devices", charger, { "switch", self.credit_wh > 0 })) end

local function change_credit(self, wh)
  local had_credit = self.credit_wh > 0
  self.credit_wh = self.credit_wh + wh
  if had_credit == (self.credit_wh > 0) then return end
  log.info(had_credit and "credit is spent" or "credit is available", { credit_wh = self.credit_wh })
  for _, charger in ipairs(self.chargers) do switch(self, charger) end
end

function Account:top_up(wh)
  if wh < 1 or wh > 1e9 then return nil, "bad_amount" end
  change_credit(self, wh)
  return self.credit_wh
end

function Account:add_charger(charger)
  table.insert(self.chargers, charger)
  switch(self, charger)
end

function Account:bill(wh)
  self.used_wh = self.used_wh + wh
  billed:add(wh) -- counts with the commit, so a replay adds nothing
  change_credit(self, -wh)
end

return Account
