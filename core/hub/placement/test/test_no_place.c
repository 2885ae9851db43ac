/* Children for which the distribution strategy names no node that takes children. */
#include "hub/test/hubsim.h"

enum { KIDS = 40, HEARD = 7 };

static const ph_hub *failing; /* its strategy has no answers */

static bool ask(void *, ph_hub *h, ph_ask *asks, size_t n) {
  ph_member *at[HS_NODES];
  if (h == failing) return false;
  for (size_t i = 0; i < n; i++) {
    size_t found = ph_ring_firsts(&h->placement.ring, ~asks[i].hash, HS_NODES, (void **)at);
    for (size_t k = 0; k < found; k++)
      assert_true(ph_ask_node(h, &asks[i], at[k]->node->name, at[k]->node->name_len));
  }
  return true;
}

static const ph_distribution fallible = {
    .is = {.name = "fallible", .version = 1}, .place = ph__place_asked, .ask = ask};

static void leave_without_answers(const char *migration) {
  hs *s = hs_new(1);
  failing = NULL;
  s->config.own[PH_DISTRIBUTION] = &fallible.is;
  hs_strategy(s, PH_DISTRIBUTION, fallible.is.name);
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 4);
  hs_start_all(s, 0, 0, KIDS, "ok");
  assert_true(hs_live_on(s, 1, KIDS) > 0);
  for (int i = 0; i < 4; i++)
    PH_EACH(hs_kid, k, &s->n[i].kids, list) k->heard = HEARD;
  failing = s->n[1].hub;
  hs_leave(s, 1);
  hs_ms(s, 20000);
  assert_true(s->n[1].stopped);
  assert_int_equal(s->running, KIDS);
  for (int i = 0; i < 4; i++)
    PH_EACH(const hs_kid, k, &s->n[i].kids, list) {
      ph_hub *h = s->n[i].hub;
      const ph_row *r = hs_row(s, i, k->id);
      assert_int_equal(k->heard, HEARD);
      assert_ptr_equal(ph_ring_first(&h->placement.ring, ~r->hash), &h->self);
    }
  hs_free(s);
}

static void a_leaver_whose_strategy_fails_passes_its_states_on(void **) {
  leave_without_answers("cold_swap handover=true");
  leave_without_answers("hot_swap handover=true");
}

static const char *only_node; /* the one on which `pinning` allows children */

static bool ask_pinning(void *, ph_hub *h, ph_ask *asks, size_t n) {
  for (size_t i = 0; i < n; i++)
    if (!ph_ask_node(h, &asks[i], only_node, strlen(only_node))) ph_ask_refuse(h, &asks[i], "none");
  return true;
}

static const ph_distribution pinning = {
    .is = {.name = "pinning", .version = 1}, .place = ph__place_asked, .ask = ask_pinning};

static void count_losses(void *ctx, hs_node *, int, const char *line) {
  *(int *)ctx += strstr(line, "loses its state: no other node can have it") != NULL;
}

static void leave_as_last_of_group(const char *migration) {
  int losses = 0;
  hs *s = hs_new(1);
  s->hooks = (hs_hooks){.ctx = &losses, .log = count_losses};
  s->config.own[PH_DISTRIBUTION] = &pinning.is;
  hs_strategy(s, PH_DISTRIBUTION, pinning.is.name);
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 3);
  only_node = s->n[1].name;
  hs_start_all(s, 0, 0, KIDS, "ok");
  assert_int_equal(hs_live_on(s, 1, KIDS), KIDS);
  hs_leave(s, 1);
  hs_ms(s, 3000); /* far less than its time to leave */
  assert_true(s->n[1].stopped);
  hs_ms(s, 30000);
  for (int id = 0; id < KIDS; id++) assert_int_equal(s->starts[id], 1);
  assert_int_equal(s->running, 0);
  assert_int_equal(hs_known(s, 0), KIDS);
  assert_int_equal(losses, KIDS);
  hs_free(s);
}

static void a_leaver_starts_no_child_where_its_strategy_allows_none(void **) {
  leave_as_last_of_group("cold_swap handover=true");
  leave_as_last_of_group("hot_swap handover=true");
}

static void on_drained(ph_drain *) {}

/* Returns the number of children that the node keeps. The drain must not wait for its timeout. */
static size_t drain(hs *s, int node) {
  ph_drain d = {.done = on_drained};
  assert_int_equal(ph_hub_drain(s->n[node].hub, ph_due(&s->n[node].env, 60000), &d), 0);
  hs_ms(s, 5000);
  assert_true(d.over);
  assert_int_equal(d.err, 0);
  return d.kept;
}

static hs *guided_world(const char *redundancy) {
  hs *s = hs_new(2);
  hs_strategy(s, PH_DISTRIBUTION, "guided");
  if (redundancy) hs_strategy(s, PH_REDUNDANCY, redundancy);
  hs_form(s, 3);
  return s;
}

static void a_guided_child_starts_on_its_drained_node(void **) {
  hs *s = guided_world(NULL);
  hs_guide(s, (int[]){1}, 1);
  hs_start_all(s, 0, 0, 1, "ok");
  assert_int_equal(drain(s, 1), 1);
  assert_int_equal(s->starts[0], 1);
  hs_start_all(s, 0, 1, KIDS - 1, "ok");
  assert_int_equal(hs_live_on(s, 1, KIDS), KIDS);
  hs_free(s);
}

static void the_last_guided_replica_stays_on_its_drained_node(void **) {
  hs *s = guided_world("replication replication_factor=2");
  hs_guide(s, (int[]){1, 2}, 2);
  hs_start_all(s, 0, 0, 1, "ok");
  assert_int_equal(drain(s, 1), 0);
  assert_int_equal(drain(s, 2), 1);
  assert_int_equal(s->live[2][0], 1);
  assert_int_equal(s->starts[0], 2);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_leaver_whose_strategy_fails_passes_its_states_on),
      cmocka_unit_test(a_leaver_starts_no_child_where_its_strategy_allows_none),
      cmocka_unit_test(a_guided_child_starts_on_its_drained_node),
      cmocka_unit_test(the_last_guided_replica_stays_on_its_drained_node),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
