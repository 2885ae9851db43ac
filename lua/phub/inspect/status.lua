-- What a node answers over HTTP (the option `status` of phub.node.start): readiness and metrics.
-- /health is answered in C, because it is the question whether Lua still runs.
local core = require "phub.core"

local status = {}

local prometheus -- loaded by `start`, because most nodes serve no metrics

local TEXT, PROMETHEUS = "text/plain; charset=utf-8", "text/plain; version=0.0.4; charset=utf-8"

-- Each answers a status, a type and a body.
local PATHS = {
  ["/ready"] = function()
    local why = require "phub.inspect.trial".obstacle()
    return why and 503 or 200, TEXT, (why or "ok") .. "\n"
  end,
  ["/metrics"] = function() return 200, PROMETHEUS, prometheus.text() end,
}

local function answer(path)
  local fn = PATHS[path]
  if not fn then return 404, TEXT, "the paths are /health, /ready and /metrics; phub console shows the cluster\n" end
  return fn()
end

-- From the loop: so the answer is made in a process of its own.
local function asked(number, path)
  core.spawn(function()
    local ok, code, kind, body = xpcall(answer, debug.traceback, path)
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
  return core.status_start(where.listen, where.token, patience, asked)
end

status.stop = core.status_stop

return status
