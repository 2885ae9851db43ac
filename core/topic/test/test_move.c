/* Subscriptions that move (topic/move.h), while nodes connect, stall, leave and crash. The test
 * decides when each node sees another one, and when each frame arrives. */
#include "proc/test/rig.h"
#include "topic/move.h"

/* The subscriber begins on SOURCE. LATE and LATER have just started, and join the hosts. */
enum { SOURCE, TARGET, THIRD, LATE, LATER, NODES, HOSTS = LATE };
enum { INSTANCES = 20, STEPS = 300, SEEDS = 5000 };

typedef struct stream { /* of one publisher */
  uint64_t published, received;
  uint64_t unchecked;  /* messages up to this one are not checked: see take_over */
  uint64_t repeatable; /* messages up to this one may arrive twice: see note_early_loss */
  bool was_lost_early;
  bool has_notice;  /* since the last message */
  bool has_left;    /* or has crashed */
  bool has_crashed; /* its last messages may be lost without a notice */
} stream;

typedef struct world {
  rig r;
  uint64_t seed;
  ph_topics topics[NODES];
  stream from[NODES];
  bool is_lagging[NODES][NODES];
  bool has_seen[NODES][NODES];
  bool is_cut[NODES][NODES]; /* the first node has yet to notice that it has lost the second */
  probe instances[INSTANCES];
  int moves, host;
  ph_buf state; /* between hand_over and take_over */
  int notices;
  bool accepts_bad_frames;
} world;

static ph_sys *sys_of(world *w, int node) {
  return &w->r.node[node].sys;
}

static ph_nodeent *peer_of(world *w, int node, int other) {
  return ph_sys_peer(sys_of(w, node), w->r.links[node][other]);
}

/* For the allocations of the test itself. Returns the argument for te_fail_in that resumes them. */
static long suspend_failures(world *w) {
  return atomic_exchange(&w->r.t.fail_in, 0);
}

/* ---- The network */

static bool sees_all_hosts(const world *w, int node) {
  for (int host = 0; host < HOSTS; host++)
    if (host != node && !w->r.links[node][host] && !w->from[host].has_left) return false;
  return true;
}

static void end_joining(world *w, int node) {
  if (w->topics[node].is_joining) ph_topics_joining(&w->topics[node], false);
}

static void see(world *w, int node, int other) {
  if (node == other || w->r.links[node][other]) return;
  if (w->from[node].has_left || w->from[other].has_left || w->is_cut[other][node]) return;
  long fail_in = suspend_failures(w);
  rig_up_one(&w->r, node, other);
  /* If both ends of a link lack the memory for their peer, neither ever sends a frame. */
  if (node < other) te_fail_in(&w->r.t, fail_in);
  w->has_seen[node][other] = true;
  peer_of(w, node, other)->features = 1;
  ph_topics_up(&w->topics[node], peer_of(w, node, other));
  if (sees_all_hosts(w, node)) end_joining(w, node);
  if (node > other) te_fail_in(&w->r.t, fail_in);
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
  long fail_in = suspend_failures(w);
  rig_queue(&w->r, from, to, is_reset, NULL, 0, ph_alloc(&w->r.t.env, sizeof(rig_item)));
  te_fail_in(&w->r.t, fail_in);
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

/* Each of the two notices the partition when it would get its next frame. */
static void cut(world *w, int a, int b) {
  w->is_cut[a][b] = w->r.links[a][b] != 0;
  w->is_cut[b][a] = w->r.links[b][a] != 0;
}

static void notice_cut(world *w, int node, int other) {
  ph_nodeent *peer = peer_of(w, node, other);
  w->is_cut[node][other] = false;
  rig_lose(&w->r, node, other);
  rig_down_one(&w->r, node, other);
  ph_topics_down(&w->topics[node], peer, false, w->from[other].has_crashed);
}

static void crash(world *w, int node) {
  for (int other = 0; other < NODES; other++) {
    cut(w, node, other);
    w->is_cut[node][other] = false;
    w->r.links[node][other] = 0;
  }
  w->from[node].has_left = true;
  w->from[node].has_crashed = true;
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
    long failed = w->r.t.failed;
    int err = ph_topics_frame(ts, peer, type, &r);
    if (w->r.t.failed == failed && !w->accepts_bad_frames) assert_int_equal(err, 0);
  }
}

/* A frame waits until its receiver sees the sender. False: none has arrived. */
static bool deliver(world *w, int from, int to) {
  rig_item **at = &w->r.head;
  if (!w->r.links[to][from] || w->is_lagging[from][to]) return false;
  if (w->is_cut[to][from]) {
    notice_cut(w, to, from);
    return true;
  }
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

/* True once the node and each host have seen each other. */
static bool has_met_all_hosts(const world *w, int node) {
  for (int host = 0; host < HOSTS; host++)
    if (host != node && !(w->has_seen[node][host] && w->has_seen[host][node])) return false;
  return true;
}

static void publish(world *w, int node) {
  stream *s = &w->from[node];
  if (s->has_left) return;
  uint64_t number = ++s->published * NODES + (uint64_t)node;
  uint8_t value[] = {0xcd, (uint8_t)(number >> 8), (uint8_t)number};
  if (s->was_lost_early && !has_met_all_hosts(w, node)) s->repeatable = s->published;
  ph_publish(&w->topics[node], "t", 1, value, sizeof value);
}

static void check_no_gap(const world *w, int node, uint64_t next) {
  const stream *s = &w->from[node];
  uint64_t expected = s->received + 1;
  if (next > expected && !s->has_notice)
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
  if (serial <= s->unchecked || (serial <= s->received && serial <= s->repeatable)) return;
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
  long fail_in = suspend_failures(w);
  w->host = host;
  assert_true(probe_start(instance, sys_of(w, host)));
  instance->leave = true;
  assert_int_equal(ph_subscribe(&w->topics[host], instance->p, "t", 1, &options), 0);
  te_fail_in(&w->r.t, fail_in);
}

static void hand_over(world *w, int to) {
  long fail_in = suspend_failures(w);
  ph_w_nil(&w->state);
  ph_w_map(&w->state, 1);
  ph_w_uint(&w->state, PH_SUBSCRIPTIONS_KEY);
  te_fail_in(&w->r.t, fail_in);
  if (ph_topics_hand_over(&w->topics[w->host], subscriber(w), &w->state) || w->state.oom) {
    assert_true(te_tripped(&w->r.t));
    ph_buf_reset(&w->state);
    return;
  }
  ph_unsubscribe_all(subscriber(w));
  w->moves++;
  start_instance(w, to);
}

/* A subscription for which there is no memory cannot skip messages, as the manual says. */
static void take_over(world *w) {
  int warnings = w->r.t.logs[PH_LOG_WARN];
  ph_topics_take_over(&w->topics[w->host], subscriber(w), ph_buf_at(&w->state),
                      ph_buf_size(&w->state));
  ph_buf_reset(&w->state);
  if (w->r.t.logs[PH_LOG_WARN] == warnings) return;
  assert_true(te_tripped(&w->r.t));
  for (int i = 0; i < NODES; i++) w->from[i].unchecked = w->from[i].published;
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
  for (int i = HOSTS; i < NODES; i++) ph_topics_joining(&w->topics[i], true);
  start_instance(w, SOURCE);
  drain(w);
  return w;
}

static void check_that_transfers_end(world *w) {
  w->r.t.now += PH_MS(60000);
  drain(w);
  for (int i = 0; i < NODES; i++)
    if (!w->from[i].has_left && !ph_list_empty(&w->topics[i].transfers))
      fail_msg("seed %d: a transfer remains on node %d", (int)w->seed, i);
}

/* Lets all moves end, checks the end of each stream, and returns the number of notices. */
static int world_end(world *w) {
  memset(w->is_lagging, 0, sizeof w->is_lagging);
  te_fail_in(&w->r.t, 0);
  if (is_moving(w)) take_over(w);
  for (int i = 0; i < NODES * NODES; i++)
    if (w->is_cut[i / NODES][i % NODES]) notice_cut(w, i / NODES, i % NODES);
  join_all(w);
  pass_time(w, w->r.t.failed ? 35000 : 5000); /* the target waits for a mark that was not sent */
  for (int i = 0; i < NODES; i++) publish(w, i);
  drain(w);
  read_mailbox(w);
  for (int i = 0; i < NODES; i++) {
    if (!w->from[i].has_crashed) check_no_gap(w, i, w->from[i].published + 1);
    if (!w->from[i].has_left && w->from[i].received != w->from[i].published)
      fail_msg("seed %d: the last message of node %d has not arrived", (int)w->seed, i);
  }
  check_that_transfers_end(w);
  for (int i = 0; i < NODES; i++) ph_topics_deinit(&w->topics[i]);
  int notices = w->notices;
  ph_buf_deinit(&w->state);
  rig_end(&w->r);
  free(w);
  return notices;
}

/* ---- Directed tests */

static void a_node_that_connects_after_the_request_is_heard_once(void **) {
  world *w = world_new(0);
  w->is_lagging[THIRD][SOURCE] = true; /* the relay waits for this mark */
  move(w, TARGET);
  drain(w);
  join_all(w);
  publish(w, LATE);
  drain(w);
  assert_int_equal(world_end(w), 0);
}

static void the_relay_waits_for_a_node_that_the_target_does_not_see_yet(void **) {
  world *w = world_new(0);
  join(w, LATE, SOURCE);
  publish(w, LATE);
  drain(w);
  move(w, TARGET);
  drain(w);
  publish(w, LATE);
  assert_int_equal(world_end(w), 0);
}

static void a_node_that_leaves_without_a_mark_causes_no_notice(void **) {
  world *w = world_new(0);
  join_all(w);
  drain(w);
  move(w, TARGET);
  publish(w, LATE);
  leave(w, LATE);
  assert_int_equal(world_end(w), 0);
}

static void a_mark_that_is_lost_with_a_link_doubles_nothing(void **) {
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

static void a_mark_of_an_earlier_session_doubles_nothing(void **) {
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

static void the_target_waits_for_a_mark_that_is_under_way(void **) {
  world *w = world_new(0);
  hand_over(w, TARGET);
  drain(w);
  w->is_lagging[THIRD][TARGET] = true;
  publish(w, THIRD);
  take_over(w);
  pass_time(w, 5000);
  assert_int_equal(world_end(w), 0);
}

static void the_marks_of_two_moves_keep_their_order(void **) {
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

static void a_node_that_has_come_and_left_is_heard_once_after_two_moves(void **) {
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

static void a_list_that_is_lost_with_a_link_doubles_nothing(void **) {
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

/* The relay gets a message of THIRD, which is still on its way to TARGET when the move times out.
 */
static world *time_out_behind_a_stalled_link(void) {
  world *w = world_new(0);
  hand_over(w, TARGET);
  drain(w);
  w->is_lagging[THIRD][TARGET] = true;
  w->is_lagging[TARGET][THIRD] = true;
  publish(w, THIRD);
  take_over(w);
  pass_time(w, 3000);
  read_mailbox(w);
  assert_int_equal(w->from[THIRD].received, 1);
  assert_int_equal(w->notices, 1);
  return w;
}

static void a_link_that_is_stalled_beyond_the_move_doubles_nothing(void **) {
  world *w = time_out_behind_a_stalled_link();
  pass_time(w, 60000);
  (void)world_end(w);
}

static void a_stalled_link_doubles_nothing_in_the_next_move(void **) {
  world *w = time_out_behind_a_stalled_link();
  hand_over(w, SOURCE);
  (void)world_end(w);
}

static void other_publishers_are_heard_while_a_link_is_stalled(void **) {
  world *w = time_out_behind_a_stalled_link();
  publish(w, SOURCE);
  publish(w, TARGET);
  drain(w);
  read_mailbox(w);
  assert_int_equal(w->from[SOURCE].received, 1);
  assert_int_equal(w->from[TARGET].received, 1);
  (void)world_end(w);
}

static void messages_that_are_skipped_after_the_notice_get_another_one(void **) {
  world *w = time_out_behind_a_stalled_link();
  publish(w, THIRD);
  assert_int_equal(world_end(w), 2);
}

/* THIRD does not know the new subscription yet, so the target has nothing to skip. */
static void a_message_that_misses_the_target_after_the_notice_gets_another_one(void **) {
  world *w = world_new(0);
  w->is_lagging[TARGET][THIRD] = true;
  move(w, TARGET);
  pass_time(w, 3000);
  read_mailbox(w);
  assert_int_equal(w->notices, 1);
  publish(w, THIRD);
  assert_int_equal(world_end(w), 2);
}

static void a_node_that_the_relay_loses_before_the_request_is_heard_once(void **) {
  world *w = world_new(0);
  w->is_lagging[TARGET][SOURCE] = true;
  move(w, TARGET);
  join_all(w);
  drain(w);
  publish(w, LATE);
  drain(w);
  cut(w, LATE, SOURCE);
  drain(w);
  w->is_lagging[TARGET][SOURCE] = false;
  pass_time(w, 3000);
  (void)world_end(w);
}

static void a_source_that_crashes_after_the_handover_doubles_nothing(void **) {
  world *w = world_new(0);
  w->is_lagging[THIRD][TARGET] = true;
  reset_link(w, THIRD, TARGET); /* THIRD keeps its messages for TARGET from now on */
  drain(w);
  publish(w, THIRD);
  drain(w);
  read_mailbox(w);
  hand_over(w, TARGET);
  w->is_lagging[THIRD][TARGET] = false;
  crash(w, SOURCE);
  drain(w);
  assert_int_equal(world_end(w), 1);
}

/* Each node publishes before every frame that arrives. */
static void publish_and_drain(world *w) {
  for (int i = 0; i < 4 * HOSTS * HOSTS; i++) {
    publish(w, i % HOSTS);
    run_node(w, i % HOSTS);
    while (deliver(w, i / HOSTS % HOSTS, i % HOSTS)) continue;
  }
}

static void no_failed_allocation_doubles_a_message_or_hides_a_loss(void **) {
  bool has_failed = true;
  for (long n = 1; has_failed; n++) {
    world *w = world_new((uint64_t)n);
    publish(w, THIRD);
    te_fail_in(&w->r.t, n);
    hand_over(w, TARGET);
    if (is_moving(w)) take_over(w);
    publish_and_drain(w);
    has_failed = te_tripped(&w->r.t);
    (void)world_end(w);
  }
}

/* The next frame from that node with a list. */
static rig_item *find_list(world *w, int from) {
  for (rig_item *it = w->r.head; it; it = it->next) {
    bool is_move = it->from == from && it->n > 3 && it->data[1] == PH_M_TOPIC_MOVE;
    if (is_move && (it->data[3] == PH__MOVE_REQUEST || it->data[3] == PH__MOVE_PUBLISHERS))
      return it;
  }
  fail_msg("no list is under way");
  return NULL;
}

/* Changes a byte of the list, counted from its end. The frame may be refused. */
static void play_damaged_list(int from, size_t at, uint8_t byte) {
  world *w = world_new(at);
  w->accepts_bad_frames = true;
  w->is_lagging[from][from == SOURCE ? TARGET : SOURCE] = true;
  move(w, TARGET);
  drain(w);
  rig_item *it = find_list(w, from);
  it->data[it->n - 1 - at] = byte;
  (void)world_end(w);
}

static void a_damaged_list_does_not_stop_a_subscription(void **) {
  enum { LIST_BYTES = 25 };
  static const uint8_t bytes[] = {0, 1, 'x', 0x90, 0x91, 0x9f, 0xc0, 0xc1, 0xdd, 0xff};
  for (size_t at = 0; at < LIST_BYTES; at++) {
    for (size_t i = 0; i < sizeof bytes; i++) {
      play_damaged_list(SOURCE, at, bytes[i]);
      play_damaged_list(TARGET, at, bytes[i]);
    }
  }
}

/* ---- Random histories, in which moves overlap with everything else */

static int any(world *w, int count) {
  return (int)te_below(&w->r.t, (uint64_t)count);
}

static bool are_joined(const world *w, int a, int b) {
  return w->r.links[a][b] && w->r.links[b][a];
}

/* A leaving node waits until it has sent the messages that it has kept. */
static bool may_leave(const world *w, int node) {
  for (int host = 0; host < HOSTS; host++)
    if (!are_joined(w, node, host)) return false;
  return w->topics[node].newcomers == 0;
}

/* True if a node has reconnected to the host, which has not noticed that yet. The manual excludes
 * a move during which that lasts. */
static bool is_half_reconnected(const world *w, int host) {
  for (int node = 0; node < NODES; node++) {
    bool is_half_open = w->r.links[node][host] && !w->r.links[host][node];
    if (is_half_open && w->has_seen[host][node] && !w->is_cut[node][host]) return true;
  }
  return false;
}

static void advance_move(world *w) {
  int to = any(w, HOSTS);
  if (is_moving(w))
    take_over(w);
  else if (w->moves + 1 < INSTANCES && !w->from[to].has_left && !is_half_reconnected(w, to))
    hand_over(w, to);
}

/* The manual lets a message arrive again if its node loses the old host while it is still
 * connecting to the new one. A loss without a notice is a failure all the same. */
static void note_early_loss(world *w, int node) {
  if (has_met_all_hosts(w, node)) return;
  w->from[node].was_lost_early = true;
  w->from[node].repeatable = w->from[node].published;
}

static void lose_node(world *w, int a, int b) {
  if (!are_joined(w, a, b)) return;
  note_early_loss(w, a);
  note_early_loss(w, b);
  if (any(w, 4) > 0)
    cut(w, a, b);
  else if (a != w->host)
    crash(w, a);
}

typedef enum { LEAVES = 1, RESETS = 2, STALLS = 4, LOSSES = 8, NO_MEMORY = 16 } fault;

static void disturb(world *w, int a, int b, unsigned faults) {
  unsigned chosen;
  do chosen = 1u << any(w, 5);
  while (!(chosen & faults));
  if (faults != LEAVES && any(w, 4) == 0) {
    end_joining(w, a); /* its join_wait is over */
    join_all(w);
    pass_time(w, any(w, 20) ? any(w, 2500) : 40000);
  } else if (chosen == LEAVES) {
    if (a >= HOSTS && may_leave(w, a)) leave(w, a);
  } else if (chosen == RESETS) {
    if (are_joined(w, a, b) && !w->is_cut[a][b]) reset_link(w, a, b);
  } else if (chosen == STALLS) {
    w->is_lagging[a][b] = !w->is_lagging[a][b];
    if (any(w, 3) == 0) memset(w->is_lagging, 0, sizeof w->is_lagging);
  } else if (chosen == LOSSES) {
    lose_node(w, a, b);
  } else {
    te_fail_in(&w->r.t, 1 + any(w, 30));
  }
}

static void step(world *w, unsigned faults) {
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
  else if (what < (faults > RESETS ? 68 : 63))
    disturb(w, a, b, faults);
  else
    run_node(w, a);
}

static int play(uint64_t seed, unsigned faults) {
  world *w = world_new(seed);
  int speed = 1 + any(w, 20);
  for (int i = 0; i < STEPS; i++) {
    step(w, faults);
    for (int n = any(w, speed + 1); n > 0; n--) {
      int from = any(w, NODES);
      (void)deliver(w, from, any(w, NODES));
    }
  }
  return world_end(w);
}

static void play_all(unsigned faults) {
  for (uint64_t seed = 1; seed <= te_seeds(SEEDS); seed += te_stride()) (void)play(seed, faults);
}

static void nodes_that_join_and_leave_cause_no_loss_and_no_notice(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(SEEDS); seed += te_stride())
    if (play(seed, LEAVES)) fail_msg("seed %d: a needless notice", (int)seed);
}

static void broken_links_double_nothing_and_each_loss_has_a_notice(void **) {
  play_all(RESETS);
}

static void stalled_links_double_nothing_and_each_loss_has_a_notice(void **) {
  play_all(STALLS);
}

static void lost_nodes_double_nothing_and_each_loss_has_a_notice(void **) {
  play_all(LOSSES);
}

static void failed_allocations_double_nothing_and_each_loss_has_a_notice(void **) {
  play_all(NO_MEMORY);
}

static void mixed_faults_double_nothing_and_each_loss_has_a_notice(void **) {
  play_all(RESETS | STALLS | LOSSES | NO_MEMORY);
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
      cmocka_unit_test(a_link_that_is_stalled_beyond_the_move_doubles_nothing),
      cmocka_unit_test(a_stalled_link_doubles_nothing_in_the_next_move),
      cmocka_unit_test(other_publishers_are_heard_while_a_link_is_stalled),
      cmocka_unit_test(messages_that_are_skipped_after_the_notice_get_another_one),
      cmocka_unit_test(a_message_that_misses_the_target_after_the_notice_gets_another_one),
      cmocka_unit_test(a_node_that_the_relay_loses_before_the_request_is_heard_once),
      cmocka_unit_test(a_source_that_crashes_after_the_handover_doubles_nothing),
      cmocka_unit_test(no_failed_allocation_doubles_a_message_or_hides_a_loss),
      cmocka_unit_test(a_damaged_list_does_not_stop_a_subscription),
      cmocka_unit_test(nodes_that_join_and_leave_cause_no_loss_and_no_notice),
      cmocka_unit_test(broken_links_double_nothing_and_each_loss_has_a_notice),
      cmocka_unit_test(stalled_links_double_nothing_and_each_loss_has_a_notice),
      cmocka_unit_test(lost_nodes_double_nothing_and_each_loss_has_a_notice),
      cmocka_unit_test(failed_allocations_double_nothing_and_each_loss_has_a_notice),
      cmocka_unit_test(mixed_faults_double_nothing_and_each_loss_has_a_notice),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
