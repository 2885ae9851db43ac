-- The actors of the tests and benchmarks of rows on real nodes.
local actor = require "phub.actor"

local Shelf = actor("shelf", {
  state = { name = "shelf" },
  rows = { items = {}, log = { keep = 100000 }, short = { keep = 10 } },
  sleep_after = tonumber(os.getenv "SHELF_SLEEP_AFTER"),
  public = { fill = "name: string, count: integer, bytes: integer", put = "key: any, value: any?",
    newest = "name: string", sum = "name: string", close = "", erase = "", aging = "" },
})

function Shelf.fill(_, name, count, bytes)
  local rows, text = actor.rows(name), ("x"):rep(bytes)
  for _ = 1, count do rows:append(text) end
  return rows:count()
end

function Shelf.put(_, key, value) actor.rows "items":put(key, value) end

function Shelf.newest(_, name) return select(2, actor.rows(name):list { last = 1 })[1] or 0 end

function Shelf.sum(_, name)
  local rows, sum, from = actor.rows(name), { count = 0, bytes = 0 }, 1
  while true do
    local values, keys = rows:list { from = from, first = 1000 }
    if not keys[1] then return sum end
    for _, text in ipairs(values) do sum.count, sum.bytes = sum.count + 1, sum.bytes + #text end
    from = keys[#keys] + 1
  end
end

-- By how many ms idempotency keys age within a second.
function Shelf.aging()
  local core = require "phub.app.core"
  return actor.step("measure", function()
    core.hub_measure_uptime("actors", 10000)
    local _, before = core.hub_uptime "actors"
    core.sleep(1000)
    return select(2, core.hub_uptime "actors") - before
  end)
end

function Shelf.close() actor.delete() end

function Shelf.erase() actor.delete { erase = true } end
