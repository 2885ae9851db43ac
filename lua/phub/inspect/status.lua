-- What a node answers over HTTP (the option `status` of phub.node.start): readiness, metrics and the status page.
-- /health is answered in C, because it is the question whether Lua still runs.
local core = require "phub.core"
local json = require "phub.inspect.json"
local readiness = require "phub.hub.readiness"

local status = {}

local prometheus -- loaded by `start`, because most nodes serve no metrics

local HTML, JSON = "text/html; charset=utf-8", "application/json"
local TEXT, PROMETHEUS = "text/plain; charset=utf-8", "text/plain; version=0.0.4; charset=utf-8"

-- Pages ask again and again. What has cost CPU time is answered from memory for 100 times as long, so that they take less
-- than 1 % of a core, however many children there are.
local function thrifty(name)
  local known, asked_for, good_until
  return function(query)
    local key = ("%q%q%q%q%q"):format(query.hub, query.id, query.node, query.find, query.waiting)
    if key ~= asked_for or core.now() >= good_until then
      local before = core.info(core.self()).busy
      local answer = json.encode(require "phub.inspect.status_data"[name](query))
      local cost = core.info(core.self()).busy - before
      known, asked_for, good_until = answer, key, core.now() + 100 * cost
    end
    return 200, JSON, known
  end
end

-- Each answers a status, a type and a body.
local PATHS = {
  ["/ready"] = function()
    local why = readiness.obstacle()
    return why and 503 or 200, TEXT, (why or "ok") .. "\n"
  end,
  ["/metrics"] = function() return 200, PROMETHEUS, prometheus.text() end,
  ["/"] = function() return 200, HTML, require "phub.inspect.status_page" end,
  ["/state"] = thrifty "state",
  ["/children"] = thrifty "children",
  ["/child"] = thrifty "child",
}

local function answer(path, query)
  local fn = PATHS[path]
  if not fn then return 404, TEXT, "there is no such page\n" end
  return fn(query)
end

-- From the loop: so the answer is made in a process of its own.
local function asked(number, path, query)
  core.spawn(function()
    local ok, code, kind, body = xpcall(answer, debug.traceback, path, query)
    if not ok then
      core.log("error", ("status: %s: %s"):format(path, code))
      code, kind, body = 500, TEXT, "an error: see the log\n"
    end
    core.status_reply(number, code, kind, body)
  end)
end

--- Serves until `stop`.
---@param where { listen: string, token?: string }
---@param patience number  ms that Lua may stand still while the node is healthy
---@return true?, phub.error?
function status.start(where, patience)
  prometheus = require "phub.inspect.prometheus"
  core.history_start()
  return core.status_start(where.listen, where.token, patience, asked)
end

status.stop = core.status_stop

return status
