-- Simulated clusters of live_app.lua.
local actor = require "phub.actor"
local testing = require "phub.testing"

local live = { APP = "spec/app/support/live_app.lua" }

--- Calls a method of the actor "a" of this type.
function live.call(node, kind, method, ...)
  return node:run(function(...)
    local ref = actor(kind) "a"
    local result, err = ref[method](ref, ...)
    if err then error(err) end
    return result
  end, ...)
end

--- Ann and Bob are members of project/a.
function live.cluster(options)
  options = options or { nodes = 1 }
  options.actors = options.actors or live.APP
  local cluster = testing.cluster(options)
  live.call(cluster[1], "project", "set", { ann = true, bob = true }, "first")
  return cluster
end

function live.watch(node, target, user) return assert(node:watch { actor = target, user = user or "ann" }) end

function live.probe(node)
  return node:run(function() return { runs = package.loaded.probe.runs, checks = package.loaded.probe.checks } end)
end

function live.steer(node, field, value) node:run(function() package.loaded.probe[field] = value end) end

--- The node of project/a, and another one. Nothing if it sleeps.
function live.nodes(cluster)
  local name = cluster[1]:run(function()
    local pid = require "phub.core".get_pid(require "phub.app.actor.base.registry".HUB, "project:a")
    return pid and pid.node
  end)
  for i, node in ipairs(cluster) do
    if node.name == name then return node, cluster[i % #cluster + 1] end
  end
end

--- The messages that arrive within `ms`, in short.
function live.heard(cluster, watch, ms)
  cluster:sleep(ms or 500)
  local words = {}
  for i, message in ipairs(watch:take()) do
    words[i] = message.error and message.error.code or message.missed and "missed"
      or message.event and "!" .. message.data or type(message.view) == "table" and "view" or tostring(message.view)
  end
  return table.concat(words, ",")
end

return live
