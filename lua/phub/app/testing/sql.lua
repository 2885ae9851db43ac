-- Lets a function of the test answer the statements of phub.sql, in the way of http.lua. The test keeps the claims.
--
-- That function cannot roll back. So a transaction runs whole and alone, and faults come only before or after it.
local core = require "phub.core"
local errors = require "phub.internal.error"
local schema = require "phub.internal.schema"
local statements = require "phub.app.sql.statements"
local values = require "phub.testing.values"

local sql = {}

---@class phub.testing.sql_error
---@field sqlstate string
---@field constraint? string
---@field message? string

---@alias phub.testing.sql fun(text: string, parameters: any[]): table[]?, integer|phub.testing.sql_error|nil

local LATENCY_MS = 1 -- each way
local IDLE_NS = 5000000000

-- ---- On a node. These are the methods of sql/postgres.lua.

local Session = {}
Session.__index = Session

local queue, sessions = {}, 0
local halt ---@type fun()?  nil if the test has no function

local function post(session, request)
  local done = core.future_new()
  request.session = session.number
  table.insert(queue, { request = request, done = done })
  assert(halt)()
  return done
end

local function ask(session, request) return post(session, request):await(math.huge) end

function Session.connect()
  if not halt then
    return nil, core.error("invalid_argument", "there is no database here: give testing.cluster a function sql")
  end
  core.sleep(LATENCY_MS)
  return true
end

function Session:query(statement)
  local answer = ask(self, { text = statement.text, parameters = statements.unwrap(statement.given) })
  if answer.error then return nil, errors.new("sql", "the test has failed the statement", answer.error) end
  if #core.to_bytes(answer.rows) > self.max_size then
    return nil, core.error("too_large", ("the result exceeds the pool's max_size of %d bytes"):format(self.max_size))
  end
  return answer.rows, answer.count
end

function Session:read(statement)
  local rows, err = self:query(statement)
  core.sleep(LATENCY_MS)
  return rows, err
end

function Session:claim(step)
  self.is_open = true
  return ask(self, { claims = step.id })
end

function Session:commit(step, outcome)
  self.is_open = false
  ask(self, { ends = true, id = step.id, outcome = outcome })
  core.sleep(LATENCY_MS)
  return true
end

function Session:roll_back()
  if self.is_open then post(self, { ends = true }) end
  self.is_open = false
end
Session.__close = Session.roll_back

local function new_session(driver)
  sessions = sessions + 1
  return setmetatable({ number = sessions, max_size = driver.settings.max_size }, Session)
end

--- Stands for the module phub.app.sql.postgres.
sql.postgres = { new = function(_, settings) return { settings = settings, session = new_session } end }

--- Gives the agent the functions that `sql.answer` calls.
---@param agent table
---@param halt_world fun()
function sql.intercept(agent, halt_world)
  local taken
  halt = halt_world

  function agent.next_sql(session)
    for i, item in ipairs(queue) do
      if not session or item.request.session == session then
        taken = table.remove(queue, i)
        return item.request
      end
    end
  end

  function agent.answer_sql(answer) taken.done:resolve(values.unpack(answer, _G)) end

  package.loaded["phub.app.sql.postgres"] = sql.postgres
end

-- ---- In the test

local ERROR_RULES = { code = schema.one_of "sql", sqlstate = schema.string(5), constraint = schema.string(255),
  message = schema.string(65535) }

local function complete(rows, detail)
  if rows == nil and type(detail) == "table" then
    local field, problem = schema.check(detail, ERROR_RULES)
    if field ~= nil then error(("the error of the function sql: %s: %s"):format(field, problem), 0) end
    return { error = detail }
  end
  rows = rows or {}
  local is_list = type(rows) == "table" and (next(rows) == nil or type(rows[1]) == "table")
  if not is_list or detail ~= nil and math.type(detail) ~= "integer" then
    error("the function sql must return a list of rows and an optional count, or nil and { sqlstate = ... }", 0)
  end
  return { rows = rows, count = detail or #rows }
end

local function execute(cluster, request)
  if request.text then return complete(cluster.options.sql(request.text, request.parameters)) end
  cluster.sql_claims = cluster.sql_claims or {}
  if request.outcome then cluster.sql_claims[request.id] = request.outcome end
  return { outcome = cluster.sql_claims[request.claims] }
end

local function await_request(world, number, session)
  local deadline = world:now() + IDLE_NS
  while world:is_up(number) do
    local request = world:call(number, "next_sql", session)
    if request then return request end
    if world:now() >= deadline then error("the function of a transaction waits for something else than SQL", 0) end
    world:run(deadline)
  end
end

-- Answers one read, or one whole transaction. False if the node has none.
local function serve(cluster, number)
  local world = cluster.world
  local is_up, is_paused = world:is_up(number)
  local request = is_up and not is_paused and world:call(number, "next_sql")
  if not request then return false end
  local is_transaction = request.claims ~= nil
  while request do
    local answer = execute(cluster, request)
    is_up, is_paused = world:is_up(number)
    if is_paused then error("the function sql cannot pause the node that it answers", 0) end
    if not is_up then break end
    world:call(number, "answer_sql", values.pack("answer", answer))
    request = is_transaction and not request.ends and await_request(world, number, request.session)
  end
  return true
end

--- Answers all statements that wait. Other nodes may halt the world meanwhile, so this precedes the other checks.
---@param cluster table  a phub.testing.cluster with the option sql
function sql.answer(cluster)
  repeat
    local has_served = false
    for number = 1, #cluster do has_served = serve(cluster, number) or has_served end
  until not has_served
end

return sql
