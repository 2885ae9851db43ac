-- Makes the scenario of a seed, as a list of lines. See README.md for the format.
-- The generator does not run anything, so it only guesses who is alive.

local REASONS = { "normal", "normal", "shutdown", "shutdown", "kill", "boom", "boom", "shutdown:x", "shutdown:x:y" }
local NAMES = { "@a", "@b", "@c" }

local random = math.random
local function chance(percent) return random(100) <= percent end
local function any(list) return list[random(#list)] end
local function reason() return any(REASONS) end

local function words(...) return table.concat({ ... }, " ") end

-- Takes a list of { weight, function }, and draws until a function returns something.
local function choose(choices)
  local total = 0
  for _, choice in ipairs(choices) do total = total + choice[1] end
  while true do
    local left = random() * total
    for _, choice in ipairs(choices) do
      left = left - choice[1]
      if left < 0 then
        local value = choice[2]()
        if value then return value end
        break
      end
    end
  end
end

local function generate(seed)
  math.randomseed(seed)
  local lines, serial = {}, 0
  local clients, plains, servers, supervisors, children = {}, {}, {}, {}, {}
  local monitors, timers, deferring = {}, {}, {}
  local waits = 0

  local function add(...) lines[#lines + 1] = words(...) end

  local function fresh(prefix, list)
    serial = serial + 1
    list[#list + 1] = prefix .. serial
    return prefix .. serial
  end

  -- Prefers the newer ones, which are more often alive.
  local function recent(list) return list[math.max(1, #list - random(0, chance(80) and 2 or #list))] end

  local function worker() return #servers > 0 and chance(65) and recent(servers) or recent(plains) end
  local function anyone() return #supervisors > 0 and chance(25) and any(supervisors) or worker() end
  local function server() return #servers > 0 and (chance(4) and any { "@a", "@b" } or recent(servers)) end
  local function is_child(label) return label:find "/" end

  local function wait()
    waits = waits + 1
    return chance(8) and "receive" or "wait"
  end

  local function failure() return chance(40) and "raise" or words("exit", reason()) end

  -- ---- New processes -----------------------------------------------------------------------------

  local function new_plain(prefix)
    local label = fresh(prefix .. "p", plains)
    if chance(50) then add("set", label, "trap_exit true") end
    return label
  end

  local function new_client()
    local label = fresh("p", plains)
    clients[#clients + 1] = label
    if chance(80) then add("set", label, "trap_exit true") end
    add("spawn", label)
    return label
  end

  local function init_script()
    return choose {
      { 4, function() return words("refuse", reason()) end },
      { 4, failure },
      { 2, wait },
      { 1, function() return "sleep" end },
      { 1, function() return words("link", recent(plains)) end },
      { 1, function() return words("spawn_link", new_plain "") end },
    }
  end

  local function terminate_script()
    return choose {
      { 4, failure },
      { 4, wait },
      { 2, function() return "sleep" end },
      { 1, function() return words("note", recent(plains)) end },
      { 1, function() return words("call", recent(servers), "nothing") end },
      { 1, function() return #deferring > 0 and words("reply", any(deferring)) end },
    }
  end

  local function new_server(prefix, percent_with_init)
    local label = fresh(prefix .. "s", servers)
    if chance(65) then add("set", label, "trap_exit true") end
    if chance(15) then add("set", label, "name", any { "@a", "@b" }) end
    if chance(percent_with_init) then add("set", label, "init_once", init_script()) end
    if chance(25) then add("set", label, "terminate", terminate_script()) end
    return label
  end

  local new_supervisor

  local function new_child(parent)
    local prefix = parent .. "/"
    local label
    if chance(20) and not parent:find "/.*/" then
      label = new_supervisor(prefix)
    else
      label = chance(12) and new_plain(prefix) or new_server(prefix, 3)
    end
    if label:find "s%d+$" and chance(4) then add("set", label, "terminate which_children", parent) end
    if chance(50) then add("set", label, "restart", any { "transient", "temporary" }) end
    if chance(55) then add("set", label, "shutdown", any { "short", "short", "brutal_kill", "infinity" }) end
    children[#children + 1] = label
    return label
  end

  function new_supervisor(prefix)
    local label, list = fresh(prefix .. "v", supervisors), {}
    if chance(70) then add("set", label, "strategy", any { "one_for_all", "rest_for_one" }) end
    if chance(70) then add("set", label, "max_restarts", any { 0, 1, 2, 5, 9 }) end
    for i = 1, random(prefix == "" and 2 or 1, prefix == "" and 4 or 2) do list[i] = new_child(label) end
    add("set", label, "children", table.unpack(list))
    return label
  end

  -- ---- Operations --------------------------------------------------------------------------------

  -- supervisor.md: a child need not be linked, and only the parent's signals count. In OTP a child that unlinks
  -- from its supervisor is lost, and one that signals it is taken for dead. So children do neither.
  local function target(actor) return is_child(actor) and worker() or anyone() end

  local function process_op(actor)
    local function monitor()
      monitors[actor] = monitors[actor] or {}
      return fresh("m", monitors[actor])
    end
    return choose {
      { 3, function() return words("spawn_link", new_plain "") end },
      { 2, function() return words("spawn_monitor", new_plain "", monitor()) end },
      { 6, function() return words("link", target(actor)) end },
      { 3, function() return words("unlink", target(actor)) end },
      { 6, function() return words("monitor", chance(20) and any(NAMES) or anyone(), monitor()) end },
      { 4, function() return monitors[actor] and words("demonitor", any(monitors[actor])) end },
      { 3, function() return words("trap_exit", any { "true", "true", "false" }) end },
      { 6, function() return words("kill", target(actor), reason()) end },
      { 2, function() return words("register", recent(plains), "@c") end },
      { 0.5, function() return #servers > 0 and words("register", recent(servers), any { "@a", "@b" }) end },
      { 1, function() return words("unregister", any(NAMES)) end },
      { 1, function() return words("whereis", any(NAMES)) end },
      { 2, function() return words("note", chance(40) and any(NAMES) or anyone()) end },
      { 1, function() return words("alive", anyone()) end },
      { 3, function()
        return words("send_after", chance(25) and any(NAMES) or worker(), any { "short", "long" }, fresh("t", timers))
      end },
      { 3, function() return #timers > 0 and words("cancel_timer", any(timers)) end },
      -- Two signals to one process arrive in order, so these pairs have one outcome.
      { 2, function()
        local to = worker()
        local first = any { words("kill", to, reason()), words("note", to), words("unlink", to) }
        local second = any { words("kill", to, reason()), words("alive", to), words("monitor", to, monitor()) }
        return words(first, "and", second)
      end },
      { 1, function() return words("monitor", worker(), monitor(), "and demonitor", "m" .. serial) end },
      { 1, function() return words("note", worker(), "and", failure()) end },
    }
  end

  local server_op, supervisor_op

  -- What the server `to` does in a callback.
  local function callback(to, is_call)
    return choose {
      { 5, function() return "nothing" end },
      { 3, failure },
      { 2, function() return words("stopping", reason()) end },
      { 2, function() return is_call and words("stopping_with_reply", reason()) end },
      { 3, function()
        deferring[#deferring + 1] = is_call and to:find "s" and to or nil
        return is_call and "defer"
      end },
      { 2, wait },
      { 2, function() return to:find "s" and (process_op(to):gsub(" and .*", "")) end },
      { 2, function() return (server_op(to):gsub(" and .*", "")) end },
    }
  end

  function server_op(actor)
    local to = server()
    return choose {
      { 2, function() return words("start", new_server("", 25)) end },
      { 3, function() return words("start_link", new_server("", 12)) end },
      { 8, function() return to and words("call", to, callback(to, true)) end },
      { 1, function() return to and words("call_briefly", to, callback(to, true)) end },
      { 3, function() return to and words("cast", to, callback(to)) end },
      { 3, function() return #deferring > 0 and words("reply", recent(deferring)) end },
      { 3, function() return to and words("stop", to, reason()) end },
      { 1, function()
        if not to or to:find "@" then return end
        local first = chance(50) and words("cast", to, callback(to)) or words("kill", to, reason())
        return words(first, "and", any { words("call", to, "nothing"), words("stop", to, reason()) })
      end },
      { 0.3, function() return is_child(actor) and supervisor_op() end },
    }
  end

  function supervisor_op(_, child)
    child = child or any(children)
    local parent = child:match "(.*)/"
    return choose {
      { 3, function() return words("start_child", parent, new_child(parent)) end },
      { 2, function() return words("start_child", parent, child) end },
      { 4, function() return words("terminate_child", parent, child) end },
      { 2, function() return words("restart_child", parent, child) end },
      { 2, function() return words("delete_child", parent, child) end },
      { 3, function()
        return words("terminate_child", parent, child, "and", any { "restart_child", "delete_child" }, parent, child)
      end },
      { 4, function() return words("which_children", parent) end },
      { 2, function() return words("count_children", parent) end },
      { 0.7, function() return words("stop", parent, reason()) end },
    }
  end

  -- ---- Steps -------------------------------------------------------------------------------------

  local function client() return chance(15) and new_client() or recent(clients) end

  local function act(actor, op)
    local text = op(actor)
    add(actor, text)
    local may_wait = text:find "defer" or text:find "wait" or text:find "receive"
    if may_wait and actor == clients[#clients] then new_client() end
    return true
  end

  local function use_server() return act(chance(75) and client() or worker(), server_op) end

  local function ending(actor)
    if actor:find "s%d+$" and chance(40) then return words("stopping", reason()) end
    return actor:find "p%d+$" and chance(25) and "return" or failure()
  end

  local function end_one()
    local actor = worker()
    act(actor, ending)
    if actor == clients[#clients] then new_client() end
    return true
  end

  local function end_child()
    local child = any(children)
    local function kill() return words("kill", child, reason()) end
    if child:find "v%d+$" or chance(25) then return act(client(), kill) end
    return act(child, ending)
  end

  -- The next starts of a child fail, or wait.
  local function spoil_child()
    local child, once = any(children), chance(70) and "_once" or ""
    if child:find "s%d+$" and chance(60) then
      add("set", child, "init" .. once, init_script())
    else
      add("set", child, "start" .. once, chance(20) and wait() or any { "refuse boom", "junk", "raise", "exit boom" })
    end
    return child:find "v%d+$" or chance(40) or act(child, ending)
  end

  -- Requests and exits pile up while a supervisor waits in a restart.
  local function keep_busy()
    local child = any(children)
    add("set", child, any { "start_once wait", "start_once wait and refuse boom", "started_once wait" })
    act(client(), function() return words("kill", child, "kill") end)
    for _ = 1, random(3) do
      choose {
        { 3, function() return act(new_client(), function() return supervisor_op(nil, child) end) end },
        { 1, function() return act(new_client(), supervisor_op) end },
        { 1, function() return not child:find "v%d+$" and act(child, ending) end },
        { 1, end_child },
        { 0.2, function() return act(clients[1], ending) end },
      }
    end
    add "release"
    return true
  end

  local function address_itself()
    local label, name = new_server("", 0), any { "@a", "@b" }
    add("set", label, "name", name)
    add(client(), "start_link", label)
    add(label, any({ "call %s nothing", "stop %s normal" }):format(any { label, name }))
    return true
  end

  local function release()
    if waits == 0 then return false end
    waits = waits - random(0, 1)
    add "release"
    return true
  end

  -- A supervisor forgets restarts after max_seconds. These scenarios are rare because OTP needs real time.
  if seed % 250 == 0 then
    add(words("set v1 max_restarts", random(2)))
    add "set v1 max_seconds 1"
    add "set v1 children v1/s1"
    add "spawn p1"
    add "p1 start_link v1"
    local pause = random(2, 3)
    for i = 1, 6 do add(i == pause and "pause" or "v1/s1 raise") end
    return lines
  end

  local theme = any { "processes", "servers", "servers", "supervisors", "supervisors", "supervisors" }
  local has_servers, has_tree = theme ~= "processes", theme == "supervisors"
  new_client()
  if has_tree then
    act(clients[1], function() return words("start_link", new_supervisor "") end)
  elseif has_servers then
    act(clients[1], function() return words(any { "start", "start_link" }, new_server("", 0)) end)
  end
  new_client()
  for _ = 1, random(8, 24) do
    choose {
      { has_tree and 2 or has_servers and 4 or 14, function() return act(worker(), process_op) end },
      { has_tree and 0.5 or 2, end_one },
      { has_servers and 0 or 2, new_client },
      { has_tree and 2 or has_servers and 10 or 0, use_server },
      { has_tree and 7 or 0, function() return act(client(), supervisor_op) end },
      { has_tree and 5 or 0, end_child },
      { has_tree and 2 or 0, spoil_child },
      { has_tree and 0.7 or 0, keep_busy },
      { has_servers and 0.05 or 0, address_itself },
      { has_tree and 0.2 or 0, function() return act(clients[1], ending) end },
      { 2.5, release },
    }
  end
  for _ = 1, math.min(waits, 3) do add "release" end
  if has_tree then act(new_client(), function() return words("which_children", supervisors[1]) end) end
  if has_servers then act(clients[1], ending) end
  return lines
end

return generate
