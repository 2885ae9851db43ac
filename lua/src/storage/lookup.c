#include "storage/lookup.h"

#include "storage/files.h"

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
  sqlite3_close(l->sql);
  l->select = NULL;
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

int lph_lookup_get(lph_lookup *l, ph_key key, ph_key *value) {
  pthread_mutex_lock(&l->mutex);
  int found = l->sql ? select_record(l, key, value) : PH_ESTORAGE;
  pthread_mutex_unlock(&l->mutex);
  return found;
}
