-- A reader that keeps all writes of a storage in its write-ahead log, which a real node empties after some seconds.
local os_process = require "spec.support.os_process"

local log_keeper = {}

local READ = [[
PRAGMA page_size = 1024; PRAGMA auto_vacuum = FULL; PRAGMA journal_mode = WAL; PRAGMA wal_checkpoint(TRUNCATE);
BEGIN; SELECT 'reads', count(*) FROM sqlite_master;
]]

--- For a folder that no hub has open. The reader ends by a kill, which leaves the files as they are.
---@param folder string
---@return table  to be closed
function log_keeper.start(folder)
  local reader = os_process.start("sqlite3", { args = { folder .. "/hub.db" }, env = { LD_PRELOAD = false } })
  reader:write(READ)
  reader:expect("^reads", 60000)
  return setmetatable({}, { __close = function() reader:kill() end })
end

return log_keeper
