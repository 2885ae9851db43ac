-- The id of a hub, which is added if it is new. A negative id is the mark of an unfinished restore.
-- Nodes of every release call this function, so all of them refuse a marked hub.
create or replace function phub.attach(hub_name bytea,
  out hub_id bigint, out is_new boolean, out place bigint)
language plpgsql as $$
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
