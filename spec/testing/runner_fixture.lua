-- What runner_spec.lua shares with its counterpart in spec/app.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local FILES = {
  ["tickets.lua"] = [[
    local tickets, last = {}, 0
    function tickets.take() last = last + 1 return last end
    return tickets]],
  ["lockers.lua"] = [[
    local Locker = require "phub.actor"("locker", { state = { parcels = 0 } })
    function Locker:put() self.parcels = self.parcels + 1 return self.parcels end
    return Locker]],
  ["depot.lua"] = [[
    local Shelf = require "phub.actor"("shelf", {})
    function Shelf:size() return 3 end
    return { Shelf = Shelf, label = function(name) return "shelf " .. name end }]],
}

-- Runs a program in a folder with these files. Returns what it prints.
local function run(text, env)
  local folder = folders.new()
  for name, source in pairs(FILES) do folders.write(folder .. "/" .. name, source) end
  folders.write(folder .. "/test.lua", ("package.path = %q .. package.path "):format(folder .. "/?.lua;") .. text)
  local program = os_process.script(folder .. "/test.lua", { env = env })
  local result = program:wait(120000)
  assert.same({ code = 0 }, result, program.out .. program.errors)
  return (program.out:gsub("[^%s]*/test%.lua", "test.lua"))
end

return { run = run }
