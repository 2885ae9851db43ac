-- Many tasks that wait for one owner.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local phub = require "phub"
local process = require "phub.process"
local testing = require "phub.testing"

local GUESTS = 120

local function setup(folder, nodes)
  local Party = actor("party", { state = { guests = {}, seats = { "a", "b" }, results = {} },
    reads = { "answer_of", "take_seat", "swap_seats", "mark", "fill_in", "dawdle", "get" } })
  function Party:invite(count, ...)
    local readers = { ... }
    for i = 1, count do
      self.guests[i] = { name = ("guest %d "):format(i):rep(20) }
      actor.task("await", i, readers[i % #readers + 1])
    end
  end
  function Party:answer(first, last)
    for i = first, last do self.guests[i].answer = "yes" end
  end
  function Party:touch() self.touches = (self.touches or 0) + 1 end
  function Party:note(i, result) self.results[i] = result end
  function Party:get() return self.results end

  function Party:answer_of(i)
    _G.reads = _G.reads + 1
    _G.selves[self] = true
    return self.guests[i].answer and table.concat(self.seats) .. (self.marked or "")
  end
  function Party:take_seat(i)
    local seats = table.concat(self.seats)
    table.remove(self.seats)
    return self.guests[i].answer and seats
  end
  function Party:swap_seats(i)
    local seats = table.concat(self.seats)
    self.seats[1], self.seats[2] = self.seats[2], self.seats[1]
    return self.guests[i].answer and seats
  end
  function Party:mark(i)
    local marked = self.marked or ""
    if i == 50 and self.guests[i].answer then self.marked = "!" end
    return self.guests[i].answer and "ab" .. marked
  end
  function Party:fill_in(i)
    setmetatable(self, { __index = { marked = "?" } })
    return self.guests[i].answer and "ab"
  end
  function Party:dawdle(i)
    if self.guests[i].answer then require "phub.core".sleep(2000) end
    return self.guests[i].answer and "late"
  end
  function Party.tasks.await(party, i, reader) party:note(i, actor.wait(math.huge, reader, i)) end
  _G.reads, _G.selves = 0, {}
  actor.start { storage = folder .. "/" .. phub.node.self(), cluster_size = nodes }
end

local function call(method, ...)
  local party = actor "party"("p", { timeout = 60000 })
  return assert(party[method](party, ...))
end

local function start(nodes, ...)
  local folder = folders.new()
  local cluster = testing.cluster { nodes = nodes, setup = function() setup(folder, nodes) end }
  cluster[1]:run(call, "invite", GUESTS, ...)
  cluster:sleep(5000)
  return cluster
end

describe("the waits of one owner", function()
  after_each(folders.remove)

  it("share one decoding of a commit on all nodes, and each reads it once", function()
    local cluster <close> = start(3, "answer_of")
    for _, node in ipairs(cluster) do
      node:run(function()
        collectgarbage "stop" -- which may drop an unused decoding
        _G.reads, _G.selves = 0, {}
      end)
    end
    cluster[1]:run(call, "touch")
    cluster:sleep(1000)
    local reads, decodings = 0, 0
    for _, node in ipairs(cluster) do
      reads = reads + node:run(function() return _G.reads end)
      decodings = decodings + node:run(function()
        local count = 0
        for _ in pairs(_G.selves) do count = count + 1 end
        return count
      end)
    end
    assert.equal(GUESTS, reads)
    assert.is_true(decodings <= 3) -- the batches of several nodes may overlap
  end)

  for _, changer in ipairs { "take_seat", "swap_seats", "mark", "fill_in" } do
    it("see no change that the reader " .. changer .. " makes", function()
      local cluster <close> = start(1, changer, "answer_of")
      cluster[1]:run(call, "answer", 1, GUESTS)
      cluster:sleep(5000)
      local results = cluster[1]:run(call, "get")
      for i = 1, GUESTS do assert.equal("ab", results[i]) end
    end)
  end

  it("go on beside a slow reader, which gets its result too", function()
    local cluster <close> = start(1, "answer_of", "dawdle")
    cluster[1]:run(call, "answer", 1, 2)
    cluster:sleep(1000)
    assert.same({ [2] = "ab" }, cluster[1]:run(call, "get"))
    cluster:sleep(10000)
    assert.same({ "late", "ab" }, cluster[1]:run(call, "get"))
  end)

  it("rest for three times as long as their readers have run", function()
    local cluster <close> = start(1, "answer_of")
    local reads = cluster[1]:run(function()
      local batches = require "phub.app.actor.waits.batches"
      local run = batches.run
      function batches.run(...)
        local answer, err = run(...)
        if answer then answer.cpu_ms = 50 end -- simulated time stands still while code runs
        return answer, err
      end
      _G.reads = 0
      for _ = 1, 100 do
        call "touch"
        process.sleep(20)
      end
      return _G.reads
    end)
    assert(reads >= 8 * GUESTS and reads <= 13 * GUESTS, reads)
  end)
end)
