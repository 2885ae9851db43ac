-- A second hub, whose children are not durable, keeps its states while the nodes of the actors restart.
local phub = require "phub"
local restarts = require "spec.app.year.incidents.restarts"

local IDS = { "server1", "server2", "server3", "plain4" }
local ANSWER_MS, MEET_MS, LONGEST_BACKOFF_MS = 120000, 2000, 30000

local function call(name, ...) return require "spec.handover.application"[name](...) or true end

local function on(event, node, ...) return assert(event.site:request(node, ANSWER_MS, call, ...)) end

---@type year.entry[]
return {
  {
    name = "handovers",
    rarity = 6,
    is_exclusive = true, -- a crash would lose these states
    draw = function(random, settings)
      return { node = random:between(1, settings.nodes), migration = random:pick { "hot_swap", "cold_swap" },
        callback = random:pick { "init", "alter" }, outage = random:around { 1000, 5000, 20000 } }
    end,
    run = function(event, given)
      local nodes = event.site:running()
      if #nodes < 2 then event:skip() end
      for _, node in ipairs(nodes) do on(event, node, "start", given) end
      event:sleep(MEET_MS)
      on(event, given.node, "open", IDS)
      for _, node in ipairs(nodes) do on(event, node, "break_callback", given.callback, given.outage) end
      assert(restarts.take_down(event, given.node, "stop"))
      restarts.bring_back(event, given.node)
      on(event, given.node, "start", given)
      event:sleep(given.outage + LONGEST_BACKOFF_MS)
      local diaries = on(event, given.node, "read", IDS)
      for _, id in ipairs(IDS) do
        local is_kept = diaries[id] and #diaries[id].entries == 1
        if not is_kept then event.life:fail("safety: %s has lost its state in a graceful stop", id) end
      end
      for _, node in ipairs(nodes) do event.site:request(node, ANSWER_MS, function() phub.stop "h" end) end
    end,
  },
}
