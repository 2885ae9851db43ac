-- The four tables: what a program does, the strategies of its hubs, what happens to its nodes, and the requests that
-- the model judges afterwards.

---@alias plain.place "process"|"server"|"coroutine"|"borrowed"  the last is code that runs under a supervisor's pid

---@class plain.entry
---@field name string
---@field weight? integer  default: 1 for a strategy or fault, and a number that each seed draws for an action
---@field is_harsh? boolean  it may lose a state, or the news of a child's end, so gentle runs leave it out

---@class plain.action : plain.entry
---@field run fun(place: plain.place)  on a node
---@field places? table<plain.place, true>  where the manual allows it; default: everywhere

---@class plain.strategy : plain.entry
---@field kind string
---@field fits? fun(hub: plain.hub): boolean
---@field draw? fun(hub: plain.hub, plan: plain.plan): table  its options
---@field make? fun(options: table): table  on a node; default: the built-in strategy of this name
---@field recover? fun(hub_id: string)  on each node, once the strategy has stopped failing

---@class plain.fault : plain.entry
---@field run fun(run: plain.run, node: phub.testing.node)
---@field ends_node? boolean

---@class plain.request : plain.entry
---@field run fun(model: plain.model, step: plain.step)
---@field fits? fun(hub: plain.hub): boolean

local entries = { named = {} }

local function collect(modules)
  local list = {}
  for _, module in ipairs(modules) do
    for _, entry in ipairs((require("spec.plain." .. module))) do
      assert(not entries.named[entry.name], entry.name)
      entries.named[entry.name] = entry
      table.insert(list, entry)
    end
  end
  return list
end

entries.actions = collect {
  "actions.hubs", "actions.jobs", "actions.messages", "actions.processes", "actions.places", "actions.nodes",
}
entries.strategies = collect { "strategies.builtin", "strategies.custom" }
entries.faults = collect { "faults" }
entries.requests = collect { "model.requests" }

return entries
