/* A distribution strategy that is costly to ask: how often it is asked, and what is kept. */
#include "hub/test/hubsim.h"

enum { MANY = 17000, FEW = 500, ROUNDS = 12, AT_ODDS = 10 };

static uint32_t asked; /* about how many children */

static bool ask_first(void *, ph_hub *h, ph_ask *asks, size_t n) {
  asked += (uint32_t)n;
  for (size_t i = 0; i < n; i++) {
    ph_ring_node *node = &h->placement.ring.nodes[asks[i].hash % h->placement.ring.node_count];
    assert_true(ph_ask_node(h, &asks[i], node->name, strlen(node->name)));
  }
  return true;
}

static const ph_distribution counted = {
    .is = {.name = "counted", .version = 1}, .place = ph__place_asked, .ask = ask_first};

/* Of some children each node says that they belong to the next one. */
static bool ask_next(void *, ph_hub *h, ph_ask *asks, size_t n) {
  size_t own = 0, nodes = h->placement.ring.node_count;
  asked += (uint32_t)n;
  while (h->placement.ring.nodes[own].user != &h->self) own++;
  for (size_t i = 0; i < n; i++) {
    size_t first = asks[i].hash % AT_ODDS == 0 ? own + 1 : asks[i].hash;
    const char *name = h->placement.ring.nodes[first % nodes].name;
    assert_true(ph_ask_node(h, &asks[i], name, strlen(name)));
  }
  return true;
}

static const ph_distribution at_odds = {
    .is = {.name = "at_odds", .version = 1}, .place = ph__place_asked, .ask = ask_next};

static hs *world_of(const ph_distribution *d, int nodes) {
  hs *s = hs_new(1);
  s->config.own[PH_DISTRIBUTION] = &d->is;
  hs_strategy(s, PH_DISTRIBUTION, d->is.name);
  hs_form(s, nodes);
  asked = 0;
  return s;
}

static hs *world(int nodes) {
  return world_of(&counted, nodes);
}

static void start(hs *s, int n) {
  hs_start_all(s, 0, 0, n, "ok");
}

static void each_node_asks_about_each_child_once(void **) {
  for (int nodes = 1; nodes <= 2; nodes++) {
    hs *s = world(nodes);
    start(s, MANY);
    hs_ms(s, 1000);
    assert_in_range(asked, MANY, nodes * MANY);
    hs_free(s);
  }
}

static void answers_about_children_that_have_ended_are_dropped(void **) {
  hs *s = world(1);
  for (int i = 0; i < ROUNDS; i++) {
    start(s, FEW);
    hs_stop_all(s, 0, 0, FEW);
  }
  assert_in_range(asked, ROUNDS * FEW, 2 * ROUNDS * FEW);
  assert_in_range(ph_index_count(&s->n[0].hub->placement.answers), 1, ROUNDS * FEW / 2);
  hs_free(s);
}

static uint32_t starts(const hs *s, int n) {
  uint32_t all = 0;
  for (int i = 0; i < n; i++) all += s->starts[i];
  return all;
}

static void nodes_with_other_answers_start_a_child_and_seldom_move_it(void **) {
  hs *s = world_of(&at_odds, 3);
  start(s, FEW);
  assert_int_equal(starts(s, FEW), FEW);
  hs_add(s);
  hs_ms(s, 60000);
  assert_int_equal(s->running, FEW);
  assert_in_range(starts(s, FEW), FEW, 4 * FEW);
  assert_in_range(asked, FEW, 8 * FEW); /* again only about those */
  hs_free(s);
}

/* Children come from a node that lacks their start function. It may have it by the time they are
 * here. */
static void nodes_ask_again_though_another_one_lacks_the_function(void **) {
  hs *s = hs_new(2);
  hs_mirror(s, true);
  hs_form(s, 3);
  start(s, FEW);
  hs_ms(s, 100);
  assert_true(s->n[0].hub->placement.doubt_at == PH_NEVER &&
              s->n[1].hub->placement.doubt_at == PH_NEVER);
  s->n[2].lacks = HS_KIND('o');
  for (int id = 0; id < FEW; id++)
    if (s->live[2][id]) hs_kill_child(s, id, "x");
  hs_ms(s, 100);
  assert_true(s->n[0].hub->placement.doubt_at != PH_NEVER &&
              s->n[1].hub->placement.doubt_at != PH_NEVER);
  hs_ms(s, 60000);
  assert_int_equal(s->running, FEW);
  hs_free(s);
}

/* The view has changed, to the same nodes, and there is no memory for their ring. */
static void without_a_ring_nobody_is_asked_again(void **) {
  hs *s = world_of(&at_odds, 3);
  start(s, FEW);
  hs_node *n = &s->n[0];
  assert_int_not_equal(n->hub->placement.doubt_at, PH_NEVER);
  n->hub->placement.ring_due = true;
  te_fail_in(&n->mem, 1);
  assert_false(ph__ring_ready(n->hub));
  te_fail_in(&n->mem, 0);
  n->hub->placement.doubt_at = 0;
  ph__kick(n->hub);
  hs_ms(s, 60000);
  assert_int_equal(s->running, FEW);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(each_node_asks_about_each_child_once),
      cmocka_unit_test(answers_about_children_that_have_ended_are_dropped),
      cmocka_unit_test(nodes_with_other_answers_start_a_child_and_seldom_move_it),
      cmocka_unit_test(nodes_ask_again_though_another_one_lacks_the_function),
      cmocka_unit_test(without_a_ring_nobody_is_asked_again),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
