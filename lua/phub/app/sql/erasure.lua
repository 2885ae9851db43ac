-- Clears the outcomes that an erased actor and its tasks have left in phub_sql.once, in the databases of all pools.
--
-- A row keeps its id, and its outcome becomes unknown. So neither a stalled node that resumes, nor a method of a restored
-- backup or of another cluster, can commit that transaction again.
--
-- An outcome stays while the callback that has made it may be replayed. That is one of a new actor with the same id, or a
-- task that repeats the erasure when it ends. A journal is saved before its rows are committed, and is read here after
-- them. So if it is gone by then, nothing needs those outcomes, and the clearing is safe at any time.
local claims = require "phub.app.sql.claims"
local core = require "phub.app.core"
local hub_rows = require "phub.hub.rows"
local once = require "phub.app.once"
local statements = require "phub.app.sql.statements"
local states = require "phub.hub.states"
local transactions = require "phub.app.sql.transaction"

local erasure = {}

local READ_MS, PAGE_BYTES = 5000, 1 << 20
-- A missing table or schema, a role without rights: the pool cannot have written an outcome.
local IS_UNUSED = { ["42P01"] = true, ["3F000"] = true, ["42501"] = true }
local READ_ONLY = "25006" -- a replica will follow its primary, and a primary will accept writes again
local FAILURE = "phub.sql: cannot yet clear the outcomes of erased actors in phub_sql.once: "

local transaction_ids = once.transaction_ids()
local drivers = setmetatable({}, { __mode = "k" }) ---@type table<phub.sql.driver, true>

---@param driver phub.sql.driver
function erasure.add(driver) drivers[driver] = true end

---@return boolean
function erasure.has_pools() return core.unordered_next(drivers) ~= nil end

---@param hub string
---@param id string
---@return { head?: phub.once.head }?  nil if the child cannot be read now
local function read_journal(hub, id)
  local read = hub_rows.exist(hub) and hub_rows.state_with_records or states.read_one
  local packed, err = read(hub, id, READ_MS)
  if packed then return { head = core.state_record(packed, once.JOURNAL) } end
  local is_absent = err and (err.code == "no_child" or err.code == "not_found")
  return is_absent and {} or nil
end

---@param hub string
---@param owner string
---@param rows { id: string }[]
---@return string[]  the ids of those that no replay needs
---@return boolean  false if some journal cannot be read now
local function unneeded_ids(hub, owner, rows)
  local ids, journals, is_complete = {}, {}, true
  for _, row in ipairs(rows) do
    local child = transaction_ids.task_of(row.id) or owner
    if journals[child] == nil then journals[child] = read_journal(hub, child) or false end
    if not journals[child] then
      is_complete = false
    elseif not transaction_ids.may_be_replayed(row.id, journals[child].head) then
      table.insert(ids, row.id)
    end
  end
  return ids, is_complete
end

---@param driver phub.sql.driver
---@param use fun(session: phub.sql.session): any, any
---@return any, any
local function with_session(driver, use)
  local session <close> = driver:session()
  local ok, err = session:connect(driver.settings.timeout)
  if not ok then return nil, err end
  return use(session)
end

---@param driver phub.sql.driver
---@param hub string
---@param owner string
---@return boolean is_complete
---@return phub.error?
local function clear_owner(driver, hub, owner)
  local digest, erased = transaction_ids.digest(hub, owner), statements.bytes(transactions.erased_outcome())
  local after, is_complete = digest, true
  while not core.once_is_stopping(hub) do
    local page = statements.new(claims.OF_OWNER, digest, after, erased)
    local rows, err = with_session(driver, function(session) return session:read(page, PAGE_BYTES) end)
    if not rows then return false, err end
    if not rows[1] then return is_complete end
    local ids, has_read_all = unneeded_ids(hub, owner, rows)
    if ids[1] then -- a replica would refuse even an empty update
      local replace = statements.new(claims.REPLACE, statements.array(ids), erased)
      local count, problem = with_session(driver, function(session) return session:execute { replace } end)
      if not count then return false, problem end
    end
    is_complete = is_complete and has_read_all
    after = rows[#rows].id
  end
  return false
end

---@param driver phub.sql.driver
---@param hub string
---@param owners table<string, true>
---@return boolean is_complete
local function clear_database(driver, hub, owners)
  local is_complete = true
  for owner in core.unordered_next, owners do
    local is_cleared, err = clear_owner(driver, hub, owner)
    if err and IS_UNUSED[err.sqlstate] then return true end
    if err and err.sqlstate == READ_ONLY then return false end
    if err then
      core.log("warn", FAILURE .. tostring(err))
      return false
    end
    is_complete = is_complete and is_cleared
  end
  return is_complete
end

--- False if the caller has to try again later.
---@param hub string
---@param owners table<string, true>  the ids of erased children
---@return boolean
function erasure.clear(hub, owners)
  local list, is_complete = {}, true
  for driver in core.unordered_next, drivers do table.insert(list, driver) end
  for _, driver in ipairs(list) do is_complete = clear_database(driver, hub, owners) and is_complete end
  return is_complete
end

return erasure
