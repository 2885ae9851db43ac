-- The record in PostgreSQL that a hub has been restored. A directory has that in its record of the cluster.
--
-- The first restore adds the table, and no format needs it. A user who may not do that restores without the record.
local core = require "phub.core"

local restored = {}

local RECORD = [[do $$ begin
  create table if not exists phub.restored (hub bigint primary key);
  insert into phub.restored select id from phub.hub where name = decode('%s', 'hex') on conflict do nothing;
exception when insufficient_privilege then end $$]]

--- The last statement of a restore's transaction.
---@param hub_id string
---@return string
function restored.statement(hub_id) return RECORD:format(core.hex_encode(hub_id)) end

---@param database phub.hub.connection
---@param ms number  for each query
---@return boolean?
---@return phub.error?
function restored.read(database, ms)
  local rows, err = database:run({ { "select 1 where to_regclass('phub.restored') is not null" } }, ms)
  if rows and rows[1] then
    local number = tostring((core.find_database(database.hub_id)))
    rows, err = database:run({ { "select 1 from phub.restored where hub = $1", number } }, ms)
  end
  return rows and rows[1] ~= nil, err
end

return restored
