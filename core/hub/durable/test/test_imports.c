/* Which children wait for two absent nodes with imports: those that had a state, and no others. */
#include "hub/backup.h"
#include "scenario.h"

enum { SAVED = 3, MOMENTS = 12 };

static struct {
  sc *s;
  uint32_t founding_size;
} run;

static void restart(const char *nodes) {
  sc_restart(run.s, nodes);
  for (; *nodes; nodes++) run.s->w->n[*nodes - '0'].hub->cfg.founding_size = run.founding_size;
}

static sc *founded(uint32_t founding_size) {
  sc *s = run.s = sc_new(5, SC_THREE_OF_FIVE, SC_ALWAYS);
  run.founding_size = founding_size;
  sc_found(s);
  for (int i = 0; i < 5; i++) s->w->n[i].hub->cfg.founding_size = founding_size;
  return s;
}

/* Nodes 0 and 1 have the counter's copies. */
static sc *counting(uint32_t founding_size) {
  sc *s = founded(founding_size);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, SAVED);
  hs_ms(s->w, 2000); /* all disks have the start */
  return s;
}

/* The nodes return under new ids, and their copies become imports. */
static void restart_damaged(const char *nodes) {
  for (const char *n = nodes; *n; n++) run.s->w->n[*n - '0'].disk.store.is_incomplete = true;
  restart(nodes);
}

static void damage(const char *nodes) {
  sc_crash(run.s, nodes);
  restart_damaged(nodes);
}

static void crash_pair_after(uint64_t ms) {
  hs_ms(run.s->w, ms);
  sc_crash(run.s, "01");
  hs_ms(run.s->w, SC_SILENCE_MS);
}

static void restart_others(void) {
  sc_crash(run.s, "234");
  restart("234");
  hs_ms(run.s->w, SC_SILENCE_MS); /* for the view and the leases */
}

/* The counter keeps its state, although a new child starts without its pair. */
static void assert_only_counter_waits(void (*start)(uint64_t), uint64_t arg) {
  sc *s = run.s;
  int64_t count = sc_call(s, 2, SC_READ, SC_SILENCE_MS);
  assert_true(count < 0 || count == SAVED);
  s->id++;
  start(arg);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 0);
  sc_count_to(s, 2, 0, 1);
  s->id--;
  restart("01");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), SAVED);
  sc_free(s);
}

static void start_at(uint64_t node) {
  sc_start(run.s, (int)node);
}

/* The nodes crash during the start, so none remembers that it saw the start accepted. */
static void start_with_outage_after(uint64_t ms) {
  sc *s = run.s;
  hs_op op;
  assert_int_equal(hs_start(s->w, 2, &op, s->id, 1, "ok", "transient"), 0);
  hs_ms(s->w, ms);
  hs_op_end(&op);
  restart_others();
  int err = hs_start(s->w, 2, &op, s->id, 1, "ok", "transient");
  assert_true(err == 0 || err == PH_EALREADY);
  if (!err) hs_op_wait(s->w, &op, SC_PATIENCE_MS);
  hs_op_end(&op);
}

/* The pair crashes at any time from its return until it has no imports. */
static void a_new_child_waits_for_no_importer(void **state) {
  (void)state;
  for (uint64_t i = 0; i < 2 * MOMENTS; i += te_stride()) {
    counting(i % 2 ? 5 : 0);
    damage("01");
    crash_pair_after(i / 2 * (i / 2));
    assert_only_counter_waits(start_at, 2 + i % 3);
  }
}

static void an_interrupted_start_waits_for_no_importer(void **state) {
  (void)state;
  for (uint64_t i = 0; i < 3 * MOMENTS; i += te_stride()) {
    counting(5);
    damage("01");
    crash_pair_after(1 + i % 3 * 2);
    assert_only_counter_waits(start_with_outage_after, i / 3 * 2);
  }
}

static bool have_roster(hs *w, void *arg) {
  (void)arg;
  for (int i = 2; i < 5; i++)
    if (!w->n[i].hub->durable.peers.self->voter) return false;
  return true;
}

/* No claim shows that the counter had a state. */
static void an_old_child_waits_although_its_claims_are_lost(void **state) {
  (void)state;
  for (uint64_t i = 0; i < 2 * MOMENTS; i += te_stride()) {
    sc *s = counting(5);
    damage("01234");
    assert_true(hs_until(s->w, have_roster, NULL, SC_PATIENCE_MS));
    crash_pair_after(i / 2 * (i / 2));
    if (i % 2) restart_others(); /* they forget which cluster the importers came from */
    assert_only_counter_waits(start_at, 2);
  }
}

/* Nodes 2 and 3 see the counter's start accepted, and are cut off before its claim. */
static void a_lost_majority_may_have_run_an_accepted_start(void **state) {
  (void)state;
  sc *s = founded(5);
  hs_op op;
  uint64_t pause = ph_hub_pause(s->w->n[0].hub, SC_PATIENCE_MS);
  assert_int_equal(hs_start(s->w, 0, &op, s->id, 1, "ok", "transient"), 0);
  hs_ms(s->w, 100);
  sc_partition(s, "014|23");
  assert_true(ph_hub_resume(s->w->n[0].hub, pause));
  hs_op_wait(s->w, &op, SC_PATIENCE_MS);
  hs_op_end(&op);
  sc_count_to(s, 0, 0, SAVED);
  sc_crash(s, "014");
  sc_heal(s);
  restart_damaged("014");
  assert_true(hs_until(s->w, have_roster, NULL, SC_PATIENCE_MS));
  crash_pair_after(0);
  assert_only_counter_waits(start_at, 2);
}

static bool knows_counter(hs *w, void *arg) {
  (void)arg;
  const ph_row *r = hs_row(w, 2, run.s->id);
  return r && r->live;
}

/* Emptied nodes have founded another cluster by the time that the pair returns. */
static void an_old_child_waits_for_importers_from_another_cluster(void **state) {
  (void)state;
  sc *s = counting(3);
  sc_crash(s, "01234");
  for (int i = 2; i < 5; i++) hs_disk_wipe(&s->w->n[i].disk);
  restart("234");
  for (int i = 2; i < 5; i++) s->w->n[i].hub->cfg.founding_timeout = 0;
  assert_true(hs_until(s->w, have_roster, NULL, SC_PATIENCE_MS));
  restart_damaged("01");
  assert_true(hs_until(s->w, knows_counter, NULL, SC_PATIENCE_MS));
  crash_pair_after(1);
  assert_only_counter_waits(start_at, 2);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_new_child_waits_for_no_importer),
      cmocka_unit_test(an_interrupted_start_waits_for_no_importer),
      cmocka_unit_test(an_old_child_waits_although_its_claims_are_lost),
      cmocka_unit_test(a_lost_majority_may_have_run_an_accepted_start),
      cmocka_unit_test(an_old_child_waits_for_importers_from_another_cluster),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
