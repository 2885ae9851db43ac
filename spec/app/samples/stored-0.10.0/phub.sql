--
-- PostgreSQL database dump
--



SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: phub; Type: SCHEMA; Schema: -; Owner: -
--

CREATE SCHEMA phub;


--
-- Name: admit(bigint); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.admit(readable bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
begin
  if readable < 4 then perform pg_advisory_xact_lock_shared(1885893987); end if;
  if readable < (select version from phub.format) then
    raise 'the schema phub has format %, which this release of phub cannot read. Upgrade this node',
      (select version from phub.format);
  end if;
end $$;


--
-- Name: apply(bigint, bigint, bigint[], bytea[], bigint[], bigint[], bytea[], bytea[]); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.apply(h bigint, me bigint, kinds bigint[], ids bytea[], ns bigint[], ms bigint[], a_bytes bytea[], b_bytes bytea[]) RETURNS bytea
    LANGUAGE plpgsql
    AS $$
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


--
-- Name: apply_each(bigint, bigint, bigint[], bytea[], bigint[], bigint[], bytea[], bytea[], tid[], integer[], bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.apply_each(h bigint, me bigint, kinds bigint[], ids bytea[], ns bigint[], ms bigint[], a_bytes bytea[], b_bytes bytea[], places tid[], ordered integer[], outcomes bytea) RETURNS bytea
    LANGUAGE plpgsql
    AS $$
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
      outcome := phub.convert_4(ms[i] = 1);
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


--
-- Name: apply_parts(bigint, bytea[], bigint[], bytea[], bigint[], bytea[], bytea[], tid[]); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.apply_parts(h bigint, saved bytea[], kinds bigint[], ids bytea[], ns bigint[], a_bytes bytea[], b_bytes bytea[], places tid[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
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


--
-- Name: apply_saves(bigint, bigint, bigint[], bytea[], bigint[], bigint[], bytea[], bytea[], tid[]); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.apply_saves(h bigint, me bigint, kinds bigint[], ids bytea[], ns bigint[], ms bigint[], a_bytes bytea[], b_bytes bytea[], places tid[], OUT done integer[], OUT saved bytea[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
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


--
-- Name: attach(bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.attach(hub_name bytea, OUT hub_id bigint, OUT is_new boolean, OUT place bigint) RETURNS record
    LANGUAGE plpgsql
    AS $$
begin
  insert into phub.hub values (1 + floor(random() * 2 ^ 52), hub_name) on conflict (name) do nothing;
  is_new := found;
  select id into strict hub_id from phub.hub where name = hub_name;
  if hub_id < 0 then
    raise 'a restore of hub % has not finished. Repeat `phub restore`, or delete the hub',
      encode(hub_name, 'escape') using errcode = 'PH001';
  end if;
  place := phub.place();
end $$;


--
-- Name: audit(bigint, bigint, bigint); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.audit(h bigint, target bigint, needed bigint) RETURNS integer
    LANGUAGE plpgsql
    AS $$
begin
  if needed <= coalesce((select max(number) from phub.batch where session = target),
    (select batch from phub.closed_session where id = target), -1)
  then return 1; end if;
  insert into phub.loss (hub, session) values (h, target);
  return 3;
end $$;


--
-- Name: await_silent_sessions(); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.await_silent_sessions() RETURNS void
    LANGUAGE plpgsql
    AS $$
declare
  watched bigint[];
  batches bigint[];
  deadline timestamptz;
begin
  select array_agg(id), array_agg(phub.last_batch(s)),
      clock_timestamp() + '1 min' - min(coalesce((select silence from phub.old_batch
        where session = s.id and number = phub.last_batch(s)), '0'))
    into watched, batches, deadline
    from phub.session s where id in (select id from phub.old_sessions);
  while clock_timestamp() < deadline and exists (select from phub.old_sessions) loop
    perform pg_sleep(0.2);
    perform from phub.session s where id in (select id from phub.old_sessions)
      and phub.last_batch(s) is distinct from batches[array_position(watched, id)];
    if found then return; end if;
  end loop;
  perform phub.close(hub, id, batches[array_position(watched, id)])
    from phub.session where id = any (watched);
exception when insufficient_privilege then
end $$;


--
-- Name: change(bigint, bigint, bigint, bytea, bigint, bigint, bytea, bytea, boolean); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.change(h bigint, me bigint, kind bigint, child_id bytea, n bigint, m bigint, a bytea, b bytea, may_wait boolean) RETURNS integer
    LANGUAGE plpgsql
    AS $$
declare
  c record; -- all null if there is no row
  is_held boolean;
begin
  if kind = 1 then -- CREATE
    insert into phub.child (hub, id, start, owner, due, spec, meta)
      select h, child_id, n, me, -3, a, nullif(b, '')
      where not exists (select from phub.child where hub = h and id = child_id)
      on conflict do nothing;
    if found then return 1; end if;
    select start, owner, due, lingers, state is not null as has_state, static into c
      from phub.child where hub = h and id = child_id;
    if c.static = 0 and c.owner <> -1 and (c.due is null or (m = 1 and c.due = 0)) then
      -- The new child inherits the state of a static one that no node lists.
      if not phub.lock_static(h, child_id) then return 2; end if;
      update phub.child set due = 0, start = n, static = null, spec = a, meta = nullif(b, '')
        where hub = h and id = (select id from phub.child where hub = h and id = child_id
          and static = 0 and coalesce(due, 0) = 0 and owner = 0 for update skip locked);
      if not found then return 2; end if;
      perform phub.retire(h, child_id);
      return 1;
    elsif c.owner is distinct from -1 then
      return case when not found then 2 when c.due is null or c.due > 0 then 4
        when c.due = 0 or (c.due = -2 and c.has_state) then 0 else 2 end;
    end if;
  end if;

  select start, owner, due, lingers, state is not null as has_state into c
    from phub.child where hub = h and id = child_id for update skip locked;
  if not found then
    select start, owner, due, lingers, state is not null as has_state into c
      from phub.child where hub = h and id = child_id;
    if found and (c.owner in (0, me) or not may_wait) then return 5; end if;
    if found then -- A busy child's row is nearly always locked by its holder, so queue up for it.
      begin
        select start, owner, due, lingers, state is not null as has_state into c
          from phub.child where hub = h and id = child_id for update;
      exception when lock_not_available then
        return 5;
      end;
    end if;
  end if;
  if kind = 1 or (kind in (5, 13) and c.owner = -1) then
    if c.owner = -1 then
      if not phub.lock_for_purge(h, child_id) then return 5; end if;
      perform phub.purge(h, child_id);
    end if;
    return 6;
  end if;

  if kind in (5, 13) or (kind in (10, 11) and n > 0) or (kind = 11 and m = 1) then
    if not phub.lock_static(h, child_id) then return 5; end if;
    if kind = 10 and not phub.lock_for_erase(h, child_id) then return 5; end if;
  end if;
  if kind in (10, 11) and n > 0 then -- UNLIST
    update phub.static set version = n, hash = 0 where hub = h and id = child_id and version < n;
  elsif kind = 11 and m = 1 then
    perform phub.retire(h, child_id);
  elsif kind in (5, 13) then -- PROPOSE and DECLARE
    perform phub.declare(h, me, child_id, n, m, a, b);
    if kind = 13 then return 0; end if;
    select start, owner, due, lingers, state is not null as has_state into c
      from phub.child where hub = h and id = child_id for update;
  end if;
  if c.owner is null or c.owner = -1 then return 0; end if;
  is_held := c.owner = me and c.due <> -3;

  if kind in (4, 5) then -- CLAIM
    -- A leaving node of 0.8.0 can claim a row in the batch that closes its session.
    if c.owner not in (0, me) and c.due is distinct from -3
      and exists (select from phub.session where id = c.owner)
    then return 2; end if;
    update phub.child set owner = me, due = case when due = -1 then -1 else 0 end
      where hub = h and id = child_id;
  elsif kind = 6 and is_held then -- SAVE
    update phub.child set state = a, lingers = m = 1 where hub = h and id = child_id;
  elsif kind = 8 and c.owner in (0, me) then -- RESPEC
    update phub.child set spec = a where hub = h and id = child_id;
  elsif kind = 16 and is_held then -- RENEW
    update phub.child set owner = 0, due = 0, start = n, static = null, spec = a, meta = nullif(b, '')
      where hub = h and id = child_id;
  elsif kind in (9, 10) and is_held then -- RELEASE and DELETE
    if kind = 10 or phub.ends_with_release(c.due, c.lingers, c.has_state) then
      if not phub.lock_for_erase(h, child_id) then return 5; end if;
      perform phub.erase(h, child_id);
      if kind = 10 and c.due = -1 then return 3; end if;
    else
      update phub.child
        set owner = 0, due = case when due = -1 then -1 else nullif(n, 9223372036854775807) end
        where hub = h and id = child_id;
    end if;
  elsif kind = 3 and n in (0, coalesce(nullif(c.start, 0), -1)) then -- STOP
    if c.due = -3 or (c.owner = 0 and not c.lingers) then
      if not phub.lock_for_erase(h, child_id) then return 5; end if;
      perform phub.erase(h, child_id);
    else
      if c.due = -1 then return 2; end if;
      update phub.child set due = -1 where hub = h and id = child_id;
      return 3;
    end if;
  elsif kind = 2 and n = c.start then -- ABANDON
    if m = 0 and c.due = -3 then
      update phub.child set owner = 0, due = 0 where hub = h and id = child_id;
    elsif m = 1 and not c.has_state and (c.due = -3 or c.owner = 0) then
      if not phub.lock_for_erase(h, child_id) then return 5; end if;
      delete from phub.child where hub = h and id = child_id;
    elsif m = 1 and not c.has_state and c.due = 0 then
      update phub.child set due = -2 where hub = h and id = child_id;
    end if;
    return 0;
  else
    return 0;
  end if;
  return 1;
end $$;


--
-- Name: close(bigint, bigint, bigint); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.close(h bigint, target bigint, expected bigint) RETURNS integer
    LANGUAGE plpgsql
    AS $$
declare
  deadline constant timestamptz := statement_timestamp()
    + least('100 ms', nullif(current_setting('statement_timeout')::interval, '0') / 4);
  s phub.session;
  tids tid[];
  last_due bigint := -4;
  last_id bytea := '';
begin
  select * into s from phub.session where id = target for update skip locked;
  if not found then
    perform phub.evict(target);
    return (not exists (select from phub.session where id = target))::int;
  end if;
  if s.hub <> h then return 0; end if;
  if s.batch <> -2 then
    if expected not in (-1, phub.last_batch(s)) then return 0; end if;
    update phub.session set batch = -2 where id = target;
    delete from phub.batch where session = target;
  end if;
  set constraints all immediate; -- so that phub.free sees the errors
  loop
    tids := array(select ctid from phub.child
      where hub = h and owner = target and due is not null and (due, id) > (last_due, last_id)
      order by due, id limit 1000 for update skip locked);
    select due, id into last_due, last_id from phub.child where ctid = tids[1000];
    perform phub.free(tids);
    exit when last_id is null;
    if clock_timestamp() > deadline then return 2; end if;
  end loop;
  perform from phub.child where hub = h and owner = target and due is not null
    order by due, id limit 1;
  if found then return 3; end if;
  delete from phub.session where id = target;
  return 1;
end $$;


--
-- Name: close_silent_sessions(); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.close_silent_sessions() RETURNS void
    LANGUAGE plpgsql
    AS $$
begin
  insert into phub.old_batch as o
    select id, phub.last_batch(s) from phub.session s
      where id in (select id from phub.old_sessions)
    on conflict (session) do update set number = excluded.number, seen = now(), silence = case
      when o.number = excluded.number then o.silence + least(now() - o.seen, '5 s') else '0' end;
  perform phub.close((select hub from phub.session where id = session), session, number)
    from phub.old_batch where silence >= '1 min';
exception when insufficient_privilege then
end $$;


--
-- Name: convert(); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.convert() RETURNS integer
    LANGUAGE plpgsql
    SET lock_timeout TO '200ms'
    AS $$
declare
  stored int := (select version from phub.format);
begin
  if stored = 1 or (stored = 2 and not exists (select from phub.old_sessions)) then
    lock phub.session in exclusive mode;
    set local lock_timeout = '20ms';
    if (select version from phub.format) = 1 then
      alter table phub.record alter digest drop expression;
    end if;
    if exists (select from pg_publication) then -- A publication refuses the update otherwise.
      alter table phub.format replica identity full;
    end if;
    update phub.format set version = case when exists (select from phub.old_sessions) then 2 else 3 end
      where version < 3;
  end if;
  return (select version from phub.format);
exception when lock_not_available or insufficient_privilege then
  return stored;
end $$;


--
-- Name: convert_4(boolean); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.convert_4(insists boolean) RETURNS integer
    LANGUAGE plpgsql
    AS $$
begin
  if (select version from phub.format) >= 4 then return 1; end if;
  if insists then perform pg_advisory_xact_lock(1885893987); end if;
  if not pg_try_advisory_xact_lock(1885893987) then return 0; end if;
  perform phub.close_silent_sessions();
  if exists (select from phub.old_sessions) then
    if not insists then return 0; end if;
    raise 'nodes of phub 0.5.0 use this database, and cannot read sealed idempotency keys. '
      'Upgrade those in the view phub.old_sessions';
  end if;
  if exists (select from pg_publication) then perform phub.identify_format(); end if;
  update phub.format set version = 4;
  return 1;
exception when lock_not_available or insufficient_privilege then
  if insists then raise; end if;
  return 0;
end $$;


--
-- Name: declare(bigint, bigint, bytea, bigint, bigint, bytea, bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.declare(h bigint, me bigint, child_id bytea, n bigint, m bigint, a bytea, b bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
declare
  -- A node behind a partition must not change the hash of a child that another session runs.
  replaces_equal constant boolean := m < 0 and n = 0 and not exists
    (select from phub.child where hub = h and id = child_id and owner not in (-1, 0, me));
begin
  insert into phub.static as s (hub, id, version, hash) values (h, child_id, n, abs(m))
    on conflict (hub, id) do update set version = n, hash = abs(m)
    where (s.version < n or (replaces_equal and s.version = 0)) and s.hash <> abs(m);
  if found then
    insert into phub.child (hub, id, due, static, spec, meta)
      values (h, child_id, 0, n, a, nullif(b, '')) on conflict do nothing;
  else
    update phub.static set version = n where hub = h and id = child_id and version < n;
  end if;
  update phub.child set static = n, spec = a, meta = nullif(b, '')
    where hub = h and id = child_id and owner in (0, me)
      and (static < n or (replaces_equal and static = 0));
end $$;


--
-- Name: ends_with_release(bigint, boolean, boolean); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.ends_with_release(due bigint, lingers boolean, has_state boolean) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $$select (due = -1 and not lingers) or (due = -2 and not has_state)$$;


--
-- Name: erase(bigint, bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.erase(h bigint, child_id bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
begin
  perform from phub.record where hub = h and id = child_id offset 1000 limit 1;
  if found then
    update phub.child set owner = -1, due = -1, start = 0, state = null
      where hub = h and id = child_id;
    delete from phub.fields where hub = h and id = child_id;
  else
    delete from phub.child where hub = h and id = child_id;
  end if;
end $$;


--
-- Name: evict(bigint); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.evict(target bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
begin
  perform pg_terminate_backend(pid) from pg_stat_activity
  where backend_xid = (select xmax from phub.session where id = target)
    and usename = current_user and query like 'select phub.write%' and state = 'active'
    and wait_event_type = 'Client' and query_start < clock_timestamp() - interval '1 s';
exception when insufficient_privilege then -- Some providers hide these views.
end $$;


--
-- Name: evict_previous(bigint, bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.evict_previous(h bigint, node_name bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
declare
  mark constant int := hashtextextended(encode(node_name, 'hex'), h) & 2147483647;
begin
  perform pg_advisory_xact_lock_shared(1885893986, mark);
  perform pg_terminate_backend(pid) from pg_stat_activity
    where wait_event = 'SyncRep' and query_start < clock_timestamp() - interval '500 ms'
      and usename = current_user and pid in (select pid from pg_locks
        where locktype = 'advisory' and classid = 1885893986 and objid = mark);
exception when insufficient_privilege then
end $$;


--
-- Name: free(tid[]); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.free(tids tid[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
begin
  tids := array(select ctid from phub.child where ctid = any (tids)
    and case when phub.ends_with_release(coalesce(due, 0), lingers, state is not null)
      then phub.lock_for_erase(hub, id) else true end);
  perform phub.erase(hub, id) from phub.child where ctid = any (tids)
    and phub.ends_with_release(coalesce(due, 0), lingers, state is not null);
  update phub.child set owner = 0, due = case when due = -1 then -1 else 0 end
    where ctid = any (tids);
exception when others then
  if cardinality(tids) > 1 then
    perform phub.free(tids[:cardinality(tids) / 2]), phub.free(tids[cardinality(tids) / 2 + 1:]);
  end if;
end $$;


--
-- Name: identify_format(); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.identify_format() RETURNS void
    LANGUAGE plpgsql
    AS $$
begin
  if (select relreplident from pg_class where oid = 'phub.format'::regclass) = 'f' then return; end if;
  lock table phub.format nowait;
  alter table phub.format replica identity full;
end $$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: session; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.session (
    id bigint NOT NULL,
    hub bigint NOT NULL,
    node bytea NOT NULL,
    started bigint NOT NULL,
    batch bigint DEFAULT 0 NOT NULL,
    outcome bytea DEFAULT '\x'::bytea NOT NULL
)
WITH (fillfactor='20');


--
-- Name: last_batch(phub.session); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.last_batch(s phub.session) RETURNS bigint
    LANGUAGE sql STABLE
    AS $$
  select coalesce((select number from phub.batch where session = s.id order by era desc limit 1),
    s.batch)
$$;


--
-- Name: lock_changes(bigint, bigint[], bytea[], bytea[], bytea[]); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.lock_changes(h bigint, kinds bigint[], ids bytea[], a_bytes bytea[], b_bytes bytea[]) RETURNS tid[]
    LANGUAGE plpgsql
    AS $$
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


--
-- Name: lock_for_erase(bigint, bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.lock_for_erase(h bigint, child_id bytea) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
begin
  perform from phub.record where hub = h and id = child_id offset 1000 limit 1;
  return phub.lock_parts(h, child_id, '', case when found then 0 else 1000 end);
end $$;


--
-- Name: lock_for_purge(bigint, bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.lock_for_purge(h bigint, child_id bytea) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
begin
  return phub.lock_parts(h, child_id,
    (select int8send(start) from phub.child where hub = h and id = child_id), 5000);
end $$;


--
-- Name: lock_parts(bigint, bytea, bytea, integer); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.lock_parts(h bigint, child_id bytea, low bytea, most integer) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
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


--
-- Name: lock_static(bigint, bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.lock_static(h bigint, child_id bytea) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
begin
  perform from phub.static where hub = h and id = child_id for no key update skip locked;
  return found or not exists (select from phub.static where hub = h and id = child_id);
end $$;


--
-- Name: note_closed(); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.note_closed() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
  insert into phub.closed_session (id, batch) values (old.session, old.number) on conflict do nothing;
  delete from phub.closed_session where ctid = any (array(select ctid from phub.closed_session
    where closed_at < now() - interval '30 days' order by closed_at limit 10 for update skip locked));
  return null;
end $$;


--
-- Name: place(); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.place(OUT place bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
begin
  select oid::bigint into strict place from pg_database where datname = current_database();
  if has_function_privilege('pg_control_system()', 'execute') then
    place := hashint8extended(place, (select system_identifier from pg_control_system()));
  end if;
end $$;


--
-- Name: purge(bigint, bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.purge(h bigint, child_id bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
declare
  low constant bytea := (select int8send(start) from phub.child where hub = h and id = child_id);
  high constant bytea := (select digest from phub.record
    where hub = h and id = child_id and digest >= low order by digest offset 5000 limit 1);
begin
  if high is null then
    delete from phub.child where hub = h and id = child_id;
  else
    delete from phub.record where hub = h and id = child_id and digest >= low and digest < high;
    update phub.child set start = ('x' || encode(high, 'hex'))::bit(64)::bigint
      where hub = h and id = child_id;
  end if;
end $$;


--
-- Name: rank(jsonb); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.rank(v jsonb) RETURNS jsonb
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$ select case when v is null then 'null' when jsonb_typeof(v) = 'string' then '""' else v end $$;


--
-- Name: read_2(bigint, bigint, bigint, bigint[], bytea[], bigint[], bigint[]); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.read_2(h bigint, me bigint, this_batch bigint, kinds bigint[], ids bytea[], ns bigint[], ms bigint[]) RETURNS TABLE(op bigint, kind bigint, x bigint, y bigint, z bigint, a bytea, b bytea)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET lock_timeout TO '2s'
    AS $$
declare
  never constant bigint := 9223372036854775807;
  page constant bigint := 4 << 20; -- bytes of loads. A record counts as 800 more than its size.
  segment_prefix constant bytea := '\xc41173';
  bare_extent constant bigint := 2; -- a read without timers
  loaded bigint := 0;
  page_end bigint;
  saved bytea;
  low bytea;
  records refcursor;
begin
  if pg_is_in_recovery() then
    raise 'the server is a standby' using errcode = 'read_only_sql_transaction';
  end if;
  if me <> 0 and not exists (select from phub.batch
    where session = me and era = this_batch / 32 and number = this_batch) then
    return;
  end if;
  if cardinality(kinds) = 0 then -- An empty read fails too if no child can be read.
    perform from phub.child where false;
  end if;
  if 22 = any (kinds) then x := phub.place(); end if;
  return next; -- The client takes null for 0, or for no bytes.

  for i in 1 .. cardinality(kinds) loop
    op := i; x := null; y := null; z := null; a := null; b := null;
    if kinds[i] = 21 and loaded >= page then
      kind := 6; x := ns[i];
      return next;
    elsif kinds[i] in (20, 21) then -- FIND and LOAD
      if ns[i] = 0 then
        select 1, coalesce(due, never), coalesce(static, -1), owner, spec, meta,
            case when kinds[i] = 21 then state end
          into kind, x, y, z, a, b, saved from phub.child where hub = h and id = ids[i];
        continue when not found or z = -1;
        return next;
        continue when saved is null;
        kind := 2; x := null; y := null; z := null; a := saved; b := null;
        return next;
        loaded := loaded + length(saved);
        if ms[i] <> 1 then -- an actor's incarnation, and the summary of its rows
          return query select op, 3::bigint, x, y, z, key, value from phub.record
            where hub = h and id = ids[i] and digest = sha256('\xc40149');
          return query select op, 3::bigint, x, y, z, key, value from phub.record
            where hub = h and id = ids[i] and digest = sha256('\xc40157');
        end if;
      end if;
      continue when ms[i] = bare_extent;
      -- The position of a record is 1 + the first seven bytes of its digest.
      low := substr(int8send(greatest(ns[i] - 1, 0)), 2);
      if ms[i] = 1 then
        open records no scroll for select key, case when substr(key, 1, 3) = segment_prefix
            then '\xce' || int4send(octet_length(value)) else value end from phub.record
          where hub = h and id = ids[i] and digest >= low order by digest;
      else
        open records no scroll for select key, value from phub.record
          where hub = h and id = ids[i] and sha256(key) >= low
            and key not between '\xc4' and '\xc7' order by sha256(key);
      end if;
      kind := 3;
      page_end := loaded + page;
      loop
        fetch records into a, b;
        exit when not found or loaded >= page_end;
        return next;
        loaded := loaded + 800 + length(a) + length(b);
      end loop;
      close records;
      if a is not null then
        kind := 6; x := 1 + ('x' || encode(sha256(a), 'hex'))::bit(56)::bigint; a := null; b := null;
        return next;
      end if;
    elsif kinds[i] = 22 then -- SESSIONS
      return query select op, 4::bigint, id, phub.last_batch(s), started, node, b
        from phub.session s where hub = h;
    elsif kinds[i] = 23 then -- MARKS. With "due = -1", the primary key would have this order too.
      return query select op, 5::bigint, due, y, z, id, b from phub.child
        where hub = h and owner = me and due between -1 and -1 order by due, id;
    elsif kinds[i] = 24 then -- DUE
      return query select op, 5::bigint, due, y, z, id, b from phub.child
        where hub = h and owner = 0 and (due, id) > (ns[i], ids[i]) and due <= ms[i]
        order by due, id limit 1000;
    elsif kinds[i] = 25 then -- LIST
      return query select op, 5::bigint, coalesce(due, never), y, z, id, b from phub.child
        where hub = h and id > ids[i] and owner <> -1
          and (due is not null or static is distinct from 0) order by id limit 1000;
    elsif kinds[i] = 26 then -- STOPS
      return query select op, 5::bigint, version, y, z, id, b from phub.static s
        where hub = h and version < ns[i] and hash <> 0
          and (select owner <> -1 from phub.child c where c.hub = h and c.id = s.id)
            is not true;
    elsif kinds[i] = 27 then -- TOKEN
      return query select op, 5::bigint, coalesce(nullif(start, 0), -1), y, z, id, b from phub.child
        where hub = h and id = ids[i] and owner <> -1;
    elsif kinds[i] = 28 and has_table_privilege('phub.uptime', 'select') then -- UPTIME
      return query select op, 2::bigint, x, y, z, value, b from phub.uptime where hub = h;
    elsif kinds[i] = 29 then -- SEGMENT
      return query select op, 2::bigint, x, y, z, value, b from phub.record where hub = h
        and id = ids[i] and digest = sha256(segment_prefix || int8send(ns[i]) || int8send(ms[i]));
    elsif kinds[i] = 30 then -- LOSSES
      return query select op, 5::bigint, count(*), max(number), z, a, b from phub.loss where hub = h;
    end if;
  end loop;
end $$;


--
-- Name: retire(bigint, bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.retire(h bigint, child_id bytea) RETURNS void
    LANGUAGE sql
    AS $$
  update phub.static set hash = 0 where hub = h and id = child_id and version = 0;
  update phub.child set due = null
    where hub = h and id = child_id and static = 0 and owner = 0 and due = 0;
$$;


--
-- Name: set_digest(); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.set_digest() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
  new.digest := sha256(new.key);
  return new;
end $$;


--
-- Name: set_uptime(bigint, bigint, bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.set_uptime(h bigint, n bigint, a bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
begin
  update phub.child set due = due where false; -- fails if no child can be written
  if has_table_privilege('phub.uptime', 'update') and pg_try_advisory_xact_lock(h) then
    perform from phub.uptime where hub = h for no key update skip locked;
    if not found and exists (select from phub.uptime where hub = h) then return; end if; -- locked
    insert into phub.uptime as u values (h, n, a)
      on conflict (hub) do update set ms = n, value = a where u.ms <= n;
  end if;
end $$;


--
-- Name: state_version(bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.state_version(state bytea) RETURNS bigint
    LANGUAGE plpgsql STABLE STRICT
    AS $$
declare
  pos constant int := phub.version_at(state);
begin
  if pos is null then return 1; end if;
  return (phub.unpack_at(state, pos)).value::bigint;
exception when data_exception then
  return null;
end $$;


--
-- Name: take(bigint, bigint, bytea, bigint, bytea, bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.take(h bigint, me bigint, child_id bytea, token bigint, a bytea, b bytea) RETURNS integer
    LANGUAGE plpgsql
    AS $$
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


--
-- Name: text(jsonb); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.text(v jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$ select case when jsonb_typeof(v) = 'string' then v #>> '{}' else '' end $$;


--
-- Name: unpack(bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.unpack(state bytea) RETURNS jsonb
    LANGUAGE plpgsql STABLE STRICT
    AS $$
declare
  bytes constant bytea := state || ''; -- decompressed once
  pos int := phub.version_at(bytes);
  item record;
begin
  if pos is not null then pos := (phub.unpack_at(bytes, pos)).pos; end if;
  item := phub.unpack_at(bytes, coalesce(pos, 0));
  return case when item.pos = length(bytes) then item.value end;
exception when data_exception or program_limit_exceeded then
  return null;
end $$;


--
-- Name: unpack_at(bytea, integer); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.unpack_at(bytes bytea, INOUT pos integer, OUT value jsonb) RETURNS record
    LANGUAGE plpgsql STABLE
    AS $_$
declare
  start constant int := pos;
  tag constant int := get_byte(bytes, pos);
  -- of the number or length that follows the tags 0xc0 to 0xdf
  width constant int := coalesce(
    ('{0,0,0,0,1,2,4,1,2,4,4,8,1,2,4,8,1,2,4,8,0,0,0,0,0,1,2,4,2,4,2,4}'::int[])[tag - 191], 0);
  n constant bigint := case when width > 0 then phub.unpack_int(bytes, pos + 1, width)
    when tag < 160 then tag & 15 else tag & 31 end;
  is_map constant boolean := tag between 128 and 143 or tag in (222, 223);
  keys jsonb[] := '{}';
  items jsonb[] := '{}';
  item record;
begin
  pos := pos + 1 + width;
  if tag between 160 and 191 or tag in (196, 197, 198, 217, 218, 219) then
    value := coalesce(to_jsonb(phub.utf8(substr(bytes, pos + 1, n::int))),
      jsonb_build_object('$bytes', encode(substr(bytes, pos + 1, n::int), 'hex')));
    pos := pos + n;
  elsif tag between 128 and 159 or tag between 220 and 223 then
    for i in 1 .. n loop
      if is_map then
        item := phub.unpack_at(bytes, pos);
        keys[i] := item.value; pos := item.pos;
      end if;
      item := phub.unpack_at(bytes, pos);
      items[i] := item.value; pos := item.pos;
    end loop;
    value := phub.unpack_table(keys, items);
  elsif tag between 199 and 201 or tag between 212 and 216 then
    pos := pos + 1 + case when width > 0 then n else 1 << (tag - 212) end;
    value := jsonb_build_object('$packed', encode(substr(bytes, start + 1, pos - start), 'hex'));
  elsif tag = 193 then
    raise invalid_binary_representation;
  else
    value := case when tag < 128 then to_jsonb(tag) when tag >= 224 then to_jsonb(tag - 256)
      when tag = 192 then '{"$lua": "nil"}' when tag <= 195 then to_jsonb(tag = 195)
      when tag = 202 then phub.unpack_float(n, 8, 23) when tag = 203 then phub.unpack_float(n, 11, 52)
      when tag <= 207 then to_jsonb(n)
      else to_jsonb(n << (64 - 8 * width) >> (64 - 8 * width)) end;
  end if;
end $_$;


--
-- Name: unpack_float(bigint, integer, integer); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.unpack_float(bits bigint, exponent_bits integer, fraction_bits integer) RETURNS jsonb
    LANGUAGE plpgsql IMMUTABLE
    SET extra_float_digits TO '1'
    AS $_$
declare
  top constant int := (1 << exponent_bits) - 1;
  exponent constant int := (bits >> fraction_bits) & top;
  fraction constant bigint := bits & ((1::bigint << fraction_bits) - 1);
  sign constant text := case when bits >> (exponent_bits + fraction_bits) = 0 then '' else '-' end;
begin
  if exponent = top then
    return jsonb_build_object('$lua', case when fraction = 0 then sign || 'inf' else 'nan' end);
  end if;
  return to_jsonb(0.0 + (sign || (fraction / 2::float8 ^ fraction_bits + least(exponent, 1))
    * 2::float8 ^ (greatest(exponent, 1) - top / 2))::numeric);
end $_$;


--
-- Name: unpack_int(bytea, integer, integer); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.unpack_int(bytes bytea, pos integer, width integer) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$ select ('x' || lpad(encode(substr(bytes, pos + 1, width), 'hex'), 16, '0'))::bit(64)::bigint $$;


--
-- Name: unpack_table(jsonb[], jsonb[]); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.unpack_table(keys jsonb[], items jsonb[]) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    AS $_$
begin
  if keys = '{}' then
    return to_jsonb(items);
  elsif (select bool_and(jsonb_typeof(k) = 'string') from unnest(keys) k)
    and not (cardinality(keys) = 1 and keys[1] ?| '{$bytes,$lua,$packed,$table}') then
    return (select jsonb_object_agg(k #>> '{}', v) from unnest(keys, items) u(k, v));
  end if;
  return (select case when bool_and(k::text ~ '^[1-9][0-9]*$' and k <= to_jsonb(cardinality(keys)))
      then jsonb_agg(v order by k)
      else jsonb_build_object('$table',
        jsonb_agg(jsonb_build_array(k, v) order by k::text || ',' collate "C")) end
    from unnest(keys, items) u(k, v));
end $_$;


--
-- Name: utf8(bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.utf8(bytes bytea) RETURNS text
    LANGUAGE plpgsql STABLE STRICT
    AS $$
begin
  return convert_from(bytes, 'UTF8');
exception when character_not_in_repertoire or untranslatable_character then
  return null;
end $$;


--
-- Name: verify(bigint, bigint); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.verify(h bigint, place bigint) RETURNS void
    LANGUAGE plpgsql STABLE
    AS $$
begin
  if pg_is_in_recovery() then
    raise 'the server is a standby' using errcode = 'read_only_sql_transaction';
  elsif place <> phub.place() or not exists (select from phub.hub where id = h) then
    raise 'the connection leads to another database than that of the hub';
  elsif getdatabaseencoding() <> 'UTF8' then
    raise 'actors need a database with the encoding UTF8, not %', getdatabaseencoding();
  end if;
end $$;


--
-- Name: version_at(bytea); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.version_at(state bytea) RETURNS integer
    LANGUAGE plpgsql IMMUTABLE
    AS $$
declare
  tag constant int := phub.unpack_int(state, 0, 1);
  pos constant int := case when tag between 199 and 201 then 1 + (1 << (tag - 199))
    when tag between 212 and 216 then 1 end;
begin
  return case when substr(state, pos + 1, 2) = '\x037f' then pos + 2 end;
end $$;


--
-- Name: write_2(bigint, bigint, bigint, bytea, bigint, bigint[], bytea[], bigint[], bigint[], bytea[], bytea[]); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.write_2(h bigint, me bigint, this_batch bigint, node_name bytea, hub_started bigint, kinds bigint[], ids bytea[], ns bigint[], ms bigint[], a_bytes bytea[], b_bytes bytea[]) RETURNS bytea
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET lock_timeout TO '2s'
    AS $$
declare
  previous bigint;
  outcomes bytea;
  is_renamed boolean;
  ignored text;
begin
  -- These two last until the commit. A warning is the only sign that the standby lacks a commit.
  ignored := set_config('client_min_messages', 'warning', true);
  if current_setting('synchronous_commit') = 'off' then
    ignored := set_config('synchronous_commit', 'on', true);
  end if;
  if this_batch = 0 then
    perform phub.evict_previous(h, node_name);
    insert into phub.session (id, hub, node, started, outcome)
      values (me, h, node_name, hub_started, coalesce(substr(int8send(ns[1]), 8), ''))
      on conflict do nothing;
    if found then insert into phub.batch (session) values (me); end if;
    perform phub.admit(coalesce(ns[1], 2));
    return '';
  end if;

  -- The lock is written to the log, so the commit of a repetition waits for the standby too.
  select node <> node_name into is_renamed from phub.session where id = me for update;
  select number, outcome into previous, outcomes from phub.batch
    where session = me and era between (this_batch - 1) / 32 and this_batch / 32;
  if previous = this_batch then return outcomes; end if;
  if previous is distinct from this_batch - 1 then return null; end if;
  if is_renamed then update phub.session set node = node_name where id = me; end if;

  if cardinality(kinds) = 0 then -- An empty batch fails too if no child can be written.
    update phub.child set due = due where false;
  end if;
  if node_name <> '' then -- An import has no name, and no other children that wait.
    ignored := set_config('lock_timeout', '100ms', true);
  end if;
  outcomes := phub.apply(h, me, kinds, ids, ns, ms, a_bytes, b_bytes);
  update phub.batch set era = this_batch / 32, number = this_batch, outcome = outcomes
    where session = me and era = previous / 32;

  if cardinality(kinds) = 0 or this_batch % 32 = 0 then
    begin
      perform phub.purge(h, id) from (select id from phub.child
        where hub = h and owner = -1 and due is not null
        order by due, id limit 1 for update skip locked) tombstone
      where phub.lock_for_purge(h, id);
    exception when others or query_canceled then -- A later batch tries again.
    end;
  end if;
  return outcomes;
end $$;


--
-- Name: batch; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.batch (
    session bigint NOT NULL,
    era bigint DEFAULT 0 NOT NULL,
    number bigint DEFAULT 0 NOT NULL,
    outcome bytea DEFAULT '\x'::bytea NOT NULL
)
WITH (fillfactor='20');


--
-- Name: child; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.child (
    hub bigint NOT NULL,
    start bigint DEFAULT 0 NOT NULL,
    owner bigint DEFAULT 0 NOT NULL,
    due bigint,
    static bigint,
    lingers boolean DEFAULT false NOT NULL,
    id bytea NOT NULL,
    spec bytea NOT NULL,
    meta bytea,
    state bytea
)
WITH (fillfactor='80');


--
-- Name: closed_session; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.closed_session (
    id bigint NOT NULL,
    batch bigint NOT NULL,
    closed_at timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Name: fields; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.fields (
    hub bigint NOT NULL,
    version bigint NOT NULL,
    type text NOT NULL COLLATE pg_catalog."C",
    id bytea NOT NULL,
    fields jsonb NOT NULL
)
WITH (fillfactor='80');


--
-- Name: format; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.format (
    version integer NOT NULL
);

ALTER TABLE ONLY phub.format REPLICA IDENTITY FULL;


--
-- Name: hub; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.hub (
    id bigint NOT NULL,
    name bytea NOT NULL
);


--
-- Name: loss; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.loss (
    hub bigint NOT NULL,
    number bigint NOT NULL,
    session bigint NOT NULL,
    found_at timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Name: loss_number_seq; Type: SEQUENCE; Schema: phub; Owner: -
--

ALTER TABLE phub.loss ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME phub.loss_number_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: old_batch; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.old_batch (
    session bigint NOT NULL,
    number bigint NOT NULL,
    seen timestamp with time zone DEFAULT now() NOT NULL,
    silence interval DEFAULT '00:00:00'::interval NOT NULL
);


--
-- Name: old_sessions; Type: VIEW; Schema: phub; Owner: -
--

CREATE VIEW phub.old_sessions AS
 SELECT s.id,
    encode(h.name, 'escape'::text) AS hub,
    encode(s.node, 'escape'::text) AS node
   FROM (phub.session s
     JOIN phub.hub h ON ((h.id = s.hub)))
  WHERE ((s.outcome < ( SELECT
                CASE
                    WHEN (format.version < 3) THEN '\x03'::bytea
                    ELSE '\x04'::bytea
                END AS "case"
           FROM phub.format)) AND (EXISTS ( SELECT
           FROM phub.batch
          WHERE (batch.session = s.id))));


--
-- Name: record; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.record (
    hub bigint NOT NULL,
    id bytea NOT NULL,
    digest bytea NOT NULL,
    key bytea NOT NULL,
    value bytea NOT NULL
)
WITH (fillfactor='80');


--
-- Name: state_field; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.state_field (
    hub bigint NOT NULL,
    line text NOT NULL
);


--
-- Name: states; Type: VIEW; Schema: phub; Owner: -
--

CREATE VIEW phub.states AS
 SELECT COALESCE(phub.utf8(h.name), encode(h.name, 'escape'::text)) AS hub,
    COALESCE(phub.utf8(c.id), encode(c.id, 'escape'::text)) AS id,
    phub.state_version(c.state) AS version,
    phub.unpack(c.state) AS state,
    c.id AS id_bytes
   FROM (phub.child c
     JOIN phub.hub h ON ((h.id = c.hub)))
  WHERE (c.state IS NOT NULL);


--
-- Name: static; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.static (
    hub bigint NOT NULL,
    version bigint NOT NULL,
    hash bigint NOT NULL,
    id bytea NOT NULL
);


--
-- Name: uptime; Type: TABLE; Schema: phub; Owner: -
--

CREATE TABLE phub.uptime (
    hub bigint NOT NULL,
    ms bigint NOT NULL,
    value bytea NOT NULL
)
WITH (fillfactor='20');


--
-- Data for Name: batch; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.batch (session, era, number, outcome) FROM stdin;
\.


--
-- Data for Name: child; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.child (hub, start, owner, due, static, lingers, id, spec, meta, state) FROM stdin;
3814068034708601	1693514135749432189	0	0	\N	t	\\x5f6d61703a38356632373534326636633433373764	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573a45f6d6170a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x89a26964b038356632373534326636633433373764a466726f6d84a3687562a66163746f7273ac65786163746c795f6f6e6365c3a463616c6cd93334323561343730633263623936613735393061643839393732616434656362302d342f66333636363231346366386161316332a56368696c64b55f6d61703a38356632373534326636633433373764a7616e737765727382a4636f6465d3ae0e805f0293ed23a57461736b7381a6737572766579d3ae0e805f0293ed23a36a6f6286a47461736bb033396135353537633433633363666266a36d6170b55f6d61703a38356632373534326636633433373764a56f776e6572a56368657373a46e616d65a361736bab696e6361726e6174696f6ecf61caa0e2cef97abca474797065a4636c7562a5636f756e7406a56c696d697402a77374617274656404a5656e64656402a5627974657302
3814068034708601	8678088927212770699	0	0	\N	t	\\x5f7461736b2e636c75623a33396135353537633433633363666266	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573aa5f7461736b2e636c7562a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a36a6f6286a47461736bb033396135353537633433633363666266a474797065a4636c7562a56f776e6572a56368657373a46e616d65a6737572766579ab696e6361726e6174696f6ecf61caa0e2cef97abca9617267756d656e747381a16e00
3814068034708601	7457718624954398397	0	0	\N	t	\\x5f7461736b2e636c75623a34653163643064653065376563323831	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573aa5f7461736b2e636c7562a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a36a6f6286a47461736bb034653163643064653065376563323831a474797065a4636c7562a56f776e6572a56368657373a46e616d65a5747269616cab696e6361726e6174696f6ecf61caa0e2cef97abca9617267756d656e747383a16e0201a46c6f6e6702cf000000c92a69c000
3814068034708601	3002524788923079071	0	0	\N	t	\\x5f7461736b2e636c75623a383566323735343266366334333737642e33	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573aa5f7461736b2e636c7562a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x82a36a6f6288a47461736bb033396135353537633433633363666266a56f776e6572a56368657373a36d6170b55f6d61703a38356632373534326636633433373764a474797065a4636c7562a5696e64657803a46e616d65a361736bab696e6361726e6174696f6ecf61caa0e2cef97abca9617267756d656e7473820103a16e01a7616e737765727382a4636f6465d3ae0e805f0293ed23a57461736b7381a6737572766579d3ae0e805f0293ed23
3814068034708601	4881899469006547633	0	0	\N	t	\\x5f7461736b2e636c75623a383566323735343266366334333737642e34	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573aa5f7461736b2e636c7562a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x82a36a6f6288a47461736bb033396135353537633433633363666266a56f776e6572a56368657373a36d6170b55f6d61703a38356632373534326636633433373764a474797065a4636c7562a5696e64657804a46e616d65a361736bab696e6361726e6174696f6ecf61caa0e2cef97abca9617267756d656e7473820104a16e01a7616e737765727382a4636f6465d3ae0e805f0293ed23a57461736b7381a6737572766579d3ae0e805f0293ed23
3814068034708601	42496774413762461	0	0	\N	t	\\x5f7461736b2e636c75623a64623233303261393466386237663663	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573aa5f7461736b2e636c7562a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a36a6f6286a47461736bb064623233303261393466386237663663a474797065a4636c7562a56f776e6572a56368657373a46e616d65a5747269616cab696e6361726e6174696f6ecf61caa0e2cef97abca9617267756d656e747383a16e0201a573686f727402ce05265c00
3814068034708601	7608603201501357449	0	1764196296726	\N	t	\\x6c6f636b65723a31	\\x85a5737461727492b0706875622e6163746f722e7479706573a66c6f636b6572a772657374617274a97472616e7369656e74ab736c6565705f6166746572cd03e8ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a56974656d7301
3814068034708601	5804455766574570809	0	0	\N	t	\\x636c75623a6368657373	\\x85a5737461727492b0706875622e6163746f722e7479706573a4636c7562a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x82aa6c6f6e675f747269616cb034653163643064653065376563323831a6636f756e747384a66f70656e656401ab73686f727420626567616e01a561736b656404aa6c6f6e6720626567616e01
3814068034708601	8092929891168457395	0	0	\N	t	\\x696e626f783a61	\\x85a5737461727492b0706875622e6163746f722e7479706573a5696e626f78a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a76e756d626572739a0102030405060708090a
3814068034708601	3403460860138154435	0	0	\N	t	\\x696e626f783a62	\\x85a5737461727492b0706875622e6163746f722e7479706573a5696e626f78a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a76e756d626572739a0102030405060708090a
3814068034708601	5709435128979220641	0	0	\N	t	\\x6f726465723a656d707479	\\x85a5737461727492b0706875622e6163746f722e7479706573a56f72646572a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	8742456758614542709	0	0	\N	t	\\x73656e6465723a31	\\x85a5737461727492b0706875622e6163746f722e7479706573a673656e646572a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a473656e741e
3814068034708601	4427327311460420783	0	0	\N	f	\\x5f6c696d69743a7374616d7073	\\x82a5737461727492b3706875622e6c696d6974732e6c696d69746572a57374617274a772657374617274a97472616e7369656e74	\N	\N
3814068034708601	3626195843554489483	0	0	\N	t	\\x5f7461736b2e6f66666963653a30623861626531333634333331326535	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573ac5f7461736b2e6f6666696365a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a36a6f6286a47461736bb030623861626531333634333331326535a474797065a66f6666696365a56f776e6572a131a46e616d65a4706f7374ab696e6361726e6174696f6ed3f87e59fae19aa571a9617267756d656e747381a16e00
3814068034708601	6737542675252141985	0	0	\N	t	\\x696e626f783a7061796d656e7473	\\x85a5737461727492b0706875622e6163746f722e7479706573a5696e626f78a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a76e756d62657273920101
3814068034708601	1508737650358593211	0	0	\N	t	\\x696e626f783a7365617473	\\x85a5737461727492b0706875622e6163746f722e7479706573a5696e626f78a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a76e756d626572739101
3814068034708601	3638401210494483649	0	0	\N	t	\\x696e626f783a73746f7073	\\x85a5737461727492b0706875622e6163746f722e7479706573a5696e626f78a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a76e756d626572739401050603
3814068034708601	3979336754958613081	0	0	\N	t	\\x6e6f7465733a6c657474657273	\\x85a5737461727492b0706875622e6163746f722e7479706573a56e6f746573a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a5746578747391a86c65747465722031
3814068034708601	7955396374474417559	0	0	\N	t	\\x6f66666963653a31	\\x85a5737461727492b0706875622e6163746f722e7479706573a66f6666696365a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x90
3814068034708601	4532419258700062447	0	0	\N	t	\\x6f726465723a616273656e74	\\x85a5737461727492b0706875622e6163746f722e7479706573a56f72646572a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	2178555027559632699	0	0	\N	f	\\x5f6c696d69743a6c657474657273	\\x82a5737461727492b3706875622e6c696d6974732e6c696d69746572a57374617274a772657374617274a97472616e7369656e74	\N	\N
3814068034708601	2002343383580597117	0	0	\N	t	\\x726571756573743a6f70656e	\\x85a5737461727492b0706875622e6163746f722e7479706573a772657175657374a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x90
3814068034708601	2893922077034575613	0	0	\N	t	\\x726f7574653a31	\\x85a5737461727492b0706875622e6163746f722e7479706573a5726f757465a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	8874275788439303007	0	0	\N	t	\\x746f75723a31	\\x85a5737461727492b0706875622e6163746f722e7479706573a4746f7572a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	7589619435858726093	0	0	\N	t	\\x5f7461736b2e726571756573743a32643566343539663936363364306565	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573ad5f7461736b2e72657175657374a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a36a6f6286a47461736bb032643566343539663936363364306565a474797065a772657175657374a56f776e6572a46f70656ea46e616d65a6726576696577ab696e6361726e6174696f6ed3cd76d2894398df13a9617267756d656e74738201cd2710a16e01
3814068034708601	2958552522672386013	0	0	\N	t	\\x5f7461736b2e726571756573743a35326462306461356365623661663966	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573ad5f7461736b2e72657175657374a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a36a6f6286a47461736bb035326462306461356365623661663966a474797065a772657175657374a56f776e6572a76f766572647565a46e616d65a6726576696577ab696e6361726e6174696f6ecf61d73a3459aed94ca9617267756d656e7473820101a16e01
3814068034708601	7379934015861206927	0	0	\N	t	\\x5f7461736b2e726571756573743a39643733613031346164393665663862	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573ad5f7461736b2e72657175657374a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a36a6f6286a47461736bb039643733613031346164393665663862a474797065a772657175657374a56f776e6572a764656369646564a46e616d65a6726576696577ab696e6361726e6174696f6ecf5ddec045a4c523b1a9617267756d656e74738201cd2710a16e01
3814068034708601	5797772484470293127	0	0	\N	t	\\x6a6f623a616c696173	\\x85a5737461727492b0706875622e6163746f722e7479706573a36a6f62a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	270561494341892173	0	0	\N	t	\\x6a6f623a726f7773	\\x85a5737461727492b0706875622e6163746f722e7479706573a36a6f62a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	7566239303041972293	0	0	\N	t	\\x6a6f623a7374657073	\\x85a5737461727492b0706875622e6163746f722e7479706573a36a6f62a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	6022928395995320345	0	0	\N	t	\\x6a6f623a757076616c7565	\\x85a5737461727492b0706875622e6163746f722e7479706573a36a6f62a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	6151294326777466603	0	0	\N	t	\\x6e6f7465733a64656369646564	\\x85a5737461727492b0706875622e6163746f722e7479706573a56e6f746573a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a5746578747392a97375626d6974746564a6776169746564
3814068034708601	68175559375369689	0	0	\N	t	\\x6e6f7465733a6a6f6273	\\x85a5737461727492b0706875622e6163746f722e7479706573a56e6f746573a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a5746578747396a6776f726b6564a6776f726b6564a6776f726b6564a6776f726b6564a6776f726b6564a6776f726b6564
3814068034708601	569389341122888615	0	0	\N	t	\\x6e6f7465733a6f70656e	\\x85a5737461727492b0706875622e6163746f722e7479706573a56e6f746573a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a5746578747391a97375626d6974746564
3814068034708601	8667777246716379621	0	0	\N	t	\\x6e6f7465733a6f766572647565	\\x85a5737461727492b0706875622e6163746f722e7479706573a56e6f746573a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a5746578747391a97375626d6974746564
3814068034708601	7054768128743230487	0	0	\N	t	\\x726571756573743a64656369646564	\\x85a5737461727492b0706875622e6163746f722e7479706573a772657175657374a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a776657264696374a77265766f6b6564
3814068034708601	3810400707668705533	0	0	\N	t	\\x726571756573743a6f766572647565	\\x85a5737461727492b0706875622e6163746f722e7479706573a772657175657374a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x90
3814068034708601	8259772352437521159	0	0	\N	t	\\x5f7461736b2e63616d706169676e3a32663939633431383033393639653666	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573ae5f7461736b2e63616d706169676ea772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a36a6f6286a47461736bb032663939633431383033393639653666a474797065a863616d706169676ea56f776e6572a6656e64696e67a46e616d65a6656e64696e67ab696e6361726e6174696f6ecf59fbab1745a2db45a9617267756d656e747381a16e00
3814068034708601	2704962662018890123	0	0	\N	t	\\x5f7461736b2e63616d706169676e3a64663462316564383531663361376238	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573ae5f7461736b2e63616d706169676ea772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a36a6f6286a47461736bb064663462316564383531663361376238a474797065a863616d706169676ea56f776e6572a76c617374696e67a46e616d65a76c617374696e67ab696e6361726e6174696f6ecf4feb2c5fc5987bffa9617267756d656e747381a16e00
3814068034708601	4861537116720012799	0	0	\N	t	\\x63616d706169676e3a656e64696e67	\\x85a5737461727492b0706875622e6163746f722e7479706573a863616d706169676ea772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a47461736bb032663939633431383033393639653666
3814068034708601	7502863869762091317	0	0	\N	t	\\x5f7461736b2e63616d706169676e3a32326233313430636338386433306164	\\x85a5737461727492b7706875622e6163746f722e68696464656e5f7479706573ae5f7461736b2e63616d706169676ea772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a36a6f6286a47461736bb032326233313430636338386433306164a474797065a863616d706169676ea56f776e6572a87265667573696e67a46e616d65a87265667573696e67ab696e6361726e6174696f6ed3bb57b7e140b64aeaa9617267756d656e747381a16e00
3814068034708601	6968756713578475393	0	0	\N	t	\\x63616d706169676e3a6c617374696e67	\\x85a5737461727492b0706875622e6163746f722e7479706573a863616d706169676ea772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a47461736bb064663462316564383531663361376238
3814068034708601	136760594889915767	0	0	\N	t	\\x63616d706169676e3a7265667573696e67	\\x85a5737461727492b0706875622e6163746f722e7479706573a863616d706169676ea772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a47461736bb032326233313430636338386433306164
3814068034708601	7986228834238588485	0	0	\N	t	\\x636172743a6c6973746564	\\x85a5737461727492b0706875622e6163746f722e7479706573a463617274a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a6636f75706f6e0a
3814068034708601	7896945575271828899	0	0	\N	t	\\x636172743a72656675736564	\\x85a5737461727492b0706875622e6163746f722e7479706573a463617274a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a6636f75706f6e0a
3814068034708601	3799636701166659645	0	0	\N	t	\\x63686f72653a66696e64	\\x85a5737461727492b0706875622e6163746f722e7479706573a563686f7265a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	2006198048789578997	0	0	\N	t	\\x63686f72653a6c6f6f70	\\x85a5737461727492b0706875622e6163746f722e7479706573a563686f7265a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	6137799621216822017	0	0	\N	t	\\x63686f72653a7363686564756c6573	\\x85a5737461727492b0706875622e6163746f722e7479706573a563686f7265a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	7874479466882693805	0	0	\N	t	\\x63686f72653a756e6e616d6564	\\x85a5737461727492b0706875622e6163746f722e7479706573a563686f7265a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	4300379870747083989	0	0	\N	t	\\x63686f72653a756e736574746c6564	\\x85a5737461727492b0706875622e6163746f722e7479706573a563686f7265a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	7654972621649881545	0	0	\N	t	\\x636172743a636c6561726564	\\x85a5737461727492b0706875622e6163746f722e7479706573a463617274a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a6636f75706f6e0a
3814068034708601	6339461781368950857	0	0	\N	t	\\x636172743a756e6e616d6564	\\x85a5737461727492b0706875622e6163746f722e7479706573a463617274a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a6636f75706f6e0a
3814068034708601	4738820953185190259	0	0	\N	t	\\x6a6f623a6b6579	\\x85a5737461727492b0706875622e6163746f722e7479706573a36a6f62a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	2020151542090697269	0	0	\N	t	\\x6a6f623a6e756c6c	\\x85a5737461727492b0706875622e6163746f722e7479706573a36a6f62a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	4973631747680435871	0	0	\N	t	\\x6a6f623a726561736f6e	\\x85a5737461727492b0706875622e6163746f722e7479706573a36a6f62a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\xc0
3814068034708601	5753931865031300183	0	0	\N	t	\\x6c6f743a6465736b	\\x85a5737461727492b0706875622e6163746f722e7479706573a36c6f74a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x82a57072696365ccc8a6737461747573a46f70656e
3814068034708601	1719988998735468333	0	0	\N	t	\\x6c6f743a6c616d70	\\x85a5737461727492b0706875622e6163746f722e7479706573a36c6f74a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x82a570726963651ea6737461747573a4736f6c64
3814068034708601	6898626711014628941	0	0	\N	t	\\x6c6f743a76617365	\\x85a5737461727492b0706875622e6163746f722e7479706573a36c6f74a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x82a5707269636550a6737461747573a46f70656e
3814068034708601	2723081277749817737	0	0	\N	t	\\x6e6f7465733a63686f726573	\\x85a5737461727492b0706875622e6163746f722e7479706573a56e6f746573a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a5746578747394a6776f726b6564a6776f726b6564a6776f726b6564a6776f726b6564
3814068034708601	7172843931455910907	0	0	\N	t	\\x6e6f7465733a6b6579	\\x85a5737461727492b0706875622e6163746f722e7479706573a56e6f746573a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a5746578747391a5626567616e
3814068034708601	3130314728980635743	0	0	\N	t	\\x6e6f7465733a6e756c6c	\\x85a5737461727492b0706875622e6163746f722e7479706573a56e6f746573a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a5746578747391bb7b226e616d65223a22616e6e222c2270686f6e65223a6e756c6c7d
3814068034708601	5256037249707436247	0	0	\N	t	\\x6e6f7465733a726f7773	\\x85a5737461727492b0706875622e6163746f722e7479706573a56e6f746573a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a5746578747391a831303120726f7773
3814068034708601	5137426215167086365	0	0	\N	t	\\x6e6f7465733a756e736574746c6564	\\x85a5737461727492b0706875622e6163746f722e7479706573a56e6f746573a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a5746578747391a5626567616e
3814068034708601	1460459426602312259	0	0	\N	t	\\x74696c6c3a6d61696e	\\x85a5737461727492b0706875622e6163746f722e7479706573a474696c6ca772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3	\N	\\x81a46b65797381d92434323561343730633263623936613735393061643839393732616434656362302d313733c3
\.


--
-- Data for Name: closed_session; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.closed_session (id, batch, closed_at) FROM stdin;
2992152282091486597	336	2027-01-08 19:32:31.557466+00
\.


--
-- Data for Name: fields; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.fields (hub, version, type, id, fields) FROM stdin;
3814068034708601	1	club	\\x636c75623a6368657373	{"long_trial": "4e1cd0de0e7ec281"}
3814068034708601	1	locker	\\x6c6f636b65723a31	{"items": 1}
3814068034708601	1	sender	\\x73656e6465723a31	{"sent": 30}
3814068034708601	1	inbox	\\x696e626f783a61	{}
3814068034708601	1	inbox	\\x696e626f783a62	{}
3814068034708601	1	inbox	\\x696e626f783a7061796d656e7473	{}
3814068034708601	1	inbox	\\x696e626f783a7365617473	{}
3814068034708601	1	inbox	\\x696e626f783a73746f7073	{}
3814068034708601	1	office	\\x6f66666963653a31	{}
3814068034708601	1	notes	\\x6e6f7465733a6c657474657273	{}
3814068034708601	1	request	\\x726571756573743a6f70656e	{}
3814068034708601	1	notes	\\x6e6f7465733a6f70656e	{}
3814068034708601	1	notes	\\x6e6f7465733a64656369646564	{}
3814068034708601	1	request	\\x726571756573743a6f766572647565	{}
3814068034708601	1	notes	\\x6e6f7465733a6f766572647565	{}
3814068034708601	1	request	\\x726571756573743a64656369646564	{"verdict": "revoked"}
3814068034708601	1	notes	\\x6e6f7465733a6a6f6273	{}
3814068034708601	1	notes	\\x6e6f7465733a726f7773	{}
3814068034708601	1	notes	\\x6e6f7465733a6e756c6c	{}
3814068034708601	1	notes	\\x6e6f7465733a6b6579	{}
3814068034708601	1	campaign	\\x63616d706169676e3a656e64696e67	{"task": "2f99c41803969e6f"}
3814068034708601	1	campaign	\\x63616d706169676e3a6c617374696e67	{"task": "df4b1ed851f3a7b8"}
3814068034708601	1	campaign	\\x63616d706169676e3a7265667573696e67	{"task": "22b3140cc88d30ad"}
3814068034708601	1	lot	\\x6c6f743a76617365	{"price": 80, "status": "open"}
3814068034708601	1	lot	\\x6c6f743a6465736b	{"price": 200, "status": "open"}
3814068034708601	1	notes	\\x6e6f7465733a63686f726573	{}
3814068034708601	1	notes	\\x6e6f7465733a756e736574746c6564	{}
3814068034708601	1	till	\\x74696c6c3a6d61696e	{}
3814068034708601	1	lot	\\x6c6f743a6c616d70	{"price": 30, "status": "sold"}
3814068034708601	1	cart	\\x636172743a6c6973746564	{"coupon": 10}
3814068034708601	1	cart	\\x636172743a72656675736564	{"coupon": 10}
3814068034708601	1	cart	\\x636172743a636c6561726564	{"coupon": 10}
3814068034708601	1	cart	\\x636172743a756e6e616d6564	{"coupon": 10}
\.


--
-- Data for Name: format; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.format (version) FROM stdin;
3
\.


--
-- Data for Name: hub; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.hub (id, name) FROM stdin;
3814068034708601	\\x6163746f7273
\.


--
-- Data for Name: loss; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.loss (hub, number, session, found_at) FROM stdin;
\.


--
-- Data for Name: old_batch; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.old_batch (session, number, seen, silence) FROM stdin;
\.


--
-- Data for Name: record; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.record (hub, id, digest, key, value) FROM stdin;
3814068034708601	\\x636c75623a6368657373	\\xfc11e8f8f9ebf0dd81e572e25be236d89d08e3f68af0aec8873a410ed217f9c9	\\xaa00706875622e6b657973	\\x950000cf0000019abc9a92a2ce01b77400a83935343538323530
3814068034708601	\\x636c75623a6368657373	\\x93e2a5c1eee135a06df7bcac2120a3c2e3fb857b2ff0044378aea6125305fa94	\\xad636f756e74282263726f6e2229	\\x950000cf0000019b777f7383cebc9c54e1d9264031373637323336343030303030204575726f70652f4265726c696e2030203420312031202a
3814068034708601	\\x636c75623a6368657373	\\x264d164e371920c3d97782aba9682a955f7f5e37443f9d19b4253c789ee31c18	\\xae636f756e74282274696d65722229	\\x940000cf0000019ac0097aa4ce05265c02
3814068034708601	\\x636c75623a6368657373	\\x8a98193daa8f482dabec5e3a313f78c4b8a31648ff2a1b3c8fca40da29289d56	\\xb1636f756e742822696e74657276616c2229	\\x9400ce05265c00cf0000019ac0097a93ce05265c00
3814068034708601	\\x636c75623a6368657373	\\xe96a5969890cd5efff87c21127bdb247df91f46ca11d99e2709e02ceb790a796	\\xc40143	\\x87a46c617374ce0714be80a6706572696f64ce01b77400a36e6f7700ac616c6c5f616e737765726564c3a4656e6473ce01b77400a3657261cf22d9696983611471a6757074696d6500
3814068034708601	\\x636c75623a6368657373	\\xb4377301466670d5f7270b5cb69eb3964c7c116d57e0d56e8eefa6d3030a2882	\\xc40149	\\xcf61caa0e2cef97abc
3814068034708601	\\x636c75623a6368657373	\\x55bad8923bfb5c7e20f7e2120468af5139f2a266fddc5653cf5a2d3c45d2c92e	\\xc40154	\\x81a576616c7565cf40f46808eec61aec
3814068034708601	\\x636c75623a6368657373	\\xaf39bbb7c73b6c49ba0d33faafefe7cb774eb8ede96723e43079abd4888d06d7	\\xc40157	\\x82ab636f6c6c656374696f6e7381a76d656d6265727383a56279746573cd1ce0a46c617374cd012ca5636f756e74cd012ca87265766973696f6ecf48ac51ae46d4a0a5
3814068034708601	\\x636c75623a6368657373	\\xbe555bb38b4addb9b4500c31ecd4b8c7118a367bbf4b347d8519451692b82f44	\\xc4086b6f70656e696e67	\\x93ce06ddd001d3c6604e02becba65aa29101
3814068034708601	\\x636c75623a6368657373	\\x121b1f97cfe9532995d99851a79f5c25008918f36fc68367bce4573fec3575fa	\\xc41277076d656d62657273690000000000000001	\\x9201af81a46e616d65a86d656d6265722031
3814068034708601	\\x636c75623a6368657373	\\x8b93579896ec2dd3ac4f7a97c3110cc6656285edc4d396c489ea34ba93fc6e2a	\\xc41277076d656d62657273690000000000000002	\\x9201af81a46e616d65a86d656d6265722032
3814068034708601	\\x636c75623a6368657373	\\xc1a6faf0c1f9db4378cdb7d707982d12c0130f2c791e499c79546295fe61e5f5	\\xc41277076d656d62657273690000000000000003	\\x9201af81a46e616d65a86d656d6265722033
3814068034708601	\\x636c75623a6368657373	\\xe44644416df34ed4fff05129135f5b6369cd057b59ed265970e032e052965422	\\xc41277076d656d62657273690000000000000004	\\x9201af81a46e616d65a86d656d6265722034
3814068034708601	\\x636c75623a6368657373	\\xd04ed436df93b15f93d9d86dbb9c38e5908503db116569664ca54e5e7ac2f9a6	\\xc41277076d656d62657273690000000000000005	\\x9201af81a46e616d65a86d656d6265722035
3814068034708601	\\x636c75623a6368657373	\\xe6ce5af11796b34bee1e21a6870f37b8968edea3060ff57f5f4e9a09dc142201	\\xc41277076d656d62657273690000000000000006	\\x9201af81a46e616d65a86d656d6265722036
3814068034708601	\\x636c75623a6368657373	\\x43721c29bcf16745368c90ddac13d96b2c8c9e9548774cb13cd5b7674da52ad5	\\xc41277076d656d62657273690000000000000007	\\x9201af81a46e616d65a86d656d6265722037
3814068034708601	\\x636c75623a6368657373	\\x4d4317dd519c3c411cd25a7faeeccc6ba2535fe033189cee3347c714bcce2f91	\\xc41277076d656d62657273690000000000000008	\\x9201af81a46e616d65a86d656d6265722038
3814068034708601	\\x636c75623a6368657373	\\xf81f7578d2e9ae18f86b4106426eb453df4d7cc3b5e205770ebc297f2a827fc0	\\xc41277076d656d62657273690000000000000009	\\x9201af81a46e616d65a86d656d6265722039
3814068034708601	\\x636c75623a6368657373	\\x19ff344e8adab3d9319d8d52cd13b43cb38528a95c36fc702a57689ec527aa1a	\\xc41277076d656d6265727369000000000000000a	\\x9201b081a46e616d65a96d656d626572203130
3814068034708601	\\x636c75623a6368657373	\\xfa8f2bfe8b3a99b0d27065da6e013c7ebe31e5ba23fcdfe881daa98030467834	\\xc41277076d656d6265727369000000000000000b	\\x9201b081a46e616d65a96d656d626572203131
3814068034708601	\\x636c75623a6368657373	\\x876099abba0408fdb96fc65c20d0116a8c103c1246590244089c8a6b8448e8ae	\\xc41277076d656d6265727369000000000000000c	\\x9201b081a46e616d65a96d656d626572203132
3814068034708601	\\x636c75623a6368657373	\\xf6ca92c10c6e1e6e8e8e3cdc52327c2ce368f88744f2282607fa14a26268e15f	\\xc41277076d656d6265727369000000000000000d	\\x9201b081a46e616d65a96d656d626572203133
3814068034708601	\\x636c75623a6368657373	\\xd6a31f17d7216a7db2cb32c1cd1c47c1e427bcaad0441e7875bf96431680d947	\\xc41277076d656d6265727369000000000000000e	\\x9201b081a46e616d65a96d656d626572203134
3814068034708601	\\x636c75623a6368657373	\\xf770f05f735b3b333ebc82e2098c1be8be3b428af16a86e162677e47919c6d05	\\xc41277076d656d6265727369000000000000000f	\\x9201b081a46e616d65a96d656d626572203135
3814068034708601	\\x636c75623a6368657373	\\x61756271ad154516db78f62b853c237ec164e160235541721528b7caecce46fb	\\xc41277076d656d62657273690000000000000010	\\x9201b081a46e616d65a96d656d626572203136
3814068034708601	\\x636c75623a6368657373	\\x52f585f59ba2fc20905e90aa3da2eab5fd4c9c03ab2e29f2911a1591c48e2fc2	\\xc41277076d656d62657273690000000000000011	\\x9201b081a46e616d65a96d656d626572203137
3814068034708601	\\x636c75623a6368657373	\\xce55acadc44dbe04a1b84c7ed7b6c3dbe054554dd8d946da2535941a225d94df	\\xc41277076d656d62657273690000000000000012	\\x9201b081a46e616d65a96d656d626572203138
3814068034708601	\\x636c75623a6368657373	\\x1ae6a99a1ebbac5b0e94dcf7cde7912b32631df176ea5755403b056111749c44	\\xc41277076d656d62657273690000000000000013	\\x9201b081a46e616d65a96d656d626572203139
3814068034708601	\\x636c75623a6368657373	\\x87268d468a3de97aa07c3f1e7b0b67f564310266d275fe79ab3eeeb37495cb49	\\xc41277076d656d62657273690000000000000014	\\x9201b081a46e616d65a96d656d626572203230
3814068034708601	\\x636c75623a6368657373	\\x8d85a90d98717d3968e8632c205f971ca15cb62d9519359a8ae54f6b74fa145f	\\xc41277076d656d62657273690000000000000015	\\x9201b081a46e616d65a96d656d626572203231
3814068034708601	\\x636c75623a6368657373	\\x20859ac8fd703e2b9ac1ef0744accc890807a672ae151363a272bdd4fa5fe98c	\\xc41277076d656d62657273690000000000000016	\\x9201b081a46e616d65a96d656d626572203232
3814068034708601	\\x636c75623a6368657373	\\x7428af22dca710b5114ccd10291970a6262018518693bcd4dfba73839f976585	\\xc41277076d656d62657273690000000000000017	\\x9201b081a46e616d65a96d656d626572203233
3814068034708601	\\x636c75623a6368657373	\\xb9a8f9bd046f00490e5b9a49386f29e9c1ed7b0f3a9892d01d7ec76628598def	\\xc41277076d656d62657273690000000000000018	\\x9201b081a46e616d65a96d656d626572203234
3814068034708601	\\x636c75623a6368657373	\\xf4c89c14aa511905e97f6e0e41f9476bfe34be9a1bac03143d8969730ed416db	\\xc41277076d656d62657273690000000000000019	\\x9201b081a46e616d65a96d656d626572203235
3814068034708601	\\x636c75623a6368657373	\\xac29225352f65212521dd8ab42d4acf44b60b615e4dd97427a6d195df449d483	\\xc41277076d656d6265727369000000000000001a	\\x9201b081a46e616d65a96d656d626572203236
3814068034708601	\\x636c75623a6368657373	\\x78e793447379b41cc500dfe3a222b87abe7214c44fbad63766e47296fbd2377e	\\xc41277076d656d6265727369000000000000001b	\\x9201b081a46e616d65a96d656d626572203237
3814068034708601	\\x636c75623a6368657373	\\x36a9fb4be9468b4b978109e363175ece4889d41f2ce4ebee6b03beeed5792187	\\xc41277076d656d6265727369000000000000001c	\\x9201b081a46e616d65a96d656d626572203238
3814068034708601	\\x636c75623a6368657373	\\x743681230cb6907866e14395a611a55b9e0168cab16f50a5a62401a4be34cabb	\\xc41277076d656d6265727369000000000000001d	\\x9201b081a46e616d65a96d656d626572203239
3814068034708601	\\x636c75623a6368657373	\\x69ab322359485211c1a182f91cf3eff57cdcb19ffea48d4a8f9d7a6e0ae6e991	\\xc41277076d656d6265727369000000000000001e	\\x9201b081a46e616d65a96d656d626572203330
3814068034708601	\\x636c75623a6368657373	\\x7498d6de8c897fa7a67e8a20cd9955989029564adff572481e98c15e7f8fd6fa	\\xc41277076d656d6265727369000000000000001f	\\x9201b081a46e616d65a96d656d626572203331
3814068034708601	\\x636c75623a6368657373	\\x9e8c7366fb154a3afe87f7b7c8c4a96ccdab3f8df4185de646525a5a91edfdb4	\\xc41277076d656d62657273690000000000000020	\\x9201b081a46e616d65a96d656d626572203332
3814068034708601	\\x636c75623a6368657373	\\x224aa3d91d31d9f2172bd0f3addbce457bea2fcae0b6691707808e5538a65680	\\xc41277076d656d62657273690000000000000021	\\x9201b081a46e616d65a96d656d626572203333
3814068034708601	\\x636c75623a6368657373	\\xcb59de65d4e567b76da5027a6d0182836086ffa42072309188889af45a528407	\\xc41277076d656d62657273690000000000000022	\\x9201b081a46e616d65a96d656d626572203334
3814068034708601	\\x636c75623a6368657373	\\xa52a9ae9f7bd25eaba530ac67c032d4736121a85cc225f4875ac18fbc49b8d59	\\xc41277076d656d62657273690000000000000023	\\x9201b081a46e616d65a96d656d626572203335
3814068034708601	\\x636c75623a6368657373	\\xa55a17f2ffea76e884d11518bc044c0a69713fee390b7439b37a77a808130456	\\xc41277076d656d62657273690000000000000024	\\x9201b081a46e616d65a96d656d626572203336
3814068034708601	\\x636c75623a6368657373	\\x026dca82816e862e13a2522e76258dbebeded45de91d1396b6e304d80f425a3d	\\xc41277076d656d62657273690000000000000025	\\x9201b081a46e616d65a96d656d626572203337
3814068034708601	\\x636c75623a6368657373	\\x0831175ea717e8e62a43bd4e54523d14b2da8a8e18b5c2cb326fa996692d5877	\\xc41277076d656d62657273690000000000000026	\\x9201b081a46e616d65a96d656d626572203338
3814068034708601	\\x636c75623a6368657373	\\x225f996aebb50f1b8bc06fa3df279e39de73aac8e2f616b06e593ecff9a47e0e	\\xc41277076d656d62657273690000000000000027	\\x9201b081a46e616d65a96d656d626572203339
3814068034708601	\\x636c75623a6368657373	\\x29e0eac0f318dd23439c88cc538e6333a9daa8f6ab5f9f4fe4bc8c21128849a3	\\xc41277076d656d62657273690000000000000028	\\x9201b081a46e616d65a96d656d626572203430
3814068034708601	\\x636c75623a6368657373	\\x8bb65efa3ff2ac495804f94d9f958b7282001d7afdaa965a028e4d4b5b89e782	\\xc41277076d656d62657273690000000000000029	\\x9201b081a46e616d65a96d656d626572203431
3814068034708601	\\x636c75623a6368657373	\\x41a66b7b8295c261f133929bea4d9bde98c9bb95c2bd4ea0f602bfed326dc470	\\xc41277076d656d6265727369000000000000002a	\\x9201b081a46e616d65a96d656d626572203432
3814068034708601	\\x636c75623a6368657373	\\x1f3ec0d3409500804e8f84eb6c824da08a77508beb578a39dc5615c2344e9f5d	\\xc41277076d656d6265727369000000000000002b	\\x9201b081a46e616d65a96d656d626572203433
3814068034708601	\\x636c75623a6368657373	\\x5cc9ade574ff08e6d1ae0f4fa6ad5778974df139bdd0cd548cef957d7bd71a05	\\xc41277076d656d6265727369000000000000002c	\\x9201b081a46e616d65a96d656d626572203434
3814068034708601	\\x636c75623a6368657373	\\x8b6da332f077ecc9e566dfa7b33691654685ce8789ab52616d162e4ce011c1a9	\\xc41277076d656d6265727369000000000000002d	\\x9201b081a46e616d65a96d656d626572203435
3814068034708601	\\x636c75623a6368657373	\\x4b5c81c732a3507978caa81025dfe494f0d8ab68c2f1ddb593ee91b664fe7e29	\\xc41277076d656d6265727369000000000000002e	\\x9201b081a46e616d65a96d656d626572203436
3814068034708601	\\x636c75623a6368657373	\\x0c5a364772b72d50069733523ae2df10f5cfb480925b6e7f8917fea96a343709	\\xc41277076d656d6265727369000000000000002f	\\x9201b081a46e616d65a96d656d626572203437
3814068034708601	\\x636c75623a6368657373	\\x7a85ee129e3d3bd7d01abe4cdd021cc2e1307fb9f5006450faa5e4c2ff27e3ee	\\xc41277076d656d62657273690000000000000030	\\x9201b081a46e616d65a96d656d626572203438
3814068034708601	\\x636c75623a6368657373	\\x3604a02026b7c4b3c395d62aad56a49da5b9f76a161772b51d7dd66fed5f223e	\\xc41277076d656d62657273690000000000000031	\\x9201b081a46e616d65a96d656d626572203439
3814068034708601	\\x636c75623a6368657373	\\xc42aa6a921e8070f36c461ee4f2ff4194839e1814381fa91db752889a8aadd60	\\xc41277076d656d62657273690000000000000032	\\x9201b081a46e616d65a96d656d626572203530
3814068034708601	\\x636c75623a6368657373	\\x9366b1ee6c04044761fb07a965545a7ce486c036d4f4a1b807db707d41e4aeb1	\\xc41277076d656d62657273690000000000000033	\\x9201b081a46e616d65a96d656d626572203531
3814068034708601	\\x636c75623a6368657373	\\x77ec923f062a7a46c68c56a29ca95ed68961c2e40377206f6e545a0e7c4a0e82	\\xc41277076d656d62657273690000000000000034	\\x9201b081a46e616d65a96d656d626572203532
3814068034708601	\\x636c75623a6368657373	\\xb20476ce57de3d6bcb3ecdb794e8eecc7446ef69434e87a7e9f367e8da360c99	\\xc41277076d656d62657273690000000000000035	\\x9201b081a46e616d65a96d656d626572203533
3814068034708601	\\x636c75623a6368657373	\\x5936aad6d539c2acdf76bcfd0a4329129307f046d8b31b4e93bdaf72591f0985	\\xc41277076d656d62657273690000000000000036	\\x9201b081a46e616d65a96d656d626572203534
3814068034708601	\\x636c75623a6368657373	\\x7f998ced202d0ba2b4e42befe484f0769d68fedcf6a90564207a53167099da43	\\xc41277076d656d62657273690000000000000037	\\x9201b081a46e616d65a96d656d626572203535
3814068034708601	\\x636c75623a6368657373	\\x921c95a9e5709b9783fd524d06e192acb82f1bf8a148d68f3156e664811b7316	\\xc41277076d656d62657273690000000000000038	\\x9201b081a46e616d65a96d656d626572203536
3814068034708601	\\x636c75623a6368657373	\\x9faf6821726269f8786ebf61899b80659d156d93225bbffa641072e390882159	\\xc41277076d656d62657273690000000000000039	\\x9201b081a46e616d65a96d656d626572203537
3814068034708601	\\x636c75623a6368657373	\\xe8775773cafceb74bdfcfd1ed7743c8c3ada720437231c3d1866e34836245eb5	\\xc41277076d656d6265727369000000000000003a	\\x9201b081a46e616d65a96d656d626572203538
3814068034708601	\\x636c75623a6368657373	\\x6d6ff2e5bd28be88309fd64df02a2165ec3bd32d746318e4d078bc9fb6937b33	\\xc41277076d656d6265727369000000000000003b	\\x9201b081a46e616d65a96d656d626572203539
3814068034708601	\\x636c75623a6368657373	\\x4a25dd65095c5743e3991ddc88f58aaa1217ddac650a79d1cf562ccd4be5d5a5	\\xc41277076d656d6265727369000000000000003c	\\x9201b081a46e616d65a96d656d626572203630
3814068034708601	\\x636c75623a6368657373	\\xb441d3d31ec3b01582641c05bc11f8f0d73ac9656f6fe4e1513381d5405bee06	\\xc41277076d656d6265727369000000000000003d	\\x9201b081a46e616d65a96d656d626572203631
3814068034708601	\\x636c75623a6368657373	\\x4b09623a670c0051dc8fa6befeb0c8559e8ac2f5ce67d630a9a3a788cfc1e1fd	\\xc41277076d656d6265727369000000000000003e	\\x9201b081a46e616d65a96d656d626572203632
3814068034708601	\\x636c75623a6368657373	\\x53258c1533089f8bd57ce36055cf77da55e3ca912edc627faa419431f037fb30	\\xc41277076d656d6265727369000000000000003f	\\x9201b081a46e616d65a96d656d626572203633
3814068034708601	\\x636c75623a6368657373	\\x62be870704467899543b2cd7beafcaaee2f50d9a499ecece6583a49443ca908f	\\xc41277076d656d62657273690000000000000040	\\x9201b081a46e616d65a96d656d626572203634
3814068034708601	\\x636c75623a6368657373	\\xdfca37a84be958a056d1f81ae79058bd95882c9bde1e33c58c20b4606f515d44	\\xc41277076d656d62657273690000000000000041	\\x9201b081a46e616d65a96d656d626572203635
3814068034708601	\\x636c75623a6368657373	\\x5182cb0686eeb97fda7d67007fc30b4285a72de5f28230555d91bade61dedec0	\\xc41277076d656d62657273690000000000000042	\\x9201b081a46e616d65a96d656d626572203636
3814068034708601	\\x636c75623a6368657373	\\x32b9e3c1c70160372be770a49c73dcc6ae63b599d67d2734d7a41f1f92346a4e	\\xc41277076d656d62657273690000000000000043	\\x9201b081a46e616d65a96d656d626572203637
3814068034708601	\\x636c75623a6368657373	\\x8d74891db246e40316cd2007bc8971e177c168b505cb388dea44d88276bb5225	\\xc41277076d656d62657273690000000000000044	\\x9201b081a46e616d65a96d656d626572203638
3814068034708601	\\x636c75623a6368657373	\\xbd6b8234e6a210e2f7f05f45ad88d78099824bd3db9f9361547112d93acb28fa	\\xc41277076d656d62657273690000000000000045	\\x9201b081a46e616d65a96d656d626572203639
3814068034708601	\\x636c75623a6368657373	\\xb7b4dca897aae5b8ba8687387eb2b9b35780b60ba257e8a9e588b890dadeafad	\\xc41277076d656d62657273690000000000000046	\\x9201b081a46e616d65a96d656d626572203730
3814068034708601	\\x636c75623a6368657373	\\x3b2c85e46d20a54f09bffd1841e7bb7a56796a3cdabe6012ec7d0027b3989747	\\xc41277076d656d62657273690000000000000047	\\x9201b081a46e616d65a96d656d626572203731
3814068034708601	\\x636c75623a6368657373	\\xe59377b0a92d88f9fb3a77e48b0a3bfb2a1ea2940f8fb5d2e38e56e485baffa3	\\xc41277076d656d62657273690000000000000048	\\x9201b081a46e616d65a96d656d626572203732
3814068034708601	\\x636c75623a6368657373	\\x318784e585a9b49762a522feb2b4a8e44f1936482bf283933bd5ee1c74aa941a	\\xc41277076d656d62657273690000000000000049	\\x9201b081a46e616d65a96d656d626572203733
3814068034708601	\\x636c75623a6368657373	\\x5a7d0b12daffbe374e97cec7898b6f6b4aa5aa4f2a0e837ca13abf7861be447c	\\xc41277076d656d6265727369000000000000004a	\\x9201b081a46e616d65a96d656d626572203734
3814068034708601	\\x636c75623a6368657373	\\x58146be3daafbcc72a0c718eade13b0d6d39eb4d0e61693c7d1fe653a591d3e2	\\xc41277076d656d6265727369000000000000004b	\\x9201b081a46e616d65a96d656d626572203735
3814068034708601	\\x636c75623a6368657373	\\x2a7aff629afed954a963821493da5476fece23f10621a4d7b1eae77ef39da41c	\\xc41277076d656d6265727369000000000000004c	\\x9201b081a46e616d65a96d656d626572203736
3814068034708601	\\x636c75623a6368657373	\\x1567e55f5425ab8a2bfd2fca3d4043e3e838c6f3b39800532c448a966bb324df	\\xc41277076d656d6265727369000000000000004d	\\x9201b081a46e616d65a96d656d626572203737
3814068034708601	\\x636c75623a6368657373	\\xb6d83d6a4f8c55be78e9f591b056ce6c4a2237031c172e81bc62b624223a6872	\\xc41277076d656d6265727369000000000000004e	\\x9201b081a46e616d65a96d656d626572203738
3814068034708601	\\x636c75623a6368657373	\\x9f9083c25b6c842da8897103cba193a914e3e21fe526819d44d005971d97d898	\\xc41277076d656d6265727369000000000000004f	\\x9201b081a46e616d65a96d656d626572203739
3814068034708601	\\x636c75623a6368657373	\\x4cec739a76bdef099a92c9e248ff4ec80be0cf4dc842a67785c4101910a44e65	\\xc41277076d656d62657273690000000000000050	\\x9201b081a46e616d65a96d656d626572203830
3814068034708601	\\x636c75623a6368657373	\\x5e295f04811125e4474939f4b9f47c6d59b3083d0e3c62ff2d61d2098df4d511	\\xc41277076d656d62657273690000000000000051	\\x9201b081a46e616d65a96d656d626572203831
3814068034708601	\\x636c75623a6368657373	\\x95271b6ad4c4857aa6b8155696c952718c737ef419d55f737d15e6bfcc2ce8d0	\\xc41277076d656d62657273690000000000000052	\\x9201b081a46e616d65a96d656d626572203832
3814068034708601	\\x636c75623a6368657373	\\xe97e69e959062a0a0632f4663cdabc1901cf1099db759543af8da766e1a30d37	\\xc41277076d656d62657273690000000000000053	\\x9201b081a46e616d65a96d656d626572203833
3814068034708601	\\x636c75623a6368657373	\\xe2835cca4528cf4e882160bfae3b111540a61cf9ccd70fbbea00c707822a4ec8	\\xc41277076d656d62657273690000000000000054	\\x9201b081a46e616d65a96d656d626572203834
3814068034708601	\\x636c75623a6368657373	\\xdabd34e7faaec3d811039121200f631497d058b43f52826b5414f49e6be79a2f	\\xc41277076d656d62657273690000000000000055	\\x9201b081a46e616d65a96d656d626572203835
3814068034708601	\\x636c75623a6368657373	\\x5ae1a69669e1b07c24c22c51e15192c01fc04ccd5714d00b3361d55239e98c75	\\xc41277076d656d62657273690000000000000056	\\x9201b081a46e616d65a96d656d626572203836
3814068034708601	\\x636c75623a6368657373	\\xea076ea10e2290dd384e1134655c17cad7dcb4689d8fe61452a37089ec58f54b	\\xc41277076d656d62657273690000000000000057	\\x9201b081a46e616d65a96d656d626572203837
3814068034708601	\\x636c75623a6368657373	\\x2103e1a832c99c283c575b38e2b38d00d14ebc63a7f05ae8ab9434285328a281	\\xc41277076d656d62657273690000000000000058	\\x9201b081a46e616d65a96d656d626572203838
3814068034708601	\\x636c75623a6368657373	\\x848d062d8c99adb97de6177f2a16c79f8126783ffe6c9f9745dc23794a0394c5	\\xc41277076d656d62657273690000000000000059	\\x9201b081a46e616d65a96d656d626572203839
3814068034708601	\\x636c75623a6368657373	\\xd1466a69f8becb7a3d17c3449a6f44d2e801bc368978e6160ac3908efa0af551	\\xc41277076d656d6265727369000000000000005a	\\x9201b081a46e616d65a96d656d626572203930
3814068034708601	\\x636c75623a6368657373	\\xc09065f1b74c68f2450196219f241e8543848b0ba85efd76a6255047241c5cc6	\\xc41277076d656d6265727369000000000000005b	\\x9201b081a46e616d65a96d656d626572203931
3814068034708601	\\x636c75623a6368657373	\\x2392850f8986af8acae0fe71a56d1f67d19c95b4f9f349b06cb6a37699ee58a3	\\xc41277076d656d6265727369000000000000005c	\\x9201b081a46e616d65a96d656d626572203932
3814068034708601	\\x636c75623a6368657373	\\xd2a64313aaeafcd82ef8a0fb153196e55d024b5a23549faa047eb4569ed04ce3	\\xc41277076d656d6265727369000000000000005d	\\x9201b081a46e616d65a96d656d626572203933
3814068034708601	\\x636c75623a6368657373	\\x474571118de9b19a173f0179e473c0cd2c36949038cb6ee0c9170f160d2b309e	\\xc41277076d656d6265727369000000000000005e	\\x9201b081a46e616d65a96d656d626572203934
3814068034708601	\\x636c75623a6368657373	\\xdd96069c0cdcdcbaa0e597e0030a10ed3d68e21b86d394a01530787126563184	\\xc41277076d656d6265727369000000000000005f	\\x9201b081a46e616d65a96d656d626572203935
3814068034708601	\\x636c75623a6368657373	\\x9d568cc4097f9fc4d2fffff962f7a482e11efec24de9df7543912f4fc6f2c486	\\xc41277076d656d62657273690000000000000060	\\x9201b081a46e616d65a96d656d626572203936
3814068034708601	\\x636c75623a6368657373	\\xac78d959e0b92a6326951561da7b51420a83a29c5516f10b2956fbc10e9a15b9	\\xc41277076d656d62657273690000000000000061	\\x9201b081a46e616d65a96d656d626572203937
3814068034708601	\\x636c75623a6368657373	\\xa5fea5290b5d1bdf0eeb28ed3d462a26f4067a580d60fe83ba378ef6864b2d55	\\xc41277076d656d62657273690000000000000062	\\x9201b081a46e616d65a96d656d626572203938
3814068034708601	\\x636c75623a6368657373	\\xeb0296a08e337ea1366eee01b9565ea52ee828c7f6a6b0a898074017855de89c	\\xc41277076d656d62657273690000000000000063	\\x9201b081a46e616d65a96d656d626572203939
3814068034708601	\\x636c75623a6368657373	\\xf04dd3ba6af1b1231978d1c48d61b289aecbff4175bb3c4d7c2b9db9edb2e349	\\xc41277076d656d62657273690000000000000064	\\x9201b181a46e616d65aa6d656d62657220313030
3814068034708601	\\x636c75623a6368657373	\\xdceba2250e2e2e9685596e0df89e17b7ddcc68bcefa3ab116a69cef158917d9b	\\xc41277076d656d62657273690000000000000065	\\x9201b181a46e616d65aa6d656d62657220313031
3814068034708601	\\x636c75623a6368657373	\\x9075d09b680a35a76ce60b6834ea4a28f4c8ca801059c0213ed900e206b4ffeb	\\xc41277076d656d62657273690000000000000066	\\x9201b181a46e616d65aa6d656d62657220313032
3814068034708601	\\x636c75623a6368657373	\\x983b755d2012cd49630ed019892ccc9baca744677ad376b76b1fc2b604e5b790	\\xc41277076d656d62657273690000000000000067	\\x9201b181a46e616d65aa6d656d62657220313033
3814068034708601	\\x636c75623a6368657373	\\x780af6797ef1ba88667f1acdd7b6306859f4d37903c7482968beb304b29ddaf5	\\xc41277076d656d62657273690000000000000068	\\x9201b181a46e616d65aa6d656d62657220313034
3814068034708601	\\x636c75623a6368657373	\\xf266103a0a6e0d15b08eb507a30852e2a8d62eb4ae0d00c2dee1553f2f9ffb99	\\xc41277076d656d62657273690000000000000069	\\x9201b181a46e616d65aa6d656d62657220313035
3814068034708601	\\x636c75623a6368657373	\\x077876d5340a2d7cbf886fe29c5fcc0f92381420a0977e8b523e182119a4752b	\\xc41277076d656d6265727369000000000000006a	\\x9201b181a46e616d65aa6d656d62657220313036
3814068034708601	\\x636c75623a6368657373	\\x3a040a7a64bdf395178736df2cdf81feeadf51b188ffc2bef972c050333256e4	\\xc41277076d656d6265727369000000000000006b	\\x9201b181a46e616d65aa6d656d62657220313037
3814068034708601	\\x636c75623a6368657373	\\x7c07c51a6c1bcb9e953c9ab168a66bec363f534d095f1d6ceb80b2aa833b27f5	\\xc41277076d656d6265727369000000000000006c	\\x9201b181a46e616d65aa6d656d62657220313038
3814068034708601	\\x636c75623a6368657373	\\x3e7ff1891c45a7ec6c7319ddf9298167f82dce2b094be94d304208a55d5880a1	\\xc41277076d656d6265727369000000000000006d	\\x9201b181a46e616d65aa6d656d62657220313039
3814068034708601	\\x636c75623a6368657373	\\xdc253b4b4e9146e5080aaaaa8b3480038281b070f630f3b88b888f9ca0d6faa1	\\xc41277076d656d6265727369000000000000006e	\\x9201b181a46e616d65aa6d656d62657220313130
3814068034708601	\\x636c75623a6368657373	\\xd8cfe786d5ffb8870c08c2c46b71d00a853805038eabc5a1ed0ecbd8e2fb4075	\\xc41277076d656d6265727369000000000000006f	\\x9201b181a46e616d65aa6d656d62657220313131
3814068034708601	\\x636c75623a6368657373	\\x39696c1448bbe545b3258e688b122de2123790cb0571ea193c8499bd11def929	\\xc41277076d656d62657273690000000000000070	\\x9201b181a46e616d65aa6d656d62657220313132
3814068034708601	\\x636c75623a6368657373	\\x8ad98975a9e046cde318589ecee3747faf33449897ec92b0830ec63c773e7b2a	\\xc41277076d656d62657273690000000000000071	\\x9201b181a46e616d65aa6d656d62657220313133
3814068034708601	\\x636c75623a6368657373	\\x1d898a100d21e44a5fb99611742f71efbafabdc37283740e98412d7b008ba630	\\xc41277076d656d62657273690000000000000072	\\x9201b181a46e616d65aa6d656d62657220313134
3814068034708601	\\x636c75623a6368657373	\\x50086b5a657658630f8d880106f505749d2e5a6aa145ba6f9c1432962e454390	\\xc41277076d656d62657273690000000000000073	\\x9201b181a46e616d65aa6d656d62657220313135
3814068034708601	\\x636c75623a6368657373	\\x0bb576e955bb085866546b66426c4acf468f6af007f6c9151c2aea5f6ac4d7b8	\\xc41277076d656d62657273690000000000000074	\\x9201b181a46e616d65aa6d656d62657220313136
3814068034708601	\\x636c75623a6368657373	\\xc4e8875d1a9ebdc51a406506dd9843db38680913a886906d5b9a2bbe17352c04	\\xc41277076d656d62657273690000000000000075	\\x9201b181a46e616d65aa6d656d62657220313137
3814068034708601	\\x636c75623a6368657373	\\x8f30b6bd81d3aa714f9b501f44aac186c613edbfd7884cf0e99016b1ba57a443	\\xc41277076d656d62657273690000000000000076	\\x9201b181a46e616d65aa6d656d62657220313138
3814068034708601	\\x636c75623a6368657373	\\xda8aa3b6ab3e702d3b476c50d1fe6a2a4157ca09baa12163a0684f0356c1fc8a	\\xc41277076d656d62657273690000000000000077	\\x9201b181a46e616d65aa6d656d62657220313139
3814068034708601	\\x636c75623a6368657373	\\xc40d9773f8e6d1b43a6d04ac3f45bb76e88b006bc81b32f5acccb2570b2fb013	\\xc41277076d656d62657273690000000000000078	\\x9201b181a46e616d65aa6d656d62657220313230
3814068034708601	\\x636c75623a6368657373	\\x10f4b461963623b77a04734de4fa3102ec4ac5316267238e74438c5fb460d06b	\\xc41277076d656d62657273690000000000000079	\\x9201b181a46e616d65aa6d656d62657220313231
3814068034708601	\\x636c75623a6368657373	\\x51e7d7093a48341d4e3af151ae7c29f89859694591233843c3ba17716f5037c6	\\xc41277076d656d6265727369000000000000007a	\\x9201b181a46e616d65aa6d656d62657220313232
3814068034708601	\\x636c75623a6368657373	\\x1faa20a06a8a5a17b40ce12c686e9de97a7d1cac564cd7b5603ea33a1f53d4e7	\\xc41277076d656d6265727369000000000000007b	\\x9201b181a46e616d65aa6d656d62657220313233
3814068034708601	\\x636c75623a6368657373	\\x798c283d7c7069804d72a67d85fba35f31cb35f4034bac74abbfa261ed1c50f8	\\xc41277076d656d6265727369000000000000007c	\\x9201b181a46e616d65aa6d656d62657220313234
3814068034708601	\\x636c75623a6368657373	\\x7226e7f45f65c322ee2506d023d6c47de04abec778d1e8fd7b94af99c8c97b87	\\xc41277076d656d6265727369000000000000007d	\\x9201b181a46e616d65aa6d656d62657220313235
3814068034708601	\\x636c75623a6368657373	\\x6ba2dbc8486677f16230642430a796c68fc70c72077149760d1a22891a7a2460	\\xc41277076d656d6265727369000000000000007e	\\x9201b181a46e616d65aa6d656d62657220313236
3814068034708601	\\x636c75623a6368657373	\\x100315c364d0eeb558e6903bd060b79abb9f1eb0e2aa76c4fe7a7114045c05a5	\\xc41277076d656d6265727369000000000000007f	\\x9201b181a46e616d65aa6d656d62657220313237
3814068034708601	\\x636c75623a6368657373	\\x0745a8ea1e709c3b6f4277542ee5fabb317b55877a4b82b027f8efd0aa3d048c	\\xc41277076d656d62657273690000000000000080	\\x9201b181a46e616d65aa6d656d62657220313238
3814068034708601	\\x636c75623a6368657373	\\xcc645cf498e98db22169c749219988588ca825e0896f919e3026714029c97d46	\\xc41277076d656d62657273690000000000000081	\\x9201b181a46e616d65aa6d656d62657220313239
3814068034708601	\\x636c75623a6368657373	\\x93ea54bf1402a01448c0b8fa4e55e47dc51d192df17f5882b59ff53467926555	\\xc41277076d656d62657273690000000000000082	\\x9201b181a46e616d65aa6d656d62657220313330
3814068034708601	\\x636c75623a6368657373	\\x1e9b06d87d28f4836c82c0910c4ddbc09562d7c299101d57a806094da0082928	\\xc41277076d656d62657273690000000000000083	\\x9201b181a46e616d65aa6d656d62657220313331
3814068034708601	\\x636c75623a6368657373	\\x0a764f4650168d86a250dbacda52f6699f5011634aeb62aa06d795054a8ab472	\\xc41277076d656d62657273690000000000000084	\\x9201b181a46e616d65aa6d656d62657220313332
3814068034708601	\\x636c75623a6368657373	\\x89e4a48b8195f4f9b8755c64d4924e12defd28f308449dd8f20fd056933f6674	\\xc41277076d656d62657273690000000000000085	\\x9201b181a46e616d65aa6d656d62657220313333
3814068034708601	\\x636c75623a6368657373	\\xcf313ad69a34deea828025862de2ae5e43302ab0c9e16db72857ea85f9040c60	\\xc41277076d656d62657273690000000000000086	\\x9201b181a46e616d65aa6d656d62657220313334
3814068034708601	\\x636c75623a6368657373	\\xbad960351053b548f5055df16d393131c382e1066296d4473f287af2a8769d93	\\xc41277076d656d62657273690000000000000087	\\x9201b181a46e616d65aa6d656d62657220313335
3814068034708601	\\x636c75623a6368657373	\\x84ef86a475b44bdb1e60eb9832ffe92c233a1ea2ede4be129337743011f19b80	\\xc41277076d656d62657273690000000000000088	\\x9201b181a46e616d65aa6d656d62657220313336
3814068034708601	\\x636c75623a6368657373	\\xe48d9c10390efb8d3deb42ab0ffae2a41b5fdd56980ae21d77bf9a27c0a72b29	\\xc41277076d656d62657273690000000000000089	\\x9201b181a46e616d65aa6d656d62657220313337
3814068034708601	\\x636c75623a6368657373	\\x3d0669fb6bd3e716a6344346991e3bd7cb0c35886d3123c3e3fae9e9a4c24b65	\\xc41277076d656d6265727369000000000000008a	\\x9201b181a46e616d65aa6d656d62657220313338
3814068034708601	\\x636c75623a6368657373	\\x25e54fb15377f8bc8eb051ff15797e012960cca271fe415b9d3156fb09bc293e	\\xc41277076d656d6265727369000000000000008b	\\x9201b181a46e616d65aa6d656d62657220313339
3814068034708601	\\x636c75623a6368657373	\\x789eeab326a3a814a865e364f08f69979d81607af1a0241e48dae58911fb5b39	\\xc41277076d656d6265727369000000000000008c	\\x9201b181a46e616d65aa6d656d62657220313430
3814068034708601	\\x636c75623a6368657373	\\x3192f99c806f8c1348ab76466fc31177c650ba2ca7898c21033840ac691f42b1	\\xc41277076d656d6265727369000000000000008d	\\x9201b181a46e616d65aa6d656d62657220313431
3814068034708601	\\x636c75623a6368657373	\\x55da08e5d200c51f6f6cf979535ddd624202eb32b97f69bff148739c7c0d0a9a	\\xc41277076d656d6265727369000000000000008e	\\x9201b181a46e616d65aa6d656d62657220313432
3814068034708601	\\x636c75623a6368657373	\\x7068df81a3604bb525282dfbfd44abbbdc2f47f0750a00e67637f346ee347e11	\\xc41277076d656d6265727369000000000000008f	\\x9201b181a46e616d65aa6d656d62657220313433
3814068034708601	\\x636c75623a6368657373	\\xbb9d82476280a1c8f9136b4baa1e2132ab3c11ccbacb77049281707b6091b34c	\\xc41277076d656d62657273690000000000000090	\\x9201b181a46e616d65aa6d656d62657220313434
3814068034708601	\\x636c75623a6368657373	\\xfa92044e22b5b530b1040c001b07c76958b0807ec8ac94b71c5e8c97cfd952db	\\xc41277076d656d62657273690000000000000091	\\x9201b181a46e616d65aa6d656d62657220313435
3814068034708601	\\x636c75623a6368657373	\\xd354dcd919d637926642f5f7d808f044c1b94776c43bb8559cd235fdeb264758	\\xc41277076d656d62657273690000000000000092	\\x9201b181a46e616d65aa6d656d62657220313436
3814068034708601	\\x636c75623a6368657373	\\x47223998fc86080b72ec8544a66d7470bb52602c1f08a2be66fbcbcabace4103	\\xc41277076d656d62657273690000000000000093	\\x9201b181a46e616d65aa6d656d62657220313437
3814068034708601	\\x636c75623a6368657373	\\x7989a672cbb433242fb803734283a464990a58b9b852a4d391dee7d5c6d76442	\\xc41277076d656d62657273690000000000000094	\\x9201b181a46e616d65aa6d656d62657220313438
3814068034708601	\\x636c75623a6368657373	\\x806a72f9deaede7f7c467e212020aa0cd087608cee1bcc95d79707d7c29b501e	\\xc41277076d656d62657273690000000000000095	\\x9201b181a46e616d65aa6d656d62657220313439
3814068034708601	\\x636c75623a6368657373	\\x4a5a4926aa2fa2364661ba06f9dd6e25281bd9f0f907f6d8dedc331cce2cb9a1	\\xc41277076d656d62657273690000000000000096	\\x9201b181a46e616d65aa6d656d62657220313530
3814068034708601	\\x636c75623a6368657373	\\xf1848553f59c35a341ea09165ad262914bbc30b026766448a349480c12b5740e	\\xc41277076d656d62657273690000000000000097	\\x9201b181a46e616d65aa6d656d62657220313531
3814068034708601	\\x636c75623a6368657373	\\x98d6a492a2c52d1611dd20b90fc546ce4f9ed033bfc1b37db4879f19c7c32a74	\\xc41277076d656d62657273690000000000000098	\\x9201b181a46e616d65aa6d656d62657220313532
3814068034708601	\\x636c75623a6368657373	\\x93138ff8ecdfcea59613d1bb553c87db400f0b10c56b91556b88975df9564232	\\xc41277076d656d62657273690000000000000099	\\x9201b181a46e616d65aa6d656d62657220313533
3814068034708601	\\x636c75623a6368657373	\\x4c5bd7f534219eea084c9c88aaf0b2435c4cf7033b73a51c56b168fe9673f79a	\\xc41277076d656d6265727369000000000000009a	\\x9201b181a46e616d65aa6d656d62657220313534
3814068034708601	\\x636c75623a6368657373	\\x7e15a945d4c47ba14517c9fff1a4a8b56daead32b64293cb42ae55c091a2135c	\\xc41277076d656d6265727369000000000000009b	\\x9201b181a46e616d65aa6d656d62657220313535
3814068034708601	\\x636c75623a6368657373	\\x136c731687f3d6d057886fa1982ba3be1bfdc03711d7c18faadd67ae92ada2fd	\\xc41277076d656d6265727369000000000000009c	\\x9201b181a46e616d65aa6d656d62657220313536
3814068034708601	\\x636c75623a6368657373	\\x99a9a60983342ee03337edc4252c32c12b0d3710d6a690497047552e4367613c	\\xc41277076d656d6265727369000000000000009d	\\x9201b181a46e616d65aa6d656d62657220313537
3814068034708601	\\x636c75623a6368657373	\\x9818899c2f651aee9a78cb15463389742b5b648d2c1e7bc91a9a3b04d29d3ce5	\\xc41277076d656d6265727369000000000000009e	\\x9201b181a46e616d65aa6d656d62657220313538
3814068034708601	\\x636c75623a6368657373	\\x66a7d4d70284940bd7b4eed4b20942ebfb995a6cd5293f96ef9260a393a2e43b	\\xc41277076d656d6265727369000000000000009f	\\x9201b181a46e616d65aa6d656d62657220313539
3814068034708601	\\x636c75623a6368657373	\\xd7cd2baf7a83e9825d4c5f2dbe663e98e8834281b02fa0b13ba945a96127d84f	\\xc41277076d656d626572736900000000000000a0	\\x9201b181a46e616d65aa6d656d62657220313630
3814068034708601	\\x636c75623a6368657373	\\xcb261f42bf76bc44ad7a42e680fd6c56cf08d542eafefe4ad97a1238734be0be	\\xc41277076d656d626572736900000000000000a1	\\x9201b181a46e616d65aa6d656d62657220313631
3814068034708601	\\x636c75623a6368657373	\\x9e4d2e826cf486dae923ff833c5de36ce842c78dd1d901afc79bdb0fdcb841d9	\\xc41277076d656d626572736900000000000000a2	\\x9201b181a46e616d65aa6d656d62657220313632
3814068034708601	\\x636c75623a6368657373	\\x8b33f44ce306abe6583b1562a7e2b40143e57d4fa94090cc2a4132bda516e653	\\xc41277076d656d626572736900000000000000a3	\\x9201b181a46e616d65aa6d656d62657220313633
3814068034708601	\\x636c75623a6368657373	\\x3edd746a9031f388e2a478bfc5c67a8c8e27e30ccfa8d69918647c1a6bd90a5c	\\xc41277076d656d626572736900000000000000a4	\\x9201b181a46e616d65aa6d656d62657220313634
3814068034708601	\\x636c75623a6368657373	\\x05109bcc5d6a84135076247b67403ecf5103eacec80bbab5bb3c6b906dbd064f	\\xc41277076d656d626572736900000000000000a5	\\x9201b181a46e616d65aa6d656d62657220313635
3814068034708601	\\x636c75623a6368657373	\\xc788720109db94a796bfc844a446fd1d787f79586e2cb51f7f5755e10ffe2108	\\xc41277076d656d626572736900000000000000a6	\\x9201b181a46e616d65aa6d656d62657220313636
3814068034708601	\\x636c75623a6368657373	\\x9ed6e7f21266f9183b7e04638b08818bf1844103d12ab9de486cbe0bd5147c72	\\xc41277076d656d626572736900000000000000a7	\\x9201b181a46e616d65aa6d656d62657220313637
3814068034708601	\\x636c75623a6368657373	\\x0c9860e8cb69d5b2d128298af67c6c7403e064c37e4e085cef41d50a8d6151a4	\\xc41277076d656d626572736900000000000000a8	\\x9201b181a46e616d65aa6d656d62657220313638
3814068034708601	\\x636c75623a6368657373	\\x5a00b45c80922a3be73696de1cb167d41ed035299903c55dabe2cd0e66c18c58	\\xc41277076d656d626572736900000000000000a9	\\x9201b181a46e616d65aa6d656d62657220313639
3814068034708601	\\x636c75623a6368657373	\\xb2a4103b3b703c3900908f77577ca42f131ff07a783fa1f31fbb86aafdcdfd48	\\xc41277076d656d626572736900000000000000aa	\\x9201b181a46e616d65aa6d656d62657220313730
3814068034708601	\\x636c75623a6368657373	\\x18076864f9b42f60cce1aa6beedcd76dd27b44953419700edb5b3b7e0c02d80d	\\xc41277076d656d626572736900000000000000ab	\\x9201b181a46e616d65aa6d656d62657220313731
3814068034708601	\\x636c75623a6368657373	\\x8c928827b55979ee25a3b96377360f6e09ad531cdabd82f60c8916c6bf60860f	\\xc41277076d656d626572736900000000000000ac	\\x9201b181a46e616d65aa6d656d62657220313732
3814068034708601	\\x636c75623a6368657373	\\x999b301059d0cd3b970e3bbf66799bc87e85c47fde9e74c06ca8508abb653832	\\xc41277076d656d626572736900000000000000ad	\\x9201b181a46e616d65aa6d656d62657220313733
3814068034708601	\\x636c75623a6368657373	\\xf6537223d5c812a3a0fd2d64f9012780c5b357e6385d7e5803336a325741e2f2	\\xc41277076d656d626572736900000000000000ae	\\x9201b181a46e616d65aa6d656d62657220313734
3814068034708601	\\x636c75623a6368657373	\\x8cd00dfa575a9e7d7ab2dc278df80a99e9e8ba8460ea67747e8e619450a80f33	\\xc41277076d656d626572736900000000000000af	\\x9201b181a46e616d65aa6d656d62657220313735
3814068034708601	\\x636c75623a6368657373	\\xf8630b3d5cf0e9688e9a9300f80a363b25a4d7a9eab5c11b4f8c58a7813e3ebb	\\xc41277076d656d626572736900000000000000b0	\\x9201b181a46e616d65aa6d656d62657220313736
3814068034708601	\\x636c75623a6368657373	\\xdc62c4cc31a2ea1ce2e0776c15c8f9a06fd3927ee3298e83ea81c3295646a8f8	\\xc41277076d656d626572736900000000000000b1	\\x9201b181a46e616d65aa6d656d62657220313737
3814068034708601	\\x636c75623a6368657373	\\x66d39d174219c1d08c116ddeecd792a52cced32037e856ab5e4b7c62d2ff2ff4	\\xc41277076d656d626572736900000000000000b2	\\x9201b181a46e616d65aa6d656d62657220313738
3814068034708601	\\x636c75623a6368657373	\\x61eabe30d243eb771285e8c6e05d03718d231049a79b5ad233b26c6f800a4b29	\\xc41277076d656d626572736900000000000000b3	\\x9201b181a46e616d65aa6d656d62657220313739
3814068034708601	\\x636c75623a6368657373	\\xbac5edcf0304f7b54e4a1571fb39d851b44c71320b87221655b4cc9e8dbd619b	\\xc41277076d656d626572736900000000000000b4	\\x9201b181a46e616d65aa6d656d62657220313830
3814068034708601	\\x636c75623a6368657373	\\x3c026b2921e70955a0d0bd4eb6e653fa2876ac863fd97daf6d921cfba7154e7c	\\xc41277076d656d626572736900000000000000b5	\\x9201b181a46e616d65aa6d656d62657220313831
3814068034708601	\\x636c75623a6368657373	\\xda3877de313075ac7f57bfb872fbe63cc60b69f905c69c6c413bbfdb386d1aa0	\\xc41277076d656d626572736900000000000000b6	\\x9201b181a46e616d65aa6d656d62657220313832
3814068034708601	\\x636c75623a6368657373	\\xf940864cd6f5558f738b0f6e21921ed61f7d3fcb2d3d497ba2ea08defe722c3d	\\xc41277076d656d626572736900000000000000b7	\\x9201b181a46e616d65aa6d656d62657220313833
3814068034708601	\\x636c75623a6368657373	\\x993c0b35ce272c59e1be20a455f23388b927aa3e0c66a4f3001fd7854b354818	\\xc41277076d656d626572736900000000000000b8	\\x9201b181a46e616d65aa6d656d62657220313834
3814068034708601	\\x636c75623a6368657373	\\xd79788ea5dbaeb8d31d2403d1851720b68fd0133604dcfde8dfe773d97aaf1b7	\\xc41277076d656d626572736900000000000000b9	\\x9201b181a46e616d65aa6d656d62657220313835
3814068034708601	\\x636c75623a6368657373	\\x466c438f2efd426f3bb7389ae6f08c70c252f403c2469a85386dcf7caf2cdfcc	\\xc41277076d656d626572736900000000000000ba	\\x9201b181a46e616d65aa6d656d62657220313836
3814068034708601	\\x636c75623a6368657373	\\x04f1d23667350016d9fd2374ad929f8f10fe0939a6ce0a78794c95b1e8f00cb2	\\xc41277076d656d626572736900000000000000bb	\\x9201b181a46e616d65aa6d656d62657220313837
3814068034708601	\\x636c75623a6368657373	\\x29a81abef81e981405700182d98b70bc50978925f007acc8a1dc6af7761d1987	\\xc41277076d656d626572736900000000000000bc	\\x9201b181a46e616d65aa6d656d62657220313838
3814068034708601	\\x636c75623a6368657373	\\x2ba9d035b8774d5c092179dd80f738e5d52cf189b7f06e3da9d0899b9bd30d22	\\xc41277076d656d626572736900000000000000bd	\\x9201b181a46e616d65aa6d656d62657220313839
3814068034708601	\\x636c75623a6368657373	\\xe28d63a533de308ee14b7a652b4f52ff29e0bc33d6270ee19bcb31e62390f42a	\\xc41277076d656d626572736900000000000000be	\\x9201b181a46e616d65aa6d656d62657220313930
3814068034708601	\\x636c75623a6368657373	\\x07ed7f827e2b7d77bea827b166f5ea17b9ed0f913c62041f60db4c0ce9f23a73	\\xc41277076d656d626572736900000000000000bf	\\x9201b181a46e616d65aa6d656d62657220313931
3814068034708601	\\x636c75623a6368657373	\\xff99393d70efbd8e741cd371acca031251b9cab2b16adf281822a611421046fc	\\xc41277076d656d626572736900000000000000c0	\\x9201b181a46e616d65aa6d656d62657220313932
3814068034708601	\\x636c75623a6368657373	\\xc77f311e8df000b66d1787960d3e111ad28fee5ec5eba308f2fb96b03e26b9c9	\\xc41277076d656d626572736900000000000000c1	\\x9201b181a46e616d65aa6d656d62657220313933
3814068034708601	\\x636c75623a6368657373	\\xd36aa46afa2e2cd7dd74358bcb0ff4f8617a4b2fc0906b56df4f2af8e79d34cb	\\xc41277076d656d626572736900000000000000c2	\\x9201b181a46e616d65aa6d656d62657220313934
3814068034708601	\\x636c75623a6368657373	\\x72581675eb1fd01cf64197fd55c4ff48e60010e0ebce7d7e7e5dc6df00143f7e	\\xc41277076d656d626572736900000000000000c3	\\x9201b181a46e616d65aa6d656d62657220313935
3814068034708601	\\x636c75623a6368657373	\\x8bb54066dae212ddb7118cb400d6f81ef73b330822439971fc5d41cdccfea354	\\xc41277076d656d626572736900000000000000c4	\\x9201b181a46e616d65aa6d656d62657220313936
3814068034708601	\\x636c75623a6368657373	\\xf641a64bc603c4917847838df6d57c94cc440f74b0f247f157d1f75c5e1a8f45	\\xc41277076d656d626572736900000000000000c5	\\x9201b181a46e616d65aa6d656d62657220313937
3814068034708601	\\x636c75623a6368657373	\\x1322e954757bfa79302e221c3403f1fe503330a61cbae368ea5f51464d5a6f67	\\xc41277076d656d626572736900000000000000c6	\\x9201b181a46e616d65aa6d656d62657220313938
3814068034708601	\\x636c75623a6368657373	\\xe123240ea857649a42a2c246b7c77496c7286f4c8ea286c43d93fe77fb74663d	\\xc41277076d656d626572736900000000000000c7	\\x9201b181a46e616d65aa6d656d62657220313939
3814068034708601	\\x636c75623a6368657373	\\x0c155e9c69511223f127cafbdb311e7bfe13095e67009c48b2fbac74affcb218	\\xc41277076d656d626572736900000000000000c8	\\x9201b181a46e616d65aa6d656d62657220323030
3814068034708601	\\x636c75623a6368657373	\\xd6b040b6e260bf1bd44c5cb174367d3ea108e116f2ad2f21693da0770357894c	\\xc41277076d656d626572736900000000000000c9	\\x9201b181a46e616d65aa6d656d62657220323031
3814068034708601	\\x636c75623a6368657373	\\x635e2880fb6ec59dbd640032768b8f33ceaccf9ff2e08617b04ef00fe4b89065	\\xc41277076d656d626572736900000000000000ca	\\x9201b181a46e616d65aa6d656d62657220323032
3814068034708601	\\x636c75623a6368657373	\\xc20690c4a26907613e33570e81ad1acd6a127e0a76d8e4e282d01fea96e24a80	\\xc41277076d656d626572736900000000000000cb	\\x9201b181a46e616d65aa6d656d62657220323033
3814068034708601	\\x636c75623a6368657373	\\x8f68fb19a7589c356c25ec5d8f0b347a22e3d070c96b40895fe31bb83503722a	\\xc41277076d656d626572736900000000000000cc	\\x9201b181a46e616d65aa6d656d62657220323034
3814068034708601	\\x636c75623a6368657373	\\x34e5d6fd8cfc08d9a5bcc9b8175dd6ce9ec02123d72c4a2f50820dfe519a9c30	\\xc41277076d656d626572736900000000000000cd	\\x9201b181a46e616d65aa6d656d62657220323035
3814068034708601	\\x636c75623a6368657373	\\xb7ded4ce888c14068324e8057169bd2776684fa3f49a86c69a8af3d5faccadaa	\\xc41277076d656d626572736900000000000000ce	\\x9201b181a46e616d65aa6d656d62657220323036
3814068034708601	\\x636c75623a6368657373	\\xa2a00b9e74eceab69f8e69348fa5a39415b62be1da169f07c2e6f290d2249e88	\\xc41277076d656d626572736900000000000000cf	\\x9201b181a46e616d65aa6d656d62657220323037
3814068034708601	\\x636c75623a6368657373	\\x8bdf40c997de863ce759a89cb7b2aaf965d1392ba771ca76f59143d32f75df75	\\xc41277076d656d626572736900000000000000d0	\\x9201b181a46e616d65aa6d656d62657220323038
3814068034708601	\\x636c75623a6368657373	\\x5e8a8737280244ab8537899c6b1223edd6556444cea42351787ce5f43c0c3473	\\xc41277076d656d626572736900000000000000d1	\\x9201b181a46e616d65aa6d656d62657220323039
3814068034708601	\\x636c75623a6368657373	\\xadaff78f95531e70c555d5a067ec03823ea9f598507d7b5e2b6703b7ca1a5b18	\\xc41277076d656d626572736900000000000000d2	\\x9201b181a46e616d65aa6d656d62657220323130
3814068034708601	\\x636c75623a6368657373	\\xebb9cd8dae383d341b37815b50a656739a2a72aa5435ad2ad807597162086628	\\xc41277076d656d626572736900000000000000d3	\\x9201b181a46e616d65aa6d656d62657220323131
3814068034708601	\\x636c75623a6368657373	\\x82292badc477efc7b6c43bd32e155590904f02d4205740f0fabc3ae60dd006d2	\\xc41277076d656d626572736900000000000000d4	\\x9201b181a46e616d65aa6d656d62657220323132
3814068034708601	\\x636c75623a6368657373	\\xef9ea4a359c67e977b5ba08146d9f51d0207da9985dc48c6d9ae489de2aca4ae	\\xc41277076d656d626572736900000000000000d5	\\x9201b181a46e616d65aa6d656d62657220323133
3814068034708601	\\x636c75623a6368657373	\\x42bcc9937a9876db1326187b90aef7b34da87a26053ee38abeb8e75118222979	\\xc41277076d656d626572736900000000000000d6	\\x9201b181a46e616d65aa6d656d62657220323134
3814068034708601	\\x636c75623a6368657373	\\x2e8be9c4237c293f6d58081e2ad85494692d5eb20c8b50f9fe31e32ce84ebd65	\\xc41277076d656d626572736900000000000000d7	\\x9201b181a46e616d65aa6d656d62657220323135
3814068034708601	\\x636c75623a6368657373	\\x5fdedd287edd285f47e43a87c71daff16b63ec28ae066ac0f70b015066230170	\\xc41277076d656d626572736900000000000000d8	\\x9201b181a46e616d65aa6d656d62657220323136
3814068034708601	\\x636c75623a6368657373	\\x4e4f3b7f5e539ef3aeebe5ddcd7a5519fd20b45ef2a11e72a9f2729c68583590	\\xc41277076d656d626572736900000000000000d9	\\x9201b181a46e616d65aa6d656d62657220323137
3814068034708601	\\x636c75623a6368657373	\\xee0f447f7a80bbd15c90c19e2947471f36217e572de0d4f73d54e95f7252791a	\\xc41277076d656d626572736900000000000000da	\\x9201b181a46e616d65aa6d656d62657220323138
3814068034708601	\\x636c75623a6368657373	\\x1f954467d3d213d0a24fe98a341f13454ea18b9f1a88abf8c217b109cd58936a	\\xc41277076d656d626572736900000000000000db	\\x9201b181a46e616d65aa6d656d62657220323139
3814068034708601	\\x636c75623a6368657373	\\xd3ae1f8348b05f1b1da480615e7d8b333a276748eed294fbb23375f21f5f4033	\\xc41277076d656d626572736900000000000000dc	\\x9201b181a46e616d65aa6d656d62657220323230
3814068034708601	\\x636c75623a6368657373	\\x29660576ffc902443e57eeef3ebaa904b966869d36fe8fade69467f572823295	\\xc41277076d656d626572736900000000000000dd	\\x9201b181a46e616d65aa6d656d62657220323231
3814068034708601	\\x636c75623a6368657373	\\xccfbefbfdf7d18a54d66520f09593cf9c6ba350ef8b86f8c78a689f2ff03c008	\\xc41277076d656d626572736900000000000000de	\\x9201b181a46e616d65aa6d656d62657220323232
3814068034708601	\\x636c75623a6368657373	\\xd92f3f1f765578cdf26f0fbeddd0ad3e0705098a9defa5a56e06000c246fde7e	\\xc41277076d656d626572736900000000000000df	\\x9201b181a46e616d65aa6d656d62657220323233
3814068034708601	\\x636c75623a6368657373	\\xd02e652dc4e0b7b0361e66789069c67e258123943367233eea14566a7c9449c4	\\xc41277076d656d626572736900000000000000e0	\\x9201b181a46e616d65aa6d656d62657220323234
3814068034708601	\\x636c75623a6368657373	\\x3170489731c23cb6ce447e3ba12c1e02bee8fc059a6751c40181145146b9f821	\\xc41277076d656d626572736900000000000000e1	\\x9201b181a46e616d65aa6d656d62657220323235
3814068034708601	\\x636c75623a6368657373	\\x477ca2d579679737add6991b5933f5d9dcf100b596196379c315316bf86fc2c0	\\xc41277076d656d626572736900000000000000e2	\\x9201b181a46e616d65aa6d656d62657220323236
3814068034708601	\\x636c75623a6368657373	\\x71ec3626344c802c68df5fca024e6270dda3e06b7d805c9313b379caa40dcb39	\\xc41277076d656d626572736900000000000000e3	\\x9201b181a46e616d65aa6d656d62657220323237
3814068034708601	\\x636c75623a6368657373	\\x7fe5349fcce53eba56afa8961b38dd12c625cd1faa171516e6fee9250b0346ec	\\xc41277076d656d626572736900000000000000e4	\\x9201b181a46e616d65aa6d656d62657220323238
3814068034708601	\\x636c75623a6368657373	\\x042cf88f53cb4f5b6aaec149208cae25dd6cfc6cfcc204ea3a9ee33c429ae2e0	\\xc41277076d656d626572736900000000000000e5	\\x9201b181a46e616d65aa6d656d62657220323239
3814068034708601	\\x636c75623a6368657373	\\x91390a54df80a0d8f7d4a15b1f5f2fb620cc5668032c1b8f862c991fff054af3	\\xc41277076d656d626572736900000000000000e6	\\x9201b181a46e616d65aa6d656d62657220323330
3814068034708601	\\x636c75623a6368657373	\\x6ed6a9487db03d5930ee37657d2bf8fcafd5d74ec136a10e17e53bf0e4da67eb	\\xc41277076d656d626572736900000000000000e7	\\x9201b181a46e616d65aa6d656d62657220323331
3814068034708601	\\x636c75623a6368657373	\\x8ca44a98e32d63542bffd939a21f46cc937256df9808e80140d1f8bacdc7587d	\\xc41277076d656d626572736900000000000000e8	\\x9201b181a46e616d65aa6d656d62657220323332
3814068034708601	\\x636c75623a6368657373	\\x37682f44a481dbf3e78baad1573c370c9df7522e36aad5913b8693d61f95971f	\\xc41277076d656d626572736900000000000000e9	\\x9201b181a46e616d65aa6d656d62657220323333
3814068034708601	\\x636c75623a6368657373	\\xcd73734aae3e446a70dfdcce0d1883dfefcdc68ea72ffa8124e6bdf15f364b92	\\xc41277076d656d626572736900000000000000ea	\\x9201b181a46e616d65aa6d656d62657220323334
3814068034708601	\\x636c75623a6368657373	\\xdce44d195468e8f6f13cac837df03ac7865e40cc866fc4884b26ad6149c33a83	\\xc41277076d656d626572736900000000000000eb	\\x9201b181a46e616d65aa6d656d62657220323335
3814068034708601	\\x636c75623a6368657373	\\xb175598aab376b41a892527a7dc1ff6c98ae8200f56eb386064166b7aecc537e	\\xc41277076d656d626572736900000000000000ec	\\x9201b181a46e616d65aa6d656d62657220323336
3814068034708601	\\x636c75623a6368657373	\\x827609f1e40e6ef98e5cbff8bb0f2eb012f9d40ae644ae8b361783742bac35e4	\\xc41277076d656d626572736900000000000000ed	\\x9201b181a46e616d65aa6d656d62657220323337
3814068034708601	\\x636c75623a6368657373	\\xf67f0d059833f1ed73debe35443cc72bdbb58f61f8aa1075b4b50f5649d423e3	\\xc41277076d656d626572736900000000000000ee	\\x9201b181a46e616d65aa6d656d62657220323338
3814068034708601	\\x636c75623a6368657373	\\xc7fb1de6319faa394bd6b9c21807322e31aad7205c6fe990ec9f80ff3aeb896a	\\xc41277076d656d626572736900000000000000ef	\\x9201b181a46e616d65aa6d656d62657220323339
3814068034708601	\\x636c75623a6368657373	\\xa121014cab591504eff2d7cbc7a26ad2de5dc7b82a2212a4e0002944f5bcc798	\\xc41277076d656d626572736900000000000000f0	\\x9201b181a46e616d65aa6d656d62657220323430
3814068034708601	\\x636c75623a6368657373	\\xfa3401bc03a21d910cad15276c98af1c9e8356faa1ac0979fcce782166e15883	\\xc41277076d656d626572736900000000000000f1	\\x9201b181a46e616d65aa6d656d62657220323431
3814068034708601	\\x636c75623a6368657373	\\x764fe32b0284aaf8ff71c517bcb74163db1e293c5e23a5643e7ec686470fa40e	\\xc41277076d656d626572736900000000000000f2	\\x9201b181a46e616d65aa6d656d62657220323432
3814068034708601	\\x636c75623a6368657373	\\x775f1fc549e60eec1178f7ac70e6709a509614a6b57f90ea313b3b8cb0d9530a	\\xc41277076d656d626572736900000000000000f3	\\x9201b181a46e616d65aa6d656d62657220323433
3814068034708601	\\x636c75623a6368657373	\\x930afbce3d02b8edfaaaeace74cddd749bb0cc69e5c892c6b8a6140549b5d37a	\\xc41277076d656d626572736900000000000000f4	\\x9201b181a46e616d65aa6d656d62657220323434
3814068034708601	\\x636c75623a6368657373	\\x794cec2f0fe1ba2a2d81065bef5ffc7aac110469f7adaadb2395975fd8ac5b6d	\\xc41277076d656d626572736900000000000000f5	\\x9201b181a46e616d65aa6d656d62657220323435
3814068034708601	\\x636c75623a6368657373	\\x1c05829c6dfa54bc215efd46aac556bfbdf825a8d8fd80eaf18f9f97934d4106	\\xc41277076d656d626572736900000000000000f6	\\x9201b181a46e616d65aa6d656d62657220323436
3814068034708601	\\x636c75623a6368657373	\\xb9af2f2e06d2970befb9c972d30e118cf1f3939c31bcdb83866a3d137670291f	\\xc41277076d656d626572736900000000000000f7	\\x9201b181a46e616d65aa6d656d62657220323437
3814068034708601	\\x636c75623a6368657373	\\xd620b9769d32f5e0e7c7fdfb0173cbeb83f9f5afa754a8efb9c46603aca39230	\\xc41277076d656d626572736900000000000000f8	\\x9201b181a46e616d65aa6d656d62657220323438
3814068034708601	\\x636c75623a6368657373	\\x287368fa8dac67632413b2b23a295d0fee8c20e23650b75228d52dabacd129ea	\\xc41277076d656d626572736900000000000000f9	\\x9201b181a46e616d65aa6d656d62657220323439
3814068034708601	\\x636c75623a6368657373	\\x58954d750334d46b987d90b2c04651c6908304910f8656ef16c7db2515456509	\\xc41277076d656d626572736900000000000000fa	\\x9201b181a46e616d65aa6d656d62657220323530
3814068034708601	\\x636c75623a6368657373	\\xa29d10717039a0efe3dc28b4403e693d3b0f76f8840419a8da60c40040557823	\\xc41277076d656d626572736900000000000000fb	\\x9201b181a46e616d65aa6d656d62657220323531
3814068034708601	\\x636c75623a6368657373	\\x65735b9515e1289e74f714720d5436db92a9fdca63441d161d8982f448296819	\\xc41277076d656d626572736900000000000000fc	\\x9201b181a46e616d65aa6d656d62657220323532
3814068034708601	\\x636c75623a6368657373	\\x3d5e94377c75c10c5031846232b4871ed61b3b231108025dd672da199ccce569	\\xc41277076d656d626572736900000000000000fd	\\x9201b181a46e616d65aa6d656d62657220323533
3814068034708601	\\x636c75623a6368657373	\\x97ae534dd28324e5911b7a45ccd2bcffa73554414f9eba956b1cf46a1c37df51	\\xc41277076d656d626572736900000000000000fe	\\x9201b181a46e616d65aa6d656d62657220323534
3814068034708601	\\x636c75623a6368657373	\\xa783e10d69152824246843970bc025467582b135253b86be77e6f33fea753f9f	\\xc41277076d656d626572736900000000000000ff	\\x9201b181a46e616d65aa6d656d62657220323535
3814068034708601	\\x636c75623a6368657373	\\x0d382ef6c21d242dc4f3ce91a582add4ceef280eb8d1bfdaeaeb168a555827f6	\\xc41277076d656d62657273690000000000000100	\\x9201b181a46e616d65aa6d656d62657220323536
3814068034708601	\\x636c75623a6368657373	\\x22a16ef67daecd493d2ef3760b1b919fac489a2d80f9c5247e719ee8dbc00a28	\\xc41277076d656d62657273690000000000000101	\\x9201b181a46e616d65aa6d656d62657220323537
3814068034708601	\\x636c75623a6368657373	\\xffd6a7c73f21a30cd0028ba6fc51b3bbdfa0f18e80d3fb67dae9cc1eed7dd44e	\\xc41277076d656d62657273690000000000000102	\\x9201b181a46e616d65aa6d656d62657220323538
3814068034708601	\\x636c75623a6368657373	\\x9c2eb572abb2557a27242b8872adb0b4f53bf65ba4153e44cddb7138c3c81c8a	\\xc41277076d656d62657273690000000000000103	\\x9201b181a46e616d65aa6d656d62657220323539
3814068034708601	\\x636c75623a6368657373	\\x519bb8b3b4a18faf42e0d89b5de035c580a8398d374542b4d3b51e0d795401ef	\\xc41277076d656d62657273690000000000000104	\\x9201b181a46e616d65aa6d656d62657220323630
3814068034708601	\\x636c75623a6368657373	\\x9f021ec2c94b7d020935ae585b11c445d0e2322f018ac7809078ab68f28a5aa5	\\xc41277076d656d62657273690000000000000105	\\x9201b181a46e616d65aa6d656d62657220323631
3814068034708601	\\x636c75623a6368657373	\\x2564b65a848c302a5fe27cb796a7e815ff204b4a544508ef696a1389831befd5	\\xc41277076d656d62657273690000000000000106	\\x9201b181a46e616d65aa6d656d62657220323632
3814068034708601	\\x636c75623a6368657373	\\x01e459716a3274a25c0fe975970ffdde35fc4d89f898437b2ba655178ae7d68a	\\xc41277076d656d62657273690000000000000107	\\x9201b181a46e616d65aa6d656d62657220323633
3814068034708601	\\x636c75623a6368657373	\\xf589c59fffc77cfd4a58226e54f75686559dfaf01a3128644145dc2f5d38e690	\\xc41277076d656d62657273690000000000000108	\\x9201b181a46e616d65aa6d656d62657220323634
3814068034708601	\\x636c75623a6368657373	\\x778b1d528f9130cd3fd6c4971574c33b4d909765a85ddbc55b9267336e5df538	\\xc41277076d656d62657273690000000000000109	\\x9201b181a46e616d65aa6d656d62657220323635
3814068034708601	\\x636c75623a6368657373	\\x99e93779326d7ab235ed37f9e0c8e9a1599f0328854a176a24d025e1402e756b	\\xc41277076d656d6265727369000000000000010a	\\x9201b181a46e616d65aa6d656d62657220323636
3814068034708601	\\x636c75623a6368657373	\\xb95e8ad339a34eef68464a0497f1da57db8e20c5e8f40c6441a60c22b17964a0	\\xc41277076d656d6265727369000000000000010b	\\x9201b181a46e616d65aa6d656d62657220323637
3814068034708601	\\x636c75623a6368657373	\\x9e0db26bfc596826ed57b1a4812a913667d5c307706c452cc794b806dc8e746e	\\xc41277076d656d6265727369000000000000010c	\\x9201b181a46e616d65aa6d656d62657220323638
3814068034708601	\\x636c75623a6368657373	\\x58b4ee38be191368b032e4a3d7fd1c9e7fffe8a66d9e238c07ff016ae004ceb1	\\xc41277076d656d6265727369000000000000010d	\\x9201b181a46e616d65aa6d656d62657220323639
3814068034708601	\\x636c75623a6368657373	\\xb4ffbbb8380dd16ca8474b2940ae7f3370e451f1e89cafdaed4e5e5c4a70f490	\\xc41277076d656d6265727369000000000000010e	\\x9201b181a46e616d65aa6d656d62657220323730
3814068034708601	\\x636c75623a6368657373	\\x6b6d2e51527962ff0748c299b2e5028d2020cbe10d758dc7dcbdc20ab4766f8e	\\xc41277076d656d6265727369000000000000010f	\\x9201b181a46e616d65aa6d656d62657220323731
3814068034708601	\\x636c75623a6368657373	\\x13077b0bdb1630cfe5c8331d3add417ad041185a466804a1a11c3e78d347f294	\\xc41277076d656d62657273690000000000000110	\\x9201b181a46e616d65aa6d656d62657220323732
3814068034708601	\\x636c75623a6368657373	\\xf23057455114809500a59be156ba70b5613f584ee2fd2979aab3096caf3d4566	\\xc41277076d656d62657273690000000000000111	\\x9201b181a46e616d65aa6d656d62657220323733
3814068034708601	\\x636c75623a6368657373	\\x877a2c8328bf374e504ada5c74cf1d991536cef8beb3d8dec3c1393ad9e2361e	\\xc41277076d656d62657273690000000000000112	\\x9201b181a46e616d65aa6d656d62657220323734
3814068034708601	\\x636c75623a6368657373	\\xee15d654fd31f44e481b9aee81197dc262877400cd00ef36f7e157a30d5c83bf	\\xc41277076d656d62657273690000000000000113	\\x9201b181a46e616d65aa6d656d62657220323735
3814068034708601	\\x636c75623a6368657373	\\xad748249312f67c87ce6e90f4bd5edab75dd69508165866ee47986e384042f54	\\xc41277076d656d62657273690000000000000114	\\x9201b181a46e616d65aa6d656d62657220323736
3814068034708601	\\x636c75623a6368657373	\\x64b76348c9a44059e678276783d5126da568a01519b2f2735604f22bb9999958	\\xc41277076d656d62657273690000000000000115	\\x9201b181a46e616d65aa6d656d62657220323737
3814068034708601	\\x636c75623a6368657373	\\x44045cde06261ebee34859ec3c4eab05bafc64547e1af157371a21f157ec68fa	\\xc41277076d656d62657273690000000000000116	\\x9201b181a46e616d65aa6d656d62657220323738
3814068034708601	\\x636c75623a6368657373	\\xb039ad6dfab36ee7ea2a3cbb894a2512036f5a23100c47a16f94d948b8cf1960	\\xc41277076d656d62657273690000000000000117	\\x9201b181a46e616d65aa6d656d62657220323739
3814068034708601	\\x636c75623a6368657373	\\x825e4c7c9ff271507c2dda6daa7ffa574b2cbcd44e0610f427d55df813bebc9d	\\xc41277076d656d62657273690000000000000118	\\x9201b181a46e616d65aa6d656d62657220323830
3814068034708601	\\x636c75623a6368657373	\\xe1b27031f64ed0fb1fb335103c517cb49eb1a9761820e0391ef9e5c32cc63caf	\\xc41277076d656d62657273690000000000000119	\\x9201b181a46e616d65aa6d656d62657220323831
3814068034708601	\\x636c75623a6368657373	\\x4e309434fefb12d935284878f52534a1229a07ec58dc0a5dcca29d63b91a73fa	\\xc41277076d656d6265727369000000000000011a	\\x9201b181a46e616d65aa6d656d62657220323832
3814068034708601	\\x636c75623a6368657373	\\x13f1b8dc6c095e58f5ac3245259ba8c0062085fb527f5e5b28b2ccb70ea01988	\\xc41277076d656d6265727369000000000000011b	\\x9201b181a46e616d65aa6d656d62657220323833
3814068034708601	\\x636c75623a6368657373	\\x09c9f566380e5c3c2c21031841ed3695d27c8bc338cdd804677a136f1728a069	\\xc41277076d656d6265727369000000000000011c	\\x9201b181a46e616d65aa6d656d62657220323834
3814068034708601	\\x636c75623a6368657373	\\xc5c401cf29950157ae60856201f6cb5ba463ecbbcac6df5ac5d6584618cfc458	\\xc41277076d656d6265727369000000000000011d	\\x9201b181a46e616d65aa6d656d62657220323835
3814068034708601	\\x636c75623a6368657373	\\xd83bf1ed06afc4485c9c84434c968b17761c7d5ca3c9221f17d10829f15fcf2e	\\xc41277076d656d6265727369000000000000011e	\\x9201b181a46e616d65aa6d656d62657220323836
3814068034708601	\\x636c75623a6368657373	\\x0ff7f9419470974d163cb1abd186083c43a1a62ef85fb4812188707ea3d38c1c	\\xc41277076d656d6265727369000000000000011f	\\x9201b181a46e616d65aa6d656d62657220323837
3814068034708601	\\x636c75623a6368657373	\\xcfbfba839a4c7d8ff17e40d095d53656bcfff77b79fc27228fbe519dcdb9c61c	\\xc41277076d656d62657273690000000000000120	\\x9201b181a46e616d65aa6d656d62657220323838
3814068034708601	\\x636c75623a6368657373	\\xe8063df35aea56735e9a5d2893ee224664300fc44d204d6401f6cf8a324b0cb8	\\xc41277076d656d62657273690000000000000121	\\x9201b181a46e616d65aa6d656d62657220323839
3814068034708601	\\x636c75623a6368657373	\\xfe2d5d63092a1f1f86241ff78007cfdffba15ce28ec96a494d1a23d48635a71a	\\xc41277076d656d62657273690000000000000122	\\x9201b181a46e616d65aa6d656d62657220323930
3814068034708601	\\x636c75623a6368657373	\\x34e6ea7f6349505dbc219ec8244c88c96262813d3d7616d5707e1ce459a313bc	\\xc41277076d656d62657273690000000000000123	\\x9201b181a46e616d65aa6d656d62657220323931
3814068034708601	\\x636c75623a6368657373	\\x6dce45f5d1c356353f032f8ea000a05582513479103882d15d9e1fcc0fd1c57f	\\xc41277076d656d62657273690000000000000124	\\x9201b181a46e616d65aa6d656d62657220323932
3814068034708601	\\x636c75623a6368657373	\\xe5d481d45e74c0640b957261d5f2fe86f4cc27e2cb0c9a5e2f5c863cc2021fe2	\\xc41277076d656d62657273690000000000000125	\\x9201b181a46e616d65aa6d656d62657220323933
3814068034708601	\\x636c75623a6368657373	\\x43d1bad1287165027f3230485d22c53f997716ee66f97d38b10b73da0b1bdcc3	\\xc41277076d656d62657273690000000000000126	\\x9201b181a46e616d65aa6d656d62657220323934
3814068034708601	\\x636c75623a6368657373	\\xb83f6ee4efff43901cbd1bdca8045f6f1f52bd902bd37f04d51eccdc0c60db73	\\xc41277076d656d62657273690000000000000127	\\x9201b181a46e616d65aa6d656d62657220323935
3814068034708601	\\x636c75623a6368657373	\\xd2e75532b8306d9b1883f06d8fd7649db3afbdac7f3abe2d5cb2d63a29a0b21f	\\xc41277076d656d62657273690000000000000128	\\x9201b181a46e616d65aa6d656d62657220323936
3814068034708601	\\x636c75623a6368657373	\\x319036ab2fe02e1d9e7fabda444b53f3f8b7555df55d4856d85f34ddadf9512f	\\xc41277076d656d62657273690000000000000129	\\x9201b181a46e616d65aa6d656d62657220323937
3814068034708601	\\x636c75623a6368657373	\\xc4349aebd559ece4e3ff7fc2df40ec1e34e0d13d11900a2c41300a79666bc8e0	\\xc41277076d656d6265727369000000000000012a	\\x9201b181a46e616d65aa6d656d62657220323938
3814068034708601	\\x636c75623a6368657373	\\xf5aa7e2d5dfe628dd46c8420dcafbe429bcbc308beddb13022ebf798d327c690	\\xc41277076d656d6265727369000000000000012b	\\x9201b181a46e616d65aa6d656d62657220323939
3814068034708601	\\x636c75623a6368657373	\\x51950fa1d0c0d2399b14c604cdaa70dce6c22a58cc8be3c88058a61cc2db3ee7	\\xc41277076d656d6265727369000000000000012c	\\x9201b181a46e616d65aa6d656d62657220333030
3814068034708601	\\x636c75623a6368657373	\\xd08b4b04506d9961bf8fcad5cb34faa6bef0426f37539f03486af36f0fb5ebff	\\xc4197700057461736b737333396135353537633433633363666266	\\xa6737572766579
3814068034708601	\\x636c75623a6368657373	\\x7d492ef4e2b8fcc3b9150c1ab742ecbecab2f995b9fa3da114599b0d07a4a8ce	\\xc4197700057461736b737334653163643064653065376563323831	\\xa5747269616c
3814068034708601	\\x636c75623a6368657373	\\xdacac363d77fc3a5e099ae61a630a6f20f227465aaabe22bde4cb4506b2a7184	\\xc4197700057461736b737364623233303261393466386237663663	\\xa5747269616c
3814068034708601	\\x5f7461736b2e636c75623a33396135353537633433633363666266	\\xf3890f42f360e387b1be38d01309eb20d6c247512d9170b4607ae2ae7eb73747	\\xc4237234323561343730633263623936613735393061643839393732616434656362302d33	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964aa636c75623a6368657373a3687562a66163746f7273
3814068034708601	\\x5f7461736b2e636c75623a33396135353537633433633363666266	\\x31fdda953c4499f1c127d2803bc478624db4868699e0b50c4c45b612cbd8b557	\\xd92472756e2822746865207461736b20737572766579206f6620636c75623a63686573732229	\\x940000cf0000019abae31f0f00
3814068034708601	\\x5f7461736b2e636c75623a34653163643064653065376563323831	\\x07e1938045e6d8326dcc89782079d99b5d2976193a84c2378d123229c04a388f	\\xc4237234323561343730633263623936613735393061643839393732616434656362302d32	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964aa636c75623a6368657373a3687562a66163746f7273
3814068034708601	\\x5f7461736b2e636c75623a34653163643064653065376563323831	\\x95e946c7bccc0f0466ebf057c3bd77aff3fbd46661cdcaf93166532f10778a63	\\xd92372756e2822746865207461736b20747269616c206f6620636c75623a63686573732229	\\x940000cf0000019abae31f0f00
3814068034708601	\\x5f7461736b2e636c75623a64623233303261393466386237663663	\\xd98d38c10beca190ca145fe505815ea2536a6fa45b948b312a934f0d16306023	\\xc4237234323561343730633263623936613735393061643839393732616434656362302d31	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964aa636c75623a6368657373a3687562a66163746f7273
3814068034708601	\\x5f7461736b2e636c75623a64623233303261393466386237663663	\\x95e946c7bccc0f0466ebf057c3bd77aff3fbd46661cdcaf93166532f10778a63	\\xd92372756e2822746865207461736b20747269616c206f6620636c75623a63686573732229	\\x940000cf0000019abae31f0f00
3814068034708601	\\x5f7461736b2e636c75623a34653163643064653065376563323831	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d92c92a574696d6572d92372756e2822746865207461736b20747269616c206f6620636c75623a63686573732229a56e6f7465738200cf0000019abae31f11a572756c65730aa3647565cf0000019abae31f0fa863616c6c6261636bab68616e646c655f696e666fa574696d6572d92372756e2822746865207461736b20747269616c206f6620636c75623a63686573732229
3814068034708601	\\x5f7461736b2e636c75623a64623233303261393466386237663663	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d92c92a574696d6572d92372756e2822746865207461736b20747269616c206f6620636c75623a63686573732229a56e6f7465738200cf0000019abae31f11a572756c65730aa3647565cf0000019abae31f0fa863616c6c6261636bab68616e646c655f696e666fa574696d6572d92372756e2822746865207461736b20747269616c206f6620636c75623a63686573732229
3814068034708601	\\x5f7461736b2e636c75623a33396135353537633433633363666266	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d92d92a574696d6572d92472756e2822746865207461736b20737572766579206f6620636c75623a63686573732229a56e6f7465738200cf0000019abae31f11a572756c65730aa3647565cf0000019abae31f0fa863616c6c6261636bab68616e646c655f696e666fa574696d6572d92472756e2822746865207461736b20737572766579206f6620636c75623a63686573732229
3814068034708601	\\x5f7461736b2e636c75623a33396135353537633433633363666266	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x86a26964d93334323561343730633263623936613735393061643839393732616434656362302d342f66333636363231346366386161316332a4626f6479d98d8601a5737461727402b0383566323735343266366334333737640386a47461736bb033396135353537633433633363666266a36d6170b55f6d61703a38356632373534326636633433373764a474797065a4636c7562a56f776e6572a56368657373a46e616d65a361736bab696e6361726e6174696f6ecf61caa0e2cef97abc04960102030405060502a16e05a3687562a66163746f7273a4636f6465d3ae0e805f0293ed23a46b696e64a463616c6ca56368696c64b55f6d61703a38356632373534326636633433373764
3814068034708601	\\x5f7461736b2e636c75623a33396135353537633433633363666266	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a367617000a26174cf0000019abae31f18a3647565cf0000019abae31f11a26d7300a473697465cf0a1467e2e955bce0
3814068034708601	\\x5f6d61703a38356632373534326636633433373764	\\x6c7522460af6e2754f77dd8ba0ac5fd3b3e5f63880d26b8984ea696380204677	\\xc4347234323561343730633263623936613735393061643839393732616434656362302d342f66333636363231346366386161316332	\\x81a673656e64657282a26964bb5f7461736b2e636c75623a33396135353537633433633363666266a3687562a66163746f7273
3814068034708601	\\x5f6d61703a38356632373534326636633433373764	\\xa487e3a2f69640a9af3a1ad406faa7512a4911707ca54f8e9686375547fb2b45	\\xc4117700056974656d73690000000000000003	\\x81a9617267756d656e7473820103a16e01
3814068034708601	\\x5f6d61703a38356632373534326636633433373764	\\x6b4c40e11f5237c8034efecafada6e48955f9c4f139d073afc3f0c7260c213a6	\\xc4117700056974656d73690000000000000006	\\x81a9617267756d656e7473820106a16e01
3814068034708601	\\x5f6d61703a38356632373534326636633433373764	\\x4c37db06849499f13d23e6448b99782658fd54c3f4d24826ba4dcfe2d8a735c7	\\xc4117700056974656d73690000000000000005	\\x81a9617267756d656e7473820105a16e01
3814068034708601	\\x5f6d61703a38356632373534326636633433373764	\\xb4377301466670d5f7270b5cb69eb3964c7c116d57e0d56e8eefa6d3030a2882	\\xc40149	\\xd3b40ab547e458c897
3814068034708601	\\x5f6d61703a38356632373534326636633433373764	\\x020c2e95395717aa6cdc88435aa34d1c68209bef53c9375a02e3e0f690375a5e	\\xc4117700056974656d73690000000000000004	\\x81a9617267756d656e7473820104a16e01
3814068034708601	\\x5f6d61703a38356632373534326636633433373764	\\xad288c64b1a947b33fb294c935fe5fd52da63c092b9ec4945a48efbd928278db	\\xc4117700056974656d73690000000000000001	\\x81a6726573756c7401
3814068034708601	\\x5f6d61703a38356632373534326636633433373764	\\x61962c68da08b35360e10152dd68e09c06cadd5a0d64f5d405c20a922991e15c	\\xc4117700056974656d73690000000000000002	\\x81a6726573756c7404
3814068034708601	\\x5f7461736b2e636c75623a34653163643064653065376563323831	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a367617000a26174cf0000019abae31feea3647565cf0000019abae31fd9a26d73ccc8a473697465d399666d5a7b4202f9
3814068034708601	\\x5f7461736b2e636c75623a64623233303261393466386237663663	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a367617000a26174cf0000019abae31feea3647565cf0000019abae31fd9a26d73ccc8a473697465d399666d5a7b4202f9
3814068034708601	\\x5f7461736b2e636c75623a34653163643064653065376563323831	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x84aa69735f72656164696e67c3a66d61726b6572a5747269616ca46e616d65ad6368616e67656420747269616ca46b696e64a473746570
3814068034708601	\\x5f7461736b2e636c75623a64623233303261393466386237663663	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x84aa69735f72656164696e67c3a66d61726b6572a5747269616ca46e616d65ad6368616e67656420747269616ca46b696e64a473746570
3814068034708601	\\x5f7461736b2e636c75623a34653163643064653065376563323831	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x89a26964d93434323561343730633263623936613735393061643839393732616434656362302d31332f37383663376661666133633630653463a6736c6565707301a76f7574636f6d6581a57265706c79a29101a56368696c64aa636c75623a6368657373a4636f6465d3ae0e805f0293ed23a4626f6479d92d8401a5636f756e7402aa6c6f6e6720626567616ea16e02a47461736bb034653163643064653065376563323831a3687562a66163746f7273a46b696e64a463616c6ca26174cf0000019abae32026
3814068034708601	\\x5f7461736b2e636c75623a64623233303261393466386237663663	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x89a26964d93434323561343730633263623936613735393061643839393732616434656362302d31342f37383634663033306434326635343263a6736c6565707301a76f7574636f6d6581a57265706c79a29101a56368696c64aa636c75623a6368657373a4636f6465d3ae0e805f0293ed23a4626f6479d92e8401a5636f756e7402ab73686f727420626567616ea16e02a47461736bb064623233303261393466386237663663a3687562a66163746f7273a46b696e64a463616c6ca26174cf0000019abae32027
3814068034708601	\\x5f7461736b2e636c75623a383566323735343266366334333737642e33	\\x6eae327c916aa1690eec70c2318abc54a1a4d4bb9aeb53c658b0d198a792a2f3	\\xc4357234323561343730633263623936613735393061643839393732616434656362302d31312f33393236313062623636363364643761	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964b55f6d61703a38356632373534326636633433373764a3687562a66163746f7273
3814068034708601	\\x5f7461736b2e636c75623a383566323735343266366334333737642e33	\\x988f21a0016bc998da47371fba40a96a02254a279134f1beb892cafd39d896ac	\\xd92a72756e28226974656d2033206f6620746865206d61702061736b206f6620636c75623a63686573732229	\\x940000cf0000019abae3204c00
3814068034708601	\\x6c6f636b65723a31	\\xe96a5969890cd5efff87c21127bdb247df91f46ca11d99e2709e02ceb790a796	\\xc40143	\\x87a46c617374ce0714be80a6706572696f64ce01b77400a36e6f7700ac616c6c5f616e737765726564c3a4656e6473ce01b77400a3657261cf22d9696983611471a6757074696d65cd0196
3814068034708601	\\x6c6f636b65723a31	\\xd4bbcefa48e2e25b3e720fbbbe590b24b737f87010845cc68d5c8e0e6f0113a5	\\xc4086b66696c6c696e67	\\x93ce06ddd000d38fa28660b1da5ee6a29101
3814068034708601	\\x6c6f636b65723a31	\\xfc11e8f8f9ebf0dd81e572e25be236d89d08e3f68af0aec8873a410ed217f9c9	\\xaa00706875622e6b657973	\\x950000cf0000019abc9a944cce01b77400a83935343538323530
3814068034708601	\\x5f7461736b2e636c75623a383566323735343266366334333737642e33	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d93392a574696d6572d92a72756e28226974656d2033206f6620746865206d61702061736b206f6620636c75623a63686573732229a56e6f7465738200cf0000019abae32067a572756c65730aa3647565cf0000019abae3204ca863616c6c6261636bab68616e646c655f696e666fa574696d6572d92a72756e28226974656d2033206f6620746865206d61702061736b206f6620636c75623a63686573732229
3814068034708601	\\x5f7461736b2e636c75623a383566323735343266366334333737642e34	\\x79c0a393567076cf8614ae4c4c0ec13131e7aec4234a6d6f9375e266469cc824	\\xc4357234323561343730633263623936613735393061643839393732616434656362302d31322f36616630666330323539343935386464	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964b55f6d61703a38356632373534326636633433373764a3687562a66163746f7273
3814068034708601	\\x5f7461736b2e636c75623a383566323735343266366334333737642e34	\\xf52a9fc7d6323a12944b1bd159d2c440ae59b39dd6073cb0909f22c0bc37550a	\\xd92a72756e28226974656d2034206f6620746865206d61702061736b206f6620636c75623a63686573732229	\\x940000cf0000019abae3209300
3814068034708601	\\x5f7461736b2e636c75623a383566323735343266366334333737642e33	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d93434323561343730633263623936613735393061643839393732616434656362302d31352f35636638666265353031373231396632a26174cf0000019abae320a7a4626f6479d9288401a5636f756e7402a561736b6564a16e02a47461736bb033396135353537633433633363666266a76f7574636f6d6581a57265706c79a29103a3687562a66163746f7273a4636f6465d3ae0e805f0293ed23a46b696e64a463616c6ca56368696c64aa636c75623a6368657373
3814068034708601	\\x5f7461736b2e636c75623a383566323735343266366334333737642e33	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a4636f6465d3ae0e805f0293ed23a367617001a3647565cf0000019ac0097ca7a26d73ce05265c00a473697465d38ee25141587e0b58
3814068034708601	\\x5f7461736b2e636c75623a383566323735343266366334333737642e34	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d93392a574696d6572d92a72756e28226974656d2034206f6620746865206d61702061736b206f6620636c75623a63686573732229a56e6f7465738200cf0000019abae320a7a572756c65730aa3647565cf0000019abae32093a863616c6c6261636bab68616e646c655f696e666fa574696d6572d92a72756e28226974656d2034206f6620746865206d61702061736b206f6620636c75623a63686573732229
3814068034708601	\\x5f7461736b2e636c75623a383566323735343266366334333737642e34	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d93434323561343730633263623936613735393061643839393732616434656362302d31362f36366663316263613062383164616133a26174cf0000019abae320eea4626f6479d9288401a5636f756e7402a561736b6564a16e02a47461736bb033396135353537633433633363666266a76f7574636f6d6581a57265706c79a29104a3687562a66163746f7273a4636f6465d3ae0e805f0293ed23a46b696e64a463616c6ca56368696c64aa636c75623a6368657373
3814068034708601	\\x5f7461736b2e636c75623a383566323735343266366334333737642e34	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a4636f6465d3ae0e805f0293ed23a367617001a3647565cf0000019ac0097ceea26d73ce05265c00a473697465d38ee25141587e0b58
3814068034708601	\\x5f7461736b2e636c75623a34653163643064653065376563323831	\\x01d77167039ccc72dc1b93f408f24dc0ef27e5c0914e05ca506c3a1dbd751c4f	\\xc4036a7332	\\x85a367617001a26174cf0000019abae320efa3647565cf0000019abae320eea26d73ccc8a473697465cf4a67bfcf8c88a5f8
3814068034708601	\\x5f7461736b2e636c75623a34653163643064653065376563323831	\\x2999c1e1ae003fc2fc49d6e39953068d1ce48ac61edab659666ad0e78dd0a50a	\\xc4036a7333	\\x85a4636f6465d3ae0e805f0293ed23a367617001a3647565cf00000263e54ce0efa26d73cf000000c92a69c000a473697465cf5e12a05d345affe1
3814068034708601	\\x5f7461736b2e636c75623a64623233303261393466386237663663	\\x01d77167039ccc72dc1b93f408f24dc0ef27e5c0914e05ca506c3a1dbd751c4f	\\xc4036a7332	\\x85a367617001a26174cf0000019abae320efa3647565cf0000019abae320efa26d73ccc8a473697465cf4a67bfcf8c88a5f8
3814068034708601	\\x5f7461736b2e636c75623a64623233303261393466386237663663	\\x2999c1e1ae003fc2fc49d6e39953068d1ce48ac61edab659666ad0e78dd0a50a	\\xc4036a7333	\\x85a4636f6465d3ae0e805f0293ed23a367617001a3647565cf0000019ac0097cf0a26d73ce05265c00a473697465cf5e12a05d345affe1
3814068034708601	\\x73656e6465723a31	\\x6d697170d33b3d3012112ed39acdbb07b29296da690182601fa916dbad670cb1	\\xc4036f3231	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3337a4626f6479ab8301a3616464020ba16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xb996df1ee7b3b2f5771476621742ed782a328793b3230ccbe2ed0346536f81d3	\\xc4036f3232	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3338a4626f6479ab8301a3616464020ba16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x1560f78a84f6a8e060423b5050dee0e5caad16d61c189184257d6ee598115f30	\\xc4036f3233	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3339a4626f6479ab8301a3616464020ca16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x034e75e2e87db6e294446a2443f65f38cfdec221253cc2094ea63b840f704325	\\xc4036f3234	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3430a4626f6479ab8301a3616464020ca16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xac25db20a71e0f80177d2b0252048d0dac15a38e44a429e52bebccfe68812957	\\xc4036f3235	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3431a4626f6479ab8301a3616464020da16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x983040a86aa9e366f2ae9f3b48f44fc4003639b15f8bb0ab1e59a72090f80390	\\xc4036f3236	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3432a4626f6479ab8301a3616464020da16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xa5703feda3aba348ad04c1d935e542cba2ecfa1926d04d5a0794764d31c0b4db	\\xc4036f3237	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3433a4626f6479ab8301a3616464020ea16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x3d5af280b3b2e2eec0c59660f25f55fc0d895be707152fb45a68308e9c77ccba	\\xc4036f3238	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3434a4626f6479ab8301a3616464020ea16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x5b001df189087f6f97c44bdb8716bd116f3db688643b78cd090571bca91b0935	\\xc4036f3239	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3435a4626f6479ab8301a3616464020fa16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xaed350bb0031799607a17fc80a75fa041a8e958717cb100c10af47334b020881	\\xc4036f3330	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3436a4626f6479ab8301a3616464020fa16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x9224260dfe2370dd3a0f82c67202031166fbda2d127b767fe6796fdf0330a781	\\xc4036f3331	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3437a4626f6479ab8301a36164640210a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x6bf47c25ec9cc559bc6a43d590b1f96a43c1048b2558edcadb87b5337a77eb87	\\xc4036f3332	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3438a4626f6479ab8301a36164640210a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xcc26019ad89d9feeb0cd037349f73df836dc16f71a0556d00f69876bfaca6704	\\xc4036f3333	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3439a4626f6479ab8301a36164640211a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xadc8c45343ae684fea8981bd9e0df833f5220aa232511dbc8423b4078af55a09	\\xc4036f3334	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3530a4626f6479ab8301a36164640211a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x217ee925677ba958386e77ce8fb077040ac5ba314ee97e6ce9ad08ec73279c4e	\\xc4036f3335	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3531a4626f6479ab8301a36164640212a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x0961cd3f0a208b538e64a86300e665953616e368833f26007c86bf37759e02ee	\\xc4036f3336	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3532a4626f6479ab8301a36164640212a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x036a58aab988bf3a2cc1fe5715fc263f3eee41fe2a39847cb1bf0c4d1656dc69	\\xc4036f3337	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3533a4626f6479ab8301a36164640213a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xff412554107a06a63fdd15d29e205d9913da8c1df3a980714f0351df655d8705	\\xc4036f3338	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3534a4626f6479ab8301a36164640213a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x3f55656536e2714c84c22ff0831f05b0e947c91f6d6576c668e89cc386eff728	\\xc4036f3339	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3535a4626f6479ab8301a36164640214a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x47a9343b3387da3a791ea7909132e186c1176696ebf0c52ed778f3d33e699fa9	\\xc4036f3430	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3536a4626f6479ab8301a36164640214a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xcd7b73a922387093e4aa570c943d583f64864cd1666b8ae3fcb814ec7aa3751e	\\xc4036f3431	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3537a4626f6479ab8301a36164640215a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xc9b5e374706f91d8e9f003f6b22ca6b8bdf263f4ef6e9677a4dd3d75a22fc09d	\\xc4036f3432	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3538a4626f6479ab8301a36164640215a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x1a00e8e2f1018b98e6756c33b05a6aa980b45c237e42de103b97427d8d65db48	\\xc4036f3433	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3539a4626f6479ab8301a36164640216a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x37679123303afda551cd39b53a46f83a003a43bca7c3f58f1fd3f32e13dcab79	\\xc4036f3434	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3630a4626f6479ab8301a36164640216a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xa56027fdea36619086932a7d731fe70bc6fe6c4f8118627754fc8310a3413924	\\xc4036f3435	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3631a4626f6479ab8301a36164640217a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xf618a9623c238a8138e9c84ebf585126c88ef29358ed0b228e154fa4b3a75e2c	\\xc4036f3436	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3632a4626f6479ab8301a36164640217a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x6fcee8e1a13ea8c0ee47111061242cb048808c55c8d0f07cde1563ac1bf591e4	\\xc4036f3437	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3633a4626f6479ab8301a36164640218a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xb825fcd767ca2b40d053f1354261f21849cdfd12b0b3ee5efff8d1ee1939ac1c	\\xc4036f3438	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3634a4626f6479ab8301a36164640218a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x7d0ef487793179b6086c5dab7fe277665455fb0de37e783a9b378ce60dc6c20b	\\xc4036f3439	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3635a4626f6479ab8301a36164640219a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x6fe4968b44a943f9c2398d2665090d668778df8fd15822022df637d22c8a840b	\\xc4036f3530	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3636a4626f6479ab8301a36164640219a16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x2debb6312f02b1b6efbf857fe031d179d65ba3d07bfc58f5c80170c6ebff51ea	\\xc4036f3531	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3637a4626f6479ab8301a3616464021aa16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x7fc8245f73645f1cf40d0fa05f376898604db0a7255feba2887615d438a17c9b	\\xc4036f3532	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3638a4626f6479ab8301a3616464021aa16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xdc0dd2c18c9981533706233e0dbec52ff92012e9e8e82dac2beb31249344b2c7	\\xc4036f3533	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3639a4626f6479ab8301a3616464021ba16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xbdc66b448fe7974124f2dcf0ab2b6ef38a9bcd26550e88f3a0d606000e79a587	\\xc4036f3534	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3730a4626f6479ab8301a3616464021ba16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\xcbaa7ec6b914831a61e2ab673d2caab4d19f2964bb32b45ac71b010472b5dfe9	\\xc4036f3535	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3731a4626f6479ab8301a3616464021ca16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x1e2ae9b74e818aa7457510117cda88e027128e38fc1391c240c91d47bd4d3678	\\xc4036f3536	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3732a4626f6479ab8301a3616464021ca16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x002f43affe3d860478049c8501991ff6d4d18d9882a36f272715511cbc5996f9	\\xc4036f3537	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3733a4626f6479ab8301a3616464021da16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x04c4b0dae0ff134bc853db684a684809ff3e51b10ad7ef0b05ca7143d4f428b3	\\xc4036f3538	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3734a4626f6479ab8301a3616464021da16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x88ae0efc98043e917f75305b7464ada9f3b19af3f05737ee460e09638ead52e9	\\xc4036f3539	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3735a4626f6479ab8301a3616464021ea16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a61a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x73656e6465723a31	\\x5ace0a6c6c99cfa4baaaced032b9808fb1399d14ef0746510027814d7f0677e5	\\xc4036f3630	\\x85a26964d92334323561343730633263623936613735393061643839393732616434656362302d3736a4626f6479ab8301a3616464021ea16e02a3687562a66163746f7273a2746f86a26964a7696e626f783a62a772657374617274a97472616e7369656e74a5737461727492b0706875622e6163746f722e7479706573a5696e626f78ac65786163746c795f6f6e6365c3a764757261626c65c3ab736c6565705f6166746572cdea60a46b696e64a463617374
3814068034708601	\\x6f726465723a656d707479	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d92334323561343730633263623936613735393061643839393732616434656362302d3737a26174cf0000019abae327bba4626f6479ab8301a36164640201a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d39d21bdd792c684aea46b696e64a463616c6ca56368696c64ae696e626f783a7061796d656e7473
3814068034708601	\\x6f726465723a656d707479	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x86a8617474656d70747305a56572726f72d93b737065632f6170702f73616d706c65732f73746f7265642d302e362e302f6170702e6c75613a33373a207468657265206973206e6f207072696365a776657273696f6e04a76d65737361676584a56e6f7465738200cf0000019abae327a8a572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf00000233ef8c6464a4626f6479d9278401a5706c61636502a5656d707479a16e02a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6ca5706c616365d928737065632f6170702f73616d706c65732f73746f7265642d302e362e302f6170702e6c75613a3337aa726572656164735f617402
3814068034708601	\\x6f726465723a616273656e74	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d92334323561343730633263623936613735393061643839393732616434656362302d3739a26174cf0000019abae32974a4626f6479ab8301a36164640201a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d39d21bdd792c684aea46b696e64a463616c6ca56368696c64ae696e626f783a7061796d656e7473
3814068034708601	\\x746f75723a31	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x89a26964d92334323561343730633263623936613735393061643839393732616434656362302d3831a76f7574636f6d6581a57265706c79a291c3a567726f7570d92334323561343730633263623936613735393061643839393732616434656362302d3831a56368696c64ab696e626f783a7365617473a4636f6465d3c0d26262c2908a18a4626f6479ab8301a36164640201a16e02a3687562a66163746f7273a46b696e64a463616c6ca26174cf0000019abae32b39
3814068034708601	\\x6f726465723a616273656e74	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x86a8617474656d70747305a56572726f72d92573716c3a2072656c6174696f6e2022616273656e742220646f6573206e6f74206578697374a776657273696f6e04a76d65737361676584a56e6f7465738200cf0000019abae3296ba572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf0000006884c94a0aa4626f6479d9288401a5706c61636502a6616273656e74a16e02a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6ca5706c616365d928737065632f6170702f73616d706c65732f73746f7265642d302e362e302f6170702e6c75613a3336aa726572656164735f617402
3814068034708601	\\x726f7574653a31	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747305a56572726f72d93c737065632f6170702f73616d706c65732f73746f7265642d302e382e302f6170702e6c75613a31373a2074686520726f616420697320636c6f736564a76d65737361676584a56e6f7465738300cf0000019abae32c6fa96b65795f6f72646572a66669656c6473a572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf0000031823b57e0fa4626f6479d9208301a56472697665a16e01a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6ca5706c616365d928737065632f6170702f73616d706c65732f73746f7265642d302e382e302f6170702e6c75613a3137a776657273696f6e04
3814068034708601	\\x726f7574653a31	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d92334323561343730633263623936613735393061643839393732616434656362302d3835a26174cf0000019abae32c77a4626f6479ab8301a36164640201a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3fb1757fccab3bb0ea46b696e64a463616c6ca56368696c64ab696e626f783a73746f7073
3814068034708601	\\x726f7574653a31	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x88a26964d92334323561343730633263623936613735393061643839393732616434656362302d3836a26174cf0000019abae32c7fa4626f6479ab8301a36164640205a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3fb1757fccab3bb0ea46b696e64a463616c6ca56368696c64ab696e626f783a73746f7073
3814068034708601	\\x726f7574653a31	\\x9f7fb838890469fba203fac3a8374bcec2272d04b8607713e70b92100ef1a465	\\xc4026a33	\\x88a26964d92334323561343730633263623936613735393061643839393732616434656362302d3837a26174cf0000019abae32c83a4626f6479ab8301a36164640206a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3fb1757fccab3bb0ea46b696e64a463616c6ca56368696c64ab696e626f783a73746f7073
3814068034708601	\\x746f75723a31	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x86a8617474656d70747304ad726574726965735f67726f757082a76c6173745f6964d92434323561343730633263623936613735393061643839393732616434656362302d313636a5666972737402a56572726f72d942737065632f6170702f73616d706c65732f73746f7265642d302e372e302f6170702e6c75613a31333a2074686520746f7572206973206e6f7420636f6d706c657465a76d65737361676584a863616c6c6261636bab68616e646c655f63616c6ca4626f6479bf8301a4626f6f6ba16e01a66f726967696e81a46b696e64a7636f6d6d616e64a466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf000003f6dc45d7aca56e6f7465738200cf0000019abae32b24a572756c65730aa5706c616365d928737065632f6170702f73616d706c65732f73746f7265642d302e372e302f6170702e6c75613a3133a776657273696f6e04
3814068034708601	\\x726f7574653a31	\\x7dcfa4a1173d01ea5673f14c8b4325392f22d5aeee2dfbfb1cf03eb3e8f98940	\\xc4026a34	\\x88a26964d92334323561343730633263623936613735393061643839393732616434656362302d3838a26174cf0000019abae32c90a4626f6479ab8301a36164640203a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3fb1757fccab3bb0ea46b696e64a463616c6ca56368696c64ab696e626f783a73746f7073
3814068034708601	\\x6f66666963653a31	\\x8c9f68fb4167e670e6bdeba86f1deda93ed78cc70ac21e15598004264b31d4a7	\\xc4197700057461736b737330623861626531333634333331326535	\\xa4706f7374
3814068034708601	\\x6f66666963653a31	\\xb4377301466670d5f7270b5cb69eb3964c7c116d57e0d56e8eefa6d3030a2882	\\xc40149	\\xd3f87e59fae19aa571
3814068034708601	\\x5f7461736b2e6f66666963653a30623861626531333634333331326535	\\x47223c3fce551c26780ff80359996e2530dd8da9b705d156c99603ae21baac2c	\\xc4247234323561343730633263623936613735393061643839393732616434656362302d3938	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964a86f66666963653a31a3687562a66163746f7273
3814068034708601	\\x5f7461736b2e6f66666963653a30623861626531333634333331326535	\\x52bd73a11aa8eaa743f55ee1d1a9e89347746d941282f358744de87fcd771d69	\\xd92072756e2822746865207461736b20706f7374206f66206f66666963653a312229	\\x940000cf0000019abae3323c00
3814068034708601	\\x5f7461736b2e6f66666963653a30623861626531333634333331326535	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d92992a574696d6572d92072756e2822746865207461736b20706f7374206f66206f66666963653a312229a56e6f7465738200cf0000019abae3323da572756c65730aa3647565cf0000019abae3323ca863616c6c6261636bab68616e646c655f696e666fa574696d6572d92072756e2822746865207461736b20706f7374206f66206f66666963653a312229
3814068034708601	\\x5f7461736b2e6f66666963653a30623861626531333634333331326535	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x86a26964d9203164373764323831333234303733336266373762323265313162643730306636a76f7574636f6d6581a57265706c79ae8201a86c65747465722031a16e01a26174cf0000019abae3363da46e616d65a473656e64a46b696e64a473746570a4636f6465d3c508f533794d4b6c
3814068034708601	\\x5f7461736b2e6f66666963653a30623861626531333634333331326535	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x88a26964d93534323561343730633263623936613735393061643839393732616434656362302d3130342f63356435646562633937353838623664a26174cf0000019abae33658a4626f6479b38301a361646402a86c65747465722031a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64ad6e6f7465733a6c657474657273
3814068034708601	\\x5f7461736b2e6f66666963653a30623861626531333634333331326535	\\x9f7fb838890469fba203fac3a8374bcec2272d04b8607713e70b92100ef1a465	\\xc4026a33	\\x85a26964d9206333376431343863663065626436303765376164303666393965306433393432a969735f756e73656e74c3a46e616d65a473656e64a46b696e64a473746570a4636f6465d3c508f533794d4b6c
3814068034708601	\\x726571756573743a6f70656e	\\xc2f59794b1a78ba23798e0c3d47a7be1ba1e98a8dc4e671c6ab46965bdd291cb	\\xc4197700057461736b737332643566343539663936363364306565	\\xa6726576696577
3814068034708601	\\x726571756573743a6f70656e	\\xb4377301466670d5f7270b5cb69eb3964c7c116d57e0d56e8eefa6d3030a2882	\\xc40149	\\xd3cd76d2894398df13
3814068034708601	\\x5f7461736b2e726571756573743a32643566343539663936363364306565	\\x4e37c2e7ccc93c2925e760953b0aafe97a39aaad66ae65359cb12a2767935d77	\\xc4257234323561343730633263623936613735393061643839393732616434656362302d313038	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964ac726571756573743a6f70656ea3687562a66163746f7273
3814068034708601	\\x5f7461736b2e726571756573743a32643566343539663936363364306565	\\x2d90d3af10e90e8d4cae753edc8c36cd38ab031f5f5399ae7b36bc0ca99b3ef6	\\xd92672756e2822746865207461736b20726576696577206f6620726571756573743a6f70656e2229	\\x940000cf0000019abae3374600
3814068034708601	\\x5f7461736b2e726571756573743a32643566343539663936363364306565	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d92f92a574696d6572d92672756e2822746865207461736b20726576696577206f6620726571756573743a6f70656e2229a56e6f7465738200cf0000019abae33748a572756c65730aa3647565cf0000019abae33746a863616c6c6261636bab68616e646c655f696e666fa574696d6572d92672756e2822746865207461736b20726576696577206f6620726571756573743a6f70656e2229
3814068034708601	\\x5f7461736b2e726571756573743a32643566343539663936363364306565	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d93534323561343730633263623936613735393061643839393732616434656362302d3130392f32333934353436393238333138653831a26174cf0000019abae33754a4626f6479b48301a361646402a97375626d6974746564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64aa6e6f7465733a6f70656e
3814068034708601	\\x5f7461736b2e726571756573743a32643566343539663936363364306565	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313130a4636f6465d3c508f533794d4b6ca4626f6479b68301a86465636973696f6e02a6697420697320a16e02a47761697482a3647565cf00000263e54cf755a26d73cf000000c92a69c000a769735f6b657074c3a46e616d65ad77616974206465636973696f6ea46b696e64a473746570a869735f7175657279c3
3814068034708601	\\x726571756573743a64656369646564	\\xfbf8b3f84b8a1ab32e5e8a725a87b51fd69197bf8c42a0ad6acd5817169068bb	\\xc4197700057461736b737339643733613031346164393665663862	\\xa6726576696577
3814068034708601	\\x726571756573743a64656369646564	\\xb4377301466670d5f7270b5cb69eb3964c7c116d57e0d56e8eefa6d3030a2882	\\xc40149	\\xcf5ddec045a4c523b1
3814068034708601	\\x5f7461736b2e726571756573743a39643733613031346164393665663862	\\xf1ac089b61518aafbae2260d477f8e2f4ec7e76bc19c6f44435171dd1edfb021	\\xc4257234323561343730633263623936613735393061643839393732616434656362302d313131	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964af726571756573743a64656369646564a3687562a66163746f7273
3814068034708601	\\x5f7461736b2e726571756573743a39643733613031346164393665663862	\\x9d87d29928d8d0209ce61fd87c0347a5cfe7a499ead905a7de0909bfd8b738ed	\\xd92972756e2822746865207461736b20726576696577206f6620726571756573743a646563696465642229	\\x940000cf0000019abae3382100
3814068034708601	\\x5f7461736b2e726571756573743a39643733613031346164393665663862	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d93292a574696d6572d92972756e2822746865207461736b20726576696577206f6620726571756573743a646563696465642229a56e6f7465738200cf0000019abae33823a572756c65730aa3647565cf0000019abae33821a863616c6c6261636bab68616e646c655f696e666fa574696d6572d92972756e2822746865207461736b20726576696577206f6620726571756573743a646563696465642229
3814068034708601	\\x5f7461736b2e726571756573743a39643733613031346164393665663862	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d93534323561343730633263623936613735393061643839393732616434656362302d3131322f37633563616133326137393632313665a26174cf0000019abae3382ea4626f6479b48301a361646402a97375626d6974746564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64ad6e6f7465733a64656369646564
3814068034708601	\\x5f7461736b2e726571756573743a39643733613031346164393665663862	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x8aa26964d92434323561343730633263623936613735393061643839393732616434656362302d313133a76f7574636f6d6581a57265706c79b38201ad6974206973206772616e746564a16e01a46e616d65ad77616974206465636973696f6ea869735f7175657279c3a4636f6465d3c508f533794d4b6ca4626f6479b68301a86465636973696f6e02a6697420697320a16e02a26174cf0000019abae339e2a769735f6b657074c3a47761697482a3647565cf00000263e54cf82ea26d73cf000000c92a69c000a46b696e64a473746570
3814068034708601	\\x726571756573743a6f766572647565	\\x07dce916b010f34c966be637477963b86dbb44dc2250cb79eb848c76f6d61dcc	\\xc4197700057461736b737335326462306461356365623661663966	\\xa6726576696577
3814068034708601	\\x726571756573743a6f766572647565	\\xb4377301466670d5f7270b5cb69eb3964c7c116d57e0d56e8eefa6d3030a2882	\\xc40149	\\xcf61d73a3459aed94c
3814068034708601	\\x5f7461736b2e726571756573743a35326462306461356365623661663966	\\xfb2ca1485cee13e9ac1bfb9cb8132fee7407fcfd023574dc4147effa8e102078	\\xc4257234323561343730633263623936613735393061643839393732616434656362302d313138	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964af726571756573743a6f766572647565a3687562a66163746f7273
3814068034708601	\\x5f7461736b2e726571756573743a35326462306461356365623661663966	\\xb76498838d9cef7c6dec81ecb592790b606e10b1753c77426a4f0b214d43bfde	\\xd92972756e2822746865207461736b20726576696577206f6620726571756573743a6f7665726475652229	\\x940000cf0000019abae338ea00
3814068034708601	\\x5f7461736b2e726571756573743a35326462306461356365623661663966	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d93292a574696d6572d92972756e2822746865207461736b20726576696577206f6620726571756573743a6f7665726475652229a56e6f7465738200cf0000019abae338eda572756c65730aa3647565cf0000019abae338eaa863616c6c6261636bab68616e646c655f696e666fa574696d6572d92972756e2822746865207461736b20726576696577206f6620726571756573743a6f7665726475652229
3814068034708601	\\x5f7461736b2e726571756573743a35326462306461356365623661663966	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d93534323561343730633263623936613735393061643839393732616434656362302d3131392f31323637646262663462643139373032a26174cf0000019abae338f3a4626f6479b48301a361646402a97375626d6974746564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64ad6e6f7465733a6f766572647565
3814068034708601	\\x5f7461736b2e726571756573743a35326462306461356365623661663966	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313230a4636f6465d3c508f533794d4b6ca4626f6479b68301a86465636973696f6e02a6697420697320a16e02a47761697482a3647565cf0000019ac00994f3a26d73ce05265c00a769735f6b657074c3a46e616d65ad77616974206465636973696f6ea46b696e64a473746570a869735f7175657279c3
3814068034708601	\\x5f7461736b2e726571756573743a39643733613031346164393665663862	\\x9f7fb838890469fba203fac3a8374bcec2272d04b8607713e70b92100ef1a465	\\xc4026a33	\\x88a26964d93534323561343730633263623936613735393061643839393732616434656362302d3132312f65623139313362663330303066326134a26174cf0000019abae339e5a4626f6479b18301a361646402a6776169746564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64ad6e6f7465733a64656369646564
3814068034708601	\\x5f7461736b2e726571756573743a39643733613031346164393665663862	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a4636f6465d3c508f533794d4b6ca367617003a3647565cf0000019ac00995e5a26d73ce05265c00a473697465cf5cd1f4c91331a321
3814068034708601	\\x6a6f623a7374657073	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x87a26964d92434323561343730633263623936613735393061643839393732616434656362302d313232ac69735f726561645f6f6e6c79c3a76f7574636f6d6581a57265706c79ae8201a87265636f72646564a16e01a26174cf0000019abae33b16a46e616d65a472656164a46b696e64a473746570a4636f6465d3c508f533794d4b6c
3814068034708601	\\x6a6f623a7374657073	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x86a26964d92434323561343730633263623936613735393061643839393732616434656362302d313233a76f7574636f6d6582a5706174636882a56e6f6465739181a4726f6f74a57374617465ab61737369676e6d656e74739183a36b6579a7a67365636f6e64a46e6f646501a576616c7565a9a861737369676e6564a57265706c79a481a16e00a26174cf0000019abae33b23a46e616d65a57772697465a46b696e64a473746570a4636f6465d3c508f533794d4b6c
3814068034708601	\\x6a6f623a7374657073	\\x9f7fb838890469fba203fac3a8374bcec2272d04b8607713e70b92100ef1a465	\\xc4026a33	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313234a26174cf0000019abae33b29a4626f6479b18301a361646402a6776f726b6564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64aa6e6f7465733a6a6f6273
3814068034708601	\\x6a6f623a7374657073	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747305a56572726f72d93d737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a3132363a20746865206a6f622063616e6e6f7420656e64a76d65737361676584a56e6f7465738200cf0000019abae33b04a572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf00000333992a4b0da4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6ca5706c616365d929737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a313236a776657273696f6e04
3814068034708601	\\x6a6f623a757076616c7565	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x86a26964d92434323561343730633263623936613735393061643839393732616434656362302d313235a76f7574636f6d6582a5706174636882a56e6f6465739182a56e616d657391a772656365697074a4726f6f74a473746570ab61737369676e6d656e74739183a36b6579a101a46e6f646501a576616c7565a4a3736574a57265706c79a481a16e00a26174cf0000019abae33c22a46e616d65a3706179a46b696e64a473746570a4636f6465d3c508f533794d4b6c
3814068034708601	\\x6a6f623a757076616c7565	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313236a26174cf0000019abae33c2ca4626f6479b18301a361646402a6776f726b6564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64aa6e6f7465733a6a6f6273
3814068034708601	\\x6a6f623a757076616c7565	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747305a56572726f72d93d737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a3132363a20746865206a6f622063616e6e6f7420656e64a76d65737361676584a56e6f7465738200cf0000019abae33c1ca572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf0000009013cb3c26a4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6ca5706c616365d929737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a313236a776657273696f6e04
3814068034708601	\\x6a6f623a616c696173	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x86a26964d92434323561343730633263623936613735393061643839393732616434656362302d313237a76f7574636f6d6582a5706174636882a56e6f6465739281a4726f6f74a5737461746582a36b6579a36c6f67a6706172656e7401ab61737369676e6d656e74739183a36b6579a101a46e6f646502a576616c7565a9a86c6162656c6c6564a57265706c79a481a16e00a26174cf0000019abae33cf2a46e616d65a56c6162656ca46b696e64a473746570a4636f6465d3c508f533794d4b6c
3814068034708601	\\x6a6f623a616c696173	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313238a26174cf0000019abae33cfaa4626f6479b18301a361646402a6776f726b6564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64aa6e6f7465733a6a6f6273
3814068034708601	\\x6a6f623a726f7773	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313239a26174cf0000019abae33da5a4626f6479b38301a361646402a831303120726f7773a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64aa6e6f7465733a726f7773
3814068034708601	\\x6a6f623a726f7773	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313330a26174cf0000019abae33da7a4626f6479b18301a361646402a6776f726b6564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64aa6e6f7465733a6a6f6273
3814068034708601	\\x6a6f623a726561736f6e	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313331a26174cf0000019abae33e7aa4626f6479ac8201a6636861726765a16e01a76f7574636f6d6582a9756e6368616e676564c3a57265706c79b181a6726561736f6ea86465636c696e6564a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64a962616e6b3a6d61696e
3814068034708601	\\x6a6f623a726561736f6e	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313332a26174cf0000019abae33e80a4626f6479b18301a361646402a6776f726b6564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64aa6e6f7465733a6a6f6273
3814068034708601	\\x6a6f623a6e756c6c	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313336a26174cf0000019abae33fa7a4626f6479d9268301a361646402bb7b226e616d65223a22616e6e222c2270686f6e65223a6e756c6c7da16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64aa6e6f7465733a6e756c6c
3814068034708601	\\x6a6f623a6e756c6c	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313337a26174cf0000019abae33fb6a4626f6479b18301a361646402a6776f726b6564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64aa6e6f7465733a6a6f6273
3814068034708601	\\x6a6f623a6e756c6c	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747304a56572726f72d93d737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a3132363a20746865206a6f622063616e6e6f7420656e64a76d65737361676584a863616c6c6261636bab68616e646c655f63616c6ca4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf0000020e2f1fd170a56e6f7465738200cf0000019abae33f8ca572756c65730aa5706c616365d929737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a313236a776657273696f6e04
3814068034708601	\\x6a6f623a616c696173	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747305a56572726f72d93d737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a3132363a20746865206a6f622063616e6e6f7420656e64a76d65737361676584a56e6f7465738200cf0000019abae33cf1a572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf000002bc6592ce37a4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6ca5706c616365d929737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a313236a776657273696f6e04
3814068034708601	\\x6a6f623a726f7773	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747305a56572726f72d93d737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a3132363a20746865206a6f622063616e6e6f7420656e64a76d65737361676584a56e6f7465738200cf0000019abae33d9fa572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf00000200f6ed67bda4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6ca5706c616365d929737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a313236a776657273696f6e04
3814068034708601	\\x6a6f623a726561736f6e	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747305a56572726f72d93d737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a3132363a20746865206a6f622063616e6e6f7420656e64a76d65737361676584a56e6f7465738200cf0000019abae33e6aa572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf0000020279eb8d3ba4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6ca5706c616365d929737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a313236a776657273696f6e04
3814068034708601	\\x6a6f623a6b6579	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313430a26174cf0000019abae340c3a4626f6479b08301a361646402a5626567616ea16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3c508f533794d4b6ca46b696e64a463616c6ca56368696c64a96e6f7465733a6b6579
3814068034708601	\\x6a6f623a6b6579	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x84a26964d92434323561343730633263623936613735393061643839393732616434656362302d313431a46e616d65a473656e64a46b696e64a473746570a4636f6465d3c508f533794d4b6c
3814068034708601	\\x63616d706169676e3a656e64696e67	\\xff57ecd38e92b7e9efdf8c194aca3eeba5618b8462faac2906453bcc08fafc2f	\\xc4197700057461736b737332663939633431383033393639653666	\\xa6656e64696e67
3814068034708601	\\x63616d706169676e3a656e64696e67	\\xb4377301466670d5f7270b5cb69eb3964c7c116d57e0d56e8eefa6d3030a2882	\\xc40149	\\xcf59fbab1745a2db45
3814068034708601	\\x5f7461736b2e63616d706169676e3a32663939633431383033393639653666	\\xa55d2d2652e7199dbebb10aa0f99e49e85cecadc39b85836eb09520f2b7dd06d	\\xc4257234323561343730633263623936613735393061643839393732616434656362302d313436	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964af63616d706169676e3a656e64696e67a3687562a66163746f7273
3814068034708601	\\x5f7461736b2e63616d706169676e3a32663939633431383033393639653666	\\x87bdfa648abc19b15f7921bcc9330d8c6c24f5315d1f9c82d9fa7ead7fe4130e	\\xd92972756e2822746865207461736b20656e64696e67206f662063616d706169676e3a656e64696e672229	\\x940000cf0000019abae341d700
3814068034708601	\\x5f7461736b2e63616d706169676e3a32663939633431383033393639653666	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d93292a574696d6572d92972756e2822746865207461736b20656e64696e67206f662063616d706169676e3a656e64696e672229a56e6f7465738200cf0000019abae341dea572756c65730aa3647565cf0000019abae341d7a863616c6c6261636bab68616e646c655f696e666fa574696d6572d92972756e2822746865207461736b20656e64696e67206f662063616d706169676e3a656e64696e672229
3814068034708601	\\x5f7461736b2e63616d706169676e3a32663939633431383033393639653666	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a4636f6465d3df0c9d5ecf10d64ea367617000a3647565cf0000019ac0099ddea26d73ce05265c00a473697465d3d3e4ea6e267ff96e
3814068034708601	\\x63616d706169676e3a6c617374696e67	\\x11fb770b827746b8a6b44c4c63dd48e930a77203356451c967486f344dd21a88	\\xc4197700057461736b737364663462316564383531663361376238	\\xa76c617374696e67
3814068034708601	\\x63616d706169676e3a6c617374696e67	\\xb4377301466670d5f7270b5cb69eb3964c7c116d57e0d56e8eefa6d3030a2882	\\xc40149	\\xcf4feb2c5fc5987bff
3814068034708601	\\x5f7461736b2e63616d706169676e3a64663462316564383531663361376238	\\xbad19c3ed876b439cc47764e19a602718adb83a9869b47f15928174bb297fe56	\\xc4257234323561343730633263623936613735393061643839393732616434656362302d313530	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964b063616d706169676e3a6c617374696e67a3687562a66163746f7273
3814068034708601	\\x5f7461736b2e63616d706169676e3a64663462316564383531663361376238	\\x517ec91c34a66a4e28c07749719cdd17e35aa72e1333b41625eca069ded6c9d0	\\xd92b72756e2822746865207461736b206c617374696e67206f662063616d706169676e3a6c617374696e672229	\\x940000cf0000019abae3429700
3814068034708601	\\x5f7461736b2e63616d706169676e3a64663462316564383531663361376238	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d93492a574696d6572d92b72756e2822746865207461736b206c617374696e67206f662063616d706169676e3a6c617374696e672229a56e6f7465738200cf0000019abae34298a572756c65730aa3647565cf0000019abae34297a863616c6c6261636bab68616e646c655f696e666fa574696d6572d92b72756e2822746865207461736b206c617374696e67206f662063616d706169676e3a6c617374696e672229
3814068034708601	\\x5f7461736b2e63616d706169676e3a64663462316564383531663361376238	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a4636f6465d3df0c9d5ecf10d64ea367617000a3647565cf0000019ac0099e98a26d73ce05265c00a473697465d3a5f28bffe2739692
3814068034708601	\\x63616d706169676e3a7265667573696e67	\\xb8a97084a6e7a678eda9475804bacbc69c976c12896010092e2dc2ea6ec68eb3	\\xc4197700057461736b737332326233313430636338386433306164	\\xa87265667573696e67
3814068034708601	\\x63616d706169676e3a7265667573696e67	\\xb4377301466670d5f7270b5cb69eb3964c7c116d57e0d56e8eefa6d3030a2882	\\xc40149	\\xd3bb57b7e140b64aea
3814068034708601	\\x5f7461736b2e63616d706169676e3a32326233313430636338386433306164	\\xca2eeea8c71d6ac22b49b14217abfbdc1ad64822eba35083b4bdff53ff7caaf1	\\xc4257234323561343730633263623936613735393061643839393732616434656362302d313532	\\x82a76f7574636f6d6581a57265706c79a1c3a673656e64657282a26964b163616d706169676e3a7265667573696e67a3687562a66163746f7273
3814068034708601	\\x5f7461736b2e63616d706169676e3a32326233313430636338386433306164	\\x30bd1bd56e5129b981b97a9ddb87929aded80b9791ec5e82a156a3cf8f93d567	\\xd92d72756e2822746865207461736b207265667573696e67206f662063616d706169676e3a7265667573696e672229	\\x940000cf0000019abae3439900
3814068034708601	\\x5f7461736b2e63616d706169676e3a32326233313430636338386433306164	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676585a4626f6479d93692a574696d6572d92d72756e2822746865207461736b207265667573696e67206f662063616d706169676e3a7265667573696e672229a56e6f7465738200cf0000019abae3439fa572756c65730aa3647565cf0000019abae34399a863616c6c6261636bab68616e646c655f696e666fa574696d6572d92d72756e2822746865207461736b207265667573696e67206f662063616d706169676e3a7265667573696e672229
3814068034708601	\\x5f7461736b2e63616d706169676e3a32326233313430636338386433306164	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a4636f6465d3df0c9d5ecf10d64ea367617000a3647565cf0000019ac0099f9fa26d73ce05265c00a473697465cf2bfbf5f0978d8d6b
3814068034708601	\\x6a6f623a6b6579	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747304a56572726f72d969737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a3131373a207468652073657276696365206861732072656675736564203c34323561343730633263623936613735393061643839393732616434656362302d3134313ea76d65737361676584a863616c6c6261636bab68616e646c655f63616c6ca4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf000001a11714be45a56e6f7465738200cf0000019abae340aea572756c65730aa5706c616365d929737065632f6170702f73616d706c65732f73746f7265642d302e392e302f6170702e6c75613a313137a776657273696f6e04
3814068034708601	\\x63686f72653a756e6e616d6564	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x86a26964d92434323561343730633263623936613735393061643839393732616434656362302d313632a76f7574636f6d6581a57265706c79ad8201a763686172676564a16e01a26174cf0000019abae34683a46e616d65a0a46b696e64a473746570a4636f6465d3df0c9d5ecf10d64e
3814068034708601	\\x63686f72653a756e6e616d6564	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x86a26964d92434323561343730633263623936613735393061643839393732616434656362302d313633a76f7574636f6d6581a57265706c79ad8201a773686970706564a16e01a26174cf0000019abae34696a46e616d65a0a46b696e64a473746570a4636f6465d3df0c9d5ecf10d64e
3814068034708601	\\x63686f72653a756e6e616d6564	\\x9f7fb838890469fba203fac3a8374bcec2272d04b8607713e70b92100ef1a465	\\xc4026a33	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313634a26174cf0000019abae346b9a4626f6479b18301a361646402a6776f726b6564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3df0c9d5ecf10d64ea46b696e64a463616c6ca56368696c64ac6e6f7465733a63686f726573
3814068034708601	\\x63686f72653a756e6e616d6564	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747304a56572726f72d940737065632f6170702f73616d706c65732f73746f7265642d302e31302e302f6170702e6c75613a3131373a207468652063686f72652063616e6e6f7420656e64a76d65737361676584a863616c6c6261636bab68616e646c655f63616c6ca4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf000001f04927e8fba56e6f7465738200cf0000019abae3466fa572756c65730aa5706c616365d92a737065632f6170702f73616d706c65732f73746f7265642d302e31302e302f6170702e6c75613a313137a776657273696f6e04
3814068034708601	\\x746f75723a31	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x89a26964d92434323561343730633263623936613735393061643839393732616434656362302d313636a76f7574636f6d6581a56572726f72c803c2030184a6726561736f6e93a56572726f72d93b737065632f6170702f73616d706c65732f73746f7265642d302e362e302f6170702e6c75613a31333a2074686520696e626f782069732066756c6cda0323737461636b2074726163656261636b3a0a095b435d3a20696e2066756e6374696f6e2027617373657274270a09737065632f6170702f73616d706c65732f73746f7265642d302e362e302f6170702e6c75613a31333a20696e206669656c6420276d6574686f64270a096275696c642f72656c65617365642f39313835653261392f6c75612f706875622f6170702f6163746f722f7365727665722e6c75613a39393a20696e2066756e6374696f6e203c6275696c642f72656c65617365642f39313835653261392f6c75612f706875622f6170702f6163746f722f7365727665722e6c75613a39303e0a09282e2e2e7461696c2063616c6c732e2e2e290a096275696c642f72656c65617365642f39313835653261392f6c75612f706875622f6170702f6163746f722f7365727665722e6c75613a3135343a20696e206c6f63616c2027666e270a096275696c642f72656c65617365642f39313835653261392f6c75612f706875622f6170702f6f6e63652f63616c6c6261636b2e6c75613a35343a20696e20757076616c7565202763616c6c5f6d6f64756c65270a096275696c642f72656c65617365642f39313835653261392f6c75612f706875622f6170702f6f6e63652f63616c6c6261636b2e6c75613a3132353a20696e2066756e6374696f6e203c6275696c642f72656c65617365642f39313835653261392f6c75612f706875622f6170702f6f6e63652f63616c6c6261636b2e6c75613a3131383e0a095b435d3a20696e2066756e6374696f6e2027787063616c6c270a096275696c642f72656c65617365642f39313835653261392f6c75612f706875622f6170702f6f6e63652f63616c6c6261636b2e6c75613a3136373a20696e2066756e6374696f6e2027706875622e6170702e6f6e63652e63616c6c6261636b2e72756e270a09282e2e2e7461696c2063616c6c732e2e2e290a096275696c642f72656c65617365642f39313835653261392f6c75612f706875622f6170702f6f6e63652f7365727665722e6c75613a3337333a20696e2066756e6374696f6e2027706875622e6170702e6f6e63652e6469737061746368270a095b435d3a20696e203fab726f6c6c65645f6261636bc3a4636f6465a465786974a76d657373616765d92e7468652063616c6c6261636b20686173206661696c65642c20616e642068617320686164206e6f20656666656374a567726f7570d92334323561343730633263623936613735393061643839393732616434656362302d3831a56368696c64ab696e626f783a726f6f6d73a4636f6465d3c0d26262c2908a18a4626f6479ab8301a3616464020ba16e02a3687562a66163746f7273a46b696e64a463616c6ca26174cf0000019abae3472a
3814068034708601	\\x63686f72653a756e736574746c6564	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313732a26174cf0000019abae3481aa4626f6479b08301a361646402a5626567616ea16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3df0c9d5ecf10d64ea46b696e64a463616c6ca56368696c64af6e6f7465733a756e736574746c6564
3814068034708601	\\x63686f72653a756e736574746c6564	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x84a26964d92434323561343730633263623936613735393061643839393732616434656362302d313733a46e616d65a0a46b696e64a473746570a4636f6465d3df0c9d5ecf10d64e
3814068034708601	\\x74696c6c3a6d61696e	\\xe96a5969890cd5efff87c21127bdb247df91f46ca11d99e2709e02ceb790a796	\\xc40143	\\x87a46c617374ce0714be80a6706572696f64ce01b77400a36e6f7700ac616c6c5f616e737765726564c3a4656e6473ce01b77400a3657261cf22d9696983611471a6757074696d65cd2968
3814068034708601	\\x74696c6c3a6d61696e	\\x52adc5d4a04df4461f34f59b4f12b42b442354d0dd88eae04bb7a2e6c448627f	\\xc4256b34323561343730633263623936613735393061643839393732616434656362302d313733	\\x93ce06ddd000cf3ef6105add1c9d26a291c3
3814068034708601	\\x74696c6c3a6d61696e	\\xfc11e8f8f9ebf0dd81e572e25be236d89d08e3f68af0aec8873a410ed217f9c9	\\xaa00706875622e6b657973	\\x950000cf0000019abc9abc1ece01b77400a83935343538323530
3814068034708601	\\x63686f72653a756e736574746c6564	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747304a56572726f72d93e737065632f6170702f73616d706c65732f73746f7265642d302e31302e302f6170702e6c75613a38363a207468652072656365697074206973206c6f7374a76d65737361676584a863616c6c6261636bab68616e646c655f63616c6ca4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf000003e7ce40de0da56e6f7465738200cf0000019abae34812a572756c65730aa5706c616365d929737065632f6170702f73616d706c65732f73746f7265642d302e31302e302f6170702e6c75613a3836a776657273696f6e04
3814068034708601	\\x63686f72653a66696e64	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x87a26964d92434323561343730633263623936613735393061643839393732616434656362302d313830a76f7574636f6d6581a57265706c79d95282019282a66669656c647382a570726963651ea6737461747573a46f70656ea46e616d65a46c616d7082a66669656c647382a5707269636550a6737461747573a46f70656ea46e616d65a476617365a16e01a4636f6465d3df0c9d5ecf10d64ea26174cf0000019abae34955a46e616d65a866696e64206c6f74a46b696e64a473746570a869735f7175657279c3
3814068034708601	\\x63686f72653a66696e64	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747304a56572726f72d940737065632f6170702f73616d706c65732f73746f7265642d302e31302e302f6170702e6c75613a3131373a207468652063686f72652063616e6e6f7420656e64a76d65737361676584a863616c6c6261636bab68616e646c655f63616c6ca4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf0000026d7d27ef79a56e6f7465738200cf0000019abae34921a572756c65730aa5706c616365d92a737065632f6170702f73616d706c65732f73746f7265642d302e31302e302f6170702e6c75613a313137a776657273696f6e04
3814068034708601	\\x63686f72653a66696e64	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x87a26964d92434323561343730633263623936613735393061643839393732616434656362302d313831a76f7574636f6d6581a57265706c79a6820103a16e01a4636f6465d3df0c9d5ecf10d64ea26174cf0000019abae34965a46e616d65a9636f756e74206c6f74a46b696e64a473746570a869735f7175657279c3
3814068034708601	\\x63686f72653a66696e64	\\x9f7fb838890469fba203fac3a8374bcec2272d04b8607713e70b92100ef1a465	\\xc4026a33	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313832a26174cf0000019abae34972a4626f6479b18301a361646402a6776f726b6564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3df0c9d5ecf10d64ea46b696e64a463616c6ca56368696c64ac6e6f7465733a63686f726573
3814068034708601	\\x63686f72653a7363686564756c6573	\\x55bad8923bfb5c7e20f7e2120468af5139f2a266fddc5653cf5a2d3c45d2c92e	\\xc40154	\\x81a576616c7565d3cc5465ad031ad47a
3814068034708601	\\x63686f72653a7363686564756c6573	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313930a26174cf0000019abae34b0ca4626f6479b18301a361646402a6776f726b6564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3df0c9d5ecf10d64ea46b696e64a463616c6ca56368696c64ac6e6f7465733a63686f726573
3814068034708601	\\x63686f72653a6c6f6f70	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d313936a26174cf0000019abae34c37a4626f6479b18301a361646402a6776f726b6564a16e02a76f7574636f6d6581a57265706c79a291c3a3687562a66163746f7273a4636f6465d3df0c9d5ecf10d64ea46b696e64a463616c6ca56368696c64ac6e6f7465733a63686f726573
3814068034708601	\\x636172743a6c6973746564	\\xaf39bbb7c73b6c49ba0d33faafefe7cb774eb8ede96723e43079abd4888d06d7	\\xc40157	\\x82ab636f6c6c656374696f6e7381a562696c6c7383a5627974657315a46c61737401a5636f756e7401a87265766973696f6ed395ce542ff6eda792
3814068034708601	\\x636172743a6c6973746564	\\x0ad442887b134bc9ed037fe2fc69b22cf4c4a46cd2e28a3c3af008c208d774cc	\\xc410770562696c6c73690000000000000001	\\x9201ad81a6737461747573a46f70656e
3814068034708601	\\x636172743a6c6973746564	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676584a56e6f7465738200cf0000019abae34e84a572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf000003bdfc43ef57a4626f6479d9248301a9636865636b5f6f7574a16e01a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6c
3814068034708601	\\x636172743a6c6973746564	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x87a26964d92434323561343730633263623936613735393061643839393732616434656362302d323032ac69735f726561645f6f6e6c79c3a76f7574636f6d6581a57265706c79a682011ea16e01a26174cf0000019abae34ea7a46e616d65a57072696365a46b696e64a473746570a4636f6465d3df0c9d5ecf10d64e
3814068034708601	\\x636172743a6c6973746564	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a4636f6465d3df0c9d5ecf10d64ea367617001a3647565cf0000019ac009aaa7a26d73ce05265c00a473697465cf1534a2080dbe33c5
3814068034708601	\\x636172743a72656675736564	\\xaf39bbb7c73b6c49ba0d33faafefe7cb774eb8ede96723e43079abd4888d06d7	\\xc40157	\\x82ab636f6c6c656374696f6e7381a562696c6c7383a5627974657315a46c61737401a5636f756e7401a87265766973696f6ed3a3e7032a8a059378
3814068034708601	\\x636172743a72656675736564	\\x0ad442887b134bc9ed037fe2fc69b22cf4c4a46cd2e28a3c3af008c208d774cc	\\xc410770562696c6c73690000000000000001	\\x9201ad81a6737461747573a46f70656e
3814068034708601	\\x636172743a72656675736564	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676584a56e6f7465738200cf0000019abae34feea572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf00000187dae4e1e3a4626f6479d9248301a9636865636b5f6f7574a16e01a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6c
3814068034708601	\\x636172743a72656675736564	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x87a26964d92434323561343730633263623936613735393061643839393732616434656362302d323034ac69735f726561645f6f6e6c79c3a76f7574636f6d6581a57265706c79a682011ea16e01a26174cf0000019abae34ff7a46e616d65a57072696365a46b696e64a473746570a4636f6465d3df0c9d5ecf10d64e
3814068034708601	\\x636172743a72656675736564	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a4636f6465d3df0c9d5ecf10d64ea367617001a3647565cf0000019ac009abf7a26d73ce05265c00a473697465cf1534a2080dbe33c5
3814068034708601	\\x63686f72653a7363686564756c6573	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747304a56572726f72d940737065632f6170702f73616d706c65732f73746f7265642d302e31302e302f6170702e6c75613a3131373a207468652063686f72652063616e6e6f7420656e64a76d65737361676584a863616c6c6261636bab68616e646c655f63616c6ca4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf0000007402330de0a56e6f7465738200cf0000019abae34ae5a572756c65730aa5706c616365d92a737065632f6170702f73616d706c65732f73746f7265642d302e31302e302f6170702e6c75613a313137a776657273696f6e04
3814068034708601	\\x63686f72653a6c6f6f70	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x85a8617474656d70747304a56572726f72d940737065632f6170702f73616d706c65732f73746f7265642d302e31302e302f6170702e6c75613a3131373a207468652063686f72652063616e6e6f7420656e64a76d65737361676584a863616c6c6261636bab68616e646c655f63616c6ca4626f6479be8301a372756ea16e01a66f726967696e81a46b696e64a7636f6d6d616e64a466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf00000008d3a74b5aa56e6f7465738300cf0000019abae34c22a96b65795f6f72646572a66669656c6473a572756c65730aa5706c616365d92a737065632f6170702f73616d706c65732f73746f7265642d302e31302e302f6170702e6c75613a313137a776657273696f6e04
3814068034708601	\\x636172743a636c6561726564	\\xaf39bbb7c73b6c49ba0d33faafefe7cb774eb8ede96723e43079abd4888d06d7	\\xc40157	\\x82ab636f6c6c656374696f6e7381a562696c6c7383a5627974657315a46c61737401a5636f756e7401a87265766973696f6ecf1497e077df2fe862
3814068034708601	\\x636172743a636c6561726564	\\x0ad442887b134bc9ed037fe2fc69b22cf4c4a46cd2e28a3c3af008c208d774cc	\\xc410770562696c6c73690000000000000001	\\x9201ad81a6737461747573a46f70656e
3814068034708601	\\x636172743a636c6561726564	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676584a56e6f7465738200cf0000019abae35192a572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf000002de903bc5eba4626f6479d9248301a9636865636b5f6f7574a16e01a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6c
3814068034708601	\\x636172743a636c6561726564	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x87a26964d92434323561343730633263623936613735393061643839393732616434656362302d323037ac69735f726561645f6f6e6c79c3a76f7574636f6d6581a57265706c79a682011ea16e01a26174cf0000019abae35196a46e616d65a57072696365a46b696e64a473746570a4636f6465d3df0c9d5ecf10d64e
3814068034708601	\\x636172743a636c6561726564	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a4636f6465d3df0c9d5ecf10d64ea367617001a3647565cf0000019ac009ad96a26d73ce05265c00a473697465cf1534a2080dbe33c5
3814068034708601	\\x636172743a756e6e616d6564	\\xaf39bbb7c73b6c49ba0d33faafefe7cb774eb8ede96723e43079abd4888d06d7	\\xc40157	\\x82ab636f6c6c656374696f6e7381a562696c6c7383a5627974657315a46c61737401a5636f756e7401a87265766973696f6ecf4964275237a13db2
3814068034708601	\\x636172743a756e6e616d6564	\\x0ad442887b134bc9ed037fe2fc69b22cf4c4a46cd2e28a3c3af008c208d774cc	\\xc410770562696c6c73690000000000000001	\\x9201ad81a6737461747573a46f70656e
3814068034708601	\\x636172743a756e6e616d6564	\\xf8f0c5f4d2b04cb32d8f076e7e055c7918163cda52eb0f28149a599bed291b4b	\\xc4014a	\\x82a776657273696f6e04a76d65737361676584a56e6f7465738200cf0000019abae35328a572756c65730aa466726f6dc72c02b96761746577617931363133355f325f403132372e302e302e31cf0000019abae31a76cf00000094a992f1d0a4626f6479d9248301a9636865636b5f6f7574a16e01a66f726967696e81a46b696e64a7636f6d6d616e64a863616c6c6261636bab68616e646c655f63616c6c
3814068034708601	\\x636172743a756e6e616d6564	\\xc465799051273b5c8771b70d0359d0e68ccbdd6672f98c65dea9fe770ea6117c	\\xc4026a31	\\x87a26964d92434323561343730633263623936613735393061643839393732616434656362302d323131ac69735f726561645f6f6e6c79c3a76f7574636f6d6581a57265706c79a682011ea16e01a26174cf0000019abae35330a46e616d65a57072696365a46b696e64a473746570a4636f6465d3df0c9d5ecf10d64e
3814068034708601	\\x636172743a756e6e616d6564	\\x6d90749cf81b02917bb80749ff5d444ca12ea4a7cdc034284f64d2303bfd266b	\\xc4036a7331	\\x85a4636f6465d3df0c9d5ecf10d64ea367617001a3647565cf0000019ac009af30a26d73ce05265c00a473697465cf1534a2080dbe33c5
3814068034708601	\\x6f726465723a656d707479	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x88a26964d92434323561343730633263623936613735393061643839393732616434656362302d323339a76f7574636f6d6581a57265706c79a6820190a16e02a373716cb0d1f31b088209a142cda15c5ba4c8687ba4636f6465d39d21bdd792c684aea26174cf0000019abae362dea46e616d65a873716c2e72656164a46b696e64a473746570a869735f7175657279c3
3814068034708601	\\x6f726465723a616273656e74	\\x7decfc2f7dd5b99d01df70e06b38a4bd365947b0ff0b2d9f50c4fe8d8a5bffb5	\\xc4026a32	\\x86a26964d92434323561343730633263623936613735393061643839393732616434656362302d323433a373716cb0d4868461b5ea58cae9a9929b59274aa7a4636f6465d39d21bdd792c684aea46e616d65a873716c2e72656164a46b696e64a473746570a869735f7175657279c3
\.


--
-- Data for Name: session; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.session (id, hub, node, started, batch, outcome) FROM stdin;
\.


--
-- Data for Name: state_field; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.state_field (hub, line) FROM stdin;
3814068034708601	bank 1
3814068034708601	campaign 1
3814068034708601	cart 1
3814068034708601	chore 1
3814068034708601	club 1
3814068034708601	club 1 counts
3814068034708601	inbox 1
3814068034708601	inbox 1 numbers
3814068034708601	job 1
3814068034708601	job 1 log
3814068034708601	locker 1
3814068034708601	locker 1 items
3814068034708601	lot 1
3814068034708601	notes 1
3814068034708601	notes 1 texts
3814068034708601	office 1
3814068034708601	order 1
3814068034708601	request 1
3814068034708601	route 1
3814068034708601	sender 1
3814068034708601	sender 1 sent
3814068034708601	stock 1
3814068034708601	till 1
3814068034708601	till 1 keys
3814068034708601	tour 1
\.


--
-- Data for Name: static; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.static (hub, version, hash, id) FROM stdin;
\.


--
-- Data for Name: uptime; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.uptime (hub, ms, value) FROM stdin;
3814068034708601	4137	\\xcf22d9696983611471cd1029dc0051cd102a000000ce0e01bcbccf10970f134f80605d0101c3cf2a56fb6cf407376e0101c3cf2d06800538d394c20001c3cf3c27f58e177495e80101c3cf3fd512611e2ca3690101c3cf41174e34f3fd529c0101c3cf4c5261345531bc450101c3cf51d750b57b6096790101c3cf704c9df08ffe6a2d0101c3cf751cc738c51030490101c3cf788cd9b5258a26330101c3cfa1dcada0af82534c0101c3cfa8cb4167536acdd90101c3cfaeba9c997d4247c60101c3cfb3404a67ae773ffa0101c3cfb5eb0d7a405b51750101c3cfc8c51abc3da456520101c3cfe0a5aa3bac58015d0101c3cffb6eb7976fed95ee0101c3
\.


--
-- Name: loss_number_seq; Type: SEQUENCE SET; Schema: phub; Owner: -
--

SELECT pg_catalog.setval('phub.loss_number_seq', 1, false);


--
-- Name: batch batch_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.batch
    ADD CONSTRAINT batch_pkey PRIMARY KEY (session, era);


--
-- Name: child child_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.child
    ADD CONSTRAINT child_pkey PRIMARY KEY (hub, id);


--
-- Name: closed_session closed_session_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.closed_session
    ADD CONSTRAINT closed_session_pkey PRIMARY KEY (id);


--
-- Name: fields fields_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.fields
    ADD CONSTRAINT fields_pkey PRIMARY KEY (hub, id);


--
-- Name: hub hub_name_key; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.hub
    ADD CONSTRAINT hub_name_key UNIQUE (name);


--
-- Name: hub hub_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.hub
    ADD CONSTRAINT hub_pkey PRIMARY KEY (id);


--
-- Name: loss loss_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.loss
    ADD CONSTRAINT loss_pkey PRIMARY KEY (hub, number);


--
-- Name: old_batch old_batch_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.old_batch
    ADD CONSTRAINT old_batch_pkey PRIMARY KEY (session);


--
-- Name: record record_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.record
    ADD CONSTRAINT record_pkey PRIMARY KEY (hub, id, digest);


--
-- Name: session session_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.session
    ADD CONSTRAINT session_pkey PRIMARY KEY (id);


--
-- Name: state_field state_field_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.state_field
    ADD CONSTRAINT state_field_pkey PRIMARY KEY (hub, line);


--
-- Name: static static_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.static
    ADD CONSTRAINT static_pkey PRIMARY KEY (hub, id);


--
-- Name: uptime uptime_pkey; Type: CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.uptime
    ADD CONSTRAINT uptime_pkey PRIMARY KEY (hub);


--
-- Name: child_due; Type: INDEX; Schema: phub; Owner: -
--

CREATE INDEX child_due ON phub.child USING btree (hub, owner, due, id) WHERE (due IS NOT NULL);


--
-- Name: closed_session_age; Type: INDEX; Schema: phub; Owner: -
--

CREATE INDEX closed_session_age ON phub.closed_session USING btree (closed_at);


--
-- Name: fields_version; Type: INDEX; Schema: phub; Owner: -
--

CREATE INDEX fields_version ON phub.fields USING btree (hub, type, version) WHERE (type <> ''::text);


--
-- Name: record_timers; Type: INDEX; Schema: phub; Owner: -
--

CREATE INDEX record_timers ON phub.record USING btree (hub, id, sha256(key)) WHERE ((key < '\xc4'::bytea) OR (key > '\xc7'::bytea));


--
-- Name: batch note_closed; Type: TRIGGER; Schema: phub; Owner: -
--

CREATE TRIGGER note_closed AFTER DELETE ON phub.batch FOR EACH ROW EXECUTE FUNCTION phub.note_closed();


--
-- Name: record set_digest; Type: TRIGGER; Schema: phub; Owner: -
--

CREATE TRIGGER set_digest BEFORE INSERT ON phub.record FOR EACH ROW EXECUTE FUNCTION phub.set_digest();


--
-- Name: batch batch_session_fkey; Type: FK CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.batch
    ADD CONSTRAINT batch_session_fkey FOREIGN KEY (session) REFERENCES phub.session(id) ON DELETE CASCADE;


--
-- Name: fields fields_hub_id_fkey; Type: FK CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.fields
    ADD CONSTRAINT fields_hub_id_fkey FOREIGN KEY (hub, id) REFERENCES phub.child(hub, id) ON DELETE CASCADE;


--
-- Name: record record_hub_id_fkey; Type: FK CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.record
    ADD CONSTRAINT record_hub_id_fkey FOREIGN KEY (hub, id) REFERENCES phub.child(hub, id) ON DELETE CASCADE;


--
-- Name: session session_hub_fkey; Type: FK CONSTRAINT; Schema: phub; Owner: -
--

ALTER TABLE ONLY phub.session
    ADD CONSTRAINT session_hub_fkey FOREIGN KEY (hub) REFERENCES phub.hub(id);


--
-- PostgreSQL database dump complete
--


