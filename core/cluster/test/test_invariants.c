/* skip: valgrind (processes abort on purpose) */
/* Each case damages a healthy cluster machine in one way, and expects a check to notice it. */
#include "base/test/violation.h"
#include "sim.h"

static void damage_is_noticed(void **) {
  sim s;
  sim_world(&s, 1, 3);
  ph_cluster *c = s.n[0].c;
  ph__node *node = sim_node_at(&s, 0, 1);
  ph__link *l = node->link;
  ph__check_cluster(c);
  EXPECT_VIOLATION("dialling", c->dialling++, ph__check_cluster(c));
  EXPECT_VIOLATION("states", c->states--, ph__check_cluster(c));
  EXPECT_VIOLATION("hearsay", c->hearsay++, ph__check_cluster(c));
  EXPECT_VIOLATION("stats.links", c->stats.links++, ph__check_cluster(c));
  EXPECT_VIOLATION("kept.count", node->kept.count++, ph__check_cluster(c));
  EXPECT_VIOLATION("ph__node_of", node->peer += 100, ph__check_cluster(c));
  EXPECT_VIOLATION("l->held", l->held++, ph__check_link(l));
  EXPECT_VIOLATION("l->node", node->link = NULL, ph__check_link(l));
  if (PH_CHECKED) EXPECT_VIOLATION("c->lost", c->lost++, sim_ms(&s, 5000));
  sim_end(&s);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(damage_is_noticed)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
