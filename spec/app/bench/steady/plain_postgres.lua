-- The baseline: keyed writes and orders in plain PostgreSQL, each as one prepared statement in one round trip.
local plain = {}

plain.SCHEMA = [[
  create table accounts (id text primary key, count int not null);
  create table orders (id text primary key, is_paid boolean not null);
  create table keys (key text primary key, reply int, stored timestamptz not null default now());
  create index on keys (stored);
  insert into accounts select 'stock' || n, 0 from generate_series(1, %d) n;
  insert into accounts select 'wallet' || n, 0 from generate_series(1, %d) n;]]

plain.EXPIRE = "delete from keys where stored < now() - interval '%d seconds'"

-- A key that was used before fails the statement, and with it the updates.
local STATEMENTS = {
  write = [[
    with added as (update accounts set count = count + 1 where id = $2 returning count)
    insert into keys (key, reply) select $1, count from added returning reply]],
  order = [[
    with added as (update accounts set count = count + 1 where id in ($3, $4)),
      placed as (insert into orders values ($2, true))
    insert into keys (key, reply) values ($1, 1) returning reply]],
}

local function message(kind, body) return kind .. (">I4"):pack(#body + 4) .. body end

local STARTUP = message("", (">I2I2zzzzz"):pack(3, 0, "user", "phub", "database", "postgres", ""))
local SYNC = message("S", "")
local EXECUTE = message("E", (">zI4"):pack("", 0)) .. SYNC
local READY = message("Z", "I")

--- The request that executes a prepared statement.
function plain.execute(name, ...)
  local count = select("#", ...)
  local parameters = (">s4"):rep(count):pack(...)
  return message("B", (">zzI2I2"):pack("", name, 0, count) .. parameters .. "\0\0") .. EXECUTE
end

local function judge(response)
  if response:sub(-#READY) ~= READY then return nil end
  return response:find("SERROR\0", 1, true) and "failed" or "done"
end

--- The first column of the first row in a response.
function plain.value_of(response)
  local at = 1
  while response:sub(at, at) ~= "D" do at = at + 1 + (">I4"):unpack(response, at + 1) end
  return (select(2, (">I2s4"):unpack(response, at + 5))) --[[@as string]]
end

--- PostgreSQL's extended query protocol, on connections that have prepared these statements.
---@param statements table<string, string>  by name
---@return bench.protocol
function plain.protocol_of(statements, encode)
  local parses = {}
  for name, text in pairs(statements) do table.insert(parses, message("P", (">zzI2"):pack(name, text, 0))) end
  return { greetings = { STARTUP, table.concat(parses) .. SYNC }, encode = encode, judge = judge }
end

--- A request is the parameters after the key.
---@param work "write"|"order"
---@return bench.protocol
function plain.protocol(work)
  return plain.protocol_of({ work = STATEMENTS[work] }, function(...) return plain.execute("work", ...) end)
end

return plain
