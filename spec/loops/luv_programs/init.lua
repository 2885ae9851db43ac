-- Random programs that run with luv itself and with phub.luv, and log what they observe.
--
-- A program has scenes, and a scene has parties, which set up their handles in order. With luv, one `run` serves them all.
-- With phub.luv, each party has a process that ends after its own `run`, or they all share one, or the main chunk.
local luv = require "luv"
local phub = require "phub"
local streams = require "spec.loops.luv_programs.streams"
local timers = require "spec.loops.luv_programs.timers"
local SLOWER = require "spec.support.slower"
local process = phub.process

local programs = {}

local SCENES = { timers.steps, timers.steps, timers.ended_by_other, streams.transfer, streams.transfer,
  streams.transfer, streams.echo, streams.cancelled, streams.refused }
local PATIENCE_MS = 20000 * SLOWER

-- Returns the functions that set up the parties, and their logs by name.
local function draw(seed, uv, wait)
  math.randomseed(seed)
  local parties, logs = {}, {}
  local scene = {}
  function scene.party(set_up)
    local number = #parties + 1
    local world = { wait = wait }
    function world.log(name)
      local lines = {}
      logs[("party %d: %s"):format(number, name)] = lines
      return function(...)
        local values = table.pack(...)
        for i = 1, values.n do values[i] = tostring(values[i]) end
        table.insert(lines, table.concat(values, " "))
      end
    end
    parties[number] = function() set_up(uv, world.log "main", world) end
  end
  for _ = 1, math.random(4) do SCENES[math.random(#SCENES)](math.random, scene) end
  return parties, logs
end

local function run_together(uv, parties, logs)
  local before = {}
  uv.walk(function(handle) before[handle] = true end)
  uv.update_time()
  local watchdog = uv.new_timer()
  watchdog:start(PATIENCE_MS, 0, function() uv.stop() end)
  watchdog:unref()
  for _, set_up in ipairs(parties) do set_up() end
  logs.hangs = uv.run() or nil
  uv.walk(function(handle)
    if not before[handle] and not handle:is_closing() then handle:close() end
  end)
  uv.run()
end

local function run_apart(uv, parties, logs, mode)
  local ends = {}
  for number, set_up in ipairs(parties) do
    local is_set_up = phub.future.new()
    ends[number] = { process.spawn_monitor(function()
      set_up()
      is_set_up:resolve(true)
      while uv.run(mode) do end
    end) }
    assert(is_set_up:await(PATIENCE_MS))
  end
  for number, party in ipairs(ends) do
    local down = process.receive(function(message) return message[2] == party[2] end, PATIENCE_MS)
    if not down or down[4] ~= "normal" then logs["party " .. number] = down and down[4] or "hangs" end
    process.kill(party[1], "kill")
  end
end

--- The logs of a program with luv.
function programs.with_luv(seed)
  local parties, logs = draw(seed, luv, function() end)
  run_together(luv, parties, logs)
  return logs
end

--- The logs of that program with phub.luv, where some callbacks also wait.
function programs.with_phub(seed)
  local parties, logs = draw(seed, phub.luv, function() process.sleep(3) end)
  local place = seed % 4
  if place == 0 then
    run_together(phub.luv, parties, logs)
  elseif place == 1 then
    phub.run(function() run_together(phub.luv, parties, logs) end)
  else
    phub.run(function() run_apart(phub.luv, parties, logs, place == 2 and "default" or "once") end)
  end
  return logs
end

return programs
