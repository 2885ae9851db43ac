#include "storage/sqlite/children.h"

#include <stdlib.h>

#include "storage/sqlite/database.h"

enum { ROW_OVERHEAD = 64 }; /* bytes of a page that SQLite and a row's other columns take */

typedef struct change {
  ph_key id;
  lph_entry entry;
  ph_key large_key;
  bool is_in_head; /* the record's old value is there */
} change;

typedef struct update { /* of one child */
  lph_db *db;
  lph_head head;
  ph_key copied_bundle; /* if the head is from lph_heads; otherwise p is NULL */
  uint64_t copied_parts;
  change *changes; /* sorted by name */
  size_t count;
  ph_key erasure;    /* instead of changes; p NULL: none */
  size_t bytes_read; /* of parts */
  lph_part_map *map; /* NULL: the locator has none */
  bool has_changed;  /* the head has to be written */
} update;

#define IS_AS_COPIED " AND (?5 IS NULL OR bundle = ?5 AND sum = ?6 AND parts = ?7)"

static const char *const STATEMENTS[LPH_CHILDREN_STATEMENTS] = {
    [LPH_SCAN_HEADS] = "SELECT number, sum, parts, bundle, id FROM children",
    [LPH_SELECT_HEAD] = "SELECT number, sum, parts, bundle FROM children WHERE id = ?",
    [LPH_INSERT_HEAD] = "INSERT INTO children (id, sum, parts, bundle) VALUES (?, ?, ?, ?)",
    [LPH_UPDATE_HEAD] =
        "UPDATE children SET sum = ?2, parts = ?3, bundle = ?4 WHERE number = ?1" IS_AS_COPIED,
    [LPH_DELETE_HEAD] = "DELETE FROM children WHERE number = ?1" IS_AS_COPIED,
    [LPH_SCAN_PARTS] = "SELECT number, sum, bundle FROM parts WHERE child = ?",
    [LPH_SELECT_PART] = "SELECT number, sum, bundle FROM parts WHERE number = ?",
    [LPH_NEXT_PART] = "SELECT number FROM parts WHERE child = ? AND number > ? ORDER BY number",
    [LPH_INSERT_PART] = "INSERT INTO parts (child, sum, bundle) VALUES (?1, ?2, ?3)",
    [LPH_UPDATE_PART] = "UPDATE parts SET sum = ?2, bundle = ?3 WHERE number = ?1",
    [LPH_DELETE_PART] = "DELETE FROM parts WHERE number = ?"};

void lph_children_init(lph_children *c, const ph_env *env) {
  *c = (lph_children){0};
  lph_locator_init(&c->locator, env);
  lph_heads_init(&c->heads, env);
  ph_buf_init(&c->changes, env);
  c->head = c->older = c->newer = c->other = c->changes;
}

void lph_children_deinit(lph_children *c) {
  lph_locator_clear(&c->locator);
  lph_heads_clear(&c->heads);
  ph_buf_deinit(&c->changes);
  ph_buf_deinit(&c->head);
  ph_buf_deinit(&c->older);
  ph_buf_deinit(&c->newer);
  ph_buf_deinit(&c->other);
}

int lph_children_create(lph_db *db) {
  return lph_sql_run(db, "CREATE TABLE children (number INTEGER PRIMARY KEY, id BLOB UNIQUE, "
                         "sum INTEGER, parts INTEGER, bundle BLOB);"
                         "CREATE TABLE parts (number INTEGER PRIMARY KEY, child INTEGER, "
                         "sum INTEGER, bundle BLOB);"
                         "CREATE INDEX parts_of_child ON parts (child)");
}

int lph_children_prepare(lph_db *db) {
  sqlite3_stmt **all = db->children.statements;
  int err = 0;
  for (int i = 0; i < LPH_CHILDREN_STATEMENTS && !err; i++)
    if (!all[i]) err = lph_sql_prepare(db, STATEMENTS[i], &all[i]);
  return err;
}

/* A statement whose first parameter is that number. */
static sqlite3_stmt *statement(const lph_db *db, lph_children_statement which, uint64_t number) {
  sqlite3_stmt *s = db->children.statements[which];
  lph_bind_number(s, 1, number);
  return s;
}

static ph_key bytes_of(const ph_buf *b) {
  return (ph_key){ph_buf_size(b) ? (const void *)ph_buf_at(b) : "", ph_buf_size(b)};
}

static int no_memory(lph_db *db) {
  return lph_db_fail(db, PH_ENOMEM, "%s", ph_err_text(PH_ENOMEM));
}

/* ---- Reading. A bundle is valid until its statement is used again. */

static int take_head(lph_db *db, sqlite3_stmt *s, ph_key id, lph_head *head, ph_key *bundle) {
  *head = (lph_head){id, lph_number_at(s, 0), lph_number_at(s, 1), lph_number_at(s, 2)};
  *bundle = lph_bytes_at(s, 3);
  bool is_intact = head->sum == lph_bundle_checksum(id, head->parts, *bundle);
  return is_intact ? 1 : lph_db_wrong_checksum(db, id);
}

/* 1: the statement is at a part, whose checksum is now taken out of head->parts. */
static int step_to_part(lph_db *db, sqlite3_stmt *s, lph_head *head, ph_key *bundle) {
  int found = lph_sql_step(db, s);
  if (found <= 0) return found;
  uint64_t sum = lph_number_at(s, 1);
  *bundle = lph_bytes_at(s, 2);
  head->parts ^= sum;
  return sum == lph_bundle_checksum(head->id, 0, *bundle) ? 1 : lph_db_wrong_checksum(db, head->id);
}

/* Goes through all parts of a child, once LPH_SCAN_PARTS is bound. 0: none was missing. */
static int next_part(lph_db *db, lph_head *head, ph_key *bundle) {
  sqlite3_stmt *s = db->children.statements[LPH_SCAN_PARTS];
  int found = step_to_part(db, s, head, bundle);
  if (found > 0) return found;
  sqlite3_reset(s);
  return found == 0 && head->parts ? lph_db_wrong_checksum(db, head->id) : found;
}

static int next_bundle(lph_db *db, const ph_store *store) {
  lph_children *c = &db->children;
  sqlite3_stmt *heads = c->statements[LPH_SCAN_HEADS];
  if (c->is_at_head)
    c->reads_parts = c->reading.parts && store->needs_keyed(store->hub, c->reading.id);
  c->is_at_head = false;
  int found = c->reads_parts ? next_part(db, &c->reading, &c->unread) : 0;
  if (found == PH_EDAMAGED && db->is_salvaged) {
    store->keyed_lost(store->hub, c->reading.id);
    c->unread = (ph_key){0};
    found = 0;
  }
  if (found) return found;
  found = lph_sql_step(db, heads);
  if (found > 0) found = take_head(db, heads, lph_bytes_at(heads, 4), &c->reading, &c->unread);
  if (found <= 0) return found;
  db->read ^= c->reading.sum;
  c->is_at_head = true;
  statement(db, LPH_SCAN_PARTS, c->reading.number);
  return 1;
}

int lph_children_read(lph_db *db, const ph_store *store, ph_key *value) {
  lph_entry e;
  while (!lph_bundle_next(&db->children.unread, &e)) {
    int found = next_bundle(db, store);
    if (found <= 0) return found;
  }
  *value = e.value;
  return 1;
}

/* ---- Changes */

static int compare_bytes(ph_key a, ph_key b) {
  if (a.n != b.n) return a.n > b.n ? 1 : -1;
  if (a.n == 1) return *(const uint8_t *)a.p - *(const uint8_t *)b.p; /* a kind of record */
  return memcmp(a.p, b.p, a.n);
}

static int compare_changes(const void *a, const void *b) {
  const change *x = a, *y = b;
  int order = compare_bytes(x->id, y->id);
  return order ? order : compare_bytes(x->entry.name, y->entry.name);
}

static int compare_name(const void *name, const void *item) {
  return compare_bytes(*(const ph_key *)name, ((const change *)item)->entry.name);
}

static change *change_of(const update *u, ph_key name) { /* NULL: the record stays as it is */
  if (u->count == 0) return NULL;
  return bsearch(&name, u->changes, u->count, sizeof *u->changes, compare_name);
}

void lph_children_change(lph_children *c, ph_key id, lph_entry entry, ph_key large_key) {
  change x = {.id = id, .entry = entry, .large_key = large_key};
  (void)ph_buf_append(&c->changes, &x, sizeof x); /* lph_children_write checks `oom` */
}

/* ---- Writing rows */

/* Runs the update or deletion of a head, and notices damage to a row that was not read. */
static int replace_head(const update *u, sqlite3_stmt *s) {
  if (u->copied_bundle.p)
    lph_bind_bytes(s, 5, u->copied_bundle);
  else
    sqlite3_bind_null(s, 5);
  lph_bind_number(s, 6, u->head.sum);
  lph_bind_number(s, 7, u->copied_parts);
  int err = lph_sql_finish(u->db, s);
  if (err || sqlite3_changes(u->db->sql) == 1) return err;
  return lph_db_wrong_checksum(u->db, u->head.id);
}

static int put_head(update *u, uint64_t sum, ph_key bundle) {
  bool is_new = !u->head.number;
  sqlite3_stmt *s = statement(u->db, is_new ? LPH_INSERT_HEAD : LPH_UPDATE_HEAD, u->head.number);
  if (is_new) lph_bind_bytes(s, 1, u->head.id);
  lph_bind_number(s, 2, sum);
  lph_bind_number(s, 3, u->head.parts);
  lph_bind_bytes(s, 4, bundle);
  int err = is_new ? lph_sql_finish(u->db, s) : replace_head(u, s);
  u->head.sum = sum;
  if (is_new) u->head.number = (uint64_t)sqlite3_last_insert_rowid(u->db->sql);
  return err;
}

static int build_map(update *u) {
  lph_head unseen = u->head;
  ph_key bundle = {0};
  int found;
  if (!(u->map = lph_locator_add(&u->db->children.locator, u->head.number)))
    return no_memory(u->db);
  sqlite3_stmt *s = statement(u->db, LPH_SCAN_PARTS, u->head.number);
  while ((found = next_part(u->db, &unseen, &bundle)) > 0) {
    if (lph_part_map_add(u->map, lph_number_at(s, 0), bundle) == 0) continue;
    sqlite3_reset(s);
    return no_memory(u->db);
  }
  return found;
}

static int write_part(update *u, lph_children_statement how, uint64_t number, ph_key bundle) {
  sqlite3_stmt *s = statement(u->db, how, number);
  uint64_t sum = lph_bundle_checksum(u->head.id, 0, bundle);
  lph_bind_number(s, 2, sum);
  lph_bind_bytes(s, 3, bundle);
  u->head.parts ^= sum;
  u->has_changed = true;
  return lph_sql_finish(u->db, s);
}

static int add_part(update *u, ph_key bundle) {
  int err = u->head.number ? 0 : put_head(u, 0, (ph_key){"", 0}); /* for its number */
  if (!err) err = write_part(u, LPH_INSERT_PART, u->head.number, bundle);
  if (err || !u->map) return err;
  uint64_t number = (uint64_t)sqlite3_last_insert_rowid(u->db->sql);
  return lph_part_map_add(u->map, number, bundle) ? no_memory(u->db) : 0;
}

static bool is_removed(const update *u, ph_key name) {
  return u->erasure.p ? lph_is_erased_by(name, u->erasure) : change_of(u, name) != NULL;
}

/* Takes all records that change, or are erased, out of a part. */
static int remove_from_part(update *u, uint64_t part) {
  ph_buf *rest = &u->db->children.other;
  sqlite3_stmt *s = statement(u->db, LPH_SELECT_PART, part);
  ph_key bundle = {0};
  uint64_t parts_before = u->head.parts;
  int found = step_to_part(u->db, s, &u->head, &bundle);
  size_t size = bundle.n;
  u->bytes_read += size;
  ph_buf_reset(rest);
  for (lph_entry e; found > 0 && lph_bundle_next(&bundle, &e);) {
    if (!is_removed(u, e.name))
      lph_bundle_add(rest, e);
    else if (u->map)
      lph_part_map_remove(u->map, e.name);
  }
  sqlite3_reset(s);
  if (found <= 0) return found ? found : lph_db_wrong_checksum(u->db, u->head.id);
  if (rest->oom) return no_memory(u->db);
  if (ph_buf_size(rest) == size) {
    u->head.parts = parts_before;
    return 0;
  }
  u->has_changed = true;
  return ph_buf_size(rest) ? write_part(u, LPH_UPDATE_PART, part, bytes_of(rest))
                           : lph_sql_finish(u->db, statement(u->db, LPH_DELETE_PART, part));
}

static int remove_from_parts(update *u) {
  int err = 0;
  for (const change *x = u->changes; x < u->changes + u->count && u->head.parts && !err; x++) {
    if (x->is_in_head || !lph_may_be_in_part(x->entry.name)) continue;
    if (!u->map && (err = build_map(u))) break;
    uint64_t part = lph_part_map_find(u->map, x->entry.name);
    if (part) err = remove_from_part(u, part);
  }
  return err;
}

/* Moves small records into new parts, each of which fits into a page. */
static int spill(update *u, ph_buf *records) {
  size_t room = u->db->page_size - ROW_OVERHEAD;
  ph_key rest = bytes_of(records), part = {rest.p, 0};
  int err = 0;
  for (lph_entry e; !err && lph_bundle_next(&rest, &e);) {
    size_t size = (size_t)((const char *)rest.p - (const char *)part.p);
    if (size > room && part.n) {
      err = add_part(u, part);
      size -= part.n;
      part.p = (const char *)part.p + part.n;
    }
    part.n = size;
  }
  if (!err && part.n) err = add_part(u, part);
  ph_buf_reset(records);
  return err;
}

/* ---- Writing heads */

static void sort_out(update *u, ph_key bundle) {
  lph_children *c = &u->db->children;
  const char *packed = bundle.p;
  for (lph_entry e; lph_bundle_next(&bundle, &e); packed = bundle.p) {
    change *x = change_of(u, e.name);
    size_t size = (size_t)((const char *)bundle.p - packed);
    if (x)
      x->is_in_head = u->has_changed = true;
    else
      ph_w_raw(lph_may_be_in_part(e.name) ? &c->older : &c->head, packed, size);
  }
}

/* Puts the records of the head that do not change into `head` and `older`. */
static int read_head(update *u) {
  lph_children *c = &u->db->children;
  sqlite3_stmt *s = c->statements[LPH_SELECT_HEAD];
  ph_key bundle = {0};
  if (lph_heads_get(&c->heads, &u->head, &u->copied_bundle)) {
    u->copied_parts = u->head.parts;
    sort_out(u, u->copied_bundle);
    return 0;
  }
  lph_bind_bytes(s, 1, u->head.id);
  int found = lph_sql_step(u->db, s);
  if (found > 0) found = take_head(u->db, s, u->head.id, &u->head, &bundle);
  if (found > 0) sort_out(u, bundle);
  sqlite3_reset(s);
  return found < 0 ? found : 0;
}

static int add_large_record(update *u, lph_entry e) {
  ph_buf *bundle = &u->db->children.other;
  ph_buf_reset(bundle);
  lph_bundle_add(bundle, e);
  return bundle->oom ? no_memory(u->db) : add_part(u, bytes_of(bundle));
}

/* Puts the new values into `head` and `newer`, or into parts of their own. */
static int add_new_values(update *u) {
  lph_children *c = &u->db->children;
  int err = 0;
  for (const change *x = u->changes; x < u->changes + u->count && !err; x++) {
    if (!x->entry.value.p) continue;
    u->has_changed = true;
    if (!lph_may_be_in_part(x->entry.name))
      lph_bundle_add(&c->head, x->entry);
    else if (x->entry.value.n <= LPH_SMALL_VALUE)
      lph_bundle_add(&c->newer, x->entry);
    else
      err = add_large_record(u, x->entry);
  }
  return err;
}

/* The records that have just changed stay if they fit, since they are likely to change again.
 * The first part waits for a second page to fill: a journal would leave it at the next commit. */
static int fit_head(update *u) {
  lph_children *c = &u->db->children;
  size_t room = (u->head.parts ? 1 : 2) * u->db->page_size - ROW_OVERHEAD;
  size_t needed = u->head.id.n + ph_buf_size(&c->head) + ph_buf_size(&c->newer);
  if (c->older.oom || c->newer.oom) return no_memory(u->db);
  int err = needed + ph_buf_size(&c->older) > room ? spill(u, &c->older) : 0;
  if (!err && needed > room) err = spill(u, &c->newer);
  ph_w_raw(&c->head, bytes_of(&c->older).p, ph_buf_size(&c->older));
  ph_w_raw(&c->head, bytes_of(&c->newer).p, ph_buf_size(&c->newer));
  return !err && c->head.oom ? no_memory(u->db) : err;
}

static int write_head(update *u, uint64_t *total) {
  lph_head *head = &u->head;
  ph_key bundle = bytes_of(&u->db->children.head);
  int err;
  *total ^= head->sum;
  if (bundle.n || head->parts) {
    err = put_head(u, lph_bundle_checksum(head->id, head->parts, bundle), bundle);
    *total ^= head->sum;
  } else {
    err = replace_head(u, statement(u->db, LPH_DELETE_HEAD, head->number));
    head->number = 0;
  }
  if (!err) lph_heads_put(&u->db->children.heads, head, bundle);
  return err;
}

static int remove_large_records(const update *u, uint64_t *total) {
  int err = 0;
  for (const change *x = u->changes; x < u->changes + u->count && !err; x++)
    if (x->large_key.p && !x->is_in_head) err = lph_db_delete_record(u->db, x->large_key, total);
  return err;
}

static int update_child(update *u, uint64_t *total) {
  lph_children *c = &u->db->children;
  ph_buf_reset(&c->head);
  ph_buf_reset(&c->older);
  ph_buf_reset(&c->newer);
  int err = read_head(u);
  if (!err && u->head.parts) u->map = lph_locator_find(&c->locator, u->head.number);
  if (!err) err = remove_large_records(u, total);
  if (!err) err = remove_from_parts(u);
  if (u->map && change_of(u, (ph_key){"I", 1})) { /* PH_RECORD_IDLE */
    lph_locator_drop(&c->locator, u->map);
    u->map = NULL;
  }
  if (!err) err = add_new_values(u);
  if (err || !u->has_changed) return err;
  if ((err = fit_head(u))) return err;
  if (u->map && !u->head.parts) lph_locator_drop(&c->locator, u->map);
  return write_head(u, total);
}

int lph_children_write(lph_db *db, uint64_t *sum) {
  ph_buf *queue = &db->children.changes;
  change *changes = (change *)(void *)ph_buf_at(queue);
  size_t count = ph_buf_size(queue) / sizeof *changes;
  int err = queue->oom ? no_memory(db) : 0;
  if (count) qsort(changes, count, sizeof *changes, compare_changes);
  for (size_t first = 0, end = 0; first < count && !err; first = end) {
    while (end < count && compare_bytes(changes[end].id, changes[first].id) == 0) end++;
    update u = {db, .head.id = changes[first].id, .changes = changes + first, .count = end - first};
    err = update_child(&u, sum);
  }
  ph_buf_reset(queue);
  return err;
}

/* ---- Erasures */

/* 1: *part is now the number of the child's next part. */
static int find_next_part(const update *u, uint64_t *part) {
  sqlite3_stmt *s = statement(u->db, LPH_NEXT_PART, u->head.number);
  lph_bind_number(s, 2, *part);
  int found = lph_sql_step(u->db, s);
  if (found > 0) *part = lph_number_at(s, 0);
  sqlite3_reset(s);
  return found;
}

/* 1: no part has such records any more. */
static int erase_from_parts(update *u, size_t room) {
  lph_children *c = &u->db->children;
  uint64_t seed, first = 0;
  int found;
  memcpy(&seed, (const char *)u->erasure.p + 1, LPH_SEED);
  if (seed != c->erased_seed) c->erased_part = 0;
  c->erased_seed = seed;
  while ((found = find_next_part(u, &c->erased_part)) > 0) {
    int err = remove_from_part(u, c->erased_part);
    if (err || u->bytes_read >= room) return err;
  }
  c->erased_part = 0;
  if (found < 0) return found;
  if (!u->head.parts) return 1;
  found = find_next_part(u, &first); /* if the last part is missing, no later read would notice */
  return found ? found : lph_db_wrong_checksum(u->db, u->head.id);
}

static void append_unerased(const update *u, const ph_buf *from, ph_buf *to) {
  ph_key bundle = bytes_of(from);
  to->oom |= from->oom;
  for (lph_entry e; lph_bundle_next(&bundle, &e);)
    if (!is_removed(u, e.name)) lph_bundle_add(to, e);
}

/* The head's records go in the first step, so that none of them moves to a part that was passed. */
int lph_children_erase(lph_db *db, ph_key erasure, int64_t *room, uint64_t *sum) {
  lph_children *c = &db->children;
  ph_key id = {(const char *)erasure.p + LPH_KEYED_NAME, erasure.n - LPH_KEYED_NAME};
  update u = {db, .head.id = id, .erasure = erasure};
  ph_buf_reset(&c->head);
  ph_buf_reset(&c->older);
  int err = read_head(&u);
  if (err) return err;
  if (!u.head.number) return 1;
  u.map = lph_locator_find(&c->locator, u.head.number);
  int complete = erase_from_parts(&u, (size_t)*room);
  if (complete < 0) return complete;
  *room -= (int64_t)(u.bytes_read + db->page_size);
  if (complete) { /* the mark goes too */
    ph_buf_swap(&c->head, &c->other);
    ph_buf_reset(&c->head);
    append_unerased(&u, &c->other, &c->head);
  }
  append_unerased(&u, &c->older, &c->head);
  if (u.map && !u.head.parts) lph_locator_drop(&c->locator, u.map);
  err = c->head.oom ? no_memory(db) : write_head(&u, sum);
  return err ? err : complete;
}

void lph_children_rolled_back(lph_children *c) {
  c->erased_part = 0;
  ph_buf_reset(&c->changes);
  lph_heads_clear(&c->heads);
  lph_locator_clear(&c->locator);
}
