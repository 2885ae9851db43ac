-- A backend for chargers: each has a socket, a child in the hub "devices", and an account that is an actor.
-- README.md shows how to run it.
--
--   DEVICES_NODES=1 DEVICES_STORAGE=data/devices phub serve examples/devices/devices.lua --storage data/actors
local charger = require "charger"
local phub = require "phub"
local log, meter = require "phub.log", require "phub.meter"
local gateway, json = phub.gateway, phub.json

local TOKEN_SECONDS = 365 * 24 * 3600
local MAX_WH = 1e12
local BAD_READING, TRY_AGAIN = 4400, 1013

local connected = meter.gauge("devices_connected", { help = "Chargers with a socket at this node." })

-- The backend assigns a charger to an account, and gets the token with which that charger connects.
gateway.route("PUT /accounts/{account}/chargers/{name}", function(request)
  if not request.backend then return { status = 401 } end
  local name, account = request.params.name, request.params.account
  if #name > 64 or #account > 64 then return { status = 400, body = "a name has at most 64 bytes\n" } end
  local status, err = charger.install(name, account)
  if err == "taken" then return { status = 409, body = "the charger belongs to another account\n" } end
  assert(status, err)
  return { body = assert(gateway.token { sub = "charger:" .. name, exp = os.time() + TOKEN_SECONDS }) }
end)

-- After a failure the charger connects again, and repeats its reading.
local function answer(ws, status, err)
  if status then return ws:send(assert(json.encode(status))) end
  log.warn("a charger's child is unavailable", { charger = ws.params.name, error = err.code })
  ws:close(TRY_AGAIN)
end

---@param text string
---@return integer?
local function parse_reading(text)
  local reading = json.decode(text)
  local wh = type(reading) == "table" and reading.wh
  if type(wh) == "number" and math.type(wh) == "integer" and wh >= 0 and wh <= MAX_WH then return wh end
end

gateway.socket("/chargers/{name}", {
  accept = function(request)
    local user = request.user or assert(gateway.verify(request.query.token))
    return user.sub == "charger:" .. request.params.name and user
  end,
  open = function(ws)
    connected:add(1)
    phub.topic.subscribe(charger.topic(ws.params.name)) -- before the call, so that no switch falls between them
    answer(ws, charger.status(ws.params.name))
  end,
  message = function(ws, text)
    local wh = parse_reading(text)
    if not wh then return ws:close(BAD_READING, '{"wh": INTEGER} expected') end
    answer(ws, charger.report(ws.params.name, wh))
  end,
  info = function(ws, message)
    if message[1] == "topic" then return answer(ws, message[3]) end
    answer(ws, charger.status(ws.params.name)) -- after topic_missed
  end,
  closed = function() connected:add(-1) end,
})

-- The size has no default: with 1, a node that is cut off from its cluster would serve the chargers on its own.
local nodes = assert(tonumber(os.getenv "DEVICES_NODES" or "", 10), "set DEVICES_NODES to the number of nodes")
local storage = assert(os.getenv "DEVICES_STORAGE", "set DEVICES_STORAGE to a directory of this node")
charger.start_hub(storage, nodes)
