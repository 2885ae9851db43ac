-- A node whose Lua stands still does not hold up the others: they take over from one that is killed meanwhile, and
-- once it goes on, each child runs once.
-- timeout: 200
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local START = [[
  local specs = require "spec.support.census".specs("c", 60)
  return #phub.start_children("h", specs, { awaitable = true }):await().started
]]

-- What stands still until the file is there: a process, the start function of a child, or a hook that hears of it.
local DEFINE = [[
  local path, where = ...
  local function stand_still()
    local begun = io.open(path .. ".begun", "w")
    begun:write(phub.node.self())
    begun:close()
    while not io.open(path) do require "luv".sleep(20) end
  end
  local function start()
    if where == "start" then stand_still() end
    return require "spec.support.census".start "d"
  end
  package.loaded["spec.still"] = { stand_still = stand_still, start = start }
  if where ~= "hook" then return end
  local function hears(started)
    if started[1].id == "d" then stand_still() end
  end
  phub.register_hook_handlers("h", phub.hook.process_startups, { { id = "still", fn = hears } })
]]

local NOW = {
  process = [[ require "spec.still".stand_still() ]],
  start = [[ assert(phub.start_child("h", { id = "d", start = { "spec.still", "start" } })) ]],
}
NOW.hook = NOW.start

local LIST = [[ return require "spec.support.census".list() ]]

local RUNNING = [[
  local n = 0
  for id, instances in pairs(phub.process_list "h") do
    if id ~= "d" and next(instances) then n = n + 1 end
  end
  return n
]]

local function knows_all(node)
  return function()
    local running = node:eval(RUNNING)
    return running == 60, running
  end
end

describe("a node whose Lua stands still", function()
  local c, go

  after_each(function()
    c:stop()
    os.remove(go)
  end)

  local function read(path)
    local file <close> = assert(io.open(path))
    return file:read "a"
  end

  -- The nodes that live and do not stand still
  local function others(still)
    local list = {}
    for _, node in ipairs(c:live()) do
      if node.name ~= still then list[#list + 1] = node end
    end
    return list
  end

  local function takes_over_beside(where)
    c = cluster.start(4, { node = "{ time_slice = math.huge }" }) -- a preemption would interrupt the stall
    c:settle()
    assert.equal(60, c[1]:eval(START))
    go = os.tmpname()
    os.remove(go)
    for _, node in ipairs(c) do node:eval(DEFINE, go, where) end
    c[3]:send(NOW[where])
    local still = eventually(function()
      local name = read(go .. ".begun")
      return name ~= "" and name
    end)
    os.remove(go .. ".begun")
    others(still)[3]:kill()
    local asked = others(still)[1]
    eventually(function() return #asked:sees() == 2 end)
    eventually(knows_all(asked), 15000)
    io.open(go, "w"):close()
    eventually(function()
      local ids, count = {}, 0
      for _, node in ipairs(c:live()) do
        for id in node:eval(LIST):gmatch "[^\n]+" do
          if ids[id] then return false, id .. " runs twice" end
          ids[id], count = true, count + (id == "d" and 0 or 1)
        end
      end
      return count == 60, count
    end)
    for _, node in ipairs(c:live()) do eventually(knows_all(node)) end
  end

  it("does not hold up the children of one that is killed", function() takes_over_beside "process" end)

  it("does not do so in a start function", function() takes_over_beside "start" end)

  it("does not do so in a hook", function() takes_over_beside "hook" end)
end)
