-- Which children are suspended, on any node, so that a call that times out can say why.
--
-- A node with suspended children sends their list to each node in view whenever the list changes. So a caller needs no
-- time beyond its timeout, and a cluster without such children sends nothing.
local core = require "phub.core"

local suspensions = {}

local CHECK_MS = 250
local MOST_CHILDREN, REASON_BYTES = 1000, 300 -- of a node's list

---@alias phub.once.suspensions table<string, string>  errors by `key_of` their child

---@type table<string, phub.once.suspensions>  by node
local lists = {}
---@type table<string, true>  the nodes that have this node's current list
local informed = {}
local is_publishing = false

---@param hub string
---@param id string
---@return string
local function key_of(hub, id) return ("s4s4"):pack(hub, id) end

require "phub.peer.monitors".add(function(event, name)
  if event == "nodedown" then lists[name], informed[name] = nil, nil end
end)

---@param text string
---@return string
local function shortened(text)
  return #text <= REASON_BYTES and text or text:sub(1, REASON_BYTES):gsub("[\xC0-\xFF][\x80-\xBF]*$", "") .. "..."
end

---@param instances table<phub.once.instance, true>
---@return phub.once.suspensions
local function list_of(instances)
  local list, room = {}, MOST_CHILDREN
  for instance in next, instances do
    local head = instance:is_alive() and instance.journal and instance.journal.head
    if head and head.error and not head.abandoned then
      list[key_of(instance.hub, instance.id)], room = shortened(head.error), room - 1
      if room == 0 then break end
    end
  end
  return list
end

---@param a phub.once.suspensions
---@param b phub.once.suspensions
---@return boolean
local function is_subset(a, b)
  for key, reason in next, a do
    if b[key] ~= reason then return false end
  end
  return true
end

---@param instances table<phub.once.instance, true>
---@return boolean  some child is suspended
local function send_changes(instances)
  local own = core.node_self()
  local list, last = list_of(instances), lists[own] or {}
  if not is_subset(list, last) or not is_subset(last, list) then lists[own], informed = list, {} end
  for _, name in ipairs(core.node_list()) do
    informed[name] = informed[name] or core.ask(name, 0, { "suspensions", own, list }) -- nobody awaits answer 0
  end
  is_publishing = next(list) ~= nil
  return is_publishing
end

--- A child has been suspended. Keeps all nodes informed until no child of this node is.
---@param instances table<phub.once.instance, true>  that may be suspended; the caller keeps this set current
function suspensions.publish(instances)
  if is_publishing then return end
  is_publishing = true
  core.spawn(function()
    while core.undisturbed(send_changes, instances) do core.sleep(CHECK_MS) end
  end)
end

--- Takes the list of another node.
---@param node string
---@param list phub.once.suspensions
function suspensions.receive(node, list) lists[node] = next(list) and list or nil end

--- Why a child is suspended; nil if no node has reported that it is.
---@param hub string
---@param id string
---@return string?
function suspensions.error_of(hub, id)
  for _, list in next, lists do
    local reason = list[key_of(hub, id)]
    if reason then return reason end
  end
end

--- Adds the cause to the timeout of a call, if the child is suspended. lua/src/hubs/messages.c calls this function.
---@param err phub.error
---@param hub string
---@param id string
function suspensions.explain(err, hub, id)
  local reason = suspensions.error_of(hub, id)
  if reason then err.message, err.suspended, err.reason = "the child is suspended", true, reason end
end

return suspensions
