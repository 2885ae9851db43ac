-- GET /_list/TYPE/LIST, and POST /_find/TYPE for backends.
local admission = require "phub.app.gateway.limits.admission"
local callable = require "phub.internal.callable"
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"
local find = require "phub.app.find"
local input = require "phub.app.gateway.http.input"
local json = require "phub.json"
local program = require "phub.internal.program"
local query = require "phub.app.find.query"
local registry = require "phub.app.actor.base.registry"
local response = require "phub.app.gateway.http.response"
local signature = require "phub.internal.signature"
local task = require "phub.app.find.task"
local watchdog = require "phub.app.actor.base.watchdog"

local lists = {}

local UNREADABLE = "the list cannot be read at the moment"
local PAGING = "after: string?, limit: integer?"
local HAS_GAP = "where has a null or an empty range; to go without a condition, leave it out"

--- The parameters of a list, followed by those for paging.
---@param list phub.find.list
---@return phub.gateway.signature
function lists.params(list)
  return (assert(signature.parse((list.params or ""):find "%S" and list.params .. ", " .. PAGING or PAGING)))
end

---@param list phub.find.list
---@param texts table<string, string[]>  from the URL
---@return table<string, any>?, string? problem
local function arguments_of(list, texts)
  local params = lists.params(list)
  local named, repeated = input.query_arguments(params, texts)
  if not named then return nil, repeated end
  local args, problem = signature.bind(params, named)
  if not args then return nil, problem end
  for i, param in ipairs(params) do named[param.name] = args[i] end
  if (named.limit or 1) < 1 then return nil, "argument limit: at least 1 expected" end
  return named
end

--- The plan of a query that may also have the key `count`.
---@param type_name string
---@param wanted table
---@param is_json? boolean
---@return phub.find.plan?, phub.error?, phub.find.flaw?
local function plan_of(type_name, wanted, is_json)
  if wanted.count ~= nil and type(wanted.count) ~= "boolean" then
    return core.refuse("invalid_argument", "count", "true or false expected")
  end
  local given = {}
  for key, value in pairs(wanted) do given[key] = value end
  given.count = nil
  return query.plan(type_name, given, is_json)
end

--- A selected value that JSON cannot hold is left out, so that one actor takes no list down.
---@param row phub.find.row
---@return table
local function json_row(row)
  for field, value in pairs(row.fields) do
    local may_fail = type(value) == "table" or type(value) == "userdata"
    if may_fail and not core.json_encode_public { { { value } } } then row.fields[field] = nil end
  end
  return { name = row.name, fields = json.object(row.fields) }
end

--- phub's own messages may name nodes or the database, so they are not passed on.
---@param lease phub.gateway.lease
---@param request_deadline number
---@param def phub.actor.definition
---@param wanted table  a query, and `count`
---@param is_json? boolean
---@return phub.gateway.response
local function respond(lease, request_deadline, def, wanted, is_json)
  local plan, invalid = plan_of(def.name, wanted, is_json)
  if not plan then return response.bad_request(assert(invalid).message) end
  return admission.run_find(lease, function()
    local deadline, count = math.min(core.now() + (wanted.timeout or math.huge), request_deadline), nil
    local page, err = find.read(wanted, plan, task.left(deadline))
    if page and wanted.count then
      count = #page
      if plan.after or page.next then count, err = find.total(plan, task.left(deadline)) end
    end
    if err and err.code == "too_large" then return response.error(500, err.code, err.message) end
    if err or not page then return response.error(503, assert(err).code, UNREADABLE) end
    local rows = {}
    for i, row in ipairs(page) do rows[i] = json_row(row) end
    return response.json { rows = rows, next = page.next or json.null, count = count }
  end) or response.busy "too many lists are being read"
end

--- Calls the list's function, and returns a copy of its query, or nil for a refusal. Raises if the application has made a
--- mistake. A wrong value in a condition is likely to be the user's, and is refused later.
---@param list phub.find.list
---@param user? phub.gateway.user
---@param args table<string, any>
---@return phub.find.query?
---@return phub.find.flaw? missing  a value, for whose absence there is no query
local function query_of(list, user, args)
  local declared = list.query(user, args)
  if not declared then return nil end
  local wanted = { select = {}, limit = query.DEFAULT_LIMIT, count = list.count }
  assert(type(declared) == "table", "query must return a table or nil")
  for key, value in pairs(declared) do wanted[key] = value end
  local _, err, flaw = plan_of("", wanted)
  if flaw and flaw.is_missing then return nil, flaw end
  local is_users_mistake = flaw and flaw.field
  if err and not is_users_mistake then
    error(("%s: %s"):format(program.place_of(callable.to_function(list.query)), err.message), 0)
  end
  local is_shown = not wanted.order
  for _, name in ipairs(wanted.select) do is_shown = is_shown or wanted.order == name or wanted.order == "-" .. name end
  assert(is_shown, "select must include the field of order, because cursors reveal its values")
  return wanted
end

---@param missing phub.find.flaw
---@return phub.gateway.response
local function refuse_missing(missing)
  if missing.failure then return response.error(503, missing.failure.code, UNREADABLE, missing.failure) end
  return response.forbidden(("the list filters by %s, but %s"):format(missing.field, missing.text))
end

---@param def phub.actor.definition
---@return phub.gateway.failure
local function overdue(def)
  core.log("warn", ("gateway: a list's query of %s has not returned within its request's timeout"):format(def.name))
  return failure.new(503, "timeout", UNREADABLE)
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param type_name string
---@param list_name string
---@return phub.gateway.response
function lists.get(request, config, type_name, list_name)
  local def = registry.get(type_name)
  local list = def and def.lists and rawget(def.lists, list_name)
  if not (def and list) then return response.not_found "there is no such list" end
  request.type_label = def.name
  local args, problem = arguments_of(list, request.query)
  if not args then return response.bad_request(assert(problem)) end
  local after, limit = args.after, args.limit
  args.after, args.limit = nil, nil
  local timeout = request.timeout or config.timeout
  local deadline = core.now() + timeout
  local pid = watchdog.begin_limit(request, core.now() + timeout, overdue, def)
  local ok, wanted, missing = xpcall(query_of, debug.traceback, list, request.user, args)
  watchdog.end_limit(pid)
  if not ok then
    core.log("error", ("gateway: the list %s of %s has failed: %s"):format(list_name, def.name, core.text(wanted)))
    return response.error(500, "list_failed", "the list has failed; the server's log has the reason", wanted)
  end
  if missing then return refuse_missing(missing) end
  if not wanted then return response.forbidden() end
  wanted.after, wanted.limit = after, math.min(limit or math.huge, wanted.limit)
  return respond(request.lease, deadline, def, wanted)
end

--- A null member of a decoded object reads as nil, so its condition would be lost.
---@param value any
---@return boolean
local function has_null(value)
  if type(value) ~= "table" then return false end
  for _, member in next, value do
    if has_null(member) then return true end
  end
  return core.json_nulls(value) ~= nil
end

--- True if a missing value would widen the query.
---@param wanted table  decoded from JSON
---@return boolean
local function has_gap(wanted)
  for _, member in ipairs(core.json_nulls(wanted) or {}) do
    if member == "where" then return true end
  end
  for _, condition in next, type(wanted.where) == "table" and wanted.where or {} do
    if type(condition) == "table" and next(condition) == nil then return true end
  end
  return has_null(wanted.where)
end

---@param request phub.gateway.request
---@param config phub.gateway.config
---@param type_name string
---@return phub.gateway.response
function lists.find(request, config, type_name)
  if request.user then return response.forbidden "only backends may send queries; users read lists" end
  local def = registry.get(type_name)
  if not def then return response.not_found "there is no such actor type" end
  request.type_label = def.name
  local wanted, problem = input.object(request.body)
  if not wanted then return response.bad_request(assert(problem)) end
  if has_gap(wanted) then return response.bad_request(HAS_GAP) end
  return respond(request.lease, core.now() + config.timeout, def, wanted, true)
end

return lists
