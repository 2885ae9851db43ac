#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <time.h>

#include <cmocka.h>

#include "base/index.h"
#include "base/ranges.h"
#include "base/test/testenv.h"

enum { NUMBERS = 6000 };

typedef struct world { /* a set, the same as plain bits, and a digest of its ranges */
  te t;
  ph_ranges s;
  bool in[NUMBERS + 2];
  uint64_t digest;
} world;

static void flip(void *ctx, ph_range r) {
  world *w = ctx;
  w->digest ^= ph_hash64(ph_hash64(r.first) + r.last);
}

static void begin(world *w, uint64_t seed) {
  memset(w, 0, sizeof *w);
  te_init(&w->t, seed);
  ph_ranges_init(&w->s, &w->t.env);
}

static void end(world *w) {
  ph_ranges_deinit(&w->s);
  TE_END(&w->t);
}

static int add(world *w, uint64_t first, uint64_t last) {
  return ph_ranges_add(&w->s, (ph_range){first, last}, flip, w);
}

static void compare(world *w) {
  size_t count = 0;
  uint64_t digest = 0;
  for (uint64_t i = 0; i < NUMBERS; i++) {
    assert_int_equal(ph_ranges_has(&w->s, i), w->in[i]);
    if (!w->in[i]) continue;
    ph_range r, expected = {i, i};
    while (w->in[expected.last + 1]) expected.last++;
    assert_true(ph_ranges_next(&w->s, i, &r));
    assert_int_equal(r.first, expected.first);
    assert_int_equal(r.last, expected.last);
    digest ^= ph_hash64(ph_hash64(r.first) + r.last);
    i = r.last;
    count++;
  }
  assert_int_equal(ph_ranges_count(&w->s), count);
  assert_int_equal(w->digest, digest);
}

static void random_numbers(uint64_t seed, uint64_t longest, bool memory_fails) {
  world w;
  begin(&w, seed);
  for (int n = 0; n < 8000; n++) {
    uint64_t first = te_below(&w.t, NUMBERS), last = first + te_below(&w.t, longest);
    bool new = false;
    if (last >= NUMBERS) last = NUMBERS - 1;
    for (uint64_t i = first; i <= last; i++) new |= !w.in[i];
    if (memory_fails && te_below(&w.t, 3) == 0) te_fail_in(&w.t, 1 + (int)te_below(&w.t, 2));
    int err = add(&w, first, last);
    te_fail_in(&w.t, 0);
    if (err == PH_ENOMEM) {
      assert_true(memory_fails);
    } else {
      assert_int_equal(err, new);
      for (uint64_t i = first; i <= last; i++) w.in[i] = true;
    }
    if (n % 500 == 0) compare(&w);
  }
  compare(&w);
  end(&w);
}

static void it_holds_what_was_added(void **) {
  random_numbers(1, 1, false);
  random_numbers(2, 5, false);
  random_numbers(3, 300, false);
}

static void without_memory_nothing_changes(void **) {
  random_numbers(4, 1, true);
  random_numbers(5, 8, true);
}

static void the_largest_numbers(void **) {
  world w;
  ph_range r;
  begin(&w, 6);
  assert_int_equal(add(&w, UINT64_MAX, UINT64_MAX), PH_EINVAL);
  assert_int_equal(add(&w, 5, 4), PH_EINVAL);
  assert_int_equal(add(&w, UINT64_MAX - 1, UINT64_MAX - 1), 1);
  assert_int_equal(add(&w, 0, 0), 1);
  assert_int_equal(add(&w, UINT64_MAX - 2, UINT64_MAX - 2), 1);
  assert_int_equal(ph_ranges_count(&w.s), 2);
  assert_false(ph_ranges_has(&w.s, 1));
  assert_false(ph_ranges_has(&w.s, UINT64_MAX));
  assert_true(ph_ranges_next(&w.s, 1, &r));
  assert_true(r.first == UINT64_MAX - 2 && r.last == UINT64_MAX - 1);
  assert_int_equal(add(&w, 0, UINT64_MAX - 1), 1);
  assert_int_equal(ph_ranges_count(&w.s), 1);
  end(&w);
}

/* CPU time, in clock ticks, of adding 0..n - 1 in random order */
static double shuffled(uint32_t n) {
  world w;
  begin(&w, 7);
  uint32_t *order = malloc(n * sizeof *order);
  assert_non_null(order);
  for (uint32_t i = 0; i < n; i++) {
    uint32_t k = (uint32_t)te_below(&w.t, i + 1);
    order[i] = order[k];
    order[k] = i;
  }
  clock_t from = clock();
  for (uint32_t i = 0; i < n; i++) assert_int_equal(add(&w, order[i], order[i]), 1);
  double took = (double)(clock() - from);
  assert_int_equal(ph_ranges_count(&w.s), 1);
  assert_true(atomic_load(&w.t.bytes) < 2048);
  free(order);
  end(&w);
  return took;
}

static void any_order_costs_about_the_same(void **) {
  double few = shuffled(20000), many = shuffled(400000);
  if (many > 100 * few) print_message("%.0f ticks for 20,000, %.0f for 20 times that\n", few, many);
  assert_true(many <= 100 * few);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(it_holds_what_was_added),
      cmocka_unit_test(without_memory_nothing_changes),
      cmocka_unit_test(the_largest_numbers),
      cmocka_unit_test(any_order_costs_about_the_same),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
