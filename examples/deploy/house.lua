-- The program of house.service and kubernetes.yaml, which run it with `phub serve` on three nodes.
--
--   curl -X POST HOST:8080/counter/visits/next -H "Authorization: Bearer $PHUB_GATEWAY_SECRET"
local actor = require "phub.actor"

local Counter = actor("counter", { state = { count = 0 }, public = { next = "" } })

function Counter:next()
  self.count = self.count + 1
  return self.count
end
