/* The rows in the order of their ids. */
#include "hub/registry/sorted.h"
#include "hub/test/hubsim.h"

enum { IDS = 6000, ID_SIZE = 8 };

static ph_key id_of(char out[ID_SIZE], size_t i) {
  return (ph_key){out, (size_t)snprintf(out, ID_SIZE, "%zu", i)};
}

typedef struct visits {
  const ph_row *last;
  size_t count, most;
} visits;

static bool visit(void *ctx, const ph_row *r) {
  visits *v = ctx;
  assert_true(!v->last || ph__sorted_compare(v->last, (ph_key){r->id, r->id_len}) < 0);
  v->last = r;
  return ++v->count < v->most;
}

static size_t count_after(ph_hub *h, ph_key id, size_t most) {
  visits v = {.most = most};
  ph__sorted_walk(h, id, visit, &v);
  return v.count;
}

static void toggle(ph_hub *h, size_t i) {
  char bytes[ID_SIZE];
  ph_key id = id_of(bytes, i);
  ph_row *r = ph__row_find(h, id.p, id.n);
  if (r)
    ph__row_release(h, r);
  else
    assert_non_null(ph__row_get(h, id.p, id.n));
}

static void check_walks(ph_hub *h, size_t from) {
  char bytes[ID_SIZE], other[ID_SIZE];
  ph_key after = id_of(bytes, from);
  size_t expected = 0;
  for (size_t i = 0; i < IDS; i++) {
    ph_key id = id_of(other, i);
    expected += ph__row_find(h, id.p, id.n) && strcmp(other, bytes) > 0;
  }
  assert_int_equal(count_after(h, after, SIZE_MAX), expected);
  assert_int_equal(count_after(h, after, 3), expected < 3 ? expected : 3);
}

static void rows_come_and_go_during_and_after_the_build(void **) {
  hs *s = hs_new(1);
  hs_add(s);
  ph_hub *h = s->n[0].hub;
  uint64_t random = 1;
  for (size_t i = 0; i < IDS; i++) toggle(h, i);
  size_t steps = 0;
  for (int err; (err = ph__sorted_build(h)); steps++) {
    assert_int_equal(err, PH_EAGAIN);
    for (int i = 0; i < 500; i++) toggle(h, ph_hash64(random++) % IDS);
  }
  assert_true(steps >= 1);
  for (int round = 0; round < 20; round++) {
    check_walks(h, ph_hash64(random++) % IDS);
    for (int i = 0; i < 500; i++) toggle(h, ph_hash64(random++) % IDS);
  }
  hs_free(s);
}

static void a_lack_of_memory_loses_only_the_order(void **) {
  hs *s = hs_new(1);
  hs_add(s);
  ph_hub *h = s->n[0].hub;
  toggle(h, 1);
  for (size_t n = 1; n < 4; n++) {
    char bytes[ID_SIZE];
    ph_key id = id_of(bytes, 10 + n);
    assert_int_equal(ph__sorted_build(h), 0);
    te_fail_in(&s->n[0].mem, (long)n);
    (void)ph__row_get(h, id.p, id.n);
    te_fail_in(&s->n[0].mem, 0);
    assert_int_equal(ph__sorted_build(h), 0);
    check_walks(h, 0);
  }
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(rows_come_and_go_during_and_after_the_build),
      cmocka_unit_test(a_lack_of_memory_loses_only_the_order),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
