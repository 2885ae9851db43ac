/* Damaged disks: short logs, unreadable copies, and their verification. */
#include "hub/durable/paxos/writer.h"
#include "hub/host/verify.h"
#include "scenario.h"

enum { SLEEP_AFTER_MS = 1000, ROWS = 40, DAY_MS = 24 * 3600000 };

static sc *with_a_counter(const char *strategy, uint64_t sleep_after) {
  sc *s = sc_new(3, strategy, SC_ALWAYS);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  s->w->sleep_after = sleep_after;
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 3);
  return s;
}

static ph_verify_status status_of(const sc *s, int node) {
  return ph_hub_verify_status(s->w->n[node].hub);
}

static void assert_repaired(sc *s) {
  hs_ms(s->w, SC_SILENCE_MS);
  for (int node = 0; node < 3; node++) {
    assert_false(status_of(s, node).is_damaged);
    assert_int_equal(s->w->n[node].hub->durable.registers.imports, 0);
    assert_int_equal(ph__single_copies(s->w->n[node].hub), 0);
  }
}

/* ---- Short logs */

static hs_node earlier[3]; /* only their disks are used */

static void remember_disks(sc *s, const char *nodes) {
  hs_ms(s->w, 1000);
  for (const char *digit = nodes; *digit; digit++) {
    earlier[*digit - '0'].s = s->w;
    hs_disk_copy(&earlier[*digit - '0'].disk, &s->w->n[*digit - '0'].disk);
  }
}

static void cut_logs(sc *s, const char *nodes) {
  for (const char *digit = nodes; *digit; digit++) {
    hs_disk *disk = &s->w->n[*digit - '0'].disk;
    hs_disk_copy(disk, &earlier[*digit - '0'].disk);
    hs_disk_wipe(&earlier[*digit - '0'].disk);
    disk->store.is_incomplete = true;
  }
}

static void a_node_with_a_short_log_settles_no_claim(void **) {
  for (int kind = 0; kind < SC_KINDS; kind++) {
    sc *s = with_a_counter(sc_kinds[kind], 0);
    remember_disks(s, "0");
    sc_count_to(s, 0, 3, 5);
    sc_crash(s, "01");
    cut_logs(s, "0");
    sc_restart(s, "0");
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), SC_NO_ANSWER);
    sc_restart(s, "1");
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 5);
    assert_int_equal(s->replicas_lost + s->majority_lost + s->conflicts, 0);
    assert_repaired(s);
    sc_free(s);
  }
}

static void a_cluster_of_short_logs_continues_and_reports_it(void **) {
  for (int kind = 0; kind < SC_KINDS; kind++) {
    sc *s = with_a_counter(sc_kinds[kind], 0);
    remember_disks(s, "02");
    sc_count_to(s, 0, 3, 4);
    remember_disks(s, "1");
    sc_count_to(s, 0, 4, 5);
    sc_crash(s, "012");
    cut_logs(s, "012");
    sc_restart(s, "012");
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 4);
    assert_true(s->replicas_lost + s->majority_lost > 0);
    assert_repaired(s);
    sc_free(s);
  }
}

/* Only node 2 remembers the last claim, and it has no copy. */
static void copies_from_before_a_lost_claim_are_kept(void **) {
  sc *s = with_a_counter(SC_TWO_OF_THREE, 0);
  remember_disks(s, "01");
  ph_handle *handle = hs_row(s->w, 0, s->id)->reg->writer->handle;
  handle->backend->refresh(handle);
  sc_count_to(s, 0, 3, 5);
  hs_ms(s->w, 1000);
  sc_crash(s, "01");
  cut_logs(s, "01");
  sc_restart(s, "01");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 3);
  assert_true(s->majority_lost > 0);
  assert_repaired(s);
  sc_free(s);
}

static void short_logs_win_against_a_node_that_was_away(void **) {
  sc *s = with_a_counter(SC_TWO_OF_THREE, 0);
  sc_crash(s, "1");
  sc_count_to(s, 0, 3, 6);
  remember_disks(s, "02");
  sc_crash(s, "02");
  cut_logs(s, "02");
  sc_restart(s, "012");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 6);
  assert_true(s->majority_lost > 0);
  assert_repaired(s);
  sc_free(s);
}

/* ---- Damaged rows */

static sc *with_sleeping_rows(const char *strategy) {
  uint8_t value[2 + 20] = {0xc4, 20};
  sc *s = with_a_counter(strategy, SLEEP_AFTER_MS);
  PH_EACH(const hs_kid, k, &s->w->n[0].kids, list)
    for (uint8_t i = 1; k->id == s->id && i <= ROWS; i++) {
      uint8_t key[] = {0xc4, 2, 'w', i};
      assert_int_equal(
          ph_hub_record(k->proc, (ph_key){key, sizeof key}, (ph_key){value, sizeof value}), 0);
    }
  sc_count_to(s, 0, 3, 4);
  hs_ms(s->w, 3 * SLEEP_AFTER_MS);
  return s;
}

static void lose_a_row(sc *s, int node) {
  hs_disk_lose(&s->w->n[node].disk, "\xc4\x02w\x07");
}

static size_t rows_on_disks(const sc *s) {
  size_t rows = 0;
  for (int node = 0; node < 3; node++) rows += hs_disk_count(&s->w->n[node].disk, PH_RECORD_KEYED);
  return rows;
}

static void a_damaged_copy_is_replaced_while_its_child_sleeps(void **) {
  for (int i = 0; i < 2 * SC_KINDS; i++) {
    int node = i & 1;
    sc *s = with_sleeping_rows(sc_kinds[i / 2]);
    ph_hub *h = s->w->n[node].hub;
    uint64_t id = h->durable.peers.self->status.id;
    lose_a_row(s, node);
    h->storage.verifier.verified_at -= 7 * DAY_MS;
    hs_ms(s->w, 60000);
    assert_repaired(s);
    assert_int_equal(rows_on_disks(s), 2 * ROWS);
    assert_int_equal(s->w->starts[s->id], 1);
    assert_int_equal(h->durable.peers.self->status.id, id);
    assert_int_equal(s->replicas_lost, 0);
    sc_free(s);
  }
}

static void a_repair_waits_for_room_and_continues_after_a_crash(void **) {
  sc *s = with_sleeping_rows(SC_TWO_OF_THREE);
  lose_a_row(s, 1);
  sc_crash(s, "02");
  ph_hub_verify(s->w->n[1].hub);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(status_of(s, 1).missing_copies, 1);
  sc_crash(s, "1");
  s->w->n[1].disk.fails = PH_EDISKFULL;
  sc_restart(s, "012");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 4);
  assert_true(status_of(s, 1).is_damaged);
  s->w->n[1].disk.fails = 0;
  assert_repaired(s);
  assert_int_equal(rows_on_disks(s), 2 * ROWS);
  sc_free(s);
}

static bool is_claiming(hs *w, void *scenario) {
  const ph_writer *writer = hs_row(w, 0, ((const sc *)scenario)->id)->reg->writer;
  return writer && writer->attempt;
}

/* Damaged rows leave remains, which also prevent a fresh state. A damaged state leaves none. */
static void a_claim_begins_again_when_its_copy_is_damaged(void **) {
  for (int loses_state = 0; loses_state < 2; loses_state++) {
    sc *s = with_sleeping_rows(SC_TWO_OF_THREE);
    sc_crash(s, "012");
    lose_a_row(s, 0);
    sc_restart(s, "012");
    assert_true(hs_until(s->w, is_claiming, s, SC_PATIENCE_MS));
    ph_copy *copy = hs_row(s->w, 0, s->id)->reg->copies;
    assert_int_equal(ph__copy_load(s->w->n[0].hub, copy), PH_EDAMAGED);
    if (loses_state) ph__copy_state_damaged(s->w->n[0].hub, copy);
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 4);
    assert_repaired(s);
    sc_free(s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_node_with_a_short_log_settles_no_claim),
      cmocka_unit_test(a_cluster_of_short_logs_continues_and_reports_it),
      cmocka_unit_test(copies_from_before_a_lost_claim_are_kept),
      cmocka_unit_test(short_logs_win_against_a_node_that_was_away),
      cmocka_unit_test(a_damaged_copy_is_replaced_while_its_child_sleeps),
      cmocka_unit_test(a_repair_waits_for_room_and_continues_after_a_crash),
      cmocka_unit_test(a_claim_begins_again_when_its_copy_is_damaged),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
