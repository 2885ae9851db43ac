-- The view phub.states, which decodes MessagePack into the notation of `phub state get`
-- (lua/phub/command/state/json.lua). Nodes do not use it. Offsets count from 0.

-- Null if the bytes are not UTF-8, or contain NUL.
create function phub.utf8(bytes bytea) returns text language plpgsql stable strict as $$
begin
  return convert_from(bytes, 'UTF8');
exception when character_not_in_repertoire or untranslatable_character then
  return null;
end $$;

-- A big-endian integer, which has a sign only if it has eight bytes.
create function phub.unpack_int(bytes bytea, pos int, width int) returns bigint
language sql immutable
as $$ select ('x' || lpad(encode(substr(bytes, pos + 1, width), 'hex'), 16, '0'))::bit(64)::bigint $$;

create function phub.unpack_float(bits bigint, exponent_bits int, fraction_bits int) returns jsonb
language plpgsql immutable set extra_float_digits = 1 as $$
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
end $$;

create function phub.unpack_table(keys jsonb[], items jsonb[]) returns jsonb
language plpgsql stable as $$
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
end $$;

-- The value at an offset, and the offset after it.
create function phub.unpack_at(bytes bytea, inout pos int, out value jsonb)
language plpgsql stable as $$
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
end $$;

-- The offset of the version in a state's wrapper (lua/src/values/versioned.h), or null.
create function phub.version_at(state bytea) returns int language plpgsql immutable as $$
declare
  tag constant int := phub.unpack_int(state, 0, 1);
  pos constant int := case when tag between 199 and 201 then 1 + (1 << (tag - 199))
    when tag between 212 and 216 then 1 end;
begin
  return case when substr(state, pos + 1, 2) = '\x037f' then pos + 2 end;
end $$;

-- The last two functions return null for damaged bytes, so that one row cannot fail a query.
create function phub.state_version(state bytea) returns bigint language plpgsql stable strict as $$
declare
  pos constant int := phub.version_at(state);
begin
  if pos is null then return 1; end if;
  return (phub.unpack_at(state, pos)).value::bigint;
exception when data_exception then
  return null;
end $$;

create function phub.unpack(state bytea) returns jsonb language plpgsql stable strict as $$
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

create view phub.states as
  select coalesce(phub.utf8(h.name), encode(h.name, 'escape')) as hub,
    coalesce(phub.utf8(c.id), encode(c.id, 'escape')) as id,
    phub.state_version(c.state) as version, phub.unpack(c.state) as state, c.id as id_bytes
  from phub.child c join phub.hub h on h.id = c.hub where c.state is not null;
