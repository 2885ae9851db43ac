-- A map ends although its items, or its task, are lost with two disks.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local hidden_actors = require "spec.app.support.hidden_actors"
local phub = require "phub"
local process = require "phub.process"
local testing = require "phub.testing"

local ITEMS, ITEM_MS = 12, 30000

local function serve(root)
  local Boss = actor("boss", {})
  function Boss.start() actor.task "work" end
  function Boss.tasks.work()
    local items, codes = {}, {}
    for i = 1, ITEMS do items[i] = i end
    local results, errors = actor.map("item", items, { limit = ITEMS - 2 })
    for i = 1, ITEMS do codes[i] = results[i] or errors[i].code end
    require "phub.http".request { url = "https://service.test/", json = { codes = codes } }
  end
  function Boss.tasks.item(_, item)
    require "phub.http".request { url = "https://service.test/", json = { item = item } }
    process.sleep(ITEM_MS)
    return "done"
  end
  actor.start { cluster_size = 3, storage = root .. "/" .. phub.node.self():match "%d+" }
end

local function node_of_map()
  for _, id in ipairs(hidden_actors.ids()) do
    if id:find "^_map" then return tonumber(phub.get_pid("actors", id).node:match "%d+") end
  end
end

-- Only the node of the map keeps its disk. Returns what the task has got, unless it is lost too.
local function lose_disks(seed)
  local root, effects, codes = folders.new(), 0, nil
  local function answer(request)
    if request.json.item then effects = effects + 1 else codes = table.concat(request.json.codes, " ") end
    return {}
  end
  local c <close> = testing.cluster { nodes = 3, seed = seed, http = answer, setup = function() serve(root) end }
  c[1]:run(function() actor "boss"("b"):start() end)
  c:sleep(2000)
  local survivor = c[1]:run(node_of_map)
  local others = { survivor % 3 + 1, (survivor + 1) % 3 + 1 }
  for _, node in ipairs(others) do
    c[node]:kill()
    folders.remove_tree(root .. "/" .. node)
  end
  for _, node in ipairs(others) do c[node]:start() end
  c:sleep(10 * ITEM_MS)
  assert.same({}, c[1]:run(hidden_actors.ids))
  assert.equal(ITEMS, effects)
  return codes
end

describe("after the loss of two disks, a map", function()
  after_each(folders.remove)

  it("gives up its lost items without repeating them, and ends also without its task", function()
    local has_lost_item, has_lost_task = false, false
    for seed = 1, 60 do
      local codes = lose_disks(seed)
      if codes then assert.matches("done done$", codes) end
      has_lost_task = has_lost_task or not codes
      has_lost_item = has_lost_item or codes and codes:find "abandoned"
      if has_lost_item and has_lost_task then return end
    end
    error "no seed has lost an item, or none the task"
  end)
end)
