-- Finds the lines of methods and tasks that raise an error when they run.
--
-- It reads only a function's own text, with phub's functions under their usual names. A helper or a nested function may
-- run inside a step, where these lines are correct. So may a method, which is why the findings are warnings.
local ambiguities = require "phub.app.command.check.ambiguities"
local registry = require "phub.app.actor.base.registry"
local sources = require "phub.internal.sources"
local tokens = require "phub.app.command.check.tokens"

local lines = {}

local MISTAKES = {
  subscribe = { text = "topic.subscribe raises an error in a method",
    advice = "Let a process subscribe, and cast to the actor." },
  get_state = { text = "gen_server.get_state raises an error outside a step", advice = "Call it inside actor.step." },
  dropped = { text = "a method that starts a task and deletes its actor raises an error",
    advice = "Delete the actor in a method that the task calls at its end." },
  repeated = { text = "a POST or PATCH without an Idempotency-Key fails in a spawned process",
    advice = "Set that header, or send the request from a method or a task." },
}
local SPAWNS = { spawn = true, spawn_link = true, spawn_monitor = true, async = true }

---@class phub.check.function_text
---@field list phub.check.token[]  of the file
---@field body phub.check.block

local function text_at(list, number) return list[number] and list[number].text or "" end

-- "MODULE.NAME" if a call of such a function has its name at this token.
local function call_at(list, number)
  if text_at(list, number - 1) ~= "." or not text_at(list, number + 1):find "^[({\"']" then return nil end
  return (text_at(list, number - 2):match "([%w_]+)[\"']?$" or "") .. "." .. list[number].text
end

---@param block phub.check.block
---@return phub.check.block?
local function function_of(block)
  while block and block.opener ~= "function" do block = block.outer end
  return block
end

-- True if the table literal that begins at or after this token is a request that needs a key, and has none.
local function lacks_key(list, number)
  if text_at(list, number) == "(" then number = number + 1 end
  if text_at(list, number) ~= "{" then return false end
  local depth, fields = 0, {}
  repeat
    local text = list[number].text
    if text:lower():find("idempotency-key", 1, true) then return false end
    if text == "{" then depth = depth + 1 elseif text == "}" then depth = depth - 1 end
    if depth == 1 and text_at(list, number + 1) == "=" then fields[text] = text_at(list, number + 2) end
    number = number + 1
  until depth == 0
  if fields.headers and fields.headers ~= "{" then return false end
  if fields.method then return fields.method:upper():find "^.POST.$" or fields.method:upper():find "^.PATCH.$" end
  return fields.body or fields.json
end

---@param code phub.check.function_text
---@param inner phub.check.block  a function inside it
local function is_spawned(code, inner)
  local is_argument = text_at(code.list, inner.first - 1) == "(" and SPAWNS[text_at(code.list, inner.first - 2)]
  return is_argument and function_of(assert(inner.outer)) == code.body
end

-- Both calls run if the block of the first is still open at the second.
---@param code phub.check.function_text
---@param calls table<string, integer[]>
---@return integer?
local function find_dropped_task(code, calls)
  if calls["actor.cancel_task"] then return nil end
  for _, start in ipairs(calls["actor.task"] or {}) do
    for _, deletion in ipairs(calls["actor.delete"] or {}) do
      if code.list[math.min(start, deletion)].block.last > math.max(start, deletion) then return start end
    end
  end
end

---@param code phub.check.function_text
---@param def phub.actor.definition
---@param is_method boolean
---@param report fun(mistake: table, number: integer)
local function scan(code, def, is_method, report)
  local list, own_calls = code.list, {}
  for number = code.body.first, code.body.last do
    local call = call_at(list, number)
    local inner = call and function_of(list[number].block)
    if call and inner == code.body then
      own_calls[call] = own_calls[call] or {}
      table.insert(own_calls[call], number)
    elseif call == "http.request" and is_spawned(code, assert(inner)) and lacks_key(list, number + 1) then
      report(MISTAKES.repeated, number)
    end
  end
  for _, number in ipairs(own_calls["gen_server.get_state"] or {}) do report(MISTAKES.get_state, number) end
  if not is_method then return end
  for _, number in ipairs(own_calls["topic.subscribe"] or {}) do report(MISTAKES.subscribe, number) end
  local start = find_dropped_task(code, own_calls)
  if start then report(MISTAKES.dropped, start) end
  ambiguities.check_method(code, def, report)
end

---@param found phub.check.findings
function lines.check(found)
  ambiguities.check_steps(found)
  local files = {} ---@type table<string, phub.check.token[]>  by the name of the chunk
  local function check(def, fn, is_method)
    local info = type(fn) == "function" and debug.getinfo(fn, "S")
    if not info then return end
    files[info.source] = files[info.source] or tokens.of(sources.text_of(fn))
    local list = files[info.source]
    local function report(mistake, number)
      found:add(nil, { severity = "warning", kind = "raising_line", type = def.name, text = mistake.text,
        advice = mistake.advice, place = ("%s:%d"):format(info.short_src, list[number].line) })
    end
    for _, token in ipairs(list) do
      local is_heading = token.text == "function" and token.line == info.linedefined and token.block.last
      if is_heading then return scan({ list = list, body = token.block }, def, is_method, report) end
    end
  end
  for _, def in ipairs(registry.all()) do
    local tasks = def.members.tasks or def.tasks
    for name, fn in pairs(def.is_hidden and {} or def.methods) do
      if not (def.readers and def.readers[name]) then check(def, fn, true) end
    end
    for _, fn in pairs(type(tasks) == "table" and tasks or {}) do check(def, fn, false) end
  end
end

return lines
