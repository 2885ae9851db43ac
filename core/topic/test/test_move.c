/* Subscriptions that move (topic/move.h), while publishers connect, reconnect and leave. The test
 * decides when each node sees another one, and when each frame arrives. */
#include "proc/test/rig.h"
#include "topic/move.h"

/* The subscriber begins on SOURCE. LATE and LATER are not connected at first. */
enum { SOURCE, TARGET, THIRD, LATE, LATER, NODES, HOSTS = LATE };
enum { INSTANCES = 20, STEPS = 300, SEEDS = 5000 };

typedef struct stream { /* of one publisher */
  uint64_t published, received;
  uint64_t first_owed; /* the first message since the publisher has seen all hosts; 0: none */
  bool has_notice;     /* since the last message */
  bool has_left;
} stream;

typedef struct world {
  rig r;
  uint64_t seed;
  ph_topics topics[NODES];
  stream from[NODES];
  bool is_lagging[NODES][NODES];
  probe instances[INSTANCES];
  int moves, host;
  ph_buf state; /* between hand_over and take_over */
  int notices;
} world;

static ph_sys *sys_of(world *w, int node) {
  return &w->r.node[node].sys;
}

static ph_nodeent *peer_of(world *w, int node, int other) {
  return ph_sys_peer(sys_of(w, node), w->r.links[node][other]);
}

/* ---- The network */

static void see(world *w, int node, int other) {
  if (node == other || w->r.links[node][other]) return;
  if (w->from[node].has_left || w->from[other].has_left) return;
  rig_up_one(&w->r, node, other);
  peer_of(w, node, other)->features = 1;
  ph_topics_up(&w->topics[node], peer_of(w, node, other));
}

static void join(world *w, int a, int b) {
  see(w, a, b);
  see(w, b, a);
}

static void join_all(world *w) {
  for (int i = 0; i < NODES * NODES; i++) see(w, i / NODES, i % NODES);
}

/* An item without a frame: the link was reset, or else its sender has left. */
static void queue_event(world *w, int from, int to, bool is_reset) {
  rig_queue(&w->r, from, to, is_reset, NULL, 0, ph_alloc(&w->r.t.env, sizeof(rig_item)));
}

static void reset_link(world *w, int a, int b) {
  rig_lose(&w->r, a, b);
  queue_event(w, a, b, true);
  queue_event(w, b, a, true);
}

static void leave(world *w, int node) {
  for (int other = 0; other < NODES; other++) {
    if (w->r.links[node][other]) queue_event(w, node, other, false);
    w->r.links[node][other] = 0;
  }
  w->from[node].has_left = true;
}

static void arrive(world *w, const rig_item *it) {
  ph_topics *ts = &w->topics[it->to];
  ph_nodeent *peer = peer_of(w, it->to, it->from);
  if (it->reset) {
    ph_sys_link_reset(ts->sys, peer->peer);
    ph_topics_up(ts, peer);
  } else if (!it->n) {
    rig_down_one(&w->r, it->to, it->from);
    ph_topics_down(ts, peer, true, false);
  } else {
    ph_reader r;
    uint32_t fields;
    uint64_t type;
    ph_reader_init(&r, it->data, it->n);
    assert_int_equal(ph_r_array(&r, &fields), 0);
    assert_int_equal(ph_r_uint(&r, &type), 0);
    assert_int_equal(ph_topics_frame(ts, peer, type, &r), 0);
  }
}

/* A frame waits until its receiver sees the sender. False: none has arrived. */
static bool deliver(world *w, int from, int to) {
  rig_item **at = &w->r.head;
  if (!w->r.links[to][from] || w->is_lagging[from][to]) return false;
  while (*at && ((*at)->from != from || (*at)->to != to)) at = &(*at)->next;
  rig_item *it = *at;
  if (!it) return false;
  *at = it->next;
  if (!*at) w->r.tail = at;
  arrive(w, it);
  ph_free(&w->r.t.env, it);
  return true;
}

static void run_node(world *w, int node) {
  if (w->from[node].has_left) return;
  while (ph_sys_run(sys_of(w, node), PH_NEVER)) continue;
}

static void drain(world *w) {
  for (bool more = true; more;) {
    more = false;
    for (int i = 0; i < NODES; i++) run_node(w, i);
    for (int i = 0; i < NODES * NODES; i++) more |= deliver(w, i / NODES, i % NODES);
  }
}

static void pass_time(world *w, int ms) {
  drain(w);
  for (; ms > 0; ms -= 100) {
    w->r.t.now += PH_MS(100);
    drain(w);
  }
}

/* ---- Publishers and the subscriber */

static bool sees_all_hosts(const world *w, int node) {
  for (int host = 0; host < HOSTS; host++)
    if (host != node && !w->r.links[node][host]) return false;
  return true;
}

static void publish(world *w, int node) {
  stream *s = &w->from[node];
  if (s->has_left) return;
  uint64_t number = ++s->published * NODES + (uint64_t)node;
  uint8_t value[] = {0xcd, (uint8_t)(number >> 8), (uint8_t)number};
  if (!s->first_owed && sees_all_hosts(w, node)) s->first_owed = s->published;
  ph_publish(&w->topics[node], "t", 1, value, sizeof value);
}

static void check_no_gap(const world *w, int node, uint64_t next) {
  const stream *s = &w->from[node];
  uint64_t expected = s->received ? s->received + 1 : s->first_owed;
  if (expected && next > expected && !s->has_notice)
    fail_msg("seed %d: message %d of node %d is lost", (int)w->seed, (int)expected, node);
}

static void receive(world *w, const ph__parsed *event) {
  if (!event->value) {
    w->notices++;
    for (int i = 0; i < NODES; i++) w->from[i].has_notice = true;
    return;
  }
  int number = event->value[1] << 8 | event->value[2];
  int node = number % NODES;
  uint64_t serial = (uint64_t)(number / NODES);
  stream *s = &w->from[node];
  if (serial <= s->received)
    fail_msg("seed %d: message %d of node %d follows %d", (int)w->seed, (int)serial, node,
             (int)s->received);
  check_no_gap(w, node, serial);
  s->received = serial;
  s->has_notice = false;
}

static ph_proc *subscriber(const world *w) {
  return w->instances[w->moves].p;
}

static bool is_moving(const world *w) {
  return ph_buf_size(&w->state) > 0;
}

static void read_mailbox(world *w) {
  if (is_moving(w)) return;
  for (ph_msg *m; (m = ph_recv(subscriber(w))); ph_msg_free(sys_of(w, w->host), m)) {
    ph__parsed event;
    assert_true(ph__parse_event(m->value, &event));
    receive(w, &event);
  }
}

static void start_instance(world *w, int host) {
  probe *instance = &w->instances[w->moves];
  ph_topic_options options = {.limit = PH_TOPIC_LIMIT, .initial = true};
  w->host = host;
  assert_true(probe_start(instance, sys_of(w, host)));
  instance->leave = true;
  assert_int_equal(ph_subscribe(&w->topics[host], instance->p, "t", 1, &options), 0);
}

static void hand_over(world *w, int to) {
  ph_w_nil(&w->state);
  ph_w_map(&w->state, 1);
  ph_w_uint(&w->state, PH_SUBSCRIPTIONS_KEY);
  assert_int_equal(ph_topics_hand_over(&w->topics[w->host], subscriber(w), &w->state), 0);
  ph_unsubscribe_all(subscriber(w));
  w->moves++;
  start_instance(w, to);
}

static void take_over(world *w) {
  ph_topics_take_over(&w->topics[w->host], subscriber(w), ph_buf_at(&w->state),
                      ph_buf_size(&w->state));
  ph_buf_reset(&w->state);
}

static void move(world *w, int to) {
  hand_over(w, to);
  take_over(w);
}

static world *world_new(uint64_t seed) {
  world *w = calloc(1, sizeof *w);
  assert_non_null(w);
  rig_init(&w->r, NODES);
  w->seed = w->r.t.seed = seed;
  ph_buf_init(&w->state, &w->r.t.env);
  for (int i = 0; i < NODES; i++) assert_int_equal(ph_topics_init(&w->topics[i], sys_of(w, i)), 0);
  for (int i = 0; i < HOSTS; i++) join(w, i, (i + 1) % HOSTS);
  start_instance(w, SOURCE);
  drain(w);
  return w;
}

/* Lets all moves end, checks the end of each stream, and returns the number of notices. */
static int world_end(world *w) {
  memset(w->is_lagging, 0, sizeof w->is_lagging);
  if (is_moving(w)) take_over(w);
  join_all(w);
  pass_time(w, 5000);
  for (int i = 0; i < NODES; i++) publish(w, i);
  drain(w);
  read_mailbox(w);
  for (int i = 0; i < NODES; i++) {
    check_no_gap(w, i, w->from[i].published + 1);
    if (!w->from[i].has_left) assert_int_equal(w->from[i].received, w->from[i].published);
    ph_topics_deinit(&w->topics[i]);
  }
  int notices = w->notices;
  ph_buf_deinit(&w->state);
  rig_end(&w->r);
  free(w);
  return notices;
}

/* ---- Directed tests */

static void a_node_that_connects_after_the_request_is_heard_once(void **state) {
  (void)state;
  world *w = world_new(0);
  w->is_lagging[THIRD][SOURCE] = true; /* the relay waits for this mark */
  move(w, TARGET);
  drain(w);
  join_all(w);
  publish(w, LATE);
  drain(w);
  assert_int_equal(world_end(w), 0);
}

static void the_relay_waits_for_a_node_that_the_target_does_not_see_yet(void **state) {
  (void)state;
  world *w = world_new(0);
  join(w, LATE, SOURCE);
  publish(w, LATE);
  drain(w);
  move(w, TARGET);
  drain(w);
  publish(w, LATE);
  assert_int_equal(world_end(w), 0);
}

static void a_node_that_leaves_without_a_mark_causes_no_notice(void **state) {
  (void)state;
  world *w = world_new(0);
  join_all(w);
  drain(w);
  move(w, TARGET);
  publish(w, LATE);
  leave(w, LATE);
  assert_int_equal(world_end(w), 0);
}

static void a_mark_that_is_lost_with_a_link_doubles_nothing(void **state) {
  (void)state;
  world *w = world_new(0);
  w->is_lagging[THIRD][SOURCE] = true;
  move(w, TARGET);
  drain(w);
  reset_link(w, THIRD, SOURCE);
  w->is_lagging[THIRD][SOURCE] = false;
  drain(w);
  publish(w, THIRD);
  assert_int_equal(world_end(w), 1);
}

static void a_mark_of_an_earlier_session_doubles_nothing(void **state) {
  (void)state;
  world *w = world_new(0);
  w->is_lagging[SOURCE][THIRD] = true; /* THIRD does not learn of the new session */
  reset_link(w, THIRD, SOURCE);
  drain(w);
  move(w, TARGET);
  drain(w);
  w->is_lagging[SOURCE][THIRD] = false;
  drain(w);
  publish(w, THIRD);
  assert_int_equal(world_end(w), 1);
}

static void the_target_waits_for_a_mark_that_is_under_way(void **state) {
  (void)state;
  world *w = world_new(0);
  hand_over(w, TARGET);
  drain(w);
  w->is_lagging[THIRD][TARGET] = true;
  publish(w, THIRD);
  take_over(w);
  pass_time(w, 5000);
  assert_int_equal(world_end(w), 0);
}

static void the_marks_of_two_moves_keep_their_order(void **state) {
  (void)state;
  world *w = world_new(0);
  join_all(w);
  drain(w);
  w->is_lagging[TARGET][LATE] = true; /* the first request */
  move(w, TARGET);
  drain(w);
  move(w, THIRD);
  drain(w);
  publish(w, LATE);
  assert_int_equal(world_end(w), 0);
}

static void a_node_that_has_come_and_left_is_heard_once_after_two_moves(void **state) {
  (void)state;
  world *w = world_new(0);
  join(w, LATE, SOURCE);
  drain(w);
  move(w, TARGET);
  move(w, THIRD);
  drain(w);
  join(w, LATE, THIRD);
  drain(w);
  publish(w, LATE);
  leave(w, LATE);
  assert_int_equal(world_end(w), 0);
}

static void a_list_that_is_lost_with_a_link_doubles_nothing(void **state) {
  (void)state;
  world *w = world_new(0);
  join(w, LATE, SOURCE);
  see(w, LATE, TARGET); /* it keeps its messages for TARGET from now on */
  publish(w, LATE);
  drain(w);
  read_mailbox(w);
  w->is_lagging[SOURCE][TARGET] = true;
  move(w, TARGET);
  drain(w);
  reset_link(w, SOURCE, TARGET);
  assert_int_equal(world_end(w), 1);
}

/* ---- Random histories, in which moves overlap with everything else */

static int any(world *w, int count) {
  return (int)te_below(&w->r.t, (uint64_t)count);
}

static bool are_joined(const world *w, int a, int b) {
  return w->r.links[a][b] && w->r.links[b][a];
}

/* A node that leaves before it knows the subscribers loses its messages, also without a move. */
static bool may_leave(const world *w, int node) {
  for (int host = 0; host < HOSTS; host++)
    if (!are_joined(w, node, host)) return false;
  return w->topics[node].newcomers == 0;
}

static void advance_move(world *w) {
  if (is_moving(w))
    take_over(w);
  else if (w->moves + 1 < INSTANCES)
    hand_over(w, any(w, HOSTS));
}

static void disturb(world *w, int a, int b, bool has_resets) {
  if (!has_resets) {
    if (a >= HOSTS && may_leave(w, a)) leave(w, a);
  } else if (any(w, 4) == 0) {
    join_all(w);
    pass_time(w, any(w, 2500));
  } else if (are_joined(w, a, b)) {
    reset_link(w, a, b);
  }
}

static void step(world *w, bool has_resets) {
  int a = any(w, NODES);
  int b = any(w, NODES);
  int what = any(w, 100);
  if (what < 25)
    publish(w, a);
  else if (what < 45)
    see(w, a, b);
  else if (what < 50)
    advance_move(w);
  else if (what < 60)
    read_mailbox(w);
  else if (what < 63)
    disturb(w, a, b, has_resets);
  else
    run_node(w, a);
}

static int play(uint64_t seed, bool has_resets) {
  world *w = world_new(seed);
  int speed = 1 + any(w, 20);
  for (int i = 0; i < STEPS; i++) {
    step(w, has_resets);
    for (int n = any(w, speed + 1); n > 0; n--) {
      int from = any(w, NODES);
      (void)deliver(w, from, any(w, NODES));
    }
  }
  return world_end(w);
}

static void nodes_that_join_and_leave_cause_no_loss_and_no_notice(void **state) {
  (void)state;
  for (uint64_t seed = 1; seed <= te_seeds(SEEDS); seed += te_stride())
    if (play(seed, false)) fail_msg("seed %d: a needless notice", (int)seed);
}

static void broken_links_double_nothing_and_each_loss_has_a_notice(void **state) {
  (void)state;
  for (uint64_t seed = 1; seed <= te_seeds(SEEDS); seed += te_stride()) (void)play(seed, true);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_node_that_connects_after_the_request_is_heard_once),
      cmocka_unit_test(the_relay_waits_for_a_node_that_the_target_does_not_see_yet),
      cmocka_unit_test(a_node_that_leaves_without_a_mark_causes_no_notice),
      cmocka_unit_test(a_mark_that_is_lost_with_a_link_doubles_nothing),
      cmocka_unit_test(a_mark_of_an_earlier_session_doubles_nothing),
      cmocka_unit_test(the_target_waits_for_a_mark_that_is_under_way),
      cmocka_unit_test(the_marks_of_two_moves_keep_their_order),
      cmocka_unit_test(a_node_that_has_come_and_left_is_heard_once_after_two_moves),
      cmocka_unit_test(a_list_that_is_lost_with_a_link_doubles_nothing),
      cmocka_unit_test(nodes_that_join_and_leave_cause_no_loss_and_no_notice),
      cmocka_unit_test(broken_links_double_nothing_and_each_loss_has_a_notice),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
