-- One task on one simulated node, whose code a spec replaces. `send "x"` in that code is an effect that the spec sees.
local actor = require "phub.actor"
local old_rules = require "spec.app.support.old_rules"
local testing = require "phub.testing"

local deployed_task = {}

local MINUTE = 60000

local PROGRAM = [[
local actor, http, process = require "phub.actor", require "phub.http", require "phub.process"
local sleep, MINUTE = process.sleep, 60000
local function send(text) return http.request { url = "https://mail.test/", body = tostring(text), timeout = 500 } end
os.getenv = dofile %q
package.path = package.path .. ";" .. %q
local Job = actor("job", { reads = { %s } })
function Job:begin() self.task = actor.task "run" return actor.now() end
function Job:cancel() return actor.cancel_task(self.task) end
function Job:note(text) send(text) end
function Job.tasks.run(job) %s end
%s
]]

local OLD_JOURNALS = old_rules.code(4)

local Task = {}
Task.__index = Task

function Task:__close(err)
  os.remove(self.file)
  os.remove(self.env_file)
  os.remove(self.file .. "_helper")
  getmetatable(self.cluster).__close(self.cluster, err)
end

function Task:write(body, members)
  local out <close> = assert(io.open(self.file, "w"))
  out:write(self.version == 3 and OLD_JOURNALS or "")
  out:write(PROGRAM:format(self.env_file, self.file .. "_?", self.reads, body, members or ""))
end

--- Replaces the module "helper", which the next deploy loads.
function Task:write_helper(code)
  local out <close> = assert(io.open(self.file .. "_helper", "w"))
  out:write(code)
end

function Task:write_env()
  local out <close> = assert(io.open(self.env_file, "w"))
  out:write "local env = {} "
  for name, value in pairs(self.env) do out:write(("env.%s = %q "):format(name, value)) end
  out:write "return function(name) return env[name] end"
end

--- Begins a task with this body. Options: `members` is more code, and `version` is 3 for the journal of 0.4.0.
--- `env` has the results of os.getenv, and a spec may change `task.env` before a deploy. `helper` is a module.
--- `reads` names a reader among the members.
--- A request with the text "late" times out, until the spec sets `is_repaired`.
function deployed_task.begin(body, options)
  options = options or {}
  local self = setmetatable({ file = os.tmpname(), version = options.version, sent = {}, keys = {} }, Task)
  self.env, self.env_file = options.env or {}, os.tmpname()
  self.reads = options.reads and ("%q"):format(options.reads) or ""
  self:write_env()
  self:write(body, options.members)
  if options.helper then self:write_helper(options.helper) end
  self.cluster = testing.cluster { nodes = 1, actors = self.file, rehearse = true, http = function(request)
    table.insert(self.sent, ("%s@%d"):format(request.body, (self.cluster:now() - self.began) // MINUTE))
    table.insert(self.keys, request.headers["idempotency-key"])
    return { delay = request.body == "late" and not self.is_repaired and 1000 or nil }
  end }
  self.began = self.cluster:now()
  self.began_wall = self:call "begin"
  return self
end

function Task:call(method)
  return self.cluster[1]:run(function()
    local job = actor "job"(1)
    return _G.assert(job[method](job))
  end)
end

--- Waits until that minute, and returns the effects so far as "TEXT@MINUTE TEXT@MINUTE".
function Task:effects_at(minute)
  self.cluster:sleep(math.max(self.began + minute * MINUTE - self.cluster:now(), 0))
  return table.concat(self.sent, " ")
end

--- Restarts the node at that minute, with other code if `body` is given.
function Task:deploy(minute, body, members)
  self:effects_at(minute)
  if body then self:write(body, members) end
  self:write_env()
  self.cluster[1]:stop()
  self.cluster[1]:start()
  self.cluster:sleep(2000)
end

--- The version and the error of the task's journal, and the number of its records for sleeps.
function Task:journal()
  return self.cluster[1]:run(function()
    local core = require "phub.core"
    local id = require "spec.app.support.hidden_actors".ids()[1]
    local journal = id and core.once_instance(core.get_pid("actors", id)).journal
    return journal and { version = journal.head.version, error = journal.head.error, sleeps = #(journal.sleeps or {}) }
  end)
end

--- The first warning or error in the log.
function Task:complaint()
  local log = self.cluster:log()
  return log:match " error: [^\n]*" or log:match " warn: [^\n]*"
end

return deployed_task
