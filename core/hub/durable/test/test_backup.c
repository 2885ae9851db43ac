/* The evidence that a backup needs, and the cluster that restored storages found. */
#include "hub/host/backup.h"
#include "scenario.h"

enum { IDENTITY = 0x76543210, OTHER_IDENTITY = 0x12345670, SAVED = 3, SEEDS = 40 };

static struct {
  ph_export export;
  ph_buf entries;
  size_t memory; /* that the hub of the command had after the export */
} file;

/* ---- The two commands. A disk is read or written while its node is down. */

static int append_entries(ph_export *, ph_key request) {
  return ph_backup_translate(request, &file.entries);
}

static void keep_open(ph_store *) {}

static ph_hub *open_offline(hs *command, ph_store *store) {
  ph_hub_config config = {.hub_id = "offline", .hub_id_len = 7, .store = store};
  ph_hub *h;
  store->close = keep_open;
  assert_int_equal(ph_hub_new(&command->n[hs_add_bare(command)].node, &config, &h), 0);
  return h;
}

static int back_up_at_once(sc *s, const char *nodes, size_t left_out) {
  ph_store *first = NULL;
  sc_crash(s, nodes);
  for (; *nodes; nodes++) {
    ph_store *store = hs_disk_open(&s->w->n[*nodes - '0'].disk, true);
    store->is_snapshot = true;
    store->next = first;
    first = store;
  }
  hs *command = hs_new(1 + te_below(&s->w->te, UINT32_MAX));
  ph_hub *h = open_offline(command, first);
  file.export = (ph_export){.write = append_entries, .left_out = left_out};
  ph_buf_reset(&file.entries);
  int err = ph_hub_export(h, &file.export);
  file.memory = command->n[0].mem.bytes;
  ph_hub_free(h);
  hs_free(command);
  return err;
}

/* The nodes crash once their disks are up to date, which leaves the same as a snapshot. */
static int back_up(sc *s, const char *nodes, size_t left_out) {
  sc_ms(s, 1500);
  return back_up_at_once(s, nodes, left_out);
}

static void restore(sc *s, const char *nodes, uint64_t identity) {
  ph_key entries = {ph_buf_at(&file.entries), ph_buf_size(&file.entries)};
  for (; *nodes; nodes++) {
    hs_disk *disk = &s->w->n[*nodes - '0'].disk;
    hs *command = hs_new(1 + te_below(&s->w->te, UINT32_MAX));
    hs_disk_wipe(disk);
    hs_disk_open(disk, true)->write = hs_disk_write_now;
    ph_hub *h = open_offline(command, &disk->store);
    assert_int_equal(ph_hub_restore(h, entries, identity, false), 0);
    assert_int_equal(ph_hub_store_restored(h, identity), 0);
    ph_hub_free(h);
    hs_free(command);
  }
}

static sc *counting(int nodes, const char *strategy, sc_storage storage) {
  sc *s = sc_new(nodes, strategy, storage);
  sc_found(s);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, SAVED);
  return s;
}

/* Three nodes that are down. Their disks have one count more than the file. */
static sc *backed_up(const char *strategy) {
  sc *s = counting(3, strategy, SC_ALWAYS);
  assert_int_equal(back_up(s, "012", 0), 0);
  sc_restart(s, "012");
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), SAVED);
  sc_count_to(s, 0, SAVED, SAVED + 1);
  sc_crash(s, "012");
  s->w->config.founding_timeout = 10000;
  return s;
}

static ph_restore_wait wait_of(sc *s, int node) {
  return ph_hub_restore_wait(s->w->n[node].hub);
}

static void assert_all_read(sc *s, int count) {
  sc_await_view(s, "012");
  for (int i = 0; i < 3; i++) assert_int_equal(sc_read(s, i, SC_PATIENCE_MS), count);
  assert_int_equal(s->replicas_lost + s->majority_lost + s->conflicts, 0);
}

static void restart_empty(sc *s, const char *node) {
  sc_crash(s, node);
  hs_disk_wipe(&s->w->n[*node - '0'].disk);
  sc_restart(s, node);
}

/* ---- Backups */

static void assert_names(sc *s, int node) {
  if (!strstr(file.export.why, s->w->n[node].name)) fail_msg("%s", file.export.why);
}

enum { ROW_BYTES = 50, SLEEP_AFTER_MS = 1000 };

/* Three nodes that are down. The file has a sleeper that has counted to 2. */
static sc *backed_up_with_rows(unsigned rows) {
  const uint8_t row[2 + ROW_BYTES] = {0xc4, ROW_BYTES};
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  s->w->sleep_after = SLEEP_AFTER_MS;
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  PH_EACH(const hs_kid, k, &s->w->n[0].kids, list)
    for (unsigned i = 0; k->id == s->id && i < rows; i++) {
      const uint8_t name[] = {0xc4, 3, 'w', (uint8_t)(i >> 8), (uint8_t)i};
      ph_key key = {name, sizeof name}, value = {row, sizeof row};
      assert_int_equal(ph_hub_record(k->proc, key, value), 0);
    }
  sc_count_to(s, 0, 1, 2);
  sc_ms(s, 2 * SLEEP_AFTER_MS);
  assert_int_equal(back_up(s, "012", 0), 0);
  assert_true(ph_buf_size(&file.entries) > rows * sizeof row);
  return s;
}

static void an_export_keeps_no_rows_of_sleepers(void **) {
  enum { ROWS = 20000 }; /* more than a running hub frees at once */
  sc *s = backed_up_with_rows(ROWS);
  assert_in_range(file.memory, 1, ROWS * ROW_BYTES / 2);
  sc_free(s);
}

/* The child runs on node 0, and has counted to `count`. */
static void save_row(sc *s, int count, ph_key value) {
  ph_proc *proc = hs_row(s->w, 0, s->id)->child->proc;
  assert_int_equal(ph_hub_record(proc, (ph_key){"\xc4\x02w1", 4}, value), 0);
  sc_count_to(s, 0, count, count + 1);
}

/* Only the cache of node 1 still has a row that was deleted. */
static void a_cache_enters_no_backup(void **) {
  enum { BYTES = 5000 };
  static const uint8_t row[3 + BYTES] = {0xc5, BYTES >> 8, BYTES & 255};
  const char *read[] = {"10", "01", "012"};
  for (int i = 0; i < 3; i++) {
    sc *s = counting(3, SC_TWO_OF_THREE, SC_ALWAYS);
    save_row(s, SAVED, (ph_key){row, sizeof row});
    sc_crash(s, "1");
    hs_ms(s->w, SC_PATIENCE_MS);
    save_row(s, SAVED + 1, (ph_key){"\xc0", 1});
    sc_restart(s, "1");
    hs_ms(s->w, SC_SILENCE_MS);
    assert_true(ph__has_cache(s->w->n[1].hub, (ph_key){s->name, strlen(s->name)}));
    assert_int_equal(back_up(s, read[i], 3 - strlen(read[i])), 0);
    assert_in_range(ph_buf_size(&file.entries), 1, BYTES);
    sc_free(s);
  }
}

static ph_store uncounted;
static int reads_left;

static int count_read(ph_store *store, uint64_t seed, ph_key id, int (*each)(void *, ph_key),
                      void *ctx) {
  assert_true(reads_left-- > 0);
  return uncounted.get_keyed(store, seed, id, each, ctx);
}

static void a_waiting_claim_does_not_keep_reading_restored_rows(void **) {
  sc *s = backed_up_with_rows(5000);
  restore(s, "012", IDENTITY);
  sc_restart(s, "012");
  uncounted = s->w->n[0].disk.store;
  reads_left = 10;
  for (int i = 0; i < 3; i++) s->w->n[i].disk.store.get_keyed = count_read;
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 2);
  sc_free(s);
}

static void an_emptied_and_an_outdated_node_are_not_current(void **) {
  sc *s = counting(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_partition(s, "02|1");
  sc_await_view(s, "02");
  sc_count_to(s, 0, SAVED, SAVED + 1);
  sc_crash(s, "2");
  restart_empty(s, "0");
  sc_heal(s);
  sc_await_view(s, "01");
  hs_ms(s->w, SC_SILENCE_MS);
  for (int i = 0; i < 2; i++) assert_false(ph_hub_pause_status(s->w->n[i].hub).is_current);
  sc_restart(s, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  for (int i = 0; i < 3; i++) assert_true(ph_hub_pause_status(s->w->n[i].hub).is_current);
  sc_free(s);
}

/* Node 1 has a copy under each claim that it knows, and has missed later claims. */
static void the_snapshots_overlap_every_majority(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, SAVED);
  hs_ms(s->w, 2000);
  sc_partition(s, "02|1");
  sc_await_view(s, "02");
  sc_count_to(s, 0, SAVED, SAVED + 1);
  assert_int_equal(back_up(s, "1", 2), PH_ECONFLICT);
  assert_names(s, 2);
  sc_free(s);
}

static void any_one_snapshot_may_be_left_out(void **) {
  const char *read[] = {"12", "02", "01"};
  for (int i = 0; i < 6 * SC_KINDS; i++) {
    sc *s = counting(3, sc_kinds[i / 6], i % 2 ? SC_ALWAYS : SC_INTERVAL);
    int failing = i % 3;
    s->w->n[failing].disk.fails = PH_EDISKFULL;
    sc_count_to(s, 0, SAVED, SAVED + 2);
    assert_int_equal(back_up(s, read[failing], 1), 0);
    hs_crash(s->w, failing);
    s->w->n[failing].disk.fails = 0;
    restore(s, "012", IDENTITY);
    sc_restart(s, "012");
    assert_all_read(s, SAVED + 2);
    sc_free(s);
  }
}

static void a_lazy_node_settles_only_what_it_has_witnessed(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_INTERVAL);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, SAVED);
  hs_ms(s->w, 2000);
  sc_count_to(s, 0, SAVED, SAVED + 1);
  sc_crash(s, "1");
  sc_partition(s, "0|12");
  sc_restart(s, "1");
  sc_await_view(s, "12");
  assert_int_equal(back_up(s, "12", 0), PH_ECONFLICT);
  assert_names(s, 0);
  sc_free(s);
}

static bool knows_restored_child(hs *w, void *scenario) {
  return hs_row(w, 2, ((const sc *)scenario)->id) != NULL;
}

static bool is_flushed(hs *, void *hub) {
  return ph_hub_flushed(hub) == 0;
}

/* Five nodes pause while `loaders` store the file. The last of these announces its child. */
static sc *restored_into(const char *loaders) {
  sc *s = backed_up(SC_TWO_OF_THREE);
  int id = s->id;
  sc_free(s);
  s = sc_new(5, SC_THREE_OF_FIVE, SC_ALWAYS);
  s->id = id;
  ph_key entries = {ph_buf_at(&file.entries), ph_buf_size(&file.entries)};
  ph_hub_want_cluster(s->w->n[0].hub);
  hs_ms(s->w, SC_SILENCE_MS);
  uint64_t pauses[5];
  for (int i = 0; i < 5; i++) pauses[i] = ph_hub_pause(s->w->n[i].hub, SC_PATIENCE_MS);
  for (; *loaders; loaders++) {
    ph_hub *h = s->w->n[*loaders - '0'].hub;
    assert_int_equal(ph_hub_restore(h, entries, IDENTITY, !loaders[1]), 0);
    ph_hub_flush(h);
    assert_true(hs_until(s->w, is_flushed, h, SC_PATIENCE_MS));
  }
  assert_true(hs_until(s->w, knows_restored_child, s, SC_PATIENCE_MS));
  for (int i = 0; i < 5; i++) assert_true(ph_hub_resume(s->w->n[i].hub, pauses[i]));
  return s;
}

/* The others have claimed the child, and wait for its state. */
static void restored_states_need_one_of_their_two_nodes(void **) {
  sc *s = restored_into("34");
  sc_crash(s, "34");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(back_up(s, "012", 0), PH_ECONFLICT);
  if (!strstr(file.export.why, "some states may be only on")) fail_msg("%s", file.export.why);
  sc_free(s);
}

/* The two nodes crash at any time until the restored child has its pair. */
static void only_restored_children_wait_for_absent_importers(void **) {
  for (uint64_t i = 0; i < SEEDS; i += te_stride()) {
    sc *s = restored_into(i % 2 ? "34" : "01234");
    int restored = s->id;
    hs_ms(s->w, i / 4 * (i / 4));
    sc_crash(s, "34");
    hs_ms(s->w, SC_SILENCE_MS);
    if (i / 2 % 2) {
      sc_crash(s, "012");
      sc_restart(s, "012");
    }
    sc_await_view(s, "012");
    int64_t count = sc_call(s, 0, SC_READ, SC_SILENCE_MS);
    assert_true(count < 0 || count == SAVED);
    s->id = restored + 1;
    sc_start(s, 0);
    sc_count_to(s, 0, 0, 1);
    s->id = restored;
    sc_restart(s, "34");
    assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), SAVED);
    sc_free(s);
  }
}

static bool has_stored_new_roster(hs *w, void *) {
  for (int i = 0; i < 3; i++) {
    const ph_hub *h = w->n[i].hub;
    if (!h->durable.roster.refounded || !ph__is_record_stored(h, (ph_key){"m", 1})) return false;
  }
  return true;
}

/* Node 1 was away, and the only nodes that knew the later claim have returned under new ids. */
static void an_old_copy_does_not_count_beside_a_later_import(void **) {
  sc *s = counting(3, SC_TWO_OF_THREE, SC_ALWAYS);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  hs_ms(s->w, 2000);
  sc_crash(s, "1");
  sc_count_to(s, 0, SAVED, SAVED + 1);
  sc_crash(s, "02");
  s->w->n[0].disk.store.is_incomplete = s->w->n[2].disk.store.is_incomplete = true;
  sc_restart(s, "012");
  assert_true(hs_until(s->w, has_stored_new_roster, NULL, SC_PATIENCE_MS));
  assert_int_equal(back_up_at_once(s, "012", 0), PH_ECONFLICT);
  assert_non_null(strstr(file.export.why, "its latest state"));
  sc_free(s);
}

/* ---- Restores */

static void restored_nodes_refuse_a_survivor(void **) {
  for (int i = 0; i < SC_KINDS; i++) {
    sc *s = backed_up(sc_kinds[i]);
    restore(s, "01", IDENTITY);
    sc_restart(s, "201");
    assert_true(sc_call(s, 0, SC_READ, SC_SILENCE_MS) < 0);
    assert_int_equal(wait_of(s, 0), PH_RESTORE_IS_REFUSED);
    restart_empty(s, "2");
    assert_all_read(s, SAVED);
    sc_free(s);
  }
}

static void a_restored_node_changes_nothing_in_a_working_cluster(void **) {
  sc *s = backed_up(SC_TWO_OF_THREE);
  sc_restart(s, "012");
  assert_all_read(s, SAVED + 1);
  sc_crash(s, "0");
  restore(s, "0", IDENTITY);
  sc_restart(s, "0");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(wait_of(s, 0), PH_RESTORE_IS_REFUSED);
  sc_count_to(s, 1, SAVED + 1, SAVED + 2);
  restart_empty(s, "0");
  assert_all_read(s, SAVED + 2);
  sc_free(s);
}

static void directories_of_different_files_refuse_each_other(void **) {
  sc *s = backed_up(SC_TWO_OF_THREE);
  restore(s, "01", IDENTITY);
  restore(s, "2", OTHER_IDENTITY);
  sc_restart(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  for (int i = 0; i < 3; i++) assert_int_equal(wait_of(s, i), PH_RESTORE_IS_REFUSED);
  sc_free(s);
}

static void nodes_that_are_restored_again_refuse_their_cluster(void **) {
  sc *s = backed_up(SC_TWO_OF_THREE);
  restore(s, "012", IDENTITY);
  sc_restart(s, "012");
  assert_all_read(s, SAVED);
  sc_count_to(s, 0, SAVED, SAVED + 1);
  hs_ms(s->w, 1000);
  sc_crash(s, "01");
  restore(s, "01", IDENTITY);
  sc_restart(s, "01");
  assert_true(sc_call(s, 0, SC_READ, SC_PATIENCE_MS) < 0);
  assert_int_equal(wait_of(s, 0), PH_RESTORE_IS_REFUSED);
  sc_free(s);
}

/* The copy has the id of a voter, but none of its promises, and nothing tells it of that loss. */
static void a_copy_from_before_the_first_start_is_refused(void **) {
  sc *s = backed_up(SC_TWO_OF_THREE);
  restore(s, "012", IDENTITY);
  hs_node copy = {.s = s->w};
  hs_disk_copy(&copy.disk, &s->w->n[0].disk);
  sc_restart(s, "012");
  assert_all_read(s, SAVED);
  sc_count_to(s, 0, SAVED, SAVED + 1);
  hs_ms(s->w, 1000);
  sc_crash(s, "0");
  hs_disk_copy(&s->w->n[0].disk, &copy.disk);
  hs_disk_wipe(&copy.disk);
  sc_restart(s, "0");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(wait_of(s, 0), PH_RESTORE_IS_REFUSED);
  sc_free(s);
}

static void empty_nodes_wait_for_the_founders(void **) {
  sc *s = backed_up(SC_TWO_OF_THREE);
  restore(s, "2", IDENTITY);
  for (int i = 0; i < 2; i++) hs_disk_wipe(&s->w->n[i].disk);
  sc_restart(s, "012");
  assert_true(sc_call(s, 0, SC_READ, SC_SILENCE_MS) < 0);
  assert_int_equal(wait_of(s, 0), PH_RESTORE_EXCLUDES_NODE);
  assert_int_equal(wait_of(s, 2), PH_RESTORE_AWAITS_FOUNDERS);
  sc_crash(s, "1");
  restore(s, "1", IDENTITY);
  sc_restart(s, "1");
  assert_all_read(s, SAVED);
  sc_free(s);
}

static void a_single_founder_admits_empty_nodes(void **) {
  sc *s = backed_up(SC_DEFAULT);
  restore(s, "2", IDENTITY);
  for (int i = 0; i < 2; i++) hs_disk_wipe(&s->w->n[i].disk);
  sc_restart(s, "012");
  assert_all_read(s, SAVED);
  sc_free(s);
}

static void a_restored_cluster_refuses_the_original(void **) {
  sc *s = backed_up(SC_DEFAULT);
  sc_restart(s, "012");
  assert_all_read(s, SAVED + 1);
  sc_crash(s, "2");
  sc_partition(s, "01|2");
  restore(s, "2", IDENTITY);
  sc_restart(s, "2");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), SAVED);
  hs_ms(s->w, 2000);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(ph_hub_readiness(s->w->n[2].hub), PH_REFUSED);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), SAVED + 1);
  sc_free(s);
}

/* The cluster of a single node is provisional, and gives way to any other that has grown. */
static void a_single_original_does_not_give_way_to_a_restored_cluster(void **) {
  sc *s = sc_apart(3, SC_DEFAULT, SC_ALWAYS);
  s->seeds = "";
  sc_partition(s, "0|12");
  sc_crash(s, "12");
  sc_start(s, 0);
  sc_count_to(s, 0, 0, SAVED);
  assert_int_equal(back_up(s, "0", 0), 0);
  restore(s, "1", IDENTITY);
  sc_restart(s, "01");
  sc_count_to(s, 0, SAVED, SAVED + 1);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), SAVED);
  sc_restart(s, "2");
  hs_ms(s->w, SC_PATIENCE_MS);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), SAVED + 1);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), SAVED);
  assert_int_equal(s->conflicts, 0);
  sc_free(s);
}

static void a_restore_into_running_nodes_refuses_a_survivor_too(void **) {
  sc *s = backed_up(SC_DEFAULT);
  ph_key entries = {ph_buf_at(&file.entries), ph_buf_size(&file.entries)};
  for (int i = 0; i < 2; i++) hs_disk_wipe(&s->w->n[i].disk);
  sc_restart(s, "01");
  ph_hub_want_cluster(s->w->n[0].hub);
  hs_ms(s->w, SC_SILENCE_MS);
  for (int i = 0; i < 2; i++)
    assert_int_equal(ph_hub_restore(s->w->n[i].hub, entries, IDENTITY, i == 0), 0);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), SAVED);
  sc_restart(s, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(ph_hub_readiness(s->w->n[2].hub), PH_REFUSED);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), SAVED);
  sc_free(s);
}

static bool has_founded(hs *w, void *) {
  return w->n[0].hub->durable.roster.number != 0;
}

static void founders_may_start_late_and_crash_at_the_founding(void **) {
  const char *crashes[] = {"0", "1", "2", "01", "12", "02", "012"};
  for (uint64_t i = 0; i < SEEDS; i += te_stride()) {
    sc *s = backed_up(SC_TWO_OF_THREE);
    restore(s, "012", IDENTITY);
    sc_restart(s, "01");
    hs_ms(s->w, i % 2 * 6000);
    sc_restart(s, "2");
    assert_true(hs_until(s->w, has_founded, NULL, SC_PATIENCE_MS));
    hs_ms(s->w, i / 7 * (i / 7));
    sc_crash(s, crashes[i % 7]);
    hs_ms(s->w, SC_PATIENCE_MS);
    sc_restart(s, crashes[i % 7]);
    sc_await_view(s, "012");
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), SAVED);
    sc_free(s);
  }
}

/* ---- Founders that start late */

static void start_as_three(sc *s, const char *nodes) {
  s->w->config.founding_size = 3;
  sc_restart(s, nodes);
}

/* Nodes 0 and 1 have founded the cluster, and have counted on. Node 2 is restored and down. */
static sc *founded_without_node_2(void) {
  sc *s = backed_up(SC_TWO_OF_THREE);
  restore(s, "012", IDENTITY);
  start_as_three(s, "01");
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), SAVED);
  sc_count_to(s, 0, SAVED, SAVED + 1);
  hs_ms(s->w, 1000);
  return s;
}

static bool has_no_imports(hs *w, void *) {
  return w->n[2].hub->durable.registers.imports == 0;
}

static void a_late_founder_joins_without_its_states(void **) {
  for (int outage = 0; outage < 2; outage++) {
    sc *s = founded_without_node_2();
    if (outage) sc_crash(s, "01");
    start_as_three(s, outage ? "201" : "2");
    assert_true(hs_until(s->w, has_no_imports, NULL, SC_PATIENCE_MS));
    assert_int_equal(s->w->n[2].hub->durable.roster.number, 0);
    assert_all_read(s, SAVED + 1);
    sc_free(s);
  }
}

static bool has_entered(hs *w, void *) {
  return w->n[2].hub->durable.cluster.id == w->n[0].hub->durable.cluster.id;
}

/* The cluster knows the id of node 2, whose disk has nothing of its entry. */
static void a_late_founder_that_crashes_at_its_entry_still_discards_its_states(void **) {
  sc *s = founded_without_node_2();
  hs_disk *disk = &s->w->n[2].disk;
  disk->least_ms = 1000;
  start_as_three(s, "2");
  assert_true(hs_until(s->w, has_entered, NULL, SC_PATIENCE_MS));
  hs_ms(s->w, 500);
  disk->fails = PH_ESTORAGE; /* the write under way is lost */
  sc_crash(s, "2");
  disk->fails = 0;
  disk->least_ms = 0;
  start_as_three(s, "2");
  assert_false(has_entered(s->w, NULL));
  assert_true(hs_until(s->w, has_entered, NULL, SC_PATIENCE_MS));
  assert_true(has_no_imports(s->w, NULL));
  assert_all_read(s, SAVED + 1);
  sc_free(s);
}

static void a_cluster_that_was_complete_admits_no_late_founder(void **) {
  sc *s = founded_without_node_2();
  start_as_three(s, "2");
  assert_all_read(s, SAVED + 1);
  hs_ms(s->w, 1000);
  sc_crash(s, "012");
  restore(s, "2", IDENTITY);
  start_as_three(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(wait_of(s, 2), PH_RESTORE_IS_REFUSED);
  assert_false(has_no_imports(s->w, NULL));
  sc_free(s);
}

/* The operator returns to the backup, and has forgotten to stop node 1. */
static void a_survivor_without_a_quorum_admits_no_late_founder(void **) {
  sc *s = founded_without_node_2();
  sc_crash(s, "0");
  hs_ms(s->w, SC_SILENCE_MS);
  restore(s, "0", IDENTITY);
  start_as_three(s, "02");
  hs_ms(s->w, SC_SILENCE_MS);
  for (int i = 0; i < 3; i += 2) assert_int_equal(wait_of(s, i), PH_RESTORE_IS_REFUSED);
  sc_free(s);
}

static void a_late_founder_needs_the_same_file(void **) {
  sc *s = founded_without_node_2();
  restore(s, "2", OTHER_IDENTITY);
  start_as_three(s, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(wait_of(s, 2), PH_RESTORE_IS_REFUSED);
  sc_free(s);
}

/* ---- The marks of a restore into running nodes */

static void flush(sc *s, int node) {
  ph_hub_flush(s->w->n[node].hub);
  assert_true(hs_until(s->w, is_flushed, s->w->n[node].hub, SC_PATIENCE_MS));
}

/* Three empty nodes, of which these have stored their marks. */
static sc *marked(const char *strategy, const char *nodes) {
  sc *s = backed_up(strategy);
  uint64_t ids[3];
  for (int i = 0; i < 3; i++) hs_disk_wipe(&s->w->n[i].disk);
  start_as_three(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  for (int i = 0; i < 3; i++) ids[i] = ph_hub_pause_status(s->w->n[i].hub).id;
  for (; *nodes; nodes++) {
    assert_int_equal(ph_hub_begin_load(s->w->n[*nodes - '0'].hub, ids, 3), 0);
    flush(s, *nodes - '0');
  }
  hs_ms(s->w, 100);
  return s;
}

static void load(sc *s, const char *nodes) {
  ph_key entries = {ph_buf_at(&file.entries), ph_buf_size(&file.entries)};
  for (; *nodes; nodes++) {
    ph_hub *h = s->w->n[*nodes - '0'].hub;
    assert_true(ph_hub_may_load(h));
    assert_int_equal(ph_hub_restore(h, entries, IDENTITY, *nodes == '0'), 0);
    flush(s, *nodes - '0');
    assert_true(ph_hub_end_load(h, PH_LOAD_HAS_SUCCEEDED));
    flush(s, *nodes - '0');
  }
}

static void marked_nodes_serve_nothing_until_all_have_loaded(void **) {
  for (int i = 0; i < SC_KINDS; i++) {
    sc *s = marked(sc_kinds[i], "012");
    load(s, "0");
    hs_ms(s->w, 100);
    sc_crash(s, "012");
    start_as_three(s, "12");
    assert_int_equal(sc_call(s, 1, SC_READ, SC_SILENCE_MS), SC_NO_ANSWER);
    assert_int_equal(wait_of(s, 1), PH_RESTORE_AWAITS_LOADERS);
    start_as_three(s, "0");
    assert_int_equal(sc_call(s, 0, SC_READ, SC_SILENCE_MS), SC_NO_ANSWER);
    for (int node = 0; node < 3; node++)
      assert_int_equal(wait_of(s, node), PH_RESTORE_IS_INTERRUPTED);
    sc_free(s);
  }
}

/* Node 2 hears nothing of the others' loads, and they may have served meanwhile. */
static void a_loader_learns_of_the_end_from_a_member(void **) {
  sc *s = marked(SC_TWO_OF_THREE, "012");
  load(s, "2");
  hs_ms(s->w, 100);
  sc_crash(s, "2");
  load(s, "01");
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), SAVED);
  sc_count_to(s, 0, SAVED, SAVED + 1);
  sc_crash(s, "01");
  start_as_three(s, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(wait_of(s, 2), PH_RESTORE_AWAITS_LOADERS);
  start_as_three(s, "01");
  assert_all_read(s, SAVED + 1);
  sc_free(s);
}

/* Node 2 hears nothing of the others' loads. They serve, forget it, and then get new directories in
 * turn. */
static void a_loader_does_not_condemn_the_successors_of_the_others(void **) {
  sc *s = marked(SC_DEFAULT, "012");
  load(s, "2");
  hs_ms(s->w, 100);
  sc_crash(s, "2");
  load(s, "01");
  sc_count_to(s, 0, SAVED, SAVED + 1);
  sc_forget(s, 0, "2");
  hs_ms(s->w, SC_PATIENCE_MS);
  for (int i = 0; i < 2; i++) {
    restart_empty(s, i ? "1" : "0");
    hs_ms(s->w, SC_PATIENCE_MS);
  }
  sc_count_to(s, 0, SAVED + 1, SAVED + 2);
  start_as_three(s, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(wait_of(s, 2), PH_RESTORE_IS_UNCERTAIN);
  sc_crash(s, "2");
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), SAVED + 2);
  restart_empty(s, "2");
  assert_all_read(s, SAVED + 2);
  sc_free(s);
}

static void a_majority_that_has_loaded_goes_on_without_a_lost_directory(void **) {
  for (int loaded = 1; loaded <= 2; loaded++) {
    sc *s = marked(SC_TWO_OF_THREE, "012");
    load(s, loaded == 1 ? "0" : "01");
    if (loaded == 1) restart_empty(s, "1");
    restart_empty(s, "2");
    hs_ms(s->w, SC_SILENCE_MS);
    if (loaded == 1) assert_int_equal(wait_of(s, 0), PH_RESTORE_IS_INTERRUPTED);
    if (loaded == 1) assert_int_equal(wait_of(s, 2), PH_RESTORE_EXCLUDES_NODE);
    if (loaded == 2) assert_all_read(s, SAVED);
    sc_free(s);
  }
}

/* The others restart before they get a mark, and so know nothing of the restore. */
static void a_lone_mark_stops_no_cluster_that_has_served(void **) {
  sc *s = marked(SC_TWO_OF_THREE, "2");
  assert_int_equal(wait_of(s, 0), PH_RESTORE_AWAITS_OTHERS);
  sc_crash(s, "012");
  start_as_three(s, "01");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  start_as_three(s, "2");
  assert_all_read(s, 1);
  sc_free(s);
}

/* The cluster has had a child, and node 2 is down during the restore. Node 1 loads nothing. */
static void a_member_that_has_missed_the_marks_waits_in_a_used_cluster(void **) {
  sc *s = marked(SC_TWO_OF_THREE, "");
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  (void)sc_call(s, 0, SC_FINISH, SC_PATIENCE_MS);
  hs_ms(s->w, SC_SILENCE_MS);
  sc_crash(s, "2");
  sc_await_view(s, "01");
  uint64_t ids[2];
  for (int i = 0; i < 2; i++) ids[i] = ph_hub_pause_status(s->w->n[i].hub).id;
  for (int i = 0; i < 2; i++) {
    assert_int_equal(ph_hub_begin_load(s->w->n[i].hub, ids, 2), 0);
    flush(s, i);
  }
  hs_ms(s->w, 100);
  load(s, "0");
  hs_ms(s->w, 100);
  sc_crash(s, "0");
  start_as_three(s, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(wait_of(s, 2), PH_RESTORE_AWAITS_OTHERS);
  assert_int_equal(sc_call(s, 2, SC_READ, SC_SILENCE_MS), SC_NO_ANSWER);
  load(s, "1");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), SAVED);
  sc_free(s);
}

/* The nodes 1 and 2 have the starts from node 0, but no state. */
static void an_import_refuses_a_marked_storage(void **) {
  sc *s = marked(SC_TWO_OF_THREE, "012");
  load(s, "0");
  hs_ms(s->w, 1000);
  sc_crash(s, "0");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_forget(s, 1, "0");
  hs_ms(s->w, 1000);
  sc_crash(s, "12");
  ph_store *first = hs_disk_open(&s->w->n[1].disk, true);
  first->next = hs_disk_open(&s->w->n[2].disk, true);
  hs *command = hs_new(1);
  ph_hub *h = open_offline(command, first);
  file.export = (ph_export){.write = append_entries};
  assert_int_equal(ph_hub_export(h, &file.export), PH_ECONFLICT);
  assert_non_null(strstr(file.export.why, "restore is unfinished"));
  ph_hub_free(h);
  hs_free(command);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(an_export_keeps_no_rows_of_sleepers),
      cmocka_unit_test(a_cache_enters_no_backup),
      cmocka_unit_test(a_waiting_claim_does_not_keep_reading_restored_rows),
      cmocka_unit_test(an_emptied_and_an_outdated_node_are_not_current),
      cmocka_unit_test(the_snapshots_overlap_every_majority),
      cmocka_unit_test(any_one_snapshot_may_be_left_out),
      cmocka_unit_test(a_lazy_node_settles_only_what_it_has_witnessed),
      cmocka_unit_test(restored_states_need_one_of_their_two_nodes),
      cmocka_unit_test(only_restored_children_wait_for_absent_importers),
      cmocka_unit_test(an_old_copy_does_not_count_beside_a_later_import),
      cmocka_unit_test(restored_nodes_refuse_a_survivor),
      cmocka_unit_test(a_restored_node_changes_nothing_in_a_working_cluster),
      cmocka_unit_test(directories_of_different_files_refuse_each_other),
      cmocka_unit_test(nodes_that_are_restored_again_refuse_their_cluster),
      cmocka_unit_test(a_copy_from_before_the_first_start_is_refused),
      cmocka_unit_test(empty_nodes_wait_for_the_founders),
      cmocka_unit_test(a_single_founder_admits_empty_nodes),
      cmocka_unit_test(a_restored_cluster_refuses_the_original),
      cmocka_unit_test(a_single_original_does_not_give_way_to_a_restored_cluster),
      cmocka_unit_test(a_restore_into_running_nodes_refuses_a_survivor_too),
      cmocka_unit_test(founders_may_start_late_and_crash_at_the_founding),
      cmocka_unit_test(a_late_founder_joins_without_its_states),
      cmocka_unit_test(a_late_founder_that_crashes_at_its_entry_still_discards_its_states),
      cmocka_unit_test(a_cluster_that_was_complete_admits_no_late_founder),
      cmocka_unit_test(a_survivor_without_a_quorum_admits_no_late_founder),
      cmocka_unit_test(a_late_founder_needs_the_same_file),
      cmocka_unit_test(marked_nodes_serve_nothing_until_all_have_loaded),
      cmocka_unit_test(a_loader_learns_of_the_end_from_a_member),
      cmocka_unit_test(a_loader_does_not_condemn_the_successors_of_the_others),
      cmocka_unit_test(a_majority_that_has_loaded_goes_on_without_a_lost_directory),
      cmocka_unit_test(a_lone_mark_stops_no_cluster_that_has_served),
      cmocka_unit_test(a_member_that_has_missed_the_marks_waits_in_a_used_cluster),
      cmocka_unit_test(an_import_refuses_a_marked_storage),
  };
  ph_env env;
  ph_env_real(&env);
  ph_buf_init(&file.entries, &env);
  int failed = cmocka_run_group_tests(tests, NULL, NULL);
  ph_buf_deinit(&file.entries);
  return failed;
}
