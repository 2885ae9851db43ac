-- The outline of any Lua value: a copy of limited size that can be sent, and that marks what it leaves out.
--
-- No metamethod runs. Tables are opened breadth first, so that one large field does not hide the others. The copy is
-- made in one step of bounded length. Only the counting of large tables takes several turns.
local core = require "phub.core"
local paths = require "phub.inspect.values.paths"

local outline = {}

local next = core.unordered_next

outline.MAX_DEPTH = 20

local DEFAULT_DEPTH = 6
local ROOT_ENTRIES, TABLE_ENTRIES, ALL_ENTRIES = 100, 30, 1000
local ROOT_BYTES, STRING_BYTES = 10000, 200
local MAX_SORTED = 1000 -- keys of a table. A larger one is shown in the order of `next`
local MAX_SCANNED = 10000 -- keys of all tables in the one step
local MAX_COUNTED = 2000000

--- Numbers, booleans and short strings stand for themselves.
---@alias phub.outline number|boolean|string|phub.outline.node

---@class phub.outline.node  has `text`, `part` or `keys`
---@field text? string  of a function, a pid, a table that is shown elsewhere...
---@field part? string  of a long string
---@field keys? phub.outline[]  of a table
---@field values? phub.outline[]
---@field size? integer  the bytes of that string, or the entries of that table
---@field is_larger? boolean  the table has at least `size` entries
---@field skip? integer  the bytes or entries before those that are shown

---@class phub.outline.cut  the arguments that show what was left out
---@field path string
---@field skip integer

---@class phub.outline.options
---@field depth? integer
---@field skip? integer  bytes or entries of the value itself
---@field is_brief? boolean  the value is one of many

---@class phub.outline.work
---@field queue { value: table, node: phub.outline.node, path: string, depth: integer, needs_count?: boolean }[]
---@field shown table<table, string>  their paths
---@field cuts phub.outline.cut[]
---@field key_paths string[]  of the keys that are not shown whole
---@field entries integer  that may still be shown
---@field scans integer  keys that may still be read

---@param work phub.outline.work
local function note_cut(work, path, skip) table.insert(work.cuts, { path = path, skip = skip }) end

---@param value any  no table, string, number or boolean
---@return string
local function text_of(value)
  if core.is_pid(value) or core.is_ref(value) then return core.text(value) end
  if value == core.json_null then return "null" end
  local info = type(value) == "function" and debug.getinfo(value, "S")
  if info and info.what ~= "C" then return ("<function %s:%d>"):format(info.short_src, info.linedefined) end
  local metatable = debug.getmetatable(value)
  local name = metatable and rawget(metatable, "__name")
  return value == nil and "nil" or ("<%s>"):format(type(name) == "string" and name:sub(1, STRING_BYTES) or type(value))
end

---@param work phub.outline.work
---@return phub.outline
local function cut_string(work, text, path, skip, bytes)
  if skip == 0 and #text <= bytes then return text end
  skip = math.min(skip, #text)
  local part = text:sub(skip + 1, skip + bytes)
  if skip + #part < #text then
    part = part:gsub("[\xC0-\xFF][\x80-\xBF]?[\x80-\xBF]?$", "")
    note_cut(work, path, bytes == ROOT_BYTES and skip + #part or 0)
  end
  return { part = part, size = #text, skip = skip }
end

-- A table is opened later.
---@param work phub.outline.work
---@return phub.outline
local function add(work, value, path, depth)
  local kind = type(value)
  if kind == "number" or kind == "boolean" then return value end
  if kind == "string" then return cut_string(work, value, path, 0, STRING_BYTES) end
  if kind ~= "table" then return { text = text_of(value) } end
  if work.shown[value] then return { text = ("<same as %s>"):format(work.shown[value]) } end
  local node = { keys = {}, values = {}, skip = 0 }
  work.shown[value] = path
  table.insert(work.queue, { value = value, node = node, path = path, depth = depth })
  return node
end

local NUMBER, SHORT_STRING, LONG_STRING, OTHER = 1, 2, 3, 4 -- the order of keys

---@return integer
local function rank_of(key)
  if type(key) == "number" then return NUMBER end
  if type(key) ~= "string" then return OTHER end
  return #key <= STRING_BYTES and SHORT_STRING or LONG_STRING
end

local function is_before(a, b)
  local rank_a, rank_b = rank_of(a), rank_of(b)
  if rank_a ~= rank_b then return rank_a < rank_b end
  if rank_a == OTHER then return paths.key_text(a) < paths.key_text(b) end
  return a < b
end

---@param work phub.outline.work
---@param path string  of the key's table
---@return phub.outline
local function outline_key(work, key, path)
  local kind = type(key)
  if kind == "number" or kind == "boolean" or kind == "string" and #key <= STRING_BYTES then return key end
  if kind == "string" or kind == "table" then table.insert(work.key_paths, paths.of_key(path, key)) end
  if kind ~= "string" then return { text = paths.key_text(key) } end
  local part = key:sub(1, STRING_BYTES):gsub("[\xC0-\xFF][\x80-\xBF]?[\x80-\xBF]?$", "")
  return { text = ("%s... %s"):format(core.whole_text(part), paths.key_text(key)) }
end

-- At most `count` keys that follow the key `after`, and whether there are more.
---@return any[], boolean
local function read_keys(value, after, count)
  local keys = {}
  for key in next, value, after do
    if #keys == count then return keys, true end
    keys[#keys + 1] = key
  end
  return keys, false
end

-- Copies the entries from `skip` on. In a large table, these follow the key `after`.
---@param work phub.outline.work
local function open(work, item, most, skip, after)
  local node = item.node
  local is_in_budget = item.depth > 0 and work.entries > 0 and work.scans > 0
  local keys, is_large = read_keys(item.value, after, is_in_budget and MAX_SORTED or 0)
  local first = after == nil and skip + 1 or 1
  local is_sorted = after == nil and not is_large
  if is_sorted then table.sort(keys, is_before) end
  work.scans = work.scans - #keys
  node.size = after == nil and #keys or skip + #keys
  node.is_larger = is_large or nil
  node.skip = math.min(skip, node.size)
  item.needs_count = is_large and is_in_budget
  for i = first, math.min(#keys, first + math.min(most, work.entries) - 1) do
    local key = keys[i]
    table.insert(node.keys, outline_key(work, key, item.path))
    table.insert(node.values, add(work, rawget(item.value, key), paths.join(item.path, key), item.depth - 1))
  end
  work.entries = work.entries - #node.keys
  if is_large or node.skip + #node.keys < node.size then note_cut(work, item.path, node.skip + #node.keys) end
end

-- In a large table, the key after which the entries from `skip` on follow.
---@return any key
---@return integer skipped  less than `skip` if a large table ends before
local function key_before(value, skip)
  if skip == 0 or not select(2, read_keys(value, nil, MAX_SORTED)) then return nil, skip end
  local last, count = nil, 0
  local is_whole = paths.traverse(value, function(key)
    last = key
    count = count + 1
    return count == skip
  end)
  if not is_whole then error("the table has changed", 0) end
  return last, count
end

---@param work phub.outline.work
local function count_large_tables(work)
  local left = MAX_COUNTED
  for _, item in ipairs(work.queue) do
    if item.needs_count then
      local count = 0
      local is_whole = paths.traverse(item.value, function()
        count = count + 1
        return count >= left
      end)
      item.node.size = math.max(item.node.size, count, count >= left and rawlen(item.value) or 0)
      item.node.is_larger = not is_whole or count >= left or nil
      left = left - count
    end
  end
end

--- Adds what was left out to `cuts`. Raises if the value is a large table that changes while entries are skipped.
---@param value any
---@param path string
---@param options phub.outline.options
---@param cuts phub.outline.cut[]
---@return phub.outline
function outline.of(value, path, options, cuts)
  local skip = options.skip or 0
  local share = options.is_brief and 10 or 1
  local work = { queue = {}, shown = {}, cuts = cuts, key_paths = {}, entries = ALL_ENTRIES // share,
    scans = MAX_SCANNED // share }
  if type(value) == "string" then
    return cut_string(work, value, path, skip, options.is_brief and STRING_BYTES or ROOT_BYTES)
  end
  local root = add(work, value, path, options.depth or DEFAULT_DEPTH)
  if type(value) ~= "table" then return root end
  core.undisturbed(function(after, skipped)
    open(work, work.queue[1], options.is_brief and TABLE_ENTRIES or ROOT_ENTRIES, skipped, after)
    for i = 2, math.maxinteger do
      if not work.queue[i] then return end
      open(work, work.queue[i], TABLE_ENTRIES, 0, nil)
    end
  end, key_before(value, skip))
  for _, key_path in ipairs(work.key_paths) do note_cut(work, key_path, 0) end
  if not options.is_brief then count_large_tables(work) end
  return root
end

--- The same for the part of a value to which the steps lead.
---@param value any
---@param path string  of the whole value
---@param steps phub.paths.step[]
---@param options phub.outline.options
---@param cuts phub.outline.cut[]
---@return { path: string, value: phub.outline }?
---@return phub.error?  `not_found`, `again`
function outline.of_part(value, path, steps, options, cuts)
  local part, found = paths.follow(value, path, steps)
  if part == nil and steps[1] then return nil, core.error("not_found", found) end
  local ok, result = pcall(outline.of, part, found, options, cuts)
  if not ok then return nil, core.error("again", found .. " has changed while it was read; try again") end
  return { path = found, value = result }
end

return outline
