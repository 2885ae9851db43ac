-- skip: thread valgrind (a real node)
-- What `phub ps` says about the memory and the CPU time of actors.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local json = require "phub.json"

local MB = 1000000
local APP = [[
local actor, process = require "phub.actor", require "phub.process"
local function text(bytes) return ("x"):rep(1000):rep(bytes // 1000) end
local works = 0
local clock = require "luv".hrtime
local function work() -- for a third of a sample, on any machine
  local deadline = clock() + 100e6
  repeat until clock() >= deadline
  works = works + 1
  return true
end
for _, name in ipairs { "states", "rows", "keys", "journals", "tasks" } do
  local Type = actor(name, { rows = { log = {} }, reads = { "read" }, view = work, sleep_after = 600000 })
  function Type:states() self.text = text(500000) end
  function Type:rows() for _ = 1, 50 do actor.rows "log":append(text(10000)) end end
  function Type:keys() return text(500000) end
  function Type:journals() actor.after(0, "hold") end
  function Type:begin(task) actor.task(task) end
  function Type:close() actor.delete() end
  function Type.hold()
    actor.step("fetch", function() return text(500000) end)
    process.sleep(600000)
  end
  Type.read, Type.tasks.work, Type.tasks.hold = work, work, Type.hold
end

local Job = actor("job", { sleep_after = 1000 })
function Job:begin() actor.task "spread" end
function Job:close() actor.delete() end
function Job.tasks.spread() actor.map("item", { 1, 2, 3, 4, 5 }) end
function Job.tasks.item(_, number)
  if number == 5 then process.sleep(600000) end
  return text(500000)
end

local LOADS = {
  reader = function() actor "rows" "a":read() end,
  view = function() require "phub.http".request { url = URL .. "/rows/a" } end,
  task = function()
    local before = works
    local has_begun = actor "rows" "a":begin "work"
    while has_begun and works == before do process.sleep(10) end
  end,
}
process.spawn(function()
  while true do
    if LOAD then LOADS[LOAD]() end
    process.sleep(10)
  end
end)
actor("load", {}).begin = function(_, kind, url) LOAD, URL = kind, url end
]]

describe("phub ps", function()
  local node

  local function phub(...)
    local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } })
    local result = process:wait(2 * gateway.MS)
    assert.equal(0, result.code, process.errors)
    return process.out
  end

  local function call(...) return phub("call", "--timeout", tostring(gateway.MS // 1000), ...) end

  before_each(function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, APP)
    node = gateway.serve(file)
    node:await_ready()
  end)

  after_each(function() gateway.finish() end)

  it("counts each kind of memory for its actor and its type", function()
    for _, part in ipairs { "states", "rows", "keys", "journals" } do call(part .. ":a", part, "--key", "k") end
    call("tasks:a", "begin", "hold")
    eventually(function()
      local rows = json.decode(phub("ps", "--large", "--json"))
      return rows[5] and rows[5].memory > MB / 2
    end, gateway.MS)
    local _ <close> = node:watch "actor=rows/a"
    local usage = eventually(function() -- the steps may not have been saved yet
      local found = json.decode(phub("ps", "--memory", "--json"))[1]
      for _, group in ipairs(found.types) do
        assert.is_true(group[group.type] > MB / 2 and group[group.type] > 0.9 * group.total, json.encode(group))
      end
      return found
    end, gateway.MS)
    local sum = usage.connections + usage.rest
    for _, group in ipairs(usage.types) do sum = sum + group.total end
    assert.equal(5, #usage.types)
    assert.is_true(usage.connections > 0)
    assert.equal(usage.total, sum)
    assert.matches("\n%S+ +keys +4%d%d%.%d KiB ", phub("ps", "--memory"))
  end)

  it("counts the memory of tasks and maps for their owner", function()
    phub("call", "job:a", "begin")
    eventually(function()
      local rows = json.decode(phub("ps", "--large", "--json"))
      return #rows == 1 and rows[1].id == "job:a" and rows[1].memory > 2 * MB, json.encode(rows)
    end, gateway.MS)
  end)

  it("leaves it to `phub why` to explain a deleted sleeper", function()
    phub("call", "job:gone", "close", "--key", "k")
    eventually(function()
      local process = gateway.phub { "why", "job:gone", "--at", node.name }
      process:wait(gateway.MS)
      return process.out:find "is asleep.*it is deleted", process.out
    end, gateway.MS)
  end)

  for _, kind in ipairs { "reader", "view", "task" } do
    it("counts the time of a " .. kind .. " for its actor", function()
      call("rows:a", "rows")
      call("load:a", "begin", kind, "http://127.0.0.1:" .. node.port)
      eventually(function()
        local first = json.decode(phub("ps", "--busy", "--json"))[1]
        return first and first.id == "rows:a" and first.busy > 0.02, json.encode(first)
      end, gateway.MS)
    end)
  end

  it("omits a deleted actor that stays for its keys, as the export does", function()
    call("rows:kept", "rows")
    call("rows:gone", "close", "--key", "k")
    for _, listing in ipairs { phub "ps", (phub("state", "export")) } do
      assert.matches("rows:kept", listing)
      assert.not_matches("rows:gone", listing)
    end
    assert.matches("rows:gone", phub("ps", "--all"))
  end)
end)
