#include "storage/sqlite/segments.h"

#include "storage/sqlite/database.h"

enum { LONGEST_KEY = LPH_KEYED_NAME + PH_MAX_ID };

int lph_segments_create(lph_db *db) {
  return lph_sql_run(db, "CREATE TABLE IF NOT EXISTS segments (number INTEGER PRIMARY KEY, "
                         "key BLOB UNIQUE, sum INTEGER, value BLOB)");
}

int lph_segments_prepare(lph_db *db) {
  lph_segments *s = &db->segments;
  const struct {
    sqlite3_stmt **s;
    const char *text;
  } all[] = {{&s->insert, "INSERT OR REPLACE INTO segments (key, sum, value) VALUES (?, ?, ?)"},
             {&s->erase, "DELETE FROM segments WHERE key = ?"},
             {&s->first, "SELECT key, length(value) FROM segments WHERE key >= ? ORDER BY key"}};
  int err = 0;
  for (size_t i = 0; !err && i < sizeof all / sizeof *all; i++)
    if (!*all[i].s) err = lph_sql_prepare(db, all[i].text, all[i].s);
  return err;
}

int lph_segments_check(lph_db *db) {
  sqlite3_stmt *s = NULL;
  int found = lph_sql_prepare(db, "SELECT key, sum, value FROM segments", &s);
  while (found >= 0 && (found = lph_sql_step(db, s)) > 0)
    if (lph_number_at(s, 1) != lph_record_checksum(lph_bytes_at(s, 0), lph_bytes_at(s, 2)))
      found = lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE ": sealed idempotency keys are damaged");
  sqlite3_finalize(s);
  return found;
}

int lph_segments_write(lph_db *db, ph_key key, ph_key value) {
  sqlite3_stmt *s = value.p ? db->segments.insert : db->segments.erase;
  lph_bind_bytes(s, 1, key);
  if (value.p) {
    lph_bind_number(s, 2, lph_record_checksum(key, value));
    lph_bind_bytes(s, 3, value);
  }
  return lph_sql_finish(db, s);
}

/* 1: `key` has the first key with this prefix, whose length is returned in *n. */
static int find_first(lph_db *db, ph_key prefix, char key[LONGEST_KEY], size_t *n, int64_t *room) {
  sqlite3_stmt *s = db->segments.first;
  lph_bind_bytes(s, 1, prefix);
  int found = lph_sql_step(db, s);
  ph_key first = found > 0 ? lph_bytes_at(s, 0) : (ph_key){0};
  if (found > 0) found = lph_has_prefix(first, prefix) && first.n <= LONGEST_KEY;
  if (found > 0) {
    memcpy(key, first.p, *n = first.n);
    *room -= (int64_t)(lph_number_at(s, 1) + db->page_size);
  }
  sqlite3_reset(s);
  return found;
}

int lph_segments_erase(lph_db *db, ph_key erasure, int64_t *room) {
  char prefix[1 + LPH_SEED], key[LONGEST_KEY];
  size_t n = 0;
  memcpy(prefix, erasure.p, sizeof prefix);
  prefix[0] = LPH_SEGMENT;
  while (*room > 0) {
    int found = find_first(db, (ph_key){prefix, sizeof prefix}, key, &n, room);
    if (found <= 0) return found ? found : 1;
    int err = lph_segments_write(db, (ph_key){key, n}, (ph_key){0});
    if (err) return err;
  }
  return 0;
}
