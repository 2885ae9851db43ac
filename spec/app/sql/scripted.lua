-- Runs Lua text as a method. The text sees `self`, `db`, `sql`, `json`, `actor`, `process` and `http`.
local actor = require "phub.actor"

local scripted = {}

local PRELUDE = 'local self, db = ... local phub = require "phub" ' ..
  "local sql, json, actor, process, http = phub.sql, phub.json, phub.actor, phub.process, phub.http "

local db

--- On a node: replaces the pool.
function scripted.connect(url, options) db = require "phub.sql".pool(url, options) end

--- On a node: runs the text in the calling process.
function scripted.eval(text, self) return assert(load(PRELUDE .. text, "=script"))(self, db) end

local function run(self, text) return { scripted.eval(_G.DEPLOYED or text, self) } end

--- On a node.
function scripted.declare()
  local Script = actor("script", { state = { n = 0 }, rows = { notes = {} }, reads = { "peek" },
    view = function() return db:read "select 1" end })
  function Script:run(text) return run(self, text) end
  function Script:peek(text) return run(self, text) end
  function Script.begin(_, text) actor.task("work", text) end
  function Script.tasks.work(_, text) run(nil, text) end
end

--- On a node: the list of the text's results, or the error of the call.
function scripted.call(text, name, options)
  return actor "script"(name or 1, options or { timeout = 50000 * require "spec.support.slower" }):run(text)
end

--- On a node: the status that `phub why` shows, as text.
function scripted.why(name)
  local status = require "phub.app.once".status(require "phub".get_pid("actors", "script:" .. (name or 1)))
  return require "phub.json".encode(status)
end

return scripted
