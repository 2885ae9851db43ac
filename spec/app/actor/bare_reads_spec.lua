-- Views, readers of sleepers and `allow` fetch an actor's state without its timers.
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local format = require "phub.app.rows.format"
local hub_states = require "phub.hub.states"
local registry = require "phub.app.actor.base.registry"
local states = require "phub.app.actor.state.states"
local testing = require "phub.testing"

local TIMERS, HOUR, SLEEP_MS = 200, 3600000, 60000

local function serve(storage)
  local Calendar = actor("calendar", {
    rows = { notes = {} }, sleep_after = SLEEP_MS, reads = { "notes" }, public = { notes = "" },
    view = function(self) return self.open end,
    allow = function(_, _, _, state) return state.open == TIMERS end,
  })
  function Calendar:remind() self.open = self.open - 1 end
  function Calendar.notes() return (actor.rows "notes":list()) end
  function Calendar:plan()
    self.open = TIMERS
    for i = 1, TIMERS do actor.after(i * HOUR, "remind", i) end
    actor.rows "notes":append "first"
    actor.emit("planned", true) -- gives the actor an incarnation
  end
  local number = require "phub".node.self():match "%d+"
  actor.start { cluster_size = 3, storage = storage:find "^postgresql:" and storage or storage .. "/" .. number }
end

local function contents(packed)
  local timers = 0
  for _ in pairs(core.state_unpack(packed).timers) do timers = timers + 1 end
  return {
    timers = timers,
    open = core.state_unpack(packed).state.open,
    has_incarnation = core.state_incarnation(packed) ~= nil,
    has_summary = core.state_record(packed, format.SUMMARY) ~= nil,
  }
end

-- The second way is the one that a read takes while the holder is unknown.
local function read_in_each_way()
  local listed
  hub_states.read(registry.HUB, { "calendar:a" }, 5000, function(entries) listed = entries[1].packed end, "bare")
  return {
    fetched = contents(states.fetch(registry.get "calendar", "a", 5000)),
    listed = contents(listed),
    for_operators = contents(hub_states.read_one(registry.HUB, "calendar:a", 5000)).timers,
  }
end

local STORAGES = { directories = folders.new, PostgreSQL = function() return "postgresql://simulated" end }
local BARE = { timers = 0, open = TIMERS, has_incarnation = true, has_summary = true }

describe("a read of an actor's state", function()
  after_each(folders.remove)

  for name, new_storage in pairs(STORAGES) do
    it("fetches no timers on any node, whether the actor is awake or asleep, with " .. name, function()
      local storage = new_storage()
      local cluster <close> = testing.cluster { nodes = 3, setup = function() serve(storage) end }
      cluster[1]:run(function() _G.assert(actor "calendar" "a":plan()) end)
      for _, pause in ipairs { 0, 3 * SLEEP_MS } do
        cluster:sleep(pause)
        for i = 1, 3 do
          assert.same({ fetched = BARE, listed = BARE, for_operators = TIMERS }, cluster[i]:run(read_in_each_way))
          assert.equal(TIMERS, cluster[i]:request { path = "/calendar/a", user = { sub = "ann" } }.json)
        end
        assert.same({ "first" }, cluster[2]:request { path = "/calendar/a/notes", user = { sub = "ann" } }.json)
      end
    end)
  end
end)
