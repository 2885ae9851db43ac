-- Hidden actors: those that phub itself runs, such as tasks. Their methods work like a program's, but their types are
-- not in the registry and their specs name another module. So `find`, the gateway and `phub call` cannot reach them.
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local gen_server = require "phub.gen_server"
local hidden_types = require "phub.app.actor.hidden_types"
local hub = require "phub.app.actor.base.hub"
local jobs = require "phub.app.actor.tasks.jobs"
local messages = require "phub.app.actor.base.messages"
local once = require "phub.app.once"
local plans = require "phub.app.actor.base.plans"
local server = require "phub.app.actor.server"
local timer_names = require "phub.app.actor.timers.timer_names"

local hidden = {}

local function owner_of(instance)
  local job = instance.data and instance.data.job
  return job and jobs.owner_id(job)
end

local function new_module(name, methods, overrides, begin_call)
  ---@type table
  local def = { name = name, methods = {}, plans = {}, state = {}, state_version = 1, is_hidden = true,
    metatable = core.transparent { __index = methods }, begin_call = begin_call }
  for method, fn in next, methods do plans.define(def, method, fn) end
  local module = server.module(def)
  local handle_call = module.handle_call
  function module.handle_call(instance, message, run)
    instance.from = run.message.from
    local reply = handle_call(instance, message, run)
    return instance.from and reply or core.noreply
  end
  once.set_host(module, { owner_of = owner_of })
  return once.set_host(module, overrides or {})
end

--- Declares a type, whose actors begin with an empty state. Messages go to the specs of phub.app.actor.base.hidden_specs.
---@param name string  begins with "_", which no program's type does
---@param methods table<string, function>
---@param overrides? table  fields of phub.once.host
---@param begin_call? function  sets `call` of the instance for the observers, in place of the one in actor/server.lua
function hidden.declare(name, methods, overrides, begin_call)
  local module
  hidden_types[name] = function()
    module = module or new_module(name, methods, overrides, begin_call)
    return hub.start_child(module)
  end
end

--- Sets a timer of the calling actor, as actor.after does.
---@param ms integer
---@param method string
---@param ... any
function hidden.after(ms, method, ...) core.server_noted_timer(timer_names.encode(messages.new(method, ...)), ms) end

--- Leaves the running call unanswered. The result can be saved, and a later method passes it to `hidden.reply`.
---@return phub.once.from
function hidden.defer_reply()
  local instance = context.expect "defer_reply"
  local from = assert(instance.from)
  instance.from = nil
  return from
end

--- Answers a deferred call with the method's commit.
---@param from phub.once.from
---@param value any
function hidden.reply(from, value) gen_server.reply(from --[[@as any]], messages.reply(value)) end

return hidden
