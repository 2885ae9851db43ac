-- Acts on many children, a bounded number at a time: the loop of `restart_children` and `update_children`.
local core = require "phub.core"
local future = require "phub.future"
local restart = require "phub.hub.restart"
local schema = require "phub.internal.schema"
local selection = require "phub.hub.selection"

local rolling = {}

---@alias phub.which_children phub.selector|string|string[]  a selector, an id, or a list of ids

---@class phub.rolling_options
---@field max_down? integer  how many children may change at once, default 1
---@field timeout? number  ms for each child, default 10000

---@class phub.rolling_result
---@field changed integer
---@field unchanged integer
---@field down string[]  the unchanged children that neither run nor sleep

---@class phub.rolling_error : phub.error
---@field id? string  the child that has failed first
---@field changed? integer  how many children have changed

--- Returns whether it has changed the child, or nil and an error. It runs in a process of its own, and may wait.
---@alias phub.rolling.action fun(hub_id: string, child: phub.child, ms: number): boolean?, phub.error?

local TIMEOUT_MS = 10000
local OPTIONS = { max_down = schema.integer(1), timeout = schema.ms }

--- The ids of a list, each of them once.
---@param list any[]
---@return string[]?, phub.error?
local function distinct_ids(list)
  local ids, is_listed = {}, {}
  for key, id in next, list do
    local is_item = math.type(key) == "integer" and key >= 1 and key <= rawlen(list) and type(id) == "string"
    if not is_item then return core.refuse("invalid_argument", "children", "a list of ids or a selector expected") end
  end
  for i = 1, rawlen(list) do
    local id = rawget(list, i)
    if id and not is_listed[id] then
      table.insert(ids, id)
      is_listed[id] = true
    end
  end
  return ids
end

---@param hub_id string
---@param which phub.which_children
---@param ms number
---@return string[]? ids
---@return any selector  if there is one; or the error
local function choose(hub_id, which, ms)
  if type(which) == "string" then return { which } end
  if rawget(which, 1) ~= nil then return distinct_ids(which) end
  local selector, err = selection.check(which)
  if not selector then return nil, err end
  local ids
  ids, err = selection.ids(hub_id, selector, math.max(ms, TIMEOUT_MS))
  return ids, err or selector
end

--- Takes the caller's own id off the list, if the caller is one of these children. Returns a list of that id.
---@param hub_id string
---@param ids string[]
---@return string[]
local function take_own(hub_id, ids)
  local own = (core.info(core.self()) or {}).child
  if not own or own.hub ~= hub_id then return {} end
  for i, id in ipairs(ids) do
    if id == own.id then return { table.remove(ids, i) } end
  end
  return {}
end

--- Calls `visit` for each id, in at most `max_down` processes at once. After a failure no further call begins.
---@param ids string[]
---@param max_down integer
---@param visit fun(id: string): true?, phub.error?
---@return phub.rolling_error?  the first one, once all calls have ended
local function roll(ids, max_down, visit)
  local taken, failure = 0, nil
  local function work()
    while taken < #ids and not failure do
      taken = taken + 1
      local id = ids[taken]
      local _, err = future.async(visit, id):await()
      if err and not failure then
        failure = err
        failure.id = id
      end
    end
    return true
  end
  local workers = {}
  for i = 1, math.min(max_down, #ids) do workers[i] = future.async(work) end
  local _, err = future.all(workers)
  return failure or err
end

--- Selects the children, and then reads each one again just before `act` gets it. A child that a selector no longer
--- matches is skipped, whereas a missing child that is named by its id is the error `no_child`.
---@param name string  of the public function, which has checked the types of the arguments
---@param hub phub.hub_or_id
---@param which phub.which_children
---@param options phub.rolling_options
---@param act phub.rolling.action
---@return phub.rolling_result?, phub.rolling_error?
function rolling.run(name, hub, which, options, act)
  local key, message = schema.check(options, OPTIONS)
  if key ~= nil then return core.refuse("invalid_option", tostring(key), message) end
  local refusal = selection.refuse_journal(name)
  if refusal then return nil, refusal --[[@as phub.rolling_error]] end
  core.check_wait()
  local hub_id = type(hub) == "string" and hub or hub.hub_id
  local ms = rawget(options, "timeout") or TIMEOUT_MS
  local max_down = rawget(options, "max_down") or 1
  local ids, selector = choose(hub_id, which, ms)
  if not ids then return nil, selector end
  local result = { changed = 0, unchanged = 0, down = {} }

  local function visit(id)
    local child, err = selection.find(hub_id, id, ms)
    if not child then return nil, err end
    if selector and not selection.matches(child, selector) then return true end
    local is_down = child.waiting ~= nil and child.waiting ~= "asleep"
    local has_changed
    has_changed, err = act(hub_id, child, ms)
    if err then return nil, err end
    local counter = has_changed and "changed" or "unchanged"
    result[counter] = result[counter] + 1
    if is_down and not has_changed then table.insert(result.down, id) end
    return true
  end

  local function visit_unless_ended(id)
    local _, err = visit(id)
    local has_ended = selector and err and err.code == "no_child"
    if err and not has_ended then return nil, err end
    return true
  end

  -- The caller's own change may end it, and this loop with it.
  local last = take_own(hub_id, ids)
  local failure = roll(ids, max_down, visit_unless_ended) or roll(last, 1, visit_unless_ended)
  if not failure then return result end
  failure.changed = result.changed
  return nil, failure
end

---@param hub phub.hub_or_id
---@param which phub.which_children
---@param options phub.rolling_options
---@return phub.rolling_result?, phub.rolling_error?
function rolling.restart_children(hub, which, options)
  return rolling.run("restart_children", hub, which, options, function(hub_id, child, ms)
    return restart.restart_child(hub_id, child.id, { timeout = ms })
  end)
end

return rolling
