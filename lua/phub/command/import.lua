-- `phub import`: moves a hub from SQLite to PostgreSQL (lua/src/storage/import.c).
local command = require "phub.command"
local out = require "phub.command.base.print"

local HINTS = {
  storage_incomplete = "give the folders of all nodes: phub import FOLDER... URL. If that is not enough, start all " ..
    "nodes, wait until `phub ready` succeeds, and stop them again",
}

return {
  summary = "copies a hub from the folders of its storages into a PostgreSQL database",
  notes = [[
Stop all nodes first, and give the folder of each. The folders are not changed, and the import is one
transaction. URL is any connection string of libpq, or env:NAME for a variable that holds one. A password on the
command line is refused.]],
  arguments = "FOLDER... URL",
  least = 2,
  most = math.huge,
  asks = false,
  run = function(given)
    require "phub"
    for i = 1, #given - 1 do
      if require "phub.hub.storage".is_url(given[i]) then return command.misused "import: FOLDER URL expected" end
    end
    local target, problem = require "phub.command.base.storage_argument".read(given[#given])
    if problem then return command.misused("import: " .. problem) end
    given[#given] = target
    local hub, children, states = require "phub.core".storage_import(table.unpack(given))
    if hub then
      out.line(out.plain(("hub %s is imported: %d children, %d saved states"):format(hub, children, states)))
      return command.DONE
    end
    local err = children --[[@as phub.error]]
    out.complain(tostring(err))
    if HINTS[err.code] then out.complain(HINTS[err.code]) end
    return command.NO
  end,
}
