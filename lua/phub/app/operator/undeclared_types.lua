-- Finds the types of stored actors that no node declares. Such an actor shows no error for as long as it sleeps.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local rows = require "phub.hub.rows"
local states = require "phub.hub.states"

local undeclared_types = {}

local HUB = "actors"
local ASK_MS, PATIENCE_MS = 1000, 500
local REST = 100 -- times the CPU time of a search, before the next one

local found = {} ---@type table<string, string>
local fresh_until = 0
local search ---@type phub.future.object?

---@param declared table<string, true>
---@param nodes string[]
---@return boolean is_complete
local function add_declared(declared, nodes)
  local answers, errors = ask.some(nodes, { "overview", "types" }, ASK_MS)
  for _, types in pairs(answers) do
    for _, def in ipairs(types) do declared[def.name] = true end
  end
  for _, err in pairs(errors) do
    if err.code ~= "not_supported" then return false end
  end
  return true
end

-- A deleted actor stays until its keys expire.
---@param id string
---@return boolean
local function is_live_actor(id)
  local row = rows.exist(HUB) and rows.find(HUB, id)
  local spec = row and row.spec or core.child_lookup(HUB, id)
  if not spec or spec.start[1] ~= "phub.actor.types" then return false end
  local packed = states.read_one(HUB, id, ASK_MS, "bare")
  return packed ~= nil and select(2, core.state_value(packed)) ~= nil
end

-- A database lists ids in order, so the rest of a type can be skipped: ";" follows ":".
---@param part integer|string|nil
---@param is_decided table<string, true>  by type
---@return integer|string|nil
local function skip_decided(part, is_decided)
  local name = type(part) == "string" and part:match "^([^:]*):"
  if name and (is_decided[name] or name:find "^_") then return name .. ";" end
  return part
end

---@param nodes string[]
---@return table<string, true>?  the names of their types; nil: a node has not answered
function undeclared_types.declared_by(nodes)
  local declared = {}
  return add_declared(declared, nodes) and declared or nil
end

--- Finds the stored types that neither `is_decided` has, nor one of these nodes declares.
---@param is_decided table<string, true>  is changed
---@param nodes string[]
---@return table<string, string>?  the id of one actor, by type; nil: the cluster cannot tell now
function undeclared_types.find(is_decided, nodes)
  local examples = {}
  local has_asked_all = false
  local part = 0 ---@type (integer|string)?
  while part do
    local page = states.ids(HUB, part)
    if not page then return nil end
    for _, id in ipairs(page.ids) do
      local name = id:match "^([^_:][^:]*):"
      if name and not is_decided[name] then
        has_asked_all = has_asked_all or add_declared(is_decided, nodes)
        if not has_asked_all then return nil end
        if not is_decided[name] and is_live_actor(id) then
          examples[name] = id
          is_decided[name] = true
        end
      end
    end
    part = skip_decided(page.next, is_decided)
    core.yield()
  end
  return examples
end

---@param done phub.future.object
local function run_search(done)
  local _ <close> = setmetatable({}, { __close = function()
    search = nil
    done:resolve(true)
  end })
  local own = undeclared_types.declared_by { core.node_self() } or {}
  found = undeclared_types.find(own, core.node_list()) or found
  fresh_until = core.now() + REST * core.busy(core.self())
end

--- A search that takes long goes on in the background, and the previous result is returned.
---@param hub_id string
---@return table<string, string>  the id of one actor, by type
function undeclared_types.recent(hub_id)
  if hub_id ~= HUB then return {} end
  if not search and core.now() >= fresh_until then
    local done = core.future_new()
    search = done
    core.spawn(function() run_search(done) end)
    done:await(PATIENCE_MS)
  end
  return found
end

return undeclared_types
