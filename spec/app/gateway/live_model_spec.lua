-- The rules of doc/dev/live_design.md, for random writes, members and watches on slow nodes with faults.
-- Commit n has the text n, so the list of the members at each commit is the whole model.
local live = require "spec.app.support.live"
local phub = require "phub"
local testing = require "phub.testing"

local USERS = { "ann", "bob", "cy" }
local TARGETS = {
  "%s/b", "/%s/b/page?last=1", "/%s/b/mine", "/%s/b/slow?ms=20", "/%s/b/slow?ms=300", "/%s/b/large?bytes=17000",
}
local process = phub.process

local function write(test, kind)
  local members = {}
  while test.is_running do
    local n, user = #test.members + 1, USERS[math.random(2 * #USERS)]
    members = { ann = members.ann, bob = members.bob, cy = members.cy }
    if user then members[user] = not members[user] end
    test.members[n] = members
    while not phub.actor(kind)("b", { key = "k" .. n }):set(members, tostring(n)) do process.sleep(100) end
    test.acknowledged = n
    process.sleep(({ 0, 0, 30, 100, 1500 })[math.random(5)])
  end
end

local function open_watches(test, kind)
  local streams = require "phub.app.testing.watch"
  for number = 1, 24 do
    local watch = { actor = TARGETS[number % #TARGETS + 1]:format(kind), user = USERS[math.random(#USERS)] }
    test.watches[number] = { actor = watch.actor, user = watch.user, from = test.acknowledged }
    assert(not streams.open(number, watch))
    package.loaded.probe.delays[watch.user] = ({ false, false, 5, 200 })[math.random(4)]
    process.sleep(math.random(40 * number))
  end
end

-- `at` is the earliest commit that explains the messages so far. Returns how many results there were.
local function check_watch(test, watch, texts, is_open)
  local at, shown, results = watch.from, nil, 0
  local function expect(condition, what, n)
    if not condition then error(("%s of %s: %s (%s after %d)"):format(watch.actor, watch.user, what, n, at), 0) end
  end
  local function is_member(n) return test.members[n] and test.members[n][watch.user] end
  for _, text in ipairs(texts) do
    local message = phub.json.decode(text)
    local view = message.view
    if message.event then
      expect(is_member(tonumber(message.data)), "an event for members", message.data)
    elseif message.error then
      shown = message.error.code
      while shown == "forbidden" and is_member(at) do at = at + 1 end
      expect(at <= #test.members, "a denial without a cause", at)
    elseif not message.missed then
      local n = type(view) == "table" and view.version or tonumber(view:match "%d+")
      expect(is_member(n), "a result for members", n)
      expect(n >= at and n ~= shown, "an old result", n)
      expect(not watch.actor:find "mine" or view == watch.user .. ":" .. n, "another user's result", view)
      at, shown, results = n, n, results + 1
    end
  end
  local latest = is_member(#test.members) and #test.members or "forbidden"
  expect(not is_open or shown == latest, "the end is not " .. latest, shown)
  return results
end

describe("random watches", function()
  for name, storage in pairs { directories = false, PostgreSQL = "postgresql://simulated/phub" } do
    it("show only what each state allows, in order, and in the end the latest, with " .. name, function()
      local count = 0
      testing.seeds(os.getenv "PHUB_SPEC_FULL" and 30 or 3, function(seed)
        local delays = { network = 1 + seed % 4 * 8, sync = seed % 5 * 4 }
        local cluster <close> = testing.cluster { actors = { live.APP, storage = storage or nil }, delays = delays }
        local kind = seed % 3 == 0 and "note" or "project"
        cluster[1]:run(function()
          local test = { members = {}, watches = {}, acknowledged = 0, is_running = true }
          package.loaded.test = test
          if math.random(4) == 1 then phub.actor(kind) "b":pad(17000) end
          process.spawn(function() write(test, kind) end)
          process.spawn(function() open_watches(test, kind) end)
        end)
        cluster:sleep(10000)
        cluster:faults { n = 2, kinds = { "kill", "stop", "pause", "slow" }, nodes = { 2, 3 } }
        count = count + cluster[1]:run(function()
          local test, results = package.loaded.test, 0
          test.is_running = false
          process.sleep(15000)
          for number, watch in ipairs(test.watches) do
            results = results + check_watch(test, watch, require "phub.app.testing.watch".collect(number, 0))
          end
          return results
        end)
        assert.not_matches("traceback", phub.json.encode(cluster:log()))
      end, (require "spec.support.seed"))
      assert.is_true(count > 0)
    end)
  end
end)
