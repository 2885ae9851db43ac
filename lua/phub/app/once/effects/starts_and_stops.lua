-- The starts and stops of a callback. Each is journalled before it is sent, and its result when that arrives.
--
-- A replay sends a request again only if it has no result. A stop is bound to the starts that it found, so no repetition
-- can end a later child of the same id.
local actions = require "phub.app.once.effects.actions"
local casts = require "phub.app.once.effects.casts"
local core = require "phub.core"
local dry = require "phub.app.once.base.dry"
local entries = require "phub.app.once.replay.entries"
local future = require "phub.future"
local journal = require "phub.app.once.replay.journal"
local lives = require "phub.app.once.base.lives"
local rehearsal = require "phub.app.once.replay.rehearsal"
local values = require "phub.app.once.base.values"

local requests = {}

---@class phub.once.request
---@field kind "start"|"stop"
---@field hub string
---@field ids string[]
---@field options table
---@field submit fun(options: table): any, phub.error?

local TIMEOUT_MS, AWAIT_TIMEOUT_MS = 10000, 60000 -- as in lua/src/arguments/options.c
local IN_DOUBT = "was stopping %s before a restore or an import. The stop fails, since that may be a later child"

--- The ids of a request; nil if the function itself refuses its argument.
---@param kind "start"|"stop"
---@param children any
---@return string[]?
function requests.ids_of(kind, children)
  if type(children) ~= "table" then return nil end
  local ids = {}
  for i, child in ipairs(children) do
    ids[i] = values.id_of(child)
    if type(ids[i]) ~= "string" or (kind == "start") ~= (type(child) == "table") then return nil end
  end
  return ids
end

-- ---- Binding a stop

-- The live start of each id. An earlier start by the same callback has its result first.
local function find_starts(self, run, request)
  local options, lookups = request.options, {}
  local ms = math.min(tonumber(options.timeout) or TIMEOUT_MS, tonumber(options.await_timeout) or AWAIT_TIMEOUT_MS)
  local deadline = core.now() + ms
  local function left() return math.max(deadline - core.now(), 0) end
  for i, id in ipairs(request.ids) do
    local lookup, start = future.new(), run.starts and run.starts[values.address(request.hub, id)]
    lookups[i] = lookup
    self:spawn(function()
      if start then start:await(left()) end
      local tag, err = lives.find_start(request.hub, id, left())
      if tag then lookup:resolve(tag) else lookup:reject(err) end
    end)
  end
  return future.all(lookups)
end

-- A renumbered child is either the one that the stop was bound to, or a later one. So the stop must neither succeed nor
-- end that child.
local function tags_to_send(self, request, bound, found)
  local tags = {}
  for i, id in ipairs(request.ids) do
    local has_other_start = bound[i] ~= lives.NO_START and bound[i] ~= found[i]
    local is_in_doubt = has_other_start and lives.may_be_renumbered(request.hub, id, found[i])
    if is_in_doubt then self:log("warn", IN_DOUBT:format(id)) end
    tags[i] = is_in_doubt and lives.IN_DOUBT or bound[i]
  end
  return tags
end

-- ---- Results

-- A result that is too large for a record is not recorded, and a replay repeats its request.
local function record_result(self, entry, value, err)
  local reply, entry_list = core.once_pack(value, "result"), self.journal and self.journal.entries or {}
  if not reply or not core.once_pack(err, "error") then return end
  entry.result = { reply = reply, error = err, failed = (err ~= nil or value.status == "error") or nil }
  for number = #entry_list, 1, -1 do
    if entry_list[number] == entry then return journal.put_entry(self, number, entry) end
  end
end

local function has_failure(result, options)
  for _, failure in ipairs(result.errors) do
    if failure.reason ~= "already_started" or options.check_existing ~= false then return true end
  end
  return false
end

local function is_awaited(options) return options.awaitable or options.async_wait end

local function log_failure(self, request, entry, result, err)
  local options = request.options
  if is_awaited(options) or options.disable_logging or not (err or has_failure(result, options)) then return end
  self:log("warn", ("has made %s that has failed: %s"):format(entries.describe(entry, self.host), err or result))
end

-- The future that the callback gets, and the function that completes it. In a replay the future stays open until the
-- callback has missed it as often as the first attempt did.
local function new_future(self, run, number)
  local entry, fut, misses, held = run.entries[number], future.new(), 0, nil
  local function release()
    if not held or self.run == run and misses < (entry.timeouts or 0) then return end
    if held.err ~= nil then fut:reject(held.err) else fut:resolve(held.value) end
  end
  rawset(fut, "on_miss", function()
    if self.run == run and core.self() == self.pid and run.phase ~= "stepping" then misses = misses + 1 end
    if misses > (entry.timeouts or 0) then
      entry.timeouts = misses
      if self.journal.entries[number] == entry then journal.update(self, run, number) end
    end
    release()
  end)
  return fut, function(value, err)
    held = { value = value, err = err }
    release()
  end
end

-- ---- Sending

local function has_existing(request)
  for _, id in ipairs(request.ids) do
    if core.once_kind(request.hub, id) then return true end
  end
  return nil
end

-- The hub's future, or nil and an error. A replay looks the starts up as well, which brings the registry up to date.
local function send(self, run, number, request, is_repetition)
  local entry = run.entries[number]
  local tags
  if request.kind == "stop" then
    local starts, err = find_starts(self, run, request)
    if not starts then return nil, err end
    entry.starts = entry.starts or starts
    tags = tags_to_send(self, request, entry.starts, starts)
    journal.update(self, run, number)
  end
  actions.commit_journal(self, run)
  local options = {}
  for name, value in next, request.options do options[name] = value end
  options.awaitable = options.awaitable or true
  options.journal = values.envelope { starts = tags, is_repetition = is_repetition and not entry.had_child }
  return request.submit(options)
end

local function await_result(self, run, request, entry, pending, complete)
  if request.kind == "start" then
    run.starts = run.starts or {}
    for _, id in ipairs(request.ids) do run.starts[values.address(request.hub, id)] = pending end
  end
  self:spawn(function()
    local value, err = pending:await()
    if self.run == run then record_result(self, entry, value, err) end
    log_failure(self, request, entry, value, err)
    complete(value, err)
  end)
end

local function new_entry(request)
  return {
    kind = request.kind,
    hub = request.hub,
    body = values.pack(request.ids, "children"),
    had_child = request.kind == "start" and has_existing(request) or nil,
    is_redistribution = request.options.redistribution and true,
  }
end

--- False for a redistribution that the journal has passed without an entry, as releases up to 0.9.0 may have.
---@param self phub.once.instance
---@param run phub.once.run
---@param request phub.once.request
---@return boolean
function requests.has_entry(self, run, request)
  if not request.options.redistribution then return true end
  local recorded
  if run.rehearses then
    recorded = rehearsal.next_entry(run)
  elseif journal.is_retracing(self, run) then
    recorded = journal.next_required(self, run)
  else
    return true
  end
  return recorded ~= nil and recorded.is_redistribution == true and entries.match(recorded, new_entry(request))
end

--- Makes a start or a stop, and returns what the hub's function returns.
---@param self phub.once.instance
---@param run phub.once.run
---@param request phub.once.request
---@return any
---@return phub.error?
function requests.make(self, run, request)
  local new = new_entry(request)
  local entry, number = journal.next_entry(self, run, new)
  run.has_acted = true
  if entry.outcome and entry.outcome.error then return values.result(entry.outcome) end
  local fut, complete = new_future(self, run, number)
  if entry.result then
    complete(values.result(entry.result))
  elseif run.rehearses then
    complete(nil, core.error("timeout", "the first run has not waited for this result"))
  else
    if dry.examiner then dry.stop(self, "spawn") end
    journal.write(self, run)
    casts.send_early(self, run)
    local pending, err = send(self, run, number, request, entry ~= new)
    if err and entry.outcome then error(err, 0) end -- the first attempt has gone on, so this one cannot take the error
    entry.outcome = err and { error = err, failed = true } or { is_pending = true }
    journal.update(self, run, number)
    if err then return values.result(entry.outcome) end
    await_result(self, run, request, entry, pending, complete)
  end
  return is_awaited(request.options) and fut or request.kind .. "_initiated"
end

return requests
