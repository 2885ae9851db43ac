/* Sorts and compares the entries of backups: see doc/dev/backup_design.md.
 *
 * An entry's name is its child, its kind and, for a record, its key. Of several entries with one
 * name the last counts, and that may be a deletion. All strings here consist of whole entries. */
#include <string.h>

#include "base/index.h"
#include "base/sha256.h"
#include "context/context.h"
#include "hub/host/backup.h"
#include "hub/host/segment.h"
#include "storage/backup.h"
#include "storage/sqlite/sql.h"

#define SORTER  "phub.backup.sorter"
#define DIGESTS "phub.backup.digests"

enum { LOWER_CASE = 'a' - 'A', BATCH_BYTES = 1 << 20, FIRST_SLOTS = 1024 };

static const char KINDS[] = "XCSRW"; /* in the order of a restore */

typedef struct entry {
  ph_key bytes, id, key, value;
  int rank; /* in KINDS */
  bool is_record, is_deletion;
} entry;

static bool take(ph_key *in, entry *out) {
  ph_key all = *in;
  ph_backup_entry e;
  if (!ph_backup_take_entry(in, &e)) return false;
  bool is_deletion = e.kind & LOWER_CASE;
  const char *kind = memchr(KINDS, e.kind & ~LOWER_CASE, sizeof KINDS - 1);
  bool is_record = kind && *kind == 'R';
  *out = (entry){.bytes = {all.p, all.n - in->n},
                 .id = e.id,
                 .key = {e.a.p, is_record ? e.a.n : 0},
                 .value = e.b,
                 .rank = kind ? (int)(kind - KINDS) : -1, /* a restore refuses the entry */
                 .is_record = is_record,
                 .is_deletion = kind && is_deletion};
  return true;
}

/* Keys are compared by their digests, because a deletion has nothing else. */
static ph_key key_digest(lua_State *L, const entry *e, uint8_t out[PH_SHA256_BYTES]) {
  if (e->is_deletion || !e->is_record) return e->key;
  if (ph_sha256(e->key.p, e->key.n, out)) luaL_error(L, "SHA-256 has failed");
  return (ph_key){(const char *)out, PH_SHA256_BYTES};
}

static ph_key check_bytes(lua_State *L, int arg) {
  ph_key bytes;
  bytes.p = luaL_checklstring(L, arg, &bytes.n);
  return bytes;
}

void *lph_push_object(lua_State *L, size_t size, const char *type, const luaL_Reg *methods) {
  void *object = memset(lua_newuserdatauv(L, size, 0), 0, size);
  if (luaL_newmetatable(L, type)) {
    luaL_setfuncs(L, methods, 0);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
  }
  lua_setmetatable(L, -2);
  return object;
}

/* entries_length(bytes[, set]) -> how many of the first bytes are whole entries. The set gets the
 * ids of the children that have a damaged segment among those. */
static int entries_length(lua_State *L) {
  ph_key in = check_bytes(L, 1);
  size_t length = 0;
  bool checks = lua_istable(L, 2);
  for (entry e; take(&in, &e); length += e.bytes.n) {
    if (!checks || !ph_is_segment_key(e.key) || ph_is_body_of(e.key, e.value)) continue;
    lua_pushlstring(L, e.id.p, e.id.n);
    lua_pushboolean(L, true);
    lua_rawset(L, 2);
  }
  lua_pushinteger(L, (lua_Integer)length);
  return 1;
}

/* ---- A sorter. SQLite keeps its data in temporary files without names. */

typedef struct sorter {
  sqlite3 *sql;
  sqlite3_stmt *insert, *select;
  int code;    /* of the last step of `select`; 0: there was none */
  ph_buf last; /* the entry before the current row */
} sorter;

static int sorter_close(lua_State *L) {
  sorter *s = luaL_checkudata(L, 1, SORTER);
  sqlite3_finalize(s->insert);
  sqlite3_finalize(s->select);
  sqlite3_close(s->sql);
  ph_buf_deinit(&s->last);
  s->insert = s->select = NULL;
  s->sql = NULL;
  return 0;
}

static sorter *check_sorter(lua_State *L) {
  sorter *s = luaL_checkudata(L, 1, SORTER);
  luaL_argcheck(L, s->select, 1, "the sorter is closed");
  return s;
}

int lph_raise_temporary_error(lua_State *L, int code) {
  const char *place =
      sqlite3_temp_directory ? sqlite3_temp_directory : "TMPDIR (default: /var/tmp)";
  lua_pushfstring(L, "the temporary files in %s: %s", place, sqlite3_errstr(code));
  return lua_error(L);
}

/* sorter:add(entries) */
static int sorter_add(lua_State *L) {
  const sorter *s = check_sorter(L);
  ph_key in = check_bytes(L, 2);
  for (entry e; take(&in, &e);) {
    uint8_t digest[PH_SHA256_BYTES];
    lph_bind_bytes(s->insert, 1, e.id);
    sqlite3_bind_int(s->insert, 2, e.rank);
    lph_bind_bytes(s->insert, 3, key_digest(L, &e, digest));
    lph_bind_bytes(s->insert, 4, e.bytes);
    sqlite3_step(s->insert);
    int code = sqlite3_reset(s->insert);
    if (code) return lph_raise_temporary_error(L, code);
  }
  return 0;
}

static bool has_same_key(lua_State *L, const entry *a, const entry *b) {
  if (a->is_deletion == b->is_deletion) return ph_key_is(&a->key, b->key.p, b->key.n);
  uint8_t digest[PH_SHA256_BYTES]; /* only one of them needs it */
  ph_key x = key_digest(L, a, digest), y = key_digest(L, b, digest);
  return ph_key_is(&x, y.p, y.n);
}

/* sorter:read() -> the entries that count of the next children, or nil at the end */
static int sorter_read(lua_State *L) {
  sorter *s = check_sorter(L);
  luaL_Buffer batch;
  luaL_buffinit(L, &batch);
  if (!s->code) s->code = sqlite3_step(s->select);
  for (; s->code == SQLITE_ROW; s->code = sqlite3_step(s->select)) {
    ph_key row = lph_bytes_at(s->select, 0);
    ph_key before = {ph_buf_at(&s->last), ph_buf_size(&s->last)};
    entry e, last;
    if (!take(&row, &e)) return lph_raise_temporary_error(L, SQLITE_CORRUPT);
    bool is_same_child = take(&before, &last) && ph_key_is(&e.id, last.id.p, last.id.n);
    if (!is_same_child && luaL_bufflen(&batch) >= BATCH_BYTES) break;
    if (is_same_child && e.rank == last.rank && has_same_key(L, &e, &last)) continue;
    if (!e.is_deletion) luaL_addlstring(&batch, e.bytes.p, e.bytes.n);
    ph_buf_reset(&s->last);
    if (ph_buf_append(&s->last, e.bytes.p, e.bytes.n))
      return lph_raise_temporary_error(L, SQLITE_NOMEM);
  }
  if (s->code != SQLITE_ROW && s->code != SQLITE_DONE) return lph_raise_temporary_error(L, s->code);
  luaL_pushresult(&batch);
  return lua_rawlen(L, -1) > 0;
}

/* sorter:rewind() */
static int sorter_rewind(lua_State *L) {
  sorter *s = check_sorter(L);
  sqlite3_reset(s->select);
  ph_buf_reset(&s->last);
  s->code = 0;
  return 0;
}

/* entries_sorter([directory]) -> a sorter. Its methods raise if the disk fails.
 * The directory replaces TMPDIR for all of SQLite, so no other connection may be open then. */
static int entries_sorter(lua_State *L) {
  static const luaL_Reg methods[] = {{"add", sorter_add},       {"read", sorter_read},
                                     {"rewind", sorter_rewind}, {"__close", sorter_close},
                                     {"__gc", sorter_close},    {NULL, NULL}};
  static const char create[] = "PRAGMA journal_mode = OFF; PRAGMA temp_store = FILE; BEGIN;"
                               "CREATE TABLE entries (id, rank, key, bytes)";
  static const char insert[] = "INSERT INTO entries VALUES (?, ?, ?, ?)";
  static const char select[] = "SELECT bytes FROM entries ORDER BY id, rank, key, rowid DESC";
  const char *directory = luaL_optstring(L, 1, NULL);
  if (directory) {
    sqlite3_free(sqlite3_temp_directory);
    sqlite3_temp_directory = sqlite3_mprintf("%s", directory);
  }
  sorter *s = lph_push_object(L, sizeof *s, SORTER, methods);
  ph_buf_init(&s->last, lph_env(lph_get(L)));
  int code = sqlite3_open_v2("", &s->sql, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
  if (!code) code = sqlite3_exec(s->sql, create, NULL, NULL, NULL);
  if (!code) code = sqlite3_prepare_v2(s->sql, insert, -1, &s->insert, NULL);
  if (!code) code = sqlite3_prepare_v2(s->sql, select, -1, &s->select, NULL);
  return code ? lph_raise_temporary_error(L, code) : 1;
}

/* ---- Digests: two hashes for each entry of the previous point. The seed is new each time, so
 * nobody can prepare a collision, and none would outlast its point. */

enum { SETTLED = 1 }; /* the flag of a value: the new point needs no deletion of this name */

typedef struct slot {
  uint64_t name, value; /* name 0: the slot is free */
} slot;

typedef struct digests {
  const ph_env *env;
  uint64_t seed;
  slot *slots;
  size_t size, used, unsettled;
} digests;

static int digests_close(lua_State *L) {
  digests *d = luaL_checkudata(L, 1, DIGESTS);
  ph_free(d->env, d->slots);
  *d = (digests){.env = d->env};
  return 0;
}

static slot *probe(const digests *d, uint64_t name) {
  size_t at = name >> 1;
  for (;; at++) {
    slot *s = &d->slots[at & (d->size - 1)];
    if (!s->name || s->name == name) return s;
  }
}

static void grow(lua_State *L, digests *d) {
  digests larger = *d;
  larger.size = d->size ? 2 * d->size : FIRST_SLOTS;
  larger.slots = ph_zalloc(d->env, larger.size * sizeof(slot));
  if (!larger.slots) luaL_error(L, "not enough memory");
  for (size_t i = 0; i < d->size; i++)
    if (d->slots[i].name) *probe(&larger, d->slots[i].name) = d->slots[i];
  ph_free(d->env, d->slots);
  *d = larger;
}

static slot *slot_of(lua_State *L, digests *d, const entry *e) {
  if (8 * d->used >= 7 * d->size) grow(L, d);
  uint8_t digest[PH_SHA256_BYTES];
  ph_key key = key_digest(L, e, digest);
  uint64_t child = ph_hash(e->id.p, e->id.n, d->seed);
  uint64_t name = ph_hash(key.p, key.n, ph_hash64(child + (uint64_t)e->rank)) | 1;
  slot *s = probe(d, name);
  if (s->name) return s;
  *s = (slot){name, SETTLED};
  d->used++;
  return s;
}

static uint64_t value_of(const digests *d, const entry *e) {
  return e->is_deletion ? SETTLED : ph_hash(e->bytes.p, e->bytes.n, d->seed) << 1;
}

static void set_value(digests *d, slot *s, uint64_t value) {
  d->unsettled -= !(s->value & SETTLED);
  d->unsettled += !(value & SETTLED);
  s->value = value;
}

/* digests:add(entries) for the files of the previous point, oldest first */
static int digests_add(lua_State *L) {
  digests *d = luaL_checkudata(L, 1, DIGESTS);
  ph_key in = check_bytes(L, 2);
  for (entry e; take(&in, &e);) set_value(d, slot_of(L, d, &e), value_of(d, &e));
  return 0;
}

/* digests:changed(entries) -> those of the new point that the previous one lacks */
static int digests_changed(lua_State *L) {
  digests *d = luaL_checkudata(L, 1, DIGESTS);
  ph_key in = check_bytes(L, 2);
  luaL_Buffer out;
  luaL_buffinit(L, &out);
  for (entry e; take(&in, &e);) {
    slot *s = slot_of(L, d, &e);
    uint64_t value = value_of(d, &e) | SETTLED;
    if ((s->value | SETTLED) != value) luaL_addlstring(&out, e.bytes.p, e.bytes.n);
    set_value(d, s, value);
  }
  luaL_pushresult(&out);
  return 1;
}

/* digests:vanished(entries) -> those that count in the previous point, and whose names `changed`
 * has not met. Each is returned once. */
static int digests_vanished(lua_State *L) {
  digests *d = luaL_checkudata(L, 1, DIGESTS);
  ph_key in = check_bytes(L, 2);
  luaL_Buffer out;
  luaL_buffinit(L, &out);
  for (entry e; take(&in, &e);) {
    slot *s = slot_of(L, d, &e);
    if (s->value & SETTLED || s->value != value_of(d, &e)) continue;
    luaL_addlstring(&out, e.bytes.p, e.bytes.n);
    set_value(d, s, SETTLED);
  }
  luaL_pushresult(&out);
  return 1;
}

/* digests:has_vanished() -> whether `vanished` has more to find */
static int digests_has_vanished(lua_State *L) {
  const digests *d = luaL_checkudata(L, 1, DIGESTS);
  lua_pushboolean(L, d->unsettled > 0);
  return 1;
}

/* entries_digests() -> digests */
static int entries_digests(lua_State *L) {
  static const luaL_Reg methods[] = {{"add", digests_add},
                                     {"changed", digests_changed},
                                     {"vanished", digests_vanished},
                                     {"has_vanished", digests_has_vanished},
                                     {"__close", digests_close},
                                     {"__gc", digests_close},
                                     {NULL, NULL}};
  digests *d = lph_push_object(L, sizeof *d, DIGESTS, methods);
  d->env = lph_env(lph_get(L));
  d->seed = ph_random64(d->env);
  return 1;
}

const luaL_Reg lph_entries_functions[] = {{"entries_length", entries_length},
                                          {"entries_sorter", entries_sorter},
                                          {"entries_bodies", lph_bodies_new},
                                          {"entries_digests", entries_digests},
                                          {NULL, NULL}};
