-- Chooses the hub that a command means, if it names a child and perhaps no hub.
local core = require "phub.core"
local existence = require "phub.hub.existence"
local rows = require "phub.hub.rows"

local EXISTS_MS = 2000 -- for the hubs to say whether they have a child that this node does not know

local function names_of(hubs)
  local names = {}
  for i, hub in ipairs(hubs) do names[i] = hub.hub_id end
  table.sort(names)
  return table.concat(names, ", ")
end

-- The hub of that id, or the only one for which wanted(hub) is true.
local function choose(hub_id, wanted, none)
  local found = {}
  for _, hub in ipairs(core.hubs()) do
    if hub.hub_id == hub_id or not hub_id and wanted(hub) then found[#found + 1] = hub end
  end
  if #found == 1 then return found[1] end
  if found[1] then return nil, core.error("invalid_argument", "which hub: " .. names_of(found) .. "?") end
  if hub_id then return nil, core.error("not_alive", ("%s runs no hub %s"):format(core.node_self(), hub_id)) end
  return nil, core.error("no_child", none)
end

--- The child's spec, also if it sleeps in a database.
---@param hub phub.hub
---@param id string
---@return table?, phub.error?
local function spec_of(hub, id)
  local spec = core.child_lookup(hub, id)
  if spec then return spec end
  local row, err = rows.find(hub, id)
  if not row then return nil, err end
  row.spec.id = id
  return row.spec
end

---@param id string
---@param hub_id? string
---@return phub.hub?, phub.error?
local function hub_of(id, hub_id)
  local problem
  local function knows(hub)
    local spec, err = spec_of(hub, id)
    problem = problem or err
    return spec ~= nil
  end
  local hub, err = choose(hub_id, knows, "no hub here knows the child " .. id)
  if err and err.code == "no_child" then
    local deadline = core.now() + EXISTS_MS
    hub, err = choose(nil, function(candidate)
      if rows.exist(candidate) then return false end
      local doubt = existence.await(candidate, id, deadline)
      if doubt and doubt.code ~= "no_child" then problem = problem or doubt end
      return not doubt
    end, err.message)
  end
  return hub, err and err.code == "no_child" and problem or err
end

return { choose = choose, hub_of = hub_of, spec_of = spec_of }
