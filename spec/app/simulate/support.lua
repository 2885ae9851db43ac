local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local testing = require "phub.testing"

local support = { finish = gateway.finish }

--- A folder with app.lua, whose lines keep their numbers, and rules.lua.
function support.save(app, rules)
  local folder = folders.new()
  folders.write(folder .. "/app.lua", 'local actor = require "phub.actor"; ' .. app)
  folders.write(folder .. "/rules.lua", rules or "return {}")
  return folder
end

--- The exit code, the output and the errors of the command.
function support.simulate(folder, words, env)
  local args = { "simulate", "app.lua", "--rules", "rules.lua" }
  for word in (words or ""):gmatch "%S+" do table.insert(args, word) end
  local process = gateway.phub(args, { cwd = folder, env = env })
  return process:wait(600000).code, process.out, process.errors
end

--- A script that calls box:go() once, or has these steps.
function support.script(app, rules, steps)
  local folder = support.save(app, rules)
  return { app = folder .. "/app.lua", rules = folder .. "/rules.lua",
    steps = steps or { { "call", type = "box", name = "a", method = "go", user = "ann", id = 1 } } }
end

--- An application on two lines: these options of the type, and this body of box:go().
function support.box(body, options)
  return ('local Box = actor("box", { public = { go = "" }, allow = function() return true end, %s })\n' ..
    "function Box:go() %s end\n"):format(options or "", body)
end

function support.go(name, id, overlap)
  return { "call", type = "box", name = name, method = "go", user = "ann", id = id, overlap = overlap }
end

--- "passes", or the error of testing.replay without its folders.
function support.replay(...)
  local _, err = pcall(testing.replay, support.script(...))
  return err and (err:gsub("%S*/", "")) or "passes"
end

return support
