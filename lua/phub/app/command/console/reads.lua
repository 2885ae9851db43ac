-- The console's requests about actors and runs that change nothing, and wake no actor.
--
-- Stored values are sent as text, in the form of `phub state get`, because JavaScript would round large integers.
local collect = require "phub.command.console.collect"
local conditions = require "phub.app.command.base.conditions"
local core = require "phub.core"
local excerpt = require "phub.command.console.excerpt"
local find_pages = require "phub.app.find.pages"
local format = require "phub.app.rows.format"
local json = require "phub.inspect.json"
local pages = require "phub.app.command.base.pages"
local query = require "phub.app.find.query"
local runs = require "phub.app.command.base.runs"
local schema = require "phub.internal.schema"
local value_text = require "phub.internal.value_text"
local why = require "phub.inspect.why"

local reads = {} ---@type table<string, phub.console.request>

local HUB = "actors"
local PAGE_SIZE = 50
local READ_MS, FIND_MS = 5000, 60000
local ANSWER_MS = 5000 -- for the node's answer, after its own timeout

local OFFSET = schema.integer(0, 1 << 31)
local function is_text(value) return type(value) ~= "string" and "a string" or nil end

---@param list any[]
---@param offset integer
---@return table
local function page_of(list, offset)
  return { items = table.move(list, offset + 1, offset + PAGE_SIZE, 1, {}), total = #list, size = PAGE_SIZE }
end

-- ---- the cluster

reads.types = { fields = {}, run = function(node) return node:ask { "overview", "types" } end }

reads.suspended = { fields = { cause = is_text, offset = OFFSET }, run = function(node, given)
  local list, answer, err = collect(node, { "suspended", { cause = given.cause ~= "" and given.cause or nil } })
  if err then return nil, err end
  table.sort(list, function(a, b)
    if a.owner ~= b.owner then return (a.owner or "") < (b.owner or "") end
    return a.id < b.id
  end)
  local page = page_of(list, given.offset)
  page.silent = answer.silent
  return page
end }

-- ---- the actors of a type

---@param given table
---@return phub.find.plan?, phub.error?
local function plan_of(given)
  for _, word in ipairs(given.where) do
    if type(word) ~= "string" then return nil, core.error("invalid_argument", "where: strings expected") end
  end
  local where, problem = conditions.parse(given.where)
  if problem then return nil, core.error("invalid_argument", problem) end
  return query.plan(given.type, { where = where, order = given.order, after = given.after, limit = PAGE_SIZE })
end

local FIND_FIELDS = { type = is_text, where = schema.table, order = is_text, after = is_text }

reads.find = { fields = FIND_FIELDS, run = function(node, given)
  if given.order == "" then given.order = nil end
  if given.after == "" then given.after = nil end
  local _, unknown = node:ask { "actor_version", given.type }
  if unknown then return nil, unknown end
  local plan, err = plan_of(given)
  if not plan then return nil, err end
  plan.has_texts = true
  local rows, problem = node:ask({ "find", plan, FIND_MS }, FIND_MS + ANSWER_MS)
  if not rows then return nil, problem end
  local page, items = query.page({ order = given.order }, plan, rows), {}
  for i, row in ipairs(page) do items[i] = { name = row.name, fields = json.object(pages.texts(rows[i])) } end
  return { items = items, next = page.next }
end }

reads.count = { fields = { type = is_text, where = schema.table }, run = function(node, given)
  local plan, err = plan_of(given)
  if not plan then return nil, err end
  return find_pages.count(function(part)
    return node:ask({ part.is_count and "count" or "find", part, FIND_MS }, FIND_MS + ANSWER_MS)
  end, plan)
end }

-- ---- one actor

local ID = schema.string(1024)

-- The result is false if there is no such child.
reads.why = { fields = { hub = ID, id = ID }, run = function(node, given)
  local answers, err = node:ask { "why", given.id, given.hub }
  if not answers then return nil, err end
  local answer = answers[1]
  if not answer then return false end
  local holder = answer.nodes[1]
  return { text = why.text(answer, true), is_hindered = why.is_hindered(answer), waiting = answer.waiting,
    holder = holder, tasks = answer.tasks, runs = runs.list(holder and holder.once) }
end }

-- The result is false if the actor has no saved state.
reads.state = { fields = { id = ID }, run = function(node, given)
  local entries, _, err = collect(node, { "states", HUB, { given.id }, READ_MS })
  err = err or entries[1].err
  if err and (err.code == "not_found" or err.code == "no_child") then return false end
  if err then return nil, err end
  local saved, problem = core.state_unpack(entries[1].packed)
  if not saved then return nil, problem end
  if saved.state == nil then return false end
  return { text = value_text.whole(saved.state), version = saved.version, revision = saved.revision,
    timers = json.object(saved.timers), collections = json.object(saved.summary and saved.summary.collections or {}) }
end }

reads.rows = { fields = { id = ID, collection = ID, offset = OFFSET }, run = function(node, given)
  local pieces, _, err = collect(node, { "whole_state", HUB, given.id, READ_MS })
  if err then return nil, err end
  local saved, problem = core.state_unpack(table.concat(pieces))
  if not saved then return nil, problem end
  local prefix, keys = format.prefix(given.collection), {}
  for name in pairs(saved.rows or {}) do
    if name:sub(1, #prefix) == prefix then keys[#keys + 1] = select(2, format.parse(name)) end
  end
  table.sort(keys, core.row_key_is_less)
  local page = page_of(keys, given.offset)
  for i, key in ipairs(page.items) do
    local record = saved.rows[format.name(prefix, key)]
    page.items[i] = { key = value_text.whole(key), value = value_text.whole((core.once_unpack(record[2]))) }
  end
  return page
end }

reads.history = { fields = { id = ID, offset = OFFSET }, run = function(node, given)
  local entries, _, err = collect(node, { "actor_history", given.id, READ_MS })
  if err then return nil, err end
  table.sort(entries, function(a, b) return a.number > b.number end)
  local page = page_of(entries, given.offset)
  for _, entry in ipairs(page.items) do
    if entry.reason ~= nil then entry.reason = excerpt(entry.reason, entry.reason_cut) end
    for field, change in pairs(entry.changes) do
      entry.changes[field] = { old = change.old ~= nil and excerpt(change.old, change.old_cut),
        new = change.new ~= nil and excerpt(change.new, change.new_cut) }
    end
  end
  return page
end }

return reads
