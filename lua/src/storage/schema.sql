-- Format 1 of the schema phub. core/hub/database.h describes the operations and their numbers, and
-- doc/postgresql.md the tables. postgres.c runs this file once, in a transaction.

create table phub.format (version int not null);
insert into phub.format values (1);

create table phub.hub (
  id bigint primary key, -- random, so that it also tells databases apart
  name bytea not null unique
);

create table phub.session (
  id bigint primary key,
  hub bigint not null references phub.hub,
  node bytea not null,
  started bigint not null,
  batch bigint not null default 0,
  outcome bytea not null default ''
) with (fillfactor = 20);

-- A save changes no indexed column, and finds room in its page.
create table phub.child (
  hub bigint not null,
  start bigint not null default 0,
  owner bigint not null default 0,
  due bigint,
  static bigint,
  lingers boolean not null default false,
  id bytea not null,
  spec bytea not null,
  meta bytea,
  state bytea,
  primary key (hub, id)
) with (fillfactor = 80);
create index child_due on phub.child (hub, owner, due, id) where due is not null;

-- Keys may be too long for an index.
create table phub.record (
  hub bigint not null,
  id bytea not null,
  digest bytea not null generated always as (sha256(key)) stored,
  key bytea not null,
  value bytea not null,
  primary key (hub, id, digest),
  foreign key (hub, id) references phub.child on delete cascade
) with (fillfactor = 80);

create table phub.static (
  hub bigint not null,
  version bigint not null,
  hash bigint not null,
  id bytea not null,
  primary key (hub, id)
);

-- The id of a hub, which is added if it is new. `place` differs in a restored dump, but not in a
-- standby.
create function phub.attach(hub_name bytea, out hub_id bigint, out is_new boolean, out place bigint)
language plpgsql as $$
begin
  insert into phub.hub values (1 + floor(random() * 2 ^ 52), hub_name) on conflict (name) do nothing;
  is_new := found;
  select id into strict hub_id from phub.hub where name = hub_name;
  select oid::bigint into strict place from pg_database where datname = current_database();
  if has_function_privilege('pg_control_system()', 'execute') then
    place := hashint8extended(place, (select system_identifier from pg_control_system()));
  end if;
end $$;

create function phub.ends_with_release(due bigint, lingers boolean, has_state boolean)
returns boolean language sql immutable
as 'select (due = -1 and not lingers) or (due = -2 and not has_state)';

-- The plans must not depend on statistics: a table that was empty a moment ago may be huge.
-- A client gives up after 5 s and connects again, so no statement may wait longer for a lock.
create function phub.write(h bigint, me bigint, number bigint, node_name bytea, hub_started bigint,
  kinds bigint[], ids bytea[], ns bigint[], ms bigint[], a_bytes bytea[], b_bytes bytea[])
returns bytea language plpgsql
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
set enable_bitmapscan = off set jit = off set plan_cache_mode = force_generic_plan
set lock_timeout = '4s' as $$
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

-- Being stable, the function reads from one snapshot. It takes no locks, so a client that is slow
-- to fetch the rows delays nobody.
create function phub.read(h bigint, me bigint, number bigint,
  kinds bigint[], ids bytea[], ns bigint[], ms bigint[])
returns table (op bigint, kind bigint, x bigint, y bigint, z bigint, a bytea, b bytea)
language plpgsql stable
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
set enable_bitmapscan = off set jit = off set plan_cache_mode = force_generic_plan
set lock_timeout = '4s' as $$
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
