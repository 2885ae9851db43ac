-- Selectors, and the lists of children that they give. A list has every child that exists and matches throughout the
-- call, or the call fails. No sleeper is woken.
--
-- Children come from this node's registry, once that is complete and current. With a database they come from its rows,
-- and the registry adds their instances. lua/src/hubs/selection.c loads this module for the older lookups.
local core = require "phub.core"
local existence = require "phub.hub.existence"
local rows = require "phub.hub.rows"
local schema = require "phub.internal.schema"

local selection = {}

--- All given fields must match, and at least one must be given.
---@class phub.selector
---@field tag? string  equals `metadata.tag`
---@field metadata? table  the metadata has each of these fields, with an equal value
---@field node? string  an instance runs there
---@field prefix? string  the id begins with it; "" selects all children

---@class phub.child
---@field id string
---@field spec phub.hub_child_spec
---@field metadata phub.metadata
---@field instances phub.instances
---@field waiting? string  why it has no instance, as `child_lookup` reports it

---@class phub.children_options
---@field limit? integer  the most children on the page, default all
---@field after? string  `next` of the previous page
---@field timeout? number  ms for each wait for the cluster or the database, default 10000

---@class phub.children_page
---@field [integer] phub.child  in the order of their ids, compared as bytes
---@field next? string  set if further children match

local TIMEOUT_MS = 10000
local BATCH = 500 -- children between two turns of other processes
local MAX_ID = 1024
local ALL = { prefix = "" }
local WITH_METADATA = { with_metadata = true }
local EMPTY = 'a tag, metadata, node or prefix expected; { prefix = "" } selects all children'

---@type phub.schema.rule
local function any_string(value)
  if type(value) ~= "string" then return "a string" end
end

---@type phub.schema.rule
local function some_fields(value)
  if type(value) ~= "table" or next(value) == nil then return "a table with at least one field" end
end

local FIELDS = { tag = any_string, metadata = some_fields, node = any_string, prefix = any_string }
local OPTIONS = { after = schema.string(MAX_ID), limit = schema.integer(1), timeout = schema.ms }

-- ---- Selectors

--- True if two values that can be serialised have the same contents.
---@param a any
---@param b any
---@return boolean
function selection.is_same(a, b)
  if type(a) ~= "table" or type(b) ~= "table" then return a == b or (a ~= a and b ~= b) end
  for key, value in next, a do
    if not selection.is_same(value, b[key]) then return false end
  end
  for key in next, b do
    if a[key] == nil then return false end
  end
  return true
end

--- Returns a copy, since the caller's table may change during a wait.
---@param selector table
---@return phub.selector?, phub.error?
function selection.check(selector)
  if next(selector) == nil then return core.refuse("invalid_argument", "selector", EMPTY) end
  local key, message = schema.check(selector, FIELDS, schema.describe)
  if key ~= nil then return core.refuse("invalid_argument", "selector." .. tostring(key), message) end
  return core.copy(selector, "selector")
end

---@param id string
---@param selector phub.selector
---@return boolean
local function has_prefix(id, selector)
  local prefix = selector.prefix or ""
  return id:sub(1, #prefix) == prefix
end

---@param child phub.child
---@param selector phub.selector
---@return boolean
function selection.matches(child, selector)
  if selector.tag and child.metadata.tag ~= selector.tag then return false end
  if selector.node and not child.instances[selector.node] then return false end
  for key, value in next, selector.metadata or {} do
    if not selection.is_same(child.metadata[key], value) then return false end
  end
  return has_prefix(child.id, selector)
end

-- ---- One child

---@param hub phub.hub_or_id
---@param id string
---@return phub.child?
local function from_registry(hub, id)
  local spec, instances, metadata, waiting = core.child_lookup(hub, id, WITH_METADATA)
  return spec and { id = id, spec = spec, metadata = metadata, instances = instances, waiting = waiting }
end

--- A row has every acknowledged change of the spec and the metadata, whereas this node's registry may lag.
---@param hub phub.hub_or_id
---@param row phub.rows.child
---@return phub.child?
local function from_row(hub, row)
  local child = from_registry(hub, row.id)
  if row.is_stopped and not child then return nil end
  child = child or { id = row.id, instances = {}, waiting = row.sleeps and "asleep" or "moving" }
  row.spec.id = row.id
  row.spec.nodes = nil -- a guided child's mapping is no field of a program's spec
  child.spec = row.spec
  child.metadata = row.metadata
  return child
end

--- The child with this id. The error `no_child` is certain.
---@param hub phub.hub_or_id
---@param id string
---@param ms number
---@return phub.child?, phub.error?
function selection.find(hub, id, ms)
  local child, err
  if rows.exist(hub) then
    local row
    row, err = rows.find(hub, id, ms)
    if err then return nil, err end
    child = row and from_row(hub, row) or from_registry(hub, id)
  else
    err = existence.await(hub, id, core.now() + ms)
    child = from_registry(hub, id)
  end
  if child then return child end
  return nil, err or core.error("no_child", "no such child")
end

-- ---- Walks

--- Lua's `<` would compare by the locale.
---@param a string
---@param b string
---@return boolean
local function sorts_before(a, b)
  for i = 1, #b do
    local byte = a:byte(i) or -1
    if byte ~= b:byte(i) then return byte < b:byte(i) end
  end
  return false
end

--- Where a walk begins: at `after`, but not before the last possible id that precedes the prefix.
---@param prefix string
---@param after string
---@return string
local function start_of(prefix, after)
  if not sorts_before(after, prefix) then return after end
  local stem, last = prefix:sub(1, -2), prefix:byte(-1)
  if last == 0 then return stem end
  return (stem .. string.char(last - 1) .. ("\255"):rep(MAX_ID)):sub(1, MAX_ID)
end

--- Returns some children that may match, and then the next `after` unless the walk is over; or nil and an error.
---@alias phub.selection.source fun(hub: phub.hub_or_id, selector: phub.selector, after: string, count: integer, ms: number): phub.child[]?, any

---@type phub.selection.source
local function read_registry(hub, selector, after, count)
  local ids, last = core.sorted_ids(hub, after, selector.prefix or "", count, selector.tag)
  if not ids then return nil, last end
  local children = {}
  for _, id in ipairs(ids) do children[#children + 1] = from_registry(hub, id) end
  return children, last
end

--- The hub may lose its cluster, or restart, between two batches.
---@type phub.selection.source
local function read_complete_registry(hub, selector, after, count, ms)
  local deadline = core.now() + ms
  local err = existence.await_quorum(hub, deadline) or existence.await_all(hub, deadline)
  if err then return nil, err end
  return read_registry(hub, selector, after, count, ms)
end

--- Adds the children of a range that only the registry has: a static child gets its row when a node first takes it.
---@param hub phub.hub_or_id
---@param range { prefix: string, after: string, last?: string, count: integer }
---@param has_row table<string, true>
---@param children phub.child[]
---@return phub.error?
local function add_unclaimed(hub, range, has_row, children)
  local after = range.after
  while true do
    local ids, last = core.sorted_ids(hub, after, range.prefix, range.count + 1)
    if not ids then return last end
    for _, id in ipairs(ids) do
      if not has_row[id] then
        if range.last and sorts_before(range.last, id) then return nil end
        children[#children + 1] = from_registry(hub, id)
      end
    end
    if not last then return nil end
    after = last
    core.yield()
  end
end

---@type phub.selection.source
local function read_database(hub, selector, after, count, ms)
  local stored, err = rows.children(hub, after, count, ms)
  if not stored then return nil, err end
  local children, has_row, last = {}, {}, nil
  for _, row in ipairs(stored) do
    last = has_prefix(row.id, selector) and row.id or nil
    if not last then break end
    has_row[row.id] = true
    children[#children + 1] = from_row(hub, row)
  end
  local in_order = #children
  local range = { prefix = selector.prefix or "", after = after, last = last, count = count }
  err = add_unclaimed(hub, range, has_row, children)
  if err then return nil, err end
  if #children > in_order then table.sort(children, function(a, b) return sorts_before(a.id, b.id) end) end
  return children, last
end

---@param hub phub.hub_or_id
---@param selector phub.selector
---@param deadline number
---@return phub.error?
local function await_cluster(hub, selector, deadline)
  local err = existence.await_meeting(hub, deadline)
  if err then return err end
  if not rows.exist(hub) then return existence.await_quorum(hub, deadline) or existence.await_news(hub, deadline) end
  if not selector.node then return nil end
  return existence.await_news(hub, deadline) or existence.await_holder(hub, selector.node, deadline)
end

---@param source phub.selection.source
---@param hub phub.hub_or_id
---@param selector phub.selector
---@param options phub.children_options
---@param visit fun(child: phub.child): boolean?
---@return phub.error?
local function walk(source, hub, selector, options, visit)
  local after = start_of(selector.prefix or "", options.after or "")
  local count = math.min((options.limit or BATCH) + 1, BATCH)
  while true do
    local children, last = source(hub, selector, after, count, options.timeout or TIMEOUT_MS)
    if not children then return last end
    for _, child in ipairs(children) do
      if selection.matches(child, selector) and visit(child) then return nil end
    end
    if not last then return nil end
    after = last
    count = BATCH
    core.yield()
  end
end

--- Calls `visit` for each child that matches, in the order of their ids, until it returns true. Children are read in
--- batches, and `visit` may wait.
---@param hub phub.hub_or_id
---@param selector phub.selector  one that `check` has accepted
---@param options phub.children_options  `limit` only sizes the first batch
---@param visit fun(child: phub.child): boolean?
---@return phub.error?
function selection.each(hub, selector, options, visit)
  local source = rows.exist(hub) and read_database or read_complete_registry
  return await_cluster(hub, selector, core.now() + (options.timeout or TIMEOUT_MS))
    or walk(source, hub, selector, options, visit)
end

--- The same for the children that this node's registry has now, which may not be all.
---@param hub phub.hub_or_id
---@param selector phub.selector
---@param visit fun(child: phub.child): boolean?
---@return phub.error?
function selection.each_known(hub, selector, visit) return walk(read_registry, hub, selector, {}, visit) end

--- The ids of the children that match, in order.
---@param hub phub.hub_or_id
---@param selector phub.selector  one that `check` has accepted
---@param ms? number
---@return string[]?, phub.error?
function selection.ids(hub, selector, ms)
  local ids = {}
  local err = selection.each(hub, selector, { timeout = ms }, function(child) ids[#ids + 1] = child.id end)
  if err then return nil, err end
  return ids
end

--- An error in a callback of an exactly_once child, whose replay would act again, and on other children.
---@param name string  of a function that changes many children
---@return phub.error?
function selection.refuse_journal(name)
  if not core.is_journalled() then return nil end
  local text = "%s cannot be replayed, so a callback of an exactly_once child must spawn a process for it"
  return core.error("not_supported", text:format(name))
end

-- ---- Functions of a hub. Their callers have checked the types of the arguments.

---@param hub phub.hub_or_id
---@param given? phub.selector
---@param options phub.children_options
---@return phub.children_page?, phub.error?
function selection.children(hub, given, options)
  local selector, err = selection.check(given or ALL)
  if not selector then return nil, err end
  local key, message = schema.check(options, OPTIONS)
  if key ~= nil then return core.refuse("invalid_option", tostring(key), message) end
  core.check_wait()
  local page, limit = {}, rawget(options, "limit")
  local checked = { limit = limit, after = rawget(options, "after"), timeout = rawget(options, "timeout") }
  err = selection.each(hub, selector, checked, function(child)
    if #page == limit then
      page.next = page[#page].id
      return true
    end
    page[#page + 1] = child
  end)
  if err then return nil, err end
  return page
end

---@param hub phub.hub_or_id
---@param given phub.selector
---@param options? phub.stop_options
---@return "stop_initiated"|phub.stop_future|nil, phub.error?
function selection.stop_children(hub, given, options)
  local selector, err = selection.check(given)
  err = err or selection.refuse_journal "stop_children with a selector"
  if not selector or err then return nil, err end
  core.check_wait()
  local timeout = options and rawget(options, "timeout")
  local ids
  ids, err = selection.ids(hub, selector, not schema.ms(timeout) and timeout or nil) -- the stop refuses a wrong one
  if not ids then return nil, err end
  return core.stop_selected(hub, ids, options)
end

--- Repeats a lookup of the binding once the hub has met its cluster.
---@param lookup string
---@param hub phub.hub_or_id
---@return table?, phub.error?
function selection.after_meeting(lookup, hub, ...)
  local err = existence.await_meeting(hub, core.now() + TIMEOUT_MS)
  if err then return nil, err end
  return core[lookup](hub, ...)
end

--- For a hub with a database.
---@param hub phub.hub_or_id
---@param tag string
---@return table<string, phub.instances>?, phub.error?
function selection.tag_query(hub, tag)
  local found = {}
  local err = selection.each(hub, { tag = tag }, {}, function(child) found[child.id] = child.instances end)
  if err then return nil, err end
  return found
end

--- For a hub with a database.
---@param hub phub.hub_or_id
---@param key any
---@return table<string, { instances: phub.instances, value: any }>?, phub.error?
function selection.metadata_query(hub, key)
  local found = {}
  local err = selection.each(hub, ALL, {}, function(child)
    local value = child.metadata[key]
    if value ~= nil then found[child.id] = { instances = child.instances, value = value } end
  end)
  if err then return nil, err end
  return found
end

return selection
