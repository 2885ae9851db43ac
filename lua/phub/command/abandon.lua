local command = require "phub.command"
local out = require "phub.command.print"
local stuck = require "phub.inspect.stuck"

local WAIT_MS = 15000

return {
  summary = "discards a suspended or hanging callback, or a failing cast, of an exactly_once child",
  notes = [[
The calls that the callback has made are not undone: the command prints them, so that you can repair their effects.
A child without a suspended callback loses its oldest failing cast instead, or else a callback that has run
for a second and is not waiting for a call.]],
  arguments = "ID",
  least = 1,
  asks = true,
  options = { hub = { value = "ID", help = "the child's hub, if several hubs have a child with this id" } },
  run = function(given, node)
    local discarded, err = node:ask({ "abandon", given[1], given.hub }, WAIT_MS)
    if not discarded then return command.failed(err) end
    if given.json then return out.json(discarded) end
    local callback = discarded.suspended
    local what = callback and "callback, which failed with: " .. callback.error or
      stuck.cast_text(discarded.failing_casts[1])
    out.line(out.plain(("%s has discarded its %s"):format(given[1], what)))
    for _, line in ipairs(callback and callback.journal or {}) do out.line(out.plain("  " .. line)) end
  end,
}
