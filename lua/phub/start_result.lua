-- What became of a start: functions on the value that a start's future gives.
--
-- All of them accept a plain table of the same fields, and pass a `nil, err` through; a field that
-- is missing or wrong is `nil, { code = "invalid_argument", key = }`. Those whose
-- name is no field of the result are methods too (`result:pid()`).
require "phub.internal.lua_version"
local core = require "phub.core"
local result = require "phub.hub.result"

---@class phub.start_result_functions
local start_result = {}

---@class phub.started
---@field id string
---@field instances phub.instances

---@class phub.start_error
---@field id string
---@field node? string
---@field reason any  a code, `{ "error", message, traceback }`, or the child's own reason
---@field message? string  more about a code, for people
---@field pid? phub.pid  of one that had been started already
---@field waiting? "backoff"|"blocked"|"labels"|"moving"|"node_down"|"partitioned"|"state"|"asleep"  why that one does not run

---@class phub.start_result : phub.start_result_functions
---@field status "ok"|"error"
---@field started phub.started[]  in the order asked
---@field errors phub.start_error[]
---@field rollback boolean  those in `started` have been stopped again

---@class phub.start_failed : phub.error
---@field errors phub.start_error[]
---@field started phub.started[]
---@field rollback boolean

--- What a start gives with `awaitable`.
---@class phub.start_future : phub.future.object
---@field await fun(self: any, timeout?: number): phub.start_result?, phub.error?  ms, default for ever

local function check(name, value, err)
  return result.check(name, "start result", value, err)
end

--- The list `started` when all went well, else an error with the code `start_failed` and the fields
--- `errors`, `started` and `rollback`.
---@param value phub.start_result?
---@param err? any  passed through when there is no result
---@return phub.started[]?
---@return phub.start_failed? err
function start_result.format(value, err)
  local r, e = check("format", value, err)
  if not r then return nil, e end
  return result.format(r, "started", "start_failed", "some children did not start", { rollback = r.rollback or false })
end

---@param value phub.start_result?
---@param err? any  passed through when there is no result
---@return "ok"|"error"|nil
---@return phub.error? err
function start_result.status(value, err)
  local r, e = check("status", value, err)
  if not r then return nil, e end
  return result.status(r)
end

---@param value phub.start_result?
---@param err? any  passed through when there is no result
---@return phub.start_error[]?
---@return phub.error? err
function start_result.errors(value, err)
  local r, e = check("errors", value, err)
  if not r then return nil, e end
  return result.list(r, "errors")
end

--- The first child started; nil alone when none was.
---@param value phub.start_result?
---@param err? any  passed through when there is no result
---@return phub.started?
---@return phub.error? err
function start_result.first(value, err)
  local r, e = check("first", value, err)
  if not r then return nil, e end
  return result.first(r, "started", "id", "string")
end

--- The ids of the children started.
---@param value phub.start_result?
---@param err? any  passed through when there is no result
---@return string[]?
---@return phub.error? err
function start_result.cids(value, err)
  local r, e = check("cids", value, err)
  if not r then return nil, e end
  return result.ids(r, "started")
end

--- The pid of the first child started; of several instances, the first by node name.
---@param value phub.start_result?
---@param err? any  passed through when there is no result
---@return phub.pid?
---@return phub.error? err
function start_result.pid(value, err)
  local r, e = check("pid", value, err)
  if not r then return nil, e end
  local first
  first, e = result.first(r, "started", "instances", "table")
  if not first then return nil, e end
  return first.instances[result.sorted(first.instances)[1]]
end

--- All pids: child by child in the order asked, the instances of one by node name.
---@param value phub.start_result?
---@param err? any  passed through when there is no result
---@return phub.pid[]?
---@return phub.error? err
function start_result.pids(value, err)
  local r, e = check("pids", value, err)
  if not r then return nil, e end
  local pids = {}
  local ok
  ok, e = result.each(r, "started", "instances", "table", function(entry)
    for _, node in ipairs(result.sorted(entry.instances)) do
      pids[#pids + 1] = entry.instances[node]
    end
  end)
  if not ok then return nil, e end
  return pids
end

--- The node of the first child started; of several instances, the first by name.
---@param value phub.start_result?
---@param err? any  passed through when there is no result
---@return string?
---@return phub.error? err
function start_result.node(value, err)
  local r, e = check("node", value, err)
  if not r then return nil, e end
  local first
  first, e = result.first(r, "started", "instances", "table")
  if not first then return nil, e end
  return result.sorted(first.instances)[1]
end

--- The nodes on which children were started, sorted, each once.
---@param value phub.start_result?
---@param err? any  passed through when there is no result
---@return string[]?
---@return phub.error? err
function start_result.nodes(value, err)
  local r, e = check("nodes", value, err)
  if not r then return nil, e end
  local set = {}
  local ok
  ok, e = result.each(r, "started", "instances", "table", function(entry)
    for node in next, entry.instances do
      set[node] = true
    end
  end)
  if not ok then return nil, e end
  return result.sorted(set)
end

-- The number is the kind of table that keeps its methods when it is copied or sent.
core.object(2, {
  __index = start_result,
  __name = "phub.start_result",
  __tostring = function(r) return result.text(r, "phub.start_result", "started") end,
})

return start_result
