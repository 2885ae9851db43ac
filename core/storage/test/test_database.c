/* The database of a storage: its conversion to format 2, and discarded states. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "storage/sqlite/database.h"
#include "storage/sqlite/rebuild.h"

#define DISCARDED_1 "xAAAAAAA1purse"
#define DISCARDED_2 "x\377AAAAAA2purse"

enum { BIN_8 = 0xc4, NIL = 0xc0, CRASHED = 42 };

static char folder[PATH_MAX];
static lph_db db;

static size_t pack(uint8_t *out, const char *text) {
  out[0] = text ? BIN_8 : NIL;
  if (!text) return 1;
  out[1] = (uint8_t)strlen(text);
  memcpy(out + 2, text, out[1]);
  return 2 + (size_t)out[1];
}

static int write_one(unsigned format, const char *key, const char *value, bool anew) {
  uint8_t changes[128];
  size_t n = pack(changes, key);
  n += pack(changes + n, value);
  return lph_db_write(&db, changes, n, anew, format);
}

static void put(unsigned format, const char *key, const char *value) {
  assert_int_equal(write_one(format, key, value, false), 0);
}

static bool needs_keyed(ph_hub *, ph_key) {
  return true;
}

static const ph_store reads_all = {.needs_keyed = needs_keyed};

/* The number of records, or an error. */
static int reopen(void) {
  ph_key value;
  int count = 0, more;
  lph_db_close(&db);
  assert_int_equal(lph_db_open(&db, folder, (ph_key){"h", 1}, false), 0);
  while ((more = lph_db_read(&db, &reads_all, &value)) > 0) count++;
  return more < 0 ? more : count;
}

/* The first number that a statement returns on a connection of its own; -1: none. */
static int query(const char *file, const char *text) {
  sqlite3 *sql;
  sqlite3_stmt *s;
  assert_int_equal(sqlite3_open_v2(lph_file(folder, file).text, &sql, SQLITE_OPEN_READWRITE, NULL),
                   0);
  assert_int_equal(sqlite3_prepare_v2(sql, text, -1, &s, NULL), 0);
  int code = sqlite3_step(s), number = code == SQLITE_ROW ? sqlite3_column_int(s, 0) : -1;
  assert_true(code == SQLITE_ROW || code == SQLITE_DONE);
  sqlite3_finalize(s);
  sqlite3_close(sql);
  return number;
}

static int version_of(const char *file) {
  return query(file, "PRAGMA user_version");
}

static int count_discarded(const char *file) {
  return query(file, "SELECT count(*) FROM discarded");
}

static bool has_copy(void) {
  return access(lph_file(folder, LPH_FORMAT_1).text, F_OK) == 0;
}

static void remove_folder(void) {
  static const char *const names[] = {LPH_DATABASE, LPH_LOG, LPH_INDEX, LPH_LOCK, LPH_FORMAT_1};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) unlink(lph_file(folder, names[i]).text);
  assert_int_equal(rmdir(folder), 0); /* no other file is left */
}

static int setup(void **) {
  const char *tmp = getenv("TMPDIR");
  snprintf(folder, sizeof folder, "%s/phub-database-XXXXXX", tmp ? tmp : "/tmp");
  assert_non_null(mkdtemp(folder));
  db = (lph_db){.lock = -1};
  return reopen();
}

static int teardown(void **) {
  lph_db_close(&db);
  remove_folder();
  return 0;
}

static void the_first_write_in_format_2_converts_for_good(void **) {
  put(0, "ca", "spec");
  put(1, "ta", "no state");
  assert_int_equal(version_of(LPH_DATABASE), 1);
  assert_int_equal(query(LPH_DATABASE, "SELECT count(*) FROM sqlite_master WHERE type = 'table'"),
                   2);
  put(2, "m", "cluster");
  assert_int_equal(count_discarded(LPH_DATABASE), 0);
  assert_false(has_copy() || db.kept_format_1);
  assert_int_equal(reopen(), 3);
  assert_int_equal(write_one(1, "sa", "state", true), 0);
  assert_int_equal(version_of(LPH_DATABASE), 2);
  put(2, "m", "cluster");
  assert_false(has_copy());
}

static void the_log_stays_short_while_small_commits_repeat_a_page(void **) {
  enum { COMMITS = 1500 };
  for (int i = 0; i < COMMITS; i++) put(3, "va", i % 2 ? "odd" : "even");
  assert_in_range(db.log_size, 1, COMMITS / 2 * db.page_size);
  assert_int_equal(reopen(), 1);
}

static void states_of_format_1_are_kept_in_a_copy(void **) {
  struct stat st;
  put(1, "ca", "spec");
  put(1, "sa", "state");
  assert_int_equal(write_one(2, "va", "copy", true), 0);
  assert_true(db.kept_format_1);
  assert_int_equal(reopen(), 1);
  lph_db_close(&db);
  lph_file_name copy = lph_file(folder, LPH_FORMAT_1);
  assert_int_equal(stat(copy.text, &st), 0);
  assert_int_equal(st.st_mode & 0777, 0600);
  assert_int_equal(rename(copy.text, lph_file(folder, LPH_DATABASE).text), 0);
  assert_int_equal(unlink(lph_file(folder, LPH_LOCK).text), 0);
  assert_int_equal(reopen(), 2);
  assert_int_equal(version_of(LPH_DATABASE), 1);
}

static void a_copy_that_fails_fails_the_write(void **) {
  struct rlimit before, small;
  put(1, "sa", "state");
  assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
  small = (struct rlimit){4096, before.rlim_max};
  signal(SIGXFSZ, SIG_IGN);
  assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
  int err = write_one(2, "m", "cluster", false);
  assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
  assert_int_equal(err, PH_EDISKFULL);
  lph_file_name partial = lph_file(folder, LPH_FORMAT_1 ".new");
  assert_int_equal(mkdir(partial.text, 0700), 0);
  assert_int_equal(write_one(2, "m", "cluster", false), PH_ESTORAGE);
  assert_int_equal(rmdir(partial.text), 0);
  assert_false(has_copy() || db.kept_format_1);
  assert_int_equal(version_of(LPH_DATABASE), 1);
  put(2, "m", "cluster");
  assert_true(has_copy());
  assert_int_equal(reopen(), 2);
}

static int crash_at_zero(void *steps) {
  if (--*(int *)steps == 0) _exit(CRASHED);
  return 0;
}

/* Converts in a process that exits after so many steps of SQLite. False: it has finished before. */
static bool convert_and_crash(int steps) {
  int status;
  lph_db_close(&db);
  pid_t pid = fork();
  if (pid == 0) {
    reopen();
    sqlite3_progress_handler(db.sql, 1, crash_at_zero, &steps);
    _exit(write_one(2, "sa", NULL, false) != 0);
  }
  assert_int_equal(waitpid(pid, &status, 0), pid);
  assert_true(WIFEXITED(status) && (WEXITSTATUS(status) == CRASHED || WEXITSTATUS(status) == 0));
  return WEXITSTATUS(status) == CRASHED;
}

static void a_crash_leaves_one_format_or_the_other(void **) {
  int steps = 1;
  put(1, "sa", "state");
  for (; convert_and_crash(steps) && reopen() == 1; steps += 7) {
    assert_int_equal(version_of(LPH_DATABASE), 1);
    if (has_copy()) assert_int_equal(query(LPH_FORMAT_1, "SELECT count(*) FROM records"), 1);
  }
  assert_true(steps > 100);
  assert_int_equal(reopen(), 0);
  assert_int_equal(version_of(LPH_DATABASE), 2);
  assert_int_equal(query(LPH_FORMAT_1, "SELECT count(*) FROM records"), 1);
}

static void discarded_states_are_kept_apart(void **) {
  put(2, DISCARDED_1, "first");
  put(2, DISCARDED_1, "first");
  put(2, DISCARDED_2, "second");
  put(2, DISCARDED_1, NULL);
  assert_int_equal(db.sum, 0);
  assert_int_equal(write_one(2, "m", "cluster", true), 0);
  assert_int_equal(reopen(), 1);
  assert_int_equal(count_discarded(LPH_DATABASE), 2);
  assert_int_equal(query(LPH_DATABASE, "SELECT count(*) FROM discarded WHERE child = 'purse' AND "
                                       "time <= datetime('now') AND state = CAST('first' AS BLOB)"),
                   1);
  query(LPH_DATABASE, "DROP TABLE discarded");
  put(2, DISCARDED_1, "first");
  assert_int_equal(count_discarded(LPH_DATABASE), 1);
}

static void rewrites_and_backups_keep_format_2(void **) {
  char backup[PATH_MAX + 32];
  put(1, "sa", "state");
  remove_folder();
  put(2, DISCARDED_1, "first");
  assert_true(has_copy());
  remove_folder();
  put(2, DISCARDED_2, "second");
  assert_int_equal(db.rewrites, 2);
  assert_int_equal(reopen(), 1);
  sqlite3_snprintf(sizeof backup, backup, "VACUUM INTO %Q", lph_file(folder, "backup").text);
  query(LPH_DATABASE, backup);
  assert_int_equal(version_of("backup"), 2);
  assert_int_equal(count_discarded("backup"), 2);
  assert_int_equal(unlink(lph_file(folder, "backup").text), 0);
}

static void a_wrong_checksum_names_the_child(void **) {
  for (const char *const *key = (const char *[]){"rpurse", "vpurse", NULL}; *key; key++) {
    put(2, *key, "value");
    query(LPH_DATABASE, "UPDATE records SET value = x'00'");
    assert_int_equal(reopen(), PH_EDAMAGED);
    assert_non_null(strstr(db.why, "the child purse has a wrong checksum"));
    teardown(NULL);
    setup(NULL);
  }
}

static void a_forked_process_keeps_no_lock_of_a_closed_database(void **) {
  put(2, "m", "cluster");
  pid_t pid = fork();
  assert_true(pid >= 0);
  if (pid == 0)
    for (;;) pause();
  lph_db_close(&db);
  bool has_log = access(lph_file(folder, LPH_LOG).text, F_OK) == 0;
  int err = lph_db_open(&db, folder, (ph_key){"h", 1}, false);
  kill(pid, SIGKILL);
  assert_int_equal(waitpid(pid, NULL, 0), pid);
  assert_false(has_log);
  assert_int_equal(err, 0);
}

/* Rows that change their size make SQLite rebalance pages, which leaves copies: see scrub.h. */
static void no_file_has_a_replaced_record_after_a_purge(void **) {
  enum { RECORDS = 1500, ROUNDS = 4 };
  static char bytes[1 << 20];
  char key[16], value[112];
  int widths[RECORDS];
  uint32_t random = 1;
  for (int i = 0; i < RECORDS * ROUNDS; i++) {
    random = random * 1664525 + 1013904223;
    unsigned number = i < RECORDS ? (unsigned)i : (random >> 8) % RECORDS;
    snprintf(key, sizeof key, "e%u", number);
    widths[number] = (int)(random >> 20) % 110;
    snprintf(value, sizeof value, "%*s", widths[number], number % 4 ? "secret" : "kept");
    put(2, key, value);
  }
  for (int i = 0; i < RECORDS; i++) {
    snprintf(key, sizeof key, "e%d", i);
    snprintf(value, sizeof value, "%*s", widths[i], "erased");
    if (i % 4) put(2, key, value);
  }
  assert_true(lph_db_purge(&db));
  ssize_t n = pread(db.files.database, bytes, sizeof bytes, 0);
  assert_in_range(n, 1, sizeof bytes - 1);
  assert_non_null(memmem(bytes, (size_t)n, "kept", 4));
  assert_null(memmem(bytes, (size_t)n, "secret", 6));
  struct stat log;
  assert_int_equal(stat(lph_file(folder, LPH_LOG).text, &log), 0);
  assert_int_equal(log.st_size, 0);
  assert_int_equal(reopen(), RECORDS);
}

static bool has_secret(void) {
  static char bytes[1 << 20];
  ssize_t n = pread(db.files.database, bytes, sizeof bytes, 0);
  assert_in_range(n, 1, sizeof bytes - 1);
  return memmem(bytes, (size_t)n, "secret", 6) != NULL;
}

/* The default VFS writes as 0.5.0 did. Rows that grow make SQLite rebalance their pages. */
static void leave_remains_in_old_pages(void) {
  static const char script[] =
      "PRAGMA secure_delete = ON;"
      "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 4000) "
      "INSERT INTO discarded SELECT i, 'c', 0, printf('%*s', i * i % 61, 'secret') FROM n;"
      "UPDATE discarded SET state = printf('%*s', serial * serial % 331, state) "
      "WHERE serial % 3 = 0;"
      "DELETE FROM discarded WHERE serial % 5 < 2;"
      "UPDATE discarded SET state = replace(state, 'secret', 'public')";
  sqlite3 *sql;
  put(2, "m", "cluster");
  lph_db_close(&db);
  assert_int_equal(sqlite3_open(lph_file(folder, LPH_DATABASE).text, &sql), 0);
  assert_int_equal(sqlite3_exec(sql, script, NULL, NULL, NULL), 0);
  assert_int_equal(sqlite3_close(sql), 0);
  assert_int_equal(reopen(), 1);
  assert_true(has_secret());
}

static void check_that_remains_go(void) {
  int more;
  while ((more = lph_db_maintain(&db)) > 0) put(2, "m", "changed");
  assert_int_equal(more, 0);
  assert_true(lph_db_purge(&db));
  assert_false(has_secret());
  assert_int_equal(reopen(), 1);
  assert_int_equal(query(LPH_DATABASE, "SELECT sum(ltrim(state) = 'public') FROM discarded"), 2400);
}

static void an_erasure_scrubs_the_pages_of_earlier_releases(void **) {
  static const uint8_t erasure[] = {BIN_8, 10, 'x', 0, 0, 0, 0, 0, 0, 0, 0, 'a', NIL};
  leave_remains_in_old_pages();
  assert_int_equal(lph_db_write(&db, erasure, sizeof erasure, false, 2), 0);
  check_that_remains_go();
}

static const sqlite3_io_methods *working_disk;
static int refused_writes;

static int read_but_second_page(sqlite3_file *file, void *to, int n, sqlite3_int64 offset) {
  return offset == n ? SQLITE_IOERR_READ : working_disk->xRead(file, to, n, offset);
}

static int refuse_first_write(sqlite3_file *file, const void *from, int n, sqlite3_int64 offset) {
  if (refused_writes > 0) return working_disk->xWrite(file, from, n, offset);
  refused_writes++;
  return SQLITE_IOERR_WRITE;
}

static void a_scrub_outlasts_an_unreadable_page_and_a_failed_write(void **) {
  sqlite3_file *file = NULL;
  leave_remains_in_old_pages();
  assert_int_equal(sqlite3_file_control(db.sql, NULL, SQLITE_FCNTL_FILE_POINTER, &file), 0);
  working_disk = file->pMethods;
  sqlite3_io_methods failing_disk = *working_disk;
  failing_disk.xRead = read_but_second_page;
  failing_disk.xWrite = refuse_first_write;
  file->pMethods = &failing_disk;
  lph_db_request_scrub(&db);
  for (int step = 0; step < 100; step++) (void)lph_db_maintain(&db);
  file->pMethods = working_disk;
  assert_int_equal(refused_writes, 1);
  assert_false(has_secret());
}

static int refuse_read(sqlite3_file *, void *, int, sqlite3_int64) {
  return SQLITE_IOERR_READ;
}

static void a_scrub_notes_its_errors_and_is_repeated_on_request(void **) {
  sqlite3_file *file = NULL;
  leave_remains_in_old_pages();
  assert_int_equal(sqlite3_file_control(db.sql, NULL, SQLITE_FCNTL_FILE_POINTER, &file), 0);
  working_disk = file->pMethods;
  sqlite3_io_methods failing_disk = *working_disk;
  file->pMethods = &failing_disk;

  failing_disk.xRead = refuse_read;
  lph_db_request_scrub(&db);
  while (lph_db_maintain(&db) > 0) continue;
  assert_int_equal(db.scrub_error, SQLITE_IOERR_READ);
  assert_true(has_secret());

  failing_disk.xRead = working_disk->xRead;
  failing_disk.xWrite = refuse_first_write;
  refused_writes = 0;
  lph_db_request_scrub(&db);
  for (int step = 0; step < 100; step++) (void)lph_db_maintain(&db);
  file->pMethods = working_disk;
  assert_int_equal(db.scrub_error, SQLITE_IOERR_WRITE);
  assert_false(has_secret());
}

static void a_request_during_a_scrub_with_errors_repeats_it(void **) {
  sqlite3_file *file = NULL;
  leave_remains_in_old_pages();
  assert_int_equal(sqlite3_file_control(db.sql, NULL, SQLITE_FCNTL_FILE_POINTER, &file), 0);
  sqlite3_io_methods failing_disk = *(working_disk = file->pMethods);
  failing_disk.xRead = refuse_read;
  file->pMethods = &failing_disk;
  lph_db_request_scrub(&db);
  assert_int_equal(lph_db_maintain(&db), 1);
  file->pMethods = working_disk;

  lph_db_request_scrub(&db);
  while (lph_db_maintain(&db) > 0) continue;
  assert_int_equal(db.scrub_error, 0);
  assert_false(has_secret());
}

static void a_verification_scrubs_the_pages_of_earlier_releases(void **) {
  leave_remains_in_old_pages();
  assert_int_equal(lph_db_verify(&db), 0);
  check_that_remains_go();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(the_first_write_in_format_2_converts_for_good),
      TEST(the_log_stays_short_while_small_commits_repeat_a_page),
      TEST(states_of_format_1_are_kept_in_a_copy),
      TEST(a_copy_that_fails_fails_the_write),
      TEST(a_crash_leaves_one_format_or_the_other),
      TEST(discarded_states_are_kept_apart),
      TEST(rewrites_and_backups_keep_format_2),
      TEST(a_wrong_checksum_names_the_child),
      TEST(no_file_has_a_replaced_record_after_a_purge),
      TEST(an_erasure_scrubs_the_pages_of_earlier_releases),
      TEST(a_scrub_outlasts_an_unreadable_page_and_a_failed_write),
      TEST(a_scrub_notes_its_errors_and_is_repeated_on_request),
      TEST(a_request_during_a_scrub_with_errors_repeats_it),
      TEST(a_verification_scrubs_the_pages_of_earlier_releases),
      TEST(a_forked_process_keeps_no_lock_of_a_closed_database),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
