-- What a watch follows: TYPE/NAME for the view, or the target of a reader's GET, /TYPE/NAME/READER?ARG=...
local failure = require "phub.app.gateway.base.failure"
local feed = require "phub.app.gateway.live.feed"
local input = require "phub.app.gateway.http.input"
local json = require "phub.json"
local permission = require "phub.app.gateway.auth.permission"
local plans = require "phub.app.gateway.base.plans"
local registry = require "phub.app.actor.base.registry"
local signature = require "phub.internal.signature"
local view = require "phub.app.gateway.live.view"

local targets = {}

local MAX_BYTES = 1024
local MAX_OF_USER = 64 -- at one actor
local MALFORMED = failure.bad_request "a reader's target is a path of up to 1024 bytes in percent-encoded UTF-8"
local NO_READER = failure.not_found "there is no such public reader"
local TOO_MANY = failure.did_not_run(("a user can watch %d targets of one actor's readers"):format(MAX_OF_USER))

---@class phub.gateway.target
---@field def phub.actor.definition
---@field name string
---@field query? phub.gateway.query  nil for the view

---@param asker phub.gateway.asker
---@param timeout number
---@param path string
---@return phub.gateway.target?, phub.gateway.failure?
local function authorize_reader(asker, timeout, path)
  if #path > MAX_BYTES then return nil, MALFORMED end
  local segments, fields = input.target(path)
  if not (segments and fields) then return nil, MALFORMED end
  local def = #segments == 3 and registry.get(segments[1])
  local plan = def and plans.get(def, segments[3])
  if not (plan and plan.is_reader) then return nil, NO_READER end
  local denial = permission.check_without_state(asker, timeout, plan.def, segments[2], plan.method)
  if denial then return nil, denial end
  local message = { plan.method, n = 1 }
  local named, problem = input.query_arguments(plan.params, fields)
  if named then problem = signature.append(plan.params, named, message) end
  if problem then return nil, failure.bad_request(problem) end
  local query = { path = path, quoted_path = assert(json.encode(path)), message = message }
  return { def = plan.def, name = segments[2], query = query }
end

--- An `allow` that takes the state is not asked here, but for each state that the watch shows.
---@param asker phub.gateway.asker
---@param timeout number  for `allow`
---@param path string  with a slash
---@return phub.gateway.target?, phub.gateway.failure?
function targets.authorize(asker, timeout, path)
  local type_name, name = path:match "^([^/]*)/(.*)$"
  if type_name == "" then return authorize_reader(asker, timeout, path) end
  local def = registry.get(type_name)
  if not (def and def.view) then return nil, view.NO_VIEW end
  local denial = permission.check_without_state(asker, timeout, def, name, "view")
  if denial then return nil, denial end
  return { def = def, name = name }
end

--- Refuses if these would give the user too many different targets at one actor.
---@param sub? string  nil for a backend
---@param wanted phub.gateway.target[]  all different
---@return phub.gateway.failure?
function targets.check_count(sub, wanted)
  if not sub then return nil end
  local counts = {}
  for _, target in ipairs(wanted) do
    local id = registry.id(target.def, target.name)
    local results = feed.find_results(id)
    local is_new = target.query and not (results and results:has_target(sub, target.query.path))
    if is_new then
      counts[id] = (counts[id] or results and results:count_targets(sub) or 0) + 1
      if counts[id] > MAX_OF_USER then return TOO_MANY end
    end
  end
end

return targets
