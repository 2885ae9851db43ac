-- Runs a scenario on both sides, and finds the first step at which they differ.
local compare = {}

local SCHEDULES = 24

-- Starts an interpreter. The result takes the lines of a scenario, and returns the lines of its output.
local function interpreter(command)
  local fifo = os.tmpname()
  assert(os.remove(fifo) and os.execute("mkfifo " .. fifo))
  local output = assert(io.popen(command .. " < " .. fifo))
  local input = assert(io.open(fifo, "w"))
  os.remove(fifo)
  return function(scenario)
    if not scenario then return input:close(), output:close() end
    input:write(table.concat(scenario, "\n"), "\nend\n"):flush()
    local lines = {}
    for line in output:lines() do
      if line == "end" then return lines end
      lines[#lines + 1] = line
    end
    error(("%s has failed on this scenario:\n%s"):format(command, table.concat(scenario, "\n")), 0)
  end
end

-- Events keep their order within a group. The order between groups depends on scheduling.
local function groups_of(line)
  local who, what, detail = line:match "^(%S+) ?(%S*) ?(%S*)"
  local tree = who:match "^v%d+"
  if who == "alive" or who == "names" then return "~" .. who end
  if what == "got" then return who .. " from " .. detail .. (line:match " DOWN .*" or "") end
  if what == "ended" then return "|" .. (tree and detail == "shutdown" and tree or who) end
  local is_in_turn = what == "starts" or what == "init" or what == "terminate" and detail == "shutdown"
  return tree and is_in_turn and tree or who
end

-- Returns a list of { step =, text = } for the output of an interpreter.
local function normalise(lines)
  local steps = {}
  local groups
  for _, line in ipairs(lines) do
    if line:find "^> " then
      groups = {}
      if not line:find "^> schedule" then steps[#steps + 1] = { step = line:sub(3), groups = groups } end
    else
      local group = groups_of(line)
      groups[group] = (groups[group] or "") .. line .. "\n"
    end
  end
  for _, step in ipairs(steps) do
    local keys = {}
    for key in pairs(step.groups) do keys[#keys + 1] = key end
    table.sort(keys)
    for i, key in ipairs(keys) do keys[i] = step.groups[key] end
    step.text, step.groups = table.concat(keys), nil
  end
  return steps
end

local function first_difference(a, b)
  for i, step in ipairs(a) do
    if step.text ~= b[i].text then return i end
  end
end

-- The lines of `text` that `other` lacks.
local function only_in(text, other)
  local left, lines = {}, {}
  for line in other:gmatch "[^\n]+" do left[line] = (left[line] or 0) + 1 end
  for line in text:gmatch "[^\n]+" do
    left[line] = (left[line] or 0) - 1
    if left[line] < 0 then lines[#lines + 1] = line end
  end
  return table.concat(lines, "\n")
end

function compare.start(folder)
  -- The second interpreter inherits the first one's input, so it has to be closed first.
  local on_otp = interpreter(("escript '%s/on_otp.escript'"):format(folder))
  local on_phub = interpreter(("lua5.4 '%s/on_phub.lua'"):format(folder))
  local sides = setmetatable({}, { __close = function() on_phub() on_otp() end })

  -- Returns "same"; or "race" and the step, if OTP differs from itself by then; or "differs" and the difference.
  function sides.compare(scenario)
    local otp, phub = normalise(on_otp(scenario)), normalise(on_phub(scenario))
    local at = first_difference(otp, phub)
    if not at then return "same" end
    local steps = table.move(scenario, 1, at, 1, {})
    for schedule = 1, SCHEDULES do
      local shaken = normalise(on_otp { "schedule " .. schedule, table.unpack(steps) })
      if first_difference(shaken, otp) then return "race", at end
    end
    local a, b = otp[at].text, phub[at].text
    local difference = { steps = steps, history = otp, otp = a, phub = b }
    difference.only_otp, difference.only_phub = only_in(a, b), only_in(b, a)
    return "differs", difference
  end

  return sides
end

return compare
