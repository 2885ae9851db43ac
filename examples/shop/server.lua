-- The shop's HTTP front end. A request with an Idempotency-Key header takes effect once, on whichever node it arrives.
--
--   lua5.4 examples/shop/server.lua one 8001 /tmp/shop      and likewise two 8002, three 8003
--   curl -X POST -H 'Idempotency-Key: d1' 'http://127.0.0.1:8001/wallet/ann/deposit?amount=100'
--   curl -X POST -H 'Idempotency-Key: a1' 'http://127.0.0.1:8001/stock/tea/add?quantity=5'
--   curl -X POST -H 'Idempotency-Key: p1' 'http://127.0.0.1:8002/order/17/place?customer=ann&item=tea&quantity=2'
--   curl -X POST -H 'Idempotency-Key: p2' 'http://127.0.0.1:8003/order/17/pay'
--   curl http://127.0.0.1:8001/wallet/ann
local examples = arg[0]:match "^(.-)[^/]*$" .. "../"
package.path = ("%s?.lua;%s?/init.lua;%s"):format(examples, examples, package.path)

local phub = require "phub"
local http = require "shop.http"
local shop = require "shop"

local NODES = { "one@127.0.0.1", "two@127.0.0.1", "three@127.0.0.1" }
local name, port, folder = arg[1], arg[2], arg[3]
assert(folder, "usage: server.lua one|two|three PORT FOLDER")

phub.run(function()
  assert(phub.node.start { name = name .. "@127.0.0.1", join = NODES })
  assert(phub.start_link {
    hub_id = shop.HUB,
    storage = folder .. "/" .. name,
    partition_tolerance_strategy =
      phub.strategy.partition_tolerance.static_quorum { quorum_size = 2, startup_confirm = true },
  })
  local server = assert(phub.socket.serve("127.0.0.1", port, http.serve)) --[[@as table]]
  print("ready", (select(2, server:getsockname())))
  io.stdout:flush()
  phub.process.sleep(math.huge)
end)
