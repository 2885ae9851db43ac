-- The conversion to format 3, which has the tables of format 2. Its records may be ones that 0.3.0
-- would misread, so it begins only when no hub has a session of that release.

-- Release 0.2.0 cannot work beside this one.
drop function if exists phub.write, phub.read;

-- Refuses a session that has just been inserted, if its node cannot read the format. The insertion
-- has waited for a conversion that was under way.
create or replace function phub.admit(readable bigint) returns void language plpgsql as $$
begin
  if readable < (select version from phub.format) then
    raise 'the schema phub has format %, which this release of phub cannot read. Upgrade this node',
      (select version from phub.format);
  end if;
end $$;

-- The sessions that keep the schema at format 2.
create or replace view phub.old_sessions as
  select s.id, encode(name, 'escape') as hub, encode(node, 'escape') as node
  from phub.session s join phub.hub h on h.id = s.hub
  where s.outcome <> '\x03' and exists (select from phub.batch where session = s.id);

-- Raises the format as far as is possible now, and returns it. Rewrites no table.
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
