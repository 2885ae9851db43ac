-- The lines of `phub tail` for gen_servers that are no actors.
--
-- A tap names its target, and not a process. Every node has the tap, so it sees the first callback after a move or a
-- restart. The functions here run in the tapped server, and do not wait.
local activity = require "phub.inspect.processes.activity"
local core = require "phub.core"
local excerpts = require "phub.inspect.excerpts"
local hooks = require "phub.internal.taps"
local mailboxes = require "phub.inspect.processes.mailboxes"
local refusal = require "phub.internal.refusal"
local server_results = require "phub.internal.server_results"
local targets = require "phub.inspect.processes.targets"

local server_taps = {}

local Stopping = getmetatable(core.stopping())

local attached = {} ---@type phub.tail.tap[]  replaced, never changed, because a server may be reading it

---@class phub.tail.callback  one that runs
---@field taps phub.tail.tap[]
---@field line table  the fields that are known at its beginning
---@field began_at number
---@field message? any  shortened, if some tap shows it
---@field message_cut? phub.excerpt.cut
---@field has_args boolean
---@field is_over? true
local Callback = {}
Callback.__index = Callback

---@param filter phub.tail.filter
---@param view phub.processes.view
---@return boolean
local function is_target(filter, pid, view)
  if filter.hub and filter.hub ~= view.hub then return false end
  local target = filter.target --[[@as string]]
  if view.id == target or core.whereis(target) == pid then return true end
  local node, serial = targets.parse_pid(target)
  return node == core.node_self() and core.process_of_serial(serial) == pid
end

---@param message any
---@param name? string  of the callback
---@param sender? string
---@return phub.tail.callback?
local function begin(message, name, sender)
  local pid = core.self()
  local view = core.process_view(pid)
  local self = { taps = {}, has_args = false }
  for _, tap in ipairs(attached) do
    if is_target(tap.filter, pid, view) then
      table.insert(self.taps, tap)
      self.has_args = self.has_args or tap.filter.has_args == true
    end
  end
  if not self.taps[1] then return nil end
  if self.has_args then self.message, self.message_cut = excerpts.value(message) end -- the callback may change it
  self.line = { actor = view.id or view.names[1] or core.text(pid), hub = view.hub,
    method = name or activity.callback(view),
    sender = excerpts.name(sender or view.request and mailboxes.sender(view.request) or "-") }
  self.began_at = core.now()
  return setmetatable(self, Callback)
end

---@param outcome "ok"|"noreply"|"refused"|"stopped"|"failed"|"killed"
---@param reason? any
---@param reply? any
function Callback:finish(outcome, reason, reply)
  local ms, known = core.now() - self.began_at, self.line
  self.is_over = true
  for _, tap in ipairs(self.taps) do
    tap:add(function()
      local line = { is_server = true, actor = known.actor, hub = known.hub, method = known.method,
        sender = known.sender, outcome = outcome, ms = ms }
      excerpts.set_reason(line, reason)
      if tap.filter.has_args then
        line.args = { self.message }
        line.arg_cuts = self.message_cut and { self.message_cut }
        line.result, line.result_cut = excerpts.value(reply)
      end
      return line
    end)
  end
end

-- The callback has raised an error, or its process is being ended.
function Callback:__close(err)
  if not self.is_over then self:finish(err == nil and "killed" or "failed", err) end
end

---@return boolean
local function is_a(metatable, value) return rawequal(debug.getmetatable(value), metatable) end

function Callback:returned(first, second, state)
  local reply = self.line.method == "handle_call" and first
  local stopping = is_a(Stopping, first) and first or is_a(Stopping, second) and second
  if stopping then return self:finish("stopped", stopping[1] or "normal", stopping[2]) end
  if rawequal(reply, core.noreply) then return self:finish "noreply" end
  local keeps_table = core.server_began_table() and type(state) == "table"
  if reply == nil and second ~= nil then reply = server_results.late_refusal(keeps_table, second) end
  if refusal.is(reply) then return self:finish("refused", reply[1].reason or reply[1]) end
  if self.line.method ~= "handle_call" then return self:finish "ok" end
  return self:finish("ok", nil, reply)
end

--- For the callbacks that phub.app.once runs.
---@param run phub.once.run
---@param failure? any
function Callback:ran(run, failure)
  local outcome = run.outcome
  if failure then return self:finish("failed", failure) end
  if run.is_stopping then return self:finish("stopped", run.reason) end
  if not outcome then return self:finish "noreply" end
  if outcome.error then return self:finish("refused", outcome.error.reason or outcome.error) end
  local has_reply = self.has_args and self.line.method == "handle_call"
  if not has_reply then return self:finish "ok" end
  return self:finish("ok", nil, (core.once_unpack(outcome.reply)))
end

---@param message phub.once.input
local function begin_once(message, value)
  return begin(value, message.callback, mailboxes.sender_of_input(message))
end

local function run_tapped(callback, ...)
  local observed <close> = begin((select(2, ...)))
  local first, second, details = callback(...)
  if observed then observed:returned(first, second, (...)) end
  return first, second, details
end

---@param taps phub.tail.tap[]
local function install(taps)
  local wanted = {} ---@type table<any, any>  see set_taps in lua/src/process/observe.c
  wanted[0] = run_tapped
  for i, tap in ipairs(taps) do
    local target = tap.filter.target --[[@as string]]
    wanted[i] = target
    wanted[target] = true
    for _, match in ipairs(targets.find(target)) do wanted[match.pid] = true end
  end
  attached = taps
  hooks.begin = taps[1] and begin_once
  core.set_taps(taps[1] and wanted)
end

---@param tap phub.tail.tap  its filter has a target
---@return fun() detach
function server_taps.attach(tap)
  core.undisturbed(function() install { tap, table.unpack(attached) } end)
  return function()
    core.undisturbed(function()
      local others = {}
      for _, other in ipairs(attached) do others[#others + 1] = other ~= tap and other or nil end
      install(others)
    end)
  end
end

--- What this node knows of the target.
---@param target string
---@return "server"|"process"|false  "process": it runs here, and is no gen_server
function server_taps.classify(target)
  local is_other = false
  for _, match in ipairs(targets.find(target)) do
    local view = core.process_view(match.pid)
    if view and view.kind == "gen_server" then return "server" end
    local is_starting = view and match.hub and not view.id
    is_other = is_other or not is_starting
  end
  return is_other and "process" or targets.hubs_with(target)[1] ~= nil and "server"
end

return server_taps
