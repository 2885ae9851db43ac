-- Errors of a cluster, which a test runner should report at a line of the test.
local program = require "phub.internal.program"

local errors = {}

---@class phub.testing.line
---@field source string  as debug.getinfo names it
---@field number integer

---@class phub.testing.failure
---@field error any
---@field fails? boolean  an assertion has failed, which busted tells from an error
---@field line? phub.testing.line  on the node

-- The program's lines on the stack, the innermost first. A runaway recursion is not followed to its end.
---@return phub.testing.line[]
local function program_lines()
  local lines = {}
  for level = 2, 200 do
    local info = debug.getinfo(level, "Sl")
    if not info then break end
    if program.owns(info) then table.insert(lines, { source = info.source, number = info.currentline }) end
  end
  return lines
end

--- On a node: the line that the function of `run` has reached.
---@return phub.testing.line?
function errors.outermost_line() return table.remove(program_lines()) end

-- Busted reports the innermost Lua frame for an error without a position. The error must reach `pcall` unchanged, so it
-- is raised by a frame that has the test's file and line.
---@param line? phub.testing.line
---@param fn function
local function call_at(line, fn, ...)
  if not line then return fn(...) end
  local code = ("\n"):rep(line.number - 1) .. "(...)(select(2, ...))"
  assert(load(code, line.source, "t", { select = select }))(fn, ...)
end

---@param failure phub.testing.failure
function errors.raise(failure)
  local line = program_lines()[1]
  local is_in_same_file = line and failure.line and failure.line.source == line.source
  if is_in_same_file then line = failure.line end
  local luassert = failure.fails and package.loaded.luassert
  if luassert then call_at(line, luassert, false, failure.error, luassert:level(-1)) end
  call_at(line, error, failure.error, 0)
end

--- Raises a message that begins with the test's line.
---@param format string
---@param ... any
function errors.fail(format, ...)
  local place = program.place()
  error((place and place .. ": " or "") .. format:format(...), 0)
end

--- Raises unless the node can obey this method.
---@param node table  a phub.testing.node
---@param method string
function errors.check_up(node, method)
  local up, paused = node.cluster.world:is_up(node.number)
  if not up or (paused and method ~= "resume" and method ~= "kill") then
    errors.fail("'%s': %s %s", method, node.name, up and "is paused" or "does not run")
  end
end

--- Makes each method of a class say so when it is called with a dot.
---@param class table
---@param variable string  for the example
function errors.require_colon(class, variable)
  for name, method in pairs(class) do
    if not name:find "^__" then
      class[name] = function(self, ...)
        local is_instance = type(self) == "table" and self[name] ~= nil
        if not is_instance then errors.fail("call %s with a colon, as in %s:%s(...)", name, variable, name) end
        return method(self, ...)
      end
    end
  end
end

return errors
