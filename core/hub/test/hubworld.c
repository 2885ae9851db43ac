/* What most tests begin and end with, and do in between. */
#include "hubsim.h"

hs *hs_new(uint64_t seed) {
  hs *s = malloc(sizeof *s);
  assert_non_null(s);
  hs_init(s, seed);
  return s;
}

void hs_free(hs *s) {
  hs_end(s);
  free(s);
}

void hs_form(hs *s, int nodes) {
  for (int i = 0; i < nodes; i++) hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
}

hs *hs_world(uint64_t seed, int nodes) {
  hs *s = hs_new(seed);
  hs_form(s, nodes);
  return s;
}

void hs_rest(hs *s, int children) {
  bool quiet = hs_until(s, hs_quiet, NULL, 120000);
  if (!quiet) hs_dump(s);
  assert_true(quiet);
  for (int i = 0; i < s->count; i++)
    if (s->n[i].up && s->n[i].hub) assert_int_equal(hs_known(s, i), children);
}

void hs_start_all(hs *s, int node, int from, int n, const char *fn) {
  hs_op o;
  assert_int_equal(hs_start(s, node, &o, from, n, fn, "permanent"), 0);
  hs_op_wait(s, &o, 10000);
  assert_int_equal(o.started, n);
  hs_op_end(&o);
}

void hs_stop_all(hs *s, int node, int from, int n) {
  hs_op o;
  assert_int_equal(hs_stop(s, node, &o, from, n), 0);
  hs_op_wait(s, &o, 10000);
  assert_int_equal(o.stopped, n);
  hs_op_end(&o);
}

void hs_greeting(ph_hub *h, const void *strategies, size_t n, bool answer, ph_buf *out) {
  ph__head(h, out, PH_H_HELLO, 14);
  ph_w_nil(out);
  ph_w_nil(out);
  ph_w_uint(out, h->started);
  ph_w_bool(out, answer);
  ph_w_bin(out, strategies, n);
  ph_w_uint(out, h->self.since);
  ph_w_uint(out, 1);
  ph_w_bool(out, false);
  ph_w_uint(out, 0);
  ph_w_bool(out, false);
  ph_w_array(out, 9); /* a status without an id */
  for (int i = 0; i < 8; i++) ph_w_uint(out, 0);
  ph_w_array(out, 0);
  ph_w_uint(out, 0);
  ph_w_uint(out, PH_RELEASE_OLDEST);
  ph_w_bool(out, false);
}
