#include "storage/lookup.h"

#include "storage/bundle.h"
#include "storage/files.h"
#include "storage/sql.h"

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

static int error_of(int code) {
  code &= 0xff;
  return code == SQLITE_NOMEM ? PH_ENOMEM : code == SQLITE_CORRUPT ? PH_EDAMAGED : PH_ESTORAGE;
}

void lph_lookup_disconnect(lph_lookup *l) {
  pthread_mutex_lock(&l->mutex);
  sqlite3_finalize(l->select);
  sqlite3_finalize(l->select_head);
  sqlite3_close(l->sql);
  l->select = l->select_head = NULL;
  l->sql = NULL;
  pthread_mutex_unlock(&l->mutex);
}

/* Preparing the statement reads the schema, and so opens the log. */
int lph_lookup_connect(lph_lookup *l, const char *folder) {
  pthread_mutex_lock(&l->mutex);
  int code = sqlite3_open_v2(lph_file(folder, LPH_DATABASE).text, &l->sql,
                             SQLITE_OPEN_READONLY | SQLITE_OPEN_NOMUTEX, NULL);
  if (!code) code = sqlite3_busy_timeout(l->sql, BUSY_MS);
  if (!code)
    code = sqlite3_prepare_v2(l->sql, "SELECT sum, value FROM records WHERE key = ?", -1,
                              &l->select, NULL);
  if (code) lph_lookup_disconnect(l);
  pthread_mutex_unlock(&l->mutex);
  return code ? error_of(code) : 0;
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
                                    : error_of(code);
  sqlite3_reset(l->select);
  return found;
}

static int copy_from_head(lph_lookup *l, ph_key name, ph_key id, ph_key *value) {
  ph_key bundle = lph_bytes_at(l->select_head, 2);
  if (sqlite3_errcode(l->sql) == SQLITE_NOMEM) return PH_ENOMEM;
  uint64_t sum = lph_number_at(l->select_head, 0), parts = lph_number_at(l->select_head, 1);
  if (sum != lph_bundle_checksum(id, parts, bundle)) return PH_EDAMAGED;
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
  static const char text[] = "SELECT sum, parts, bundle FROM children WHERE id = ?";
  ph_key name, id;
  if (!lph_split_key(key, &name, &id)) return 0;
  int code = l->select_head ? 0 : sqlite3_prepare_v2(l->sql, text, -1, &l->select_head, NULL);
  if (code) return code == SQLITE_ERROR ? 0 : error_of(code); /* an older format lacks the table */
  lph_bind_bytes(l->select_head, 1, id);
  code = sqlite3_step(l->select_head);
  int found = code == SQLITE_ROW    ? copy_from_head(l, name, id, value)
              : code == SQLITE_DONE ? 0
                                    : error_of(code);
  sqlite3_reset(l->select_head);
  return found;
}

/* One transaction, because a write may move the record from either table to the other. */
static int select_anywhere(lph_lookup *l, ph_key key, ph_key *value) {
  int code = sqlite3_exec(l->sql, "BEGIN", NULL, NULL, NULL);
  int found = code ? error_of(code) : select_record(l, key, value);
  if (found == 0) found = select_from_head(l, key, value);
  sqlite3_exec(l->sql, "COMMIT", NULL, NULL, NULL);
  return found;
}

int lph_lookup_get(lph_lookup *l, ph_key key, ph_key *value) {
  pthread_mutex_lock(&l->mutex);
  int found = l->select_head ? select_from_head(l, key, value) : 0; /* the usual place */
  if (found == 0) found = l->sql ? select_anywhere(l, key, value) : PH_ESTORAGE;
  pthread_mutex_unlock(&l->mutex);
  return found;
}
