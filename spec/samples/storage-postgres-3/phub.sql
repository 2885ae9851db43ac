-- Two hubs in format 3, as pg_dump wrote them. Every later release has to open them. Do not change this file.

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
      insert into phub.child (hub, id, due, lingers, spec, meta, state)
        values (h, ids[i], nullif(ns[i - 1], 9223372036854775807), ms[i] = 1, a_bytes[i - 1],
          nullif(b_bytes[i - 1], ''), nullif(a_bytes[i], ''));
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
        if ms[i] <> 1 then -- the summary of an actor's rows
          return query select op, 3::bigint, x, y, z, key, value from phub.record
            where hub = h and id = ids[i] and digest = sha256('\xc40157');
        end if;
      end if;
      -- The position of a record is 1 + the first seven bytes of its digest.
      low := substr(int8send(greatest(ns[i] - 1, 0)), 2);
      if ms[i] = 1 then
        open records no scroll for select key, value from phub.record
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

CREATE VIEW phub.old_sessions AS
 SELECT s.id,
    encode(h.name, 'escape'::text) AS hub,
    encode(s.node, 'escape'::text) AS node
   FROM (phub.session s
     JOIN phub.hub h ON ((h.id = s.hub)))
  WHERE ((s.outcome <> '\x03'::bytea) AND (EXISTS ( SELECT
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

INSERT INTO phub.child VALUES (862196101724089, 0, 0, 0, NULL, false, '\x616c61726d', '\x82a5737461727492b2737065632e737570706f72742e616c61726da57374617274a764757261626c65c3', NULL, '\x86a6756e72656164ccd2a57469636b7301a4646f6e6501a9756e746f756368656401a7616c746572656402a963616e63656c6c656401');
INSERT INTO phub.child VALUES (862196101724089, 0, 0, 0, NULL, false, '\x636f756e746572', '\x82a5737461727492b4737065632e737570706f72742e636f756e746572a57374617274a764757261626c65c3', NULL, '\x82a5626567756eb073616d706c65403132372e302e302e31a16e05');
INSERT INTO phub.child VALUES (862196101724089, 0, 0, 0, NULL, false, '\x6b6565706572', '\x81a5737461727492b3737065632e737570706f72742e6b6565706572a57374617274', NULL, '\x04');
INSERT INTO phub.child VALUES (862196101724089, 0, 0, 0, NULL, false, '\x706c61696e', '\x81a5737461727493b4737065632e737570706f72742e636f756e746572a573746172749181a16e07', '\x81a3746167a673616d706c65', NULL);
INSERT INTO phub.child VALUES (862196101724089, 0, 0, 0, NULL, true, '\x77616c6c6574', '\x83a5737461727492b9737065632e737570706f72742e73746f726167652d6f6e6365a57374617274ac65786163746c795f6f6e6365c3a764757261626c65c3', '\x81a474657874da03e878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878', '\x81a16e28');
INSERT INTO phub.child VALUES (862196101724089, 0, 0, 0, 1, false, '\x737461746963', '\x82a5737461727492b4737065632e737570706f72742e636f756e746572a57374617274a764757261626c65c3', NULL, '\x82a5626567756eb073616d706c65403132372e302e302e31a16e00');
INSERT INTO phub.child VALUES (3612061041170717, 2899053649888649639, 0, NULL, NULL, true, '\x7368656c663a73616d706c65', '\x85a5737461727492b0706875622e6163746f722e7479706573a57368656c66a772657374617274a97472616e7369656e74ab736c6565705f6166746572cd03e8ac65786163746c795f6f6e6365c3a764757261626c65c3', NULL, '\x81a46e616d65a57368656c66');

INSERT INTO phub.fields VALUES (3612061041170717, 1, 'shelf', '\x7368656c663a73616d706c65', '{"name": "shelf"}');

INSERT INTO phub.format VALUES (3);

INSERT INTO phub.hub VALUES (862196101724089, '\x68');
INSERT INTO phub.hub VALUES (3612061041170717, '\x6163746f7273');

INSERT INTO phub.record VALUES (862196101724089, '\x616c61726d', '\x57e3922b0e1dde5d5987e6c26bf91c080704df73156174739a10c737e2a15a55', '\xa963616e63656c6c6564', '\x90');
INSERT INTO phub.record VALUES (862196101724089, '\x616c61726d', '\xd02b300c6890a7954bec4e8c81593fd455bbe6d77a8da7c202b62bf1ee3fb7ab', '\xa57469636b73', '\x90');
INSERT INTO phub.record VALUES (862196101724089, '\x616c61726d', '\xadf940528e69aaf649996525ee80d7986b1a640fb0b27ea9fa3aae5c5e34e6b6', '\xa6756e72656164', '\x940000cf000001a2bb75438a00');
INSERT INTO phub.record VALUES (862196101724089, '\x616c61726d', '\xb7ad6e203a4573417e7c53e01e0142fa9c32c650a94ff7fdc29b9d9b254b0e3d', '\xa4646f6e65', '\x90');
INSERT INTO phub.record VALUES (862196101724089, '\x616c61726d', '\xdeb8ade896db70ca719cc1bf7702e09dc06c8e930671044282f2b43616e5af3f', '\xa56c61746572', '\x940000cf00000480efcfc42acfffffffffffffffff');
INSERT INTO phub.record VALUES (862196101724089, '\x616c61726d', '\x4780b636e5311e4498b2c69db136ea9c444165edf9fdd84606399bc0bee71cac', '\xa7616c7465726564', '\x90');
INSERT INTO phub.record VALUES (862196101724089, '\x616c61726d', '\xd30e86242b3a112524461b31d2bf06b7f280fbbb8ef2cde0ba0e1c1aca8a35c1', '\xa9756e746f7563686564', '\x90');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xfc11e8f8f9ebf0dd81e572e25be236d89d08e3f68af0aec8873a410ed217f9c9', '\xaa00706875622e6b657973', '\x940000cf000001a2bbac2c9ace0036ee80');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xe96a5969890cd5efff87c21127bdb247df91f46ca11d99e2709e02ceb790a796', '\xc40143', '\x87a36e6f7700a6706572696f64ce0036ee80a477616c6ccf000001a2bb753e1aac616c6c5f616e737765726564c3a770726f63657373d3eebcf6cbcc6f6e4aa26174ce003b5b5aa774727573746564c2');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x825e40a591cc0d34c822b1c7d5bdccbde81883206310087fa258215955d7dc06', '\xc40b6b6465706f736974203339', '\x93ce055d4bf9cf75e239cfe2b556aaa127');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x8b3a735c682045326ee994a1dbc70e935db8abdb3868e97ca06ef7805cb8ad7d', '\xc40b6b6465706f736974203334', '\x93ce055d4badcf75e239cfe2b556aaa122');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x77eb0d312da7885b37e7aaedb46ca8d5fd0b44b6a9d2f0752d1121c6f587a98a', '\xc40a6b6465706f7369742032', '\x93ce055d4a93cf75e239cfe2b556aaa102');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x7c4424fec42cc3d675626904605c2741c03385bddb35c602b6c19f738fd0d2c5', '\xc40a6b6465706f7369742034', '\x93ce055d4aa7cf75e239cfe2b556aaa104');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x970a488b804aba3c8e26e5a0107d2fb8057879d606f748fdcde24228dc5bdc76', '\xc40b6b6465706f736974203134', '\x93ce055d4af0cf75e239cfe2b556aaa10e');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x7ccc8ca6472ce9935b2692a2c093115756e0ff7da08ba89c906f1f90e49dfb4d', '\xc40b6b6465706f736974203131', '\x93ce055d4ad6cf75e239cfe2b556aaa10b');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x2b800612843f3a5e595d6fff05e5fd137bb6b90e5d42ad81c08b2fab275324a4', '\xc40a6b6465706f7369742038', '\x93ce055d4ac0cf75e239cfe2b556aaa108');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xee45092a1a3469c10472c44084433028661b5b273fdfc5fe14f861d1a64160d2', '\xc40b6b6465706f736974203335', '\x93ce055d4bbdcf75e239cfe2b556aaa123');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x544e2ae653321f0d1077374b27df435dff5a0f44ff3487a03dcf4d97cda9be7c', '\xc40b6b6465706f736974203132', '\x93ce055d4adccf75e239cfe2b556aaa10c');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xf4e0fa30db8bc673def7ac10cbf77a184efc98e492ea684df45b0627253c6da8', '\xc40b6b6465706f736974203237', '\x93ce055d4b5dcf75e239cfe2b556aaa11b');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x0dac581906a77f84f6e313913c5bce64d6b64d455dc2a8d16331347d7c20f4ad', '\xc40b6b6465706f736974203336', '\x93ce055d4bcecf75e239cfe2b556aaa124');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x134d176276ecbf2b5237b3bf54e4a99805d616b8a582380e3589e71f0712f62d', '\xc40a6b6465706f7369742036', '\x93ce055d4abdcf75e239cfe2b556aaa106');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x32b0f026667af3e9dfd29fa2eb1f029702a7b9cc05826f042aed6a4916fd04d6', '\xc40b6b6465706f736974203333', '\x93ce055d4b9acf75e239cfe2b556aaa121');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x8591881f383752c079fd5a21c8cda3f55f72018be1764650ab7022745a9af851', '\xc40a6b6465706f7369742031', '\x93ce055d4a80cf75e239cfe2b556aaa101');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x620d037e502f20af89129bf1dd60bdbd33e2572a5f911b52f22ad52c6f41d6d2', '\xc40b6b6465706f736974203331', '\x93ce055d4b82cf75e239cfe2b556aaa11f');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x5dfba18172e7ccd3fdee6d24a69d2a51757f94a33aa4722988fcf0b253ec0a53', '\xc40b6b6465706f736974203232', '\x93ce055d4b43cf75e239cfe2b556aaa116');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x6ffceb9f0de7795f32ae124de4358f59d924a5db8b876cb5c4c19e95c6d14887', '\xc40b6b6465706f736974203239', '\x93ce055d4b71cf75e239cfe2b556aaa11d');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xfc04db37a4284cb89d5a53add280684cda64b53f99aa8833a07ee48abcdcf7fc', '\xc40a6b6465706f7369742039', '\x93ce055d4acbcf75e239cfe2b556aaa109');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xd467540f51366e31a8495a49c7b4e609cf1b8f4933d9051fc3a19f0a5afc3e87', '\xc40b6b6465706f736974203139', '\x93ce055d4b20cf75e239cfe2b556aaa113');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x9d80689bffed862748ca7c3e9b458ba99b774bda5db4c7dc6e01f09a6eee42d9', '\xc40b6b6465706f736974203230', '\x93ce055d4b25cf75e239cfe2b556aaa114');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x96b0c5c424b192532b6a5bf0a49a98b4bcbf853fee578131d93156340c2d3323', '\xc40b6b6465706f736974203337', '\x93ce055d4bd7cf75e239cfe2b556aaa125');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x14bb2c961ba6547fcfe9e26c60a41afa39175b0eb00d72a6cb30ec0559831edd', '\xc40b6b6465706f736974203136', '\x93ce055d4b02cf75e239cfe2b556aaa110');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xc374aa3a36f89e618199d4dea14e23f23c98e21bfab0a2b89c0d9fe59be34419', '\xc40b6b6465706f736974203138', '\x93ce055d4b15cf75e239cfe2b556aaa112');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x9c2a9aef003b8be1544e060ba47472d7f56fd9feb079c9e3e22a8679ab247799', '\xc40b6b6465706f736974203236', '\x93ce055d4b5ccf75e239cfe2b556aaa11a');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xd33ca8d05379815231d77e078959636552b4d8e9128d1809cdcab8ad909fc54a', '\xc40b6b6465706f736974203238', '\x93ce055d4b61cf75e239cfe2b556aaa11c');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xd7cb9e9c61d8d8a632cc9b4b75b194a375ec0fa692647a1415e52d52c4d6117d', '\xc40b6b6465706f736974203133', '\x93ce055d4aeacf75e239cfe2b556aaa10d');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x71eebe2e5a280981600986c4667f26a002caf5750e5b1a0ae81bf40485efa10d', '\xc40b6b6465706f736974203235', '\x93ce055d4b58cf75e239cfe2b556aaa119');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xa550792c0541779bd5aacad45a3e036adef8f5a28dc0f6e3d6f8733eac6a9655', '\xc40b6b6465706f736974203330', '\x93ce055d4b7ecf75e239cfe2b556aaa11e');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xabc43a313dd728c085e1987bd7905f4f71248b9acf2a84a0deed8e3974e08fa8', '\xc40a6b6465706f7369742033', '\x93ce055d4aa4cf75e239cfe2b556aaa103');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x4c8f26ae215c1c47950e03f1a0f6d64011079c46ae8738948cfeed049a425468', '\xc40a6b6465706f7369742037', '\x93ce055d4abecf75e239cfe2b556aaa107');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xbec2f456a8ee5e306c07071c0dde6601df782b3dd7412e868b1260eb6b4243df', '\xc40b6b6465706f736974203135', '\x93ce055d4afecf75e239cfe2b556aaa10f');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xfcdea6e163ff3cfbdcce570c7c428e6787fe6791d90504493a369ce7155c67bb', '\xc40b6b6465706f736974203137', '\x93ce055d4b0ecf75e239cfe2b556aaa111');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xae28cc6ee4b6549b2d8511ba05e99f493454358380f74e8b5c29e6f095311d8f', '\xc40b6b6465706f736974203231', '\x93ce055d4b34cf75e239cfe2b556aaa115');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x4fe3a240470dc4bbc08ede9740d3df10ebcac44242bd5810e583d0fefcc362d3', '\xc40b6b6465706f736974203233', '\x93ce055d4b52cf75e239cfe2b556aaa117');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xc299cf23ebb6018f8c67467abb540c3dd01673f5cb31b4ad640a988cd8fe8ab2', '\xc40b6b6465706f736974203332', '\x93ce055d4b94cf75e239cfe2b556aaa120');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x832894d939442ac6a088548f646ad5dda5c0db80e446cbb594dec5748239a519', '\xc40b6b6465706f736974203234', '\x93ce055d4b56cf75e239cfe2b556aaa118');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x9b167362e761fde3e190751360d79271208deafbbd0624ae80bdd0339670d5b0', '\xc40a6b6465706f7369742035', '\x93ce055d4ab7cf75e239cfe2b556aaa105');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xf74a98a356993b544cb5795478a53875144e096f33e421d658bb4cca9d895612', '\xc40b6b6465706f736974203430', '\x93ce055d4c0ecf75e239cfe2b556aaa128');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\x78efd704b708e84e020afc319aa2ac6e083bd8ada549087fb2e0766c2e288707', '\xc40b6b6465706f736974203130', '\x93ce055d4ad0cf75e239cfe2b556aaa10a');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xc44a23a42bb921312eb08aecee99bd2592c91c279f7462c2c21c9a8e60c23d87', '\xc4046b626164', '\x83a76f7574636f6d6581a56572726f72c8026d030184a76d657373616765d92e7468652063616c6c6261636b20686173206661696c65642c20616e642068617320686164206e6f20656666656374a4636f6465a465786974ab726f6c6c65645f6261636bc3a6726561736f6e93a56572726f72d9522e2f737065632f737570706f72742f73746f726167652d6f6e63652f696e69742e6c75613a32373a20617474656d707420746f20616464206120276e756d62657227207769746820612027737472696e6727da01b7737461636b2074726163656261636b3a0a095b435d3a20696e206d6574616d6574686f642027616464270a092e2f737065632f737570706f72742f73746f726167652d6f6e63652f696e69742e6c75613a32373a20696e2066756e6374696f6e2027737065632e737570706f72742e73746f726167652d6f6e63652e68616e646c655f63616c6c270a09282e2e2e7461696c2063616c6c732e2e2e290a092e2f6c75612f706875622f6f6e63652f63616c6c6261636b2e6c75613a36343a20696e2066756e6374696f6e203c2e2f6c75612f706875622f6f6e63652f63616c6c6261636b2e6c75613a35383e0a095b435d3a20696e2066756e6374696f6e2027787063616c6c270a092e2f6c75612f706875622f6f6e63652f63616c6c6261636b2e6c75613a3238373a20696e2066756e6374696f6e2027706875622e6f6e63652e63616c6c6261636b2e72756e270a09282e2e2e7461696c2063616c6c732e2e2e290a092e2f6c75612f706875622f6f6e63652f7365727665722e6c75613a3139343a20696e2066756e6374696f6e2027706875622e6f6e63652e7365727665722e6469737061746368270a095b435d3a20696e203fa6646967657374cf481769c7b5d148a6a765787069726573ce055d4c1b');
INSERT INTO phub.record VALUES (862196101724089, '\x77616c6c6574', '\xd1a3cb500b2dd60926a137b15e6e27ffe2a149a0f3a87694f6d5c06db554081b', '\xc40b6b6465706f736974203338', '\x93ce055d4be6cf75e239cfe2b556aaa126');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x5bc094afb46bcc0a73d1937ac2952bb72d9c4e65b41e438079290e8f15fe5fa7', '\xc40e77036c6f67690000000000000047', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xae03a917d355b0b402f9533a641cd49ab893a27112de901f6a9ccfa421dbd6dc', '\xc40e77036c6f67690000000000000003', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x25135db2977571da6818c0804c6bff5bef676c189747ef3834f2b39e19e1b5cb', '\xc40e77036c6f67690000000000000004', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x50803f9d41c6ff053da9495036b34e17a9bbeef3f81130f76a67278f45faddb6', '\xc40e77036c6f67690000000000000013', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xdd9a3048465bb8b344a7716f91ceb54448e01cad3c8cde14868358394765b894', '\xc40e77036c6f67690000000000000061', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xca96e0923dda2396aa48e44ee35d9643e188591a56ecfbafed0bca147bd75b50', '\xc40e77036c6f67690000000000000001', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xbe85cf8f07b9b35b5c1f05381fcdac4376271a41cb56f1b678c226abbb6054b7', '\xc40e77036c6f67690000000000000005', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x30437a7c28d82342eefa6905962ae2136327490e4785a27da9a2646d180d834b', '\xc40e77036c6f67690000000000000029', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xfec0e3337c55074bd58a354456da468cf935eec8cf65ee2d7551afa3ede7a861', '\xc40e77036c6f6769000000000000004a', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x0b80326a60323e879133b93e54b18a8a7a38e9190e0219784a721970b1600137', '\xc40e77036c6f67690000000000000037', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x678e8a4b3b85d4810280713d7c2842d12475460098bfe3c72182792fe0e66023', '\xc40e77036c6f67690000000000000011', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x63802b40469a65e5cf10f31856b36e478556d6e7b583ceee9457c68417cf82f9', '\xc40e77036c6f67690000000000000018', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xe02707bdae4befbe8a6a2238d03ed32ea258420442b71a9d13d6761290ae7567', '\xc40e77036c6f6769000000000000004e', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xe89218d2c2c91caab5a6ef9f8537899d1ad8db5ebe8435b23a6f4b1e183fa7f0', '\xc40e77036c6f67690000000000000002', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x1887fa0750b5ca6e36447bcd1f44d228d5cc7dc077cbf613aca08c5bd6d4d705', '\xc40e77036c6f67690000000000000012', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x19c0d98787d2caf24c183a8aa3029259c1f5baaf1dac27f30b2a4b0fc1c182eb', '\xc40e77036c6f6769000000000000003e', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x260308dc418560f8dbc6916b3d671fe3be924a8268b32a3843b4a12f66154e4b', '\xc40e77036c6f6769000000000000001b', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x1d092002d2a2498480c76a44678a2e1f66493f49e02f2e905c70b0e65471ada8', '\xc40e77036c6f67690000000000000027', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x931bf7e7c7267ec32d989024ef2e25ca5286fa13633fb5eb3d602c22c73bd39d', '\xc40e77036c6f67690000000000000017', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x21738f19bde6d20ba6c2a96a06f5f8c171ce868dd1518921e4e04165e2026717', '\xc40e77036c6f67690000000000000006', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x5bfbad3d2805802d072c1c43632e61fc41a487aeded50e1e2d7e218846704953', '\xc40e77036c6f67690000000000000063', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x8899faab9c94963b119a19d19dc3032a41ca476312c29aa5920dc9c05c7ed5fe', '\xc40e77036c6f6769000000000000004f', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xc954d8fd98d9299494086376535cf8659a5d52c465e88f9bb953bfa05cd68379', '\xc40e77036c6f6769000000000000001a', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xab0d5f6443667d4a93703cea5a349cc4ddbf3d31e0382ef8254f7d6f1da5c491', '\xc40e77036c6f67690000000000000008', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x5d8e5e00fb3e796dbb532df3dd9434ff15a711559b86567d688f87268a056e2d', '\xc40e77036c6f6769000000000000002e', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xf3d2feddac1288370a2ec28bd65ec1b7ff6fd867a20c8ed54f609e77ac901273', '\xc40e77036c6f67690000000000000036', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x3bb1156f88619ca61977c65b1940284e2276ca09f1875d64e2141c161463dd05', '\xc40e77036c6f67690000000000000010', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x3e41a13fb8d8aab4f4d9ea9d2b3946b21c3eee4454563f23d29a0bd6961c5b36', '\xc40e77036c6f67690000000000000016', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xc6cabca83681a0739ec642d2bb317af3cc3528c640f5a9357742ea9df5164803', '\xc40e77036c6f67690000000000000022', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x0c35123daddd96493fd587fcde3b0636c29d1395a84f87c338db3fcbe53a09be', '\xc40e77036c6f67690000000000000052', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xeb86b79654c24434aee9f2d66027eacfae68b8fb5cd1f51ddb261f7c96cfeb19', '\xc40e77036c6f67690000000000000009', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xf8686a54c7ee0e5bbf24235cbb8952a4c17e3b705dbe90de70c46339566088bb', '\xc40e77036c6f67690000000000000032', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xbeeefafb7dc44eeb9c3d815e428a94b72c2cb2ef0c147952f84cb8cd9af3eebf', '\xc40e77036c6f67690000000000000030', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xeeba8edd6face3ed86a8f18f3fad5079787a6a3256ad8dc4a06246509cac7b7a', '\xc40e77036c6f6769000000000000004b', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x9f4693348212b7954c0a6daf4f895d059c64264d1ca96e7fc5a4d02c53c9fa22', '\xc40e77036c6f67690000000000000051', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xa21ed1109ec3091331e3a5cc70b745541c6bf890b329aafc6c9f8bd9cddc308e', '\xc40e77036c6f6769000000000000000b', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x2aba4344192af38293b58e801b26a4c6714f9e17f29f867210a4302673e2bbb8', '\xc40e77036c6f6769000000000000004c', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xdedaf9e293bb2990b336dbaa80a9d14170a0a0d572250da11620877b670f1023', '\xc40e77036c6f67690000000000000064', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x84046cb44230f7b5fe54545d0eb486824dad13b08afd63befcae4ffe5de579e5', '\xc40e77036c6f67690000000000000021', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x78e7b31190fba71b2440cff1f391a5ae661a60fd02a0ef892f6136e345005f59', '\xc40e77036c6f67690000000000000007', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x020dcebe90d1327e4cc1e71e32b831f48d48866c455bcb2cf378805d1c4dfa38', '\xc40e77036c6f67690000000000000038', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xce06b85d7eb2b574e0f12fdf48c48a311973dc21cea42cfda39c650ac52eec18', '\xc40e77036c6f67690000000000000060', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x80941b3f833978328d863439bb1bfdd41f81ab15e3533687c6076668741ab8ea', '\xc40e77036c6f67690000000000000028', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x08169d83806f87491e219f73f269d9bd92d0f5256c00aa96a422b209aadbc00f', '\xc40e77036c6f67690000000000000040', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xb47a7e99f1db4198bff4ef13aee87ea9ad2b29198d98636186d02ec9a6d4f276', '\xc40e77036c6f6769000000000000005f', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x8dc86ce390684cb6acff7f300b2cdc59646723a4efe24e140ee9f56e5334f7ac', '\xc40e77036c6f67690000000000000055', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xe4a4aa9eaec9967a3fb91c0119f4415d36d6dfc8fa851e2eb48549205867d3ab', '\xc40e77036c6f6769000000000000005a', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x48dbf60485502b3df126af6b8b8966922583b2b6a31e7b37f06ca768f19298a6', '\xc40e77036c6f67690000000000000059', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xb520cafd59d027e3dfe7c14137178a4687e4bee788a826382636fa87452981f7', '\xc40e77036c6f6769000000000000005d', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x468a5b7638aa3e542f09c12734b4fb18643ea6bd519a4ffb1e712fd4d560c3ae', '\xc40e77036c6f6769000000000000005b', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x3c7540aa40fb16f3c9bd17ddb66fb17da77bcdb0da868e9437032507edeb9404', '\xc40e77036c6f6769000000000000005c', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x6eb121729d012fc4e0ff8185af587ff86f6171a8847dd6a8d7c3c3a43c9f7625', '\xc40e77036c6f6769000000000000001d', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x4589dd65f4ab4d16972ee5f43b221d72b4eeb723dd4d9723abc3c27c475f4a97', '\xc40e77036c6f6769000000000000000f', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xaa828686075ca9cc68535c4e7c3b1b3e5a334449a43cb199ac8fdde05ad61581', '\xc40e77036c6f6769000000000000005e', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xb9fe7209c87168abfc8c12861e5b4bf176ef116383def6d45ff0fa746fe88833', '\xc40e77036c6f6769000000000000003f', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xaf39bbb7c73b6c49ba0d33faafefe7cb774eb8ede96723e43079abd4888d06d7', '\xc40157', '\x82ab636f6c6c656374696f6e7383a56974656d7383a46c61737400a562797465730ba5636f756e7401a573686f727483a46c61737402a56279746573cd04c6a5636f756e7402a36c6f6783a46c61737464a56279746573cd0b54a5636f756e7464a87265766973696f6ecf22fe242e1c83d3e1');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x1f541db1c29813f391566f763f5e3575d8f549d0ebf200da8066e1d8bec1d630', '\xc40e77036c6f6769000000000000002d', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x8d9eb5a58e10164f0ec61114591ea7949da2d923b4fc101997a9be634a8eca59', '\xc40e77036c6f6769000000000000000c', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xf46ff14b86cb8cd40d34c16bac65523c8c76385670a7c454dc02ed814a60240d', '\xc40e77036c6f67690000000000000058', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xd916d35c662864607444915ae4498ae204dc5eac7208d8d5ce37ecd73b3a84d4', '\xc40e77036c6f67690000000000000056', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xbb18c675c5372e2d1a4825533fb6e359b82457a9e9c76ad8f739fa0b97e294b9', '\xc40e77036c6f6769000000000000003a', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x7081f2c1de78eaa51af4c55c9831fe36399753b84086690cca7b98df5132b289', '\xc40e77036c6f6769000000000000000a', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x93a352a2ba527a616707e6139dbc092f51b4f89906ea03fb586c92faefb38474', '\xc40e77036c6f67690000000000000025', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xc85e1ea22ff0144696960ba744ee26a37066bc3b824bc839cce66f6a37843f37', '\xc40e77036c6f67690000000000000057', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x71a05d693fc9e22718ae3ae8fa357c5b6371dc36262d4fb1d8ece232d2fbf7ef', '\xc40e77036c6f6769000000000000003c', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xb4c59f97e11cdcab53f1cb29948601b46ce79e0c2ecb1559590d1e8ea5d80c45', '\xc40e77036c6f67690000000000000045', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xd7d7473e97f55bba1fe708876db6ca264aa3d788e41a30e209e7b38bc29f17eb', '\xc40e77036c6f67690000000000000054', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xad029d151b3c5fe51c889423ffbc0df42f558521ea7ee89fc2129563c1cc9ec1', '\xc40e77036c6f67690000000000000053', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x26a2e59a0c44bfa3312f8c36d35e4a978af6fa10ef4216cfac9f114de0e69788', '\xc40e77036c6f67690000000000000050', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x4ef6eaa209c8184f19707593556e075bb7d2369d51947bfced8d286e88e1f20b', '\xc40e77036c6f67690000000000000034', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x644d327bb30922d897720e2db07226e447e31bde469564ea0a117681e2f36905', '\xc40e77036c6f6769000000000000001e', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x69fd773c22cb22f32b68b5abb039abff357a4835e14433b26c6fab1a25545c9c', '\xc40e77036c6f67690000000000000049', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x1b39d474722aea83dfa8b90809b5e05fa6c413c6f68039ce5a40575c2197654f', '\xc40e77036c6f67690000000000000014', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x7a9750a853880b03982427fbe2e6576a01ab3a4c2903d037dc8183febcf55446', '\xc40e77036c6f6769000000000000002c', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x776b75e54f52e989d0f40e9b35846c214aa579814f8639d4094bde1f0169442a', '\xc40e77036c6f67690000000000000046', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x4ac7b5c19f70591b7db536205fcb1c9b05995f231f5a8753f7823ca7e69e9696', '\xc40e77036c6f6769000000000000001f', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xe7243da20c058f750c8debcb42842f02458a0b01835b0ca56eab271fc0ce0b5a', '\xc40e77036c6f67690000000000000044', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x6d4f4ee5cc446f1b4f21e1f193b468b9c2ce96e5f3e51f80d675925d84aa5912', '\xc40e77036c6f67690000000000000043', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x86d5116f60e8d42b31efb8b28ca7c1406f933bd2baaf50f0df8730d438746df3', '\xc40e77036c6f6769000000000000003d', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x9e71f4457b998b2bab0a02a8021dc608f15fed9d32953ab476ea35276c878a8a', '\xc40e77036c6f67690000000000000042', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xa9b5f797cfbd10d875f180fdf2f3d78d34e95646b6f90cb214bd52ddcd3c5e77', '\xc40e77036c6f67690000000000000024', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xe538e1065a3bac4b41ce6ad21d9fc3a964e03e7aca7472648548787d97212a14', '\xc40e77036c6f67690000000000000041', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xd0484234f33cd9edac27addc627969e32401a2078695109aa33a60e1a5f24635', '\xc40e77036c6f6769000000000000003b', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xdee038d9ee0fd4eb7bb839facb911a1a6bf6f778b6f1e3579c53f3f3945cdc9e', '\xc40e77036c6f67690000000000000048', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x5d325393abb424722521620972b53118356bba3b2e2b0f81f6f61c24eb9522ad', '\xc40e77036c6f67690000000000000062', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x035f387983ddc4289c0c65e6c3ed6cd33219a41d36cb2865287c715da8d4113f', '\xc40e77036c6f67690000000000000020', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xdd8213762d339d99fd2ad07cdca7a3b39e8ce1f0f336251c19c12cc5f258da3c', '\xc40e77036c6f67690000000000000015', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x3ce759ba2f93a88f1238f543eaef211a399d256e4171393b21defe99f46bfe4d', '\xc40e77036c6f6769000000000000002b', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xa8631d8a3b9bcbe973e59f0fc97d3faa7ff31e77972f7b77eafb4741d2b8c380', '\xc40e77036c6f67690000000000000026', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xf15cff1ea75e5868ede68ac741fc8360aed58fdc9a3cd37ff8eb96c55325426a', '\xc40e77036c6f67690000000000000033', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x075df12e553d5072b59afffccf65d7d6c3a640a2f6b56ae93869166f8230772c', '\xc40e77036c6f6769000000000000002a', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xdf4834880e2bed65fb3bfbb4e5910d732b408a490dfe302ffb0ebd491651f7d8', '\xc40e77036c6f67690000000000000023', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xcc1c34f02d956a6ae1b5a3fe1a2e5ad8e218091274b9b250e77ae8dd950b5414', '\xc40e77036c6f6769000000000000002f', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x532b28f026d3082388855ae8ec03db663f65613a76a4d93d4ac1d424c7bcd0d7', '\xc40e77036c6f67690000000000000019', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xbaaadc038133267ffaba83fb22fa5a5d3fb31c5a7bba7825fad7112428f116f3', '\xc40e77036c6f67690000000000000031', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x7d7d5825df1cadc00b431b090fe6d1f9d4e39337dbf7e89263a4981f16cdb3f2', '\xc40e77036c6f6769000000000000004d', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xef5461866ff074c06e7dbf55f3e827f0180f5b64ca458ff60cefe02a800e8a36', '\xc40e77036c6f6769000000000000000e', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x21963fb5000ad7d0e62db95abde96ff3b5dde377896dcf325a50636a16ab1cac', '\xc40e77036c6f6769000000000000001c', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x69b87fc0b2b1b02b874223af0b5165d731dff2e738b95b2b0afe3b32b027aabe', '\xc40e77036c6f67690000000000000035', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x644bf165ac7258bffd745ece0eebba386f29e4f10e4435150a52668363ae94d2', '\xc40e77036c6f6769000000000000000d', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xca5f998b4466d1bf587d47a2e254c4bf058eaad52f20d458a58f43c8d67c029f', '\xc40e77036c6f67690000000000000039', '\x9201b5b47878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xfbdaaa0b64d71ee98f0a346ca4679d6692be2b0611f3021ef6495420d322d68d', '\xc410770573686f7274690000000000000002', '\x9201da025bda0258787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\x1cb9333d81b6c4547b1514b6a0022e98320d36a944c3a7c997b0bf10bc3f46ad', '\xc410770573686f7274690000000000000001', '\x9201da025bda0258787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878');
INSERT INTO phub.record VALUES (3612061041170717, '\x7368656c663a73616d706c65', '\xd45659dc59dc6e045c6c216ae9786d99c91f538d59dda251c678d5bdd9006632', '\xc40c77056974656d73736e616d65', '\x9201a7a673616d706c65');

INSERT INTO phub.static VALUES (862196101724089, 1, 512484478833377867, '\x73746f70706564');
INSERT INTO phub.static VALUES (862196101724089, 1, 512484478833377867, '\x737461746963');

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

ALTER TABLE ONLY phub.record
    ADD CONSTRAINT record_pkey PRIMARY KEY (hub, id, digest);

ALTER TABLE ONLY phub.session
    ADD CONSTRAINT session_pkey PRIMARY KEY (id);

ALTER TABLE ONLY phub.static
    ADD CONSTRAINT static_pkey PRIMARY KEY (hub, id);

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

