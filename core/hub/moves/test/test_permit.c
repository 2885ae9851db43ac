/* Permits that the child's home returns unused. */
#include "hub/test/hubsim.h"

enum { ARBITER, HOME, WATCHED_MS = 600, MOST_PERMITS = WATCHED_MS / 10 };

typedef struct watch {
  bool drops_changes;
  int permits;
} watch;

/* The home then lacks a start that the arbiter has. The same happens when an observer that sees two
 * clusters brings news from one of them to a single member of the other. */
static bool on_frame(void *ctx, hs_node *n, uint64_t, const uint8_t *p, size_t len) {
  watch *w = ctx;
  ph_reader r;
  uint32_t fields;
  uint64_t type;
  ph_reader_init(&r, p, len);
  if (n != &n->s->n[HOME] || ph_r_array(&r, &fields) || ph_r_uint(&r, &type)) return false;
  w->permits += type == PH_H_PERMIT;
  return w->drops_changes && type == PH_H_CHANGES;
}

static int child_away_from_its_arbiter(hs *s) {
  ph_hub *h = s->n[ARBITER].hub;
  for (int id = 0; id < s->ids; id++) {
    char name[16];
    size_t len = (size_t)snprintf(name, sizeof name, "c%d", id);
    bool is_arbiter = ph__arbiter_of(h, ph_ring_hash(name, len)) == &h->self;
    if (is_arbiter && hs_home(s, name, len, 0) == HOME) return id;
  }
  fail();
  return 0;
}

static void an_arbiter_waits_before_it_permits_the_same_node_again(void **) {
  watch w = {0};
  hs_op op;
  hs *s = hs_new(1);
  s->hooks = (hs_hooks){.ctx = &w, .frame = on_frame};
  hs_mirror(s, true);
  hs_form(s, 2);
  int id = child_away_from_its_arbiter(s);
  w.drops_changes = true;
  assert_int_equal(hs_start(s, ARBITER, &op, id, 1, "ok", "permanent"), 0);
  hs_ms(s, WATCHED_MS);
  assert_int_equal(s->runs[id], 0);
  assert_in_range(w.permits, 2, MOST_PERMITS);

  w.drops_changes = false;
  ph__tell_row(s->n[ARBITER].hub, hs_row(s, ARBITER, id));
  hs_op_wait(s, &op, WATCHED_MS);
  assert_int_equal(op.started, 1);
  hs_op_end(&op);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(an_arbiter_waits_before_it_permits_the_same_node_again),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
