-- PH_DB_AUDIT, PH_DB_ACCEPT and PH_DB_LOSSES: commits that a failover has undone. No format needs
-- these tables, and nodes of 0.9.0 fill the first one without knowing it.

-- The last batch of each session that was closed within a month.
create table if not exists phub.closed_session (
  id bigint primary key,
  batch bigint not null,
  closed_at timestamptz not null default now()
);
create index if not exists closed_session_age on phub.closed_session (closed_at);

-- The sessions that have lost commits, until an operator accepts that.
create table if not exists phub.loss (
  hub bigint not null,
  number bigint generated always as identity,
  session bigint not null,
  found_at timestamptz not null default now(),
  primary key (hub, number)
);

-- Whoever may use the sessions needs the same rights here.
do $grants$ declare
  r record;
begin
  for r in select a.privilege_type, a.grantee from pg_class c,
    aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) a where c.oid = 'phub.session'::regclass
  loop
    execute format('grant %s on phub.closed_session, phub.loss to %s', r.privilege_type,
      case when r.grantee = 0 then 'public' else r.grantee::regrole::text end);
  end loop;
end $grants$;

create or replace function phub.note_closed() returns trigger language plpgsql as $$
begin
  insert into phub.closed_session (id, batch) values (old.session, old.number) on conflict do nothing;
  delete from phub.closed_session where ctid = any (array(select ctid from phub.closed_session
    where closed_at < now() - interval '30 days' order by closed_at limit 10 for update skip locked));
  return null;
end $$;
create or replace trigger note_closed after delete on phub.batch
  for each row execute function phub.note_closed();

-- One statement reads both tables, because another node may be closing the session. A session that
-- is in neither has not reached this server at all.
create or replace function phub.audit(h bigint, target bigint, needed bigint) returns int
language plpgsql as $$
begin
  if needed <= coalesce((select max(number) from phub.batch where session = target),
    (select batch from phub.closed_session where id = target), -1)
  then return 1; end if;
  insert into phub.loss (hub, session) values (h, target);
  return 3;
end $$;
