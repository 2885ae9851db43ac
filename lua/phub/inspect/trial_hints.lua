-- What the trial of a restarted node (core/hub/host/trial.h) has to learn from other nodes and from the database.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local rows = require "phub.hub.rows"

local trial_hints = {}

---@class phub.trial.hint  see ph_hint
---@field kind "worked"|"spare"|"stored"|"crashed"
---@field module string
---@field name string  of the start function
---@field id string
---@field is_static? boolean

local ASK_MS = 2000
local MOST_READS = 200 -- of the database, for one hub

--- Answers a node on trial.
---@param name string  of that node
---@return table<string, phub.trial.hint[]>  by the id of a hub
function trial_hints.for_node(name)
  local by_hub = {}
  for _, hub in ipairs(core.hubs()) do by_hub[hub.hub_id] = core.hub_hints(hub, name) end
  return by_hub
end

--- Asks the other nodes.
---@return table<string, phub.trial.hint[]>  by the id of a hub
---@return boolean is_complete  all members know which children have worked here, so one answer is enough
function trial_hints.from_nodes()
  local by_hub, is_complete = {}, true
  local answers, errors = ask.some(core.node_list(), { "trial_hints", core.node_self() }, ASK_MS)
  for _, answer in pairs(answers) do
    for hub_id, hints in pairs(answer) do
      by_hub[hub_id] = by_hub[hub_id] or {}
      table.move(hints, 1, #hints, #by_hub[hub_id] + 1, by_hub[hub_id])
    end
  end
  for _, err in pairs(errors) do
    if err.code == "node_receive_timeout" and not next(answers) then is_complete = false end
  end
  return by_hub, is_complete
end

--- Forgets which children have worked on a node.
---@param name string  of that node
---@return true
function trial_hints.forget_node(name)
  for _, hub in ipairs(core.hubs()) do core.hub_forget_testimony(hub, name) end
  return true
end

--- Has the other nodes forget which children worked on this one before its restart.
function trial_hints.withdraw() ask.some(core.node_list(), { "forget_trial_hints", core.node_self() }, ASK_MS) end

-- Ids that differ only after a colon or in their digits most likely have the same start function.
---@param id string
---@return string
local function family_of(id) return id:match "^[^:]*:" or (id:gsub("%d+", "")) end

--- Finds one sleeper of each family of ids in the hub's database.
---@param hub phub.hub
---@return phub.trial.hint[]?  nil: the database does not answer
function trial_hints.from_database(hub)
  local hints, is_found, reads = {}, {}, 0
  local after = "" ---@type string?
  while after and reads < MOST_READS do
    local page = rows.ids(hub, after, ASK_MS)
    if not page then return nil end
    reads = reads + 1
    for _, id in ipairs(page.ids) do
      local needs_read = not is_found[family_of(id)] and reads < MOST_READS
      local row = needs_read and rows.find(hub, id)
      if needs_read then reads = reads + 1 end
      if row then
        is_found[family_of(id)] = true
        local start = row.spec.sleep_after and row.spec.start
        if start then table.insert(hints, { kind = "stored", module = start[1], name = start[2], id = id }) end
      end
    end
    local prefix = page.next and page.next:match "^([^:]*):"
    after = prefix and prefix .. ";" or page.next -- ";" follows ":"
  end
  return hints
end

return trial_hints
