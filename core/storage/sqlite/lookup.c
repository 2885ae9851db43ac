#include "storage/sqlite/lookup.h"

#include <errno.h>

#include "hub/host/hub.h"
#include "storage/sqlite/bundle.h"
#include "storage/sqlite/files.h"
#include "storage/sqlite/sql.h"

enum { BUSY_MS = 2000 };

void lph_lookup_init(lph_lookup *l, const ph_env *env) {
  pthread_mutexattr_t recursive;
  *l = (lph_lookup){0};
  pthread_mutexattr_init(&recursive);
  pthread_mutexattr_settype(&recursive, PTHREAD_MUTEX_RECURSIVE);
  pthread_mutex_init(&l->mutex, &recursive);
  pthread_mutexattr_destroy(&recursive);
  ph_buf_init(&l->value, env);
}

void lph_lookup_deinit(lph_lookup *l) {
  lph_lookup_disconnect(l);
  ph_buf_deinit(&l->value);
  pthread_mutex_destroy(&l->mutex);
}

void lph_lookup_pause(lph_lookup *l) {
  pthread_mutex_lock(&l->mutex);
}

void lph_lookup_resume(lph_lookup *l) {
  pthread_mutex_unlock(&l->mutex);
}

static int error_of(lph_lookup *l, int code) {
  if (!lph_sql_is_corruption(code)) return code == SQLITE_NOMEM ? PH_ENOMEM : PH_ESTORAGE;
  l->has_read_error = lph_sql_is_read_error(code);
  l->is_corrupt = true;
  return PH_EDAMAGED;
}

void lph_lookup_disconnect(lph_lookup *l) {
  pthread_mutex_lock(&l->mutex);
  sqlite3_finalize(l->select);
  sqlite3_finalize(l->select_range);
  sqlite3_finalize(l->select_head);
  sqlite3_finalize(l->select_parts);
  sqlite3_finalize(l->select_segments);
  sqlite3_close(l->sql);
  l->select = l->select_range = l->select_head = l->select_parts = l->select_segments = NULL;
  l->sql = NULL;
  pthread_mutex_unlock(&l->mutex);
}

/* Preparing the statement reads the schema, and so opens the log. */
int lph_lookup_connect(lph_lookup *l, const char *folder) {
  pthread_mutex_lock(&l->mutex);
  int code = sqlite3_open_v2(lph_file(folder, LPH_DATABASE).text, &l->sql,
                             SQLITE_OPEN_READONLY | SQLITE_OPEN_NOMUTEX, NULL);
  l->is_corrupt = false;
  l->has_read_error = false;
  if (!code) code = sqlite3_extended_result_codes(l->sql, 1);
  if (!code) code = sqlite3_busy_timeout(l->sql, BUSY_MS);
  if (!code)
    code = sqlite3_prepare_v2(l->sql, "SELECT sum, value FROM records WHERE key = ?", -1,
                              &l->select, NULL);
  if (!code)
    code = sqlite3_prepare_v2(l->sql,
                              "SELECT sum, value, key FROM records WHERE key >= ? ORDER BY key", -1,
                              &l->select_range, NULL);
  if (code) lph_lookup_disconnect(l);
  pthread_mutex_unlock(&l->mutex);
  return code ? error_of(l, code) : 0;
}

/* The value is copied, because an open statement would keep the log from being truncated. */
static int copy_value(lph_lookup *l, ph_key key, ph_key *value) {
  const void *p = sqlite3_column_blob(l->select, 1);
  size_t n = (size_t)sqlite3_column_bytes(l->select, 1);
  ph_buf_reset(&l->value);
  if (!p) return sqlite3_errcode(l->sql) == SQLITE_NOMEM ? PH_ENOMEM : PH_EDAMAGED;
  if (ph_buf_append(&l->value, p, n)) return PH_ENOMEM;
  *value = (ph_key){ph_buf_at(&l->value), n};
  uint64_t sum = (uint64_t)sqlite3_column_int64(l->select, 0);
  return sum == lph_record_checksum(key, *value) ? 1 : PH_EDAMAGED;
}

static int select_record(lph_lookup *l, ph_key key, ph_key *value) {
  sqlite3_bind_blob64(l->select, 1, key.p, key.n, SQLITE_STATIC);
  int code = sqlite3_step(l->select);
  int found = code == SQLITE_ROW    ? copy_value(l, key, value)
              : code == SQLITE_DONE ? 0
                                    : error_of(l, code);
  sqlite3_reset(l->select);
  return found;
}

/* 1: the statement is at a row. */
static int step(lph_lookup *l, sqlite3_stmt *s) {
  int code = sqlite3_step(s);
  return code == SQLITE_ROW ? 1 : code == SQLITE_DONE ? 0 : error_of(l, code);
}

/* Checks the bundle of a head or a part. The columns are sum, parts and bundle. 1: it is intact. */
static int take_bundle(const lph_lookup *l, sqlite3_stmt *s, ph_key id, ph_key *bundle) {
  *bundle = lph_bytes_at(s, 2);
  if (sqlite3_errcode(l->sql) == SQLITE_NOMEM) return PH_ENOMEM;
  return lph_number_at(s, 0) == lph_bundle_checksum(id, lph_number_at(s, 1), *bundle) ? 1
                                                                                      : PH_EDAMAGED;
}

/* 1: select_head is at the child's head. The caller resets it in any case. */
static int step_to_head(lph_lookup *l, ph_key id, ph_key *bundle) {
  static const char text[] = "SELECT sum, parts, bundle, number FROM children WHERE id = ?";
  int code = l->select_head ? 0 : sqlite3_prepare_v2(l->sql, text, -1, &l->select_head, NULL);
  if (code)
    return code == SQLITE_ERROR ? 0 : error_of(l, code); /* an older format lacks the table */
  lph_bind_bytes(l->select_head, 1, id);
  int found = step(l, l->select_head);
  return found > 0 ? take_bundle(l, l->select_head, id, bundle) : found;
}

static int copy_from_bundle(lph_lookup *l, ph_key bundle, ph_key name, ph_key *value) {
  for (lph_entry e; lph_bundle_next(&bundle, &e);) {
    if (!ph_key_is(&name, e.name.p, e.name.n)) continue;
    ph_buf_reset(&l->value);
    if (ph_buf_append(&l->value, e.value.p, e.value.n)) return PH_ENOMEM;
    *value = (ph_key){ph_buf_at(&l->value), e.value.n};
    return 1;
  }
  return 0;
}

static int select_from_head(lph_lookup *l, ph_key key, ph_key *value) {
  ph_key name, id, bundle = {0};
  if (!lph_split_key(key, &name, &id)) return 0;
  int found = step_to_head(l, id, &bundle);
  if (found > 0) found = copy_from_bundle(l, bundle, name, value);
  sqlite3_reset(l->select_head);
  return found;
}

static int begin(const lph_lookup *l) {
  return sqlite3_get_autocommit(l->sql) ? sqlite3_exec(l->sql, "BEGIN", NULL, NULL, NULL) : 0;
}

static void end(const lph_lookup *l) {
  if (!l->is_frozen) sqlite3_exec(l->sql, "COMMIT", NULL, NULL, NULL);
}

/* One transaction, because a write may move the record from either table to the other. */
static int select_anywhere(lph_lookup *l, ph_key key, ph_key *value) {
  int code = begin(l);
  int found = code ? error_of(l, code) : select_record(l, key, value);
  if (found == 0) found = select_from_head(l, key, value);
  end(l);
  return found;
}

/* ---- Segments */

static int search_segments(lph_lookup *l, ph_key prefix, lph_entry_fn *each, void *ctx) {
  static const char text[] =
      "SELECT key, sum, value FROM segments WHERE key >= ?1 AND key < ?2 ORDER BY key";
  char end[LPH_KEYED_NAME + PH_MAX_ID + 1];
  int code =
      l->select_segments ? 0 : sqlite3_prepare_v2(l->sql, text, -1, &l->select_segments, NULL);
  if (code) return code == SQLITE_ERROR ? 0 : error_of(l, code); /* an older format */
  sqlite3_stmt *s = l->select_segments;
  memset(end, 0xff, sizeof end);
  memcpy(end, prefix.p, prefix.n);
  lph_bind_bytes(s, 1, prefix);
  lph_bind_bytes(s, 2, (ph_key){end, sizeof end});
  int result;
  while ((result = step(l, s)) > 0) {
    lph_entry e = {lph_bytes_at(s, 0), lph_bytes_at(s, 2)};
    if (sqlite3_errcode(l->sql) == SQLITE_NOMEM)
      result = PH_ENOMEM;
    else
      result = lph_number_at(s, 1) == lph_record_checksum(e.name, e.value) ? each(ctx, e) : 0;
    if (result) break;
  }
  sqlite3_reset(s);
  return result;
}

int lph_lookup_segments(lph_lookup *l, ph_key prefix, lph_entry_fn *each, void *ctx) {
  pthread_mutex_lock(&l->mutex);
  errno = 0;
  int result = l->sql ? search_segments(l, prefix, each, ctx) : PH_ESTORAGE;
  pthread_mutex_unlock(&l->mutex);
  return result;
}

static int copy_segment(void *ctx, lph_entry e) {
  lph_lookup *l = ctx;
  ph_buf_reset(&l->value);
  return ph_buf_append(&l->value, e.value.p, e.value.n) ? PH_ENOMEM : 1;
}

/* No key is a prefix of another one, since each has a seed and a hash of its own. */
static int get_segment(lph_lookup *l, ph_key key, ph_key *value) {
  int found = lph_lookup_segments(l, key, copy_segment, l);
  if (found > 0) *value = (ph_key){ph_buf_at(&l->value), ph_buf_size(&l->value)};
  return found;
}

/* ---- One record */

int lph_lookup_get(lph_lookup *l, ph_key key, ph_key *value) {
  if (lph_has_kind(key, LPH_SEGMENT)) return get_segment(l, key, value);
  pthread_mutex_lock(&l->mutex);
  errno = 0;                                                        /* for lph_sql_is_read_error */
  int found = l->select_head ? select_from_head(l, key, value) : 0; /* the usual place */
  if (found == 0) found = l->sql ? select_anywhere(l, key, value) : PH_ESTORAGE;
  pthread_mutex_unlock(&l->mutex);
  return found;
}

/* ---- The keyed records of a copy */

typedef struct keyed_search {
  uint8_t prefix[9]; /* of their names: the kind and the seed */
  ph_key id;
  lph_entry_fn *each;
  void *ctx;
  uint64_t *cursor; /* the last part that a slice has read; NULL: all records are wanted */
  size_t slice_bytes;
} keyed_search;

static bool has_prefix(const keyed_search *x, ph_key name) {
  return name.n >= LPH_KEYED_NAME && memcmp(name.p, x->prefix, sizeof x->prefix) == 0;
}

static int search_bundle(const keyed_search *x, ph_key bundle) {
  int err = 0;
  for (lph_entry e; !err && lph_bundle_next(&bundle, &e);)
    if (has_prefix(x, e.name)) err = x->each(x->ctx, e);
  return err;
}

/* Where they are in format 2, and until the conversion has moved them. */
static int search_records(lph_lookup *l, const keyed_search *x) {
  sqlite3_stmt *s = l->select_range;
  int found = 0, err = 0;
  lph_bind_bytes(s, 1, (ph_key){x->prefix, sizeof x->prefix});
  while (!err && (found = step(l, s)) > 0) {
    ph_key value = lph_bytes_at(s, 1), key = lph_bytes_at(s, 2);
    if (sqlite3_errcode(l->sql) == SQLITE_NOMEM)
      err = PH_ENOMEM;
    else if (!has_prefix(x, key))
      break;
    else
      err = lph_number_at(s, 0) == lph_record_checksum(key, value)
                ? x->each(x->ctx, (lph_entry){{key.p, LPH_KEYED_NAME}, value})
                : PH_EDAMAGED;
  }
  sqlite3_reset(s);
  return found < 0 ? found : err;
}

/* unseen: the XOR of the checksums of the parts. 1: the slice is full. */
static int search_parts(lph_lookup *l, const keyed_search *x, uint64_t child, uint64_t unseen) {
  static const char text[] =
      "SELECT sum, 0, bundle, number FROM parts WHERE child = ? AND number > ? ORDER BY number";
  int code = l->select_parts ? 0 : sqlite3_prepare_v2(l->sql, text, -1, &l->select_parts, NULL);
  if (code) return error_of(l, code);
  sqlite3_stmt *s = l->select_parts;
  ph_key bundle;
  int result;
  size_t bytes = 0;
  lph_bind_number(s, 1, child);
  lph_bind_number(s, 2, x->cursor ? *x->cursor : 0);
  while ((result = step(l, s)) > 0) {
    result = take_bundle(l, s, x->id, &bundle);
    if (result == PH_EDAMAGED) continue; /* it stays unseen */
    if (result < 0) break;
    unseen ^= lph_number_at(s, 0);
    if ((result = search_bundle(x, bundle))) break;
    if (!x->cursor) continue;
    *x->cursor = lph_number_at(s, 3);
    bytes += bundle.n;
    if ((result = bytes >= x->slice_bytes)) break;
  }
  sqlite3_reset(s);
  return result == 0 && unseen && !x->cursor ? PH_EDAMAGED : result;
}

/* The head is in the last slice, because its records may move to new parts meanwhile. */
static int search_child(lph_lookup *l, const keyed_search *x) {
  ph_key bundle = {0};
  int found = step_to_head(l, x->id, &bundle);
  int err = found < 0 ? found : 0;
  if (found > 0 && !x->cursor) err = search_bundle(x, bundle);
  uint64_t parts = found > 0 ? lph_number_at(l->select_head, 1) : 0;
  if (!err && parts) err = search_parts(l, x, lph_number_at(l->select_head, 3), parts);
  if (!err && x->cursor) err = search_bundle(x, bundle);
  sqlite3_reset(l->select_head);
  return err;
}

/* One transaction, because a write may move records to other rows. */
static int search_anywhere(lph_lookup *l, const keyed_search *x) {
  int code = begin(l);
  int err = code ? error_of(l, code) : 0;
  bool is_first = !x->cursor || *x->cursor == 0;
  if (!err && is_first) err = search_records(l, x);
  if (!err) err = search_child(l, x);
  end(l);
  return err;
}

static int search(lph_lookup *l, uint64_t seed, keyed_search x) {
  x.prefix[0] = 'k';
  for (int i = 0; i < 8; i++) x.prefix[1 + i] = (uint8_t)(seed >> (56 - 8 * i));
  pthread_mutex_lock(&l->mutex);
  errno = 0;
  int err = l->sql ? search_anywhere(l, &x) : PH_ESTORAGE;
  pthread_mutex_unlock(&l->mutex);
  return err;
}

int lph_lookup_entries(lph_lookup *l, uint64_t seed, ph_key id, lph_entry_fn *each, void *ctx) {
  return search(l, seed, (keyed_search){.id = id, .each = each, .ctx = ctx});
}

typedef struct value_sink {
  lph_value_fn *each;
  void *ctx;
} value_sink;

static int pass_value(void *ctx, lph_entry e) {
  const value_sink *sink = ctx;
  return sink->each(sink->ctx, e.value);
}

int lph_lookup_keyed(lph_lookup *l, uint64_t seed, ph_key id, lph_value_fn *each, void *ctx) {
  return lph_lookup_entries(l, seed, id, pass_value, &(value_sink){each, ctx});
}

int lph_lookup_keyed_slice(lph_lookup *l, uint64_t seed, ph_key id, uint64_t *cursor, size_t bytes,
                           lph_value_fn *each, void *ctx) {
  value_sink sink = {each, ctx};
  keyed_search x = {.id = id, .each = pass_value, .ctx = &sink, .slice_bytes = bytes};
  x.cursor = cursor;
  return search(l, seed, x);
}

/* ---- What belongs to no child */

static int check_totals(lph_lookup *l, const lph_totals *expected) {
  static const char text[] =
      "SELECT 1 FROM storage, pragma_user_version, pragma_application_id WHERE hub = ? "
      "AND user_version = ? AND sum = ? AND writes = ? AND application_id = ?";
  sqlite3_stmt *s = NULL;
  int code = sqlite3_prepare_v2(l->sql, text, -1, &s, NULL);
  if (code) return error_of(l, code);
  lph_bind_bytes(s, 1, expected->hub);
  lph_bind_number(s, 2, expected->version);
  lph_bind_number(s, 3, expected->sum);
  lph_bind_number(s, 4, expected->writes);
  lph_bind_number(s, 5, LPH_APPLICATION);
  int found = step(l, s);
  sqlite3_finalize(s);
  if (found < 0) return found;
  return found ? 0 : PH_EDAMAGED;
}

static int check_records(lph_lookup *l, char kind) {
  sqlite3_stmt *s = l->select_range;
  int found;
  lph_bind_bytes(s, 1, (ph_key){&kind, 1});
  while ((found = step(l, s)) > 0) {
    ph_key key = lph_bytes_at(s, 2);
    if (*(const char *)key.p != kind) break;
    if (lph_number_at(s, 0) == lph_record_checksum(key, lph_bytes_at(s, 1))) continue;
    found = PH_EDAMAGED;
    break;
  }
  sqlite3_reset(s);
  return found < 0 ? found : 0;
}

int lph_lookup_check(lph_lookup *l, const lph_totals *expected) {
  static const char columns[] = "SELECT number, id, sum, parts, bundle FROM children LIMIT 0;"
                                "SELECT number, child, sum, bundle FROM parts LIMIT 0";
  int err = check_totals(l, expected);
  for (const char *kind = "elmn"; *kind && !err; kind++) err = check_records(l, *kind);
  if (err || expected->version < LPH_BUNDLED_FORMAT) return err;
  int code = sqlite3_exec(l->sql, columns, NULL, NULL, NULL);
  if (!code && expected->version >= PH_SEGMENTS_FORMAT)
    code = sqlite3_exec(l->sql, "SELECT key, sum, value FROM segments LIMIT 0", NULL, NULL, NULL);
  return code ? error_of(l, code) : 0;
}
