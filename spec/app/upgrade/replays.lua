-- A method keeps its answers in a failover to or from the previous release: a long list, null members, the changes of a
-- step, and the key of an open step. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/replays.lua OTHER_TREE
local assert = require "luassert"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local other = arg[1] or error "which other tree?"
local folder = folders.new()
local app = folder .. "/app.lua"
folders.write(app, ([[
  local phub = require "phub"
  local actor, json, FOLDER = phub.actor, require "phub.json", %q
  local Sink = actor("sink", {})
  function Sink:note(count, text) return count .. " " .. text end
  local Book = actor("book", { rows = { lines = {} }, defaults = os.getenv "PLANS" and { plan = "free" },
    reads = { "get" }, public = { fill = "doc: any", sum = "gate: string", get = "", where = "" } })
  function Book:fill(doc)
    self.doc = doc
    self.log = {}
    for _ = 1, 150 - actor.rows "lines":count() do actor.rows "lines":append(1) end
  end
  function Book:where() return phub.node.self() end
  function Book:get() return self.answer end
  function Book:sum(gate)
    local decoded = json.decode '{"a":1,"b":null}'
    local answer = assert(Sink(1):note(#actor.rows "lines":list(), json.encode { decoded, self.doc }, decoded))
    local receipt = "unset"
    actor.step("charge", function()
      receipt = "set"
      table.insert(self.log, gate)
    end)
    actor.step("wait", function(key)
      local keys <close> = assert(io.open(FOLDER .. "/" .. gate .. ".keys", "a"))
      keys:write(key, "\n"):flush()
      while not io.open(FOLDER .. "/" .. gate .. ".open") do phub.process.sleep(10) end
    end)
    self.answer = table.remove(self.log) .. ": " .. answer .. " " .. receipt
  end ]]):format(folder))

local ANSWER = '150 [{"a":1,"b":null},{"c":1,"d":null}] set'
local DOC, BOOKS = '{"doc":{"c":1,"d":null}}', 12

local _ <close> = setmetatable({}, { __close = gateway.finish })
local nodes = gateway.cluster(app, nil, nil, nil, other)

local function post(node, path, body)
  return eventually(function()
    local status, result = node:post(path, body or {})
    return status == 200 and result, result
  end, gateway.MS)
end

local function upgrade(node)
  if not node.process.result then node.process:signal "term" end
  eventually(function() return node.process.result end, gateway.MS)
  node.tree = nil
  node:start()
  node:await_ready()
end

local function book_on(node, asked)
  for name = 1, math.huge do
    if post(asked, ("/book/%d/where"):format(name)) == node.name then return "/book/" .. name end
  end
end

-- Kills the node in the middle of the method, which another node then replays.
local function fail_over(gate, victim, asked)
  local book, keys = book_on(victim, asked), ("%s/%s.keys"):format(folder, gate)
  folders.write(keys, "")
  post(asked, book .. "/fill", DOC)
  local connection = asked:connect()
  connection:send("POST", book .. "/sum", { gate = gate })
  eventually(function() return folders.read(keys) ~= "" end, gateway.MS)
  victim.process:signal "kill"
  connection:close()
  eventually(function() return victim.process.result end, gateway.MS)
  folders.write(folder .. "/" .. gate .. ".open", "")
  eventually(function()
    local answer = post(asked, book .. "/get")
    return answer == gate .. ": " .. ANSWER, answer
  end, gateway.MS)
  assert.matches("^(%S+\n)%1$", folders.read(keys))
  print("ok", gate)
end

for name = 1, BOOKS do post(nodes[1], ("/book/%d/fill"):format(name), DOC) end
upgrade(nodes[1])
fail_over("to_the_previous_release", nodes[1], nodes[2])

nodes[1].within = { "env", "PLANS=1" }
upgrade(nodes[1])
local found = post(nodes[1], "/_find/book", { where = { plan = "free" }, select = { "doc" }, limit = 3, count = true })
assert.same({ doc = { c = 1 } }, found.rows[1].fields)
assert.equal(post(nodes[2], "/_find/book", { limit = 1, count = true }).count, found.count)
print("ok", "a find sees the defaults of actors on nodes of the previous release")

upgrade(nodes[2])
fail_over("from_the_previous_release", nodes[3], nodes[1])
