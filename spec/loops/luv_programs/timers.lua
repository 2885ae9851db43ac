-- Scenes of timers. At any time only one timer of a scene can log, so the log does not depend on the machine's speed.
local timers = {}

local OPERATIONS = { "start", "start", "stop", "stop", "again", "again", "set_repeat", "unref", "bad_start" }

--- A timer that is started, stopped and resumed, from its own callback and from another timer's.
function timers.steps(random, scene)
  local waits = random(3) == 1
  local steps = {}
  for i = 1, random(2, 8) do
    steps[i] = {}
    for j = 1, random(0, 3) do
      steps[i][j] = { name = OPERATIONS[random(#OPERATIONS)], timeout = random(0, 2), interval = random(0, 2) }
    end
  end

  scene.party(function(uv, log, world)
    local timer, control = uv.new_timer(), uv.new_timer()
    local step, starts, advance = 0, 0, nil

    local function perform(operation)
      if operation.name == "start" then
        starts = starts + 1
        local number = starts
        return timer:start(operation.timeout, operation.interval, function() advance("tick", number) end)
      elseif operation.name == "bad_start" then
        return (pcall(timer.start, timer, "soon", 0, function() log "refused callback" end))
      elseif operation.name == "set_repeat" then
        -- While a callback waits, the next tick has already been timed with the old interval.
        return timer:set_repeat(waits and timer:get_repeat() or operation.interval)
      elseif operation.name == "unref" then
        timer:unref()
        log("has_ref", timer:has_ref())
        return timer:ref()
      end
      return timer[operation.name](timer)
    end

    function advance(...)
      log(...)
      step = step + 1
      if waits then world.wait() end
      if not steps[step] then
        control:close()
        return timer:close(function() log "closed" end)
      end
      for _, operation in ipairs(steps[step]) do log(operation.name, perform(operation)) end
      log("state", timer:is_active(), timer:get_repeat())
      if not timer:is_active() then control:start(3, 0, function() advance "control" end) end
    end

    control:start(0, 0, function() advance "control" end)
  end)
end

--- A repeating timer is all that its owner waits for, and another party ends that.
function timers.ended_by_other(random, scene)
  local endings = { "stop", "unref", "close", "set_repeat", "start" }
  local ending, delay = endings[random(#endings)], random(0, 3)
  local timer

  scene.party(function(uv)
    timer = uv.new_timer()
    timer:start(1, 2, function() end)
  end)
  scene.party(function(uv, log)
    uv.new_timer():start(delay, 0, function()
      if ending == "start" then return log(ending, timer:start(1, 0, function() end)) end
      if ending == "set_repeat" then return log(ending, timer:set_repeat(0)) end
      log(ending, timer[ending](timer))
    end)
  end)
end

return timers
