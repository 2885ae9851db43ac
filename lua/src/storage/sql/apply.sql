-- The operations of a batch, in the order of their ids, so that batches do not deadlock.
create or replace function phub.apply(h bigint, me bigint, kinds bigint[], ids bytea[], ns bigint[],
  ms bigint[], a_bytes bytea[], b_bytes bytea[]) returns bytea language plpgsql as $$
declare
  outcomes bytea := decode(repeat('00', cardinality(kinds)), 'hex');
  outcome int;
  ordered int[] := '{1}';
  i int;
  saved bytea; -- the id of the last child that was saved
  may_wait boolean := true;
begin
  if cardinality(ids) <> 1 then
    ordered := array(select n from unnest(ids) with ordinality u(id, n) order by id, n);
  end if;
  foreach i in array ordered loop
    if kinds[i] in (7, 15) then
      continue when ids[i] is distinct from saved;
      if kinds[i] = 7 and b_bytes[i] <> '' then -- RECORD
        insert into phub.record (hub, id, key, value) values (h, ids[i], a_bytes[i], b_bytes[i])
          on conflict (hub, id, digest) do update set value = excluded.value;
      elsif kinds[i] = 7 then
        delete from phub.record where hub = h and id = ids[i] and digest = sha256(a_bytes[i]);
      elsif b_bytes[i] <> '' then -- FIELDS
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
    if kinds[i] = 14 then -- IMPORT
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
    elsif kinds[i] = 12 then
      outcome := phub.close(h, ns[i], ms[i]);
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
