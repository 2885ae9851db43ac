-- Notices the finds and counts of a watched reader or a view. Their results change without a commit of that actor.
local core = require "phub.core"
local program = require "phub.internal.program"

local find_observers = {}

---@alias phub.actor.find_observer fun(place: string?)  gets the program's file and line

local by_process = {} ---@type table<phub.pid, phub.actor.find_observer>

local Observation = {}
function Observation:__close() by_process[self.pid] = self.outer end

--- Observes the calling process until the result is closed.
---@param observer phub.actor.find_observer
---@return table
function find_observers.add(observer)
  local pid = core.self()
  local observation = setmetatable({ pid = pid, outer = by_process[pid] }, Observation)
  by_process[pid] = observer
  return observation
end

--- The calling process begins a find or a count.
function find_observers.notify()
  local observer = by_process[core.self()]
  if observer then observer(program.place()) end
end

return find_observers
