#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/pool.h"
#include "base/test/testenv.h"

enum { ITEMS = 5 * PH_POOL_ITEMS, SIZE = 2 * PH_POOL_LINE, REST = 40 };

typedef struct item {
  uint8_t *first, place;
} item;

static bool all(const uint8_t *p, uint8_t value, size_t n) {
  for (size_t i = 0; i < n; i++)
    if (p[i] != value) return false;
  return true;
}

static void fill(const ph_pool *p, const item *it, uint8_t value) {
  memset(it->first, value, SIZE);
  memset(ph_pool_rest(p, it->first, it->place), value, REST);
}

static void expect(const ph_pool *p, const item *it, uint8_t value) {
  assert_true(all(it->first, value, SIZE));
  assert_true(all(ph_pool_rest(p, it->first, it->place), value, REST));
}

static void get(ph_pool *p, item *it, uint8_t value) {
  it->first = ph_pool_get(p, &it->place);
  assert_non_null(it->first);
  assert_int_equal((uintptr_t)it->first % PH_POOL_LINE, 0);
  assert_true(it->place < PH_POOL_ITEMS);
  expect(p, it, 0);
  fill(p, it, value);
}

static void put(ph_pool *p, item *it, uint8_t value) {
  expect(p, it, value);
  ph_pool_put(p, it->first, it->place);
  it->first = NULL;
}

static uint8_t value_of(size_t i) {
  return (uint8_t)(i % 251 + 1);
}

static void items_do_not_touch_each_other(void **) {
  te t;
  ph_pool p;
  item items[ITEMS] = {0};
  te_init(&t, 1);
  ph_pool_init(&p, &t.env, SIZE, REST);
  for (int n = 0; n < 20000; n++) {
    size_t i = te_below(&t, ITEMS);
    if (items[i].first)
      put(&p, &items[i], value_of(i));
    else
      get(&p, &items[i], value_of(i));
  }
  for (size_t i = 0; i < ITEMS; i++)
    if (items[i].first) put(&p, &items[i], value_of(i));
  TE_END(&t);
}

static void first_parts_lie_side_by_side(void **) {
  te t;
  ph_pool p;
  item items[PH_POOL_ITEMS];
  te_init(&t, 1);
  ph_pool_init(&p, &t.env, SIZE, REST);
  for (size_t i = 0; i < PH_POOL_ITEMS; i++) {
    get(&p, &items[i], 1);
    assert_ptr_equal(items[i].first, items[0].first + i * SIZE);
  }
  assert_int_equal(atomic_load(&t.live), 1);
  for (size_t i = 0; i < PH_POOL_ITEMS; i++) put(&p, &items[i], 1);
  TE_END(&t);
}

static void two_small_ones_share_a_line(void **) {
  enum { HALF = PH_POOL_LINE / 2 };
  te t;
  ph_pool p;
  uint8_t *first[PH_POOL_ITEMS], place[PH_POOL_ITEMS];
  te_init(&t, 1);
  ph_pool_init(&p, &t.env, HALF, REST);
  for (size_t i = 0; i < PH_POOL_ITEMS; i++) {
    first[i] = ph_pool_get(&p, &place[i]);
    assert_ptr_equal(first[i], first[0] + i * HALF);
    memset(first[i], 1, HALF);
    memset(ph_pool_rest(&p, first[i], place[i]), 2, REST);
  }
  assert_int_equal((uintptr_t)first[0] % PH_POOL_LINE, 0);
  for (size_t i = 0; i < PH_POOL_ITEMS; i++) {
    assert_true(all(first[i], 1, HALF));
    assert_true(all(ph_pool_rest(&p, first[i], place[i]), 2, REST));
  }
  for (size_t i = 0; i < PH_POOL_ITEMS; i++) ph_pool_put(&p, first[i], place[i]);
  TE_END(&t);
}

static void what_is_not_used_is_freed(void **) {
  te t;
  ph_pool p;
  item items[ITEMS];
  te_init(&t, 1);
  ph_pool_init(&p, &t.env, SIZE, 0);
  for (size_t i = 0; i < ITEMS; i++) items[i].first = ph_pool_get(&p, &items[i].place);
  assert_int_equal(atomic_load(&t.live), ITEMS / PH_POOL_ITEMS);
  for (size_t i = 0; i < ITEMS; i++) { /* all but the last of each chunk */
    if (i % PH_POOL_ITEMS == PH_POOL_ITEMS - 1) continue;
    ph_pool_put(&p, items[i].first, items[i].place);
  }
  assert_int_equal(atomic_load(&t.live), ITEMS / PH_POOL_ITEMS);
  for (size_t i = PH_POOL_ITEMS - 1; i < ITEMS; i += PH_POOL_ITEMS) {
    ph_pool_put(&p, items[i].first, items[i].place);
    assert_int_equal(atomic_load(&t.live), ITEMS / PH_POOL_ITEMS - (i + 1) / PH_POOL_ITEMS);
  }
  TE_END(&t);
}

static void lack_of_memory_changes_nothing(void **) {
  te t;
  ph_pool p;
  item items[PH_POOL_ITEMS + 1];
  te_init(&t, 1);
  ph_pool_init(&p, &t.env, SIZE, REST);
  for (size_t i = 0; i <= PH_POOL_ITEMS; i++) {
    if (i % PH_POOL_ITEMS == 0) {
      uint8_t place = 77;
      te_fail_in(&t, 1);
      assert_null(ph_pool_get(&p, &place));
      assert_int_equal(place, 77);
      te_fail_in(&t, 0);
    }
    get(&p, &items[i], value_of(i));
  }
  for (size_t i = 0; i <= PH_POOL_ITEMS; i++) put(&p, &items[i], value_of(i));
  TE_END(&t);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(items_do_not_touch_each_other),
      cmocka_unit_test(first_parts_lie_side_by_side),
      cmocka_unit_test(two_small_ones_share_a_line),
      cmocka_unit_test(what_is_not_used_is_freed),
      cmocka_unit_test(lack_of_memory_changes_nothing),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
