-- The console's requests that need --write.
local actor_names = require "phub.internal.actor_names"
local core = require "phub.core"
local runs = require "phub.app.command.base.runs"
local schema = require "phub.internal.schema"
local state_json = require "phub.command.state.json"
local value_text = require "phub.internal.value_text"

local writes = {} ---@type table<string, phub.console.request>

local WRITE_MS, ANSWER_MS = 10000, 5000
local FIRST_MS = 1500 -- after which a call looks whether its actor is suspended
local NAME, TEXT = schema.string(1024), schema.string(16 << 20)

---@param problem? string
---@return nil, phub.error
local function refuse(problem) return nil, core.error("invalid_argument", problem) end

-- `args` is the text of a JSON list, or a list with the JSON text of each argument, in which "" stands for nil.
---@param args string|table
---@return any[]?, string? problem
local function parse_arguments(args)
  if type(args) == "string" then return state_json.parse("[" .. args .. "]", "the arguments") end
  local values = {}
  for i, text in ipairs(args) do
    if text ~= "" then
      local parsed, problem = state_json.parse(tostring(text), "argument " .. i)
      if problem then return nil, problem end
      values[i] = parsed
    end
  end
  return values
end

local function is_arguments(args) return type(args) ~= "string" and schema.table(args) or nil end

-- A call with a key waits for a suspended actor, so its own error is only a timeout.
---@param node phub.console.node
---@param id string
---@return phub.error?
local function find_suspension(node, id)
  local answer = runs.find(node, id, actor_names.HUB)
  local holder = answer and answer.nodes[1]
  local run = runs.list(holder and holder.once)[1]
  if not run or run.kind ~= "suspended" then return nil end
  local err = core.error("timeout", ("%s is suspended in %s: %s"):format(id, run.message, run.error))
  err.suspended = true
  return err
end

---@param node phub.console.node
---@param call phub.actor.command.call  has a key, so it can be repeated
---@return table|false|nil, phub.error?
local function send_call(node, call)
  local answer, err
  for _, ms in ipairs { FIRST_MS, WRITE_MS - FIRST_MS } do
    call.options.timeout = ms
    answer, err = node:ask({ "call_actor", call }, ms + ANSWER_MS)
    if not err or err.code ~= "timeout" then break end
    local suspension = find_suspension(node, call.id)
    if suspension then return nil, suspension end
  end
  return answer, err
end

writes.call = { fields = { id = NAME, method = NAME, args = is_arguments, key = NAME }, run = function(node, given)
  local values, problem = parse_arguments(given.args)
  if not values then return refuse(problem) end
  local call = { id = given.id, method = given.method, values = values, options = { key = given.key } }
  local answer, err = send_call(node, call)
  if err then return nil, err end
  if not answer then return refuse(given.id .. " is not TYPE:NAME for an actor type") end
  return value_text.whole(answer[1])
end }

writes.set_state = { fields = { id = NAME, text = TEXT, revision = NAME }, run = function(node, given)
  local state, problem = state_json.parse(given.text)
  if problem then return refuse(problem) end
  local is_list = given.text:find "^%s*%[%s*[^%s%]]" ~= nil -- an empty state is shown as []
  if type(state) ~= "table" or is_list then return refuse "the state of an actor must be an object" end
  local packed, err = core.state_pack(state)
  if not packed then return nil, err end
  local change = { packed = packed, revision = given.revision }
  return node:ask({ "set_state", actor_names.HUB, given.id, change, WRITE_MS }, WRITE_MS + ANSWER_MS)
end }

writes.abandon = { fields = { hub = NAME, id = NAME, run = NAME }, run = function(node, given)
  return runs.abandon(node, given.id, given.hub, given.run)
end }

return writes
