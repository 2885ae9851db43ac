/* Checks that a backup has exactly the segments of idempotency keys that its indexes list. */
#include "context/context.h"
#include "hub/host/backup.h"
#include "storage/backup.h"
#include "storage/keys/sealing.h"
#include "wire/reader.h"

static bool parse_intact_index(ph_key key, ph_key value, lph_key_index *x) {
  ph_reader r;
  const uint8_t *name;
  size_t length;
  ph_reader_init(&r, key.p, key.n);
  if (ph_r_bin(&r, &name, &length, LPH_INDEX_NAME)) return false;
  if (length != LPH_INDEX_NAME || name[0] != PH_INDEX_LETTER) return false;
  return !lph_index_parse((ph_key){name, length}, value, x) && lph_index_is_intact(x);
}

/* A segment and its mention in an index cancel each other, in either order. */
static void match_segment(lua_State *L, ph_key id, ph_segment_name name, bool is_mention) {
  lua_pushlstring(L, (const char *)&name, sizeof name);
  lua_pushlstring(L, id.p, id.n);
  lua_concat(L, 2);     /* key */
  lua_pushvalue(L, -1); /* key, key */
  bool has_counterpart = lua_rawget(L, 2) == (is_mention ? LUA_TBOOLEAN : LUA_TSTRING);
  lua_pop(L, 1); /* key */
  if (has_counterpart)
    lua_pushnil(L);
  else if (is_mention)
    lua_pushlstring(L, id.p, id.n);
  else
    lua_pushboolean(L, false);
  lua_rawset(L, 2);
}

/* match_segments(entries of a backup, table). The table's values become the child's id for each
 * missing segment, and false for each unlisted one. An incomplete last entry is ignored. */
static int match_segments(lua_State *L) {
  ph_key entries;
  entries.p = luaL_checklstring(L, 1, &entries.n);
  luaL_checktype(L, 2, LUA_TTABLE);
  for (ph_backup_entry e; ph_backup_take_entry(&entries, &e);) {
    lph_key_index x;
    if (e.kind != 'R') continue;
    if (ph_is_segment_key(e.a)) match_segment(L, e.id, ph_segment_name_of(e.a), false);
    if (!parse_intact_index(e.a, e.b, &x)) continue;
    for (size_t i = 0; i < lph_index_count_segments(&x); i++)
      match_segment(L, e.id, lph_index_segment(&x, i).name, true);
  }
  return 0;
}

const luaL_Reg lph_segment_match_functions[] = {{"match_segments", match_segments}, {NULL, NULL}};
