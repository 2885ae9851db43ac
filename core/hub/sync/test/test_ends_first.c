/* One side of a partition stops a child and starts it again, while the other side keeps the first
 * start. A node that learns the second start before the end of the first one takes them for rivals.
 * In each test the first start would win, so that node would end the only start that is left. */
#include "hub/durable/test/scenario.h"

enum { MANY = 2000 };                /* more rows than one turn compares with new ranges */
enum { TOMBSTONES_GONE_MS = 90000 }; /* then only the ranges say that a start has ended */
enum { FEW = 50, MEETING_MS = 2000, RESTARTER = 1 };

/* By receiver, a bit for each sender of which only greetings arrive. So their meeting lasts. */
static unsigned muted[SC_NODES];
static uint64_t dropped_type;  /* no message of this type arrives; 0: all do */
static int ignores_ready = -1; /* this node lets nobody into its view */

static bool drop_frames(void *, hs_node *n, uint64_t peer, const uint8_t *p, size_t len) {
  ph_reader r;
  uint32_t fields;
  uint64_t type;
  ph_reader_init(&r, p, len);
  if (ph_r_array(&r, &fields) || ph_r_uint(&r, &type) || type <= PH_H_HELLO) return false;
  if (type == dropped_type || (type == PH_H_READY && n->host == ignores_ready)) return true;
  for (int i = 0; i < n->s->count; i++) {
    const char *name = n->s->n[i].name;
    const ph_nodeent *sender = ph_sys_node_named(&n->node.sys, name, strlen(name));
    if (sender && sender->peer == peer) return muted[n->host] >> i & 1;
  }
  return false;
}

/* The children are plain, since a minority can neither stop nor start a durable one. */
static sc *begin(void) {
  sc *s = sc_new(3, SC_DEFAULT, SC_MEMORY);
  sc_crash(s, "2"); /* a younger hub has higher numbers */
  sc_restart(s, "2");
  sc_await_view(s, "012");
  s->w->durable = false;
  s->w->hooks.frame = drop_frames;
  memset(muted, 0, sizeof muted);
  return s;
}

/* Of two plain starts the higher number wins. */
static void start_first(sc *s, int from, int n) {
  hs_start_all(s->w, 2, from, n, "ok");
  hs_rest(s->w, n);
}

static void heal(sc *s, const char *nodes) {
  memset(muted, 0, sizeof muted);
  sc_heal(s);
  sc_await_view(s, nodes);
  hs_ms(s->w, SC_SILENCE_MS);
}

static void new_ranges_apply_to_a_row_before_it_gets_another_start(void **) {
  sc *s = begin();
  start_first(s, 0, MANY);
  sc_partition(s, "01|2");
  sc_await_view(s, "01");
  hs_stop_all(s->w, RESTARTER, 0, FEW);
  hs_start_all(s->w, RESTARTER, 0, FEW, "ok");
  hs_ms(s->w, TOMBSTONES_GONE_MS);
  heal(s, "012");
  hs_rest(s->w, MANY);
  sc_free(s);
}

/* The second start is broadcast while the sides meet, and the partition returns before the ranges
 * are sent. */
static void a_start_waits_for_the_ranges_of_its_sender(void **) {
  sc *s = begin();
  start_first(s, s->id, 1);
  sc_partition(s, "02|1");
  sc_await_view(s, "1");
  sc_await_view(s, "02");
  hs_stop_all(s->w, RESTARTER, s->id, 1);
  hs_ms(s->w, TOMBSTONES_GONE_MS);
  muted[RESTARTER] = 1u << 0 | 1u << 2;
  sc_heal(s);
  hs_ms(s->w, MEETING_MS);
  assert_true(s->w->n[0].hub->view.meeting);
  hs_op op;
  assert_int_equal(hs_start(s->w, RESTARTER, &op, s->id, 1, "ok", "transient"), 0);
  hs_ms(s->w, MEETING_MS);
  sc_partition(s, "02|1");
  hs_op_wait(s->w, &op, SC_PATIENCE_MS);
  assert_int_equal(op.started, 1);
  hs_op_end(&op);
  hs_ms(s->w, SC_SILENCE_MS);
  heal(s, "012");
  hs_rest(s->w, 1);
  sc_free(s);
}

/* Only the arbiter meets the node that has stopped the child. It accepts the next start, tells it
 * to the other member of its view, and crashes. That member may have missed further starts. */
static void start_at_the_only_node_that_knows_the_end(int missed_starts) {
  sc *s = begin();
  start_first(s, s->id, 1);
  sc_partition(s, "02|1");
  sc_await_view(s, "1");
  sc_await_view(s, "02");
  hs_stop_all(s->w, 1, s->id, 1);
  muted[2] = 1u << 1;
  muted[1] = 1u << 2;
  sc_heal(s);
  hs_ms(s->w, MEETING_MS);
  assert_null(hs_row(s->w, 0, s->id)->live);
  dropped_type = PH_H_CHANGES;
  for (int i = 0; i < missed_starts; i++) {
    sc_start(s, 0);
    hs_stop_all(s->w, 0, s->id, 1);
  }
  dropped_type = 0;
  sc_start(s, 0);
  sc_crash(s, "0");
  sc_partition(s, "2|1");
  hs_ms(s->w, SC_SILENCE_MS);
  heal(s, "12");
  hs_rest(s->w, 1);
  sc_free(s);
}

static void a_start_is_sent_with_the_ends_of_its_predecessors(void **) {
  start_at_the_only_node_that_knows_the_end(0);
  start_at_the_only_node_that_knows_the_end(2);
}

/* Node 1 has the ranges of node 0, and stalls before it has let that node into its view. Its
 * standby thread acknowledges starts, which must therefore not wait for ranges again. */
static void a_seal_does_not_make_changes_wait_for_ranges(void **) {
  hs *s = hs_world(1, 1);
  s->hooks.frame = drop_frames;
  memset(muted, 0, sizeof muted);
  ignores_ready = hs_add(s);
  hs_ms(s, MEETING_MS);
  assert_int_equal(s->n[0].hub->members.others, 1);
  assert_int_equal(s->n[1].hub->members.others, 0);
  hs_away(s, 1, SC_SILENCE_MS);
  hs_start_all(s, 0, 0, FEW, "ok");
  hs_crash(s, 0);
  hs_ms(s, SC_SILENCE_MS);
  hs_rest(s, FEW);
  ignores_ready = -1;
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(new_ranges_apply_to_a_row_before_it_gets_another_start),
      cmocka_unit_test(a_start_waits_for_the_ranges_of_its_sender),
      cmocka_unit_test(a_start_is_sent_with_the_ends_of_its_predecessors),
      cmocka_unit_test(a_seal_does_not_make_changes_wait_for_ranges),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
