-- A hub whose children require labels, in format 5, as pg_dump wrote it. Every later release has to open it. Do not change this file.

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
  if readable < 5 then perform pg_advisory_xact_lock_shared(1885893987); end if;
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
-- Name: convert_to(bigint, boolean); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.convert_to(wanted bigint, insists boolean) RETURNS integer
    LANGUAGE plpgsql
    AS $$
begin
  if (select version from phub.format) >= wanted then return 1; end if;
  if insists then perform pg_advisory_xact_lock(1885893987); end if;
  if not pg_try_advisory_xact_lock(1885893987) then return 2; end if;
  perform phub.close_silent_sessions();
  if exists (select from phub.old_sessions join phub.session s using (id)
      where s.outcome < substr(int8send(wanted), 8)) then
    if not insists then return 0; end if;
    raise 'nodes of phub % use this database, and cannot read %. '
      'Upgrade those in the view phub.old_sessions',
      case wanted when 4 then '0.5.0' else '0.10.0' end,
      case wanted when 4 then 'sealed idempotency keys' else 'specs with `requires`' end;
  end if;
  if exists (select from pg_publication) then perform phub.identify_format(); end if;
  update phub.format set version = wanted where version < wanted;
  return 1;
exception when lock_not_available then
  if insists then raise; end if;
  return 2;
when insufficient_privilege then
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
-- Name: list_children(bigint, bytea, bigint, bigint); Type: FUNCTION; Schema: phub; Owner: -
--

CREATE FUNCTION phub.list_children(h bigint, after_id bytea, most bigint, most_bytes bigint) RETURNS TABLE(kind bigint, x bigint, y bigint, z bigint, a bytea, b bytea)
    LANGUAGE plpgsql STABLE
    AS $$
declare
  c record;
  listed bigint := 0;
  bytes bigint := 0;
begin
  for c in select id, coalesce(due, 9223372036854775807) as due, coalesce(static, -1) as static, owner, spec, meta
      from phub.child where hub = h and id > after_id and owner <> -1
        and (due is not null or static is distinct from 0) order by id loop
    kind := 5; x := c.due; y := null; z := null; a := c.id; b := null;
    return next;
    kind := 1; y := c.static; z := c.owner; a := c.spec; b := c.meta;
    return next;
    listed := listed + 1;
    bytes := bytes + length(a) + coalesce(length(b), 0);
    exit when listed >= most or bytes >= most_bytes;
  end loop;
end $$;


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
    elsif kinds[i] = 25 and ns[i] > 0 then
      return query select op, l.* from phub.list_children(h, ids[i], ns[i], page) l;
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
                    ELSE '\x05'::bytea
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
3027913553206835	1560435015588300313	0	\N	\N	f	\\x61736c656570	\\x84a5737461727492b4737065632e737570706f72742e636f756e746572a57374617274ab736c6565705f6166746572cd03e8a8726571756972657382a3677075a3796573a567726f7570a26575a764757261626c65c3	\N	\\x82a16e01a5626567756eb073616d706c65403132372e302e302e31
3027913553206835	3853281378997670983	0	0	\N	f	\\x6177616b65	\\x83a5737461727492b4737065632e737570706f72742e636f756e746572a57374617274a8726571756972657382a3677075a3796573a567726f7570a26575a764757261626c65c3	\N	\\x82a16e01a5626567756eb073616d706c65403132372e302e302e31
3027913553206835	6775173291692348685	0	0	\N	f	\\x706c61696e	\\x82a5737461727492b4737065632e737570706f72742e636f756e746572a57374617274a8726571756972657382a3677075a3796573a567726f7570a26575	\N	\N
3027913553206835	0	0	0	0	f	\\x737461746963	\\x83a5737461727492b4737065632e737570706f72742e636f756e746572a57374617274a8726571756972657382a3677075a3796573a567726f7570a26575a764757261626c65c3	\N	\\x82a16e01a5626567756eb073616d706c65403132372e302e302e31
\.


--
-- Data for Name: closed_session; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.closed_session (id, batch, closed_at) FROM stdin;
1083440801035972233	15	2027-01-09 02:05:45.91677+00
\.


--
-- Data for Name: fields; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.fields (hub, version, type, id, fields) FROM stdin;
\.


--
-- Data for Name: format; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.format (version) FROM stdin;
5
\.


--
-- Data for Name: hub; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.hub (id, name) FROM stdin;
3027913553206835	\\x68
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
\.


--
-- Data for Name: session; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.session (id, hub, node, started, batch, outcome) FROM stdin;
\.


--
-- Data for Name: static; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.static (hub, version, hash, id) FROM stdin;
3027913553206835	0	3113448735641965289	\\x737461746963
\.


--
-- Data for Name: uptime; Type: TABLE DATA; Schema: phub; Owner: -
--

COPY phub.uptime (hub, ms, value) FROM stdin;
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


