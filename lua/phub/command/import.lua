-- `phub import`: moves a hub from SQLite to PostgreSQL (lua/src/storage/import.c).
local command = require "phub.command"
local out = require "phub.command.print"

local HINTS = {
  storage_incomplete = "start all nodes, stop them one by one, and import the folder of the last one",
}

return {
  summary = "copies a hub from the folder of its storage into a PostgreSQL database",
  notes = [[
Stop the nodes one by one first, and give the folder of the last one. The folder is not changed, and the import is one
transaction. URL is any connection string of libpq. Put its password into PGPASSWORD or ~/.pgpass, where other users
cannot see it.]],
  arguments = "FOLDER URL",
  least = 2,
  most = 2,
  asks = false,
  run = function(given)
    require "phub"
    if require "phub.hub.storage".is_url(given[1]) then return command.misused "import: FOLDER URL expected" end
    local hub, children, states = require "phub.core".storage_import(given[1], given[2])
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
