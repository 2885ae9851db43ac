/* Repair beside many sleepers stays within the budget for background work. */
#include "hub/durable/paxos/writer.h"
#include "scenario.h"

enum {
  SLEEP_AFTER_MS = 1000,
  SLEEPERS = 100,
  ROWS = 10,
  VALUE = 100,
  PIECE_BYTES = 64, /* so one sleeper uses up the budget */
  FEW = 6           /* copies: each of the three nodes begins one, which both holders may send */
};

static void put_rows(sc *s, uint8_t rows) {
  uint8_t value[2 + VALUE] = {0xc4, VALUE};
  for (int node = 0; node < s->w->count; node++)
    PH_EACH(const hs_kid, k, &s->w->n[node].kids, list)
      for (uint8_t i = 0; k->id == s->id && i < rows; i++) {
        uint8_t key[] = {0xc4, 2, 'w', i};
        assert_int_equal(
            ph_hub_record(k->proc, (ph_key){key, sizeof key}, (ph_key){value, sizeof value}), 0);
      }
}

static sc *with_sleepers(int count, uint8_t rows, size_t piece_bytes) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  s->w->sleep_after = SLEEP_AFTER_MS;
  for (s->id = 1; s->id <= count; s->id++) {
    sc_start(s, 0);
    put_rows(s, rows);
    sc_count_to(s, 0, 0, 1);
  }
  hs_ms(s->w, 3 * SLEEP_AFTER_MS);
  s->w->piece_bytes = piece_bytes;
  for (int node = 0; node < 3; node++) {
    s->w->n[node].node.piece_bytes = piece_bytes;
    s->w->n[node].disk.least_ms = 20;
  }
  return s;
}

static size_t stored_rows(const sc *s, const char *nodes) {
  size_t count = 0;
  for (; *nodes; nodes++) count += hs_disk_count(&s->w->n[*nodes - '0'].disk, PH_RECORD_KEYED);
  return count;
}

static size_t copies_in_memory(const ph_hub *h) {
  const ph_list *deliveries = &h->durable.pieces.deliveries;
  size_t count = 0;
  for (const ph_list *x = deliveries->next; x != deliveries; x = x->next) count++;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    for (const ph_copy *c = reg->copies; c; c = c->next) count += c->records.bytes > 0;
  return count;
}

static bool has_many_in_memory(hs *w, void *node) {
  return copies_in_memory(w->n[*(int *)node].hub) > FEW;
}

static void lose_node_2(sc *s) {
  sc_crash(s, "2");
  hs_ms(s->w, SC_PATIENCE_MS);
  assert_int_equal(ph__single_copies(s->w->n[0].hub), 0);
}

static void repair_keeps_few_sleepers_in_memory(void **) {
  sc *s = with_sleepers(SLEEPERS, ROWS, PIECE_BYTES);
  sc_crash(s, "2");
  assert_false(hs_until(s->w, has_many_in_memory, &(int){0}, SC_PATIENCE_MS));
  assert_int_equal(stored_rows(s, "01"), 2 * SLEEPERS * ROWS);
  sc_free(s);
}

static void a_returning_node_fetches_few_sleepers_at_a_time(void **) {
  sc *s = with_sleepers(SLEEPERS, ROWS, PIECE_BYTES);
  lose_node_2(s);
  hs_disk_wipe(&s->w->n[2].disk);
  sc_restart(s, "2");
  assert_false(hs_until(s->w, has_many_in_memory, &(int){2}, SC_PATIENCE_MS));
  assert_true(stored_rows(s, "2") > FEW * ROWS);
  assert_int_equal(s->w->n[2].hub->durable.scheduler.bytes, 0);
  sc_free(s);
}

static bool is_gathering_a_group(hs *w, void *) {
  for (int node = 0; node < w->count; node++) {
    const ph_hub *h = w->n[node].hub;
    if (h && h->storage.group.until > ph_now(h->env)) return true;
  }
  return false;
}

/* A call would wait for such a group too. */
static void repair_opens_no_group_commit(void **) {
  sc *s = with_sleepers(SLEEPERS, 0, PIECE_BYTES);
  sc_crash(s, "2");
  assert_false(hs_until(s->w, is_gathering_a_group, NULL, SC_PATIENCE_MS));
  assert_int_equal(ph__single_copies(s->w->n[0].hub), 0);
  sc_restart(s, "2");
  assert_false(hs_until(s->w, is_gathering_a_group, NULL, SC_PATIENCE_MS));
  sc_free(s);
}

static int count_awaiting_room(const hs *w, int node) {
  int count = 0;
  PH_EACH(const ph_writer, x,
          &w->n[node].hub->durable.scheduler.queues[PH_JOB_REPAIR][PH_NEEDS_BYTES], job.list)
    count++;
  return count;
}

static bool has_long_queue(hs *w, void *node) {
  return count_awaiting_room(w, *(int *)node) > 2 * FEW;
}

static void a_call_overtakes_the_copies_that_wait(void **) {
  for (int node = 0; node <= 2; node += 2) { /* node 0 sends, and node 2 fetches */
    sc *s = with_sleepers(SLEEPERS, ROWS, PIECE_BYTES);
    sc_crash(s, "2");
    if (node == 2) {
      hs_ms(s->w, SC_PATIENCE_MS);
      hs_disk_wipe(&s->w->n[2].disk);
      sc_restart(s, "2");
    }
    assert_true(hs_until(s->w, has_long_queue, &node, SC_PATIENCE_MS));
    ph_list *queue = &s->w->n[node].hub->durable.scheduler.queues[PH_JOB_REPAIR][PH_NEEDS_BYTES];
    const ph_row *last = PH_CONTAINER(queue->prev, ph_writer, job.list)->reg->row;
    for (s->id = 1; hs_row(s->w, node, s->id) != last;) s->id++;
    sc_count_to(s, node, 1, 2);
    assert_true(count_awaiting_room(s->w, node) >= FEW);
    sc_free(s);
  }
}

static void a_find_pauses_no_repair(void **) {
  sc *s = with_sleepers(FEW, ROWS, PIECE_BYTES);
  sc_crash(s, "2");
  sc_await_view(s, "01");
  assert_true(stored_rows(s, "01") < 2 * FEW * ROWS);
  for (int node = 0; node < 2; node++) ph__pacing_pause(s->w->n[node].hub);
  hs_ms(s->w, 9000);
  assert_true(ph__is_class_paused(s->w->n[0].hub, PH_JOB_MOVE));
  assert_int_equal(stored_rows(s, "01"), 2 * FEW * ROWS);
  sc_free(s);
}

static int get_no_keyed(ph_store *, uint64_t, ph_key, int (*)(void *, ph_key), void *) {
  fail();
  return PH_ESTORAGE;
}

static void an_erasure_continues_after_a_crash(void **) {
  sc *s = with_sleepers(SLEEPERS, ROWS, PIECE_BYTES);
  s->w->n[2].disk.store.get_keyed = get_no_keyed;
  hs_stop_all(s->w, 0, 1, SLEEPERS);
  sc_crash(s, "2");
  assert_true(stored_rows(s, "2") > FEW * ROWS);
  sc_restart(s, "2");
  hs_ms(s->w, SC_PATIENCE_MS);
  assert_int_equal(stored_rows(s, "012"), 0);
  sc_free(s);
}

static bool is_shipping(hs *w, void *node) {
  return !ph_list_empty(&w->n[*(int *)node].hub->durable.pieces.shipments);
}

/* Crashes the second of the only sleeper, and returns its owner. */
static int lose_second(sc *s, char second[2]) {
  int owner = 0;
  s->id = 1;
  for (int node = 0; node < 3; node++) {
    const ph_row *r = hs_row(s->w, node, s->id);
    if (r->child) owner = node;
    if (!r->child && r->reg->copies) second[0] = (char)('0' + node);
  }
  sc_crash(s, second);
  return owner;
}

static void a_sleeper_wakes_and_changes_while_it_is_streamed(void **) {
  enum { MANY = 200 };
  sc *s = with_sleepers(1, MANY, 1);
  char second[2] = "";
  int owner = lose_second(s, second);
  assert_true(hs_until(s->w, is_shipping, &owner, SC_PATIENCE_MS));
  assert_int_equal(copies_in_memory(s->w->n[owner].hub), 0);
  assert_int_equal(sc_read(s, owner, SC_PATIENCE_MS), 1);
  assert_true(is_shipping(s->w, &owner));
  put_rows(s, MANY + ROWS);
  sc_count_to(s, owner, 1, 2);
  hs_ms(s->w, SC_PATIENCE_MS);
  assert_int_equal(stored_rows(s, "012") - stored_rows(s, second), 2 * (MANY + ROWS));
  assert_int_equal(s->errors, 0);
  sc_free(s);
}

static void a_stream_that_lacks_a_record_makes_no_copy(void **) {
  sc *s = with_sleepers(1, ROWS, PIECE_BYTES);
  char second[2] = "";
  int owner = lose_second(s, second);
  hs_disk_lose(&s->w->n[owner].disk, "\xc4\x02w\x01");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_restart(s, second);
  hs_ms(s->w, SC_PATIENCE_MS);
  sc_count_to(s, owner, 1, 2);
  assert_int_equal(ph__keyed_count(&hs_row(s->w, owner, s->id)->reg->copies->records), ROWS);
  sc_free(s);
}

static bool has_fewer_states(hs *w, void *before) {
  return hs_disk_count(&w->n[2].disk, PH_RECORD_COPIES) < *(size_t *)before;
}

static void stale_states_are_deleted_in_small_writes(void **) {
  enum { MANY = 300 };
  sc *s = with_sleepers(MANY, 0, 1);
  lose_node_2(s);
  size_t before = hs_disk_count(&s->w->n[2].disk, PH_RECORD_COPIES);
  sc_restart(s, "2");
  assert_true(hs_until(s->w, has_fewer_states, &before, SC_PATIENCE_MS));
  assert_true(hs_disk_count(&s->w->n[2].disk, PH_RECORD_COPIES) > before / 3);
  hs_ms(s->w, SC_PATIENCE_MS);
  assert_int_equal(s->w->n[2].hub->durable.registers.top, s->w->n[0].hub->durable.registers.top);
  sc_free(s);
}

static void the_row_of_an_awake_or_called_child_goes_first(void **) {
  enum { CALLED = 7, AWAKE = 9, COUNT = 10 };
  sc *s = with_sleepers(COUNT, 0, PIECE_BYTES);
  ph_hub *h = s->w->n[0].hub;
  s->id = AWAKE;
  sc_count_to(s, 0, 1, 2);
  hs_ms(s->w, SLEEP_AFTER_MS / 2);
  for (int id = 1; id <= COUNT; id++) ph__row_dirty(h, (ph_row *)hs_row(s->w, 0, id));
  (void)ph__wake(h, hs_row(s->w, 0, CALLED));
  assert_ptr_equal(h->registry.dirty, hs_row(s->w, 0, AWAKE));
  assert_ptr_equal(h->registry.dirty->next_dirty, hs_row(s->w, 0, CALLED));
  hs_ms(s->w, SC_SILENCE_MS);
  assert_null(h->registry.dirty);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(repair_keeps_few_sleepers_in_memory),
      cmocka_unit_test(a_returning_node_fetches_few_sleepers_at_a_time),
      cmocka_unit_test(repair_opens_no_group_commit),
      cmocka_unit_test(a_call_overtakes_the_copies_that_wait),
      cmocka_unit_test(a_find_pauses_no_repair),
      cmocka_unit_test(an_erasure_continues_after_a_crash),
      cmocka_unit_test(stale_states_are_deleted_in_small_writes),
      cmocka_unit_test(a_sleeper_wakes_and_changes_while_it_is_streamed),
      cmocka_unit_test(a_stream_that_lacks_a_record_makes_no_copy),
      cmocka_unit_test(the_row_of_an_awake_or_called_child_goes_first),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
