/* Copies whose records do not fit one message. The profile `linearizable` adds random faults. */
#include "scenario.h"

enum { RECORDS = 5000, VALUE = 100, MAX_MESSAGE = 1024, LARGEST_FRAME = 128 * 1024 };

static bool check_frame(void *, hs_node *, uint64_t, const uint8_t *, size_t len) {
  assert_in_range(len, 0, LARGEST_FRAME);
  return false;
}

static void limit_messages(sc *s) {
  s->w->hooks.frame = check_frame;
  for (int i = 0; i < s->w->count; i++) s->w->n[i].node.max_message = MAX_MESSAGE;
}

/* They are saved with the child's next call, in one write. */
static void put_records(sc *s) {
  uint8_t value[2 + VALUE] = {0xc4, VALUE};
  PH_EACH(const hs_kid, k, &s->w->n[0].kids, list)
    for (unsigned i = 0; k->id == s->id && i < RECORDS; i++) {
      uint8_t key[] = {0xcd, (uint8_t)(i >> 8), (uint8_t)i};
      assert_int_equal(
          ph_hub_record(k->proc, (ph_key){key, sizeof key}, (ph_key){value, sizeof value}), 0);
    }
}

static size_t records_on(sc *s, int node) {
  const ph_reg *reg = hs_row(s->w, node, s->id)->reg;
  return reg->copies ? ph__keyed_count(&reg->copies->records) : 0;
}

static sc *begin(void) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  hs_ms(s->w, SC_SILENCE_MS);
  sc_found(s);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  limit_messages(s);
  put_records(s);
  return s;
}

static void records_reach_a_new_second_and_a_new_owner_and_their_disks(void **) {
  sc *s = begin();
  sc_count_to(s, 0, 1, 2);
  sc_crash(s, "0");
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 2);
  assert_int_equal(records_on(s, 2), RECORDS);
  sc_restart(s, "0");
  hs_ms(s->w, SC_PATIENCE_MS);
  sc_crash(s, "012");
  sc_restart(s, "012");
  assert_int_equal(records_on(s, 0), RECORDS);
  assert_int_equal(records_on(s, 1) + records_on(s, 2), RECORDS);
  sc_free(s);
}

static bool is_erasing(hs *w, void *node) {
  return !ph_list_empty(&w->n[*(int *)node].hub->durable.erasures.all);
}

static bool has_stored_more(hs *w, void *before) {
  return ph_buf_size(&w->n[1].disk.records) > *(size_t *)before + RECORDS;
}

static void a_crash_in_the_middle_leaves_the_old_copy_and_no_garbage(void **) {
  sc *s = begin();
  size_t before = ph_buf_size(&s->w->n[1].disk.records);
  s->w->n[1].disk.ms = 100;
  assert_int_equal(sc_call(s, 0, SC_INCREMENT, 1), SC_NO_ANSWER);
  assert_true(hs_until(s->w, has_stored_more, &before, SC_PATIENCE_MS));
  sc_crash(s, "01");
  sc_restart(s, "1");
  assert_true(is_erasing(s->w, &(int){1}));
  assert_int_equal(sc_read(s, 2, 2 * SC_PATIENCE_MS), 1);
  assert_int_equal(records_on(s, 1), 0);
  assert_false(is_erasing(s->w, &(int){1}) || has_stored_more(s->w, &before));
  sc_free(s);
}

static void a_joining_node_gets_large_metadata_in_many_messages(void **) {
  static char tag[20000];
  hs *w = hs_world(1, 1);
  w->tag = memset(tag, 't', sizeof tag - 1);
  w->hooks.frame = check_frame;
  hs_start_all(w, 0, 0, 50, "ok");
  hs_add(w);
  hs_rest(w, 50);
  hs_free(w);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(records_reach_a_new_second_and_a_new_owner_and_their_disks),
      cmocka_unit_test(a_crash_in_the_middle_leaves_the_old_copy_and_no_garbage),
      cmocka_unit_test(a_joining_node_gets_large_metadata_in_many_messages),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
