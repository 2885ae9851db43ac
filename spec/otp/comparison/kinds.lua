-- The differences that doc/hubs/otp.md states. `manual` quotes that page.
--
-- `d` has the `steps` up to the difference, and the observations of the last step: `otp` and `phub` in full, and
-- `only_otp` and `only_phub` with the lines that the other side lacks.
-- `history[i].text` is OTP's observation of step i.

local function has(text, ...) return text:find(table.concat({ ... }, " "), 1, true) ~= nil end

-- True if `test` accepts the captures of some match.
local function some(text, pattern, test)
  for a, b in text:gmatch(pattern) do
    if test(a, b) then return true end
  end
  return false
end

local function has_step(d, ...) return has(table.concat(d.steps, " \n") .. " ", ...) end
local function was_started_unlinked(d, instance) return has_step(d, " start", instance:match "[^.]+", "") end

-- True if a child has exited by itself while a request to a supervisor was waiting.
local function exit_follows_request(d)
  local callers = {}
  for i, step in ipairs(d.steps) do
    local is_last = i == #d.steps
    local text = is_last and d.otp .. d.phub or d.history[i].text
    local exits = some(text, "/%S+ (%a+) (%S+)", function(what, reason)
      if what == "ended" then return not is_last or reason ~= "shutdown" end
      return what == "terminate" and reason ~= "shutdown"
    end)
    -- In the last step, an exit with `shutdown` differs from a stop by the supervisor only by its restart.
    local quitter = step:match "^(%S+/%S+) exit shutdown$"
    local is_restarted = quitter and has(d.only_phub, "starts", quitter)
    if next(callers) and (exits or is_restarted) then return true end
    if step:find "^%S+ %a+_child" or step:find " stop %S*v%d+ " then callers[step:match "%S+"] = true end
    for caller in text:gmatch "(%S+)%.%d+ [%a_]+ %->" do callers[caller] = nil end
  end
  return false
end

-- True if only phub restarts a child, and the parent of its supervisor has ended in an earlier step.
local function restart_follows_parents_exit(d)
  local earlier = {}
  for i = 1, #d.steps - 1 do earlier[i] = d.history[i].text end
  local steps = table.concat(d.steps, " \n") .. " "
  return not d.only_otp:find "%S" and some(d.only_phub, "(v%d+)%.%d+ starts ", function(supervisor)
    return some(steps, "(%S+) start_link " .. supervisor .. " ", function(parent)
      return table.concat(earlier, "\n"):find(parent .. "%.%d+ ended ")
    end)
  end)
end

return {
  {
    name = "link to a dead process kills a caller that does not trap exits",
    manual = "The caller gets the exit signal `noproc`",
    matches = function(d) return has(d.only_otp, "link -> failed:noproc") and has(d.only_phub, "link -> ok") end,
  },
  {
    name = "a failed start_link sends its caller no exit signal",
    manual = "A failed start sends no exit signal",
    matches = function(d)
      return some(d.phub, "(%S+) start_link %-> failed:(%S+)", function(caller, reason)
        return has(d.only_otp, caller, "ended", reason)
          or has(d.only_otp, caller, "got") and has(d.only_otp, "EXIT", reason)
      end)
    end,
  },
  {
    name = "the caller of gen_server.start is the server's parent",
    manual = "The caller of `start` counts as the parent",
    matches = function(d)
      return some(d.only_otp, "(%S+) got %S+ EXIT (%S+)", function(server, reason)
        local label = server:match "[^.]+"
        local is_addressed = has_step(d, " link", label, "") or has_step(d, " kill", label, "")
        return was_started_unlinked(d, server) and is_addressed and has(d.only_phub, server, "terminate", reason)
      end)
    end,
  },
  {
    name = "a server without a parent survives its own trapped signal",
    manual = "Its own signal goes to `handle_info`",
    matches = function(d)
      return some(d.only_phub, "(%S+) got (%S+) EXIT", function(server, sender)
        return server == sender and was_started_unlinked(d, server)
      end)
    end,
  },
  {
    name = "the reply of gen_server.stopping comes before terminate",
    manual = "The reply is sent before `terminate` runs",
    matches = function(d) return has(d.only_phub, "-> bye") and has(d.otp, " terminate ") end,
  },
  {
    name = "a process can have several names",
    manual = "A process may have several names",
    matches = function(d) return has(d.only_otp, "register -> failed:has_a_name") end,
  },
  {
    name = "a monitor or stop right after a fatal signal gets its reason, not noproc",
    manual = "new monitors and `gen_server.stop` get its exit reason",
    matches = function(d)
      local function follows_signal(op) return table.concat(d.steps, "\n"):find(" kill %S+ %S+ and " .. op) end
      return follows_signal "stop" and has(d.only_otp, "stop -> failed:noproc")
        or follows_signal "monitor" and d.only_otp:find "DOWN %S+ noproc"
    end,
  },
  {
    name = "gen_server.stop succeeds if the server exits by itself with that reason",
    manual = "`stop` returns `true` whenever the server exits with `reason`",
    matches = function(d) return has(d.only_phub, "stop -> ok") and has(d.only_otp, "stop -> failed") end,
  },
  {
    name = "a timer outlives its receiver",
    manual = "A timer for another process stays until it is due",
    matches = function(d)
      if not (has(d.only_otp, "timer -> false") and has(d.only_phub, "timer -> true")) then return false end
      local steps = table.concat(d.steps, " \n") .. " "
      return some(steps, "cancel_timer (%S+)", function(timer)
        return some(steps, "(%S+) send_after (%S+) %a+ " .. timer .. " ", function(from, to) return from ~= to end)
      end)
    end,
  },
  {
    name = "a start function cannot receive",
    manual = "`process.receive` raises `cannot_wait`",
    matches = function(d) return has(d.only_phub, "receive -> failed:cannot_wait") end,
  },
  {
    name = "a supervisor that fails to start exits with plain shutdown",
    manual = "The supervisor exits with `shutdown`",
    matches = function(d)
      local function ends_plainly(who) return has(d.only_phub, who, "ended shutdown") end
      return some(d.only_otp, "(%S+) ended start_failed", ends_plainly)
    end,
  },
  {
    name = "a supervisor that is killed in a start function kills the new process",
    manual = "Processes that the start function has linked are killed",
    matches = function(d)
      if not d.otp:find "v%d+%.%d+ ended killed" then return false end
      local function is_slow(child) return has_step(d, "set", child, "init") or has_step(d, "set", child, "started") end
      return some(d.only_phub, "(%S+)%.%d+ ended killed", is_slow)
        or some(d.only_otp, "(%S+)%.%d+ terminate killed", is_slow)
    end,
  },
  {
    name = "a supervisor handles exits of children before earlier requests",
    manual = "restarts children that have exited before it answers waiting requests",
    matches = exit_follows_request,
  },
  {
    name = "a supervisor handles exits of children before its parent's earlier exit",
    manual = "or follows its parent's exit",
    matches = restart_follows_parents_exit,
  },
}
