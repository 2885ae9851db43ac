-- `phub types`: declarations of a program's actors, for TypeScript or LuaLS.
local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.base.print"

local types = {
  summary = "prints the types of a file of actors, for TypeScript or LuaLS",
  notes = [[
Needs no cluster. The top level of FILE runs until it would start its actors, and its output goes to standard error:
  phub types app.lua > types/app.d.ts
  phub types --lua app.lua > types/app.lua
  phub types --package phub-client app.lua && npm install ./phub-client]],
  arguments = "FILE [ARG...]",
  least = 1,
  most = math.huge,
  asks = false,
  options = {
    lua = { help = "print LuaLS definitions of the types, references and tasks instead" },
    package = { value = "DIR", help = "write the JavaScript client with these types there, as a package for npm" },
  },
}

--- Runs the program's top level. Call it in a process. Afterwards, this OS process cannot start a node.
---@param file string
---@param arguments string[]
---@return phub.actor.definition[]?
---@return string? problem
function types.load(file, arguments)
  local program, problem = loadfile(file)
  if not program then return nil, problem end
  local sandbox = require "phub.app.command.check.sandbox"
  sandbox.NO_REQUESTS = "phub types sends no requests"
  local _ <close> = sandbox.enter(true)
  local ok, err = pcall(sandbox.load, program, file, arguments)
  if not ok then return nil, tostring(err) end
  local defs = require "phub.app.actor.base.registry".all()
  if not defs[1] then return nil, file .. " declares no actor type" end
  return defs
end

---@param defs phub.actor.definition[]
---@return string
function types.typescript(defs) return require "phub.app.command.types.typescript"(defs) end

---@param defs phub.actor.definition[]
---@return string
function types.lua(defs) return require "phub.app.command.types.luals"(defs) end

---@param given table
---@param text string
---@return string? problem
local function write(given, text)
  if given.package then return require "phub.app.command.types.package"(given.package, text) end
  out.line(text:sub(1, -2))
end

---@param given table
---@return integer
local function print_types(given)
  if given.package == "" or given.package and given.lua then
    out.complain "--package needs a directory, and cannot be combined with --lua"
    return command.WRONG_USE
  end
  local defs, problem = types.load(given[1], { table.unpack(given, 2) })
  if not defs then
    for line in assert(problem):gmatch "[^\t\n]+" do out.complain(line) end
    return core.real_path(given[1]) and command.NO or command.WRONG_USE
  end
  local text = given.lua and types.lua(defs) or types.typescript(defs)
  local why = write(given, text)
  if not why then return command.DONE end
  out.complain("the types cannot be written: " .. why)
  return command.NO
end

---@param given table
---@return integer
function types.run(given) return require "phub".run(print_types, given) or command.NO end

return types
