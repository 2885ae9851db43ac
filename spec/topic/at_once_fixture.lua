-- What at_once_spec.lua shares with its counterpart in spec/app.
local seed = require "spec.support.seed"
local testing = require "phub.testing"
local phub = require "phub"

local process, topic, gen_server = phub.process, phub.topic, phub.gen_server

local function publish(messages, bytes)
  for _ = 1, messages do topic.publish("room", ("x"):rep(bytes)) end
end

local function subscribe_all()
  _G.seen = {}
  local function subscribe(name, options)
    topic.subscribe("room", options)
    _G.seen[name] = { got = 0, missed = 0 }
    return _G.seen[name]
  end
  local function count(seen, message)
    if message[1] == "topic" then seen.got = seen.got + 1 else seen.missed = seen.missed + message[3] end
  end
  local function read(name, options, pause)
    local seen = subscribe(name, options)
    process.receive(1)
    if pause then pause() end
    while true do count(seen, process.receive()) end
  end
  local function serve(name)
    return gen_server.start {
      init = function() return subscribe(name) end,
      handle_info = count,
      handle_cast = function() process.sleep(5000) end,
    }
  end
  process.spawn(read, "reader")
  process.spawn(read, "limited", { limit = 10 })
  process.spawn(function() read("sleeper", nil, function() process.sleep(5000) end) end)
  local function refuse_all() process.receive(function() return false end, 5000) end
  process.spawn(function() read("selective", nil, refuse_all) end)
  serve "server"
  gen_server.cast(serve "busy_server", "sleep")
  process.sleep(10)
end

local function burst(source, messages, bytes)
  local cluster <close> = testing.cluster { nodes = 1 }
  cluster[1]:run(subscribe_all)
  cluster[1]:run(source, messages, bytes)
  cluster:sleep(6000)
  local all = cluster[1]:run(function() return _G.seen end)
  for name, seen in pairs(all) do assert.equal(messages, seen.got + seen.missed, name) end
  return all
end

local function it_reaches(name, source)
  it(("reaches those who wait for it, and others up to their limit: %s, seed %d"):format(name, seed), function()
    math.randomseed(seed)
    for _, most_bytes in ipairs { 100, 10000, 300000 } do
      local bytes = math.random(most_bytes)
      local room = math.min(1000, (1 << 20) // bytes + 1)
      local seen = burst(source, room + math.random(3 * room), bytes)
      assert.equal(0, seen.reader.missed)
      assert.equal(0, seen.server.missed)
      for _, slow in ipairs { "sleeper", "selective", "busy_server" } do
        assert.is_true(seen[slow].got <= room, slow)
      end
    end
  end)
end

return {
  process = process,
  gen_server = gen_server,
  publish = publish,
  burst = burst,
  it_reaches = it_reaches,
}
