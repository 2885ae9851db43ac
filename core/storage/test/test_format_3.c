/* quick: the stored format */
/* Storage format 3, and the conversion to it, compared with a plain table of records. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "storage/sqlite/database.h"

enum {
  CHILDREN = 4,
  NAMED = 4,    /* of a child's records; the others are keyed */
  MARK = NAMED, /* of the first child's loose records, which are those with an even index */
  PER_CHILD = 300,
  RECORDS = CHILDREN * PER_CHILD,
  LONGEST = 60000
};

typedef struct record { /* Its value is derived from its index and these. */
  uint32_t size;        /* 0: it does not exist */
  uint32_t version;
} record;

static char folder[PATH_MAX];
static ph_env env;
static lph_db db;
static lph_lookup lookup;
static record stored[RECORDS], wanted[RECORDS];
static uint64_t draws;
static bool syncs; /* and so buffers its commits: see log_buffer.h */

static uint32_t draw(uint32_t below) {
  return (uint32_t)(ph_hash64(++draws) % below);
}

static ph_key key_of(uint32_t i) {
  static char key[64];
  uint32_t child = i / PER_CHILD, n = i % PER_CHILD;
  int len = n < NAMED ? snprintf(key, sizeof key, "%cchild%u", "crve"[n], child)
                      : snprintf(key, sizeof key, "kseed%04u%08xchild%u", child * 2 + n % 2,
                                 (unsigned)ph_hash64(i), child);
  if (i == MARK) memset(key + 1 + LPH_SEED, 0, LPH_KEYED_NAME - 1 - LPH_SEED);
  return (ph_key){key, (size_t)len};
}

static ph_key value_of(uint32_t i, record r) {
  static uint8_t value[LONGEST];
  memset(value, (int)i, r.size);
  memcpy(value, (uint32_t[]){i, r.version}, 2 * sizeof(uint32_t));
  return (ph_key){value, r.size};
}

static void set(uint32_t i, uint32_t size) {
  wanted[i] = (record){size, size ? wanted[i].version + 1 : 0};
}

static void set_at_random(uint32_t i) {
  set(i, draw(4) == 0 ? 0 : 8 + draw(draw(10) ? 150 : 3000));
}

static void add_erasure(ph_buf *changes) {
  char key[64];
  ph_key mark = key_of(MARK);
  memcpy(key, mark.p, mark.n);
  key[0] = 'E';
  ph_w_bin(changes, key, mark.n);
  ph_w_nil(changes);
}

/* Writes what differs between `wanted` and `stored`. A change that fails is in the next write. */
static int commit(unsigned format, bool anew) {
  ph_buf changes;
  ph_buf_init(&changes, &env);
  for (uint32_t i = 0; i < RECORDS; i++) {
    if (!anew && memcmp(&wanted[i], &stored[i], sizeof(record)) == 0) continue;
    ph_key key = key_of(i), value = value_of(i, wanted[i]);
    ph_w_bin(&changes, key.p, key.n);
    value.n ? ph_w_bin(&changes, value.p, value.n) : ph_w_nil(&changes);
  }
  if (db.erase_bytes) add_erasure(&changes);
  int err = lph_db_write(&db, ph_buf_at(&changes), ph_buf_size(&changes), anew, format);
  ph_buf_deinit(&changes);
  if (!err) memcpy(stored, wanted, sizeof stored);
  return err;
}

static void assert_stored(uint32_t i, ph_key value) {
  ph_key expected = value_of(i, stored[i]);
  assert_int_equal(value.n, expected.n);
  assert_memory_equal(value.p, expected.p, value.n);
}

static int note_found(void *seen, ph_key value) {
  uint32_t i;
  memcpy(&i, value.p, sizeof i);
  assert_true(i < RECORDS && !((bool *)seen)[i]);
  assert_stored(i, value);
  ((bool *)seen)[i] = true;
  return 0;
}

/* Looks up the keyed records with the seed and the child of the record `first`. */
static void look_up_keyed(uint32_t first, bool seen[RECORDS]) {
  ph_key key = key_of(first), name = {0}, id = {"", 0};
  uint64_t seed = 0;
  assert_true(lph_split_key(key, &name, &id));
  for (int i = 1; i <= 8; i++) seed = seed << 8 | ((const uint8_t *)name.p)[i];
  char child[16];
  memcpy(child, id.p, id.n);
  assert_int_equal(lph_lookup_keyed(&lookup, seed, (ph_key){child, id.n}, note_found, seen), 0);
}

static void check_keyed_lookup(uint32_t first) {
  bool seen[RECORDS] = {false};
  look_up_keyed(first, seen);
  for (uint32_t i = 0; i < RECORDS; i++) {
    bool is_of_copy = i / PER_CHILD == first / PER_CHILD && i >= first && i % 2 == first % 2;
    assert_int_equal(seen[i], is_of_copy && stored[i].size > 0);
  }
}

static void check_lookups(void) {
  check_keyed_lookup(draw(CHILDREN) * PER_CHILD + NAMED + draw(2));
  for (uint32_t i = 0; i < RECORDS; i++) {
    ph_key value;
    if (i % PER_CHILD >= NAMED) continue;
    assert_int_equal(lph_lookup_get(&lookup, key_of(i), &value), stored[i].size > 0);
    if (stored[i].size) assert_stored(i, value);
  }
}

static bool needs_keyed(ph_hub *, ph_key) {
  return true;
}

static const ph_store reads_all = {.needs_keyed = needs_keyed};

/* Checks that the database has each stored record once, and no other. Returns an error, or 0. */
static int reopen(void) {
  bool seen[RECORDS] = {false};
  ph_key value;
  int more;
  lph_db_close(&db);
  assert_int_equal(lph_db_open(&db, folder, (ph_key){"h", 1}, syncs), 0);
  db.lookup = &lookup;
  for (uint32_t i; (more = lph_db_read(&db, &reads_all, &value)) > 0; seen[i] = true) {
    memcpy(&i, value.p, sizeof i);
    assert_true(i < RECORDS && !seen[i]);
    assert_stored(i, value);
  }
  for (uint32_t i = 0; i < RECORDS && !more; i++) assert_int_equal(seen[i], stored[i].size > 0);
  return more;
}

/* The first number that a statement returns; -1: none. */
static int query(const char *text) {
  sqlite3_stmt *s;
  assert_int_equal(sqlite3_prepare_v2(db.sql, text, -1, &s, NULL), 0);
  int number = sqlite3_step(s) == SQLITE_ROW ? sqlite3_column_int(s, 0) : -1;
  assert_int_equal(sqlite3_finalize(s), 0);
  return number;
}

static void fill(unsigned format) {
  for (uint32_t i = 0; i < RECORDS; i++) set_at_random(i);
  assert_int_equal(commit(format, false), 0);
}

static void finish_conversion(void) {
  int more;
  while ((more = lph_db_maintain(&db)) > 0) continue;
  assert_int_equal(more, 0);
  assert_int_equal(query("PRAGMA user_version"), 3);
  assert_int_equal(query("SELECT count(*) FROM records WHERE key >= x'6b' AND key < x'6c'"), 0);
  assert_int_equal(reopen(), 0);
  assert_false(db.is_converting);
}

static int setup(void **state) {
  if (state) syncs = *state != NULL;
  const char *tmp = getenv("TMPDIR");
  snprintf(folder, sizeof folder, "%s/phub-format-3-XXXXXX", tmp ? tmp : "/tmp");
  assert_non_null(mkdtemp(folder));
  memset(stored, 0, sizeof stored);
  memset(wanted, 0, sizeof wanted);
  lph_lookup_init(&lookup, &env);
  db = (lph_db){.lock = -1};
  return reopen();
}

static int teardown(void **) {
  lph_db_close(&db);
  lph_lookup_deinit(&lookup);
  lph_files_remove(folder);
  return 0;
}

static void random_writes_are_read_back_before_during_and_after_the_conversion(void **) {
  fill(2);
  for (int round = 0; round < 600; round++) {
    uint32_t first = draw(CHILDREN) * PER_CHILD;
    for (uint32_t n = draw(12); n > 0; n--) set_at_random(first + draw(draw(3) ? PER_CHILD : 8));
    for (uint32_t n = draw(60) ? 0 : PER_CHILD; n > 0; n--) set(first + n - 1, 0);
    assert_int_equal(commit(round < 20 ? 2 : 3, round == 500), 0);
    if (round % 50 == 49) assert_true(lph_db_maintain(&db) >= 0);
    if (round % 170 == 60) assert_int_equal(reopen(), 0);
    check_lookups();
  }
  finish_conversion();
  memset(wanted, 0, sizeof wanted);
  assert_int_equal(commit(2, false), 0);
  assert_int_equal(query("SELECT (SELECT count(*) FROM children) + count(*) FROM parts"), 0);
  assert_int_equal(query("PRAGMA user_version"), 3);
  assert_int_equal(db.sum, 0);
}

/* One write with the mark and its erasure, as the hub makes it. Returns the records that remain. */
static int erase_some(size_t bytes) {
  bool seen[RECORDS] = {false};
  int left = 0;
  set(MARK, 8);
  db.erase_bytes = bytes;
  assert_int_equal(commit(3, false), 0);
  look_up_keyed(MARK, seen);
  for (uint32_t i = MARK; i < PER_CHILD; i += 2) {
    if (!seen[i]) stored[i] = wanted[i] = (record){0};
    left += seen[i];
  }
  assert_int_equal(seen[MARK], left > 0);
  assert_int_equal(db.erased, left == 0);
  return left;
}

/* The conversion runs ahead of the erasure, beside it, or after it. */
static void an_erasure_during_the_conversion_deletes_exactly_its_records(void **) {
  for (int converts_from = 0; converts_from < 40; converts_from += 3) {
    int writes = 0;
    fill(2);
    for (; erase_some(8000) > 0; writes++) {
      assert_true(writes < PER_CHILD);
      for (int i = 0; i < 8; i++) set_at_random(draw(PER_CHILD) | 1);
      if (writes >= converts_from) assert_true(lph_db_maintain(&db) >= 0);
      if (draw(10) == 0) assert_int_equal(reopen(), 0);
      check_keyed_lookup(MARK + 1);
    }
    assert_true(writes > 3);
    finish_conversion();
    teardown(NULL);
    setup(NULL);
  }
}

static int kill_at_zero(void *steps) {
  if (--*(int *)steps == 0) raise(SIGKILL);
  return 0;
}

/* Converts in a process that is killed after so many steps of SQLite. False: it has finished. */
static bool convert_until_killed(int steps) {
  int status;
  lph_db_close(&db);
  pid_t pid = fork();
  if (pid == 0) {
    int err = reopen();
    sqlite3_progress_handler(db.sql, 1, kill_at_zero, &steps);
    if (!err) err = commit(3, false);
    while (!err && db.is_converting) err = lph_db_maintain(&db) < 0;
    _exit(err != 0);
  }
  assert_int_equal(waitpid(pid, &status, 0), pid);
  assert_true(WIFSIGNALED(status) ? WTERMSIG(status) == SIGKILL : WEXITSTATUS(status) == 0);
  return WIFSIGNALED(status);
}

static void a_kill_during_the_conversion_loses_nothing(void **) {
  int in_format_2 = 0, half_done = 0;
  fill(2);
  for (int steps = 1; convert_until_killed(steps); steps += 5 + steps / 3) {
    assert_int_equal(reopen(), 0);
    check_lookups();
    in_format_2 += db.version == 2;
    half_done += db.is_converting && query("SELECT count(*) FROM parts") > 0;
  }
  assert_true(in_format_2 > 3 && half_done > 0);
  assert_int_equal(reopen(), 0);
  finish_conversion();
}

/* The limit on the size of files rises until the conversion is complete. */
static void a_full_disk_during_the_conversion_loses_nothing(void **) {
  struct rlimit before;
  int failed_writes = 0, failed_steps = 0;
  fill(2);
  assert_int_equal(reopen(), 0);
  assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
  signal(SIGXFSZ, SIG_IGN);
  for (rlim_t limit = 1024; db.version < 3 || db.is_converting; limit += limit / 3) {
    for (int i = 0; i < 5; i++) set_at_random(draw(RECORDS));
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){limit, before.rlim_max}), 0);
    int written = commit(3, false), more = lph_db_maintain(&db);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_true((written == 0 || written == PH_EDISKFULL) && (more >= 0 || more == PH_EDISKFULL));
    failed_writes += written < 0;
    failed_steps += more < 0;
    check_lookups();
    if (draw(3) == 0) assert_int_equal(reopen(), 0);
  }
  assert_true(failed_writes > 0 && failed_steps > 0);
  assert_int_equal(commit(3, false), 0);
  finish_conversion();
}

static void a_write_that_fails_leaves_no_trace_in_the_locator(void **) {
  fill(3);
  query("CREATE TEMP TRIGGER fails BEFORE UPDATE ON storage BEGIN SELECT raise(FAIL, 'no'); END");
  for (uint32_t i = 0; i < RECORDS; i += 3) set_at_random(i);
  assert_int_equal(commit(3, false), PH_ESTORAGE);
  query("DROP TRIGGER fails");
  assert_int_equal(commit(3, false), 0);
  assert_int_equal(reopen(), 0);
}

static void damage_is_found_and_a_complete_write_repairs_it(void **) {
  static const char *const damage[] = {
      "UPDATE children SET bundle = x'00' WHERE number = 1",
      "UPDATE children SET parts = 0 WHERE number = 1",
      "UPDATE parts SET bundle = substr(bundle, 2) WHERE number = 1",
      "UPDATE parts SET child = 2 WHERE number = 1", "DELETE FROM parts WHERE number = 1"};
  for (size_t i = 0; i < sizeof damage / sizeof *damage; i++) {
    fill(3);
    query(damage[i]);
    for (uint32_t n = 0; n < PER_CHILD; n++) set(n, 20);
    assert_int_equal(commit(3, false), PH_EDAMAGED);
    assert_int_equal(commit(3, true), 0);
    assert_int_equal(reopen(), 0);
    query(damage[i]);
    assert_int_equal(reopen(), PH_EDAMAGED);
    assert_non_null(strstr(db.why, "the child child0 has a wrong checksum"));
    teardown(NULL);
    setup(NULL);
  }
  fill(3);
  query("DELETE FROM children WHERE number = 1");
  assert_int_equal(reopen(), PH_EDAMAGED);
}

static int pages_written(void) {
  int count, highest;
  sqlite3_db_status(db.sql, SQLITE_DBSTATUS_CACHE_WRITE, &count, &highest, true);
  return count;
}

/* The pages for each change of a state together with a new key, if all children share a commit. */
static double pages_per_change(unsigned format, uint32_t state_size) {
  for (uint32_t n = NAMED; n < PER_CHILD; n++) {
    for (uint32_t first = 0; first < RECORDS; first += PER_CHILD) {
      set(first + 2, state_size);
      set(first + n, 100);
    }
    assert_int_equal(commit(format, false), 0);
    if (n == NAMED) pages_written();
  }
  double pages = pages_written() / (double)(RECORDS - CHILDREN * NAMED);
  teardown(NULL);
  setup(NULL);
  return pages;
}

static void a_write_notices_that_the_head_of_the_last_write_is_gone(void **) {
  set(0, 20);
  assert_int_equal(commit(3, false), 0);
  query("DELETE FROM children");
  set(1, 20);
  assert_int_equal(commit(3, false), PH_EDAMAGED);
}

static void a_commit_writes_few_pages(void **) {
  double before = pages_per_change(2, 250), small = pages_per_change(3, 250);
  double large = pages_per_change(3, LONGEST); /* of which only the first bytes change */
  print_message("pages: %.1f in format 2, %.1f in format 3, %.1f with a large state\n", before,
                small, large);
  assert_true(small < 0.7 * before);
  assert_true(large < small + 2);
}

static long write_calls(void) {
  char text[256] = "";
  FILE *file = fopen("/proc/self/io", "r");
  assert_non_null(file);
  assert_true(fread(text, 1, sizeof text - 1, file) > 0);
  fclose(file);
  return strtol(strstr(text, "syscw:") + strlen("syscw:"), NULL, 10);
}

static void a_commit_takes_few_system_calls(void **) {
  if (access("/proc/self/io", R_OK)) skip();
  pages_written();
  long before = write_calls();
  fill(3);
  assert_true(write_calls() - before < pages_written() / 10);
  check_lookups();
  assert_int_equal(reopen(), 0);
}

#define TEST(name)        cmocka_unit_test_setup_teardown(name, setup, teardown)
#define SYNCED_TEST(name) cmocka_unit_test_prestate_setup_teardown(name, setup, teardown, &syncs)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(random_writes_are_read_back_before_during_and_after_the_conversion),
      TEST(an_erasure_during_the_conversion_deletes_exactly_its_records),
      SYNCED_TEST(a_kill_during_the_conversion_loses_nothing),
      SYNCED_TEST(a_full_disk_during_the_conversion_loses_nothing),
      TEST(a_write_that_fails_leaves_no_trace_in_the_locator),
      TEST(damage_is_found_and_a_complete_write_repairs_it),
      TEST(a_write_notices_that_the_head_of_the_last_write_is_gone),
      TEST(a_commit_writes_few_pages),
      SYNCED_TEST(a_commit_takes_few_system_calls),
  };
  ph_env_real(&env);
  return cmocka_run_group_tests(tests, NULL, NULL);
}
