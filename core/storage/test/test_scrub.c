/* The scrubbing VFS keeps every live byte, and no byte of a deleted row. */
#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "storage/sqlite/files.h"
#include "storage/sqlite/scrub.h"

enum { SEEDS = 6, ROWS = 400, ROUNDS = 12, COMMITS = 12, CHANGES = 30, LONGEST = 9000, PAGE = 512 };

/* A value repeats one unit, which looks like the header of a leaf and names its version. */
typedef struct unit {
  char header[10];
  uint16_t row, version, end;
} unit;

static const unit UNIT = {{0x0d, 0, 0, 0, 1, 1, 0, 0, 1, 0}, .end = 0xa55a};

static struct {
  uint16_t version;
  int size; /* 0: there is no such row */
} model[ROWS];

static char folder[PATH_MAX];
static sqlite3 *sql;
static sqlite3_file *file;
static uint32_t random_state;

static int below(int n) {
  random_state = random_state * 1664525 + 1013904223;
  return (int)(random_state >> 8) % n;
}

static void run(const char *text) {
  assert_int_equal(sqlite3_exec(sql, text, NULL, NULL, NULL), SQLITE_OK);
}

static sqlite3_stmt *prepare(const char *text) {
  sqlite3_stmt *s;
  assert_int_equal(sqlite3_prepare_v2(sql, text, -1, &s, NULL), SQLITE_OK);
  return s;
}

static int setup(void **) {
  const char *tmp = getenv("TMPDIR");
  snprintf(folder, sizeof folder, "%s/phub-scrub-XXXXXX", tmp ? tmp : "/tmp");
  assert_non_null(mkdtemp(folder));
  memset(model, 0, sizeof model);
  int code = sqlite3_open_v2(lph_file(folder, LPH_DATABASE).text, &sql,
                             SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, lph_scrubbing_vfs());
  return code ? code : sqlite3_file_control(sql, NULL, SQLITE_FCNTL_FILE_POINTER, &file);
}

static int teardown(void **) {
  int code = sqlite3_close(sql);
  lph_files_remove(folder);
  return code;
}

static const void *value_of(int row) {
  static unit units[LONGEST / sizeof(unit) + 1];
  for (size_t i = 0; i * sizeof(unit) < (size_t)model[row].size; i++) {
    units[i] = UNIT;
    units[i].row = (uint16_t)row;
    units[i].version = model[row].version;
  }
  return units;
}

static void change_a_row(int deleted_percent) {
  int row = below(ROWS);
  bool is_deleted = below(100) < deleted_percent;
  model[row].version++;
  model[row].size = is_deleted ? 0 : 1 + below(below(8) ? 200 : LONGEST);
  sqlite3_stmt *s = prepare(
      is_deleted ? "DELETE FROM t WHERE key = ?1"
                 : "INSERT INTO t VALUES (?1, ?2) ON CONFLICT (key) DO UPDATE SET value = ?2");
  sqlite3_bind_int(s, 1, row);
  if (!is_deleted) sqlite3_bind_blob(s, 2, value_of(row), model[row].size, SQLITE_STATIC);
  assert_int_equal(sqlite3_step(s), SQLITE_DONE);
  sqlite3_finalize(s);
}

static void check_rows(void) {
  sqlite3_stmt *s = prepare("PRAGMA integrity_check");
  assert_int_equal(sqlite3_step(s), SQLITE_ROW);
  assert_string_equal((const char *)sqlite3_column_text(s, 0), "ok");
  sqlite3_finalize(s);
  s = prepare("SELECT value FROM t ORDER BY key");
  for (int row = 0; row < ROWS; row++) {
    if (!model[row].size) continue;
    assert_int_equal(sqlite3_step(s), SQLITE_ROW);
    assert_int_equal(sqlite3_column_bytes(s, 0), model[row].size);
    assert_memory_equal(sqlite3_column_blob(s, 0), value_of(row), (size_t)model[row].size);
  }
  assert_int_equal(sqlite3_step(s), SQLITE_DONE);
  sqlite3_finalize(s);
}

static void check_file(void) {
  static char bytes[2 << 20];
  sqlite3_int64 size;
  assert_int_equal(file->pMethods->xFileSize(file, &size), SQLITE_OK);
  assert_in_range(size, PAGE, sizeof bytes);
  assert_int_equal(file->pMethods->xRead(file, bytes, (int)size, 0), SQLITE_OK);
  for (size_t at = 0; at + sizeof(unit) <= (size_t)size; at++) {
    if (at % PAGE + sizeof(unit) > PAGE) continue; /* it could join parts of two values */
    unit u;
    memcpy(&u, bytes + at, sizeof u);
    if (u.end != UNIT.end || memcmp(u.header, UNIT.header, sizeof u.header) != 0) continue;
    assert_in_range(u.row, 0, ROWS - 1);
    assert_int_equal(u.version, model[u.row].version);
  }
}

/* auto_vacuum brings pointer maps and moved pages. Without it, there is a freelist. */
static void run_seed(int seed) {
  static const int page_sizes[] = {512, 1024, 4096};
  char text[80];
  random_state = (uint32_t)seed;
  snprintf(text, sizeof text, "PRAGMA page_size = %d; PRAGMA auto_vacuum = %d",
           page_sizes[seed % 3], seed % 2);
  run("PRAGMA synchronous = OFF; PRAGMA secure_delete = ON");
  run(text);
  run("PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 200");
  run("CREATE TABLE t (key UNIQUE, value)");
  for (int round = 0; round < ROUNDS; round++) {
    int deleted_percent = below(100);
    for (int commit = 0; commit < COMMITS; commit++) {
      run("BEGIN");
      for (int i = 0; i < CHANGES; i++) change_a_row(deleted_percent);
      run("COMMIT");
    }
    run("PRAGMA wal_checkpoint(TRUNCATE); PRAGMA shrink_memory");
    check_rows();
    check_file();
  }
}

static void the_file_has_exactly_the_rows_of_a_model(void **state) {
  for (int seed = 0; seed < SEEDS; seed++) {
    run_seed(seed);
    assert_int_equal(teardown(state), 0);
    assert_int_equal(setup(state), 0);
  }
}

/* Writes a leaf with one cell, whose header says that the cells begin at 256. */
static bool is_scrubbed(int cell_at) {
  uint8_t page[PAGE], written[PAGE];
  memset(page, 'x', PAGE);
  memcpy(page, UNIT.header, sizeof UNIT.header);
  page[8] = (uint8_t)(cell_at >> 8);
  page[9] = (uint8_t)cell_at;
  assert_int_equal(file->pMethods->xWrite(file, page, PAGE, PAGE), SQLITE_OK);
  assert_int_equal(file->pMethods->xRead(file, written, PAGE, PAGE), SQLITE_OK);
  return memcmp(page, written, PAGE) != 0;
}

static void a_leaf_with_a_damaged_header_keeps_its_cells(void **) {
  assert_true(is_scrubbed(256));
  assert_false(is_scrubbed(255));
  assert_false(is_scrubbed(PAGE));
}

static void nothing_changes_where_a_page_number_can_look_like_a_leaf(void **) {
  assert_int_equal(truncate(lph_file(folder, LPH_DATABASE).text, (off_t)PAGE * 0x07000000), 0);
  assert_false(is_scrubbed(256));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(the_file_has_exactly_the_rows_of_a_model),
      TEST(a_leaf_with_a_damaged_header_keeps_its_cells),
      TEST(nothing_changes_where_a_page_number_can_look_like_a_leaf),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
