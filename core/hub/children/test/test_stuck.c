/* Moves that meet something else: none waits for ever, and hooks tell only what has happened. */
#include "hub/test/hubsim.h"
#include "wire/proto.h"

enum { KIDS = 60, OLD = 1 }; /* OLD: the node that children are to move away from */

static bool in_step(hs *s, void *step) {
  const ph_list *moves = &s->n[OLD].hub->moves.all;
  if (*(ph_move_step *)step == PH_AWAITS_BARRIER)
    return !ph_list_empty(&s->n[OLD].hub->moves.holding);
  return !ph_list_empty(moves) &&
         PH_CONTAINER(moves->next, ph_move, all)->step == *(ph_move_step *)step;
}

static void await_step(hs *s, ph_move_step step) {
  assert_true(hs_until(s, in_step, &step, 5000));
}

/* How many of the children that node 2 does not have are not reached by node 0? */
static int unreached(hs *s) {
  int n = 0;
  for (int id = 0; id < KIDS; id++) {
    char text[16];
    ph_pid pid;
    int len = snprintf(text, sizeof text, "c%d", id);
    if (s->live[2][id]) continue;
    assert_true(s->runs[id] > 0);
    n += ph_hub_where(s->n[0].hub, text, (size_t)len, &pid) != 0;
  }
  return n;
}

/* Children move from the nodes 0 and 1 to node 3. Node 2, which has nothing to do with them, is
 * busy for 20 s. Calls wait for 5 s at most. */
static void busy(const char *migration, ph_move_step step) {
  hs *s = hs_new(3);
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_ms(s, 1000);
  hs_add(s);
  await_step(s, step);
  hs_away(s, 2, 20000);
  for (int i = 0; i < 4; i++) {
    hs_ms(s, 4500);
    assert_int_equal(unreached(s), 0);
  }
  hs_rest(s, KIDS);
  hs_free(s);
}

static void a_busy_node_holds_up_no_child_that_is_to_move(void **) {
  busy("cold_swap", PH_AWAITS_BARRIER);
  busy("cold_swap handover=true", PH_AWAITS_BARRIER);
  busy("hot_swap handover=true", PH_AWAITS_BARRIER);
}

/* Node 2 is late to hear of the moves, and then the new place is busy. */
static void children_that_cannot_move_work_on_within_retention(void **) {
  hs *s = hs_new(4);
  hs_strategy(s, PH_MIGRATION, "hot_swap handover=true retention=3000");
  hs_form(s, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_ms(s, 1000);
  int joined = hs_add(s);
  await_step(s, PH_AWAITS_BARRIER);
  hs_away(s, 2, 1500);
  hs_ms(s, 1400);
  hs_away(s, joined, 20000);
  hs_ms(s, 1700);
  assert_int_equal(unreached(s), 0);
  hs_rest(s, KIDS);
  hs_free(s);
}

static bool pause_begins(hs *s, void *) {
  return ph__fence_waits(&s->n[OLD].hub->moves.after);
}

static void isolate(hs *s, int node, bool cut) {
  for (int i = 0; i < s->count; i++)
    if (i != node) hs_cut(s, i, node, cut);
}

/* A strategy of the host's asks for moves while an unreachable member holds them up. */
static void no_strategy_moves_a_child_while_moves_pause(void **) {
  int to_go = 0;
  hs *s = hs_new(3);
  hs_strategy(s, PH_MIGRATION, "cold_swap");
  hs_form(s, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  int joined = hs_add(s);
  await_step(s, PH_AWAITS_BARRIER);
  isolate(s, 2, true);
  assert_true(hs_until(s, pause_begins, NULL, 10000));
  ph_hub *h = s->n[OLD].hub;
  const ph_buf *how = &s->given[PH_MIGRATION];
  for (int id = 0; id < KIDS; id++) {
    const ph_row *r = hs_row(s, OLD, id);
    if (!r->child) continue;
    bool goes = hs_home(s, r->id, r->id_len, 0) == joined;
    int err = ph_hub_move(h, r->id, r->id_len, ph_buf_at(how), ph_buf_size(how));
    assert_int_equal(err, goes ? PH_EAGAIN : 0);
    to_go += goes;
  }
  assert_true(to_go > 0);
  hs_ms(s, 100);
  assert_true(ph_list_empty(&h->moves.holding));
  isolate(s, 2, false);
  hs_rest(s, KIDS);
  hs_free(s);
}

static void a_busy_node_holds_up_no_child_that_has_moved(void **) {
  busy("hot_swap handover=true", PH_AWAITS_TAKEN);
}

/* Node 2 has one callback of 3 s after the other, and hears the others for a moment between them.
 * It has nothing to do with the children that move from the nodes 0 and 1. */
static void slow(const char *migration) {
  hs *s = hs_new(3);
  int waits = 0;
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_ms(s, 1000);
  int joined = hs_add(s);
  await_step(s, PH_AWAITS_BARRIER);
  s->n[2].slowness = PH_MS(3000);
  hs_ms(s, 60000);
  for (int id = 0; id < KIDS; id++) {
    char text[16];
    int len = snprintf(text, sizeof text, "c%d", id);
    waits += !s->live[2][id] && !s->live[joined][id] && hs_home(s, text, (size_t)len, 0) == joined;
  }
  assert_int_equal(waits, 0);
  s->n[2].slowness = 0;
  hs_rest(s, KIDS);
  hs_free(s);
}

static void a_node_that_is_busy_again_and_again_stops_no_moves(void **) {
  slow("cold_swap");
  slow("cold_swap handover=true");
  slow("hot_swap handover=true");
}

typedef struct call {
  ph_route route;
  bool done;
} call;

static void on_done(ph_route *r, int err, ph_pid pid) {
  assert_int_equal(err, 0);
  assert_true(pid != 0);
  PH_CONTAINER(r, call, route)->done = true;
}

/* Callers at the old place wait as the child moves. Another node is busy when it has moved. */
static void who_waits_at_the_old_place_reaches_the_new_one(void **) {
  hs *s = hs_new(3);
  call calls[KIDS] = {0};
  hs_strategy(s, PH_MIGRATION, "hot_swap handover=true");
  hs_form(s, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_ms(s, 1000);
  hs_add(s);
  await_step(s, PH_AWAITS_TAKEN);
  hs_away(s, 2, 20000);
  int waiting = 0;
  for (int id = 0; id < KIDS; id++) {
    char text[16];
    ph_pid pid;
    int len = snprintf(text, sizeof text, "c%d", id);
    calls[id].route.done = on_done;
    int err = ph_hub_route(s->n[OLD].hub, text, (size_t)len, 0, PH_NEVER, &calls[id].route, &pid);
    waiting += err == PH_EAGAIN;
    calls[id].done = err == 0;
  }
  assert_true(waiting > 0);
  hs_ms(s, 4500);
  for (int id = 0; id < KIDS; id++)
    if (!s->live[2][id]) assert_true(calls[id].done);
  hs_rest(s, KIDS);
  hs_free(s);
}

static bool has_left(hs *s, void *) {
  return s->n[OLD].stopped;
}

static void kill_there(hs *s, int from, int most) {
  for (int id = from; id < KIDS && most > 0; id++) {
    if (!s->live[OLD][id]) continue;
    hs_kill_child(s, id, "oops");
    most--;
  }
}

/* One fails too often, so all there start again. Until they have ended, their new place goes. */
static void children_that_start_again_with_others_move_no_more(void **) {
  hs *s = hs_new(1);
  s->config.restart_all = true;
  s->config.max_restarts = 0;
  hs_strategy(s, PH_MIGRATION, "hot_swap");
  hs_form(s, 2);
  hs_start_all(s, 0, 0, KIDS / 2, "deaf");
  hs_start_all(s, 0, KIDS / 2, KIDS / 2, "slow");
  int third = hs_add(s);
  await_step(s, PH_AWAITS_READY);
  kill_there(s, KIDS / 2, 1);
  hs_ms(s, 1);
  hs_hub_free(s, third);
  hs_rest(s, KIDS);
  hs_free(s);
}

/* ---- A start function that does not answer any more */

static void (*usual_start)(void *, ph_hub *, const char *, size_t, const ph_spec *, uint64_t);

static void hang(void *ctx, ph_hub *hub, const char *id, size_t n, const ph_spec *spec,
                 uint64_t token) {
  static ph_spec never;
  never = *spec;
  never.function = "never";
  usual_start(ctx, hub, id, n, &never, token);
}

/* Their new place has refused them. Then they crash, and their node leaves. */
static void a_leaver_waits_for_no_start_of_a_child_that_could_not_move(void **) {
  hs *s = hs_new(2);
  s->config.shutdown_timeout = 600000;
  hs_strategy(s, PH_MIGRATION, "hot_swap");
  hs_form(s, 2);
  hs_start_all(s, 0, 0, KIDS, "ok");
  int third = hs_add(s);
  s->n[third].refuses = UINT32_MAX;
  await_step(s, PH_AWAITS_RETRY);
  usual_start = s->n[OLD].node.hub_host.start;
  s->n[OLD].node.hub_host.start = hang;
  kill_there(s, 0, KIDS);
  hs_ms(s, 100);
  s->n[third].refuses = 0;
  hs_leave(s, OLD);
  assert_true(hs_until(s, has_left, NULL, 60000));
  hs_rest(s, KIDS);
  hs_free(s);
}

/* ---- Children that begin again with their state, as their new place could not start them */

static uint64_t heard;

static void count_heard(void *, hs_kid *k, const ph_bytes *ended) {
  if (!ended) k->heard = heard; /* what an instance begins with; ALTER adds to it */
}

/* Two nodes, whose children have a state each. */
static hs *with_states(uint64_t seed, const char *migration) {
  hs *s = hs_new(seed);
  s->config.shutdown_timeout = 600000;
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 2);
  heard = 1;
  s->hooks.kid = count_heard;
  hs_start_all(s, 0, 0, KIDS, "ok");
  heard = 0;
  return s;
}

/* Then they cannot start at the old one either. */
static hs *begins_again(uint64_t seed) {
  hs *s = with_states(seed, "cold_swap handover=true");
  int third = hs_add(s);
  s->n[third].refuses = s->n[OLD].refuses = UINT32_MAX;
  await_step(s, PH_AWAITS_PREPARED);
  hs_ms(s, 100);
  return s;
}

static void expect_states(hs *s) {
  for (int id = 0; id < KIDS; id++) assert_int_equal(s->runs[id], 1);
  for (int i = 0; i < s->count; i++)
    PH_EACH(hs_kid, x, &s->n[i].kids, list) assert_int_equal(x->heard, 1);
  hs_free(s);
}

static void a_state_goes_where_its_child_can_start(void **) {
  hs *s = begins_again(5);
  s->n[2].refuses = 0;
  hs_ms(s, 60000);
  expect_states(s);
}

static void a_state_goes_on_when_its_new_place_has_gone(void **) {
  hs *s = begins_again(6);
  hs_crash(s, 2);
  hs_ms(s, 60000);
  expect_states(s);
}

static void a_state_leaves_with_its_node(void **) {
  hs *s = begins_again(7);
  s->n[2].refuses = 0;
  hs_leave(s, OLD);
  assert_true(hs_until(s, has_left, NULL, 60000));
  expect_states(s);
}

/* No other node may have them: the one that was getting their state dies. */
static void a_leaver_keeps_no_state_that_nobody_can_have(void **) {
  hs *s = hs_new(4);
  s->config.shutdown_timeout = 600000;
  hs_strategy(s, PH_DISTRIBUTION, "guided");
  hs_strategy(s, PH_MIGRATION, "cold_swap handover=true");
  hs_form(s, 3);
  hs_guide(s, (int[]){OLD, 2}, 2);
  hs_start_all(s, 0, 0, KIDS, "slow");
  hs_leave(s, OLD);
  await_step(s, PH_AWAITS_PREPARED);
  hs_crash(s, 2);
  assert_true(hs_until(s, has_left, NULL, 60000));
  hs_free(s);
}

/* After a cut in three parts two instances give way to a third one, and the view changes meanwhile.
 */
static void a_state_that_comes_again_counts_once(void **) {
  static const uint8_t one[] = {1};
  hs *s = hs_new(8);
  hs_form(s, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  int id = 0;
  while (!s->live[0][id]) id++;
  ph_child *c = hs_row(s, 0, id)->child;
  for (int i = 0; i < 4; i++) {
    const ph_nodeent *from = ph_sys_node_named(c->hub->sys, s->n[1 + i % 2].name, 6);
    assert_int_equal(ph__child_merges(c, from, 7, one, sizeof one), 0);
  }
  hs_ms(s, 100);
  assert_int_equal(((hs_kid *)c->proc->data)->heard, 2);
  hs_free(s);
}

/* Its node asks the others when no message can come for it any more, and the question is lost. */
static void an_instance_that_has_ended_is_forgotten(void **) {
  hs *s = hs_new(9);
  hs_form(s, 2);
  hs_start_all(s, 0, 0, KIDS, "ok");
  ph_hub *h = s->n[OLD].hub;
  const ph_port *port = &h->sys->port;
  const ph_nodeent *other = PH_CONTAINER(h->members.all.next, ph_member, all)->node;
  assert_int_equal(port->command(port->ctx, PH_CMD_RESET, other->peer, 0, NULL, 0), 0);
  kill_there(s, 0, 1);
  hs_ms(s, 20000);
  assert_int_equal(ph_index_count(&h->mail.last_at), 0);
  hs_rest(s, KIDS);
  hs_free(s);
}

/* ---- A node leaves, and the new place of its children cannot begin them */

/* Their state waits there with them. */
static void leaves_for_a_full_queue(const char *migration) {
  hs *s = hs_new(8);
  s->config.shutdown_timeout = 600000;
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 2);
  heard = 1;
  s->hooks.kid = count_heard;
  hs_start_all(s, 0, 0, KIDS, "ok");
  heard = 0;
  s->n[0].hub->cfg.max_concurrent_starts = 0;
  hs_leave(s, OLD);
  assert_true(hs_until(s, has_left, NULL, 30000));
  s->n[0].hub->cfg.max_concurrent_starts = 1000;
  ph__kick(s->n[0].hub);
  hs_rest(s, KIDS);
  expect_states(s);
}

static void no_leaver_waits_for_a_full_queue(void **) {
  leaves_for_a_full_queue("hot_swap handover=true");
  leaves_for_a_full_queue("cold_swap handover=true");
}

/* They wait there as another node joins, and belong to that one from then on. */
static void a_state_that_waits_follows_its_child(void **) {
  hs *s = with_states(10, "cold_swap handover=true");
  s->n[0].hub->cfg.max_concurrent_starts = 0;
  hs_leave(s, OLD);
  await_step(s, PH_AWAITS_PREPARED);
  hs_add(s);
  assert_true(hs_until(s, has_left, NULL, 30000));
  s->n[0].hub->cfg.max_concurrent_starts = 1000;
  ph__kick(s->n[0].hub);
  hs_rest(s, KIDS);
  expect_states(s);
}

static void no_leaver_waits_for_a_place_that_fails(void **) {
  hs *s = hs_new(9);
  s->config.shutdown_timeout = 600000;
  hs_strategy(s, PH_MIGRATION, "hot_swap handover=true");
  hs_form(s, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  s->n[0].refuses = UINT32_MAX;
  hs_leave(s, OLD);
  assert_true(hs_until(s, has_left, NULL, 30000));
  hs_ms(s, 10000);
  for (int id = 0; id < KIDS; id++) assert_int_equal(s->runs[id], 1);
  hs_free(s);
}

/* Whatever fails for that otherwise, a leaver's children have to go. */
static void a_leaver_needs_no_time_for_moves(void **) {
  hs *s = with_states(11, "hot_swap handover=true retention=0");
  hs_leave(s, OLD);
  assert_true(hs_until(s, has_left, NULL, 5000));
  hs_rest(s, KIDS);
  expect_states(s);
}

/* The old instances and the new ones fail before the latter have taken over. */
static void a_leaver_keeps_no_child_that_has_ended(void **) {
  hs *s = hs_new(12);
  s->config.shutdown_timeout = 600000;
  hs_strategy(s, PH_MIGRATION, "hot_swap");
  hs_form(s, 2);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_leave(s, OLD);
  await_step(s, PH_AWAITS_TAKEN);
  kill_there(s, 0, KIDS);
  assert_true(hs_until(s, has_left, NULL, 10000));
  hs_rest(s, KIDS);
  hs_free(s);
}

/* ---- Hooks */

static int restarts;

static void event(void *, ph_hub *, uint32_t type, const uint8_t *, size_t) {
  restarts += type == PH_E_PID_UPDATE;
}

static bool one_holds(hs *s, void *) {
  return !ph_list_empty(&s->n[OLD].hub->moves.holding);
}

static void a_move_that_is_called_off_is_no_restart(void **) {
  hs *s = hs_new(3);
  hs_form(s, 2);
  hs_start_all(s, 0, 0, KIDS, "ok");
  s->n[OLD].node.hub_host.event = event;
  ph_hub_events(s->n[OLD].hub, 1U << PH_E_PID_UPDATE);
  int third = hs_add(s);
  assert_true(hs_until(s, one_holds, NULL, 5000));
  hs_crash(s, third);
  hs_rest(s, KIDS);
  assert_int_equal(restarts, 0);
  kill_there(s, 0, 1);
  hs_rest(s, KIDS);
  assert_int_equal(restarts, 1);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(who_waits_at_the_old_place_reaches_the_new_one),
      cmocka_unit_test(a_node_that_is_busy_again_and_again_stops_no_moves),
      cmocka_unit_test(children_that_cannot_move_work_on_within_retention),
      cmocka_unit_test(a_busy_node_holds_up_no_child_that_has_moved),
      cmocka_unit_test(a_busy_node_holds_up_no_child_that_is_to_move),
      cmocka_unit_test(no_strategy_moves_a_child_while_moves_pause),
      cmocka_unit_test(children_that_start_again_with_others_move_no_more),
      cmocka_unit_test(a_leaver_waits_for_no_start_of_a_child_that_could_not_move),
      cmocka_unit_test(a_state_goes_where_its_child_can_start),
      cmocka_unit_test(a_state_goes_on_when_its_new_place_has_gone),
      cmocka_unit_test(a_state_leaves_with_its_node),
      cmocka_unit_test(a_leaver_keeps_no_state_that_nobody_can_have),
      cmocka_unit_test(a_state_that_comes_again_counts_once),
      cmocka_unit_test(an_instance_that_has_ended_is_forgotten),
      cmocka_unit_test(no_leaver_waits_for_a_full_queue),
      cmocka_unit_test(a_state_that_waits_follows_its_child),
      cmocka_unit_test(no_leaver_waits_for_a_place_that_fails),
      cmocka_unit_test(a_leaver_needs_no_time_for_moves),
      cmocka_unit_test(a_leaver_keeps_no_child_that_has_ended),
      cmocka_unit_test(a_move_that_is_called_off_is_no_restart),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
