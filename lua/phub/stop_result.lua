-- What became of a stop: functions on the value that a stop's future gives.
--
-- All of them accept a plain table of the same fields, and pass a `nil, err` through. Those whose
-- name is no field of the result are methods too (`result:nodes()`).
require "phub.internal.lua_version"
local core = require "phub.core"
local result = require "phub.hub.result"

---@class phub.stop_result_functions
local stop_result = {}

---@class phub.stopped
---@field id string
---@field nodes string[]  where it ran, sorted

---@class phub.stop_error
---@field id string
---@field node? string
---@field reason any  `not_found`, `node_receive_timeout`, ...

---@class phub.stop_result : phub.stop_result_functions
---@field status "ok"|"error"
---@field stopped phub.stopped[]  in the order asked
---@field errors phub.stop_error[]

---@class phub.stop_failed : phub.error
---@field errors phub.stop_error[]
---@field stopped phub.stopped[]

--- What a stop gives with `awaitable`.
---@class phub.stop_future : phub.future.object
---@field await fun(self: any, timeout?: number): phub.stop_result?, phub.error?  ms, default for ever

local function check(name, value, err)
  return result.check(name, "stop result", value, err)
end

--- The list `stopped` when all went well, else an error with the code `stop_failed` and the fields
--- `errors` and `stopped`.
---@param value phub.stop_result?
---@param err? any  passed through when there is no result
---@return phub.stopped[]?
---@return phub.stop_failed? err
function stop_result.format(value, err)
  local r, e = check("format", value, err)
  if not r then return nil, e end
  return result.format(r, "stopped", "stop_failed", "some children did not stop")
end

---@param value phub.stop_result?
---@param err? any  passed through when there is no result
---@return "ok"|"error"|nil
---@return phub.error? err
function stop_result.status(value, err)
  local r, e = check("status", value, err)
  if not r then return nil, e end
  return result.status(r)
end

---@param value phub.stop_result?
---@param err? any  passed through when there is no result
---@return phub.stop_error[]?
---@return phub.error? err
function stop_result.errors(value, err)
  local r, e = check("errors", value, err)
  if not r then return nil, e end
  return result.list(r, "errors")
end

--- The first child stopped; nil alone when none was.
---@param value phub.stop_result?
---@param err? any  passed through when there is no result
---@return phub.stopped?
---@return phub.error? err
function stop_result.first(value, err)
  local r, e = check("first", value, err)
  if not r then return nil, e end
  return result.first(r, "stopped", "id", "string")
end

--- The ids of the children stopped.
---@param value phub.stop_result?
---@param err? any  passed through when there is no result
---@return string[]?
---@return phub.error? err
function stop_result.cids(value, err)
  local r, e = check("cids", value, err)
  if not r then return nil, e end
  return result.ids(r, "stopped")
end

--- The nodes on which children were stopped, sorted, each once.
---@param value phub.stop_result?
---@param err? any  passed through when there is no result
---@return string[]?
---@return phub.error? err
function stop_result.nodes(value, err)
  local r, e = check("nodes", value, err)
  if not r then return nil, e end
  local set = {}
  local ok
  ok, e = result.each(r, "stopped", "nodes", "table", function(entry)
    for _, node in ipairs(entry.nodes) do
      set[node] = true
    end
  end)
  if not ok then return nil, e end
  return result.sorted(set)
end

-- The number is the kind of table that keeps its methods when it is copied or sent.
core.object(3, {
  __index = stop_result,
  __name = "phub.stop_result",
  __tostring = function(r) return result.text(r, "phub.stop_result", "stopped") end,
})

return stop_result
