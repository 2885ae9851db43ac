-- The SQL of phub's own tables in the application's database.
--
-- A claim is deleted only an hour after the horizon has passed it. So a statement that misses a deleted claim sees a
-- horizon that refuses it, whatever the nodes' clocks show.
local claims = {}

--- doc/api/sql.md publishes this text.
claims.TABLES = [[
create table phub_sql.once (id text collate "C" primary key, began int8 not null, outcome bytea);
create index on phub_sql.once (began);
create table phub_sql.horizon (began int8 primary key, prunable int8 not null, moved_at timestamptz not null);
insert into phub_sql.horizon values (0, 0, 'epoch');
]]

--- IF NOT EXISTS would need privileges and locks even where there is nothing to do.
claims.CREATE = [[do $$ begin
  perform pg_advisory_xact_lock(1885894002);
  if not exists (select from pg_namespace where nspname = 'phub_sql') then create schema phub_sql; end if;
  if not exists (select from pg_tables where schemaname = 'phub_sql' and tablename = 'once') then
]] .. claims.TABLES .. "end if; end $$"

--- Waits for a rival with the same id. Returns its outcome, and whether the claim lies within the horizon.
claims.CLAIM = [[insert into phub_sql.once values ($1, $2) on conflict (id) do update set outcome = once.outcome
  returning outcome, began >= (select coalesce(max(began), 0) from phub_sql.horizon)]]

--- Unlike an UPDATE, this takes no predicate lock, by which unrelated serializable transactions would conflict.
claims.STORE = "insert into phub_sql.once values ($1, $2, $3) on conflict (id) do update set outcome = excluded.outcome"

--- A database that was made from a dump of the schema lacks the row. Without the lock, two nodes could add one each.
claims.LOCK = "select pg_advisory_xact_lock(1885894002)"
claims.ADD_HORIZON = "insert into phub_sql.horizon select 0, 0, 'epoch' where not exists (table phub_sql.horizon)"

--- Goes by the earlier of the node's clock ($1) and the server's.
claims.ADVANCE = [[update phub_sql.horizon set prunable = began, moved_at = now(),
  began = greatest(began, least($1, (extract(epoch from now()) * 1000)::int8) - $2)
  where moved_at < now() - interval '1 hour' and began = (select max(began) from phub_sql.horizon)]]

claims.PRUNE = [[delete from phub_sql.once where ctid = any(array(select ctid from phub_sql.once
  where began < (select max(prunable) from phub_sql.horizon) order by began limit 1000 for update skip locked))]]

--- A page of one owner's ids, after $2. A space follows the digest $1 in each, and "!" is the next character.
claims.OF_OWNER = [[select id from phub_sql.once where id > $2 and id < $1 || '!' and outcome <> $3
  order by id limit 1000]]

claims.REPLACE = "update phub_sql.once set outcome = $2 where id = any($1::text[])"

return claims
