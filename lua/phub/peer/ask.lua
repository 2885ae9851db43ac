-- Questions that a node answers whatever hubs it has, and whoever asks: another node, or a hidden one that only asks.
local core = require "phub.core"
local future = require "phub.future"
local monitors = require "phub.peer.monitors"
local server_state = require "phub.internal.server_state"

local ask = {}

local FIRST_REPEAT_MS = 1000
local LATE = " has not answered in time; if a call of Lua blocks it, its log says which"
-- An asker is parked, because a hook's handler, a start function or a coroutine cannot receive messages.
local waiting = {} -- by number: { the asker's ref, number =, node =, parts =, received =, last_part =, is_down = }
local last = 0
local watches = false

-- ---- answering ---------------------------------------------------------------------------------

---@alias phub.peer.say fun(part: any[], about: any)  sends a part of the answer before it is complete
---@alias phub.peer.handler fun(say: phub.peer.say, ...): any, phub.error?

local handlers = {} ---@type table<string, phub.peer.handler>
local load_defaults = function() return {} end

--- Makes this node answer the question `name`. The handler gets the question's arguments, and may wait.
---@param name string
---@param handler phub.peer.handler
function ask.handle(name, handler) handlers[name] = handler end

--- Sets the handlers of all other questions, which are loaded when the first of them is asked.
---@param load fun(): table<string, phub.peer.handler>
function ask.set_defaults(load) load_defaults = load end

-- A handler is missing if the program has not loaded its module.
---@return phub.error
local function unknown_question(node, name)
  return core.error("not_supported", ("%s has nothing that answers %s"):format(node, core.text(name)))
end

--- Answers { name, arguments... } in the calling process.
---@param question table
---@param say? phub.peer.say
---@return any
---@return phub.error?
function ask.answer(question, say)
  local name = type(question) == "table" and question[1]
  local handler = handlers[name] or load_defaults()[name]
  if not handler then return nil, unknown_question(core.node_self(), name) end
  return handler(say, table.unpack(question, 2))
end

--- True while a command is connected to this node, also if its output blocks it. No event reports its end, and `say`
--- does not fail, but the cluster forgets a hidden node with its link.
---@param name string  of the command's node
---@return boolean
function ask.has_command(name) return core.node_remembers(name) end

-- Sends a list and what it is about before the answer itself, in halves if it is too large for the node's max_message.
local function say_part(peer, number, list, about)
  local sent, err = core.answer(peer, number, true, { value = list, about = about })
  if sent then return end
  local half = #list // 2
  if half == 0 then error(tostring(err), 0) end
  say_part(peer, number, table.move(list, 1, half, 1, {}), about)
  say_part(peer, number, table.move(list, half + 1, #list, 1, {}), about)
end

-- A process of its own for each question.
local function answer(peer, number, question)
  local function say(list, about) say_part(peer, number, list, about) end
  local ok, value, err = xpcall(ask.answer, debug.traceback, question, say)
  if not ok then
    core.log("error", "a question was not answered: " .. tostring(value))
    value, err = nil, core.error("exit", "the question has failed there: its log says why")
  end
  local sent, problem = core.answer(peer, number, false, { value = value, err = err })
  if not sent then core.answer(peer, number, false, { err = problem }) end
end

-- A question or an answer may be slightly larger than max_message, so neither is copied in a local message.
core.on_ask(function(peer, number, more, value)
  local entry = waiting[number]
  if peer then
    core.spawn(function() answer(peer, number, value) end)
  elseif entry and not entry.is_down then
    entry.received = entry.received + 1
    entry.parts[entry.received] = value
    if not more then entry.last_part = entry.last_part or entry.received end
    core.wake(entry[1])
  end
end)

-- ---- asking ------------------------------------------------------------------------------------

local Entry = { __close = function(self) waiting[self.number] = nil end }

local function on_node(event, name)
  if event ~= "nodedown" then return end
  for _, entry in pairs(waiting) do
    if entry.node == name then
      entry.is_down = true
      core.wake(entry[1])
    end
  end
end

local function wait_for(entry, timeout, each)
  for i = 1, math.huge do
    if i > entry.received and not entry.is_down then
      entry[1] = nil
      core.park(entry, timeout)
    end
    if i > entry.received then
      if entry.is_down then return nil, core.error("noconnection", "the connection to " .. entry.node .. " is lost") end
      return nil, core.error("node_receive_timeout", entry.node .. LATE)
    end
    local said = entry.parts[i]
    entry.parts[i] = nil
    if type(said) ~= "table" then return nil, core.error("malformed", "this is no answer") end
    if i == entry.last_part then return said.value, said.err end
    if each then each(said.value, said.about) end
  end
end

---@param name string
---@return table
local function new_entry(name)
  if not watches then monitors.add(on_node) end
  watches = true
  last = last + 1
  -- The nils make room for the asker's ref and the answer, so that no table is rehashed.
  local entry = setmetatable({ nil, number = last, node = name, parts = { nil }, received = 0, last_part = nil }, Entry)
  waiting[last] = entry
  return entry
end

local function send_and_wait(entry, question, timeout, each)
  local name = entry.node
  local ok, err = core.ask(name, entry.number, question)
  if not ok then return nil, err.code == "noconnection" and core.error(err.code, name .. " is not in view") or err end
  return wait_for(entry, timeout, each)
end

--- Puts a question to a node in view, and waits for the answer.
---@param name string
---@param question table  see phub.inspect.answers
---@param timeout number  ms that the answer, or the next part of it, may take
---@param each? fun(part: any[], about: any)  gets what comes before the answer itself
---@return any
---@return phub.error?  `node_receive_timeout`, `noconnection`, or what the node answers
function ask.node(name, question, timeout, each)
  local entry <close> = new_entry(name)
  return send_and_wait(entry, question, timeout, each)
end

--- The same without a time limit, for a question that can be repeated. A question is lost without notice when its link
--- is reset, so it is sent again at growing intervals. The first answer to any attempt counts.
---@param name string
---@param question table
---@return any
---@return phub.error?
function ask.until_answered(name, question)
  local entry <close> = new_entry(name)
  local timeout = FIRST_REPEAT_MS
  while true do
    local value, err = send_and_wait(entry, question, timeout)
    if not err or entry.received > 0 or err.code ~= "node_receive_timeout" then return value, err end
    timeout = 2 * timeout
  end
end

function server_state.ask_node(name, dest, timeout) return ask.node(name, { "find_server", dest }, timeout) end

--- Puts a question to several nodes at once, of which this one may be one.
---@param names string[]
---@param question table
---@param timeout number  ms, see `ask.node`
---@param each? fun(part: any[], about: any)  likewise
---@return table<string, any>  answers by node
---@return table<string, phub.error>  errors by node, of those that have not answered or could not
function ask.some(names, question, timeout, each)
  local answers, failed, own, outcomes = {}, {}, core.node_self(), {}
  for i, name in ipairs(names) do
    outcomes[i] = future.new()
    local pid, problem = core.spawn(function()
      local ok, value, err = pcall(function()
        if name ~= own then return ask.node(name, question, timeout, each) end
        local here, failure = ask.answer(question, each)
        return core.copy(here), failure -- the asker may change it, like that of another node
      end)
      if not ok then value, err = nil, core.error("exit", tostring(value)) end
      outcomes[i]:resolve { value = value, err = err }
    end)
    if not pid then outcomes[i]:resolve { err = problem } end
  end
  for i, name in ipairs(names) do
    local outcome = outcomes[i]:await()
    answers[name] = outcome.value
    failed[name] = outcome.err
  end
  return answers, failed
end

--- The same to this node and to all others in view.
---@param question table
---@param timeout number
---@param each? fun(part: any[], about: any)
---@return table<string, any>, table<string, phub.error>
function ask.all(question, timeout, each)
  return ask.some({ core.node_self(), table.unpack(core.node_list()) }, question, timeout, each)
end

return ask
