/* Work on many children is spread over turns. These tests count what one step of the simulation
 * does on a node, in which each hub has one turn. */
#include "hub/durable/paxos/writer.h"
#include "hub/test/hubsim.h"

enum { CHILDREN = 6000 };

typedef struct meter {
  size_t (*read)(hs *s);
  size_t last, most; /* the last reading, and the largest change in one step */
  size_t goal;
} meter;

static bool has_reached_goal(hs *s, void *arg) {
  meter *m = arg;
  size_t now = m->read(s), change = now > m->last ? now - m->last : m->last - now;
  if (change > m->most) m->most = change;
  m->last = now;
  return now == m->goal;
}

/* Runs until `read` gives `goal`; returns the largest change in one step. */
static size_t largest_step(hs *s, size_t (*read)(hs *s), size_t goal) {
  meter m = {read, read(s), 0, goal};
  assert_int_not_equal(m.last, goal);
  assert_true(hs_until(s, has_reached_goal, &m, 60000));
  return m.most;
}

static size_t known(hs *s) {
  return ph_hub_count(s->n[0].hub);
}

static size_t running(hs *s) {
  return (size_t)s->running;
}

static void starts_and_stops_go_in_slices(void **) {
  hs *s = hs_world(1, 1);
  hs_op o;
  assert_int_equal(hs_start(s, 0, &o, 0, CHILDREN, "ok", "permanent"), 0);
  assert_in_range(largest_step(s, running, CHILDREN), 1, 128);
  hs_op_wait(s, &o, 5000);
  hs_op_end(&o);
  assert_int_equal(hs_stop(s, 0, &o, 0, CHILDREN), 0);
  assert_in_range(largest_step(s, known, 0), 1, 256);
  hs_op_wait(s, &o, 5000);
  hs_op_end(&o);
  hs_free(s);
}

static size_t held(hs *s) {
  return s->n[0].hub->children.count;
}

static size_t known_to_newcomer(hs *s) {
  return ph_hub_count(s->n[1].hub);
}

static void a_join_and_a_failover_go_in_slices(void **) {
  hs *s = hs_world(2, 1);
  hs_start_all(s, 0, 0, CHILDREN, "ok");
  hs_add(s);
  assert_in_range(largest_step(s, known_to_newcomer, CHILDREN), 1, 1024);
  hs_rest(s, CHILDREN);
  hs_crash(s, 1);
  assert_in_range(largest_step(s, held, CHILDREN), 1, 512);
  hs_rest(s, CHILDREN);
  hs_free(s);
}

static bool is_scanning(hs *s, void *) {
  return s->n[0].hub->reconcile.scan.at != NULL;
}

static void refuse_moves_of_ended(void *, hs_node *n, const char *what, const char *about,
                                  size_t len) {
  if (strcmp(what, "a running child is to move") == 0)
    assert_non_null(ph_hub_find(n->hub, about, len));
}

/* The scan after a join comes to children whose end is still among the dirty rows. */
static void children_that_have_ended_are_not_moved(void **) {
  enum { SOME = 1500 };
  hs *s = hs_world(5, 1);
  hs_start_all(s, 0, 0, SOME, "ok");
  s->hooks.note = refuse_moves_of_ended;
  hs_add(s);
  assert_true(hs_until(s, is_scanning, NULL, 60000));
  for (int id = SOME - 1; id >= 0; id--) {
    ph_row *r = hs_row(s, 0, id);
    assert_int_equal(ph__end(s->n[0].hub, r, r->live->num), 0);
  }
  hs_rest(s, 0);
  hs_free(s);
}

static void blocked_operations_ask_for_no_turns(void **) {
  enum { OPS = 600 };
  hs *s = hs_world(6, 1);
  ph_hub *h = s->n[0].hub;
  hs_op *o = calloc(OPS, sizeof *o);
  assert_non_null(o);
  for (int i = 0; i < OPS; i++) assert_int_equal(hs_start(s, 0, &o[i], i, 1, "ok", "permanent"), 0);
  h->view.settled = false;
  assert_false(ph__ops_slice(h));
  h->view.settled = true;
  hs_rest(s, OPS);
  for (int i = 0; i < OPS; i++) {
    hs_op_wait(s, &o[i], 5000);
    hs_op_end(&o[i]);
  }
  free(o);
  hs_free(s);
}

static size_t rechecked(hs *s) {
  const ph_writers *all = &s->n[0].hub->durable.writers;
  size_t n = 0;
  PH_EACH(const ph_writer, w, &all->all, all) n += w->round == all->round;
  return s->n[0].hub->durable.peers.signals & PH_SIGNAL_RECHECK ? 0 : n;
}

static void writers_are_rechecked_in_slices(void **) {
  enum { DURABLE = 1500 };
  hs *s = hs_new(3);
  s->durable = true;
  hs_form(s, 2);
  hs_start_all(s, 0, 0, DURABLE, "ok");
  hs_rest(s, DURABLE);
  ph__membership_changed(s->n[0].hub);
  assert_in_range(largest_step(s, rechecked, held(s)), 1, 128);
  hs_free(s);
}

/* Changes of the membership may follow each other faster than a recheck ends. */
static void restarted_rechecks_reach_every_writer(void **) {
  enum { DURABLE = 600 };
  hs *s = hs_new(4);
  s->durable = true;
  hs_form(s, 1);
  hs_start_all(s, 0, 0, DURABLE, "ok");
  hs_rest(s, DURABLE);
  ph_hub *h = s->n[0].hub;
  uint32_t before = h->durable.writers.round;
  for (int i = 0; i < 5; i++) {
    ph__membership_changed(h);
    (void)ph__writers_run(h);
  }
  PH_EACH(const ph_writer, w, &h->durable.writers.all, all) assert_true(w->round > before);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(starts_and_stops_go_in_slices),
      cmocka_unit_test(a_join_and_a_failover_go_in_slices),
      cmocka_unit_test(children_that_have_ended_are_not_moved),
      cmocka_unit_test(blocked_operations_ask_for_no_turns),
      cmocka_unit_test(writers_are_rechecked_in_slices),
      cmocka_unit_test(restarted_rechecks_reach_every_writer),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
