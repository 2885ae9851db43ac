#include "sides.h"

bool sides_all_may_run(hs *s, void *arg) {
  for (int i = 0; i < s->count; i++)
    if (s->n[i].up && s->n[i].hub && ph_hub_partitioned(s->n[i].hub)) return false;
  return hs_formed(s, arg);
}

hs *sides_begin(uint64_t seed, int nodes, const char *strategy) {
  hs *s = hs_new(seed);
  hs_strategy(s, PH_PARTITION_TOLERANCE, strategy);
  for (int i = 0; i < nodes; i++) hs_add(s);
  assert_true(hs_until(s, sides_all_may_run, NULL, 60000));
  hs_start_all(s, nodes - 1, 0, SIDES_CHILDREN, "ok");
  return s;
}

void sides_cut(hs *s, unsigned side, bool on) {
  for (int a = 0; a < s->count; a++)
    for (int b = 0; b < s->count; b++)
      if ((side >> a & 1) != (side >> b & 1)) hs_cut_way(s, a, b, on);
}

void sides_leave(hs *s, int node) {
  hs_leave(s, node);
  assert_true(hs_until(s, sides_has_stopped, &node, 12000));
  while (!hs_depart(s, node)) hs_ms(s, 10);
}

int sides_running(const hs *s) {
  int n = 0;
  for (int id = 0; id < SIDES_CHILDREN; id++) n += s->runs[id] > 0;
  return n;
}

static bool run_on(hs *s, void *arg) {
  unsigned nodes = *(unsigned *)arg;
  for (int id = 0; id < SIDES_CHILDREN; id++) {
    int there = 0;
    for (int i = 0; i < s->count; i++) there += nodes >> i & 1 && s->live[i][id];
    if (there != (nodes != 0) || s->runs[id] != (uint32_t)there) return false;
  }
  return true;
}

void sides_expect(hs *s, unsigned nodes) {
  if (!hs_until(s, run_on, &nodes, 30000)) hs_dump(s);
  assert_true(run_on(s, &nodes));
}

void sides_refuse(hs *s, int node) {
  hs_op o;
  assert_true(ph_hub_partitioned(s->n[node].hub));
  assert_int_equal(hs_start(s, node, &o, SIDES_CHILDREN, 1, "ok", "permanent"), PH_EPARTITIONED);
  hs_op_end(&o);
  assert_int_equal(hs_stop(s, node, &o, 0, 1), PH_EPARTITIONED);
  hs_op_end(&o);
}

/* An unsteady node gets no children, so these may rest before it has its leases. */
static bool is_quiet(hs *s, void *arg) {
  for (int i = 0; i < s->count; i++) {
    const ph_hub *h = s->n[i].up ? s->n[i].hub : NULL;
    if (h && ph_hub_keeps_losing(h) && ph_hub_partitioned(h)) return false;
  }
  return hs_quiet(s, arg);
}

void sides_rest(hs *s, unsigned nodes) {
  if (!hs_until(s, is_quiet, NULL, 60000)) hs_dump(s);
  sides_expect(s, nodes);
  for (int i = 0; i < s->count; i++)
    if (s->n[i].up) assert_false(ph_hub_partitioned(s->n[i].hub));
}

void sides_is_latest(void *ctx, hs_kid *k, ph_msg *) {
  hs *s = ctx;
  for (int i = 0; i < s->count; i++) {
    if (!s->n[i].up || !s->live[i][k->id]) continue;
    PH_EACH(const hs_kid, other, &s->n[i].kids, list)
      assert_false(other->id == k->id && other->serial > k->serial);
  }
}

void sides_once_at_most(hs *s) {
  for (int id = 0; id < SIDES_CHILDREN; id++) assert_true(s->most[id] <= 1);
}

bool sides_has_stopped(hs *s, void *arg) {
  return s->n[*(int *)arg].stopped;
}
