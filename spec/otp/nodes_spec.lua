-- skip: valgrind (a cluster's heartbeats would be late); also: thread
-- timeout: 300
-- Links, monitors, signals, calls and names between two OS processes, as in OTP.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

-- On the second node: a process that spawns others for those who ask, and does not end with them. What it spawns
-- does what it is sent: { "exit", reason }, { "link", pid }, { "trap" }, { "send", dest, msg }, { "seen", who }.
local AGENT = [[
  local process = phub.process
  local function puppet()
    local seen = {}
    while true do
      local m = process.receive()
      if m[1] == "exit" then process.exit(m[2])
      elseif m[1] == "error" then error(m[2], 0)
      elseif m[1] == "link" then process.link(m[2])
      elseif m[1] == "trap" then process.trap_exit(true)
      elseif m[1] == "send" then process.send(m[2], m[3])
      elseif m[1] == "seen" then process.send(m[2], { "seen", seen })
      else seen[#seen + 1] = m end
    end
  end
  process.spawn(function()
    process.register "agent"
    while true do
      local who = process.receive()
      process.send(who, process.spawn(puppet))
    end
  end)
  process.spawn(function()
    process.register "killer"
    while true do process.kill(process.whereis(process.receive()), "kill") end
  end) ]]

-- Before every chunk on the first node.
local HELP = [[
  local process, gs, there = phub.process, phub.gen_server, ...
  local args = { select(2, ...) }
  local function puppet()
    process.send({ "agent", there }, process.self())
    return (process.receive(function(m) return type(m) == "userdata" end, 5000))
  end
  local function seen_by(pid)
    process.send(pid, { "seen", process.self() })
    return process.receive(function(m) return m[1] == "seen" end, 5000)[2]
  end
  local function down(ref, ms)
    local m, err = process.receive(function(msg) return msg[1] == "DOWN" and msg[2] == ref end, ms or 5000)
    if m then return m[4] end
    return err.code
  end
  local function flush()
    local list = {}
    while true do
      local m, err = process.receive(0)
      if err then return list end
      list[#list + 1] = m
    end
  end
]]

describe("between two nodes", function()
  local c

  setup(function()
    c = cluster.start(2, { hub = false })
    c:settle()
    c[2]:eval(AGENT)
  end)
  teardown(function() c:stop() end)

  local function here(chunk, ...) return c[1]:eval(HELP .. chunk, c[2].name, ...) end

  it("exit signals do what they do on one node", function()
    assert.same({ "nothing", "normal", "odd", "odd", "killed", "killed", "killed", "noproc" }, here [[
      local out = {}
      local function sent(reason, traps)
        local pid = puppet()
        local ref = process.monitor(pid)
        if traps then
          process.send(pid, { "trap" })
          seen_by(pid)
        end
        process.kill(pid, reason)
        local seen = seen_by(pid)
        if seen == nil then return down(ref) end
        if seen[1] and seen[1][2] ~= process.self() then return "of another" end
        process.kill(pid, "kill")
        return seen[1] and seen[1][3] or "nothing"
      end
      function seen_by(pid) -- nil: it has ended
        local ref = process.monitor(pid)
        process.send(pid, { "seen", process.self() })
        local m = process.receive(function(x) return x[1] == "seen" or x[2] == ref end, 5000)
        process.demonitor(ref)
        return m[1] == "seen" and m[2] or nil
      end
      out[1], out[2] = sent("normal", false), sent("normal", true)
      out[3], out[4] = sent("odd", false), sent("odd", true)
      out[5], out[6] = sent("kill", false), sent("kill", true)
      out[7] = sent("killed", true)
      local gone = puppet()
      process.kill(gone, "kill")
      down(process.monitor(gone))
      process.kill(gone, "again")
      out[8] = down(process.monitor(gone))
      return out ]])
  end)

  it("a link passes reasons on, both ways; normal ends nobody", function()
    assert.same({ "odd", "killed", "error boom", "odd", "nothing", "noproc" }, here [[
      process.trap_exit(true)
      local function reason()
        local m = process.receive(function(x) return x[1] == "EXIT" end, 5000)
        local r = m and m[3]
        return type(r) == "table" and r[1] .. " " .. r[2] or r
      end
      local out = {}
      local pid = puppet()
      process.link(pid)
      process.send(pid, { "exit", "odd" })
      out[1] = reason()
      pid = puppet()
      process.link(pid)
      process.kill(pid, "kill")
      out[2] = reason()
      pid = puppet()
      process.link(pid)
      process.send(pid, { "error", "boom" })
      out[3] = reason()
      -- the other way
      local mine = process.spawn(process.receive)
      pid = puppet()
      process.send(pid, { "link", mine })
      local ref = process.monitor(pid)
      seen_by(pid)
      process.kill(mine, "odd")
      out[4] = down(ref)
      mine = process.spawn(process.receive)
      pid = puppet()
      process.send(pid, { "link", mine })
      seen_by(pid)
      process.send(mine, "return")
      ref = process.monitor(mine)
      down(ref)
      out[5] = #seen_by(pid) == 0 and "nothing" or "something"
      pid = puppet()
      ref = process.monitor(pid)
      process.kill(pid, "kill")
      down(ref)
      process.link(pid)
      out[6] = reason()
      return out ]])
  end)

  it("an unlink or demonitor that has returned holds, whatever was on its way", function()
    assert.same({}, here [[
      process.trap_exit(true)
      for _ = 1, 50 do
        local pid = puppet()
        process.link(pid)
        local ref = process.monitor(pid)
        process.send(pid, { "exit", "odd" })
        process.unlink(pid)
        process.demonitor(ref)
      end
      process.sleep(50)
      local left = {}
      for _, m in ipairs(flush()) do
        -- an EXIT that had come before the unlink is a message like others
        if m[1] ~= "EXIT" then left[#left + 1] = m[1] end
      end
      return left ]])
  end)

  it("messages, signals and DOWN of one process come in its order", function()
    assert.is_true(here [[
      for _ = 1, 20 do
        local pid = puppet()
        local ref = process.monitor(pid)
        for i = 1, 10 do process.send(pid, { "send", process.self(), i }) end
        process.send(pid, { "exit", "odd" })
        for i = 1, 10 do
          if process.receive(5000) ~= i then return false end
        end
        local m = process.receive(5000)
        if m[2] ~= ref or m[4] ~= "odd" then return false end
      end
      return true ]])
  end)

  it("a monitor by name tells of who has the name there, or of nobody", function()
    c[2]:eval [[ phub.process.register("named there", phub.process.spawn(phub.process.receive)) ]]
    assert.same({ "odd", "noproc", "noproc", "noconnection" }, here [[
      local ref = process.monitor { "named there", there }
      local out = {}
      gs.stop({ "named there", there }, "odd")
      out[1] = down(ref)
      out[2] = down(process.monitor { "named there", there })
      out[3] = down(process.monitor { "never there", there })
      out[4] = down(process.monitor { "agent", "never@there" })
      return out ]])
  end)

  it("calls find who is there, time out, drop late replies, and hear how a server ended", function()
    c[2]:eval [[
      local M = { init = function() return 0 end }
      function M.handle_call(n, m, from)
        if m == "slow" then phub.process.receive(function(msg) return msg == "go" end) return "late" end
        if m == "defer" then
          phub.process.send_after(5, phub.process.self(), from)
          return phub.gen_server.noreply
        end
        if m == "stop" then return phub.gen_server.stopping "enough" end
        if m == "bye" then return phub.gen_server.stopping("enough", "bye") end
        return { m, n }
      end
      function M.handle_info(n, from) phub.gen_server.reply(from, "deferred") return n + 1 end
      for i = 1, 4 do assert(phub.gen_server.start(M, nil, { name = "server" .. i })) end ]]
    assert.same({ "timeout", "x", "deferred", 1, 0, "enough", "bye", "noproc", "killed", "exit", "noproc" }, here [[
      local function name(i) return { "server" .. i, there } end
      local out = {}
      out[1] = select(2, gs.call(name(1), "slow", 5)).code
      process.send(name(1), "go")
      out[2] = gs.call(name(1), "x")[1]
      out[3] = gs.call(name(1), "defer")
      out[4] = gs.call(name(1), "y")[2]
      out[5] = #flush()
      out[6] = select(2, gs.call(name(1), "stop")).reason
      out[7] = gs.call(name(2), "bye")
      process.sleep(5)
      out[8] = select(2, gs.call(name(2), "x")).code
      local me, err = process.self(), nil
      process.spawn(function()
        err = select(2, gs.call(name(3), "slow"))
        process.send(me, "done")
      end)
      process.sleep(5)
      process.send({ "killer", there }, "server3")
      process.receive(5000)
      out[9], out[10] = err.reason or err.code, err.code
      out[11] = select(2, gs.call(name(3), "x")).code
      return out ]])
  end)

  it("hundreds of calls at once each get their own reply", function()
    c[2]:eval [[
      local M = { init = function() return {} end }
      function M.handle_call(waiting, m, from)
        waiting[#waiting + 1] = { from, m }
        if #waiting == 300 then
          for i = 300, 1, -1 do phub.gen_server.reply(waiting[i][1], waiting[i][2]) end
        end
        return phub.gen_server.noreply
      end
      assert(phub.gen_server.start(M, nil, { name = "reverse" })) ]]
    assert.equal(300, here [[
      local me = process.self()
      for i = 1, 300 do
        process.spawn(function()
          process.send(me, gs.call({ "reverse", there }, i) == i)
        end)
      end
      local right = 0
      for _ = 1, 300 do
        if process.receive(10000) then right = right + 1 end
      end
      return right ]])
  end)

  it("a supervisor's link to nobody there: a child must be of this node", function()
    assert.same({ "start_failed", "bad_start_result" }, here [[
      local sup = assert(phub.supervisor.start_link {})
      local pid = puppet()
      local ok, err = phub.supervisor.start_child(sup, { id = "far", start = function() return pid end })
      gs.stop(sup)
      return { err.code, err.reason } ]])
  end)

  it("timers send to pids and names there", function()
    assert.same({ "a", "b" }, here [[
      local pid = puppet()
      process.send_after(1, pid, { "send", process.self(), "a" })
      local first = process.receive(5000)
      process.send_after(1, { "agent", there }, process.self())
      local other = process.receive(5000)
      process.send(other, { "send", process.self(), "b" })
      return { first, (process.receive(5000)) } ]])
  end)
end)

describe("the end of a node", function()
  local c

  before_each(function()
    c = cluster.start(2, { hub = false })
    c:settle()
    c[2]:eval(AGENT)
  end)
  after_each(function() c:stop() end)

  -- What the first node's processes hear of it, once each.
  local WATCH = [[
    heard = {}
    process.spawn(function()
      process.trap_exit(true)
      local pid = puppet()
      local refs = { process.monitor(pid), process.monitor(pid), process.monitor { "agent", there } }
      process.link(pid)
      held, free = pid, puppet() -- linked to this one, and to nobody
      ready = true
      while true do
        local m = process.receive()
        local what = m[1] == "EXIT" and "EXIT" .. (m[2] == pid and "" or "?")
        for i, ref in ipairs(refs) do
          if m[2] == ref then what = "DOWN" .. i end
        end
        heard[#heard + 1] = what .. " " .. tostring(m[m[1] == "EXIT" and 3 or 4])
      end
    end)
    process.spawn(function()
      local pid = puppet()
      process.link(pid)
      linked_alone = process.self()
      process.receive()
    end)
    while not (ready and linked_alone) do process.sleep(1) end
    phub.node.monitor(function(event) heard_nodes = (heard_nodes or "") .. event .. " " end) ]]

  local function heard()
    return eventually(function()
      local list = c[1]:eval [[
        if #heard < 4 or phub.process.alive(linked_alone) then return nil end
        table.sort(heard)
        return heard ]]
      return list
    end, 15000)
  end
  local ALL = { "DOWN1 noconnection", "DOWN2 noconnection", "DOWN3 noconnection", "EXIT noconnection" }

  it("by kill -9 comes as noconnection to links, monitors and calls, once; its pids stay dead", function()
    c[1]:eval(HELP .. WATCH, c[2].name)
    local answer = c[1]:send(HELP .. [[
      local pid = puppet()
      calling = true
      local _, err = gs.call(pid, "x", 20000)
      return err.code ]], c[2].name)
    eventually(function() return c[1]:eval "return calling" end)
    c[2].process:kill()
    c[2].dead = true
    assert.same(ALL, heard())
    assert.equal("noconnection", answer())
    assert.same({ "noconnection", "noconnection", true, "noconnection" }, c[1]:eval [[
      local process = phub.process
      local function down(ref)
        return process.receive(function(m) return m[2] == ref end, 5000)[4]
      end
      local call = select(2, phub.gen_server.call(held, "x")).code
      local ref = process.monitor(held)
      local sent = process.send(held, "x")
      process.trap_exit(true)
      process.link(held)
      return { call, down(ref), sent, process.receive(5000)[3] } ]])
  end)

  it("in peace comes as noconnection too", function()
    c[1]:eval(HELP .. WATCH, c[2].name)
    c[2]:stop()
    assert.same(ALL, heard())
  end)

  it("and its return under the same name: old pids are nobody's, new ones work", function()
    c[1]:eval(HELP .. WATCH, c[2].name)
    local name = c[2].name
    c[2].process:kill()
    c[2].dead = true
    heard()
    local again = c:add { node = ("{ name = %q }"):format(name) }
    again.name = name
    c:settle()
    again:eval(AGENT)
    local out = c[1]:eval(HELP .. [[
      local old, new = held, puppet()
      local out = { old ~= new, new.node == old.node }
      process.send(old, { "send", process.self(), "from the dead" })
      process.send(new, { "send", process.self(), "from the living" })
      out[3] = process.receive(5000)
      out[4] = process.receive(50) == nil
      out[5] = down(process.monitor(old))
      out[6] = select(2, gs.call(old, "x", 1000)).code
      process.kill(old, "kill")
      out[7] = #seen_by(new)
      return out ]], name)
    assert.same({ true, true, "from the living", true, out[5], out[6], 0 }, out)
    assert.is_truthy(out[5] == "noproc" or out[5] == "noconnection", out[5])
    assert.is_truthy(out[6] == "noproc" or out[6] == "noconnection", out[6])
  end)

  it("by disconnect comes to both sides, and connect makes messages pass again, the lost ones lost", function()
    c[1]:eval(HELP .. WATCH, c[2].name)
    assert.is_true(c[1]:eval([[ return phub.node.disconnect(...) ]], c[2].name))
    assert.same(ALL, heard())
    eventually(function() return #c[2]:sees() == 0 end)
    assert.equal("noconnection", c[1]:eval([[
      return select(2, phub.gen_server.call({ "agent", ... }, "x")).code ]], c[2].name))
    assert.is_true(c[1]:eval([[ return phub.node.connect(...) ]], c[2].name))
    c:settle()
    assert.same({ "again", 0 }, c[1]:eval(HELP .. [[
      process.send(held, { "send", process.self(), "the link has ended this one" })
      process.send(free, { "send", process.self(), "again" }) -- the same incarnation: its pids live on
      return { (process.receive(5000)), #flush() } ]], c[2].name))
  end)
end)
