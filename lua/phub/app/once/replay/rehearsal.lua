-- A rehearsal runs a method a second time before its commit, as a replay would, and reports how the two runs differ.
--
-- The second run starts from the saved state, and gets the entries of the first with their outcomes, failures included.
-- So nothing leaves it, and no step's function runs. Its sleeps and timers are muted in intercept.lua, its casts and sends
-- are dropped with the run, and the commit uses only the first run's results.
local core = require "phub.app.core"
local entries = require "phub.app.once.replay.entries"
local errors = require "phub.internal.error"
local module_values = require "phub.app.once.replay.module_values"
local program = require "phub.internal.program"
local runs = require "phub.app.once.base.run"
local values = require "phub.app.once.base.values"

local rehearsal = { is_on = false }

---@type fun(text: string, kind?: string)?  nil while rehearsals are off
local report

local DIFFERS = "%s: a replay of %s %s would differ from its first run: %s. Likely cause: %s"
local CAUSES = {
  address = "an address, as from tostring of a table, which differs in each run",
  variable = "a step sets the variable %s, which a replay cannot repeat for a variable of the module, or for a " ..
    "value that cannot be saved. Return plain data from the step",
  other = "a variable of the module, such as a cache or a counter, or something else that is read outside a step. " ..
    "Keep the value in self, or use it only inside actor.step",
}

--- Turns rehearsals on for this node. They are for development and tests, so their reports show arguments.
---@param on_difference? fun(text: string, kind?: string)  by default, logs a warning
function rehearsal.enable(on_difference)
  report = on_difference or function(text) core.log("warn", text) end
  rehearsal.is_on = true
end

---@return boolean
function rehearsal.is_enabled() return rehearsal.is_on end

--- Reports another mistake of the program in the same way as a difference. Rehearsals must be on.
---@param text string
---@param kind string
function rehearsal.report(text, kind) assert(report)(text, kind) end

--- Notes a change of a timer as the program has stated it, since the delay until a fixed time differs in each run.
---@param name string  "METHOD(ARGUMENTS)"
---@param change string  is equal for equal changes
function rehearsal.note_timer(name, change)
  local run = core.once_instance(core.self()).run
  run.timer_changes = run.timer_changes or {}
  run.timer_changes[name] = change
end

-- ---- Causes

--- Notes a variable that the function of a step sets, and that a replay leaves as it was.
---@param self phub.once.instance
---@param run phub.once.run
---@param fn function
---@return fun()  for after the step
function rehearsal.watch_variables(self, run, fn)
  local before = {}
  for i = 1, debug.getinfo(fn, "u").nups do before[i] = select(2, debug.getupvalue(fn, i)) end
  return function()
    for i = 1, debug.getinfo(fn, "u").nups do
      local name, value = debug.getupvalue(fn, i)
      if not rawequal(value, before[i]) and value == value then
        local is_of_module = module_values.current(self).variables[debug.upvalueid(fn, i)]
        if is_of_module or not core.once_pack(value, "variable") then run.set_in_step = name end
      end
    end
  end
end

local function has_address(packed) return type(packed) == "string" and packed:find "%a: 0x%x%x%x%x" ~= nil end

local function likely_cause(first, evidence)
  if has_address(evidence) then return CAUSES.address end
  if first.set_in_step then return CAUSES.variable:format(first.set_in_step) end
  return CAUSES.other
end

-- ---- Differences

---@class phub.once.difference
---@field text string
---@field place? string  the program's line; by default that of the method
---@field evidence? any  the first run's value that differs

local function path_step(key)
  if type(key) == "string" and key:find "^[%a_][%w_]*$" then return "." .. key end
  return ("[%s]"):format(type(key) == "string" and ("%q"):format(key) or tostring(key))
end

local function is_same(a, b) return core.equals_packed(a, (core.once_pack(b, "value"))) end

-- The path to a value that differs between two unequal ones, and that value in the first and in the second.
local function locate(a, b, path)
  if type(a) ~= "table" or type(b) ~= "table" then return path, a, b end
  for _, side in ipairs { a, b } do
    for key in next, side do
      if not is_same(a[key], b[key]) then return locate(a[key], b[key], path .. path_step(key)) end
    end
  end
  return path, a, b
end

-- The values may be secrets, so the text has only their path.
local function compare(name, packed, value)
  if core.equals_packed(value, packed) then return nil end
  local repacked, err = core.once_pack(value, name)
  if err then return { text = err.message } end
  local path, was, now = locate(core.once_unpack(packed), core.once_unpack(repacked), name)
  local how = now == nil and "is missing" or was == nil and "is added" or "has another value"
  return { text = ("%s %s"):format(path, how), evidence = was == nil and path or was }
end

local function compare_timers(first, second)
  local a, b = first.timer_changes or {}, second.timer_changes or {}
  for _, side in ipairs { a, b } do
    for name in next, side do
      if a[name] ~= b[name] then
        return { text = ("a timer of %s differs"):format(name:match "^[^(]*"), evidence = name }
      end
    end
  end
end

local function compare_results(self, first, packed, reply)
  local without_version = core.once_pack(core.once_unpack(packed), "state")
  local difference = compare("self", without_version, self.module.prepare_handover_state(self.state))
  local row = not difference and self.host.rehearsed_difference(self.state)
  if row then return { text = row .. " differs" } end
  if difference or first.message.callback ~= "handle_call" then return difference end
  difference = compare("result", first.outcome.reply, reply)
  return difference and { text = "the result differs", evidence = difference.evidence }
end

--- The first run's entry that a rehearsal has to make next. It gets the first run's markers without making them.
---@param run phub.once.run
---@return phub.once.entry?
function rehearsal.next_entry(run)
  while true do
    local entry = run.rehearses.entries[#run.entries + 1]
    if not (entry and entry.marker) then return entry end
    run:add("entries", entry)
  end
end

--- The difference of a rehearsal that has made this entry, or none, in place of the first run's next one.
---@param self phub.once.instance
---@param run phub.once.run
---@param new phub.once.entry?
---@return phub.once.difference
function rehearsal.entry_difference(self, run, new)
  local number = #run.entries + 1
  local old = run.rehearses.entries[number]
  local text = ("entry %d %s"):format(number, entries.contrast(old, new, self.host, values.show))
  return { text = text, evidence = old and (old.body or "") .. (old.child or "") .. (old.name or "") }
end

--- Ends a rehearsal that has differed, by an error that stays even if the method catches it.
---@param run phub.once.run
---@param difference phub.once.difference
function rehearsal.stop(run, difference)
  difference.place = program.place()
  if not run.difference then
    run.difference = difference
    run:enter("diverged", "the rehearsal differs from the first run")
  end
  error(run.divergence, 0)
end

local function run_again(self, first, packed, call)
  local run = runs.new(first.message, first.caller, first.by_id, first.rules)
  run.origin = first.origin
  run.rehearses = first
  self.run = run
  core.once_begin_order(run.rules.stable_values, run.rules.json_labels)
  core.once_intercept(true)
  local ok, reply = pcall(call, self, run, core.once_unpack(first.message.body))
  core.once_intercept(false)
  self.run = first
  local lacks_memory = reply == "not enough memory" or errors.is(reply) and reply.code == "no_memory"
  if not ok and lacks_memory then error(reply, 0) end
  if run.difference then return run.difference end
  if not ok then return { text = "it raises the error " .. core.text(reply) } end
  if rehearsal.next_entry(run) then return rehearsal.entry_difference(self, run, nil) end
  return compare_results(self, first, packed, reply ~= core.noreply and reply or nil) or compare_timers(first, run)
end

--- Rehearses a run that has returned, unless it has no journal, or has spawned or signalled a process. Leaves the state
--- undefined: the caller has to set it.
---@param self phub.once.instance
---@param first phub.once.run
---@param before string  the packed state from before the run
---@param after string  the packed state that the run commits
---@param call fun(self: phub.once.instance, run: phub.once.run, value: any): any  calls the module
function rehearsal.perform(self, first, before, after, call)
  if not (report and self.journal) or first.has_spawned then return end
  self.host.set_saved_state(self.state, before)
  local difference = run_again(self, first, after, call)
  if not difference then return end
  local body = first.message.body --[[@as string]]
  report(DIFFERS:format(difference.place or self.host.place_of(self.state, core.once_unpack(body)), self.id,
    (entries.text(body, self.host.describe_message, values.show)), difference.text,
    likely_cause(first, difference.evidence)))
end

return rehearsal
