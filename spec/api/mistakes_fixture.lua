-- What mistakes_spec.lua shares with its counterpart in spec/app.
local folders = require "spec.support.folders"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

-- The code runs three times, so each warning has the chance to repeat itself.
local PROGRAM = [[
package.path = arg[0]:gsub("main", "?") .. ";" .. package.path
local phub = require "phub"
local process, gen_server = phub.process, phub.gen_server
local hub = assert(phub.start_link { hub_id = "h" })
local function start(id, ...) return hub:start_child({ id = id, start = { ... } }, { awaitable = true }):await() end
local function server(module)
  module.init = module.init or function() return { n = 0 } end
  return gen_server.start(module, 0)
end
phub.run(function() for round = 1, 3 do
  local id = "c" .. round
%s
  process.sleep(5)
end end)
]]

local function line_of(text)
  local before = text:match "^(.-)%-%-!"
  return before and select(2, before:gsub("\n", "")) + 1
end

-- Returns the result, the lines on stderr, and the marked place.
local function run(main, module)
  local folder = folders.new()
  folders.write(folder .. "/main.lua", main)
  folders.write(folder .. "/child.lua", module or "")
  local program = os_process.script(folder .. "/main.lua", { env = { PHUB_LOG = "warn" } })
  local result, lines = program:wait(), {}
  for line in logs.without_slowness(program.errors):gmatch "[^\n]+" do table.insert(lines, line) end
  if line_of(main) then return result, lines, "main.lua:" .. line_of(main) end
  return result, lines, line_of(module or "") and "child.lua:" .. line_of(module)
end

local function warns(name, cause, code, module)
  it(name, function()
    local result, lines, place = run(PROGRAM:format(code), module)
    local all, warnings = table.concat(lines, "\n"), {}
    assert.same({ code = 0 }, result, all)
    for _, line in ipairs(lines) do
      if not line:find "error: process .* crashed" then table.insert(warnings, line) end
    end
    assert.equal(1, #warnings, all)
    assert.matches(cause, warnings[1])
    assert.matches(place .. ": ", warnings[1], 1, true)
  end)
end

return { PROGRAM = PROGRAM, run = run, warns = warns }
