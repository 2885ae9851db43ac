-- A hub with sealed keys in format 4, as pg_dump wrote it. Every later release has to open it. Do not change this file.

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

CREATE SCHEMA phub;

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

CREATE FUNCTION phub.apply(h bigint, me bigint, kinds bigint[], ids bytea[], ns bigint[], ms bigint[], a_bytes bytea[], b_bytes bytea[]) RETURNS bytea
    LANGUAGE plpgsql
    AS $$
declare
  outcomes bytea := decode(repeat('00', cardinality(kinds)), 'hex');
  ordered int[] := '{1}';
  -- Sets copy their values several times, and beyond work_mem to temporary files.
  suits_sets constant boolean := cardinality(kinds) >= 16
    and pg_column_size(a_bytes) < 1000000 - pg_column_size(b_bytes);
  saves record;
  i int;
begin
  if not suits_sets or 14 = any (kinds) or not kinds && '{6, 17}' then
    if cardinality(ids) <> 1 then
      ordered := array(select n from unnest(ids) with ordinality u(id, n) order by id, n);
    end if;
    return phub.apply_each(h, me, kinds, ids, ns, ms, a_bytes, b_bytes, ordered, outcomes);
  end if;

  if not kinds <@ '{6, 7, 15, 17}' then
    ordered := array(select n from unnest(kinds, ids) with ordinality u(kind, id, n)
      where kind not in (6, 7, 15, 17) order by id, n);
    outcomes := phub.apply_each(h, me, kinds, ids, ns, ms, a_bytes, b_bytes, ordered, outcomes);
  end if;
  saves := phub.apply_saves(h, me, kinds, ids, ns, ms, a_bytes, b_bytes);
  foreach i in array saves.done loop
    outcomes := set_byte(outcomes, i - 1, 1);
  end loop;
  if cardinality(saves.done) = cardinality(array_positions(kinds, 6) || array_positions(kinds, 17)) then
    return outcomes;
  end if;
  ordered := array(select n from unnest(kinds, ids) with ordinality u(kind, id, n)
    where kind in (6, 7, 15, 17) and id not in (select unnest(saves.saved)) order by id, n);
  return phub.apply_each(h, me, kinds, ids, ns, ms, a_bytes, b_bytes, ordered, outcomes);
end $$;

CREATE FUNCTION phub.apply_each(h bigint, me bigint, kinds bigint[], ids bytea[], ns bigint[], ms bigint[], a_bytes bytea[], b_bytes bytea[], ordered integer[], outcomes bytea) RETURNS bytea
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

CREATE FUNCTION phub.apply_parts(h bigint, saved bytea[], kinds bigint[], ids bytea[], ns bigint[], a_bytes bytea[], b_bytes bytea[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
begin
  if 7 = any (kinds) then
    with latest as (
      select distinct on (id, a) id, a, b
      from unnest(kinds, ids, a_bytes, b_bytes) with ordinality u(kind, id, a, b, n)
      where kind = 7 and (id in (select unnest(saved))) is true order by id, a, n desc
    ), removed as (
      delete from phub.record where ctid = any (array(
        select (select ctid from phub.record r
          where r.hub = h and r.id = l.id and r.digest = sha256(l.a))
        from latest l where b = ''))
    )
    insert into phub.record (hub, id, key, value) select h, id, a, b from latest where b <> ''
      on conflict (hub, id, digest) do update set value = excluded.value;
  end if;
  if 15 = any (kinds) then
    with latest as (
      select distinct on (id) id, version, a, b
      from unnest(kinds, ids, ns, a_bytes, b_bytes) with ordinality u(kind, id, version, a, b, n)
      where kind = 15 and (id in (select unnest(saved))) is true order by id, n desc
    ), removed as (
      delete from phub.fields where ctid = any (array(
        select (select ctid from phub.fields f where f.hub = h and f.id = l.id)
        from latest l where b = ''))
    )
    insert into phub.fields (hub, id, version, type, fields)
      select h, id, version, convert_from(a, 'UTF8'), convert_from(b, 'UTF8')::jsonb
      from latest where b <> ''
      on conflict (hub, id) do update
        set version = excluded.version, type = excluded.type, fields = excluded.fields;
  end if;
end $$;

CREATE FUNCTION phub.apply_saves(h bigint, me bigint, kinds bigint[], ids bytea[], ns bigint[], ms bigint[], a_bytes bytea[], b_bytes bytea[], OUT done integer[], OUT saved bytea[]) RETURNS record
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
  perform phub.apply_parts(h, saved, kinds, ids, ns, a_bytes, b_bytes);
end $$;

CREATE FUNCTION phub.attach(hub_name bytea, OUT hub_id bigint, OUT is_new boolean, OUT place bigint) RETURNS record
    LANGUAGE plpgsql
    AS $$
begin
  insert into phub.hub values (1 + floor(random() * 2 ^ 52), hub_name) on conflict (name) do nothing;
  is_new := found;
  select id into strict hub_id from phub.hub where name = hub_name;
  place := phub.place();
end $$;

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
    select start, owner, due, lingers, state is not null as has_state into c
      from phub.child where hub = h and id = child_id;
    if c.owner is distinct from -1 then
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
    if c.owner = -1 then perform phub.purge(h, child_id); end if;
    return 6;
  end if;

  if kind in (10, 11) and n > 0 then -- UNLIST
    update phub.static set version = n, hash = 0 where hub = h and id = child_id and version < n;
  elsif kind in (5, 13) then -- PROPOSE and DECLARE
    perform phub.declare(h, me, child_id, n, m, a, b);
    if kind = 13 then return 0; end if;
    select start, owner, due, lingers, state is not null as has_state into c
      from phub.child where hub = h and id = child_id for update;
  end if;
  if c.owner is null or c.owner = -1 then return 0; end if;
  is_held := c.owner = me and c.due <> -3;

  if kind in (4, 5) then -- CLAIM
    if c.owner not in (0, me) and c.due is distinct from -3 then return 2; end if;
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
      perform phub.erase(h, child_id);
      if kind = 10 and c.due = -1 then return 3; end if;
    else
      update phub.child
        set owner = 0, due = case when due = -1 then -1 else nullif(n, 9223372036854775807) end
        where hub = h and id = child_id;
    end if;
  elsif kind = 3 and n in (0, coalesce(nullif(c.start, 0), -1)) then -- STOP
    if c.due = -3 or (c.owner = 0 and not c.lingers) then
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
  if exists (select from pg_publication) -- which refuses the update otherwise
    and (select relreplident from pg_class where oid = 'phub.format'::regclass) <> 'f' then
    lock table phub.format nowait;
    alter table phub.format replica identity full;
  end if;
  update phub.format set version = 4;
  return 1;
exception when lock_not_available or insufficient_privilege then
  if insists then raise; end if;
  return 0;
end $$;

CREATE FUNCTION phub.declare(h bigint, me bigint, child_id bytea, n bigint, m bigint, a bytea, b bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
begin
  insert into phub.static as s (hub, id, version, hash) values (h, child_id, n, m)
    on conflict (hub, id) do update set version = n, hash = m where s.version < n and s.hash <> m;
  if found then
    insert into phub.child (hub, id, due, static, spec, meta)
      values (h, child_id, 0, n, a, nullif(b, '')) on conflict do nothing;
  else
    update phub.static set version = n where hub = h and id = child_id and version < n;
  end if;
  update phub.child set static = n, spec = a, meta = nullif(b, '')
    where hub = h and id = child_id and static < n and owner in (0, me);
end $$;

CREATE FUNCTION phub.ends_with_release(due bigint, lingers boolean, has_state boolean) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $$select (due = -1 and not lingers) or (due = -2 and not has_state)$$;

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

CREATE FUNCTION phub.free(tids tid[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
begin
  perform phub.erase(hub, id) from phub.child where ctid = any (tids)
    and phub.ends_with_release(coalesce(due, 0), lingers, state is not null);
  update phub.child set owner = 0, due = case when due = -1 then -1 else 0 end
    where ctid = any (tids);
exception when others then
  if cardinality(tids) > 1 then
    perform phub.free(tids[:cardinality(tids) / 2]), phub.free(tids[cardinality(tids) / 2 + 1:]);
  end if;
end $$;

SET default_tablespace = '';

SET default_table_access_method = heap;

CREATE TABLE phub.session (
    id bigint NOT NULL,
    hub bigint NOT NULL,
    node bytea NOT NULL,
    started bigint NOT NULL,
    batch bigint DEFAULT 0 NOT NULL,
    outcome bytea DEFAULT '\x'::bytea NOT NULL
)
WITH (fillfactor='20');

CREATE FUNCTION phub.last_batch(s phub.session) RETURNS bigint
    LANGUAGE sql STABLE
    AS $$
  select coalesce((select number from phub.batch where session = s.id order by era desc limit 1),
    s.batch)
$$;

CREATE FUNCTION phub.place(OUT place bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
begin
  select oid::bigint into strict place from pg_database where datname = current_database();
  if has_function_privilege('pg_control_system()', 'execute') then
    place := hashint8extended(place, (select system_identifier from pg_control_system()));
  end if;
end $$;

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

CREATE FUNCTION phub.rank(v jsonb) RETURNS jsonb
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$ select case when v is null then 'null' when jsonb_typeof(v) = 'string' then '""' else v end $$;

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
        where hub = h and id > ids[i] and owner <> -1 order by id limit 1000;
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
    end if;
  end loop;
end $$;

CREATE FUNCTION phub.set_digest() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
  new.digest := sha256(new.key);
  return new;
end $$;

CREATE FUNCTION phub.set_uptime(h bigint, n bigint, a bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
begin
  update phub.child set due = due where false; -- fails if no child can be written
  if has_table_privilege('phub.uptime', 'update') and pg_try_advisory_xact_lock(h) then
    insert into phub.uptime as u values (h, n, a)
      on conflict (hub) do update set ms = n, value = a where u.ms <= n;
  end if;
end $$;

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

CREATE FUNCTION phub.text(v jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$ select case when jsonb_typeof(v) = 'string' then v #>> '{}' else '' end $$;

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

CREATE FUNCTION phub.unpack_int(bytes bytea, pos integer, width integer) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$ select ('x' || lpad(encode(substr(bytes, pos + 1, width), 'hex'), 16, '0'))::bit(64)::bigint $$;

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

CREATE FUNCTION phub.utf8(bytes bytea) RETURNS text
    LANGUAGE plpgsql STABLE STRICT
    AS $$
begin
  return convert_from(bytes, 'UTF8');
exception when character_not_in_repertoire or untranslatable_character then
  return null;
end $$;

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
        order by due, id limit 1 for update skip locked) tombstone;
    exception when others or query_canceled then -- A later batch tries again.
    end;
  end if;
  return outcomes;
end $$;

CREATE TABLE phub.batch (
    session bigint NOT NULL,
    era bigint DEFAULT 0 NOT NULL,
    number bigint DEFAULT 0 NOT NULL,
    outcome bytea DEFAULT '\x'::bytea NOT NULL
)
WITH (fillfactor='20');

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

CREATE TABLE phub.fields (
    hub bigint NOT NULL,
    version bigint NOT NULL,
    type text NOT NULL COLLATE pg_catalog."C",
    id bytea NOT NULL,
    fields jsonb NOT NULL
)
WITH (fillfactor='80');

CREATE TABLE phub.format (
    version integer NOT NULL
);

CREATE TABLE phub.hub (
    id bigint NOT NULL,
    name bytea NOT NULL
);

CREATE TABLE phub.old_batch (
    session bigint NOT NULL,
    number bigint NOT NULL,
    seen timestamp with time zone DEFAULT now() NOT NULL,
    silence interval DEFAULT '00:00:00'::interval NOT NULL
);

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

CREATE TABLE phub.record (
    hub bigint NOT NULL,
    id bytea NOT NULL,
    digest bytea NOT NULL,
    key bytea NOT NULL,
    value bytea NOT NULL
)
WITH (fillfactor='80');

CREATE VIEW phub.states AS
 SELECT COALESCE(phub.utf8(h.name), encode(h.name, 'escape'::text)) AS hub,
    COALESCE(phub.utf8(c.id), encode(c.id, 'escape'::text)) AS id,
    phub.state_version(c.state) AS version,
    phub.unpack(c.state) AS state,
    c.id AS id_bytes
   FROM (phub.child c
     JOIN phub.hub h ON ((h.id = c.hub)))
  WHERE (c.state IS NOT NULL);

CREATE TABLE phub.static (
    hub bigint NOT NULL,
    version bigint NOT NULL,
    hash bigint NOT NULL,
    id bytea NOT NULL
);

CREATE TABLE phub.uptime (
    hub bigint NOT NULL,
    ms bigint NOT NULL,
    value bytea NOT NULL
)
WITH (fillfactor='20');

INSERT INTO phub.child VALUES (3603651810175093, 7934961193443637815, 0, 0, NULL, true, '\x626f6f74683a657261736564', '\x85a5737461727492b0706875622e6163746f722e7479706573a5626f6f7468a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3', NULL, '\xc0');
INSERT INTO phub.child VALUES (3603651810175093, 5857769210679824703, 0, 0, NULL, true, '\x626f6f74683a6b657074', '\x85a5737461727492b0706875622e6163746f722e7479706573a5626f6f7468a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3', NULL, '\x81a4736f6c64ccc8');

INSERT INTO phub.fields VALUES (3603651810175093, 1, 'booth', '\x626f6f74683a6b657074', '{"sold": 200}');

INSERT INTO phub.format VALUES (4);

INSERT INTO phub.hub VALUES (3603651810175093, '\x6163746f7273');

INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\xfc11e8f8f9ebf0dd81e572e25be236d89d08e3f68af0aec8873a410ed217f9c9', '\xaa00706875622e6b657973', '\x950000cf000001a2cb4f2da8ce0036ee80ab3332303538353038303832');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\xe96a5969890cd5efff87c21127bdb247df91f46ca11d99e2709e02ceb790a796', '\xc40143', '\x89a477616c6cba7468657365206b657973206e656564207068756220302e362e30a46c617374cf00000007599f8e80a3657261cf3e96a2d86ea9f798a36e6f7701ac6861735f7365676d656e7473c3a6706572696f64ce0036ee80a4656e6473ce0036ef27a6757074696d6501ac616c6c5f616e737765726564c3');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\x67938948b8fc6a9e0025e4df3f5fe6b10c22e73152212de269253ac877d246b5', '\xc41173000001a2cb183f29d2d9c0a5d1f4b7d0', '\xc50e266ab9f1eb8f7d3388f4f9d586f66e99fd93cf000000075968a001d3c7434627e0c8c856b291b03c6b31206973207469636b657420313e015f7e6bc5aeaf483724089e9252cc1393cf000000075968a00bd3cd613c10739f0c8bb291b03c6b32206973207469636b657420323e2f5052c9fd15b19a18c584d01363568193cf000000075968a010cf424744700c14264cb291b03c6b33206973207469636b657420333e94091dd64a21ffe94214bc6d17deeb4393cf000000075968a013cf457305c065b455c8b291b03c6b34206973207469636b657420343e88dbf612972c594a2c2f6dde493ef1c493cf000000075968a014cf42338cceb8cb5a64b291b03c6b35206973207469636b657420353e1d92ad4b6987fa0347cc5d2fb6cf9e4793cf000000075968a018d3a78305a819e88de6b291b03c6b36206973207469636b657420363efb848c99b9a43ec7866a23ea000c193993cf000000075968a019cf452834fddbaedce4b291b03c6b37206973207469636b657420373e5a3df89da7bf23d71ec63f111d9171c393cf000000075968a01ccf5e8ce56b174fb6beb291b03c6b38206973207469636b657420383ec3c81c2b9a9ae9e358d68fc47dbc859693cf000000075968a020cf763eca30fdd616cdb291b03c6b39206973207469636b657420393e4ae43fd8358484a65b03cff3b3f0ebe593cf000000075968a024cf1d0dbd29a338e7fbb491b23c6b3130206973207469636b65742031303e13876d0627a48f198e5d5eeba044eaae93cf000000075968a026cf18acf7742292cfacb491b23c6b3131206973207469636b65742031313e58e08f69ba8386e2db875b1a2d92734a93cf000000075968a02bd3b96c6ad6526d2fe3b491b23c6b3132206973207469636b65742031323e6774e97b32d47e4e848019c7333d0aec93cf000000075968a02bcf1fdc4629215887d2b491b23c6b3133206973207469636b65742031333e3a8cfe81d50302b031cde30603c4bbfb93cf000000075968a030d3cbe3b3a1d51b43a3b491b23c6b3134206973207469636b65742031343e5bd4ca497530b4b3490e350f3590bba993cf000000075968a031cf216cff790c87b859b491b23c6b3135206973207469636b65742031353e8d68c655677c5c72d8118949e899757193cf000000075968a035cf61305ffa6ece1bf5b491b23c6b3136206973207469636b65742031363e6c47c1de66e7e5ebd7b1fe0746ea1a3693cf000000075968a036d3e8dccfbef1996f77b491b23c6b3137206973207469636b65742031373e362eb7f8954e74e3a7b823b3735979bd93cf000000075968a039cf32d0d3d92ca3968ab491b23c6b3138206973207469636b65742031383e1ff17650532c3034ff639402627cde9493cf000000075968a03ad3f1a82e7f4651ba11b491b23c6b3139206973207469636b65742031393ecb67903a62d3d4d64e5c0a3b477e522393cf000000075968a03acf4772b5c755540d28b491b23c6b3230206973207469636b65742032303ed71f238a6b74e3b17302f571e828557a93cf000000075968a03bcf5a3c0340fbc7d292b491b23c6b3231206973207469636b65742032313e432b2e7bf4583e776c3af83e1952aba793cf000000075968a03ccf1b10ef70f0d5f646b491b23c6b3232206973207469636b65742032323ef68f3189e7394d8b39d1b8bdb035229c93cf000000075968a040cf675c788842c5200ab491b23c6b3233206973207469636b65742032333e520b32abc72df9fb1de4f7b688f678c293cf000000075968a041d3efe8a722b8146fb3b491b23c6b3234206973207469636b65742032343e640da309a8363a02e5db1fbd3a6067f093cf000000075968a043d3f8f3d69218488b79b491b23c6b3235206973207469636b65742032353eacf6bb284c6a9b3d06406f998c53dd0893cf000000075968a045d3a93f53ad93612f41b491b23c6b3236206973207469636b65742032363ec30630c8f93e7a5765f8412b2838f0cb93cf000000075968a047cf41908e507b3ec0d3b491b23c6b3237206973207469636b65742032373e9c1a11efe10480a20f061a3e4139f04a93cf000000075968a048d3b8100c4301861630b491b23c6b3238206973207469636b65742032383e970222466d7ec386fe8fcf808c6e2c5893cf000000075968a049d389f2b6fd85def4bcb491b23c6b3239206973207469636b65742032393e04d4f434855c0fa0b549d59242d03c9593cf000000075968a04ccf2137eec05aee3158b491b23c6b3330206973207469636b65742033303e2bdaa8a1972c0c431d0dc687adf1662493cf000000075968a04ed3ede9b1d2cebd6b1db491b23c6b3331206973207469636b65742033313e4d4de0a5c72713ef5fa0a488ce3d3f4993cf000000075968a04fd39a80f8faac2d5edbb491b23c6b3332206973207469636b65742033323efca838cfe1738e488ca6325782644e4f93cf000000075968a054d393d7ce6ae9ad0261b491b23c6b3333206973207469636b65742033333e207db44581a75dd679e1b01d7637381293cf000000075968a05bcf11002b1114eabf4cb491b23c6b3334206973207469636b65742033343edd5009cd2e717900c074309cd560d70993cf000000075968a05dd3faacdbb970486834b491b23c6b3335206973207469636b65742033353eb8a17c4969139e9713ab96f34b975d1b93cf000000075968a064d3db2b29c90282a306b491b23c6b3336206973207469636b65742033363eed1ed32b72367d6bd99e99e78701e06c93cf000000075968a06dd3eb2afeaa9f6417a1b491b23c6b3337206973207469636b65742033373ebcec9f3b2dbbd5e61d9607593a990c8893cf000000075968a072d3eae6fd330a6157bab491b23c6b3338206973207469636b65742033383ef19e22549b82a597fc01ee419c8a6b2c93cf000000075968a076d3d56db24d74fb08efb491b23c6b3339206973207469636b65742033393ef78759e918ed00c0ceb21653a579066493cf000000075968a07bcf2e9ab46aff666193b491b23c6b3430206973207469636b65742034303eea3ee8941e71e34ef51498e855fd1b8293cf000000075968a07fcf252d828e0477f64cb491b23c6b3431206973207469636b65742034313eeee87b5936aea14a089e4db87e29c34f93cf000000075968a083cf6f7aec5994aefc00b491b23c6b3432206973207469636b65742034323e57a7224e7a3cd6031b826a32e6b43e6593cf000000075968a087d3bf97c2ef41be158cb491b23c6b3433206973207469636b65742034333e8c9566c4c2ea7c4b2bef229acd0411c393cf000000075968a08bd38110a2570074a29cb491b23c6b3434206973207469636b65742034343eceaa3a780da265c9ee95fc9d532f92ad93cf000000075968a08dcf2b51ee5f2a0cf6cab491b23c6b3435206973207469636b65742034353edb0662bc80b5355d973cf508147deb1693cf000000075968a08ecf2be1794d69d32747b491b23c6b3436206973207469636b65742034363eb2ca79faf9e112ecc5e9edcb7c91f19193cf000000075968a08ed3e763dec66bee4776b491b23c6b3437206973207469636b65742034373e6121ea28367c40139ce77719c27c36ba93cf000000075968a090cf1a9a3c2635cb66bdb491b23c6b3438206973207469636b65742034383e16958d474f16546d9e5ee9c022c3801293cf000000075968a091cf5564690034c4a1e6b491b23c6b3439206973207469636b65742034393eb178d7e900ca3c6e8cac2e4c5a8d768e93cf000000075968a094cf48de96f594a9738cb491b23c6b3530206973207469636b65742035303e624a9308c7ba00bc751a4b844422a08893cf000000075968a094d3cd9b475c900c933db491b23c6b3531206973207469636b65742035313ea143beed5371b3d060501fe0a58d555d93cf000000075968a095cf7a6e43a37952ce90b491b23c6b3532206973207469636b65742035323e029c0772bac3d6d021f5a73b31be52de93cf000000075968a095cf614e2d34a87c8899b491b23c6b3533206973207469636b65742035333e8b6fbf9442f6695af3115ddc33e56fd793cf000000075968a096cf1ecbca87516a1fb6b491b23c6b3534206973207469636b65742035343e123d11cf86b5ee44c916c576f39f310a93cf000000075968a097d3835161de81b31c3ab491b23c6b3535206973207469636b65742035353e8b1d04dd138905344fead427a09e256593cf000000075968a099d3e16e689914ba73b2b491b23c6b3537206973207469636b65742035373e4eecb0a05ea4f8711638e7ca15c99fa393cf000000075968a099d3fa8071c21dbaa5c6b491b23c6b3536206973207469636b65742035363e190e05234f23b28d6aed3f66043a427c93cf000000075968a09bd3c51585d02a2cc2e2b491b23c6b3539206973207469636b65742035393ecb779a0ac1d43ac0e2aec946dc80ca5993cf000000075968a09bd3da5c65614bb01c56b491b23c6b3538206973207469636b65742035383eb380bbedee2b1fa8726cdb8a11637da293cf000000075968a09ccf6b4eb57764ec187eb491b23c6b3630206973207469636b65742036303e570ae5921b44e8fc6ff50b765a85442a93cf000000075968a09dd3af9e723066eb661cb491b23c6b3631206973207469636b65742036313ed3ac7bd1b1c6809302bfa9f4bc662b3d93cf000000075968a09ed389f72b5c0e4447ecb491b23c6b3632206973207469636b65742036323e32fdefc7a4275265dc4f0115eb325f7a93cf000000075968a09fcf0b1cdc8c7d095131b491b23c6b3633206973207469636b65742036333e6fc10b7e5ca73348f06f158655109b5593cf000000075968a0a0d387e88abe4f22a1fcb491b23c6b3634206973207469636b65742036343eb66f6e5a0c22cea447ead7edf7c46e1293cf000000075968a0a1d38204fe6262bb73d1b491b23c6b3635206973207469636b65742036353e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\x6fd0e4ccd952d962ae2f9bc11636ec3f01e3f97691f9607ec2d3c26fee663dab', '\xc40978000001a2cb183f29', '\x95cc81cf27ae5a2bbf41e33cc442000001a2cb183f8f8ae657699d7150a20000000757e81b270000000757e81b8d00000001a2cb183f29d2d9c0a5d1f4b7d0000000075968a001000000075968a0a100c5030602d1a8030000068d3a4b00000770f798000007cd15d6000107ea3248000108aacb8b00010d006a7d00000e418e1700000f65017a00010f6566560000117749e40000178e0e0300011d4546a700001ea3d99d00011ebc9f73000021b97dce000121ba70db000025295543000125490188000128a1b1b800002b32dcd100012b80221a00002b89818300012c645e7400002d3900f3000032d3d7a8000134a8a41e0001369c9d640001373308a6000037a00cec00003924a38100003a8978010001418cf3e9000141b3ccd5000042773bf4000048381ee600004bee1c1700004d12f82300004ef9c0580001519e1570000052ffa074000053d45ff000015480606300015569301b00015574707100005828a73100015a0f2dc300016197f6a60001638d5324000067e8471d000168530693000168c9073b000072b37823000074adf64e000174f69fa000017607ba0b00007816ac1e000079a788bf000179deaf7b00017d89f9d00000805e250d0000825419cf000183149fbb00018319125f0000851899e2000188369adb00018929aeea00018a54626500018a76865300018d3d3e6d00018e9221f7000190f71f7e000091341bed000197695f4e00019a4c26e600019ad45cd800019b2ff1e300019d185f5500009decc3360001a0aae3ba0001a1c0acd90001a6cdf81c0000a82fbbe00001ab1ee5480000ab917a6d0001aea5270a0000af1edfeb0000b01507f80000b071cc9b0000b12b77e20000b4635fde0000b46dc6530000b929d8fd0001b9d45c810000be5ad3010000bf0e4e8f0000c4a466660001c5f392b40001c7a8b9c90000c951cadc0000caa39d5b0001cc6709ba0001ce975b8c0000d08ce86f0000d3a957460000d9466d180000ddf153610000dff03b000000e019cc0d0001e03e33620000e2b6f9d90001ea6bb49b0000eaf94dd80000eafe3b830001ec1cad110000ee186c7b0001ee6bc9910000f10b68fb0000f11920f10001f17dc4d20001f3be0cc00001f400901a0001f415c5a90000f74273350001f82cd9aa0000f90917a10001f93838b40001fa63f4990000fb41e5320001cf5b848e5d1641f0e9');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\xa267ced44ba1a3073d9cd486a8e930e01117624c321d06d00a38e7bf60c02cb6', '\xc41173000001a2cb183f8f8ae657699d7150a2', '\xc50e3c7f96b2d9da2c6739086d04b08a7116e693cf0000000757e81b27cf4aa3630518338efdb491b23c6b3636206973207469636b65742036363eee4a301216859f6235f90484366ddb2d93cf0000000757e81b31cf6448381160e488f7b491b23c6b3637206973207469636b65742036373e6ba00ce33a408efbbfca882f6fb5539493cf0000000757e81b33d3915ebc0beb0649e9b491b23c6b3638206973207469636b65742036383eccf3f51771e133967b735d6352f6849e93cf0000000757e81b37cf62f57572cc57bb6fb491b23c6b3730206973207469636b65742037303e5967e2468ae425d1555c587fee834c2393cf0000000757e81b37cf7a7e19b2531f45b4b491b23c6b3639206973207469636b65742036393ecb66f41f282211857c41106d78701f9993cf0000000757e81b3ad3c528c0c547a6dff8b491b23c6b3731206973207469636b65742037313e723dd3e280961b2de6937c2999dfdc0393cf0000000757e81b3bcf0cd4fad7e9926379b491b23c6b3732206973207469636b65742037323e52c2c3760f5413a11d8a973318f794df93cf0000000757e81b3cd3e952e38267dc405cb491b23c6b3733206973207469636b65742037333e7c5c9c0f88dc79c09d02f60d12b5b92493cf0000000757e81b3dcf7d8750ed0f705fb3b491b23c6b3734206973207469636b65742037343ea4d0eb781d042500e27675a7569b631a93cf0000000757e81b3ecf35ea35a3a5df71e6b491b23c6b3735206973207469636b65742037353e6cda5ce45ef33ad35377a1c36841d89c93cf0000000757e81b3fcf5d5e238263349718b491b23c6b3736206973207469636b65742037363ec9247ec452aee3f7e91b6977283ab72b93cf0000000757e81b40cf4a5c153567078aa2b491b23c6b3737206973207469636b65742037373ed5996b908520e36bf42b20227a334e4e93cf0000000757e81b41d3c78cdcc7c3f84f42b491b23c6b3738206973207469636b65742037383e01cdc1c57da6d9b41f6e8f3cb2a7631c93cf0000000757e81b42d3967c37f2527d3b22b491b23c6b3739206973207469636b65742037393e8193ed3203b65ed7bbc2d6e3fbcf8b6793cf0000000757e81b43cf60b79f6afdce2c88b491b23c6b3830206973207469636b65742038303eef24d5e64656cc41052c333013cbb26293cf0000000757e81b49cf05c1d1feabbfe6a3b491b23c6b3831206973207469636b65742038313e52d8427b99f4733700c782ccc00ff52893cf0000000757e81b4ccf5c6455958bfbe054b491b23c6b3832206973207469636b65742038323e7552b6cc357d0a3ee12cf25942ebd53b93cf0000000757e81b4ecf0a044b59eed00f4fb491b23c6b3833206973207469636b65742038333e017149178f70231446de2bc3fa20d50d93cf0000000757e81b56d3b81e8722552bc950b491b23c6b3834206973207469636b65742038343ef3048a5552ae36ee47c71725b035578293cf0000000757e81b57d3ec08211583f0f654b491b23c6b3835206973207469636b65742038353e9697e800bac22326075a73de996c61b893cf0000000757e81b5fd38be6d31fbdf3a19fb491b23c6b3836206973207469636b65742038363e894bb4d34ebbc1e0255d374613687f4893cf0000000757e81b61d3b034bfcf2bb46cc6b491b23c6b3837206973207469636b65742038373eeeafc4512f263f4237ed0def5c2c710193cf0000000757e81b62d3d635b0db54e48fbab491b23c6b3838206973207469636b65742038383ed8a54f2a03090f8594e02ae7d34331a893cf0000000757e81b63cf6bd11bd3271a8e5fb491b23c6b3839206973207469636b65742038393e49fa5802318c0e3ca6cca2f6e4057b8793cf0000000757e81b64cf32b25f18f8a61250b491b23c6b3930206973207469636b65742039303e8593a6ac3c134f6f7c9f7ee70e2830d093cf0000000757e81b65cf7589cd73924a16bcb491b23c6b3931206973207469636b65742039313e3421cd3aad7367c866e3f1a611b1eea993cf0000000757e81b68cf0c873060a117ab49b491b23c6b3932206973207469636b65742039323e48bebc647bc4fa77df1ff33a9738216593cf0000000757e81b69d3d81e30ecc7d41061b491b23c6b3934206973207469636b65742039343e3924195c29aff5f102371389950c914f93cf0000000757e81b69d3ae586b414c72c626b491b23c6b3933206973207469636b65742039333e9c7c987713ed144c918ab66c5adf64a893cf0000000757e81b6ad3f1779c37a964752db491b23c6b3936206973207469636b65742039363ec200af6f2695958aa9b7a672dc6f664a93cf0000000757e81b6ad3fb682b43c2035e58b491b23c6b3935206973207469636b65742039353ed22fb3725b75e0f973516f8ed41f084093cf0000000757e81b6bd396488e72418094f3b491b23c6b3938206973207469636b65742039383ef3819be3e6681a7e972a96ae0098493993cf0000000757e81b6bcf605d96a335c4e6e8b491b23c6b3937206973207469636b65742039373e3e0f31e9a388216522cc5b5ab544bbea93cf0000000757e81b6dcf733c8c3a3ac65960b691b43c6b313030206973207469636b6574203130303e882fb5c7b8b1ffacfa5f4d4daaca78d293cf0000000757e81b6dcf54b37d28c272f902b491b23c6b3939206973207469636b65742039393e23daf440c1e7d18fc35dab883659dc5b93cf0000000757e81b6ed38ed96eaf4ac13239b691b43c6b313031206973207469636b6574203130313ea534afa469b8e1244008423cb4e24b6d93cf0000000757e81b6fcf47993d8ef1aa4fc1b691b43c6b313032206973207469636b6574203130323eca27d62c93a6c4be0bfe1a48e569ea8093cf0000000757e81b70d397463df143660213b691b43c6b313033206973207469636b6574203130333e929d39d3a881aa7b87f30ec360c31f0893cf0000000757e81b71d3b44a7fe1b339e124b691b43c6b313035206973207469636b6574203130353e6c6a9c8e476a033e24166124fce082c693cf0000000757e81b71d3ee851f1990a691cab691b43c6b313034206973207469636b6574203130343e09a0db7ac95c71a5239c3f1fcc8f2b8e93cf0000000757e81b74cf18b35ae42bcfc2f2b691b43c6b313037206973207469636b6574203130373e3b97cfba995b5e2d1c0c7df025f1538a93cf0000000757e81b74cf7a43901fa45f56eeb691b43c6b313036206973207469636b6574203130363e834d5c73793c3690dfd05ab7f0dbdca493cf0000000757e81b75cf43a497e4a7b55054b691b43c6b313038206973207469636b6574203130383ee4b06c670b9813807fb2eaa7f3a31da993cf0000000757e81b76cf7ff393fa7cb1fca4b691b43c6b313130206973207469636b6574203131303e6706a5ecd3e6c27f37f042a83d9ab58f93cf0000000757e81b76d3f5fcd90a160d2bb9b691b43c6b313039206973207469636b6574203130393e1629e9b7ce0894fce62a3a514b3728ea93cf0000000757e81b77d3fbda3b148bc3f4dcb691b43c6b313131206973207469636b6574203131313e80b569bc8192d4431e9598503736daf993cf0000000757e81b79cf28d9de6ebcf698bbb691b43c6b313132206973207469636b6574203131323edc0635f67f0e34d1f07a38e37c4da3db93cf0000000757e81b79cf2fc14b2cc4b7da6bb691b43c6b313133206973207469636b6574203131333e003c9be099b56ef5eef1f3d539a95e9f93cf0000000757e81b7acf6ecbcb1b82d28a86b691b43c6b313134206973207469636b6574203131343e7a51e55137829baae0eeb2f86d8439a093cf0000000757e81b7ad3bec57129c6e4ed5db691b43c6b313135206973207469636b6574203131353e255d3fd9572c823009dcf3eb18f0ae7293cf0000000757e81b7bd3c82e5368859b977eb691b43c6b313136206973207469636b6574203131363e10c3ce9e989d3dd9bc126c395abd199293cf0000000757e81b7fcf54831f78cde2ae14b691b43c6b313137206973207469636b6574203131373ea46c0db9cd8be9dc5c7cab230134061193cf0000000757e81b80d39ff436e2bd6cb8eab691b43c6b313138206973207469636b6574203131383e7560e8a4abc68bb051de586fe58629a393cf0000000757e81b81cf3d7e2aa1f5f65833b691b43c6b313139206973207469636b6574203131393edc9c1c5e29b197e74c99d8020ceb6fdf93cf0000000757e81b82d3a5dbab72a6bda54bb691b43c6b313230206973207469636b6574203132303e361938b54e0063c9de6daf3ba8f6bcfb93cf0000000757e81b84d384f4bdb59d3bd835b691b43c6b313231206973207469636b6574203132313ec3ee25079fc79155fe2ed0f9e56159c093cf0000000757e81b88cf428a5571c6281805b691b43c6b313232206973207469636b6574203132323e66164fd1c9a8234940536d902d18a71293cf0000000757e81b89d39067d192202960f8b691b43c6b313233206973207469636b6574203132333e6603cb67bae5ef044d989d4fc284c74393cf0000000757e81b8acf590595c161533146b691b43c6b313234206973207469636b6574203132343e8b81595eb16a56bd5bc7c511eea4857893cf0000000757e81b8bd3d2cc6d12927e97ccb691b43c6b313235206973207469636b6574203132353e51344cac54b5268a67b9f15df95d79cb93cf0000000757e81b8bd3d1032af3b030b03ab691b43c6b313236206973207469636b6574203132363efe6736aa9b26eca5032e54532353708e93cf0000000757e81b8cd3d4eea07f1aa415f2b691b43c6b313238206973207469636b6574203132383ef42cb430697c186c49507dcb83756d6093cf0000000757e81b8cd3ec65be99c1d0e86fb691b43c6b313237206973207469636b6574203132373e73c0c7fde9f846a56ffa4cbd949bf39693cf0000000757e81b8dd3a3207e9e92d12198b691b43c6b313239206973207469636b6574203132393e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\xd419734a122ecd848692d2ef8b80472f164cf92789555e7567cad920f5eefab1', '\xc4056b6b313934', '\x93cf0000000757e81bd5cf0bf855562365a91db691b43c6b313934206973207469636b6574203139343e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\x4f82d985655875da66cedce6b02697de45267a31ba864b815ca21faa5659cd58', '\xc40978000001a2cb183fd7', '\x9540cf27ae5a2bbf41e33cc421000001a2cb183fd7719af64fcd0be5270000000757e81b8e0000000757e81bd500c50180017961240000041ec02f0000091c990300000c34d72d0000109436a4000010cd242700001438e835000019d6b2d20000210fa68a00002696f26d000030607ce20000337dbe44000033a16a48000041d6741c00005022d69c00005a411ebb00005a5b2127000060cc97c4000061a8e06100006a6f52ac00006ec732080000718c3737000078da8497000078dea35100007ad19e1000007f5d40d3000082591fc40000839a4f580000877622aa00008c585c46000092ac6f3200009652d8f500009c03e6bb00009d3da48800009ecccacf00009fc387d30000a489eae70000a5033f220000a6616cbd0000aac7f5ca0000ad8adaf10000b09bd67d0000b79b30ce0000ba6673da0000ba92e99b0000be49f5250000bf2b413c0000c0bdb7710000c0fce2730000c1a21f760000c1f3c9310000c7b2e5320000c7bdf6a40000c8e9fa630000ce0855cc0000d3e91ab90000e0491c6b0000e7141a4f0000ed8c02880000f371f0e50000f59130cd0000fa3dc0350000fa485b070000fa71c5f60000cf65a182c1b1ebdb2e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\xdf787345b970c9cae09563a698940af6bd7e4b6928be2ac5177e164d2e1868a7', '\xc41173000001a2cb183fd7719af64fcd0be527', '\xc50e803c50e55f9dbeb4a6f1e8cb69c03ad0e493cf0000000757e81b8ed3ac374da5503c85d2b691b43c6b313330206973207469636b6574203133303eb9858976a780c5250dc519908c07750593cf0000000757e81b91d3b6e17a150d9408deb691b43c6b313331206973207469636b6574203133313edc4e40cdcecce35f61a40b353470e02193cf0000000757e81b92cf7a308874750cba35b691b43c6b313332206973207469636b6574203133323eb530daffd5fb07c21b8d102405f27f3393cf0000000757e81b93cf3124d2c30e4cb987b691b43c6b313333206973207469636b6574203133333e97cd3f21a0b724a53f2e3dc79bf51c1293cf0000000757e81b9ad3d4174c915762927eb691b43c6b313334206973207469636b6574203133343e9826663fb291b116765f21d2b89f6b6a93cf0000000757e81b9bd3da2bcc15c07bcbb7b691b43c6b313335206973207469636b6574203133353e9f225fa70fe34c5e90c7906574e0278993cf0000000757e81b9cd3e31ad3d64fae151db691b43c6b313337206973207469636b6574203133373e4841a7ef78483413abc5411577f6c9a093cf0000000757e81b9ccf0238aa29e5a2249ab691b43c6b313336206973207469636b6574203133363e268c1506752f8babf23e9506c3cc84c293cf0000000757e81b9fd3957dfcbefc323307b691b43c6b313338206973207469636b6574203133383e25559ab5c4f38848aac91c49c3ff0bb993cf0000000757e81ba0cf0b9b35755ced7bd0b691b43c6b313430206973207469636b6574203134303ee98119e87ea3458ed854b62738c5fd2593cf0000000757e81ba0cf5de4ce6183aa624cb691b43c6b313339206973207469636b6574203133393e731e1983d6c65334d1888fbe047b16f193cf0000000757e81ba1d3d6490ddf0fc5e953b691b43c6b313432206973207469636b6574203134323e35898852ce6acceb5618791b7b4d13ad93cf0000000757e81ba1cf13f7c2c13d08f3cdb691b43c6b313431206973207469636b6574203134313e23db71337eec1f5c077e85ddb93c253593cf0000000757e81ba4d3c322156d613c46a5b691b43c6b313433206973207469636b6574203134333e0b71151e630d553c07b6c5b3e7c9dd0b93cf0000000757e81ba5cf1613a886570e4f2cb691b43c6b313434206973207469636b6574203134343edc04b29abb0688ffd2790dcfcebbbfb093cf0000000757e81ba6cf376d4043610a147bb691b43c6b313436206973207469636b6574203134363e46462ad968840fd66db2ddc9cc3b422d93cf0000000757e81ba6cf30075ae07970a642b691b43c6b313435206973207469636b6574203134353eccd04cd3fd85d3aaf6b493d0f9922ad793cf0000000757e81ba7d3e56c4686c68fb76eb691b43c6b313437206973207469636b6574203134373ede4bf45d46e29279bb68c0c9cf5c605793cf0000000757e81ba7d3a48fffd24713eb80b691b43c6b313438206973207469636b6574203134383ea5883caf84418d9b398a3f818b0161c793cf0000000757e81ba8cf7af1d72a50cbd2a3b691b43c6b313439206973207469636b6574203134393e6e4ca5043c5c4c2f94052aa447ca936893cf0000000757e81baacf7cb69aa2c026c5b7b691b43c6b313530206973207469636b6574203135303e98a438aaf89719c9d681cf76c323a26393cf0000000757e81babd3abb5c8e186e2ec92b691b43c6b313531206973207469636b6574203135313edcf21fab58d9ecfd2c967b64e79611ef93cf0000000757e81baccf087f8e6f14df8e24b691b43c6b313532206973207469636b6574203135323eb231bb2e589451676a7db45c7032e8f893cf0000000757e81bacd3c5a3d6f15cc5dc80b691b43c6b313533206973207469636b6574203135333ebbff8fea04edfa23c6783fe9eb0ba8ee93cf0000000757e81badcf1699d25bf81eb4ccb691b43c6b313534206973207469636b6574203135343e8796d257b33b3fb512cba695b7d15c2b93cf0000000757e81bb6d3950967578d081318b691b43c6b313535206973207469636b6574203135353e0dc02881588fc28328d065998022783293cf0000000757e81bb8d3a6b8a7ecc0c49ffcb691b43c6b313536206973207469636b6574203135363ec108c1d2fbcd17d87ed25096980f4dd093cf0000000757e81bb9cf54248603497ad609b691b43c6b313537206973207469636b6574203135373e3e626603d419c1601a1380fe60cba2a193cf0000000757e81bbacf19cdb014cdaa543fb691b43c6b313538206973207469636b6574203135383ea5ec2d626cac32704eb2e009aad8d6c393cf0000000757e81bbbcf1d7664b9b9978c01b691b43c6b313539206973207469636b6574203135393e8cc77d3927903a8d3b9f341ecc56ca6193cf0000000757e81bbed3fb27e748d690ba0db691b43c6b313631206973207469636b6574203136313ef848dcd5050a5bcca7f3b7d139e7684093cf0000000757e81bbecf2a51a99c1f6642a0b691b43c6b313630206973207469636b6574203136303e4f3832b0333924ade01d81b68292821a93cf0000000757e81bbfd38385ac5aa1b53538b691b43c6b313632206973207469636b6574203136323e4f7e2ab4d4b72adca1cff1a87c83a91a93cf0000000757e81bc0cf77b23d889e2b14a9b691b43c6b313633206973207469636b6574203136333e66829be569f98642c0a400175b0da21a93cf0000000757e81bc1d3cccbac06b40099bfb691b43c6b313635206973207469636b6574203136353e85dbd5963f2a27f857d01283842c19e893cf0000000757e81bc1d3e06dff33eddbbb2ab691b43c6b313634206973207469636b6574203136343e6486f5bcfd9654c2408175312307641793cf0000000757e81bc2cf55dd6a64a1d20819b691b43c6b313636206973207469636b6574203136363eabbbe3b70f6456f02cd90ef2ed45074e93cf0000000757e81bc2cf2df63b7129d8f918b691b43c6b313637206973207469636b6574203136373e0e2ecc85ceda075592ae409d49f059b093cf0000000757e81bc5d3a54442b600ece86ab691b43c6b313639206973207469636b6574203136393e37c5978343ad569cc1368fffccc1a5aa93cf0000000757e81bc5d3c87d63a1fecee458b691b43c6b313638206973207469636b6574203136383e9c6cf6f487e61320b0987dc3f733e48393cf0000000757e81bc6cf67212e3c42d29324b691b43c6b313731206973207469636b6574203137313e449246591fca0c8a1d3888a815a3dbe893cf0000000757e81bc6cf0c4f3b3bd5b73816b691b43c6b313730206973207469636b6574203137303e28a68c0792a8b7c24ef55ba8ed3445ec93cf0000000757e81bc7d39a2374092cdac160b691b43c6b313733206973207469636b6574203137333e454f6fed65c27cacb5dbfd319441790a93cf0000000757e81bc7cf6caed4ec2a42bf92b691b43c6b313732206973207469636b6574203137323ed9a45ce0b368b78dc95ce95b84b40e6f93cf0000000757e81bc8cf5089971e08fc4ea3b691b43c6b313735206973207469636b6574203137353ef30923e4ebae0eca28e816b98f3f8d5f93cf0000000757e81bc8d39cd2a47c2fd3ea8bb691b43c6b313734206973207469636b6574203137343ee16c6954b20ffa720dda0dae3221cb8693cf0000000757e81bc9d3a4d4a790efb8004ab691b43c6b313736206973207469636b6574203137363ebd937cb3031b60464e1b948ce490e2f793cf0000000757e81bcacf4f80e15dc1510b14b691b43c6b313737206973207469636b6574203137373ed1ae6655024ab82ffedb0aa7a66821b093cf0000000757e81bcbd3ac022efd6147505eb691b43c6b313739206973207469636b6574203137393e02af345b90284ff3c594fbd2b77cefac93cf0000000757e81bcbd399366c9b73f2a29ab691b43c6b313738206973207469636b6574203137383e71945e9d40120d175ec42a821d66828e93cf0000000757e81bccd3ba10fb842373471eb691b43c6b313830206973207469636b6574203138303e21d292cb7ddb461f9ff9753873ae136593cf0000000757e81bcdcf5fb9f627f7c846e5b691b43c6b313831206973207469636b6574203138313ea6c10d14648bcf6f3b9eac7a64a7d3bd93cf0000000757e81bced3a3b9ea2b0cbc5338b691b43c6b313833206973207469636b6574203138333ee2a494bfdbee9d8157c7dc11eb74056593cf0000000757e81bced3ab16dac7e2280ed4b691b43c6b313832206973207469636b6574203138323e121a254fe6aeac569b100cef37d2810893cf0000000757e81bcfd38418ff357a586b73b691b43c6b313834206973207469636b6574203138343e5ef79d44b19a0384d391c9ef1e10fab693cf0000000757e81bd0d3c1b1ff7c70c81418b691b43c6b313835206973207469636b6574203138353e45d8a42584eb5e45ce1f1d0d8e1dcb7c93cf0000000757e81bd1d390550b6c6f562dd6b691b43c6b313836206973207469636b6574203138363e0780112fb297677d602cbfa972a6a23a93cf0000000757e81bd1cf71cf68b86a7572adb691b43c6b313837206973207469636b6574203138373ecd0890ea9e1ad2e8053ce51bf39e070993cf0000000757e81bd2cf342e4a183deb6d7bb691b43c6b313838206973207469636b6574203138383e7e8f6f99358178aa78acf007e592f3ab93cf0000000757e81bd2d3dff2c95fc3efa1f4b691b43c6b313839206973207469636b6574203138393eeaede7a6bdd4cc09ce54375f8cf54e8e93cf0000000757e81bd3cf526810b081327ecdb691b43c6b313930206973207469636b6574203139303ed0140af51847cd4b492a3b9e6948141b93cf0000000757e81bd3cf0a18bdf399facf32b691b43c6b313931206973207469636b6574203139313ef9084a8d386ac30b1919f130a0e59b9f93cf0000000757e81bd4d3ce24279d4ce5781cb691b43c6b313932206973207469636b6574203139323e5bcf1e98bce945c2105ddeabd75527cd93cf0000000757e81bd5d3b1792d60052182d1b691b43c6b313933206973207469636b6574203139333e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\x7c0b3c15d044aef160bd8682da18dca8764c5bb3f6c53f443f4c682957c02a9a', '\xc4056b6b313935', '\x93cf0000000757e81bd9cf752d159edcfc4e04b691b43c6b313935206973207469636b6574203139353e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\x5647c45615614d6510b8b03300350b878e69a2f44ae290162b66f485a8f6a90e', '\xc4056b6b313936', '\x93cf0000000757e81bdad39d34e54913c510bcb691b43c6b313936206973207469636b6574203139363e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\xaa31de63b8c09b2c6ef4e31a275a3ca98516bb4cc268588d41ffed6302f5561c', '\xc4056b6b313937', '\x93cf0000000757e81bdacf1cb4c942bf9cfcc9b691b43c6b313937206973207469636b6574203139373e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\x8720337b7aaf92c5e785fcfdb24352b1053060d919eeb7656ce52b6b175db004', '\xc4056b6b313938', '\x93cf0000000757e81bdbd38cd5028586a09232b691b43c6b313938206973207469636b6574203139383e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\xd0efec95c4cfd04ac5cd25de821c8a79af10155b876e6554fa6dfe0db9a4a154', '\xc4056b6b313939', '\x93cf0000000757e81bdccf4664aa2e4dda5968b691b43c6b313939206973207469636b6574203139393e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a6b657074', '\x4e155465e84f38cb11e26fdf88d4a976ab8fa62d89e9b2627fda849b0137d844', '\xc4056b6b323030', '\x93cf0000000757e81bdcd38ad5b88047f82d96b691b43c6b323030206973207469636b6574203230303e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\xe96a5969890cd5efff87c21127bdb247df91f46ca11d99e2709e02ceb790a796', '\xc40143', '\x8aa477616c6cba7468657365206b657973206e656564207068756220302e362e30a46c617374cf00000007599f8e80a3657261cf3e96a2d86ea9f798a4656e6473ce0036eeb6a36e6f7700ac6861735f7365676d656e7473c3a6706572696f64ce0036ee80ab6861735f64696765737473c3a6757074696d65cd015eac616c6c5f616e737765726564c3');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\xfc11e8f8f9ebf0dd81e572e25be236d89d08e3f68af0aec8873a410ed217f9c9', '\xaa00706875622e6b657973', '\x950000cf000001a2cb4f2e95ce0036ee80ab3332303538353038313936');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\xff7afb2377cdc3306885cee8313cdad8bda5dfe6d7d0b1b8b24df05ac0f73040', '\xc40978000001a2cb184015', '\x95cc80cf3c9c1cf8c4c180eec442000001a2cb18408a8173b0633e92bdc10000000757e81ab60000000757e81b2a01000001a2cb1840150521d0be90857467000000075968a000000000075968a02f01c503000021310500000070741c00010286551a000103719f42000103b30656000004b9f3c000010513e34f00010627462d00010796b1350001079817080000079c0ac00001087ef8aa000109e918eb000009f2519300010c63367400010da9cc9d00010fd8c48b00011081b5460001110e29b300011376c92200001b83187900011b8dd85e00001dc1267700001dd8c3c600011f165c910000222edf3f000022fd0979000026d02ed6000026f919b6000129524d4e0001300402940000309908a6000030c5cd9a00013188fa7d000131fa9b62000134d64aa3000035b79c8a0001372cd1950001378551d7000038c8435600013bebd7d200003bef82c400013f01f63900004281a28100014c82c01100004d5c30f400014efe7bf5000050c5fd82000051f48ea80001543b1a8d00005ae3b66000005cf76dae00005f6621b80001637fbd52000165b8b40c00016762d7f6000068896ae600006de42fcf00007293eebc000075230b470000792c7fd600007985375800007cc638f20000812e18610000848b0ba20001869b04a000008728787200018b0e686e00018b6d053900018c5fe71300008decf63e00019238a4b60000964b90eb000098d517b100009956677b00009b0f59b700009c6615140000a18389130001a1c51fd50000a43237e80000a7ecb59b0000a8744ebf0000ab0128400000acda607a0001ada0a1ec0000ae2b02b70001b2a911800000b5f6996c0001b9016a860000ba1d64e60000bd4cccbe0001bd82589b0001bde937a30000bf9992740000c09e59760000c17fba9b0001c411fa740001c5f26f360001c798aca60001c84c3c940001c8e15d110000cb3671c30001cb4d9a9b0001cbfedbb80001d169f9ac0001d269539d0001d2d341940000d4493bb70000da630cf80001daa875f20000dc191b120000dcedfff30000e01eb8fc0000e053cc530001e25248f50001e2ce434c0001e4ebcb2d0001e97ac2cb0001f16c4af60000f17720c60001f209e1a20001f26a93500000f2a174bb0001f4feafc20000f6d2f2aa0000f6d90f470001f8169a570001feb855af0000cf5cb9134038ab95aa');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\xaaa8e38fea729ef3203b03dbf50500ef6361b3477232d18bc4a57f9f45f19f71', '\xc4186b007368613235365cf46cd89515601e0d2a3cc601e9b853', '\x93cf0000000757e81c25cf48bdbbdc7c6e91b5a291c3');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\x55140fd6b231c60859a33c1d2e525947dcb0efc6697b2723ab82a5702168393d', '\xc40978000001a2cb18416e', '\x9540cf3c9c1cf8c4c180eec421000001a2cb18416ecc2e57cca4cae5e70000000757e81b2b0000000757e81c0401c50180016f98cb000009379aff00000f815b1a0000135e97c3000013fa919e0000142c603b000017ce88ae00001a03315a00001b8127fa00001ba8727700001cccef1c00001f8785f2000021a83a04000025cc54a900002ca4423e00002ffcb0f50000301e17d500003a2cc0f100003d058ed700004804872c00004e61ec0f00005373a87c000054a37321000060bdcf4d0000674a78e0000067e1e4b0000068147eb4000069ac9e4c00006a3f18ab0000710e074b0000767495b700007b2db672000080d0bef50000884dc3b800008ad9ec9b000090b0bfe0000090d539e1000094374129000096d5481b00009a17689000009b31b6080000ac5ddab10000aeb9f1e50000b951ec7b0000bafc98430000bbcd48fc0000c20b91610000cd373b540000cee5c1a00000d1019be40000d1a2c6ba0000d52598410000d562b4580000d8cd6d380000d8dc930a0000d9555aea0000e55e42400000e90804aa0000f35a36a40000f69b59420000f73c25380000faa88c330000fd4ca9690000ff429cbf0000cf228067b4959da0af');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\x43d9d7b2d31f3af9371c2083bdabf99933c11df5e91131e674317ac5bb92c9b4', '\xc40145', '\x81a6726561736f6ea66e6f726d616c');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\xc6776b98fd89ceaeb6f2d5f0583b69b4faeba5b2426e379e7af1c00f5a77f728', '\xc41173000001a2cb18416ecc2e57cca4cae5e7', '\xc5068073c0c7fde9f846a56ffa4cbd949bf39691cf0000000757e81b2b3c50e55f9dbeb4a6f1e8cb69c03ad0e491cf0000000757e81b2cb9858976a780c5250dc519908c07750591cf0000000757e81b2edc4e40cdcecce35f61a40b353470e02191cf0000000757e81b32b530daffd5fb07c21b8d102405f27f3391cf0000000757e81b3297cd3f21a0b724a53f2e3dc79bf51c1291cf0000000757e81b349826663fb291b116765f21d2b89f6b6a91cf0000000757e81b344841a7ef78483413abc5411577f6c9a091cf0000000757e81b369f225fa70fe34c5e90c7906574e0278991cf0000000757e81b37268c1506752f8babf23e9506c3cc84c291cf0000000757e81b37e98119e87ea3458ed854b62738c5fd2591cf0000000757e81b3925559ab5c4f38848aac91c49c3ff0bb991cf0000000757e81b3b35898852ce6acceb5618791b7b4d13ad91cf0000000757e81b3d731e1983d6c65334d1888fbe047b16f191cf0000000757e81b3e23db71337eec1f5c077e85ddb93c253591cf0000000757e81b480b71151e630d553c07b6c5b3e7c9dd0b91cf0000000757e81b4a46462ad968840fd66db2ddc9cc3b422d91cf0000000757e81b4bdc04b29abb0688ffd2790dcfcebbbfb091cf0000000757e81b4dccd04cd3fd85d3aaf6b493d0f9922ad791cf0000000757e81b4ede4bf45d46e29279bb68c0c9cf5c605791cf0000000757e81b4fa5883caf84418d9b398a3f818b0161c791cf0000000757e81b4f6e4ca5043c5c4c2f94052aa447ca936891cf0000000757e81b5498a438aaf89719c9d681cf76c323a26391cf0000000757e81b57dcf21fab58d9ecfd2c967b64e79611ef91cf0000000757e81b58b231bb2e589451676a7db45c7032e8f891cf0000000757e81b58bbff8fea04edfa23c6783fe9eb0ba8ee91cf0000000757e81b598796d257b33b3fb512cba695b7d15c2b91cf0000000757e81b5a0dc02881588fc28328d065998022783291cf0000000757e81b5cc108c1d2fbcd17d87ed25096980f4dd091cf0000000757e81b5e3e626603d419c1601a1380fe60cba2a191cf0000000757e81b66a5ec2d626cac32704eb2e009aad8d6c391cf0000000757e81b71f848dcd5050a5bcca7f3b7d139e7684091cf0000000757e81b798cc77d3927903a8d3b9f341ecc56ca6191cf0000000757e81b8b4f3832b0333924ade01d81b68292821a91cf0000000757e81b904f7e2ab4d4b72adca1cff1a87c83a91a91cf0000000757e81b9585dbd5963f2a27f857d01283842c19e891cf0000000757e81b9a66829be569f98642c0a400175b0da21a91cf0000000757e81b9e6486f5bcfd9654c2408175312307641791cf0000000757e81b9fabbbe3b70f6456f02cd90ef2ed45074e91cf0000000757e81ba937c5978343ad569cc1368fffccc1a5aa91cf0000000757e81bb10e2ecc85ceda075592ae409d49f059b091cf0000000757e81bb3449246591fca0c8a1d3888a815a3dbe891cf0000000757e81bb99c6cf6f487e61320b0987dc3f733e48391cf0000000757e81bba454f6fed65c27cacb5dbfd319441790a91cf0000000757e81bbc28a68c0792a8b7c24ef55ba8ed3445ec91cf0000000757e81bc2f30923e4ebae0eca28e816b98f3f8d5f91cf0000000757e81bc3d9a45ce0b368b78dc95ce95b84b40e6f91cf0000000757e81bcae16c6954b20ffa720dda0dae3221cb8691cf0000000757e81bcdbd937cb3031b60464e1b948ce490e2f791cf0000000757e81bd002af345b90284ff3c594fbd2b77cefac91cf0000000757e81bddd1ae6655024ab82ffedb0aa7a66821b091cf0000000757e81bdf71945e9d40120d175ec42a821d66828e91cf0000000757e81be821d292cb7ddb461f9ff9753873ae136591cf0000000757e81beae2a494bfdbee9d8157c7dc11eb74056591cf0000000757e81beba6c10d14648bcf6f3b9eac7a64a7d3bd91cf0000000757e81bed121a254fe6aeac569b100cef37d2810891cf0000000757e81bee5ef79d44b19a0384d391c9ef1e10fab691cf0000000757e81bef45d8a42584eb5e45ce1f1d0d8e1dcb7c91cf0000000757e81bf00780112fb297677d602cbfa972a6a23a91cf0000000757e81bf2cd0890ea9e1ad2e8053ce51bf39e070991cf0000000757e81bf47e8f6f99358178aa78acf007e592f3ab91cf0000000757e81bf6eaede7a6bdd4cc09ce54375f8cf54e8e91cf0000000757e81bf7d0140af51847cd4b492a3b9e6948141b91cf0000000757e81bfbf9084a8d386ac30b1919f130a0e59b9f91cf0000000757e81c04');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\x6b6a495215b12121784119dea47f234d878882d08e4f55459d3561316406369d', '\xc4186b0073686132353632e325789d0dd8e2a345d930b48f79fe', '\x91cf0000000757e81c18');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\x4ee779d5fbbf8ddd9823cffc046a1aed24a4ce44f6b38ff468d0bbb06876339b', '\xc4186b007368613235363341ea8ec047e61abb67e1d133044fec', '\x91cf0000000757e81c20');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\x35948e096d4674f25405fb4e4756641aeb98b9744e35d48c276822f6aa07de0f', '\xc4186b007368613235363b601f28f29c73f7ead7446b0318dae4', '\x91cf0000000757e81c23');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\x2aa499bd87cf6471cd0a3f5109a04eb5ce3d93cc5630ed6122eab37ae8865a82', '\xc4186b007368613235365bcf1e98bce945c2105ddeabd75527cd', '\x91cf0000000757e81c0e');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\xc10fc1c984459b157a0bcc757098eec5c00236f81e27501a09926b4c471bdfae', '\xc4186b007368613235369032e18a2af274d1a3a52597e277ad66', '\x91cf0000000757e81c24');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\x9936f5a7dbf76d4209821c845db24745203573c805957e1920858a360a501be2', '\xc4186b00736861323536d238acc3e6a8f9552152465c2fb301c2', '\x91cf0000000757e81c20');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\xeba743a0244cdd16dca6b90bbcefdb426ef1c99f7e0b0ca1ab38e0d237afa85c', '\xc4186b00736861323536f3ad02ca79a205527831ee4e50e6f382', '\x91cf0000000757e81c22');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\xba5101806d6c45bb33dc1ba65f5a6b9e9194867fb6a9133369a8b1c059b8d188', '\xc4186b00736861323536fd1f0bec15c375e1e88d6fbc2e2c9216', '\x91cf0000000757e81c15');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\x48f9240c5f87363e7723b5470f380d4bdf963861275cb30e30036a4de62f9455', '\xc41173000001a2cb18408a8173b0633e92bdc1', '\xc50680b66f6e5a0c22cea447ead7edf7c46e1291cf0000000757e81ab67f96b2d9da2c6739086d04b08a7116e691cf0000000757e81abaee4a301216859f6235f90484366ddb2d91cf0000000757e81abb6ba00ce33a408efbbfca882f6fb5539491cf0000000757e81abc5967e2468ae425d1555c587fee834c2391cf0000000757e81ac1cb66f41f282211857c41106d78701f9991cf0000000757e81ac2ccf3f51771e133967b735d6352f6849e91cf0000000757e81ac2723dd3e280961b2de6937c2999dfdc0391cf0000000757e81ac652c2c3760f5413a11d8a973318f794df91cf0000000757e81ac77c5c9c0f88dc79c09d02f60d12b5b92491cf0000000757e81ac8a4d0eb781d042500e27675a7569b631a91cf0000000757e81aca6cda5ce45ef33ad35377a1c36841d89c91cf0000000757e81acbc9247ec452aee3f7e91b6977283ab72b91cf0000000757e81aced5996b908520e36bf42b20227a334e4e91cf0000000757e81ad001cdc1c57da6d9b41f6e8f3cb2a7631c91cf0000000757e81ad18193ed3203b65ed7bbc2d6e3fbcf8b6791cf0000000757e81ad3ef24d5e64656cc41052c333013cbb26291cf0000000757e81ad952d8427b99f4733700c782ccc00ff52891cf0000000757e81adc7552b6cc357d0a3ee12cf25942ebd53b91cf0000000757e81add017149178f70231446de2bc3fa20d50d91cf0000000757e81ae2f3048a5552ae36ee47c71725b035578291cf0000000757e81ae79697e800bac22326075a73de996c61b891cf0000000757e81aea894bb4d34ebbc1e0255d374613687f4891cf0000000757e81aedeeafc4512f263f4237ed0def5c2c710191cf0000000757e81aefd8a54f2a03090f8594e02ae7d34331a891cf0000000757e81af049fa5802318c0e3ca6cca2f6e4057b8791cf0000000757e81af18593a6ac3c134f6f7c9f7ee70e2830d091cf0000000757e81af13421cd3aad7367c866e3f1a611b1eea991cf0000000757e81af348bebc647bc4fa77df1ff33a9738216591cf0000000757e81af43924195c29aff5f102371389950c914f91cf0000000757e81af4c200af6f2695958aa9b7a672dc6f664a91cf0000000757e81af59c7c987713ed144c918ab66c5adf64a891cf0000000757e81af8f3819be3e6681a7e972a96ae0098493991cf0000000757e81af9d22fb3725b75e0f973516f8ed41f084091cf0000000757e81afa882fb5c7b8b1ffacfa5f4d4daaca78d291cf0000000757e81afb3e0f31e9a388216522cc5b5ab544bbea91cf0000000757e81b0223daf440c1e7d18fc35dab883659dc5b91cf0000000757e81b04a534afa469b8e1244008423cb4e24b6d91cf0000000757e81b05ca27d62c93a6c4be0bfe1a48e569ea8091cf0000000757e81b06929d39d3a881aa7b87f30ec360c31f0891cf0000000757e81b076c6a9c8e476a033e24166124fce082c691cf0000000757e81b073b97cfba995b5e2d1c0c7df025f1538a91cf0000000757e81b0a09a0db7ac95c71a5239c3f1fcc8f2b8e91cf0000000757e81b0b834d5c73793c3690dfd05ab7f0dbdca491cf0000000757e81b0b6706a5ecd3e6c27f37f042a83d9ab58f91cf0000000757e81b0ce4b06c670b9813807fb2eaa7f3a31da991cf0000000757e81b0d1629e9b7ce0894fce62a3a514b3728ea91cf0000000757e81b0e80b569bc8192d4431e9598503736daf991cf0000000757e81b10dc0635f67f0e34d1f07a38e37c4da3db91cf0000000757e81b11003c9be099b56ef5eef1f3d539a95e9f91cf0000000757e81b127a51e55137829baae0eeb2f86d8439a091cf0000000757e81b12255d3fd9572c823009dcf3eb18f0ae7291cf0000000757e81b1310c3ce9e989d3dd9bc126c395abd199291cf0000000757e81b15a46c0db9cd8be9dc5c7cab230134061191cf0000000757e81b167560e8a4abc68bb051de586fe58629a391cf0000000757e81b17dc9c1c5e29b197e74c99d8020ceb6fdf91cf0000000757e81b18361938b54e0063c9de6daf3ba8f6bcfb91cf0000000757e81b19c3ee25079fc79155fe2ed0f9e56159c091cf0000000757e81b1966164fd1c9a8234940536d902d18a71291cf0000000757e81b236603cb67bae5ef044d989d4fc284c74391cf0000000757e81b258b81595eb16a56bd5bc7c511eea4857891cf0000000757e81b2651344cac54b5268a67b9f15df95d79cb91cf0000000757e81b26fe6736aa9b26eca5032e54532353708e91cf0000000757e81b2af42cb430697c186c49507dcb83756d6091cf0000000757e81b2a');
INSERT INTO phub.record VALUES (3603651810175093, '\x626f6f74683a657261736564', '\x4af996a38c5b47ae3a9a0b6598da99c09f35d132db00aac1fb25572afb1ff0f6', '\xc41173000001a2cb1840150521d0be90857467', '\xc506806ab9f1eb8f7d3388f4f9d586f66e99fd91cf000000075968a000015f7e6bc5aeaf483724089e9252cc1391cf000000075968a00194091dd64a21ffe94214bc6d17deeb4391cf000000075968a0032f5052c9fd15b19a18c584d01363568191cf000000075968a00388dbf612972c594a2c2f6dde493ef1c491cf000000075968a0041d92ad4b6987fa0347cc5d2fb6cf9e4791cf000000075968a004fb848c99b9a43ec7866a23ea000c193991cf000000075968a0055a3df89da7bf23d71ec63f111d9171c391cf000000075968a005c3c81c2b9a9ae9e358d68fc47dbc859691cf000000075968a0074ae43fd8358484a65b03cff3b3f0ebe591cf000000075968a00813876d0627a48f198e5d5eeba044eaae91cf000000075968a00858e08f69ba8386e2db875b1a2d92734a91cf000000075968a0096774e97b32d47e4e848019c7333d0aec91cf000000075968a0095bd4ca497530b4b3490e350f3590bba991cf000000075968a00a3a8cfe81d50302b031cde30603c4bbfb91cf000000075968a00a8d68c655677c5c72d8118949e899757191cf000000075968a00b362eb7f8954e74e3a7b823b3735979bd91cf000000075968a00d6c47c1de66e7e5ebd7b1fe0746ea1a3691cf000000075968a00d1ff17650532c3034ff639402627cde9491cf000000075968a00ecb67903a62d3d4d64e5c0a3b477e522391cf000000075968a00e432b2e7bf4583e776c3af83e1952aba791cf000000075968a00fd71f238a6b74e3b17302f571e828557a91cf000000075968a00ff68f3189e7394d8b39d1b8bdb035229c91cf000000075968a010520b32abc72df9fb1de4f7b688f678c291cf000000075968a012acf6bb284c6a9b3d06406f998c53dd0891cf000000075968a013640da309a8363a02e5db1fbd3a6067f091cf000000075968a013c30630c8f93e7a5765f8412b2838f0cb91cf000000075968a0149c1a11efe10480a20f061a3e4139f04a91cf000000075968a01404d4f434855c0fa0b549d59242d03c9591cf000000075968a015970222466d7ec386fe8fcf808c6e2c5891cf000000075968a0152bdaa8a1972c0c431d0dc687adf1662491cf000000075968a0164d4de0a5c72713ef5fa0a488ce3d3f4991cf000000075968a016207db44581a75dd679e1b01d7637381291cf000000075968a017fca838cfe1738e488ca6325782644e4f91cf000000075968a017dd5009cd2e717900c074309cd560d70991cf000000075968a01ab8a17c4969139e9713ab96f34b975d1b91cf000000075968a01bed1ed32b72367d6bd99e99e78701e06c91cf000000075968a01bbcec9f3b2dbbd5e61d9607593a990c8891cf000000075968a01cf19e22549b82a597fc01ee419c8a6b2c91cf000000075968a01cea3ee8941e71e34ef51498e855fd1b8291cf000000075968a01df78759e918ed00c0ceb21653a579066491cf000000075968a01d57a7224e7a3cd6031b826a32e6b43e6591cf000000075968a01eeee87b5936aea14a089e4db87e29c34f91cf000000075968a01eceaa3a780da265c9ee95fc9d532f92ad91cf000000075968a01f8c9566c4c2ea7c4b2bef229acd0411c391cf000000075968a01fdb0662bc80b5355d973cf508147deb1691cf000000075968a020b2ca79faf9e112ecc5e9edcb7c91f19191cf000000075968a02016958d474f16546d9e5ee9c022c3801291cf000000075968a0216121ea28367c40139ce77719c27c36ba91cf000000075968a021b178d7e900ca3c6e8cac2e4c5a8d768e91cf000000075968a022624a9308c7ba00bc751a4b844422a08891cf000000075968a022a143beed5371b3d060501fe0a58d555d91cf000000075968a023029c0772bac3d6d021f5a73b31be52de91cf000000075968a0238b6fbf9442f6695af3115ddc33e56fd791cf000000075968a024123d11cf86b5ee44c916c576f39f310a91cf000000075968a0254eecb0a05ea4f8711638e7ca15c99fa391cf000000075968a0268b1d04dd138905344fead427a09e256591cf000000075968a027cb779a0ac1d43ac0e2aec946dc80ca5991cf000000075968a028190e05234f23b28d6aed3f66043a427c91cf000000075968a029570ae5921b44e8fc6ff50b765a85442a91cf000000075968a02ab380bbedee2b1fa8726cdb8a11637da291cf000000075968a02ad3ac7bd1b1c6809302bfa9f4bc662b3d91cf000000075968a02b32fdefc7a4275265dc4f0115eb325f7a91cf000000075968a02e6fc10b7e5ca73348f06f158655109b5591cf000000075968a02f');

INSERT INTO phub.uptime VALUES (3603651810175093, 1001, '\xcf3e96a2d86ea9f798cd03e999cd03e8000000cf0000000b35c1359ccf6a09a5d95fd7310b0101c3');

ALTER TABLE ONLY phub.batch
    ADD CONSTRAINT batch_pkey PRIMARY KEY (session, era);

ALTER TABLE ONLY phub.child
    ADD CONSTRAINT child_pkey PRIMARY KEY (hub, id);

ALTER TABLE ONLY phub.fields
    ADD CONSTRAINT fields_pkey PRIMARY KEY (hub, id);

ALTER TABLE ONLY phub.hub
    ADD CONSTRAINT hub_name_key UNIQUE (name);

ALTER TABLE ONLY phub.hub
    ADD CONSTRAINT hub_pkey PRIMARY KEY (id);

ALTER TABLE ONLY phub.old_batch
    ADD CONSTRAINT old_batch_pkey PRIMARY KEY (session);

ALTER TABLE ONLY phub.record
    ADD CONSTRAINT record_pkey PRIMARY KEY (hub, id, digest);

ALTER TABLE ONLY phub.session
    ADD CONSTRAINT session_pkey PRIMARY KEY (id);

ALTER TABLE ONLY phub.static
    ADD CONSTRAINT static_pkey PRIMARY KEY (hub, id);

ALTER TABLE ONLY phub.uptime
    ADD CONSTRAINT uptime_pkey PRIMARY KEY (hub);

CREATE INDEX child_due ON phub.child USING btree (hub, owner, due, id) WHERE (due IS NOT NULL);

CREATE INDEX fields_version ON phub.fields USING btree (hub, type, version) WHERE (type <> ''::text);

CREATE INDEX record_timers ON phub.record USING btree (hub, id, sha256(key)) WHERE ((key < '\xc4'::bytea) OR (key > '\xc7'::bytea));

CREATE TRIGGER set_digest BEFORE INSERT ON phub.record FOR EACH ROW EXECUTE FUNCTION phub.set_digest();

ALTER TABLE ONLY phub.batch
    ADD CONSTRAINT batch_session_fkey FOREIGN KEY (session) REFERENCES phub.session(id) ON DELETE CASCADE;

ALTER TABLE ONLY phub.fields
    ADD CONSTRAINT fields_hub_id_fkey FOREIGN KEY (hub, id) REFERENCES phub.child(hub, id) ON DELETE CASCADE;

ALTER TABLE ONLY phub.record
    ADD CONSTRAINT record_hub_id_fkey FOREIGN KEY (hub, id) REFERENCES phub.child(hub, id) ON DELETE CASCADE;

ALTER TABLE ONLY phub.session
    ADD CONSTRAINT session_hub_fkey FOREIGN KEY (hub) REFERENCES phub.hub(id);

