/* skip: valgrind (too slow there) */
/* No state that somebody was told of is lost with one node. */
#include "hub/durable/paxos/writer.h"
#include "hub/durable/test/counters.h"

static hs *world(uint64_t seed, int nodes) {
  return populate(hs_new(seed), nodes);
}

static size_t copies_at(const hs *s, int node) {
  size_t n = 0;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(s->n[node].hub, reg));)
    for (const ph_copy *c = reg->copies; c; c = c->next) n++;
  return n;
}

static void a_killed_node_takes_no_told_state_along(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(20); seed++) {
    hs *s = world(seed, 3);
    hs_crash(s, 2);
    work(s, 2000);
    hs_restart(s, 2);
    hs_join(s, 2, 0);
    work(s, 3000);
    hs_crash(s, 1);
    work(s, 2000);
    clients_end(s, true);
    hs_free(s);
  }
}

static void a_child_that_fails_begins_with_its_state(void **) {
  hs *s = world(50, 3);
  for (int i = 0; i < KIDS; i++) hs_kill_child(s, i, "oops");
  work(s, 1000);
  clients_end(s, true);
  hs_free(s);
}

static void children_move_with_their_state(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(20); seed++) {
    hs *s = world(seed, 2);
    hs_add(s);
    work(s, 2000);
    hs_leave(s, 1);
    work(s, 3000);
    assert_true(s->n[1].stopped);
    clients_end(s, false);
    hs_free(s);
  }
}

/* States are kept at two nodes, and nowhere once their child was stopped. */
static void nothing_is_kept_for_longer_than_it_is_needed(void **) {
  hs *s = world(70, 4);
  hs_leave(s, 3);
  work(s, 2000);
  assert_true(s->n[3].stopped);
  clients_end(s, false);
  hs_ms(s, 20000);
  size_t kept = 0;
  for (int i = 0; i < 3; i++) kept += copies_at(s, i);
  assert_int_equal(kept, 2 * KIDS);
  hs_stop_all(s, 0, 0, KIDS);
  hs_ms(s, 20000);
  for (int i = 0; i < 3; i++) assert_int_equal(s->n[i].hub->durable.registers.count, 0);
  hs_free(s);
}

static void a_node_that_is_left_alone_keeps_one_state_of_each_child(void **) {
  hs *s = world(80, 2);
  hs_crash(s, 1);
  work(s, 2000);
  assert_int_equal(ph_node_forget(&s->n[0].node, s->n[1].name, strlen(s->n[1].name)), 0);
  clients_end(s, true);
  hs_ms(s, 20000);
  assert_int_equal(copies_at(s, 0), KIDS);
  hs_free(s);
}

static ph_copy *kept(hs *s, int node, int id) {
  return hs_row(s, node, id)->reg->copies;
}

static uint8_t first_state; /* with which c0 has begun last */

static void note_first_state(void *, hs_kid *k, const ph_bytes *ended) {
  if (k->id == 0 && !ended)
    first_state = hs_row(k->n->s, k->n->host, 0)->reg->writer->own->state->data[0];
}

static bool c0_runs(hs *s, void *) {
  return s->live[0][0] || s->live[1][0] || s->live[2][0];
}

static bool has_begun_with_told_state(hs *s, void *arg) {
  return c0_runs(s, arg) && first_state == clients[0].told;
}

/* It has gone on behind a cut. When the sides meet, only the state of that instance is left. An
 * instance that begins before its node has heard of the later claim is fenced. */
static void a_child_that_backs_off_begins_with_a_later_state(void **) {
  hs *s = hs_new(94);
  populate(s, 3);
  assert_true(hs_until(s, all_idle, NULL, 1000));
  int home = hs_home(s, "c0", 2, 0), a = (home + 1) % 3, b = (home + 2) % 3;
  for (int i = 0; i < 8; i++) { /* it backs off for 16 s */
    assert_true(hs_until(s, c0_runs, NULL, 20000));
    hs_ms(s, 10);
    hs_kill_child(s, 0, "oops");
    hs_ms(s, 10);
  }
  assert_false(c0_runs(s, NULL));

  hs_cut(s, home, a, true);
  hs_cut(s, home, b, true);
  assert_true(hs_until(s, c0_runs, NULL, 20000));
  int runs = s->live[a][0] ? a : b, keeps = a + b - runs;
  clients[0].call.node = keeps;
  hs_call_begin(&clients[0].call);
  assert_true(hs_until(s, all_idle, NULL, 1000));
  s->n[keeps].lacks = HS_KIND('o');
  hs_crash(s, runs);
  hs_ms(s, 5000);
  hs_cut(s, home, keeps, false);
  s->hooks.kid = note_first_state;
  assert_true(hs_until(s, has_begun_with_told_state, NULL, 20000));
  assert_true(s->live[home][0]);
  hs_free(s);
}

/* Random edits, some of them while a save is on its way. Once the second node loses its copy. */
static void only_what_has_changed_is_sent(void **) {
  enum { BYTES = 20000, ROUNDS = 200 };
  static uint8_t text[BYTES];
  hs *s = world(93, 2);
  assert_true(hs_until(s, all_idle, NULL, 1000));
  int home = hs_home(s, "c0", 2, 0);
  ph_hub *second = s->n[1 - home].hub;
  ph_proc *p = hs_row(s, home, 0)->child->proc;
  uint64_t before = s->sent;
  ph_buf b;
  ph_buf_init(&b, &s->te.env);
  for (int round = 0; round < ROUNDS; round++) {
    size_t at = te_below(&s->te, BYTES - 200), len = BYTES - (round % 20 == 19 ? 100 : 0);
    if (round == ROUNDS / 2) ph__copy_drop(second, kept(s, 1 - home, 0));
    for (int i = 0; i < 3; i++) {
      text[at + te_below(&s->te, 90)]++;
      ph_buf_reset(&b);
      ph_w_bin(&b, text, len);
      assert_int_equal(ph_hub_save(p, ph_buf_at(&b), ph_buf_size(&b)), 0);
      hs_ms(s, i == 2 ? 100 : 0);
    }
    const ph_bytes *copy = kept(s, 1 - home, 0)->state;
    assert_true(ph_same(copy->data, copy->len, ph_buf_at(&b), ph_buf_size(&b)));
  }
  assert_true(s->sent - before < ROUNDS * BYTES / 4);
  ph_buf_deinit(&b);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_killed_node_takes_no_told_state_along),
      cmocka_unit_test(a_child_that_fails_begins_with_its_state),
      cmocka_unit_test(children_move_with_their_state),
      cmocka_unit_test(nothing_is_kept_for_longer_than_it_is_needed),
      cmocka_unit_test(a_node_that_is_left_alone_keeps_one_state_of_each_child),
      cmocka_unit_test(a_child_that_backs_off_begins_with_a_later_state),
      cmocka_unit_test(only_what_has_changed_is_sent),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
