-- PH_DB_TAKE. It answers BUSY instead of waiting for a locked row, and the hub then uses a plain lookup.
-- Like CREATE, it does wait for an uncommitted insertion of the same id.
create or replace function phub.take(h bigint, me bigint, child_id bytea, token bigint, a bytea,
  b bytea) returns int language plpgsql as $$
begin
  update phub.child set owner = me, due = 0
    where ctid = (select ctid from phub.child where hub = h and id = child_id
      and owner = 0 and coalesce(due, 0) >= 0 for no key update skip locked);
  if found then return 1; end if;
  insert into phub.child (hub, id, start, owner, due, spec, meta)
    select h, child_id, token, me, -2, a, nullif(b, '')
    where not exists (select from phub.child where hub = h and id = child_id)
    on conflict do nothing;
  return case when found then 7 else 2 end;
end $$;
