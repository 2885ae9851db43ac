/* The files of a storage: an SQLite database with the records of a hub, and a file that is locked.
 * doc/dev/storage_format.md has the format.
 *
 * It is SQLite because that detects damage, writes batches about as fast as LMDB, is installed on
 * most systems, and has a tool that can back up a running node. LMDB detects no damage, and a
 * corrupt page can crash the process. RocksDB is eight times as large, and needs C++.
 *
 * SQLite makes each write whole or undoes it. It does not notice all damage, and takes a damaged
 * log for one that ends there. So each record has a checksum, the database has the sum of these and
 * counts its writes, and the locked file repeats that count. Files that are refused stay as they
 * are. One thread at a time may use a database. */
#ifndef LPH_DATABASE_H
#define LPH_DATABASE_H

#include <sqlite3.h>

#include "hub/host/hub.h"
#include "storage/sqlite/children.h"
#include "storage/sqlite/files.h"
#include "storage/sqlite/lookup.h"
#include "storage/sqlite/segments.h"

enum { LPH_DB_WHY = LPH_DB_PATH + 400 };

typedef struct lph_repair_options {
  bool salvages;          /* the files were refused as damaged */
  bool skips_read_errors; /* in that salvage */
  bool has_replicas;      /* the hub is configured for several nodes */
} lph_repair_options;

typedef enum lph_scrub_state { LPH_UNSCRUBBED, LPH_SCRUBBING, LPH_SCRUBBED } lph_scrub_state;

typedef struct lph_db {
  int lock; /* -1: it is not open */
  lph_files files;
  lph_lookup *lookup; /* connected while the database is written; set by the caller, may be NULL */
  sqlite3 *sql;
  sqlite3_stmt *scan, *find, *insert, *update, *erase, *pages, *count, *begin, *commit;
  ph_env env; /* the real one, which any thread may use */
  lph_children children;
  lph_segments segments;
  lph_scrub_state scrub;
  bool repeats_scrub; /* after this pass, so that frequent requests cannot keep it from ending */
  sqlite3_int64 scrub_offset;
  int scrub_error; /* SQLite's code for the last page that could not be scrubbed; 0: none */
  /* The format is 3, but the table `records` may have records that belong in bundles. */
  bool is_converting;
  ph_buf converted;      /* no key up to this one is among them */
  unsigned large_kinds;  /* of children's records in that table that are too large for a bundle */
  bool has_read_records; /* lph_db_read has reached the end of that table */
  uint64_t sum, writes;  /* of all records; so far */
  uint64_t read;         /* the sum of those that were read */
  uint64_t log_size;     /* bytes of SQLite's log that the writes need */
  unsigned commits;      /* since the last checkpoint for the length of the log */
  uint64_t page_size;
  size_t erase_bytes, erased; /* see ph_store; the caller sets the first */
  uint64_t cut_off;       /* so many writes were synced, and the end of the log with them is gone */
  uint64_t rewrites;      /* how often removed files were written again */
  unsigned version;       /* of the format */
  bool kept_format_1;     /* the conversion to format 2 is committed, and has left LPH_FORMAT_1 */
  bool is_salvaged;       /* at its opening; missing records and writes are then no error */
  bool is_incomplete;     /* see ph_store */
  bool is_damaged;        /* likewise; set by the caller */
  bool needs_rewrite;     /* any other write could make a part of a child look like the whole */
  bool has_kept_files;    /* of this repair, which may replace the files several times */
  lph_file_name aside;    /* where they have gone last; the caller may clear it */
  bool has_deleted_files; /* instead, for lack of room; the caller may clear it */
  bool has_replicas;      /* see lph_repair_options; set by the caller */
  /* The next salvage may leave out pages with read errors. Any thread may set this. */
  atomic_bool may_skip_read_errors;
  bool stops_at_read_error; /* such an error is PH_EIO for now, instead of PH_EDAMAGED */
  bool syncs;
  bool works;          /* the hub does, so writes count for lph_files_written; set by the caller */
  bool is_backup;      /* see ph_store */
  bool lacks_log;      /* there was none before it was opened */
  char hub[PH_MAX_ID]; /* whose it is */
  size_t hub_len;
  char path[LPH_DB_PATH + 1];
  char why[LPH_DB_WHY]; /* of the last error */
} lph_db;

/* Makes the folder and the files if need be. hub.p NULL: of whichever hub. syncs false: for
 * simulated nodes. PH_ESTORAGEUSED, PH_ESTORAGENEWER, PH_EDAMAGED, PH_EDISKFULL, PH_ESTORAGE,
 * PH_ENOMEM; it is to be closed then, too.
 */
[[nodiscard]] int lph_db_open(lph_db *db, const char *path, ph_key hub, bool syncs);
/* The same for damaged files, which are first replaced by what is readable: see rebuild.h. */
[[nodiscard]] int lph_db_open_salvaged(lph_db *db, const char *path, ph_key hub, bool syncs,
                                       lph_repair_options options);
void lph_db_close(lph_db *db);
/* as those of ph_store; all is read before the first write */
[[nodiscard]] int lph_db_read(lph_db *db, const ph_store *store, ph_key *value);
[[nodiscard]] int lph_db_write(lph_db *db, const uint8_t *changes, size_t n, bool anew,
                               unsigned format);
/* Once all is read, between writes: frees caches, salvages the database if the lookup has met
 * a damaged page, and does a step of the conversion to format 3 or of a scrub.
 * 1: there is more to do. After an error nothing has changed, and the database can be used. */
[[nodiscard]] int lph_db_maintain(lph_db *db);
/* Once all is read, between writes: empties the log, after which no file has a deleted or replaced
 * record. False: a reader still needs the log, or the files are in doubt. */
bool lph_db_purge(lph_db *db);
/* Once all is read: writes the files again if they were removed, and counts that in `rewrites`.
 * PH_ESTORAGE if they were moved or replaced. Each write ends with this check. */
[[nodiscard]] int lph_db_check_files(lph_db *db);

/* ---- For children.c */

/* Deletes from the table `records`, and updates the XOR of all checksums. */
[[nodiscard]] int lph_db_delete_record(lph_db *db, ph_key key, uint64_t *sum);

/* ---- For rebuild.c */

/* Lets lph_db_maintain scrub all pages, once after each opening: a release before 0.6.0 may have
 * written some. A pass that has had an error is repeated on the next request. See scrub.h. */
void lph_db_request_scrub(lph_db *db);
/* Takes the first change off those of a write. False: there is none. */
bool lph_next_change(ph_key *changes, ph_key *key, ph_key *value);
/* One transaction, after which the database has that format and count of writes. */
[[nodiscard]] int lph_db_apply(lph_db *db, ph_key changes, unsigned format, uint64_t writes);
/* Connects to LPH_REPLACEMENT instead. Can be repeated after a failure. */
[[nodiscard]] int lph_db_install(lph_db *db, bool keeps_old_files);

#endif
