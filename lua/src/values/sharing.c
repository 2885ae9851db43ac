#include "values/sharing.h"

#include "values/versioned.h"

static uint64_t hash_state(const void *p, size_t n) {
  return ph_hash(p, n, 0) >> 1; /* Lua has no larger integers */
}

ph_key lph_sharing_key(void) {
  static const uint8_t packed = LPH_SHARING_KEY; /* a positive fixint */
  return (ph_key){&packed, 1};
}

int lph_pack_state(lph_ctx *ctx, lua_State *L, int idx, uint32_t version, ph_buf *out,
                   ph_buf *record, char *path, size_t path_size) {
  ph_buf repeats;
  ph_buf_init(&repeats, ctx->env);
  lph_versioned_begin(out, version);
  int err = lph_pack_with_repeats(ctx, L, idx, out, &repeats, path, path_size);
  if (!err) lph_versioned_end(out, version);
  if (!err && ph_buf_size(&repeats)) {
    ph_w_array(record, 2);
    ph_w_uint(record, hash_state(ph_buf_at(out), ph_buf_size(out)));
    ph_w_bin(record, ph_buf_at(&repeats), ph_buf_size(&repeats));
  }
  ph_buf_deinit(&repeats);
  return !err && record->oom ? PH_ENOMEM : err;
}

/* ---- Restoring: a walk over the packed state, in step with its unpacked copy */

typedef struct walk {
  lph_ctx *ctx;
  lua_State *L;
  int tables;        /* stack index of the tables that were met so far, by number */
  uint32_t count;    /* of those */
  ph_reader repeats; /* those after the next one */
  uint32_t due;      /* the next repeat comes when `count` has reached this; 0: there is none */
  uint32_t number;   /* the table that it repeats */
} walk;

static void read_repeat(walk *w) {
  bool is_valid = ph_reader_left(&w->repeats) && ph_r_u32(&w->repeats, &w->due) == 0 &&
                  ph_r_u32(&w->repeats, &w->number) == 0 && w->number < w->due;
  if (!is_valid) w->due = 0;
}

/* True if the reader is at a table. Then `items` is at its first item. */
static bool open_table(ph_reader at, ph_token *header, ph_reader *items) {
  uint64_t kind;
  *items = at;
  if (ph_r_next(items, header)) return false;
  if (header->type == PH_T_EXT && header->ext == PH_EXT_OBJECT) {
    ph_reader_init(items, header->ptr, header->len);
    bool is_null = ph_r_uint(items, &kind) || kind == 0;
    if (is_null || ph_r_next(items, header)) return false;
  }
  return header->type == PH_T_ARRAY || header->type == PH_T_MAP;
}

static void walk_table(walk *w, const ph_token *header, ph_reader *items);

/* The table at that index has this item under the key on the top. Pops the key. */
static void walk_item(walk *w, int table, const ph_token *header, ph_reader *items) {
  lua_State *L = w->L;
  if (w->count == w->due) {
    lua_rawgeti(L, w->tables, (lua_Integer)w->number + 1);
    lua_rawset(L, table);
    read_repeat(w);
  } else if (lua_rawget(L, table) == LUA_TTABLE) {
    walk_table(w, header, items);
  }
  lua_settop(L, table);
}

/* The table is on the top. The bytes have been unpacked, so their depth is bounded. */
static void walk_table(walk *w, const ph_token *header, ph_reader *items) {
  lua_State *L = w->L;
  int table = lua_gettop(L);
  luaL_checkstack(L, 4, NULL);
  lua_pushvalue(L, table);
  lua_rawseti(L, w->tables, ++w->count);
  for (uint32_t i = 0; i < header->len && w->due; i++) {
    ph_reader key = *items, inner_items;
    ph_token inner;
    if (header->type == PH_T_MAP) (void)ph_r_skip(items);
    bool is_table = open_table(*items, &inner, &inner_items);
    (void)ph_r_skip(items);
    if (!is_table) continue;
    if (header->type == PH_T_ARRAY)
      lua_pushinteger(L, (lua_Integer)i + 1);
    else if (lph_unpack(w->ctx, L, &key))
      luaL_error(L, "not enough memory"); /* it has been unpacked before */
    walk_item(w, table, &inner, &inner_items);
  }
}

/* Moves the reader from the map of records to the value of this module's record. */
static bool find_record(ph_reader *in) {
  uint32_t count;
  ph_token key;
  if (!ph_reader_left(in) || ph_r_map(in, &count)) return false;
  for (; count > 0 && ph_r_next(in, &key) == 0; count--) {
    if (key.type == PH_T_UINT && key.u == LPH_SHARING_KEY) return true;
    (void)ph_r_skip(in);
  }
  return false;
}

/* False if the record is for another state. Later releases may append fields. */
static bool open_repeats(ph_reader record, ph_key state, ph_reader *repeats) {
  uint32_t fields;
  uint64_t hash;
  const uint8_t *list;
  size_t n;
  if (ph_r_array(&record, &fields) || fields < 2 || ph_r_uint(&record, &hash)) return false;
  if (hash != hash_state(state.p, state.n) || ph_r_bin(&record, &list, &n, UINT32_MAX))
    return false;
  ph_reader_init(repeats, list, n);
  return true;
}

bool lph_restore_sharing(lph_ctx *ctx, lua_State *L, ph_key saved) {
  ph_reader in, items;
  ph_token header;
  const uint8_t *state;
  size_t n;
  ph_reader_init(&in, saved.p, saved.n);
  if (ph_r_value(&in, &state, &n) || !find_record(&in)) return false;
  walk w = {.ctx = ctx, .L = L};
  if (!lua_istable(L, -1) || !open_repeats(in, (ph_key){state, n}, &w.repeats)) return true;
  lph_versioned root = lph_versioned_read(state, n);
  ph_reader_init(&in, root.value, root.len);
  if (!open_table(in, &header, &items)) return true;
  luaL_checkstack(L, 2, NULL);
  lua_newtable(L);
  w.tables = lua_gettop(L);
  lua_pushvalue(L, -2);
  read_repeat(&w);
  walk_table(&w, &header, &items);
  lua_settop(L, w.tables - 1);
  return true;
}
