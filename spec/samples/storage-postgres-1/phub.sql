-- A hub in format 1, as pg_dump wrote it. Every later release has to open it. Do not change this file.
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

CREATE FUNCTION phub.attach(hub_name bytea, OUT hub_id bigint, OUT is_new boolean, OUT place bigint) RETURNS record
    LANGUAGE plpgsql
    AS $$
begin
  insert into phub.hub values (1 + floor(random() * 2 ^ 52), hub_name) on conflict (name) do nothing;
  is_new := found;
  select id into strict hub_id from phub.hub where name = hub_name;
  select oid::bigint into strict place from pg_database where datname = current_database();
  if has_function_privilege('pg_control_system()', 'execute') then
    place := hashint8extended(place, (select system_identifier from pg_control_system()));
  end if;
end $$;

CREATE FUNCTION phub.ends_with_release(due bigint, lingers boolean, has_state boolean) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $$select (due = -1 and not lingers) or (due = -2 and not has_state)$$;

CREATE FUNCTION phub.read(h bigint, me bigint, number bigint, kinds bigint[], ids bytea[], ns bigint[], ms bigint[]) RETURNS TABLE(op bigint, kind bigint, x bigint, y bigint, z bigint, a bytea, b bytea)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET lock_timeout TO '4s'
    AS $$
declare
  none constant bytea := '';
  zero constant bigint := 0;
  never constant bigint := 9223372036854775807;
  place int;
begin
  if pg_is_in_recovery() then
    raise 'the server is a standby' using errcode = 'read_only_sql_transaction';
  end if;
  if me <> 0 and not exists (select from phub.session where id = me and batch = number) then
    return;
  end if;
  return query select zero, zero, zero, zero, zero, none, none;

  if kinds && '{20,21}' then -- FIND
    return query select i, zero + 1, coalesce(due, never), coalesce(static, -1), owner, spec,
        coalesce(meta, none)
      from unnest(kinds, ids) with ordinality u(k, id, i)
      join phub.child c on hub = h and c.id = u.id where k in (20, 21);
  end if;

  if 21 = any (kinds) then -- LOAD
    return query select i, zero + 2, zero, zero, zero, state, none
      from unnest(kinds, ids) with ordinality u(k, id, i)
      join phub.child c on hub = h and c.id = u.id where k = 21 and state is not null;
    return query select i, zero + 3, zero, zero, zero, key, value
      from unnest(kinds, ids) with ordinality u(k, id, i)
      join phub.record r on hub = h and r.id = u.id where k = 21;
  end if;

  if not kinds && '{22,23,24,25,26}' then return; end if;
  foreach place in array array_positions(kinds, 22) loop -- SESSIONS
    return query select zero + place, zero + 4, id, batch, started, node, none
      from phub.session where hub = h;
  end loop;
  foreach place in array array_positions(kinds, 23) loop -- MARKS
    return query select zero + place, zero + 5, due, zero, zero, id, none
      from phub.child where hub = h and owner = me and due = -1 order by owner, due, id;
  end loop;
  foreach place in array array_positions(kinds, 24) loop -- DUE
    return query select zero + place, zero + 5, due, zero, zero, id, none from phub.child
      where hub = h and owner = 0 and (due, id) > (ns[place], ids[place]) and due <= ms[place]
      order by due, id limit 1000;
  end loop;
  foreach place in array array_positions(kinds, 25) loop -- LIST
    return query select zero + place, zero + 5, coalesce(due, never), zero, zero, id, none
      from phub.child where hub = h and id > ids[place] order by id limit 1000;
  end loop;
  foreach place in array array_positions(kinds, 26) loop -- STOPS
    return query select zero + place, zero + 5, version, zero, zero, id, none from phub.static s
      where hub = h and version < ns[place] and hash <> 0
        and not exists (select from phub.child c where c.hub = h and c.id = s.id);
  end loop;
end $$;

CREATE FUNCTION phub.write(h bigint, me bigint, number bigint, node_name bytea, hub_started bigint, kinds bigint[], ids bytea[], ns bigint[], ms bigint[], a_bytes bytea[], b_bytes bytea[]) RETURNS bytea
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET lock_timeout TO '4s'
    AS $$
declare
  last bigint;
  o bytea;
  place int;
  code int;
begin
  if current_setting('synchronous_commit') = 'off' then
    perform set_config('synchronous_commit', 'on', true);
  end if;
  if number = 0 then
    insert into phub.session (id, hub, node, started) values (me, h, node_name, hub_started)
      on conflict do nothing;
    return '';
  end if;
  select batch, outcome into last, o from phub.session where id = me for update;
  if last = number then return o; end if;
  if last is distinct from number - 1 then return null; end if;
  o := decode(repeat('00', cardinality(kinds)), 'hex');

  if not kinds <@ '{6,7}' then
    -- All batches lock rows in the order of their ids.
    perform from (select distinct id from unnest(ids) id order by id) u,
      lateral (select from phub.child c where hub = h and c.id = u.id for update) locked;

    -- CLOSE. A session that is locked is in use, or is being closed.
    foreach place in array array_positions(kinds, 12) loop
      delete from phub.session where id = (select id from phub.session
        where id = ns[place] and hub = h and ms[place] in (-1, batch) for update skip locked);
      if found then
        delete from phub.child where hub = h and owner = ns[place] and due is not null
          and phub.ends_with_release(due, lingers, state is not null);
        update phub.child set owner = 0, due = case when due = -1 then -1 else 0 end
          where hub = h and owner = ns[place] and due is not null;
      end if;
      if not exists (select from phub.session where id = ns[place]) then
        o := set_byte(o, place - 1, 1);
      end if;
    end loop;

    if 1 = any (kinds) then -- CREATE
      for place, code in
        with u as (select * from unnest(kinds, ids, ns, a_bytes, b_bytes) with ordinality
          u(k, id, n, a, b, i) where k = 1),
        made as (insert into phub.child (hub, id, start, owner, due, spec, meta)
          select h, id, n, me, -3, a, nullif(b, '') from u order by id
          on conflict do nothing returning id)
        select i, case when id in (select id from made) then 1 else coalesce((
          select case when due is null or due > 0 then 4
            when due = 0 or (due = -2 and state is not null) then 0 end
          from phub.child c where hub = h and c.id = u.id), 2) end from u
      loop o := set_byte(o, place - 1, code); end loop;
    end if;

    if 2 = any (kinds) then -- ABANDON
      delete from phub.child c using unnest(kinds, ids, ns, ms) u(k, id, n, m)
        where k = 2 and m = 1 and hub = h and c.id = u.id and start = n and state is null
          and (due + 0 = -3 or owner + 0 = 0);
      update phub.child c set owner = owner * m, due = -2 * m
        from unnest(kinds, ids, ns, ms) u(k, id, n, m)
        where k = 2 and hub = h and c.id = u.id and start = n
          and case when m = 1 then due = 0 and state is null else due = -3 end;
    end if;

    if 3 = any (kinds) then -- STOP
      for place in
        delete from phub.child c using unnest(kinds, ids, ns) with ordinality u(k, id, n, i)
        where k = 3 and hub = h and c.id = u.id and n in (0, start)
          and (due + 0 = -3 or (owner + 0 = 0 and not lingers)) returning i
      loop o := set_byte(o, place - 1, 1); end loop;
      for place, code in
        with u as (select * from unnest(kinds, ids, ns) with ordinality u(k, id, n, i) where k = 3),
        marked as (update phub.child c set due = -1 from u
          where hub = h and c.id = u.id and n in (0, start) and due is distinct from -1 returning i)
        select i, 3 from marked union all
        select i, 2 from u join phub.child c on hub = h and c.id = u.id
          where n in (0, start) and due + 0 = -1
      loop o := set_byte(o, place - 1, code); end loop;
    end if;

    if kinds && '{5,13}' then -- DECLARE, and PROPOSE before its claim
      with u as (select * from unnest(kinds, ids, ns, ms, a_bytes, b_bytes) u(k, id, n, m, a, b)
        where k in (5, 13)),
      fresh as (insert into phub.static as s (hub, id, version, hash)
        select h, id, n, m from u order by id
        on conflict (hub, id) do update set version = excluded.version, hash = excluded.hash
          where s.version < excluded.version and s.hash <> excluded.hash returning id)
      insert into phub.child (hub, id, due, static, spec, meta)
        select h, id, 0, n, a, nullif(b, '') from u where id in (select id from fresh) order by id
        on conflict do nothing;
      update phub.static s set version = n from unnest(kinds, ids, ns) u(k, id, n)
        where k in (5, 13) and hub = h and s.id = u.id and version < n;
      update phub.child c set static = n, spec = a, meta = nullif(b, '')
        from unnest(kinds, ids, ns, a_bytes, b_bytes) u(k, id, n, a, b)
        where k in (5, 13) and hub = h and c.id = u.id and static < n and owner + 0 in (0, me);
    end if;

    if kinds && '{4,5}' then -- CLAIM
      for place, code in
        with u as (select * from unnest(kinds, ids) with ordinality u(k, id, i) where k in (4, 5)),
        taken as (update phub.child c set owner = me, due = case when due = -1 then -1 else 0 end
          from u where hub = h and c.id = u.id and (owner + 0 in (0, me) or due + 0 = -3)
          returning i)
        select i, case when i in (select i from taken) then 1 else 2 end
          from u join phub.child c on hub = h and c.id = u.id
      loop o := set_byte(o, place - 1, code); end loop;
    end if;

    if 8 = any (kinds) then -- RESPEC
      for place in
        update phub.child c set spec = a
        from unnest(kinds, ids, a_bytes) with ordinality u(k, id, a, i)
        where k = 8 and hub = h and c.id = u.id and owner + 0 in (0, me) returning i
      loop o := set_byte(o, place - 1, 1); end loop;
    end if;

    if kinds && '{9,10}' then -- DELETE and RELEASE
      for place in
        delete from phub.child c using unnest(kinds, ids) with ordinality u(k, id, i)
        where k in (9, 10) and hub = h and c.id = u.id and owner + 0 = me and due + 0 <> -3
          and (k = 10 or phub.ends_with_release(due, lingers, state is not null)) returning i
      loop o := set_byte(o, place - 1, 1); end loop;
      for place in
        update phub.child c
        set owner = 0, due = case when due = -1 then -1 else nullif(n, 9223372036854775807) end
        from unnest(kinds, ids, ns) with ordinality u(k, id, n, i)
        where k = 9 and hub = h and c.id = u.id and owner + 0 = me and due + 0 <> -3 returning i
      loop o := set_byte(o, place - 1, 1); end loop;
    end if;

    if kinds && '{10,11}' then -- UNLIST
      update phub.static s set version = n, hash = 0 from unnest(kinds, ids, ns) u(k, id, n)
        where k in (10, 11) and hub = h and s.id = u.id and version < n;
    end if;
  end if;

  if 6 = any (kinds) then -- SAVE
    for place in
      update phub.child c set state = a, lingers = m = 1
      from (select * from unnest(kinds, ids, ms, a_bytes) with ordinality u(k, id, m, a, i)
        where k = 6 order by id) u
      where hub = h and c.id = u.id and owner + 0 = me and due + 0 <> -3 returning i
    loop o := set_byte(o, place - 1, 1); end loop;
  end if;

  if 7 = any (kinds) then -- RECORD: the last change of each key counts
    with u as (select distinct on (u.id, a) u.id, a, b
      from unnest(kinds, ids, a_bytes, b_bytes) with ordinality u(k, id, a, b, i)
      join phub.child c on hub = h and c.id = u.id
      where k = 7 and owner + 0 = me and due + 0 <> -3 order by u.id, a, i desc),
    removed as (delete from phub.record r using u
      where b = '' and hub = h and r.id = u.id and digest = sha256(a))
    insert into phub.record (hub, id, key, value) select h, id, a, b from u where b <> ''
      on conflict (hub, id, digest) do update set value = excluded.value;
  end if;

  update phub.session set batch = number, outcome = o, node = node_name where id = me;
  return o;
end $$;

SET default_tablespace = '';

SET default_table_access_method = heap;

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

CREATE TABLE phub.format (
    version integer NOT NULL
);

CREATE TABLE phub.hub (
    id bigint NOT NULL,
    name bytea NOT NULL
);

CREATE TABLE phub.record (
    hub bigint NOT NULL,
    id bytea NOT NULL,
    digest bytea GENERATED ALWAYS AS (sha256(key)) STORED NOT NULL,
    key bytea NOT NULL,
    value bytea NOT NULL
)
WITH (fillfactor='80');

CREATE TABLE phub.session (
    id bigint NOT NULL,
    hub bigint NOT NULL,
    node bytea NOT NULL,
    started bigint NOT NULL,
    batch bigint DEFAULT 0 NOT NULL,
    outcome bytea DEFAULT '\x'::bytea NOT NULL
)
WITH (fillfactor='20');

CREATE TABLE phub.static (
    hub bigint NOT NULL,
    version bigint NOT NULL,
    hash bigint NOT NULL,
    id bytea NOT NULL
);

INSERT INTO phub.child VALUES (2109330995860621, 0, 0, 0, NULL, false, '\x616c61726d', '\x82a5737461727492b2737065632e737570706f72742e616c61726da57374617274a764757261626c65c3', NULL, '\x86a6756e72656164cc86a9756e746f756368656401a57469636b7301a4646f6e6501a7616c746572656401a963616e63656c6c656401');
INSERT INTO phub.child VALUES (2109330995860621, 0, 0, 0, NULL, false, '\x636f756e746572', '\x82a5737461727492b4737065632e737570706f72742e636f756e746572a57374617274a764757261626c65c3', NULL, '\x82a16e04a5626567756eb073616d706c65403132372e302e302e31');
INSERT INTO phub.child VALUES (2109330995860621, 0, 0, 0, NULL, false, '\x6b6565706572', '\x81a5737461727492b3737065632e737570706f72742e6b6565706572a57374617274', NULL, '\x03');
INSERT INTO phub.child VALUES (2109330995860621, 0, 0, 0, NULL, false, '\x706c61696e', '\x81a5737461727493b4737065632e737570706f72742e636f756e746572a573746172749181a16e07', '\x81a3746167a673616d706c65', NULL);
INSERT INTO phub.child VALUES (2109330995860621, 0, 0, 0, 1, false, '\x737461746963', '\x82a5737461727492b4737065632e737570706f72742e636f756e746572a57374617274a764757261626c65c3', NULL, '\x82a5626567756eb073616d706c65403132372e302e302e31a16e00');

INSERT INTO phub.format VALUES (1);

INSERT INTO phub.hub VALUES (2109330995860621, '\x68');

INSERT INTO phub.record VALUES (2109330995860621, '\x616c61726d', DEFAULT, '\xa4646f6e65', '\x90');
INSERT INTO phub.record VALUES (2109330995860621, '\x616c61726d', DEFAULT, '\xa56c61746572', '\x940000cf00000480efcfc42acfffffffffffffffff');
INSERT INTO phub.record VALUES (2109330995860621, '\x616c61726d', DEFAULT, '\xa57469636b73', '\x90');
INSERT INTO phub.record VALUES (2109330995860621, '\x616c61726d', DEFAULT, '\xa6756e72656164', '\x940000cf000001a2b2e921c600');
INSERT INTO phub.record VALUES (2109330995860621, '\x616c61726d', DEFAULT, '\xa7616c7465726564', '\x90');
INSERT INTO phub.record VALUES (2109330995860621, '\x616c61726d', DEFAULT, '\xa963616e63656c6c6564', '\x90');
INSERT INTO phub.record VALUES (2109330995860621, '\x616c61726d', DEFAULT, '\xa9756e746f7563686564', '\x90');

INSERT INTO phub.static VALUES (2109330995860621, 1, 512484478833377867, '\x73746f70706564');
INSERT INTO phub.static VALUES (2109330995860621, 1, 512484478833377867, '\x737461746963');

ALTER TABLE ONLY phub.child
    ADD CONSTRAINT child_pkey PRIMARY KEY (hub, id);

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

ALTER TABLE ONLY phub.record
    ADD CONSTRAINT record_hub_id_fkey FOREIGN KEY (hub, id) REFERENCES phub.child(hub, id) ON DELETE CASCADE;

ALTER TABLE ONLY phub.session
    ADD CONSTRAINT session_hub_fkey FOREIGN KEY (hub) REFERENCES phub.hub(id);

