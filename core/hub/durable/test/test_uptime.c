/* The uptime beside bad disks, while nothing else is written. spec/app/once/key_age_spec.lua has
 * the other faults. */
#include "scenario.h"

enum { MINUTE_MS = 60000, MOST_OF_IT = 45000 };

static sc *measuring(void) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  ph_hub_measure_uptime(s->w->n[2].hub, 10 * MINUTE_MS);
  hs_ms(s->w, 10000);
  return s;
}

static ph_uptime_reading uptime_of(sc *s, int node) {
  return ph_hub_uptime(s->w->n[node].hub);
}

static uint64_t gain_in_a_minute(sc *s) {
  ph_uptime_reading before = uptime_of(s, 2);
  hs_ms(s->w, MINUTE_MS);
  assert_true(uptime_of(s, 2).ms <= before.ms + before.lag + MINUTE_MS);
  return uptime_of(s, 2).ms - before.ms;
}

static void it_stops_while_most_disks_are_full(void **) {
  sc *s = measuring();
  s->w->n[1].disk.fails = s->w->n[2].disk.fails = PH_EDISKFULL;
  assert_int_equal(gain_in_a_minute(s), 0);
  s->w->n[2].disk.fails = 0;
  assert_true(gain_in_a_minute(s) > MOST_OF_IT);
  s->w->n[1].disk.fails = 0;
  sc_free(s);
}

static void it_advances_with_slow_disks_but_not_with_hanging_ones(void **) {
  sc *s = measuring();
  for (int i = 0; i < 3; i++) s->w->n[i].disk.least_ms = 1500;
  assert_true(gain_in_a_minute(s) > MOST_OF_IT);
  for (int i = 0; i < 3; i++) s->w->n[i].disk.least_ms = 2 * MINUTE_MS;
  hs_ms(s->w, 2000);
  assert_int_equal(gain_in_a_minute(s), 0);
  sc_free(s);
}

static void a_leap_of_the_count_begins_another_era(void **) {
  sc *s = measuring();
  uint64_t era = uptime_of(s, 2).era;
  s->w->n[0].hub->uptime.count.ms += MINUTE_MS;
  hs_ms(s->w, 10000);
  assert_true(uptime_of(s, 2).era != era);
  assert_true(uptime_of(s, 0).era == uptime_of(s, 2).era);
  assert_true(gain_in_a_minute(s) > MOST_OF_IT);
  sc_free(s);
}

static void probes_end_with_the_demand(void **) {
  sc *s = measuring();
  hs_ms(s->w, 16 * MINUTE_MS);
  uint64_t writes = s->w->n[1].disk.writes;
  assert_int_equal(gain_in_a_minute(s), 0);
  assert_int_equal(s->w->n[1].disk.writes, writes);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(it_stops_while_most_disks_are_full),
      cmocka_unit_test(it_advances_with_slow_disks_but_not_with_hanging_ones),
      cmocka_unit_test(a_leap_of_the_count_begins_another_era),
      cmocka_unit_test(probes_end_with_the_demand),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
