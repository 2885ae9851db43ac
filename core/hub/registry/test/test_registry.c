/* Rows by id, whatever its length. */
#include "hub/test/hubsim.h"

/* on both sides of what fits into a spot of each size, and of what has none */
static const size_t lengths[] = {1,   2,   11,  12,  13,  43,  44,   45,
                                 107, 108, 109, 235, 236, 237, 1000, PH_MAX_ID};
enum { LENGTHS = sizeof lengths / sizeof *lengths, ALIKE = 100 };

/* the i-th of ALIKE ids of one length, where there are so many */
static bool make_id(char *out, size_t n, size_t i) {
  char digits[8];
  int len = snprintf(digits, sizeof digits, "%zu", i);
  if ((size_t)len > n) return false;
  memset(out, 'x', n);
  memcpy(out + n - len, digits, (size_t)len);
  return true;
}

static ph_row *find(ph_hub *h, const char *id, size_t n) {
  return ph__row_find(h, id, n);
}

/* A world of one node whose index of rows has a table already, which stays. */
static hs *world(void) {
  hs *s = hs_new(1);
  hs_add(s);
  ph_row *r = ph__row_get(s->n[0].hub, "a", 1);
  assert_non_null(r);
  ph__row_release(s->n[0].hub, r);
  return s;
}

static void rows_are_found_by_ids_of_any_length(void **) {
  hs *s = world();
  ph_hub *h = s->n[0].hub;
  char id[PH_MAX_ID];
  long live = atomic_load(&s->n[0].mem.live);
  for (size_t k = 0; k < LENGTHS; k++)
    for (size_t i = 0; i < ALIKE && make_id(id, lengths[k], i); i++) {
      assert_null(find(h, id, lengths[k]));
      ph_row *r = ph__row_get(h, id, lengths[k]);
      assert_non_null(r);
      assert_int_equal(r->id_len, lengths[k]);
      assert_memory_equal(r->id, id, lengths[k]);
      assert_int_equal(r->id[lengths[k]], 0);
    }
  for (size_t k = 0; k < LENGTHS; k++)
    for (size_t i = 0; i < ALIKE && make_id(id, lengths[k], i); i++) {
      ph_looked c;
      ph_row *r = find(h, id, lengths[k]);
      assert_non_null(r);
      assert_memory_equal(r->id, id, lengths[k]);
      assert_false(ph_hub_look(h, id, lengths[k], &c)); /* no intent: not a child */
      ph__row_release(h, r);
      assert_null(find(h, id, lengths[k]));
    }
  assert_int_equal(atomic_load(&s->n[0].mem.live), live);
  hs_free(s);
}

static void a_row_that_cannot_be_stored_leaves_nothing(void **) {
  hs *s = world();
  ph_hub *h = s->n[0].hub;
  te *mem = &s->n[0].mem;
  char id[PH_MAX_ID];
  for (size_t k = 0; k < LENGTHS; k++) {
    assert_true(make_id(id, lengths[k], 1));
    long live = atomic_load(&mem->live);
    ph_row *r = NULL;
    for (long n = 1; !r; n++) {
      te_fail_in(mem, n);
      r = ph__row_get(h, id, lengths[k]);
      te_fail_in(mem, 0);
      if (r) break;
      assert_int_equal(atomic_load(&mem->live), live);
      assert_null(find(h, id, lengths[k]));
    }
    ph__row_release(h, r);
    assert_int_equal(atomic_load(&mem->live), live);
  }
  hs_free(s);
}

/* Its rows are freed one after the other: no list may lead through those that are gone. */
static void a_hub_ends_while_it_passes_children_over(void **) {
  hs *s = world();
  ph_hub *h = s->n[0].hub;
  for (size_t i = 0; i < ALIKE; i++) {
    char id[PH_MAX_ID];
    assert_true(make_id(id, 11, i));
    ph_row *r = ph__row_get(h, id, 11);
    assert_non_null(r);
    assert_int_equal(ph__pass_set(h, r, &h->self, (ph_number){.counter = i, .node = PH_SELF}, 1, 0),
                     0);
  }
  while (ph__row_clean(h)) {
  }
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(rows_are_found_by_ids_of_any_length),
      cmocka_unit_test(a_row_that_cannot_be_stored_leaves_nothing),
      cmocka_unit_test(a_hub_ends_while_it_passes_children_over),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
