-- A route's idempotency keys run once, whichever release has stored them. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/route_keys.lua OTHER_TREE
local assert = require "luassert"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local other = arg[1] or error "which other tree?"
local app = folders.new() .. "/app.lua"
folders.write(app, [[
  local phub = require "phub"
  local Tickets = phub.actor("tickets", { state = { last = 0 } })
  function Tickets:take()
    self.last = self.last + 1
    return self.last
  end
  phub.gateway.route("POST /take/{name}", function(request)
    local ticket, err = Tickets(request.params.name, { key = request.headers["idempotency-key"] }):take()
    return { json = ticket or err.code }
  end) ]])

local ACTORS = 8

local function restart(node, tree)
  node.process:signal "term"
  eventually(function() return node.process.result end, gateway.MS)
  node.tree = tree
  node:start()
  node:await_ready()
end

local function expect(expected, node, user, key)
  for name = 1, ACTORS do
    local ticket = eventually(function()
      local _, result = node:post("/take/" .. name, {}, gateway.as(user, key))
      return result ~= "timeout" and result
    end, gateway.MS)
    assert.equal(expected, ticket)
  end
end

local _ <close> = setmetatable({}, { __close = gateway.finish })
local nodes = gateway.cluster(app, nil, nil, nil, other)
local count = 0

-- Ann takes one more ticket, and repeats all earlier requests on every node.
local function take_and_repeat(node)
  count = count + 1
  expect(count, node, "ann", "key" .. count)
  for _, asked in ipairs(nodes) do
    for ticket = 1, count do expect(ticket, asked, "ann", "key" .. ticket) end
    expect("key_reused", asked, "bob", "key" .. count)
  end
end

take_and_repeat(nodes[1])
for _, node in ipairs(nodes) do
  restart(node, nil)
  take_and_repeat(node)
end
restart(nodes[1], other)
take_and_repeat(nodes[1])
print("ok", "the keys of routes run once during an upgrade and a rollback, and belong to their users")
