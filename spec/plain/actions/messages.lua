-- Messages, servers, timers, topics and futures.
local calls = require "spec.plain.node.calls"
local children = require "spec.plain.node.children"
local draw = require "spec.plain.draw"
local phub = require "phub"
local program = require "spec.plain.node.program"
local timeouts = require "spec.plain.node.timeouts"

local chance, one, pick = draw.chance, draw.one, draw.pick
local message = program.message

local SERVERS = { server = true }

return {
  { name = "call", run = function()
    local hub = program.hub()
    calls.timed("phub.call", hub.id, program.any_id(hub), message())
  end },
  { name = "cast", run = function()
    local hub = program.hub()
    calls.make(pick("phub.cast", "phub.send"), nil, hub.id, program.any_id(hub), message())
  end },
  { name = "by_spec", run = function()
    local hub, ms = program.hub(), draw.ms()
    local spec = children.spec(hub, program.id())
    calls.make(pick("phub.call", "phub.cast", "phub.send"), ms, hub.id, spec, message(), { timeout = ms })
  end },
  { name = "server_call", run = function()
    calls.timed("gen_server.call", pick(program.destination(), program.address()), message())
  end },
  { name = "server_cast", run = function()
    calls.make(pick("gen_server.cast", "process.send"), nil, program.destination(), message())
  end },
  { name = "server_start", run = function()
    local name, options = pick("gen_server.start", "gen_server.start_link"), { name = pick(program.name(), nil) }
    program.keep(program.pids, calls.make(name, nil, children.server, chance(0.5), options))
  end },
  { name = "server_stop", places = { process = true, server = true, coroutine = true }, run = function()
    calls.make("gen_server.stop", nil, pick(program.pid(), program.address()), draw.reason())
  end },
  { name = "hang", places = SERVERS, run = function()
    if timeouts.is_limited() then pcall(phub.process.sleep, math.huge) end
  end },
  { name = "server_timer", places = SERVERS, run = function()
    calls.make("gen_server.timer", 0, pick("t", "u"), 1 + draw.ms(), { every = chance(0.2) })
  end },
  { name = "cancel_server_timer", places = SERVERS, run = function()
    calls.make("gen_server.cancel_timer", 0, pick("t", "u"))
  end },
  { name = "send_after", run = function()
    program.keep(program.timers, calls.make("process.send_after", nil, draw.ms(), program.destination(), message()))
  end },
  { name = "cancel_timer", run = function()
    if program.timers[1] then calls.make("process.cancel_timer", 0, one(program.timers)) end
  end },
  { name = "subscribe", run = function()
    local options = { presence = chance(0.5), info = draw.ms(), limit = pick(2, nil) }
    calls.make("topic.subscribe", nil, pick("p", "q"), options)
  end },
  { name = "publish", run = function()
    calls.make("topic.publish", nil, pick("p", "q"), "act")
    calls.make(pick("topic.subscribers", "topic.unsubscribe"), nil, "p")
  end },
  { name = "await", run = function()
    local futures = program.futures
    if futures[1] then calls.timed(pick("future.all", "future.any"), { one(futures), one(futures) }) end
  end },
  { name = "on_done", run = function()
    local future = chance(0.8) and one(program.futures) or phub.future.new()
    program.keep(program.futures, future):on_done(program.script)
  end },
}
