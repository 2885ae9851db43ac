/* Reads the records of single children on the hub's thread, while another thread writes.
 *
 * It is a second SQLite connection. With a write-ahead log a reader does not wait for the writer,
 * and sees the last commit. The connection stays open, so it also works if the files are removed.
 */
#ifndef LPH_LOOKUP_H
#define LPH_LOOKUP_H

#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "storage/sqlite/bundle.h"

typedef struct lph_lookup {
  pthread_mutex_t mutex; /* recursive; for the connection */
  sqlite3 *sql;          /* NULL: not connected */
  sqlite3_stmt *select, *select_range;
  sqlite3_stmt *select_head,
      *select_parts;             /* NULL until a lookup has found the tables of format 3 */
  sqlite3_stmt *select_segments; /* likewise, of format 4 */
  ph_buf value;                  /* of the last lph_lookup_get */
  bool is_frozen;                /* nobody writes, so one transaction serves all lookups */
  /* The connection has met a damaged page, behind which there may be intact records. */
  atomic_bool is_corrupt;
  atomic_bool has_read_error; /* at the last such page: see lph_sql_is_read_error */
} lph_lookup;

void lph_lookup_init(lph_lookup *l, const ph_env *env);
void lph_lookup_deinit(lph_lookup *l);
/* As ph_store.get, except for keyed records: also PH_EDAMAGED, PH_ESTORAGE, PH_ENOMEM. */
[[nodiscard]] int lph_lookup_get(lph_lookup *l, ph_key key, ph_key *value);
typedef int lph_value_fn(void *ctx, ph_key value);
/* As ph_store.get_keyed, with the same errors. */
[[nodiscard]] int lph_lookup_keyed(lph_lookup *l, uint64_t seed, ph_key id, lph_value_fn *each,
                                   void *ctx);

/* As ph_store.get_keyed_slice. */
[[nodiscard]] int lph_lookup_keyed_slice(lph_lookup *l, uint64_t seed, ph_key id, uint64_t *cursor,
                                         size_t bytes, lph_value_fn *each, void *ctx);

/* As lph_lookup_keyed, with the names of the records. Intact parts are passed on even if others are
 * damaged. */
typedef int lph_entry_fn(void *ctx, lph_entry entry);
[[nodiscard]] int lph_lookup_entries(lph_lookup *l, uint64_t seed, ph_key id, lph_entry_fn *each,
                                     void *ctx);

/* The intact segments whose keys begin with these bytes. An entry's name is the whole key. */
[[nodiscard]] int lph_lookup_segments(lph_lookup *l, ph_key prefix, lph_entry_fn *each, void *ctx);

typedef struct lph_totals {
  ph_key hub;
  uint64_t version, sum, writes;
} lph_totals;

/* Checks the header, the schema, the table `storage`, and the records that belong to no child. No
 * other thread may use the lookup. */
[[nodiscard]] int lph_lookup_check(lph_lookup *l, const lph_totals *expected);

/* For the thread that writes. */
[[nodiscard]] int lph_lookup_connect(lph_lookup *l,
                                     const char *folder); /* PH_ESTORAGE, PH_ENOMEM */
void lph_lookup_disconnect(lph_lookup *l);
/* Between these two, no other thread looks up or replaces the files. */
void lph_lookup_pause(lph_lookup *l);
void lph_lookup_resume(lph_lookup *l);

#endif
