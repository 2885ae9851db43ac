-- For `phub serve --dev`: prints the lines of `phub tail` for this node, without ever blocking the node.
local core = require "phub.core"
local lines = require "phub.command.base.lines"
local out = require "phub.command.base.print"
local process = require "phub.process"
local tail = require "phub.app.actor.observe.tail"

local STDOUT, LOOK_MS = 1, 100

-- A pipe that is ready takes 4 KiB at once, which is more than a line has.
local function write(text)
  if not process.wait_fd(STDOUT, "w") then return end
  out.line(text)
  out.flush()
end

return function()
  local tap, cursor = tail.open {}, nil
  process.spawn(function()
    while true do
      process.sleep(LOOK_MS)
      local batch = tap:take(cursor)
      cursor = batch.cursor
      tap:take(cursor) -- makes room
      for _, line in ipairs(batch.lines) do write(lines.method(line)) end
      if batch.lost > 0 then write(lines.lost(batch.lost, core.node_self())) end
    end
  end)
end
