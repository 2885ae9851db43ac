-- Actors and routes that keep a node busy, for spec/app/gateway/overload_spec.lua.
local phub = require "phub"
local crypto = require "phub.crypto"

local runs, is_open = 0, false

-- In CPU time, so that the work is the same on every machine and under a sanitizer.
local function compute(ms)
  local finish = os.clock() + ms / 1000
  repeat
    for _ = 1, 1000 do end
  until os.clock() >= finish
end

local Worker = phub.actor("worker", {
  public = { compute = "ms: integer", read = "ms: integer", wait = "", open = "", runs = "" },
  reads = { "read" },
})

function Worker.compute(_, ms)
  runs = runs + 1
  phub.actor.step("compute", function() compute(ms) end)
end

function Worker.read(_, ms)
  runs = runs + 1
  compute(ms)
end

function Worker.wait()
  phub.actor.step("wait", function()
    while not is_open do phub.process.sleep(200) end
  end)
end

function Worker.open() is_open = true end

function Worker.runs() return runs end

phub.gateway.route("POST /compute", function()
  runs = runs + 1
  compute(30)
  return {}
end)

phub.gateway.socket("/devices/{name}", {
  accept = function(request)
    compute(15)
    return { sub = request.params.name }
  end,
})

phub.gateway.route("POST /login", function()
  runs = runs + 1
  return { json = crypto.verify_password("password", nil) }
end)

phub.gateway.route("POST /background", function()
  for _ = 1, 20 do
    phub.process.spawn(function()
      while not is_open do compute(1) end
    end)
  end
  return {}
end)
