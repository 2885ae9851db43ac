local command = require "phub.command"
local out = require "phub.command.base.print"

return {
  summary = "builds the indexes that the actor types declare, in PostgreSQL",
  notes = "Run it after a deploy that changes an index. Actors keep working meanwhile, and it is safe to repeat.",
  asks = true,
  options = { drop = { help = "also drop the indexes that the node's code no longer declares" } },
  run = function(given, node)
    local report, err = node:ask({ "build_indexes", given.drop or false }, math.huge)
    if err then return command.failed(err) end
    if given.json then return out.json(report or {}) end
    if not report then return out.line "the actors are not stored in PostgreSQL, and need no indexes" end
    if not report[1] then return out.line "no actor type declares an index" end
    local lines = { { "TYPE", "FIELDS", "STATUS", "NAME" } }
    for i, index in ipairs(report) do
      lines[i + 1] = { index.type or "", table.concat(index.fields or {}, ","), index.status, index.name }
    end
    out.columns(lines)
  end,
}
