-- Loads a program for its declarations, whether it was written for `phub serve` or starts its actors itself.
local actor = require "phub.app.actor"
local core = require "phub.core"
local declare = require "phub.app.actor.declare"
local gateway = require "phub.app.gateway"
local main_chunk = require "phub.app.testing.main_chunk"
local phub = require "phub"

local declarations = {}

--- Sets `arg`, and lets `require` find the modules beside the file.
---@param file string
---@param arguments string[]
function declarations.prepare(file, arguments)
  local directory = file:match "^.*/" or "./"
  package.path = ("%s?.lua;%s?/init.lua;%s"):format(directory, directory, package.path)
  _G.arg = table.move(arguments, 1, #arguments, 1, { [0] = file })
end

--- Runs the program until it returns, or would start its actors or a gateway. Raises the program's error.
---@param program function
---@param arguments string[]
---@return boolean has_returned  false if the rest of the program has not run
function declarations.load(program, arguments)
  local loaded = core.future_new()
  local restore_require
  local has_returned = false
  local function finish()
    restore_require()
    loaded:resolve(true)
    core.sleep(math.huge)
  end
  rawset(actor --[[@as table]], "start", finish)
  rawset(gateway, "start", finish)
  rawset(phub, "run", function(fn, ...)
    local declares_types = fn and not require "phub.app.actor.base.registry".all()[1]
    if declares_types then fn(...) end
    finish()
  end)
  core.spawn(function()
    restore_require = main_chunk.let_modules_wait()
    local ok, err = pcall(program, table.unpack(arguments))
    restore_require()
    has_returned = ok
    if ok then finish() else loaded:reject(core.text(err)) end
  end)
  local ok, problem = loaded:await(math.huge)
  if not ok then error(problem, 0) end
  declare.check_complete()
  return has_returned
end

return declarations
