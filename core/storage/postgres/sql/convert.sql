-- The conversions to formats 3, 4 and 5, which have the tables of format 2. Their rows may be ones
-- that 0.3.0, 0.5.0 and 0.10.0 would misread, so each begins only when no hub has such a session.

-- Release 0.2.0 cannot work beside this one.
drop function if exists phub.write, phub.read;
drop function if exists phub.convert_4;

-- Refuses a session that has just been inserted, if its node cannot read the format. The insertion
-- has waited for a conversion to format 3 that was under way, and the lock waits for a later one.
create or replace function phub.admit(readable bigint) returns void language plpgsql as $$
begin
  if readable < 5 then perform pg_advisory_xact_lock_shared(1885893987); end if;
  if readable < (select version from phub.format) then
    raise 'the schema phub has format %, which this release of phub cannot read. Upgrade this node',
      (select version from phub.format);
  end if;
end $$;

-- The sessions that keep the schema from a later format.
create or replace view phub.old_sessions as
  select s.id, encode(name, 'escape') as hub, encode(node, 'escape') as node
  from phub.session s join phub.hub h on h.id = s.hub
  where s.outcome < (select case when version < 3 then '\x03'::bytea else '\x05' end from phub.format)
    and exists (select from phub.batch where session = s.id);

-- Raises the format to 3 if that is possible now, and returns it. Rewrites no table.
create or replace function phub.convert() returns int
language plpgsql set lock_timeout = '200ms' as $$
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

-- For how long each old session has been seen with this batch. No format needs the table.
create table if not exists phub.old_batch (
  session bigint primary key,
  number bigint not null,
  seen timestamptz not null default now(),
  silence interval not null default '0'
);

-- A node writes a batch each second. Nobody else would close the session of a crashed node if its
-- whole hub is down. A long time between two looks may have been an outage of the database.
create or replace function phub.close_silent_sessions() returns void language plpgsql as $$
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

-- The same for a restore, whose refusal would roll phub.old_batch back. It waits for the rest of
-- the minute, takes no lock meanwhile, and gives up as soon as an old session writes.
-- It needs a transaction of its own, or the closed sessions would stay locked during the restore.
create or replace function phub.await_silent_sessions() returns void language plpgsql as $$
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

-- A publication refuses the update of the format otherwise. This lock is best taken early, because
-- the transaction of a restore would keep it for long.
create or replace function phub.identify_format() returns void language plpgsql as $$
begin
  if (select relreplident from pg_class where oid = 'phub.format'::regclass) = 'f' then return; end if;
  lock table phub.format nowait;
  alter table phub.format replica identity full;
end $$;

do $$
begin
  perform phub.identify_format();
exception when lock_not_available or insufficient_privilege then
end $$;

-- PH_DB_CONVERT. Without `insists` it waits for no lock.
create or replace function phub.convert_to(wanted bigint, insists boolean) returns int
language plpgsql as $$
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
