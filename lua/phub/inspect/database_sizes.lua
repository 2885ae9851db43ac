-- Adds up what a hub stores in PostgreSQL, where nodes know nothing of sleepers.
--
-- A scan reads the primary keys in pages, so it needs no long snapshot and no temporary file, which a full disk would
-- refuse. Its pauses keep the cost at 1 % of one connection's time, whatever the size of the database.
local connection = require "phub.hub.connection"
local core = require "phub.core"

local database_sizes = {}

local PAGE_ROWS, PAGE_MS, KEPT = 5000, 60000, 3
local UNPACED_MS = 1000 -- of queries, before a scan begins to pause
local PAGE_REST, SCAN_REST = 9, 100 -- times the duration of the queries

--- A record's kind is the first byte of its binary key, whose header has 2 or 3 bytes. `length` reads no large value.
database_sizes.RECORD_COLUMNS = [[length(key) + length(value) as bytes,
  case get_byte(key, 0) when 196 then substr(key, 3, 1) when 197 then substr(key, 4, 1) end as kind]]
database_sizes.SUM_COLUMNS = [[sum(bytes) as total,
  coalesce(sum(bytes) filter (where kind in ('k', 's', 'x')), 0) as key_bytes,
  coalesce(sum(bytes) filter (where kind = 'w'), 0) as row_bytes]]

-- With outdated statistics, the planner would sort the rest of the table for each page.
local CONFIGURE = ([[select set_config('statement_timeout', '%d', true), set_config('jit', 'off', true),
  set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true)]]):format(PAGE_MS)

-- A child's state precedes its records. Selects the page's largest children, and the two that may span pages.
local PAGE = ([[
  with page as (
    (select id, ''::bytea as digest, coalesce(length(state), 0) as bytes, null::bytea as kind from phub.child
      where hub = $1 and id > $2 order by id limit $4)
    union all
    (select id, digest, %s from phub.record
      where hub = $1 and (id, digest) > ($2, $3) order by id, digest limit $4)
    order by id, digest limit $4),
  sums as (select id, %s from page group by id)
  select id, total, key_bytes, row_bytes, whole.*, last_digest
  from sums, (select sum(total)::int8, sum(key_bytes)::int8, sum(row_bytes)::int8 from sums) whole,
    (select id as last_id, digest as last_digest from page order by id desc, digest desc limit 1) last
  where id in ($2, last_id) or id in (select id from sums order by total desc, id limit %d)
  order by id]]):format(database_sizes.RECORD_COLUMNS, database_sizes.SUM_COLUMNS, KEPT)

---@class phub.stored.sizes
---@field sums { states: integer, keys: integer, rows: integer }
---@field largest { id: string, total: integer, keys: integer }[]  the largest first

---@class phub.stored.scan : phub.stored.sizes
---@field child { id: string, total: integer, keys: integer }  the last one so far, which the next page may continue
---@field digest string  of its last record so far
---@field query_ms number

---@type table<phub.hub, phub.stored.scan?>
local unfinished = setmetatable({}, { __mode = "k" })

---@return phub.stored.scan
local function new_scan()
  local sums = { states = 0, keys = 0, rows = 0 }
  return { sums = sums, largest = {}, child = { id = "", total = 0, keys = 0 }, digest = "", query_ms = 0 }
end

---@param scan phub.stored.scan
local function rank_child(scan)
  if scan.child.total == 0 then return end
  local rank = 1
  while scan.largest[rank] and scan.largest[rank].total >= scan.child.total do rank = rank + 1 end
  table.insert(scan.largest, rank, scan.child)
  scan.largest[KEPT + 1] = nil
end

---@param bytes string
---@return integer
local function int8(bytes) return ((">i8"):unpack(bytes)) end

---@param scan phub.stored.scan
---@param page string[][]  not empty
local function add_page(scan, page)
  for _, row in ipairs(page) do
    local id, total, keys = table.unpack(row)
    if id ~= scan.child.id then
      rank_child(scan)
      scan.child = { id = id, total = 0, keys = 0 }
    end
    scan.child.total = scan.child.total + int8(total)
    scan.child.keys = scan.child.keys + int8(keys)
  end
  local total, keys, rows, digest = table.unpack(page[1], 5)
  scan.sums.states = scan.sums.states + int8(total) - int8(keys) - int8(rows)
  scan.sums.keys = scan.sums.keys + int8(keys)
  scan.sums.rows = scan.sums.rows + int8(rows)
  scan.digest = digest
end

---@param bytes string
---@return string
local function bytea(bytes) return "\\x" .. core.hex_encode(bytes) end

--- Scans the hub's rows. After a failure, the next call continues at the same page. Calls must not overlap.
---@param hub phub.hub
---@return phub.stored.sizes?  nil after a failure
---@return number rest_ms  before the next call
function database_sizes.measure(hub)
  local number = tostring((core.find_database(hub.hub_id)))
  local database <close> = connection.new(hub.hub_id)
  local scan = unfinished[hub] or new_scan()
  unfinished[hub] = scan
  while true do
    local began = core.now()
    local statement = { PAGE, number, bytea(scan.child.id), bytea(scan.digest), tostring(PAGE_ROWS) }
    local page = database:run({ { CONFIGURE }, statement }, PAGE_MS)
    local ms = core.now() - began
    if not page then return nil, PAGE_REST * ms end
    scan.query_ms = scan.query_ms + ms
    if not page[1] then break end
    add_page(scan, page)
    if scan.query_ms > UNPACED_MS then core.sleep(PAGE_REST * ms) end
  end
  unfinished[hub] = nil
  rank_child(scan)
  return { sums = scan.sums, largest = scan.largest }, SCAN_REST * scan.query_ms
end

return database_sizes
