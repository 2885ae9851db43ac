-- Which children take the most space in their storage. Sizes are in bytes, without the storage's overhead.
local ask = require "phub.peer.ask"
local census = require "phub.inspect.census"
local connection = require "phub.hub.connection"
local core = require "phub.core"
local database_sizes = require "phub.inspect.database_sizes"
local sorted_keys = require "phub.internal.sorted_keys"

local stored = {}

local LISTED, NAMED = 20, 3
local PATIENCE_MS = 500 -- a node that reports its problems late counts as silent
local ASK_MS = 5000
local MIB = 1 << 20

local LARGEST_IN_DATABASE = ([[
  select id, coalesce(length(state), 0) + coalesce(total, 0), coalesce(key_bytes, 0), coalesce(row_bytes, 0)
  from phub.child left join (
    select id, %s from (select id, %s from phub.record where hub = $1) records group by id) sums using (id)
  where hub = $1 and state is not null order by 2 desc, id limit %d]])
  :format(database_sizes.SUM_COLUMNS, database_sizes.RECORD_COLUMNS, LISTED)

---@class phub.stored.child
---@field hub string
---@field id string
---@field total integer  of one copy
---@field keys? integer  with their replies; nil: unknown
---@field rows? integer  likewise
---@field evicted? integer  the keys and rows of a sleeper together, until they are told apart
---@field nodes string[]  that have a copy in their directory

---@param a phub.stored.child
---@param b phub.stored.child
---@return boolean
local function precedes(a, b)
  if a.total ~= b.total then return a.total > b.total end
  return a.id < b.id
end

---@param list phub.stored.child[]  the largest first
---@param child phub.stored.child
---@param most integer
local function keep_if_large(list, child, most)
  if list[most] and not precedes(child, list[most]) then return end
  list[math.min(#list + 1, most)] = child
  table.sort(list, precedes)
end

--- With a database, a node knows only the records of the children that it runs.
---@param hub phub.hub
---@param most integer
---@return phub.stored.child[]
local function largest_known(hub, most)
  local list = {}
  census.in_pages(function(part)
    local page = {}
    local next_part = core.stored_page(hub, part, page)
    for _, child in ipairs(page) do keep_if_large(list, child, most) end
    return next_part
  end)
  return list
end

--- Reads a sleeper's records in slices, without waking it and without the bodies of its segments.
---@param hub phub.hub
---@param child phub.stored.child
local function split_evicted(hub, child)
  local evicted, rows, cursor = assert(child.evicted), 0, 0
  while cursor do
    local bytes, next_cursor = core.measure_evicted(hub, child.id, cursor)
    if not bytes then return end
    rows = rows + bytes
    cursor = next_cursor
    core.yield()
  end
  child.rows = math.min(rows, evicted)
  child.keys = evicted - child.rows
  child.evicted = nil
end

---@param hub_id? string
---@return { children: phub.stored.child[], databases: string[] }  databases: the ids of the hubs that have one
function stored.here(hub_id)
  local answer = { children = {}, databases = {} }
  for _, hub in ipairs(core.hubs()) do
    local is_wanted = hub.hub_id == (hub_id or hub.hub_id)
    if is_wanted and core.hub_database(hub) then
      table.insert(answer.databases, hub.hub_id)
    elseif is_wanted and core.storage_directory(hub) then
      for _, child in ipairs(largest_known(hub, LISTED)) do
        if child.evicted then split_evicted(hub, child) end
        child.hub = hub.hub_id
        table.insert(answer.children, child)
      end
    end
  end
  return answer
end

---@param hub_id string
---@param ms number
---@return phub.stored.child[]?, phub.error?
function stored.in_database(hub_id, ms)
  local number = core.find_database(hub_id)
  if not number then return nil, core.error("not_supported", "the hub has no connection to PostgreSQL") end
  local database <close> = connection.new(hub_id)
  local set_timeout = ("set local statement_timeout = %d"):format(ms)
  local rows, err = database:run({ { set_timeout }, { LARGEST_IN_DATABASE, tostring(number) } }, ms)
  if not rows then return nil, err end
  local children = {}
  for i, row in ipairs(rows) do
    local total, keys, row_bytes = (">i8i8i8"):unpack(table.concat(row, "", 2))
    children[i] = { hub = hub_id, id = row[1], total = total, keys = keys, rows = row_bytes, nodes = {} }
  end
  return children
end

--- The largest children of the cluster. One node asks the database of each hub.
---@param filter { hub?: string, node?: string }
---@param ms number  for each of the two steps
---@return { rows: phub.stored.child[], silent: string[] }?, phub.error?
function stored.all(filter, ms)
  local answers, failed = ask.all({ "stored_here", filter.hub }, ms)
  local list, by_name, asker_of = {}, {}, {}
  for _, node in ipairs(sorted_keys(answers)) do
    local is_wanted = node == (filter.node or node)
    for _, child in ipairs(is_wanted and answers[node].children or {}) do
      local name = ("s4s4"):pack(child.hub, child.id)
      if not by_name[name] then
        by_name[name] = child
        child.nodes = {}
        keep_if_large(list, child, LISTED)
      end
      table.insert(by_name[name].nodes, node)
    end
    for _, hub_id in ipairs(is_wanted and answers[node].databases or {}) do asker_of[hub_id] = node end
  end
  for hub_id, node in pairs(asker_of) do
    local found, errors = ask.some({ node }, { "stored_in_database", hub_id, ms }, ms)
    if not found[node] then return nil, errors[node] end
    for _, child in ipairs(found[node]) do keep_if_large(list, child, LISTED) end
  end
  return { rows = list, silent = sorted_keys(failed) }
end

-- ---- For those who ask regularly. One member scans a hub's database for all.

local recent_sizes = census.cached(database_sizes.measure, PATIENCE_MS)

---@param hub phub.hub
---@return string?
local function scanning_member(hub)
  local members = core.nodes(hub.hub_id, { include_local = true }) or {}
  table.sort(members)
  return members[1]
end

--- The bytes by part. Their sum over all nodes counts a database once.
---@param hub phub.hub
---@return table<string, integer>
function stored.sums(hub)
  if not core.find_database(hub.hub_id) then return census.recent_stored(hub) end
  local sizes = scanning_member(hub) == core.node_self() and recent_sizes({ hub })[hub]
  return sizes and sizes.sums or {}
end

---@param hub_id string
---@return table[]  empty until this node has finished a scan
function stored.largest_scanned(hub_id)
  for _, hub in ipairs(core.hubs()) do
    local sizes = hub.hub_id == hub_id and recent_sizes({ hub })[hub]
    if sizes then return sizes.largest end
  end
  return {}
end

local recent_largest = census.cached(function(hub)
  if not core.find_database(hub.hub_id) then return largest_known(hub, NAMED) end
  local node = scanning_member(hub) or core.node_self()
  return ask.some({ node }, { "stored_largest", hub.hub_id }, ASK_MS)[node]
end, PATIENCE_MS)

--- Names the largest children for the text of a problem, and does not wait long for them.
---@param hub phub.hub
---@return string?  nil if this node knows of none yet
function stored.describe(hub)
  local names = {}
  for i, child in ipairs(recent_largest({ hub })[hub] or {}) do
    local has_mostly_keys = child.keys and 2 * child.keys > child.total
    names[i] = ("%s (%.1f MiB%s)"):format(child.id, child.total / MIB, has_mostly_keys and ", mostly replies" or "")
  end
  local is_simulated = core.hub_database(hub) and not core.find_database(hub.hub_id) -- that database has no SQL
  local which = is_simulated and "its largest awake children are " or "its largest children are "
  return names[1] and which .. table.concat(names, ", ")
end

return stored
