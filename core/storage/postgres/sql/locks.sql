-- A write locks the rows that it will change before it changes any, and never waits for them here.
-- A lock of an outsider then delays only its own child, instead of failing the batch.

-- Locks what a deletion of the child would remove: its fields, and its first `most` records from the
-- digest `low` on. False: another transaction has locked one of them.
create or replace function phub.lock_parts(h bigint, child_id bytea, low bytea, most int)
returns boolean language plpgsql as $$
declare
  tids constant tid[] := array(select ctid from phub.record
    where hub = h and id = child_id and digest >= low order by digest limit most);
begin
  perform from phub.fields where hub = h and id = child_id for update skip locked;
  if not found and exists (select from phub.fields where hub = h and id = child_id) then
    return false;
  end if;
  return cardinality(tids) = (select count(*) from (
    select from phub.record where ctid = any (tids) for update skip locked) locked);
end $$;

-- Locks the rows that phub.erase deletes. If the child has over 1,000 records, phub.purge deletes those.
create or replace function phub.lock_for_erase(h bigint, child_id bytea) returns boolean
language plpgsql as $$
begin
  perform from phub.record where hub = h and id = child_id offset 1000 limit 1;
  return phub.lock_parts(h, child_id, '', case when found then 0 else 1000 end);
end $$;

-- Locks the page of a tombstone that phub.purge removes next.
create or replace function phub.lock_for_purge(h bigint, child_id bytea) returns boolean
language plpgsql as $$
begin
  return phub.lock_parts(h, child_id,
    (select int8send(start) from phub.child where hub = h and id = child_id), 5000);
end $$;

-- Locks the child's row in phub.static, if it has one.
create or replace function phub.lock_static(h bigint, child_id bytea) returns boolean
language plpgsql as $$
begin
  perform from phub.static where hub = h and id = child_id for no key update skip locked;
  return found or not exists (select from phub.static where hub = h and id = child_id);
end $$;

-- Locks the existing rows of a batch's RECORD and FIELDS operations, as strongly as the change needs.
-- Returns for each operation the place (ctid) of its row: null if it has none, and (0,0) if another
-- transaction has locked it.
create or replace function phub.lock_changes(h bigint, kinds bigint[], ids bytea[], a_bytes bytea[],
  b_bytes bytea[]) returns tid[] language plpgsql as $$
begin
  return array(select case kind
      when 7 then (select coalesce(case when u.b = ''
          then (select ctid from phub.record where ctid = r.ctid for update skip locked)
          else (select ctid from phub.record where ctid = r.ctid for no key update skip locked) end, '(0,0)')
        from phub.record r where r.hub = h and r.id = u.id and r.digest = sha256(u.a))
      when 15 then (select coalesce(case when u.b = ''
          then (select ctid from phub.fields where ctid = f.ctid for update skip locked)
          else (select ctid from phub.fields where ctid = f.ctid for no key update skip locked) end, '(0,0)')
        from phub.fields f where f.hub = h and f.id = u.id) end
    -- In a select list, unnest does not copy large values to temporary files.
    from (select unnest(kinds) as kind, unnest(ids) as id, unnest(a_bytes) as a, unnest(b_bytes) as b) u);
end $$;
