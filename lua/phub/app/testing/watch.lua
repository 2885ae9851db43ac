-- `node:watch`: a stream of /_watch with events, whose messages wait on the node until the test takes them.
local core = require "phub.core"
local errors = require "phub.testing.errors"
local gateway = require "phub.app.testing.gateway"
local json = require "phub.json"
local schema = require "phub.internal.schema"

local watch = {}

---@class phub.testing.watch_options
---@field actor string  TYPE/NAME, or a reader's target such as /TYPE/NAME/READER?ARG=1
---@field user? string|table  a `sub` or claims
---@field backend? boolean

---@class phub.testing.watch_message  a view, with `actor` alone if it is null, an event, a gap or a failed view
---@field actor string
---@field view? any
---@field event? string
---@field data? any
---@field missed? true
---@field error? { code: string, message: string, reason: any, details: any }

local NEXT_MS = 5000
local TOKEN_SECONDS = 10 * 366 * 86400 -- simulated time passes quickly
local is_text = schema.string(1000)
local RULES = { actor = schema.string(16384), user = schema.either(is_text, schema.table), backend = schema.boolean }

-- ---- On a node

--- Stands for the client's connection.
---@class phub.testing.connection : phub.gateway.sink
---@field texts string[]
---@field closed phub.future.object
---@field is_closed? true
---@field written? phub.future.object  while the test waits for a message
local Connection = {}
Connection.__index = Connection

local connections = {} ---@type table<integer, phub.testing.connection>

---@private
function Connection:wake()
  if self.written then self.written:resolve(true) end
  self.written = nil
end

---@param text string
---@return boolean
function Connection:write(text)
  local object = text:match "data: (.*)\n\n$"
  if object then
    self.texts[#self.texts + 1] = object
    self:wake()
  end
  return not self.is_closed
end

function Connection:close()
  if not self.is_closed then self.closed:resolve(true) end
  self.is_closed = true
  self:wake()
end
Connection.__close = Connection.close

---@param ms number
---@return boolean
function Connection:stays_open(ms) return not self.closed:await(ms) end

---@param number integer
---@param options phub.testing.watch_options
---@return phub.testing.gateway_response? refusal
function watch.open(number, options)
  local user = type(options.user) == "string" and { sub = options.user } or options.user --[[@as table?]]
  if user then user.exp = user.exp or core.wall() // 1000 + TOKEN_SECONDS end
  local reply, lease = gateway.route {
    path = "/_watch?events=1&actor=" .. gateway.escape(options.actor), user = user, backend = options.backend,
  }
  if lease then lease:close() end
  if not reply.stream then return gateway.response_of(reply) end
  connections[number] = setmetatable({ texts = {}, closed = core.future_new() }, Connection)
  assert(core.spawn(function()
    local connection <close> = connections[number]
    reply.stream(connection --[[@as any]])
  end))
end

---@param number integer
---@param ms number  to wait for a first message
---@return string[] texts
---@return boolean is_open
function watch.collect(number, ms)
  local connection = connections[number]
  if not connection then return {}, false end
  if ms > 0 and not connection.texts[1] and not connection.is_closed then
    connection.written = core.future_new()
    connection.written:await(ms)
  end
  local texts = connection.texts
  connection.texts = {}
  return texts, not connection.is_closed
end

---@param number integer
function watch.close(number)
  if connections[number] then connections[number]:close() end
  connections[number] = nil
end

-- ---- In the test

---@class phub.testing.watch  is ended by <close>
---@field is_open boolean  as of the last `next` or `take`
---@field private node table  a phub.testing.node
---@field private number integer
---@field private messages phub.testing.watch_message[]
local Watch = {}
Watch.__index = Watch

local count = 0

---@param options table
---@return string? problem
function watch.check(options)
  local field, problem = schema.check(options, RULES)
  if field ~= nil then return ("%s: %s"):format(field, problem) end
  if not options.actor then return "actor: TYPE/NAME expected" end
  if (not options.user) == (not options.backend) then return "one of user and backend expected" end
end

---@param node phub.testing.node
---@param options phub.testing.watch_options
---@return phub.testing.watch?
---@return phub.testing.gateway_response? refusal
function watch.new(node, options)
  count = count + 1
  local number = count
  local refusal = node:run(function(...) return require "phub.app.testing.watch".open(...) end, number, options)
  if refusal then return nil, refusal end
  local self = setmetatable({ node = node, number = number, messages = {}, is_open = true }, Watch)
  return self
end

---@private
---@param ms number
function Watch:collect(ms)
  local node = self.node
  self.is_open = self.is_open and node.cluster.world:is_up(node.number)
  if not self.is_open then return end
  local texts
  texts, self.is_open = node:run(function(...)
    return require "phub.app.testing.watch".collect(...)
  end, self.number, ms)
  for _, text in ipairs(texts) do self.messages[#self.messages + 1] = json.decode(text) end
end

--- The next message. nil if none comes within `ms`, or if the stream has ended.
---@param ms? number  default 5000
---@return phub.testing.watch_message?
function Watch:next(ms)
  if ms ~= nil and type(ms) ~= "number" then schema.argerror(1, "next", "number", ms) end
  if not self.messages[1] then self:collect(ms or NEXT_MS) end
  return table.remove(self.messages, 1)
end

--- All messages that have arrived, without a wait.
---@return phub.testing.watch_message[]
function Watch:take()
  self:collect(0)
  local messages = self.messages
  self.messages = {}
  return messages
end

--- Hangs up.
function Watch:close()
  local node = self.node
  if self.is_open and node.cluster.world:is_up(node.number) then
    node:run(function(number) require "phub.app.testing.watch".close(number) end, self.number)
  end
  self.is_open = false
end

-- After an error the node may be paused or busy, and a second error would hide the first.
---@param err any
function Watch:__close(err)
  if err == nil then self:close() end
end

errors.require_colon(Watch, "watch")

return watch
