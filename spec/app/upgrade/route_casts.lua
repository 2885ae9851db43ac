-- A route's casts run once and in order, whichever release runs their actors. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/route_casts.lua OTHER_TREE
local assert = require "luassert"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local other = arg[1] or error "which other tree?"
local app = folders.new() .. "/app.lua"
folders.write(app, [[
  local phub = require "phub"
  local Book = phub.actor("book", { state = { lines = {} } })
  function Book:add(line) table.insert(self.lines, line) end
  function Book:text() return table.concat(self.lines, " ") end
  phub.gateway.route("POST /add/{name}/{first}", function(request)
    local book, first = Book(request.params.name, { cast = true }), tonumber(request.params.first)
    for line = first, first + 2 do assert(book:add(line)) end
    return {}
  end)
  phub.gateway.route("GET /text/{name}", function(request)
    return { json = assert(Book(request.params.name):text()) }
  end) ]])

local ACTORS = 12

local function upgrade(node, signal)
  node.process:signal(signal)
  eventually(function() return node.process.result end, gateway.MS)
  node.tree = nil
  node:start()
  node:await_ready()
end

local _ <close> = setmetatable({}, { __close = gateway.finish })
local nodes = gateway.cluster(app, nil, nil, nil, other)
local lines = {}

local function cast_during(fault)
  for name = 1, ACTORS do assert.equal(200, (nodes[1]:post(("/add/%d/%d"):format(name, #lines + 1)))) end
  for _ = 1, 3 do table.insert(lines, #lines + 1) end
  fault()
  for name = 1, ACTORS do
    eventually(function()
      assert.equal(table.concat(lines, " "), (select(2, nodes[1]:get("/text/" .. name))))
      return true
    end, gateway.MS)
  end
end

upgrade(nodes[1], "term")
cast_during(function() end)
for number = 2, #nodes do
  nodes[number].process:signal "stop"
  cast_during(function() upgrade(nodes[number], "kill") end)
end
cast_during(function() end)
print("ok", "the casts of routes run once and in order during an upgrade")
