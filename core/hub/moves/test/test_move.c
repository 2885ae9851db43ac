/* skip: valgrind (too slow there) */
/* Messages by child id while children move: none is lost, none comes twice, each sender's order
 * holds. */
#include "hub/test/hubsim.h"

enum { KIDS = 60, SENDERS = 3, LATEST = 4096 };

/* Children of this test: they read only once the world lets them. */
typedef struct reader_kid {
  int id;
  uint32_t next[SENDERS]; /* after the last message of each sender */
} reader_kid;

static bool reading;
static uint32_t got[KIDS][SENDERS]; /* how many, in order */
static bool gaps;                   /* some may be missing among them */
static int wrong, older;            /* older: than what the same instance has heard */

static void take(reader_kid *k, ph_msg *m) {
  ph_reader r;
  uint64_t v;
  ph_reader_init(&r, m->data, m->len);
  assert_int_equal(ph_r_uint(&r, &v), 0);
  uint32_t *n = &got[k->id][v / LATEST], *next = &k->next[v / LATEST];
  older += v % LATEST < *next;
  *next = v % LATEST + 1;
  if (gaps && v % LATEST > *n) *n = v % LATEST;
  if (v % LATEST != *n) wrong++;
  ++*n;
}

static ph_run run(ph_sys *s, ph_proc *p) {
  ph_msg *m;
  while (reading && (m = ph_recv(p))) {
    take(p->data, m);
    ph_msg_free(s, m);
  }
  return PH_RUN_WAIT;
}

static void ended(ph_sys *s, ph_proc *p, ph_bytes *) {
  ph_free(s->env, p->data);
}

static const ph_behaviour behaviour = {"reader", run, ended};

static ph_pid reader_new(hs_node *n, int id) {
  reader_kid *k = ph_zalloc(&n->env, sizeof *k);
  assert_non_null(k);
  k->id = id;
  ph_proc *p = ph_spawn(&n->node.sys, &behaviour, k);
  assert_non_null(p);
  return p->pid;
}

static void start(void *ctx, ph_hub *hub, const char *id, size_t n, const ph_spec *,
                  uint64_t token) {
  hs_node *node = ctx;
  ph_hub_started(hub, token, node->refuses ? 0 : reader_new(node, hs_id_of(id, n)), NULL);
}

/* ---- Sending by id */

static void cast(hs *s, int sender, int id, uint32_t seq) {
  hs_cast(s, sender, id, (uint64_t)sender * LATEST + seq);
}

static void add_nodes(hs *s, int nodes) {
  for (int i = 0; i < nodes; i++) {
    hs_add(s);
    s->n[i].node.hub_host.start = start;
  }
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  memset(got, 0, sizeof got);
  wrong = older = 0;
  reading = gaps = false;
}

static hs *nodes_only(uint64_t seed, int nodes) {
  hs *s = hs_new(seed);
  add_nodes(s, nodes);
  return s;
}

static hs *world(uint64_t seed, int nodes) {
  hs *s = nodes_only(seed, nodes);
  hs_start_all(s, 0, 0, KIDS, "read");
  hs_ms(s, 10);
  return s;
}

static void send_from(hs *s, int sender, uint32_t seq) {
  for (int id = 0; id < KIDS; id++) cast(s, sender, id, seq);
}

static void all_send(hs *s, int senders, uint32_t seq) {
  for (int k = 0; k < senders; k++) send_from(s, k, seq);
}

static void expect_all(hs *s, int senders, uint32_t n) {
  reading = true;
  all_send(s, senders, n);
  hs_ms(s, 3000);
  assert_int_equal(wrong, 0);
  for (int id = 0; id < KIDS; id++)
    for (int k = 0; k < senders; k++) assert_int_equal(got[id][k], n + 1);
  hs_free(s);
}

static void unread_messages_go_with_the_child(void **) {
  for (uint64_t seed = 1; seed < 20; seed++) {
    hs *s = world(seed, 2);
    uint32_t seq = 0;
    for (; seq < 5; seq++) all_send(s, 2, seq);
    int n = hs_add(s);
    s->n[n].node.hub_host.start = start;
    for (; seq < 200; seq++) { /* before, while and after they move */
      all_send(s, 2, seq);
      hs_ms(s, 0);
      ph_memnet_advance(s->net, ph_memnet_now(s->net) + te_below(&s->te, 100000));
      if (seq % 20 == 0) reading = !reading;
    }
    hs_ms(s, 2000);
    assert_true(hs_until(s, hs_formed, NULL, 1000));
    assert_true(s->n[n].hub->children.count > KIDS / 6);
    expect_all(s, 2, seq);
  }
}

/* Newcomers, and leavers among them: what moves is often on its way again before it has arrived. */
static void places_that_change_twice_keep_the_order(void **) {
  for (uint64_t seed = 1; seed < 20; seed++) {
    hs *s = world(300 + seed, 3);
    uint32_t seq = 0;
    for (int a = 0; a < 3; a++)
      for (int b = 0; b < a; b++) ph_memnet_delay(s->net, a, b, 100, 100 + 300 * seed);
    for (uint64_t step = 0; step < 120; step++) {
      all_send(s, 3, seq++);
      hs_ms(s, 1);
      if (step == 10 || step == 10 + seed) s->n[hs_add(s)].node.hub_host.start = start;
      if (step == 40 || step == 60) hs_leave(s, step == 40 ? 3 : 4);
      if (step == 50) reading = true;
    }
    hs_ms(s, 1000);
    expect_all(s, 3, seq);
  }
}

static void kill_on(hs *s, int i, int most) {
  ph_sys *sys = &s->n[i].node.sys;
  ph_hub *h = s->n[i].hub;
  ph_pid pid;
  int n = 0;
  for (ph_row *r = NULL; n < most && (r = ph_hub_next_on(h, h->self.node, r, &pid)); n++)
    if (!ph__one_active(s->n[i].hub) || ph__own_fact(r->child)->role)
      assert_int_equal(
          ph_signal(sys, 0, ph_row_pid(s->n[i].hub, r), ph_reason_get(sys, PH_REASON_KILL), true),
          0);
}

static void kill(hs *s, int most) { /* on each node */
  for (int i = 0; i < s->count; i++) kill_on(s, i, most);
}

/* The messages are in its mailbox, or on their way to it. */
static void nothing_is_lost_with_a_process_that_is_killed(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(19); seed++) {
    hs *s = world(400 + seed, 3);
    uint32_t seq = 0;
    for (int a = 0; a < 3; a++)
      for (int b = 0; b < a; b++) ph_memnet_delay(s->net, a, b, 1000, 5000);
    for (; seq < 40; seq++) {
      all_send(s, 3, seq);
      hs_ms(s, seq % 3);
      if (seq == 10 || seq == 30) kill(s, KIDS);
      if (seq == 20 && seed % 2) s->n[hs_add(s)].node.hub_host.start = start;
    }
    hs_ms(s, 1000);
    expect_all(s, 3, seq);
  }
}

/* Each active instance fails before it has read anything, up to five times. */
static void a_standby_that_takes_over_keeps_the_order(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(9); seed++) {
    hs *s = hs_new(1000 + seed);
    uint32_t seq = 0;
    hs_strategy(s, PH_REDUNDANCY, "replication replication_model=active_passive");
    add_nodes(s, 3);
    hs_start_all(s, 0, 0, KIDS, "read");
    for (int i = 0; i < 3; i++) ph_memnet_delay(s->net, i, (i + 1) % 3, 1000, 1000);
    hs_ms(s, 1000);
    for (; seq < 300; seq++) {
      if (seq < 200 && seq % 40 == 10) kill(s, KIDS);
      reading = seq >= 200;
      all_send(s, 3, seq);
      hs_ms(s, 0);
      ph_memnet_advance(s->net, ph_memnet_now(s->net) + 200000);
    }
    expect_all(s, 3, seq);
  }
}

/* All instances work. Those of one node fail, and messages go to others. */
static void each_instance_hears_messages_in_their_order(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(9); seed++) {
    hs *s = hs_new(1000 + seed);
    hs_strategy(s, PH_REDUNDANCY, "replication");
    add_nodes(s, 3);
    hs_start_all(s, 0, 0, KIDS, "read");
    for (int i = 0; i < 3; i++) ph_memnet_delay(s->net, i, (i + 1) % 3, 1000, 1000);
    hs_ms(s, 1000);
    reading = true;
    for (uint32_t seq = 0; seq < 200; seq++) {
      if (seq == 100) kill_on(s, 1, KIDS);
      all_send(s, 3, seq);
      hs_ms(s, 0);
      ph_memnet_advance(s->net, ph_memnet_now(s->net) + 200000);
    }
    hs_ms(s, 3000);
    assert_int_equal(older, 0);
    hs_free(s);
  }
}

static void a_leaver_takes_nothing_with_it(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(19); seed++) {
    hs *s = world(100 + seed, 3);
    uint32_t seq = 0;
    for (; seq < 5; seq++) all_send(s, 2, seq);
    hs_leave(s, 2);
    for (; seq < 100; seq++) {
      all_send(s, 2, seq);
      hs_ms(s, 0);
      ph_memnet_advance(s->net, ph_memnet_now(s->net) + te_below(&s->te, 100000));
    }
    hs_ms(s, 2000);
    assert_true(s->n[2].stopped);
    expect_all(s, 2, seq);
  }
}

/* The node where they have crashed keeps what they have not read, until it gives them up. */
static void a_child_that_starts_elsewhere_after_a_crash_keeps_the_order(void **) {
  for (uint64_t seed = 0; seed < 4; seed++) {
    hs *s = world(800 + seed, 3);
    uint32_t seq = 0;
    for (; seq < 5; seq++) all_send(s, 3, seq);
    s->n[1].refuses = UINT32_MAX;
    kill(s, KIDS);
    for (; seq < 100; seq++) {
      all_send(s, 3, seq);
      hs_ms(s, 100);
    }
    assert_int_equal(s->n[1].hub->children.count, 0);
    expect_all(s, 3, seq);
  }
}

/* One child fails too often, and all that run there start again. In every second world the strategy
 * would put them elsewhere if nobody had them. */
static void children_that_start_again_with_others_lose_nothing(void **) {
  for (uint64_t seed = 0; seed < 10; seed++) {
    hs *s = hs_new(900 + seed);
    uint32_t seq = 0;
    s->config.restart_all = true;
    s->config.max_restarts = 1;
    if (seed % 2) hs_strategy(s, PH_DISTRIBUTION, "centralized_load_balancer");
    add_nodes(s, 3);
    hs_start_all(s, 0, 0, KIDS, "read");
    s->n[hs_add(s)].node.hub_host.start = start;
    assert_true(hs_until(s, hs_formed, NULL, 30000));
    ph_memnet_delay(s->net, 0, 2, 5000, 5000);
    for (; seq < 100; seq++) {
      all_send(s, 3, seq);
      hs_ms(s, seq % 3);
      if (seq == 10 || seq == 30 || seq == 50) kill(s, 2);
    }
    expect_all(s, 3, seq);
  }
}

/* No other node may run these children. They go on once the node has a hub again. */
static void messages_wait_while_the_only_place_is_away(void **) {
  for (uint64_t seed = 0; seed < 10; seed++) {
    hs *s = hs_new(700 + seed);
    uint32_t seq = 0;
    hs_strategy(s, PH_DISTRIBUTION, "guided");
    add_nodes(s, 3);
    hs_guide(s, (int[]){2}, 1);
    hs_start_all(s, 0, 0, KIDS, "read");
    for (; seq < 5; seq++) all_send(s, 2, seq);
    if (seed % 2) hs_ms(s, 10); /* else they are on their way */
    hs_leave(s, 2);
    for (; seq < 40; seq++) {
      all_send(s, 2, seq);
      hs_ms(s, seq % 3);
    }
    hs_ms(s, 1000);
    assert_true(s->n[2].stopped);
    hs_hub(s, 2);
    hs_ms(s, 1000);
    expect_all(s, 2, seq);
  }
}

/* A newer list gives them another spec. In every second world some nodes lack its start function.
 */
static void a_child_with_a_new_spec_reads_what_the_old_one_has_not(void **) {
  char specs[KIDS + 1] = "";
  for (uint64_t seed = 0; seed < te_seeds(20); seed++) {
    hs *s = nodes_only(500 + seed, 3);
    uint32_t seq = 0;
    if (seed % 2) s->n[1].lacks = s->n[2].lacks = HS_KIND('l');
    memset(specs, 'o', KIDS);
    hs_release(s, 0, 0, 1, specs);
    hs_ms(s, 1000);
    for (; seq < 5; seq++) all_send(s, 3, seq);
    memset(specs, 'l', KIDS);
    hs_release(s, 1, 0, 2, specs);
    for (; seq < 40; seq++) {
      all_send(s, 3, seq);
      hs_ms(s, 0);
      ph_memnet_advance(s->net, ph_memnet_now(s->net) + te_below(&s->te, 100000));
    }
    hs_ms(s, 1000);
    for (int id = 0; id < KIDS; id++)
      assert_int_equal(hs_row(s, 0, id)->live->spec->function[0], 'l');
    expect_all(s, 3, seq);
  }
}

/* The old ones crash again and again, and wait when the newer list comes. Nodes 1 and 2 lack its
 * start function. */
static void a_new_spec_for_children_that_wait_keeps_the_order(void **) {
  char specs[KIDS + 1] = "";
  for (uint64_t seed = 0; seed < te_seeds(10); seed++) {
    hs *s = nodes_only(1000 + seed, 3);
    uint32_t seq = 0;
    ph_memnet_delay(s->net, 0, 2, 5000, 5000);
    s->n[1].lacks = s->n[2].lacks = HS_KIND('l');
    memset(specs, 'o', KIDS);
    hs_release(s, 0, 0, 1, specs);
    hs_ms(s, 1000);
    for (; seq < 5; seq++) {
      all_send(s, 3, seq);
      kill(s, KIDS);
      hs_ms(s, 10);
    }
    memset(specs, 'l', KIDS);
    hs_release(s, 0, 0, 2, specs);
    for (; seq < 100; seq++) {
      all_send(s, 3, seq);
      hs_ms(s, 1);
    }
    expect_all(s, 3, seq);
  }
}

static struct {
  int id;
  uint64_t token;
} waiting[KIDS]; /* starts that have no answer yet */
static size_t waiting_count;

static void start_later(void *, ph_hub *, const char *id, size_t n, const ph_spec *,
                        uint64_t token) {
  assert_true(waiting_count < KIDS);
  waiting[waiting_count].id = hs_id_of(id, n);
  waiting[waiting_count++].token = token;
}

static void answer_starts(hs_node *n, bool run) {
  while (waiting_count > 0) {
    waiting_count--;
    ph_pid pid = run ? reader_new(n, waiting[waiting_count].id) : 0;
    ph_hub_started(n->hub, waiting[waiting_count].token, pid, NULL);
  }
}

/* The others hear that a child runs again before its hub has had a turn, as that greets somebody
 * just then. They send more to it, and it reads what has waited first. */
static void what_waits_is_read_before_others_hear_of_the_start(void **) {
  hs *s = world(450, 2);
  s->n[1].node.hub_host.start = start_later;
  kill_on(s, 1, KIDS);
  all_send(s, 2, 0);
  hs_ms(s, 10);
  assert_true(waiting_count > 0);
  hs_away(s, 1, 100);
  answer_starts(&s->n[1], true);
  ph__flush(s->n[1].hub);
  hs_ms(s, 10);
  send_from(s, 0, 1);
  hs_ms(s, 100);
  send_from(s, 1, 1);
  expect_all(s, 2, 2);
}

/* The old ones have crashed on node 2, and start again, one by one in every second world, as the
 * newer list comes. Only node 0 has its start function. */
static void a_new_spec_for_children_that_start_keeps_the_order(void **) {
  char specs[KIDS + 1] = "";
  for (uint64_t seed = 0; seed < 10; seed++) {
    hs *s = hs_new(1100 + seed);
    uint32_t seq = 0;
    if (seed % 2) s->config.max_concurrent_starts = 1;
    add_nodes(s, 3);
    ph_memnet_delay(s->net, 0, 2, 5000, 5000);
    s->n[1].lacks = s->n[2].lacks = HS_KIND('l');
    memset(specs, 'o', KIDS);
    hs_release(s, 0, 0, 1, specs);
    hs_ms(s, 1000);
    for (; seq < 5; seq++) all_send(s, 3, seq);
    s->n[2].node.hub_host.start = start_later;
    kill(s, KIDS);
    memset(specs, 'l', KIDS);
    for (; seq < 100; seq++) {
      if (seq == 10) hs_release(s, 0, 0, 2, specs);
      if (seq >= 30) answer_starts(&s->n[2], seed % 4 < 2);
      all_send(s, 3, seq);
      hs_ms(s, 1);
    }
    expect_all(s, 3, seq);
  }
}

/* They have crashed there, and are about to run again. In every second world no other node may have
 * them. */
static void children_that_start_again_on_a_leaver_keep_the_order(void **) {
  for (uint64_t seed = 0; seed < 10; seed++) {
    hs *s = hs_new(1200 + seed);
    uint32_t seq = 0;
    if (seed % 2) hs_strategy(s, PH_DISTRIBUTION, "guided");
    add_nodes(s, 3);
    if (seed % 2) hs_guide(s, (int[]){2}, 1);
    hs_start_all(s, 0, 0, KIDS, "read");
    for (; seq < 5; seq++) all_send(s, 2, seq);
    hs_ms(s, 10);
    s->n[2].node.hub_host.start = start_later;
    kill(s, KIDS);
    hs_leave(s, 2);
    for (; seq < 100; seq++) {
      if (seq == 50) answer_starts(&s->n[2], true);
      all_send(s, 2, seq);
      hs_ms(s, 1);
    }
    hs_ms(s, 1000);
    assert_true(s->n[2].stopped);
    s->n[2].node.hub_host.start = start;
    hs_hub(s, 2);
    hs_ms(s, 1000);
    expect_all(s, 2, seq);
  }
}

/* Node 1 sends until its hub closes. The children have crashed on node 2, and start again there. */
static void sender_leaves(hs *s, uint32_t seq) {
  hs_leave(s, 1);
  for (; s->n[1].hub && s->n[1].hub->life.stage < PH_CLOSED; seq++) {
    for (int id = 0; id < KIDS; id++) cast(s, 1, id, seq);
    hs_ms(s, 1);
  }
  hs_ms(s, 100);
  assert_true(waiting_count > 0);
  answer_starts(&s->n[2], true);
  hs_ms(s, 1000);
  assert_true(s->n[1].stopped);
  reading = true; /* from the next message on */
  all_send(s, 1, 0);
  hs_ms(s, 1000);
  assert_int_equal(wrong, 0);
  for (int id = 0; id < KIDS; id++) assert_int_equal(got[id][1], seq);
}

static void crash_unread(hs *s) {
  for (int id = 0; id < KIDS; id++) cast(s, 1, id, 0);
  hs_ms(s, 10);
  s->n[2].node.hub_host.start = start_later;
  kill_on(s, 2, KIDS);
  hs_ms(s, 10);
}

/* In every second world node 2 leaves, too. In the others the children belong to node 3, which has
 * come back. */
static void what_a_leaver_sends_follows_what_a_crashed_child_has_not_read(void **) {
  for (uint64_t seed = 0; seed < 10; seed++) {
    hs *s = hs_new(1800 + seed);
    bool back = seed % 2;
    if (back) hs_strategy(s, PH_DISTRIBUTION, "guided");
    add_nodes(s, 4);
    if (back) hs_guide(s, (int[]){3, 2}, 2);
    hs_start_all(s, 0, 0, KIDS, "read");
    if (back) hs_leave(s, 3);
    hs_ms(s, 1000);
    crash_unread(s);
    back ? hs_hub(s, 3) : hs_leave(s, 2);
    if (back) hs_ms(s, 1000);
    sender_leaves(s, 1);
    hs_free(s);
  }
}

static size_t held(const hs *s) {
  size_t n = 0;
  for (int i = 0; i < s->count; i++) n += s->n[i].hub->children.count;
  return n;
}

static bool run_twice(hs *s, void *) {
  return held(s) == 2 * KIDS;
}

/* Both sides of a cut run all children. After it one instance of each gives way. */
static void holders_that_merge_keep_the_order(void **) {
  for (uint64_t seed = 0; seed < 10; seed++) {
    hs *s = world(600 + seed, 3);
    uint32_t seq = 0;
    for (int i = 0; i < 2; i++) hs_cut(s, i, 2, true);
    assert_true(hs_until(s, run_twice, NULL, 30000));
    hs_ms(s, 100);
    for (; seq < 5; seq++) all_send(s, 3, seq);
    for (int i = 0; i < 2; i++) hs_cut(s, i, 2, false);
    while (!hs_formed(s, NULL) || held(s) > KIDS) {
      all_send(s, 3, seq++);
      hs_ms(s, 5);
      assert_in_range(seq, 0, LATEST - 1);
    }
    hs_ms(s, 1000);
    expect_all(s, 3, seq);
  }
}

static bool run_elsewhere(hs *s, void *) {
  return s->n[0].hub->children.count + s->n[1].hub->children.count == KIDS;
}

/* A node computes, and is cut off for so long that the others take its children over. What it had
 * got for them before is older than what these hear now. */
static void without_a_quorum_the_order_holds(void **) {
  for (uint64_t seed = 0; seed < te_seeds(10); seed++) {
    hs *s = hs_new(700 + seed);
    uint32_t seq = 0;
    hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=2");
    add_nodes(s, 3);
    hs_start_all(s, 0, 0, KIDS, "read");
    hs_ms(s, 10000); /* it has leases by then */
    gaps = true;
    hs_away(s, 2, 40000);
    for (; seq < 5; seq++) all_send(s, 2, seq);
    hs_ms(s, 1);
    for (int i = 0; i < 2; i++) hs_cut(s, i, 2, true);
    assert_true(hs_until(s, run_elsewhere, NULL, 38000));
    for (int i = 0; i < 2; i++) hs_cut(s, i, 2, false);
    reading = true;
    while (!hs_formed(s, NULL) || held(s) > KIDS) {
      all_send(s, 2, seq++);
      hs_ms(s, 20);
      assert_in_range(seq, 0, LATEST - 1);
    }
    hs_ms(s, 1000);
    expect_all(s, 2, seq);
  }
}

static bool disagrees(hs *s, void *) {
  return !s->n[0].hub->view.agreed;
}

static bool knows_other_holders(hs *s, void *) {
  ph_list *queue = &s->n[0].hub->children.queue;
  if (ph_list_empty(queue)) return false;
  PH_EACH(const ph_child, c, queue, list)
    if (!c->row->facts->next) return false;
  return true;
}

/* Children have crashed, and wait for their turn to start again, while messages are on their way to
 * them. The turn comes when their node has heard that another one runs them, too, and does not act
 * on it yet: what a third node says about a newcomer takes time to arrive. */
static void a_holder_that_has_crashed_gives_way_in_order(void **) {
  hs *s = world(1000, 3);
  ph_hub *h = s->n[0].hub;
  uint32_t seq = 0;
  for (int i = 0; i < 3; i += 2) hs_cut(s, i, 1, true);
  assert_true(hs_until(s, run_twice, NULL, 30000));
  hs_ms(s, 1000);
  ph_memnet_delay(s->net, 0, 2, 1000000, 1000000);
  h->cfg.max_concurrent_starts = 0;
  kill(s, KIDS);
  s->n[hs_add(s)].node.hub_host.start = start;
  assert_true(hs_until(s, disagrees, NULL, 1000));
  for (int i = 0; i < 3; i += 2) hs_cut(s, i, 1, false);
  for (int i = 0; i < 3; i += 2) hs_join(s, 1, i);
  assert_true(hs_until(s, knows_other_holders, NULL, 1000));
  assert_false(h->view.agreed);
  h->cfg.max_concurrent_starts = 1000;
  ph__kick(h);
  for (; seq < 500; seq++) {
    all_send(s, 3, seq);
    hs_ms(s, 10);
  }
  hs_ms(s, 20000);
  assert_int_equal(held(s), KIDS);
  expect_all(s, 3, seq);
}

/* Node 0 has confirmed that it knows what node 2 knew, which leaves. */
static bool may_leave(hs *s, void *) {
  ph_hub *h = s->n[2].hub;
  const ph_member *m = ph__member(h, ph_sys_node_named(h->sys, s->n[0].name, 6));
  return h->life.fence.flush && ph__knows(m, h->life.fence.flush);
}

static bool has_left(hs *s, void *) {
  return s->n[2].stopped;
}

/* Active instances fail in a long callback, before their node hears that a sender has gone. */
static void what_a_leaver_has_sent_waits_for_the_next_instance(void **) {
  for (uint64_t seed = 1; seed < 10; seed++) {
    hs *s = hs_new(1600 + seed);
    hs_strategy(s, PH_REDUNDANCY, "replication replication_model=active_passive");
    add_nodes(s, 3);
    hs_start_all(s, 0, 0, KIDS, "read");
    hs_ms(s, 1000);
    ph_memnet_delay(s->net, 1, 2, 20000, 20000);
    hs_leave(s, 2);
    assert_true(hs_until(s, may_leave, NULL, 5000));
    for (uint32_t seq = 0; seq < 3; seq++)
      for (int id = 0; id < KIDS; id++) cast(s, 2, id, seq);
    hs_ms(s, 1);
    hs_away(s, 0, 1000);
    assert_true(hs_until(s, has_left, NULL, 900));
    kill_on(s, 0, KIDS);
    ph_sys_run(&s->n[0].node.sys, PH_NEVER);
    hs_ms(s, 5000);
    reading = true; /* from the next message on */
    all_send(s, 1, 0);
    hs_ms(s, 1000);
    assert_int_equal(wrong, 0);
    for (int id = 0; id < KIDS; id++) assert_int_equal(got[id][2], 3);
    hs_free(s);
  }
}

/* A node sends until it has left, and active instances on another one fail all the time. Some links
 * are slower than others. */
static void what_a_leaver_sends_keeps_its_order(void **) {
  static const uint64_t ms[][3] = {{1, 1, 1}, {1, 2, 1}, {1, 1, 2}, {10, 1, 10}};
  for (uint64_t seed = 0; seed < 12; seed++) {
    hs *s = hs_new(1700 + seed);
    const uint64_t *delay = ms[seed % 4];
    uint32_t seq = 0;
    hs_strategy(s, PH_REDUNDANCY, "replication replication_model=active_passive");
    add_nodes(s, 3);
    hs_start_all(s, 0, 0, KIDS, "read");
    hs_ms(s, 1000);
    for (int i = 0; i < 3; i++)
      ph_memnet_delay(s->net, i, (i + 1) % 3, 1000 * delay[i], 1000 * delay[i] + 100 * (seed % 3));
    hs_leave(s, 2);
    for (uint64_t step = seed; s->n[2].hub && s->n[2].hub->life.stage < PH_CLOSED; step++) {
      for (int id = 0; id < KIDS; id++) cast(s, 2, id, seq);
      seq++;
      if (step % 20 == 0) kill_on(s, 0, KIDS);
      hs_ms(s, 0);
      ph_memnet_advance(s->net, ph_memnet_now(s->net) + 200000);
    }
    hs_ms(s, 5000);
    reading = true; /* from the next message on */
    all_send(s, 1, 0);
    hs_ms(s, 1000);
    assert_int_equal(wrong, 0);
    for (int id = 0; id < KIDS; id++) assert_int_equal(got[id][2], seq);
    hs_free(s);
  }
}

static bool has_mail(hs *s, void *) {
  return ph_index_count(&s->n[2].hub->mail.pendings) > 0;
}

/* The second one leaves as it is about to start what the first one gave it, and has its mail. */
static void leavers_in_a_row_take_nothing_with_them(void **) {
  for (uint64_t seed = 0; seed < 10; seed++) {
    hs *s = world(200 + seed, 4);
    all_send(s, 3, 0);
    hs_ms(s, 10);
    hs_leave(s, 3);
    assert_true(hs_until(s, has_mail, NULL, 1000));
    hs_leave(s, 2);
    hs_ms(s, 5000);
    assert_true(s->n[2].stopped && s->n[3].stopped);
    reading = true; /* from the next message on */
    all_send(s, 2, 1);
    hs_ms(s, 1000);
    for (int id = 0; id < KIDS; id++)
      for (int k = 0; k < 3; k++) assert_int_equal(got[id][k], k < 2 ? 2 : 1);
    hs_free(s);
  }
}

/* They are stopped, and started again at once. */
static void begin_anew(hs *s, hs_op *o) {
  assert_int_equal(hs_stop(s, 0, &o[0], 0, KIDS), 0);
  hs_options.check_existing = false;
  assert_int_equal(hs_start(s, 0, &o[1], 0, KIDS, "read", "permanent"), 0);
  hs_options.check_existing = true;
}

static void end_anew(hs *s, hs_op *o) {
  for (int i = 0; i < 2; i++) {
    hs_op_wait(s, &o[i], 5000);
    hs_op_end(&o[i]);
  }
}

/* A node was away, and hears all at once that its children are stopped and started again. What was
 * sent to the old instances may be lost. */
static void children_that_are_started_anew_hear_all_in_order(void **) {
  for (uint64_t seed = 0; seed < 10; seed++) {
    hs *s = world(1300 + seed, 3);
    uint32_t seq = 0;
    hs_op anew[2];
    reading = gaps = true;
    kill(s, seed % 2 ? KIDS : 0);
    hs_pause(s, 2, true);
    all_send(s, 2, seq++);
    begin_anew(s, anew);
    for (; seq < 50; seq++) {
      all_send(s, 2, seq);
      hs_ms(s, 1);
    }
    hs_pause(s, 2, false);
    end_anew(s, anew);
    hs_ms(s, 10);
    expect_all(s, 2, seq);
  }
}

/* They have crashed on node 2, and cannot start again there. Then they are stopped, and started on
 * node 1. */
static void what_waits_for_a_stopped_child_reaches_no_later_one(void **) {
  for (uint64_t seed = 0; seed < 10; seed++) {
    hs *s = hs_new(1400 + seed);
    uint32_t seq = 0;
    hs_op anew[2];
    hs_strategy(s, PH_DISTRIBUTION, "guided");
    add_nodes(s, 3);
    ph_memnet_delay(s->net, 1, 2, 2000, 4000);
    hs_guide(s, (int[]){2}, 1);
    hs_start_all(s, 0, 0, KIDS, "read");
    hs_ms(s, 10);
    reading = gaps = true;
    s->n[2].refuses = UINT32_MAX;
    kill(s, KIDS);
    all_send(s, 2, seq++);
    hs_ms(s, 10);
    hs_guide(s, (int[]){1}, 1);
    begin_anew(s, anew);
    for (; seq < 20; seq++) {
      all_send(s, 2, seq);
      hs_ms(s, 1);
    }
    end_anew(s, anew);
    expect_all(s, 2, seq);
  }
}

/* They have crashed on node 2, and start again there. What node 1 has sent them is still on its way
 * when they are stopped, and started on node 1. */
static void what_comes_late_for_a_stopped_child_reaches_no_later_one(void **) {
  for (uint64_t seed = 0; seed < 10; seed++) {
    hs *s = hs_new(1500 + seed);
    uint32_t seq = 0;
    hs_op anew[2];
    hs_strategy(s, PH_DISTRIBUTION, "guided");
    add_nodes(s, 3);
    hs_guide(s, (int[]){2}, 1);
    hs_start_all(s, 0, 0, KIDS, "read");
    hs_ms(s, 10);
    reading = gaps = true;
    ph_memnet_delay(s->net, 1, 2, 5000, 10000);
    all_send(s, 2, seq++);
    kill(s, KIDS);
    hs_guide(s, (int[]){1}, 1);
    begin_anew(s, anew);
    for (; seq < 50; seq++) {
      all_send(s, 2, seq);
      hs_ms(s, 1);
    }
    end_anew(s, anew);
    expect_all(s, 2, seq);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(unread_messages_go_with_the_child),
      cmocka_unit_test(places_that_change_twice_keep_the_order),
      cmocka_unit_test(nothing_is_lost_with_a_process_that_is_killed),
      cmocka_unit_test(what_waits_is_read_before_others_hear_of_the_start),
      cmocka_unit_test(a_child_with_a_new_spec_reads_what_the_old_one_has_not),
      cmocka_unit_test(a_new_spec_for_children_that_wait_keeps_the_order),
      cmocka_unit_test(a_new_spec_for_children_that_start_keeps_the_order),
      cmocka_unit_test(children_that_start_again_on_a_leaver_keep_the_order),
      cmocka_unit_test(what_a_leaver_sends_follows_what_a_crashed_child_has_not_read),
      cmocka_unit_test(holders_that_merge_keep_the_order),
      cmocka_unit_test(without_a_quorum_the_order_holds),
      cmocka_unit_test(a_holder_that_has_crashed_gives_way_in_order),
      cmocka_unit_test(a_standby_that_takes_over_keeps_the_order),
      cmocka_unit_test(each_instance_hears_messages_in_their_order),
      cmocka_unit_test(a_leaver_takes_nothing_with_it),
      cmocka_unit_test(what_a_leaver_has_sent_waits_for_the_next_instance),
      cmocka_unit_test(what_a_leaver_sends_keeps_its_order),
      cmocka_unit_test(leavers_in_a_row_take_nothing_with_them),
      cmocka_unit_test(a_child_that_starts_elsewhere_after_a_crash_keeps_the_order),
      cmocka_unit_test(children_that_start_again_with_others_lose_nothing),
      cmocka_unit_test(messages_wait_while_the_only_place_is_away),
      cmocka_unit_test(children_that_are_started_anew_hear_all_in_order),
      cmocka_unit_test(what_waits_for_a_stopped_child_reaches_no_later_one),
      cmocka_unit_test(what_comes_late_for_a_stopped_child_reaches_no_later_one),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
