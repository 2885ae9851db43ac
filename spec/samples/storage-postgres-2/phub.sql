-- Two running hubs in format 2, as pg_dump wrote them. Every later release has to open them. Do not change this file.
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
    elsif kinds[i] = 12 then
      outcome := phub.close(h, ns[i], ms[i]);
    end if;
    if outcome is null then
      outcome := phub.change(h, me, kinds[i], ids[i], ns[i], ms[i], a_bytes[i], b_bytes[i],
        may_wait);
      may_wait := may_wait and outcome <> 5;
    end if;
    if kinds[i] = 6 and outcome = 1 then saved := ids[i]; end if;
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
begin
  if (select version from phub.format) = 1 and not exists (select from phub.old_sessions) then
    lock phub.session in exclusive mode;
    set local lock_timeout = '20ms';
    if (select version from phub.format) = 1 and not exists (select from phub.old_sessions) then
      alter table phub.record alter digest drop expression;
      alter table phub.format replica identity full; -- a publication refuses the update otherwise
      update phub.format set version = 2;
    end if;
  end if;
  return (select version from phub.format);
exception when lock_not_available or insufficient_privilege then
  return 1;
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
  if found and (select version from phub.format) > 1 then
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
  updates_session boolean;
  ignored text;
begin
  -- These two last until the commit. A warning is the only sign that the standby lacks a commit.
  ignored := set_config('client_min_messages', 'warning', true);
  if current_setting('synchronous_commit') = 'off' then
    ignored := set_config('synchronous_commit', 'on', true);
  end if;
  if this_batch = 0 then
    perform phub.evict_previous(h, node_name);
    insert into phub.session (id, hub, node, started) values (me, h, node_name, hub_started)
      on conflict do nothing;
    if found then insert into phub.batch (session) values (me); end if;
    return '';
  end if;

  -- The lock is written to the log, so the commit of a repetition waits for the standby too.
  select node <> node_name or (select version from phub.format) = 1 into updates_session
    from phub.session where id = me for update;
  select number, outcome into previous, outcomes from phub.batch
    where session = me and era between (this_batch - 1) / 32 and this_batch / 32;
  if previous = this_batch then return outcomes; end if;
  if previous is distinct from this_batch - 1 then return null; end if;
  if updates_session then
    update phub.session set batch = this_batch, node = node_name where id = me;
  end if;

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
  WHERE ((s.batch <> '-2'::integer) AND (NOT (EXISTS ( SELECT
           FROM phub.batch
          WHERE (batch.session = s.id)))));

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

INSERT INTO phub.batch VALUES (3876631667155989831, 0, 9, '\x');
INSERT INTO phub.batch VALUES (4185873337305725909, 6, 205, '\x010000');

INSERT INTO phub.child VALUES (1627121264040482, 0, 4185873337305725909, 0, NULL, false, '\x706c61696e', '\x81a5737461727493b4737065632e737570706f72742e636f756e746572a573746172749181a16e07', '\x81a3746167a673616d706c65', NULL);
INSERT INTO phub.child VALUES (1627121264040482, 0, 4185873337305725909, 0, 1, false, '\x737461746963', '\x82a5737461727492b4737065632e737570706f72742e636f756e746572a57374617274a764757261626c65c3', NULL, '\x82a5626567756eb073616d706c65403132372e302e302e31a16e00');
INSERT INTO phub.child VALUES (1627121264040482, 0, 4185873337305725909, 0, NULL, false, '\x616c61726d', '\x82a5737461727492b2737065632e737570706f72742e616c61726da57374617274a764757261626c65c3', NULL, '\x86a57469636b7301a4646f6e6501a6756e72656164cd014ba9756e746f756368656401a7616c746572656402a963616e63656c6c656401');
INSERT INTO phub.child VALUES (830338299629057, 5661094472235656241, 3876631667155989831, 0, NULL, true, '\x6e6f74653a6669727374', '\x85a5737461727492b0706875622e6163746f722e7479706573a46e6f7465a772657374617274a97472616e7369656e74ab736c6565705f6166746572cdea60ac65786163746c795f6f6e6365c3a764757261626c65c3', NULL, '\x81a474657874a673616d706c65');
INSERT INTO phub.child VALUES (1627121264040482, 0, 4185873337305725909, 0, NULL, false, '\x636f756e746572', '\x82a5737461727492b4737065632e737570706f72742e636f756e746572a57374617274a764757261626c65c3', NULL, '\x82a16e05a5626567756eb073616d706c65403132372e302e302e31');
INSERT INTO phub.child VALUES (1627121264040482, 0, 4185873337305725909, 0, NULL, false, '\x6b6565706572', '\x81a5737461727492b3737065632e737570706f72742e6b6565706572a57374617274', NULL, '\x04');
INSERT INTO phub.child VALUES (1627121264040482, 7265793919765425817, 0, 1798438933092, NULL, true, '\x6f6e6365', '\x85a5737461727493b1737065632e737570706f72742e6f6e6365a5737461727491a46f6e6365a772657374617274a97472616e7369656e74ab736c6565705f6166746572cd03e8ac65786163746c795f6f6e6365c3a764757261626c65c3', NULL, '\x83a36c6f6790a26964a46f6e6365a16e07');

INSERT INTO phub.fields VALUES (830338299629057, 1, 'note', '\x6e6f74653a6669727374', '{"text": "sample"}');

INSERT INTO phub.format VALUES (2);

INSERT INTO phub.hub VALUES (1627121264040482, '\x68');
INSERT INTO phub.hub VALUES (830338299629057, '\x6163746f7273');

INSERT INTO phub.record VALUES (1627121264040482, '\x616c61726d', '\xd02b300c6890a7954bec4e8c81593fd455bbe6d77a8da7c202b62bf1ee3fb7ab', '\xa57469636b73', '\x90');
INSERT INTO phub.record VALUES (1627121264040482, '\x616c61726d', '\xb7ad6e203a4573417e7c53e01e0142fa9c32c650a94ff7fdc29b9d9b254b0e3d', '\xa4646f6e65', '\x90');
INSERT INTO phub.record VALUES (1627121264040482, '\x616c61726d', '\xdeb8ade896db70ca719cc1bf7702e09dc06c8e930671044282f2b43616e5af3f', '\xa56c61746572', '\x940000cf00000480efcfc42acfffffffffffffffff');
INSERT INTO phub.record VALUES (1627121264040482, '\x616c61726d', '\xd30e86242b3a112524461b31d2bf06b7f280fbbb8ef2cde0ba0e1c1aca8a35c1', '\xa9756e746f7563686564', '\x90');
INSERT INTO phub.record VALUES (1627121264040482, '\x616c61726d', '\x57e3922b0e1dde5d5987e6c26bf91c080704df73156174739a10c737e2a15a55', '\xa963616e63656c6c6564', '\x90');
INSERT INTO phub.record VALUES (1627121264040482, '\x616c61726d', '\x4780b636e5311e4498b2c69db136ea9c444165edf9fdd84606399bc0bee71cac', '\xa7616c7465726564', '\x90');
INSERT INTO phub.record VALUES (1627121264040482, '\x6f6e6365', '\xe96a5969890cd5efff87c21127bdb247df91f46ca11d99e2709e02ceb790a796', '\xc40143', '\x87a770726f63657373cf649de1c377715691a36e6f7700ac616c6c5f616e737765726564c3a477616c6ccf000001a2b998de64a26174ce002c524fa6706572696f64ce01b77400a774727573746564c3');
INSERT INTO phub.record VALUES (1627121264040482, '\x6f6e6365', '\x17e5b66dcd0eb0626f0ced6738f095cf0cb1ebb0ea7a97953d7eb5fac6642a9b', '\xc4076b73616d706c65', '\x93cf000000e8d65c8400d3c6d2b1f5c4001d89a107');
INSERT INTO phub.record VALUES (1627121264040482, '\x6f6e6365', '\xfc11e8f8f9ebf0dd81e572e25be236d89d08e3f68af0aec8873a410ed217f9c9', '\xaa00706875622e6b657973', '\x940000cf000001a2bb505264ce01b77400');
INSERT INTO phub.record VALUES (1627121264040482, '\x616c61726d', '\xadf940528e69aaf649996525ee80d7986b1a640fb0b27ea9fa3aae5c5e34e6b6', '\xa6756e72656164', '\x940000cf000001a2b998eed000');

INSERT INTO phub.session VALUES (4185873337305725909, 1627121264040482, '\x73616d706c6531403132372e302e302e31', 1798410132696, 0, '\x');
INSERT INTO phub.session VALUES (3876631667155989831, 830338299629057, '\x73616d706c6531403132372e302e302e31', 1798410132838, 0, '\x');

INSERT INTO phub.static VALUES (1627121264040482, 1, 512484478833377867, '\x73746f70706564');
INSERT INTO phub.static VALUES (1627121264040482, 1, 512484478833377867, '\x737461746963');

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
