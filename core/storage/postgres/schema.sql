-- The tables of formats 2 to 5, which doc/dev/database.md describes. setup.c runs this file and
-- those in sql/ once, in one transaction.
--
-- In a schema of format 1 they only add what is missing. phub.convert changes the rest.

create table if not exists phub.format (version int not null);
insert into phub.format select 3 where not exists (select from phub.format);

create table if not exists phub.hub (
  id bigint primary key, -- random, so that it also tells databases apart. Negative: see phub.attach
  name bytea not null unique
);

create table if not exists phub.session (
  id bigint primary key,
  hub bigint not null references phub.hub,
  node bytea not null,
  started bigint not null,
  batch bigint not null default 0, -- -2: closed
  outcome bytea not null default '' -- one byte: the newest format that the node reads. Empty: 2
) with (fillfactor = 20);

-- Every write locks its session first, so the locks that follow cannot deadlock with a write.
lock phub.session in exclusive mode;

-- The last batch of each open session. `era` is number / 32. Because the key keeps changing, a
-- lookup meets few of the row's old versions, however many an open snapshot preserves.
create table phub.batch (
  session bigint not null references phub.session on delete cascade,
  era bigint not null default 0,
  number bigint not null default 0,
  outcome bytea not null default '',
  primary key (session, era)
) with (fillfactor = 20);

-- A save changes no indexed column, and finds room in its page.
create table if not exists phub.child (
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
create index if not exists child_due on phub.child (hub, owner, due, id) where due is not null;

-- Keys may be too long for an index.
create table if not exists phub.record (
  hub bigint not null,
  id bytea not null,
  digest bytea not null,
  key bytea not null,
  value bytea not null,
  primary key (hub, id, digest),
  foreign key (hub, id) references phub.child on delete cascade
) with (fillfactor = 80);
-- Leaves out the records of exactly_once, whose keys have MessagePack's binary type.
create index if not exists record_timers on phub.record (hub, id, sha256(key))
  where key not between '\xc4' and '\xc7';

-- A generated column in the primary key would stop logical replication.
create function phub.set_digest() returns trigger language plpgsql as $$
begin
  new.digest := sha256(new.key);
  return new;
end $$;
create trigger set_digest before insert on phub.record
  for each row execute function phub.set_digest();

create table if not exists phub.static (
  hub bigint not null,
  version bigint not null,
  hash bigint not null,
  id bytea not null,
  primary key (hub, id)
);

create table phub.fields (
  hub bigint not null,
  version bigint not null,
  type text collate "C" not null,
  id bytea not null,
  fields jsonb not null,
  primary key (hub, id),
  foreign key (hub, id) references phub.child on delete cascade
) with (fillfactor = 80);
-- The condition keeps the planner from using this index for a lookup by hub and id.
create index fields_version on phub.fields (hub, type, version) where type <> '';

-- A field sorts by these two. jsonb alone would compare strings in the database's collation.
create function phub.rank(v jsonb) returns jsonb language sql immutable parallel safe
as $$ select case when v is null then 'null' when jsonb_typeof(v) = 'string' then '""' else v end $$;
create function phub.text(v jsonb) returns text language sql immutable parallel safe
as $$ select case when jsonb_typeof(v) = 'string' then v #>> '{}' else '' end $$;

-- Identifies the database. The value differs in a restored dump and after pg_upgrade, but not in a
-- standby.
create function phub.place(out place bigint) language plpgsql stable as $$
begin
  select oid::bigint into strict place from pg_database where datname = current_database();
  if has_function_privilege('pg_control_system()', 'execute') then
    place := hashint8extended(place, (select system_identifier from pg_control_system()));
  end if;
end $$;

-- Fails unless a second connection may query the fields of this hub.
create function phub.verify(h bigint, place bigint) returns void language plpgsql stable as $$
begin
  if pg_is_in_recovery() then
    raise 'the server is a standby' using errcode = 'read_only_sql_transaction';
  elsif place <> phub.place() or not exists (select from phub.hub where id = h) then
    raise 'the connection leads to another database than that of the hub';
  elsif getdatabaseencoding() <> 'UTF8' then
    raise 'actors need a database with the encoding UTF8, not %', getdatabaseencoding();
  end if;
end $$;
