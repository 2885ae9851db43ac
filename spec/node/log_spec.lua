-- Where log lines go: stderr as text or JSON, or a function of the program's own.
local json = require "dkjson"
local os_process = require "spec.support.os_process"

local function script(code, env)
  local p = os_process.lua('local phub = require "phub"\nlocal process = phub.process\n' .. code, { env = env })
  local result = p:wait()
  return result, p.out, p.errors
end

-- A process that ends by this error, and the log says so.
local FAILS = [[
  local function fails(text)
    local _, ref = process.spawn_monitor(function() error(text, 0) end)
    process.receive(function(m) return m[2] == ref end)
  end
]]

describe("the log", function()
  after_each(os_process.finish)

  it("is JSON, a line each, with PHUB_LOG_FORMAT=json", function()
    local result, out, errors = script(FAILS .. [[phub.run(fails, 'a "word"')]], { PHUB_LOG_FORMAT = "json" })
    assert.same({ code = 0 }, result, errors)
    assert.equal("", out)
    local line, count = nil, 0
    for text in errors:gmatch "[^\n]+" do
      line, count = assert(json.decode(text)), count + 1
    end
    assert.equal(1, count)
    assert.matches('a "word"', line.message, 1, true)
    assert.matches("^%d%d%d%d%-%d%d%-%d%dT%d%d:%d%d:%d%d%.%d%d%dZ$", line.time)
    assert.equal("error", line.level)
  end)

  it("has no control characters, also beyond ASCII", function()
    for _, format in ipairs { "text", "json" } do
      local _, _, errors = script(FAILS .. [[
        phub.run(fails, "a\u{85}b\u{9B}c\u{2028}d\u{2029}e\u{202E}f\u{2066}g \u{E4}\u{100}\u{2027}\u{1F680} \x9B")
      ]], { PHUB_LOG_FORMAT = format })
      assert.matches("a b c d e f g \u{E4}\u{100}\u{2027}\u{1F680}", errors, 1, true)
      assert.not_matches("\x9B", errors, 1, true)
    end
  end)

  for ending, code in pairs { ["os.exit"] = "os.exit(0)", ["the end of the script"] = "" } do
    it("counts the repeats of a line before " .. ending, function()
      local _, _, errors = script([[
        for _ = 1, 50 do require "phub.core".log("error", "the database is gone") end
      ]] .. code)
      local count = 0
      for rest in errors:gmatch "the database is gone([^\n]*)" do count = count + (rest:match "%d+" or 1) end
      assert.equal(50, count)
    end)
  end

  it("counts the repeats of a line while the program is idle, and no node", function()
    local p = os_process.lua [[
      local phub = require "phub"
      phub.run(function()
        for _ = 1, 50 do require "phub.core".log("error", "the database is gone") end
        phub.process.receive()
      end)]]
    p:expect_error "the database is gone %(repeated %d+ times%)"
    p:kill()
  end)

  it("goes to a function, which may wait, in order", function()
    local result, out, errors = script(FAILS .. [[
      phub.run(function()
        local main = process.self()
        phub.log_to(function(line)
          process.sleep(1)
          process.send(main, { line.level, line.message:match "a%d+", line.number })
        end)
        for i = 1, 20 do fails("a" .. i) end
        for _ = 1, 20 do print(table.concat(process.receive(), " ")) end
        phub.log_to(nil)
        fails "after"
      end)]])
    local lines = {}
    for i = 1, 20 do lines[i] = "error a" .. i .. "\n" end
    assert.same({ code = 0 }, result, errors)
    assert.equal(table.concat(lines), out)
    assert.matches("^[^\n]*phub error: [^\n]*after", errors)
  end)

  it("loses no line when the function fails, or the program ends before it is called", function()
    local result, out, errors = script(FAILS .. [[
      phub.run(function()
        local main = process.self()
        phub.log_to(function(line)
          if line.message:find "bad" then
            process.send(main, process.self())
            error "cannot write"
          end
          process.send(main, line.message:match "good")
        end)
        fails "bad"
        process.monitor(process.receive())
        process.receive() -- the failure has been handled
        fails "good"
        print(process.receive())
      end)
      process.spawn(error, "last")
      process.yield()]])
    assert.same({ code = 0 }, result, errors)
    assert.equal("good\n", out)
    assert.matches("phub error: [^\n]*bad", errors)
    assert.matches("phub error: phub.log_to: [^\n]*cannot write", errors)
    assert.not_matches("good", errors)
    assert.matches("phub error: [^\n]*last", errors)
  end)

  it("goes on after an exit signal has ended the function", function()
    local result, out, errors = script([[
      local core = require "phub.core"
      phub.run(function()
        local main = process.self()
        phub.log_to(function(line)
          process.send(main, line.message)
          if line.message ~= "bad" then return end
          process.spawn_link(process.exit, "no connection")
          process.receive()
        end)
        process.undisturbed(function()
          core.log("error", "bad")
          core.log("error", "queued")
        end)
        print(process.receive())
        local last = core.log_last()
        for _ = 1, 1000 do
          if core.log_last() == last then process.sleep(1) end
        end
        core.log("error", "good")
        print(process.receive())
      end)]])
    assert.same({ code = 0 }, result, errors)
    assert.equal("bad\ngood\n", out)
    assert.matches("bad\n[^\n]*queued\n[^\n]*phub.log_to: no connection\n$", errors)
  end)

  it("names the reason of an exit that ends the function at once", function()
    local _, _, errors = script([[
      local core = require "phub.core"
      phub.run(function()
        phub.log_to(function() process.exit "no connection" end)
        core.log("error", "bad")
        local last = core.log_last()
        for _ = 1, 1000 do
          if core.log_last() == last then process.sleep(1) end
        end
      end)]])
    assert.matches("phub.log_to: no connection\n$", errors)
  end)

  it("tells the function how many lines it had no room for", function()
    local _, out, errors = script([[
      local core = require "phub.core"
      phub.run(function()
        local main = process.self()
        phub.log_to(function(line) process.send(main, line.message) end)
        process.undisturbed(function()
          for i = 1, 1005 do core.log("error", "line " .. i) end
        end)
        print(process.receive(), process.receive())
      end)]])
    assert.equal("5 lines are missing here\tline 6\n", out, errors)
  end)
end)
