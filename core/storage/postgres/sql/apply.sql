-- The operations at the positions `ordered`, one at a time. Returns `outcomes` with theirs.
-- `places` is the result of phub.lock_changes. A place is outdated once the batch has changed its row.
create or replace function phub.apply_each(h bigint, me bigint, kinds bigint[], ids bytea[],
  ns bigint[], ms bigint[], a_bytes bytea[], b_bytes bytea[], places tid[], ordered int[], outcomes bytea)
returns bytea language plpgsql as $$
declare
  outcome int;
  i int;
  saved bytea; -- the id of the last child that was saved
  may_wait boolean := true;
begin
  foreach i in array ordered loop
    if kinds[i] in (7, 15) then
      continue when ids[i] is distinct from saved;
      if kinds[i] = 7 and b_bytes[i] <> '' then -- RECORD
        if places[i] is not null then
          update phub.record set value = b_bytes[i] where ctid = places[i];
          continue when found;
        end if;
        insert into phub.record (hub, id, key, value) values (h, ids[i], a_bytes[i], b_bytes[i])
          on conflict (hub, id, digest) do update set value = excluded.value;
      elsif kinds[i] = 7 then
        delete from phub.record where hub = h and id = ids[i] and digest = sha256(a_bytes[i]);
      elsif b_bytes[i] <> '' then -- FIELDS
        if places[i] is not null then
          update phub.fields set version = ns[i], type = convert_from(a_bytes[i], 'UTF8'),
            fields = convert_from(b_bytes[i], 'UTF8')::jsonb where ctid = places[i];
          continue when found;
        end if;
        insert into phub.fields (hub, id, version, type, fields) values (h, ids[i], ns[i],
            convert_from(a_bytes[i], 'UTF8'), convert_from(b_bytes[i], 'UTF8')::jsonb)
          on conflict (hub, id) do update
            set version = excluded.version, type = excluded.type, fields = excluded.fields;
      else
        delete from phub.fields where hub = h and id = ids[i];
      end if;
      continue;
    end if;

    outcome := null;
    if kinds[i] in (0, 14) then -- a save that phub.apply has taken out, and IMPORT
      continue;
    elsif kinds[i] = 6 and kinds[i - 1] = 14 then
      insert into phub.child (hub, id, start, due, lingers, spec, meta, state)
        values (h, ids[i], ms[i - 1], nullif(ns[i - 1], 9223372036854775807), ms[i] = 1,
          a_bytes[i - 1], nullif(b_bytes[i - 1], ''), nullif(a_bytes[i], ''));
      outcome := 1;
    elsif kinds[i] = 6 then -- The usual SAVE takes one statement.
      update phub.child set state = a_bytes[i], lingers = ms[i] = 1
        where ctid = (select ctid from phub.child where hub = h and id = ids[i]
          and owner = me and coalesce(due, 0) <> -3 for no key update skip locked);
      if found then outcome := 1; end if;
    elsif kinds[i] = 17 then -- The usual KEEP only locks the row.
      perform from phub.child where hub = h and id = ids[i] and owner = me
        and coalesce(due, 0) <> -3 and lingers = (ms[i] = 1) for no key update skip locked;
      outcome := 1;
      if not found then
        outcome := phub.change(h, me, 6, ids[i], 0, ms[i],
          (select state from phub.child where hub = h and id = ids[i]), '', may_wait);
        may_wait := may_wait and outcome <> 5;
      end if;
    elsif kinds[i] = 9 then -- The usual RELEASE takes one statement.
      update phub.child set owner = 0, due = nullif(ns[i], 9223372036854775807)
        where ctid = (select ctid from phub.child where hub = h and id = ids[i]
          and owner = me and (coalesce(due, 0) = 0 or (due = -2 and state is not null))
          for no key update skip locked);
      if found then outcome := 1; end if;
    elsif kinds[i] = -1 then
      outcome := phub.take(h, me, ids[i], ns[i], a_bytes[i], b_bytes[i]);
    elsif kinds[i] = -2 then
      outcome := phub.audit(h, ns[i], ms[i]);
    elsif kinds[i] = -3 then -- ACCEPT
      delete from phub.loss where hub = h and number <= ns[i];
      outcome := 1;
    elsif kinds[i] = 12 then
      outcome := phub.close(h, ns[i], ms[i]);
    elsif kinds[i] = 19 then
      outcome := phub.convert_to(greatest(ns[i], 4), ms[i] = 1); -- 0.10.0 sends no format.
    elsif kinds[i] = 18 then
      perform phub.set_uptime(h, ns[i], a_bytes[i]);
      continue;
    end if;
    if outcome is null then
      outcome := phub.change(h, me, kinds[i], ids[i], ns[i], ms[i], a_bytes[i], b_bytes[i],
        may_wait);
      may_wait := may_wait and outcome <> 5;
    end if;
    if kinds[i] in (6, 17) and outcome = 1 then saved := ids[i]; end if;
    outcomes := set_byte(outcomes, i - 1, outcome);
  end loop;
  return outcomes;
end $$;

-- The RECORD and FIELDS operations of children whose rows are locked. The last change of a record
-- counts. "is true" turns a join with `saved` into a hashed lookup.
create or replace function phub.apply_parts(h bigint, saved bytea[], kinds bigint[], ids bytea[],
  ns bigint[], a_bytes bytea[], b_bytes bytea[], places tid[]) returns void language plpgsql as $$
begin
  if 7 = any (kinds) then
    with latest as (
      select distinct on (id, a) id, a, b, place
      from unnest(kinds, ids, a_bytes, b_bytes, places) with ordinality u(kind, id, a, b, place, n)
      where kind = 7 and (id in (select unnest(saved))) is true order by id, a, n desc
    ), removed as (
      delete from phub.record where ctid = any (array(select place from latest where b = ''))
    ), updated as (
      update phub.record r set value = l.b from latest l
        where l.place is not null and l.b <> '' and r.ctid = l.place
    )
    insert into phub.record (hub, id, key, value)
      select h, id, a, b from latest where place is null and b <> '';
  end if;
  if 15 = any (kinds) then
    with latest as (
      select distinct on (id) id, version, a, b, place
      from unnest(kinds, ids, ns, a_bytes, b_bytes, places)
        with ordinality u(kind, id, version, a, b, place, n)
      where kind = 15 and (id in (select unnest(saved))) is true order by id, n desc
    ), removed as (
      delete from phub.fields where ctid = any (array(select place from latest where b = ''))
    ), updated as (
      update phub.fields f set version = l.version, type = convert_from(l.a, 'UTF8'),
          fields = convert_from(l.b, 'UTF8')::jsonb
        from latest l where l.place is not null and l.b <> '' and f.ctid = l.place
    )
    insert into phub.fields (hub, id, version, type, fields)
      select h, id, version, convert_from(a, 'UTF8'), convert_from(b, 'UTF8')::jsonb
      from latest where place is null and b <> '';
  end if;
end $$;

-- The SAVE and KEEP operations whose rows are held and can be locked at once, with their parts.
-- Returns their positions and ids.
create or replace function phub.apply_saves(h bigint, me bigint, kinds bigint[], ids bytea[],
  ns bigint[], ms bigint[], a_bytes bytea[], b_bytes bytea[], places tid[],
  out done int[], out saved bytea[])
language plpgsql as $$
begin
  with locked as materialized (
    select u.*, (select ctid from phub.child c where c.hub = h and c.id = u.id and c.owner = me
        and coalesce(c.due, 0) <> -3 and (u.kind = 6 or c.lingers = (u.m = 1))
        for no key update skip locked) as place
    from unnest(kinds, ids, ms, a_bytes) with ordinality u(kind, id, m, a, n) where kind in (6, 17)
  ), updated as ( -- No index has ctid, so this join is always a loop of lookups.
    update phub.child c set state = l.a, lingers = l.m = 1
      from locked l where l.kind = 6 and c.ctid = l.place returning l.n, l.id
  )
  select coalesce(array_agg(n), '{}'), coalesce(array_agg(id), '{}') into done, saved from (
    select n, id from updated
    union all select n, id from locked where kind = 17 and place is not null) held;
  perform phub.apply_parts(h, saved, kinds, ids, ns, a_bytes, b_bytes, places);
end $$;

-- The operations of a batch. Those that may wait for a row run in the order of their ids, so that
-- batches do not deadlock. No save waits for a row of its session, so many saves follow as a set.
create or replace function phub.apply(h bigint, me bigint, kinds bigint[], ids bytea[], ns bigint[],
  ms bigint[], a_bytes bytea[], b_bytes bytea[]) returns bytea language plpgsql as $$
declare
  outcomes bytea := decode(repeat('00', cardinality(kinds)), 'hex');
  ordered int[] := '{1}';
  -- Sets copy their values several times, and beyond work_mem to temporary files.
  suits_sets constant boolean := cardinality(kinds) >= 16
    and pg_column_size(a_bytes) < 1000000 - pg_column_size(b_bytes);
  places tid[];
  saves record;
  i int;
begin
  if kinds && '{7, 15}' and not 14 = any (kinds) then
    places := phub.lock_changes(h, kinds, ids, a_bytes, b_bytes);
  end if;
  if '(0,0)' = any (places) then -- Without its save, the parts of a child are ignored.
    for i in select n from unnest(kinds, ids) with ordinality u(kind, id, n)
      where kind in (6, 17)
        and (id in (select id from unnest(ids, places) p(id, place) where place = '(0,0)')) is true
    loop
      kinds[i] := 0;
      outcomes := set_byte(outcomes, i - 1, 5);
    end loop;
  end if;

  if not suits_sets or 14 = any (kinds) or not kinds && '{6, 17}' then
    if cardinality(ids) <> 1 then
      ordered := array(select n from unnest(ids) with ordinality u(id, n) order by id, n);
    end if;
    return phub.apply_each(h, me, kinds, ids, ns, ms, a_bytes, b_bytes, places, ordered, outcomes);
  end if;

  if not kinds <@ '{6, 7, 15, 17}' then
    ordered := array(select n from unnest(kinds, ids) with ordinality u(kind, id, n)
      where kind not in (6, 7, 15, 17) order by id, n);
    outcomes := phub.apply_each(h, me, kinds, ids, ns, ms, a_bytes, b_bytes, places, ordered, outcomes);
  end if;
  saves := phub.apply_saves(h, me, kinds, ids, ns, ms, a_bytes, b_bytes, places);
  foreach i in array saves.done loop
    outcomes := set_byte(outcomes, i - 1, 1);
  end loop;
  if cardinality(saves.done) = cardinality(array_positions(kinds, 6) || array_positions(kinds, 17)) then
    return outcomes;
  end if;
  ordered := array(select n from unnest(kinds, ids) with ordinality u(kind, id, n)
    where kind in (6, 7, 15, 17) and id not in (select unnest(saves.saved)) order by id, n);
  return phub.apply_each(h, me, kinds, ids, ns, ms, a_bytes, b_bytes, places, ordered, outcomes);
end $$;
