-- What a test calls on a node, simulated or real. None of these waits.
local core = require "phub.core"
local phub = require "phub"
local errors = require "phub.testing.errors"
local extension = require "phub.testing.extension"
local values = require "phub.testing.values"

-- The globals of functions from a spec. Busted gives these luassert in the place of `assert`.
local function spec_globals()
  return setmetatable({}, { __newindex = _G, __index = function(_, name)
    return name == "assert" and require "luassert" or _G[name]
  end })
end

-- Was the error raised by a failed assertion of luassert's?
local function is_assertion()
  for level = 3, 6 do
    local info = debug.getinfo(level, "S")
    if info and info.source:find "luassert[/\\]assert.lua$" then return true end
  end
  return false
end

-- Calls fn. Returns its results, and the name of a variable of the test that it has set in place of returning something.
---@param fn function
---@param ... any
---@return table results
---@return string? variable
local function call_and_watch(fn, ...)
  local unset = {}
  for i = 1, type(fn) == "function" and debug.getinfo(fn, "u").nups or 0 do
    if select(2, debug.getupvalue(fn, i)) == nil then table.insert(unset, i) end
  end
  local results = table.pack(fn(...))
  if results.n > 0 then return results end
  for _, i in ipairs(unset) do
    local name, value = debug.getupvalue(fn, i)
    if value ~= nil then return results, name end
  end
  return results
end

---@param log fun(line: string)  for the log of the test
---@param halt fun()  the test has something to look at
return function(log, halt)
  local agent = {}
  local last_run = {} -- an earlier one may still end, after the test has given up on it

  local function failed(err)
    local fails = is_assertion()
    log(debug.traceback(core.text(err), 2))
    return { fails = fails, error = core.copy(err) or tostring(err), line = errors.outermost_line() }
  end

  --- Returns what has gone wrong, or nil.
  function agent.start(options, joins_all)
    local ok, err = phub.node.start(options)
    if not ok then return tostring(err) end
    if joins_all then core.node_knows_all() end
  end

  --- Runs a function as a process; `take` has its results once that has ended.
  function agent.run(packed, asserts, drops_results)
    local run = {}
    last_run = run
    phub.process.spawn(function()
      run.results = table.pack(xpcall(function()
        local results, variable = call_and_watch(values.unpack(packed, asserts and spec_globals() or _G))
        if drops_results then return values.pack "result" end
        return values.pack("result", table.unpack(results, 1, results.n)), variable
      end, failed))
      halt()
    end)
  end

  --- nil: it has not ended. true, the results and the variable of call_and_watch; or false and the error.
  function agent.take()
    local results = last_run.results
    if not results then return nil end
    return results[1], results[2], results[3]
  end

  --- As a signal would: the node leaves, and ends.
  function agent.stop() core.leave_program(0) end

  agent.rest = core.hubs_at_rest

  extension.extend_agent(agent, log, halt)
  return agent
end
