-- The command `phub`, as real OS processes.
--
--   local process = commands.phub { "run", "main.lua", "--name", commands.name() .. "@127.0.0.1" }
--   teardown(commands.finish)
local uv = require "luv"
local folders = require "spec.support.folders"
local name_number = require "spec.support.name_number"
local os_process = require "spec.support.os_process"

local commands = { MS = 60000 }

local processes, count = {}, 0

--- `commands.finish` kills this process.
function commands.own(process)
  processes[#processes + 1] = process
  return process
end

--- Runs the command of this tree, or that of the built `tree` of another release.
function commands.phub(args, options, tree)
  options = options or {}
  options.args = args
  if tree then
    options.env.LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;;"):format(tree, tree)
    options.env.LUA_CPATH = tree .. "/build/release/?.so;;"
  end
  return commands.own(os_process.script((tree or uv.cwd()) .. "/lua/bin/phub", options))
end

--- A name that no other node of this host has.
function commands.name()
  count = count + 1
  return ("gateway%d_%d_"):format(name_number, count)
end

function commands.finish()
  for _, process in ipairs(processes) do process:kill() end
  processes = {}
  os_process.finish()
  folders.remove()
end

return commands
