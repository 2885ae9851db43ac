/* A sticky strategy is not asked for another place when the hub replaces a running instance. */
#include "hub/test/counters.h"

enum { SEEDS = 4, MESSAGES = 5, REST_MS = 10000, NO_CRASH = -1 };

/* ---- Strategies */

/* The last nodes by name, so that one which joins is preferred. */
static bool ask_last(void *, ph_hub *h, ph_ask *asks, size_t n) {
  for (size_t i = 0; i < n; i++)
    for (size_t k = h->placement.ring.node_count; k > 0; k--) {
      const char *name = h->placement.ring.nodes[k - 1].name;
      assert_true(ph_ask_node(h, &asks[i], name, strlen(name)));
    }
  return true;
}

static const ph_distribution sticky = {.is = {.name = "sticky", .version = 1},
                                       .place = ph__place_asked,
                                       .ask = ask_last,
                                       .sticky = true};

static size_t active; /* the index of the active instance, among those that run */

static size_t two(void *) {
  return 2;
}

static bool one_active(void *) {
  return true;
}

static bool signals(void *, bool) {
  return false;
}

static size_t master(void *, ph_hub *, const ph_row *, size_t, const ph_nodeent *const *) {
  return active;
}

static const ph_redundancy pair = {.is = {.name = "pair", .version = 1},
                                   .copies = two,
                                   .one_active = one_active,
                                   .signals = signals,
                                   .master = master};

/* ---- Steps */

/* Each of the first nodes has an instance of each child. The strategy prefers one more node. */
static hs *world(uint64_t seed, int instances) {
  hs *s = ct_new(seed, seed % 2);
  active = 0;
  ct.work = 0;
  s->config.own[PH_DISTRIBUTION] = &sticky.is;
  s->config.own[PH_REDUNDANCY] = &pair.is;
  hs_strategy(s, PH_DISTRIBUTION, "sticky");
  if (instances > 1) hs_strategy(s, PH_REDUNDANCY, "pair");
  ct_form(s, instances);
  ct_add(s);
  hs_ms(s, REST_MS);
  for (uint32_t seq = 0; seq < MESSAGES; seq++) ct_all_send(s, 1, seq);
  hs_ms(s, REST_MS);
  ct.work = 1; /* so that a capture lasts */
  memset(ct.free, 0, sizeof ct.free);
  for (int i = 0; i <= instances; i++) s->n[i].slowness = PH_MS(1); /* the time of one turn */
  return s;
}

static void select_the_standby(hs *s, int instances) {
  active = 1;
  for (int i = 0; i <= instances; i++) ph_hub_ask_again(s->n[i].hub);
}

/* As if the first node had missed a `restart_child`. */
static void outdate_the_spec(hs *s, int) {
  ph_hub *h = s->n[0].hub;
  ph_spec *spec = hs_spec(s, h, "other", "permanent");
  for (int id = 0; id < CT_KIDS; id++) {
    ph_row *r = hs_row(s, 0, id);
    assert_int_equal(ph__change_spec(h, r, spec, r->live->meta), 0);
    r->live->is_late = true;
    ph__row_dirty(h, r);
  }
  ph_spec_unref(&h->specs, spec);
}

static ph_move *move_in_step(hs *s, int step) {
  PH_EACH(ph_move, m, &s->n[0].hub->moves.all, all)
    if ((int)m->step == step && m->child->proc) return m;
  return NULL;
}

static bool has_move_in_step(hs *s, void *step) {
  return move_in_step(s, *(int *)step) != NULL;
}

static void crash_in_step(hs *s, int step) {
  assert_true(hs_until(s, has_move_in_step, &step, REST_MS));
  ph_proc *p = move_in_step(s, step)->child->proc;
  ph_exit(p, ph_reason_get(p->sys, PH_REASON_KILL));
}

static void expect_replaced_in_place(int instances, void (*replace)(hs *, int), int crash_step) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    hs *s = world(seed, instances);
    ph_pid old[CT_KIDS];
    int states = 0;
    for (int id = 0; id < CT_KIDS; id++) old[id] = hs_row(s, 0, id)->child->proc->pid;
    replace(s, instances);
    if (crash_step != NO_CRASH) crash_in_step(s, crash_step);
    hs_ms(s, REST_MS);
    assert_int_equal(ct_on_node(instances), 0);
    for (int i = 0; i < instances; i++) assert_int_equal(ct_on_node(i), CT_KIDS);
    for (int id = 0; id < CT_KIDS; id++) {
      const ph_row *r = hs_row(s, 0, id);
      assert_int_not_equal(r->child->proc->pid, old[id]);
      assert_ptr_equal(r->child->spec, r->live->spec);
    }
    PH_EACH(const ct_counter, k, &ct.all, list) states += k->got[0] == MESSAGES;
    assert_in_range(states, CT_KIDS - (crash_step != NO_CRASH), CT_KIDS);
    hs_free(s);
  }
}

/* ---- Tests */

static void a_replica_that_hands_over_its_role_stays(void **) {
  expect_replaced_in_place(2, select_the_standby, NO_CRASH);
}

static void a_replica_that_crashes_as_it_hands_over_its_role_stays(void **) {
  expect_replaced_in_place(2, select_the_standby, PH_AWAITS_BARRIER);
  expect_replaced_in_place(2, select_the_standby, PH_AWAITS_CAPTURE);
  expect_replaced_in_place(2, select_the_standby, PH_AWAITS_PREPARED);
}

static void an_active_replica_with_an_outdated_spec_stays(void **) {
  expect_replaced_in_place(2, outdate_the_spec, NO_CRASH);
}

static void a_child_with_an_outdated_spec_stays(void **) {
  expect_replaced_in_place(1, outdate_the_spec, NO_CRASH);
  expect_replaced_in_place(1, outdate_the_spec, PH_AWAITS_CAPTURE);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_replica_that_hands_over_its_role_stays),
      cmocka_unit_test(a_replica_that_crashes_as_it_hands_over_its_role_stays),
      cmocka_unit_test(an_active_replica_with_an_outdated_spec_stays),
      cmocka_unit_test(a_child_with_an_outdated_spec_stays),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
