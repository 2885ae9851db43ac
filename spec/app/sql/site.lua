-- A real node and a real PostgreSQL. The node's work runs in the background, so that a relay of the spec runs too.
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local process = require "phub.process"
local scripted = require "spec.app.sql.scripted"
local servers = require "spec.support.servers"
local testing = require "phub.testing"

local MS = 60000 * require "spec.support.slower"

local site = { MS = MS }
local jobs, bouncers = 0, {}

function site.open(options)
  site.postgres = servers.postgres(options)
  site.cluster = testing.cluster { real = true, nodes = 1, actors = "spec/app/sql/app.lua", timeout = MS }
  site.node = site.cluster[1]
end

function site.stop_poolers()
  while bouncers[1] do table.remove(bouncers):stop() end
end

function site.close()
  site.cluster:close()
  site.stop_poolers()
  site.postgres:stop()
  os_process.finish()
end

--- Starts a PgBouncer, and returns its port.
function site.pooler(more, options, postgres)
  table.insert(bouncers, servers.pgbouncer(postgres or site.postgres, "app", more, options))
  return bouncers[#bouncers].port
end

function site.url(port) return ("postgresql://app@127.0.0.1:%d/postgres"):format(port or site.postgres.port) end

--- Replaces the node's pool. `target` is a port or a URL.
function site.connect(target, options)
  options = options or {}
  options.timeout = options.timeout or MS
  site.node:run(scripted.connect, type(target) == "string" and target or site.url(target), options)
  site.node:run(function() collectgarbage() end)
end

function site.eval(text) return site.node:run(scripted.eval, text) end
function site.sql(text) return site.postgres:sql(text) end

function site.await_sql(text)
  eventually(function() return site.sql(text) == "t", text end, MS)
end

--- Begins a method of a new actor. Returns a function that waits for its results, and the actor's name.
function site.begin(text)
  jobs = jobs + 1
  local name, node = "job" .. jobs, site.node
  node:run(function()
    process.spawn(function()
      local results, err = scripted.call(text, name)
      _G[name] = results or { failure = tostring(err) }
    end)
  end)
  return function()
    local results = eventually(function() return node:run(function() return _G[name] end) end, MS)
    assert(not results.failure, results.failure)
    return results[1], results[2]
  end, name
end

function site.call(text) return site.begin(text)() end

--- A transaction with these statements, which returns the results of the last one.
function site.once(list, isolation)
  local lines = {}
  for i, text in ipairs(list) do lines[i] = ("%s tx:query %q"):format(i == #list and "return" or "", text) end
  return ("return db:once(function(tx) %s end, { isolation = %q })"):format(table.concat(lines), isolation)
end

function site.await_why(name, pattern)
  eventually(function() return select(2, pcall(site.node.run, site.node, scripted.why, name)):find(pattern) end, MS)
end

return site
