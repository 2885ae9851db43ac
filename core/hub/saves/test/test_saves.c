/* Durable children: no state that somebody was told is lost with one node. Each child counts its
 * calls, and one client a child checks that no answer falls back behind an earlier one. */
#include "hub/test/hubsim.h"

enum { KIDS = 30 };

typedef struct client {
  hs_call call;
  uint8_t told; /* the last answer */
  int answers, failures;
  bool fell_back;
} client;

static client clients[KIDS];

static void on_message(void *ctx, hs_kid *k, ph_msg *m) {
  (void)ctx;
  if (m->cls != PH_C_CALL) return;
  uint8_t count = (uint8_t)(++k->heard & 127);
  ph_msg *reply = ph_msg_bytes(k->proc->sys, PH_C_REPLY, &count, 1);
  assert_non_null(reply);
  ph_hub_reply(k->proc, m->ref, reply);
}

static void answered(hs_call *c) {
  client *x = c->ctx;
  x->answers += !c->err;
  x->failures += c->err != 0;
  if (c->err) return;
  x->fell_back |= (uint8_t)(c->reply - x->told) % 128 >= 64 || c->reply == x->told;
  x->told = c->reply;
}

/* Meanwhile each client calls its child every few ms. */
static void work(hs *s, int ms) {
  for (; ms > 0; ms -= 5) {
    for (int i = 0; i < KIDS; i++)
      if (!clients[i].call.busy) hs_call_begin(&clients[i].call);
    hs_ms(s, 5);
  }
}

static bool all_idle(hs *s, void *arg) {
  (void)s, (void)arg;
  for (int i = 0; i < KIDS; i++)
    if (clients[i].call.busy) return false;
  return true;
}

static void clients_end(hs *s, bool some_fail) {
  for (int i = 0; i < KIDS; i++) clients[i].answers = 0;
  assert_true(hs_until(s, all_idle, NULL, 30000));
  work(s, 20);
  assert_true(hs_until(s, all_idle, NULL, 30000));
  for (int i = 0; i < KIDS; i++) {
    assert_true(clients[i].answers > 0);
    assert_false(clients[i].fell_back);
    if (!some_fail) assert_int_equal(clients[i].failures, 0);
  }
}

static hs *world(uint64_t seed, int nodes) {
  hs *s = hs_new(seed);
  s->durable = true;
  s->hooks.message = on_message;
  hs_form(s, nodes);
  hs_start_all(s, 0, 0, KIDS, "ok");
  for (int i = 0; i < KIDS; i++) {
    clients[i] = (client){0};
    clients[i].call =
        (hs_call){.s = s, .id = i, .value = {0x91, 1}, .over = answered, .ctx = &clients[i]};
  }
  work(s, 100);
  return s;
}

static void a_killed_node_takes_no_told_state_along(void **state) {
  (void)state;
  for (uint64_t seed = 1; seed <= 20; seed++) {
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

static void a_child_that_fails_begins_with_its_state(void **state) {
  (void)state;
  hs *s = world(50, 3);
  for (int i = 0; i < KIDS; i++) hs_kill_child(s, i, "oops");
  work(s, 1000);
  clients_end(s, true);
  hs_free(s);
}

static void children_move_with_their_state(void **state) {
  (void)state;
  for (uint64_t seed = 1; seed <= 20; seed++) {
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
static void nothing_is_kept_for_longer_than_it_is_needed(void **state) {
  (void)state;
  hs *s = world(70, 4);
  hs_leave(s, 3);
  work(s, 2000);
  assert_true(s->n[3].stopped);
  clients_end(s, false);
  hs_ms(s, 20000);
  size_t kept = 0;
  for (int i = 0; i < 3; i++)
    PH_EACH(ph_backup, k, &s->n[i].hub->saves.backups, all) kept++;
  assert_int_equal(kept, 2 * KIDS);
  hs_stop_all(s, 0, 0, KIDS);
  hs_ms(s, 20000);
  for (int i = 0; i < 3; i++) assert_true(ph_list_empty(&s->n[i].hub->saves.backups));
  hs_free(s);
}

static void a_node_that_is_left_alone_keeps_one_state_of_each_child(void **state) {
  (void)state;
  hs *s = world(80, 2);
  hs_crash(s, 1);
  work(s, 2000);
  clients_end(s, true);
  hs_ms(s, 20000);
  size_t kept = 0;
  PH_EACH(ph_backup, k, &s->n[0].hub->saves.backups, all) kept++;
  assert_int_equal(kept, KIDS);
  hs_free(s);
}

static const ph_backup *kept(hs *s, int node, int id) {
  const ph_row *r = hs_row(s, node, id);
  return r ? ph__backup_first(s->n[node].hub, r) : NULL;
}

/* The other instance may have asked before this save came, and would never hear of it. */
static void no_save_is_taken_beside_another_instance(void **state) {
  (void)state;
  hs *s = world(90, 3);
  assert_true(hs_until(s, all_idle, NULL, 1000));
  int home = hs_home(s, "c0", 2, 0), second = (home + 1) % 3;
  if (!kept(s, second, 0)) second = (home + 2) % 3;
  ph_hub *h = s->n[second].hub;
  const char *name = s->n[3 - home - second].name;
  ph_member *third = ph__member_named(h, name, strlen(name));
  ph_row *r = hs_row(s, second, 0);
  assert_int_equal(ph__fact_set(h, r, third, r->live->num, PH_FACT_STARTING, 0), 0);
  hs_call_begin(&clients[0].call);
  assert_false(hs_until(s, all_idle, NULL, 200));
  ph__fact_drop(h, ph__fact_find(r, third));
  assert_true(hs_until(s, all_idle, NULL, 200));
  assert_int_equal(clients[0].failures, 0);
  hs_free(s);
}

static uint8_t first_state; /* with which c0 has begun last */

static void note_first_state(void *ctx, hs_kid *k, const ph_bytes *ended) {
  (void)ctx;
  if (k->id == 0 && !ended)
    first_state = ph__saver_of(hs_row(k->n->s, k->n->host, 0)->child)->own->state->data[0];
}

/* Such a state is that of a node which has begun with nothing, behind a cut. */
static void a_line_of_states_that_began_later_is_not_begun_with(void **state) {
  (void)state;
  hs *s = world(91, 2);
  assert_true(hs_until(s, all_idle, NULL, 1000));
  int home = hs_home(s, "c0", 2, 0);
  ph_hub *h = s->n[1 - home].hub;
  ph_stating x = ph__state_of(kept(s, 1 - home, 0), PH_STATE_COPY);
  uint8_t told = clients[0].told, count = 0;
  x.writer = ph_sys_node(h->sys, "far@sim", 7, 1)->index;
  x.n = x.base = x.since = ph__clock(h);
  x.state = &count;
  x.state_len = 1;
  assert_int_equal(ph__keep(h, hs_row(s, 1 - home, 0), &x), 0);
  s->hooks.kid = note_first_state;
  hs_crash(s, home);
  hs_ms(s, 100);
  assert_int_equal(first_state, told);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_killed_node_takes_no_told_state_along),
      cmocka_unit_test(a_child_that_fails_begins_with_its_state),
      cmocka_unit_test(children_move_with_their_state),
      cmocka_unit_test(nothing_is_kept_for_longer_than_it_is_needed),
      cmocka_unit_test(a_node_that_is_left_alone_keeps_one_state_of_each_child),
      cmocka_unit_test(no_save_is_taken_beside_another_instance),
      cmocka_unit_test(a_line_of_states_that_began_later_is_not_begun_with),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
