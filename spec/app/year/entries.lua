-- The two tables: what an application does, and what happens to it.

---@class year.entry
---@field name string
---@field draw fun(random: phub.testing.random, settings: year.settings): table  the parameters of an event; `ms` is its length
---@field run fun(event: year.event, given: table)  runs as a thread, and checks what it sees
---@field declare? fun(app: year.application)  on each node: the methods and types that it needs
---@field configure? fun(settings: year.settings, random: phub.testing.random)  adapts the lives that enable it
---@field storage? year.storage  it needs this one
---@field rarity? number  one life in so many enables it; default 2
---@field is_exclusive? boolean  it waits for the end of all faults, and later events wait for it
---@field takes_nodes? boolean  of an incident: it takes down the nodes of its parameter `nodes`
---@field has_only_actors? boolean  it uses no task or other hidden child, so the loss of one is no excuse
---@field followed_by? string  the name of an incident that should often follow its events
---@field passes? integer  about how often its events reach `app.pass`, where faults are aimed; default 1
---@field aim_rarity? integer  a fault is aimed at one in so many of its events; by default the life decides
---@field aims_at? string  a pattern: only passes with such an id are counted
---@field loses_replies? boolean  the fault hits a node once another has passed "ID received" for its "ID sent"

local entries = { all = {}, named = {} }

---@return year.entry[]
local function collect(folder, files)
  local list = {}
  for _, file in ipairs(files) do
    for _, entry in ipairs((require(("spec.app.year.%s.%s"):format(folder, file)))) do
      table.insert(list, entry)
      table.insert(entries.all, entry)
      entries.named[entry.name] = entry
    end
  end
  return list
end

entries.activities = collect("activities", {
  "calls", "relays", "keys", "data", "rows", "watches", "timers", "tasks", "code", "edits", "migrations", "sql",
  "reads", "erasure", "streams", "stalls", "fences", "floods", "waits", "casts",
})
entries.incidents = collect("incidents", { "nodes", "network", "disks", "operations", "archives", "handovers" })

return entries
