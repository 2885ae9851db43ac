-- PH_DB_SET_UPTIME and PH_DB_UPTIME. No format needs the table: without it, or without the right to
-- use it, idempotency keys only last longer after a restart of all nodes.
create table if not exists phub.uptime (
  hub bigint primary key,
  ms bigint not null,
  value bytea not null
) with (fillfactor = 20);

-- All members write at the same moment. The advisory lock lets one through, and delays no other.
create or replace function phub.set_uptime(h bigint, n bigint, a bytea) returns void
language plpgsql as $$
begin
  update phub.child set due = due where false; -- fails if no child can be written
  if has_table_privilege('phub.uptime', 'update') and pg_try_advisory_xact_lock(h) then
    perform from phub.uptime where hub = h for no key update skip locked;
    if not found and exists (select from phub.uptime where hub = h) then return; end if; -- locked
    insert into phub.uptime as u values (h, n, a)
      on conflict (hub) do update set ms = n, value = a where u.ms <= n;
  end if;
end $$;
