/* Membership: joining, breaking, cutting, pausing, leaving, disconnecting. */
#include "raw.h"
#include "sim.h"

/* ---- joining ---- */

static void three_from_one_known_peer(void **) {
  sim s;
  sim_init(&s, 1);
  for (int i = 0; i < 3; i++) sim_add(&s);
  sim_join(&s, 1, 0);
  sim_join(&s, 2, 0);
  assert_true(sim_until(&s, sim_mesh, 50));
  int late = sim_add(&s); /* the others are told of it, the lower dial at once */
  sim_join(&s, late, 2);
  assert_true(sim_until(&s, sim_mesh, 50));
  sim_ms(&s, 20000);
  for (int i = 0; i < 4; i++) {
    assert_int_equal(sim_told(&s, i, PH_EV_NODE_UP, NULL), 3);
    assert_int_equal(sim_told(&s, i, PH_EV_NODE_DOWN, NULL), 0);
    assert_int_equal(sim_told(&s, i, PH_EV_LINK_RESET, NULL), 0);
  }
  sim_end(&s);
}

static void chain_forms_a_mesh(void **) {
  sim s;
  sim_init(&s, 2);
  for (int i = 0; i < 7; i++) sim_add(&s);
  for (int i = 1; i < 7; i++) sim_join(&s, i, i - 1);
  assert_true(sim_until(&s, sim_mesh, 900)); /* before any heartbeat */
  sim_end(&s);
}

static int ups_when_connected(sim *s, int i, uint64_t request) {
  int ups = 0;
  for (size_t k = 0; k < s->n[i].event_count; k++) {
    const sim_event *e = &s->n[i].events[k];
    if (e->type == PH_EV_NODE_UP) ups++;
    if (e->type == PH_EV_CONNECTED && e->a == request) return e->b == 0 ? ups : -1;
  }
  return -1;
}

/* Once `connect` has succeeded, each node in the view of the peer can be reached. */
static void connected_to_all(void **) {
  for (uint64_t seed = 0; seed < 50; seed += te_stride()) {
    sim s;
    sim_world(&s, seed, 5);
    int late = sim_add(&s);
    sim_connect(&s, late, 1, 2, 5000);
    sim_ms(&s, 1000);
    assert_int_equal(ups_when_connected(&s, late, 1), 5);
    sim_connect(&s, late, 2, 3, 5000); /* linked already */
    assert_int_equal(ups_when_connected(&s, late, 2), 5);
    sim_end(&s);
  }
}

/* One that the peer still has in view, and that is dead, holds the caller up for its time alone. */
static void connected_beside_a_dead_one(void **) {
  sim s;
  sim_world(&s, 8, 3);
  sim_pause(&s, 2, true);
  int late = sim_add(&s);
  sim_connect(&s, late, 1, 0, 2000);
  sim_ms(&s, 1900);
  assert_int_equal(ups_when_connected(&s, late, 1), -1);
  sim_ms(&s, 200);
  assert_int_equal(ups_when_connected(&s, late, 1), 2);
  sim_end(&s);
}

static void joins_by_name(void **) {
  sim s;
  sim_init(&s, 3);
  for (int i = 0; i < 2; i++) sim_add(&s);
  assert_int_equal(sim_command(&s, 0, PH_CMD_JOIN, 0, 0, "n1@sim", 6), 0);
  assert_true(sim_until(&s, sim_mesh, 1000));
  sim_end(&s);
}

static void join_waits_for_the_peer(void **) {
  sim s;
  sim_init(&s, 4);
  sim_add(&s);
  int late = sim_host(&s);
  sim_join(&s, 0, late);
  sim_ms(&s, 60000);
  assert_int_equal(sim_start(&s, late, "n1@sim", 5, NULL), 0);
  assert_true(sim_until(&s, sim_mesh, 13000));
  sim_end(&s);
}

/* within the usual `join_wait`, after which hubs begin alone */
static void a_peer_that_comes_late_is_met_soon(void **) {
  for (uint64_t late = 100; late <= 2000; late += 100) {
    sim s;
    sim_init(&s, late);
    int i = sim_add(&s), peer = sim_host(&s);
    sim_join(&s, i, peer);
    sim_ms(&s, late);
    assert_int_equal(sim_start(&s, peer, sim_name(peer), 100, NULL), 0);
    assert_true(sim_until(&s, sim_mesh, 700));
    sim_end(&s);
  }
}

static void join_of_oneself_rests(void **) {
  sim s;
  sim_init(&s, 5);
  s.cfg.advertise = "mem:0:7"; /* so that only the handshake can tell */
  sim_add(&s);
  s.cfg.advertise = NULL;
  const char *alias = "mem:0:9";
  assert_int_equal(sim_command(&s, 0, PH_CMD_JOIN, 0, 0, alias, strlen(alias)), 0);
  assert_int_equal(sim_command(&s, 0, PH_CMD_CONNECT, 7, 1000, alias, strlen(alias)), 0);
  assert_false(sim_at_rest(&s, 0));
  sim_ms(&s, 100);
  assert_true(sim_at_rest(&s, 0));
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_UP, NULL), 0);
  assert_int_equal(sim_told(&s, 0, PH_EV_CONNECTED, "n0@sim"), 1);
  sim_end(&s);
}

/* Each node is told to join a name that leads to all of them, itself among them. */
static void one_name_leads_to_all(void **) {
  static const int hosts[] = {0, 1, 2, 3, 4};
  for (uint64_t seed = 0; seed < 100; seed += te_stride()) {
    sim s;
    sim_init(&s, seed);
    assert_int_equal(ph_memnet_name(s.net, "all", hosts, 5), 0);
    for (int i = 0; i < 5; i++) {
      sim_add(&s);
      assert_int_equal(sim_command(&s, i, PH_CMD_JOIN, 0, 0, "all:1", 5), 0);
      sim_ms(&s, te_below(&s.te, 300));
    }
    assert_true(sim_until(&s, sim_mesh, 10000));
    sim_ms(&s, 30000);
    for (int i = 0; i < 5; i++) assert_true(sim_at_rest(&s, i));
    sim_end(&s);
  }
}

/* The seed is started again, knows nobody, and the others have been told that it left. */
static void a_seed_that_returns(void **) {
  sim s;
  sim_init(&s, 11);
  for (int i = 0; i < 3; i++) sim_add(&s);
  sim_join(&s, 1, 0);
  sim_join(&s, 2, 0);
  assert_true(sim_until(&s, sim_mesh, 1000));
  for (uint64_t again = 1; again < 4; again++) {
    assert_int_equal(sim_command(&s, 0, PH_CMD_LEAVE, 0, 0, NULL, 0), 0);
    sim_ms(&s, 5000 * again);
    assert_int_equal(sim_ups(&s, 1), 1);
    sim_crash(&s, 0);
    sim_restart(&s, 0, "n0@sim", 1000 + again);
    assert_true(sim_until(&s, sim_mesh, 14000));
  }
  sim_end(&s);
}

/* However it has gone, for however long, and whether `join` has its address or a name in DNS. */
static void a_seed_that_returns_is_dialled_within_two_seconds(void **) {
  enum { CRASHES, LEAVES, IS_CUT_OFF, WAYS };
  for (int round = 0; round < 2 * WAYS * 12; round++) {
    sim s;
    int at = 0, way = round / 2 % WAYS;
    const char *entry = round % 2 ? "seed:1" : "mem:0";
    sim_init(&s, (uint64_t)round);
    for (int i = 0; i < 2; i++) sim_add(&s);
    assert_int_equal(ph_memnet_name(s.net, "seed", &at, 1), 0);
    assert_int_equal(sim_command(&s, 1, PH_CMD_JOIN, 0, 0, entry, strlen(entry)), 0);
    assert_true(sim_until(&s, sim_mesh, 1000));
    sim_ms(&s, 1000 + te_below(&s.te, 12000));
    if (way == LEAVES) assert_int_equal(sim_command(&s, 0, PH_CMD_LEAVE, 0, 0, NULL, 0), 0);
    sim_cut(&s, 0, 1, way == IS_CUT_OFF);
    sim_ms(&s, 100);
    sim_crash(&s, 0);
    sim_ms(&s, (way == IS_CUT_OFF ? 10000 : 100) + te_below(&s.te, 30000));
    sim_cut(&s, 0, 1, false);
    sim_restart(&s, 0, "n0@sim", 1000);
    assert_true(sim_until(&s, sim_mesh, 2100));
    sim_end(&s);
  }
}

/* Its name in DNS leads to another host by then. */
static void a_seed_that_moves(void **) {
  sim s;
  int at = 0;
  sim_init(&s, 12);
  for (int i = 0; i < 3; i++) sim_add(&s);
  assert_int_equal(ph_memnet_name(s.net, "seed", &at, 1), 0);
  for (int i = 1; i < 3; i++)
    assert_int_equal(sim_command(&s, i, PH_CMD_JOIN, 0, 0, "seed:1", 6), 0);
  assert_true(sim_until(&s, sim_mesh, 1000));
  sim_crash(&s, 0);
  sim_ms(&s, 20000);
  at = sim_host(&s);
  assert_int_equal(sim_start(&s, at, "new@sim", 5, NULL), 0);
  assert_int_equal(ph_memnet_name(s.net, "seed", &at, 1), 0);
  sim_ms(&s, 14000);
  for (int i = 1; i < 3; i++) assert_non_null(sim_peer_of(&s, i, "new@sim"));
  sim_end(&s);
}

static void join_leaves_the_disconnected_alone(void **) {
  sim s;
  sim_init(&s, 13);
  for (int i = 0; i < 2; i++) sim_add(&s);
  sim_join(&s, 1, 0);
  assert_true(sim_until(&s, sim_mesh, 1000));
  assert_int_equal(sim_command(&s, 1, PH_CMD_DISCONNECT, 0, 0, "n0@sim", 6), 0);
  sim_ms(&s, 60000);
  assert_int_equal(sim_ups(&s, 1), 0);
  sim_connect(&s, 1, 1, 0, 1000);
  assert_true(sim_until(&s, sim_mesh, 1000));
  sim_end(&s);
}

/* ---- links that break, nodes that die ---- */

static void pair(sim *s, uint64_t seed) {
  sim_init(s, seed);
  sim_add(s);
  sim_add(s);
  sim_join(s, 0, 1);
  assert_true(sim_until(s, sim_mesh, 1000));
}

static bool both_reset(sim *s) {
  return sim_told(s, 0, PH_EV_LINK_RESET, NULL) == 1 && sim_told(s, 1, PH_EV_LINK_RESET, NULL) == 1;
}

static void break_resets_the_link(void **) {
  for (uint64_t seed = 0; seed < 50; seed += te_stride()) {
    sim s;
    pair(&s, seed);
    sim_ms(&s, 7000);
    ph_memnet_break(s.net, 0, 1);
    assert_true(sim_until(&s, both_reset, 100)); /* at once */
    sim_ms(&s, 20000);
    for (int i = 0; i < 2; i++) {
      assert_int_equal(sim_told(&s, i, PH_EV_LINK_RESET, NULL), 1);
      assert_int_equal(sim_told(&s, i, PH_EV_NODE_DOWN, NULL), 0);
    }
    assert_int_equal(sim_send(&s, 0, "n1@sim", "x", 1), 0);
    sim_ms(&s, 10);
    assert_int_equal(s.n[1].frames, 1);
    sim_end(&s);
  }
}

static bool zero_sees_nobody(sim *s) {
  return sim_ups(s, 0) == 0;
}

static void crash_is_down_at_once(void **) {
  sim s;
  pair(&s, 6);
  sim_crash(&s, 1);
  assert_true(sim_until(&s, zero_sees_nobody, 50)); /* its address refuses */
  assert_int_equal(sim_last(&s, 0, PH_EV_NODE_DOWN, "n1@sim")->b, 0);
  sim_ms(&s, 30000);
  sim_restart(&s, 1, "n1@sim", 200); /* dialled again, without joining anyone */
  assert_true(sim_until(&s, sim_mesh, 13000));
  assert_int_equal(sim_peer_of(&s, 0, "n1@sim")->incarnation, 200);
  sim_end(&s);
}

/* The stopped node does not say that it has lost its link to the dead one, too. */
static void crash_is_down_beside_a_stopped_node(void **) {
  for (uint64_t seed = 0; seed < 20; seed += te_stride()) {
    sim s;
    sim_world(&s, seed, 4);
    sim_pause(&s, 2, true);
    sim_ms(&s, 10);
    sim_crash(&s, 1);
    sim_ms(&s, 500);
    for (int i = 0; i < 4; i += 3) {
      assert_int_equal(sim_told(&s, i, PH_EV_NODE_DOWN, "n1@sim"), 1);
      assert_int_equal(sim_told(&s, i, PH_EV_NODE_DOWN, "n2@sim"), 0);
    }
    sim_pause(&s, 2, false);
    sim_ms(&s, 5000);
    for (int i = 0; i < 4; i += 3) assert_int_equal(sim_told(&s, i, PH_EV_NODE_UP, "n1@sim"), 1);
    assert_null(sim_peer_of(&s, 2, "n1@sim"));
    sim_talk(&s);
    sim_end(&s);
  }
}

static void what_was_said_before_a_crash_arrives(void **) {
  for (uint64_t seed = 0; seed < 20; seed += te_stride()) {
    sim s;
    sim_world(&s, seed, 3);
    sim_last_words(&s);
    sim_end(&s);
  }
}

static raw *dying;

static bool dying_was_dialled(sim *) {
  return raw_open(dying) > 0;
}

/* The system still accepts for a process that is being killed: the first try only finds an end. */
static void crash_that_still_accepts_is_down_soon(void **) {
  sim s;
  pair(&s, 8);
  sim_ms(&s, 20000);
  sim_crash(&s, 1);
  dying = raw_on(&s, 1, true);
  assert_true(sim_until(&s, dying_was_dialled, 10));
  ph_memnet_crash(s.net, 1);
  assert_true(sim_until(&s, zero_sees_nobody, 50));
  free(dying);
  sim_end(&s);
}

static bool zero_sees_the_heir(sim *s) {
  return sim_peer_of(s, 0, "heir@sim") != NULL;
}

/* The system gives the port of a dead node to another one, which dies too: both are to be dialled
 * at one address. */
static void crash_at_an_inherited_address_is_down_at_once(void **) {
  for (uint64_t lasted = 1; lasted < 2000; lasted *= 2) {
    sim s;
    pair(&s, lasted);
    sim_crash(&s, 1);
    assert_true(sim_until(&s, zero_sees_nobody, 50));
    sim_restart(&s, 1, "heir@sim", 200);
    sim_join(&s, 1, 0);
    assert_true(sim_until(&s, zero_sees_the_heir, 1000));
    sim_ms(&s, lasted);
    sim_crash(&s, 1);
    assert_true(sim_until(&s, zero_sees_nobody, 50));
    sim_ms(&s, 60000);
    sim_restart(&s, 1, "n1@sim", 300);
    assert_true(sim_until(&s, sim_mesh, 13000));
    sim_end(&s);
  }
}

/* A program that is restarted and dies soon, again and again: its links did not flap. */
static void crashes_in_a_row_are_down_at_once(void **) {
  sim s;
  pair(&s, 9);
  for (uint64_t incarnation = 200; incarnation < 206; incarnation++) {
    sim_ms(&s, 200);
    sim_crash(&s, 1);
    assert_true(sim_until(&s, zero_sees_nobody, 50));
    sim_restart(&s, 1, "n1@sim", incarnation);
    sim_join(&s, 1, 0);
    assert_true(sim_until(&s, sim_mesh, 13000));
  }
  sim_end(&s);
}

static void restart_before_anyone_noticed(void **) {
  sim s;
  pair(&s, 7);
  sim_crash(&s, 1);
  sim_restart(&s, 1, "n1@sim", 200);
  sim_join(&s, 1, 0);
  assert_true(sim_until(&s, sim_mesh, 2000));
  sim_ms(&s, 1000);
  assert_true(sim_mesh(&s));
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_DOWN, "n1@sim"), 1);
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_UP, "n1@sim"), 2);
  assert_int_equal(sim_told(&s, 0, PH_EV_LINK_RESET, NULL), 0);
  sim_end(&s);
}

/* The host is gone without a word, its successor has another address. */
static void newer_incarnation_wins_over_a_dead_link(void **) {
  sim s;
  pair(&s, 8);
  sim_ms(&s, 2000);
  sim_pause(&s, 1, true);
  int other = sim_host(&s);
  assert_int_equal(sim_start(&s, other, "n1@sim", 200, NULL), 0);
  uint64_t before = ph_memnet_now(s.net);
  sim_connect(&s, other, 1, 0, 5000);
  sim_ms(&s, 2000);
  assert_int_equal(sim_told(&s, other, PH_EV_CONNECTED, "n0@sim"), 1);
  assert_int_equal(sim_peer_of(&s, 0, "n1@sim")->incarnation, 200);
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_DOWN, "n1@sim"), 1);
  uint64_t took = sim_last(&s, 0, PH_EV_NODE_UP, "n1@sim")->at - before;
  assert_in_range(took, PH_MS(1000), PH_MS(1100)); /* the probe's wait */
  sim_end(&s);
}

static bool nobody_sees_anyone(sim *s) {
  return sim_ups(s, 0) == 0 && sim_ups(s, 1) == 0;
}

static void cut_both_ways(void **) {
  sim s;
  pair(&s, 9);
  sim_ms(&s, 3000);
  uint64_t at = ph_memnet_now(s.net);
  sim_cut(&s, 0, 1, true);
  assert_true(sim_until(&s, nobody_sees_anyone, 9000));
  for (int i = 0; i < 2; i++) {
    uint64_t took = sim_last(&s, i, PH_EV_NODE_DOWN, NULL)->at - at;
    assert_in_range(took, PH_MS(7000), PH_MS(8001));
  }
  sim_ms(&s, 60000);
  assert_true(nobody_sees_anyone(&s));
  sim_cut(&s, 0, 1, false);
  assert_true(sim_until(&s, sim_mesh, 20000));
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_UP, NULL), 2);
  sim_end(&s);
}

static void cut_one_way(void **) {
  sim s;
  pair(&s, 10);
  ph_memnet_cut(s.net, 0, 1);
  assert_true(sim_until(&s, nobody_sees_anyone, 20000));
  ph_memnet_heal(s.net, 0, 1);
  assert_true(sim_until(&s, sim_mesh, 20000));
  sim_ms(&s, 20000);
  assert_true(sim_mesh(&s));
  sim_end(&s);
}

static void short_cut_is_not_noticed(void **) {
  sim s;
  pair(&s, 11);
  sim_ms(&s, 3000);
  sim_cut(&s, 0, 1, true);
  sim_ms(&s, 5000);
  sim_cut(&s, 0, 1, false);
  sim_ms(&s, 20000);
  for (int i = 0; i < 2; i++) assert_int_equal(s.n[i].event_count, 1);
  sim_end(&s);
}

/* ---- a process that is stopped, or does not come to its turns ---- */

static bool zero_sees_one(sim *s) {
  return sim_ups(s, 0) == 1;
}

static void paused_host(void **) {
  sim s;
  pair(&s, 12);
  sim_ms(&s, 3000);
  sim_pause(&s, 1, true);
  assert_true(sim_until(&s, zero_sees_nobody, 9000));
  sim_ms(&s, 10000);
  sim_pause(&s, 1, false);
  assert_true(sim_until(&s, zero_sees_one, 20000));
  sim_ms(&s, 1000);
  /* the stopped one took nobody for dead: it only learns that its link was lost */
  assert_int_equal(sim_told(&s, 1, PH_EV_NODE_DOWN, NULL), 0);
  assert_true(sim_told(&s, 1, PH_EV_LINK_RESET, NULL) >= 1);
  assert_true(sim_mesh(&s));
  sim_end(&s);
}

static void pause_below_the_timeout(void **) {
  sim s;
  pair(&s, 13);
  sim_ms(&s, 3000);
  sim_pause(&s, 1, true);
  sim_ms(&s, 6500);
  sim_pause(&s, 1, false);
  sim_ms(&s, 20000);
  for (int i = 0; i < 2; i++) assert_int_equal(s.n[i].event_count, 1);
  sim_end(&s);
}

/* Both were stopped, for longer than the timeout: neither may judge the other by the clock. */
static void both_paused(void **) {
  sim s;
  pair(&s, 14);
  sim_ms(&s, 3000);
  sim_pause(&s, 0, true);
  sim_pause(&s, 1, true);
  sim_ms(&s, 60000);
  sim_pause(&s, 0, false);
  sim_ms(&s, 1000);
  sim_pause(&s, 1, false);
  sim_ms(&s, 20000);
  for (int i = 0; i < 2; i++) assert_int_equal(s.n[i].event_count, 1);
  sim_end(&s);
}

static void stalled_machine_is_down(void **) {
  sim s;
  pair(&s, 15);
  s.n[1].frozen = true;
  sim_ms(&s, 59000);
  assert_int_equal(sim_ups(&s, 0), 1);
  assert_true(sim_until(&s, zero_sees_nobody, 3000));
  sim_ms(&s, 30000);
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_UP, NULL), 1); /* no flapping meanwhile */
  assert_int_equal(sim_links(&s, 0), 1);
  ph_memnet_break(s.net, 0, 1);
  sim_ms(&s, 5000); /* nor when its link is made anew */
  assert_int_equal(sim_links(&s, 0), 1);
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_UP, NULL), 1);
  s.n[1].frozen = false;
  assert_true(sim_until(&s, sim_mesh, 3000));
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_UP, NULL), 2);
  assert_true(sim_told(&s, 1, PH_EV_LINK_RESET, NULL) >= 1);
  assert_int_equal(sim_told(&s, 1, PH_EV_NODE_DOWN, NULL), 0);
  sim_end(&s);
}

/* ---- going on purpose ---- */

static void three(sim *s, uint64_t seed) {
  sim_init(s, seed);
  for (int i = 0; i < 3; i++) sim_add(s);
  sim_join(s, 1, 0);
  sim_join(s, 2, 0);
  assert_true(sim_until(s, sim_mesh, 1000));
}

static bool two_has_left(sim *s) {
  return ph_cluster_left(s->n[2].c);
}

static void leave_is_not_redialled(void **) {
  sim s;
  three(&s, 16);
  assert_int_equal(sim_send(&s, 2, "n0@sim", "last", 4), 0);
  sim_command(&s, 2, PH_CMD_LEAVE, 0, 0, NULL, 0);
  assert_false(ph_cluster_left(s.n[2].c));
  assert_true(sim_until(&s, two_has_left, 100));
  assert_int_equal(s.n[0].frames, 1);
  for (int i = 0; i < 2; i++) {
    assert_int_equal(sim_last(&s, i, PH_EV_NODE_DOWN, "n2@sim")->b, 1);
    assert_true(sim_at_rest(&s, i));
  }
  /* late hearsay of it changes nothing */
  ph__link *l = PH_CONTAINER(s.n[1].c->links.next, ph__link, in_all);
  const uint8_t late[] = {0x99, PH_M_STATE, 0xa6, 'n', '2', '@', 's', 'i',  'm', 100,  0, 99,
                          0,    0xa5,       'm',  'e', 'm', ':', '2', 0xc4, 0,   0xc4, 0};
  assert_int_equal(ph_frame_write(&l->out, PH_FRAME_CONTROL, late, sizeof late), 0);
  ph__link_dirty(l);
  for (int i = 0; i < 100; i++) {
    sim_ms(&s, 10);
    assert_true(ph_list_empty(&s.n[0].c->targets));
  }
  sim_crash(&s, 2);
  sim_restart(&s, 2, "n2@sim", 300);
  sim_ms(&s, 60000);
  assert_int_equal(sim_told(&s, 2, PH_EV_NODE_UP, NULL), 2); /* of its first life only */
  sim_join(&s, 2, 1);
  assert_true(sim_until(&s, sim_mesh, 1000));
  sim_end(&s);
}

/* What is queued beyond the credit is sent before the node is gone. */
static void leave_flushes(void **) {
  sim s;
  three(&s, 17);
  size_t n = 20 * 1024 * 1024;
  char *big = calloc(1, n);
  assert_int_equal(sim_send(&s, 2, "n1@sim", big, n), 0);
  sim_command(&s, 2, PH_CMD_LEAVE, 0, 0, NULL, 0);
  assert_true(sim_until(&s, two_has_left, 1000));
  assert_int_equal(s.n[1].frame_bytes, n);
  free(big);
  sim_end(&s);
}

static void leave_does_not_wait_for_ever(void **) {
  sim s;
  three(&s, 18);
  sim_cut(&s, 1, 2, true);
  sim_command(&s, 2, PH_CMD_LEAVE, 0, 0, NULL, 0);
  assert_true(sim_until(&s, two_has_left, 2000));
  sim_end(&s);
}

/* It reads that the other one has left, and what that one has said before, once it goes on. */
static void leave_does_not_wait_for_a_stopped_node(void **) {
  sim s;
  three(&s, 20);
  sim_pause(&s, 1, true);
  sim_ms(&s, 10);
  assert_int_equal(sim_send(&s, 2, "n1@sim", "last", 4), 0);
  sim_command(&s, 2, PH_CMD_LEAVE, 0, 0, NULL, 0);
  assert_true(sim_until(&s, two_has_left, 500));
  sim_ms(&s, 1000);
  sim_pause(&s, 1, false);
  sim_ms(&s, 1000);
  assert_int_equal(s.n[1].frames, 1);
  assert_int_equal(sim_last(&s, 1, PH_EV_NODE_DOWN, "n2@sim")->b, 1);
  sim_end(&s);
}

static void disconnect_holds_until_someone_connects(void **) {
  sim s;
  three(&s, 19);
  assert_int_equal(sim_command(&s, 1, PH_CMD_DISCONNECT, 0, 0, "n2@sim", 6), 0);
  sim_ms(&s, 100);
  sim_ms(&s, 120000); /* n0 tells both of each other all the time */
  for (int i = 1; i < 3; i++) {
    assert_int_equal(sim_told(&s, i, PH_EV_NODE_DOWN, NULL), 0);
    assert_int_equal(sim_told(&s, i, PH_EV_LINK_RESET, sim_name(3 - i)), 1);
    assert_int_equal(sim_links(&s, i), 1);
  }
  assert_int_equal(sim_send(&s, 1, "n2@sim", "x", 1), 0);
  sim_ms(&s, 10);
  assert_int_equal(s.n[2].frames, 1);
  sim_connect(&s, 2, 77, 1, 5000); /* the other side may end it too */
  assert_true(sim_until(&s, sim_mesh, 1000));
  assert_int_equal(sim_last(&s, 2, PH_EV_CONNECTED, "n1@sim")->a, 77);
  sim_end(&s);
}

/* The word of it was lost with the link: the dial that follows is told. */
static void disconnect_while_the_link_is_down(void **) {
  sim s;
  pair(&s, 20);
  sim_cut(&s, 0, 1, true);
  assert_true(sim_until(&s, nobody_sees_anyone, 9000));
  assert_int_equal(sim_command(&s, 0, PH_CMD_DISCONNECT, 0, 0, "n1@sim", 6), 0);
  sim_cut(&s, 0, 1, false);
  sim_ms(&s, 30000);
  assert_true(nobody_sees_anyone(&s));
  assert_true(ph_list_empty(&s.n[1].c->targets));
  sim_connect(&s, 1, 1, 0, 5000);
  assert_true(sim_until(&s, sim_mesh, 1000));
  sim_end(&s);
}

static void join_does_not_undo_a_disconnect_that_it_missed(void **) {
  sim s;
  sim_init(&s, 21);
  for (int i = 0; i < 2; i++) sim_add(&s);
  sim_join(&s, 1, 0);
  assert_true(sim_until(&s, sim_mesh, 1000));
  sim_cut(&s, 0, 1, true);
  assert_true(sim_until(&s, nobody_sees_anyone, 9000));
  assert_int_equal(sim_command(&s, 0, PH_CMD_DISCONNECT, 0, 0, "n1@sim", 6), 0);
  sim_cut(&s, 0, 1, false);
  sim_ms(&s, 30000);
  assert_true(nobody_sees_anyone(&s));
  sim_connect(&s, 1, 1, 0, 5000);
  assert_true(sim_until(&s, sim_mesh, 1000));
  sim_end(&s);
}

enum { HEALED_NODES = 4, HEALED_SEEDS = 2000 };

/* Each node joins an earlier one, over links with delays of up to 3 ms. */
static void random_mesh(sim *s, uint64_t seed) {
  sim_init(s, seed);
  for (int i = 0; i < HEALED_NODES; i++) sim_add(s);
  for (int i = 1; i < HEALED_NODES; i++) {
    for (int k = 0; k < i; k++) {
      uint64_t us = te_below(&s->te, 3000);
      ph_memnet_delay(s->net, i, k, us / 2, us);
      ph_memnet_delay(s->net, k, i, us / 2, us);
    }
    sim_join(s, i, (int)te_below(&s->te, (uint64_t)i));
  }
  assert_true(sim_until(s, sim_mesh, 2000));
}

static void disconnect_either_end(sim *s, int a, int b) {
  int asker = te_below(&s->te, 2) ? a : b;
  const char *name = sim_name(a + b - asker);
  assert_int_equal(sim_command(s, asker, PH_CMD_DISCONNECT, 0, 0, name, strlen(name)), 0);
}

/* By name or by address. Returns the error of the answer. */
static uint64_t connect_and_wait(sim *s, int asker, int to) {
  enum { TIMEOUT = 1000 };
  int answers = sim_told(s, asker, PH_EV_CONNECTED, NULL);
  const char *name = sim_name(to);
  if (te_below(&s->te, 2))
    sim_connect(s, asker, 1, to, TIMEOUT);
  else
    assert_int_equal(sim_command(s, asker, PH_CMD_CONNECT, 1, TIMEOUT, name, strlen(name)), 0);
  for (int ms = 0; sim_told(s, asker, PH_EV_CONNECTED, NULL) == answers; ms++) {
    assert_true(ms < 2 * TIMEOUT);
    sim_ms(s, 1);
  }
  return sim_last(s, asker, PH_EV_CONNECTED, NULL)->b;
}

static bool dial_has_skipped(sim *s) {
  PH_EACH(const ph__target, t, &s->n[0].c->targets, in_all)
    if (t->link && t->has_skipped) return true;
  return false;
}

/* The dials of a join entry skip a disconnected node. One of them may be under way.
 * The entry leads to that node alone, or also to a host without a node. */
static void connect_is_not_answered_by_a_dial_that_skips_the_node(void **) {
  static const int hosts[] = {1, 2};
  for (int count = 1; count <= 2; count++) {
    sim s;
    sim_init(&s, 22);
    for (int i = 0; i < 2; i++) sim_add(&s);
    sim_host(&s);
    assert_int_equal(ph_memnet_name(s.net, "all", hosts, count), 0);
    assert_int_equal(sim_command(&s, 0, PH_CMD_JOIN, 0, 0, "all:1", 5), 0);
    assert_true(sim_until(&s, sim_mesh, 60000));
    assert_int_equal(sim_command(&s, 0, PH_CMD_DISCONNECT, 0, 0, "n1@sim", 6), 0);
    assert_true(sim_until(&s, dial_has_skipped, 600000));
    assert_int_equal(ph_memnet_name(s.net, "all", hosts, 1), 0); /* a dial tries one address here */
    assert_int_equal(sim_command(&s, 0, PH_CMD_CONNECT, 1, 1000, "all:1", 5), 0);
    sim_ms(&s, 1000);
    assert_string_equal(sim_last(&s, 0, PH_EV_CONNECTED, NULL)->text, "n1@sim");
    assert_true(sim_mesh(&s));
    sim_end(&s);
  }
}

/* A node also dials automatically: its join entries, and the members that it has no link to. */
static void connect_ends_a_disconnect_beside_other_dials(void **) {
  for (uint64_t seed = 1; seed <= HEALED_SEEDS; seed += te_stride()) {
    sim s;
    random_mesh(&s, seed);
    int lone = (int)te_below(&s.te, HEALED_NODES);
    for (int k = 1; k < HEALED_NODES; k++)
      disconnect_either_end(&s, lone, (lone + k) % HEALED_NODES);
    sim_ms(&s, 10 + te_below(&s.te, 500));
    for (int k = 1; k < HEALED_NODES; k++) {
      int other = (lone + k) % HEALED_NODES;
      int asker = te_below(&s.te, 4) ? other : lone;
      uint64_t err = connect_and_wait(&s, asker, other + lone - asker);
      if (err) fail_msg("seed %d: n%d: %s", (int)seed, asker, ph_err_text(-(int)err));
      sim_ms(&s, te_below(&s.te, 2) * te_below(&s.te, 200));
    }
    assert_true(sim_until(&s, sim_mesh, 1000));
    sim_end(&s);
  }
}

/* A mesh with one pair missing completes when that pair can meet. */
static void hearsay_completes_the_mesh(void **) {
  sim s;
  sim_init(&s, 21);
  for (int i = 0; i < 3; i++) sim_add(&s);
  sim_cut(&s, 1, 2, true);
  sim_join(&s, 1, 0);
  sim_join(&s, 2, 0);
  sim_ms(&s, 120000);
  for (int i = 0; i < 3; i++) assert_int_equal(sim_ups(&s, i), 2);
  assert_int_equal(sim_links(&s, 1), 1);
  sim_cut(&s, 1, 2, false);
  assert_true(sim_until(&s, sim_mesh, 80000));
  sim_end(&s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(three_from_one_known_peer),
      cmocka_unit_test(chain_forms_a_mesh),
      cmocka_unit_test(connected_to_all),
      cmocka_unit_test(connected_beside_a_dead_one),
      cmocka_unit_test(joins_by_name),
      cmocka_unit_test(join_waits_for_the_peer),
      cmocka_unit_test(a_peer_that_comes_late_is_met_soon),
      cmocka_unit_test(join_of_oneself_rests),
      cmocka_unit_test(one_name_leads_to_all),
      cmocka_unit_test(a_seed_that_returns),
      cmocka_unit_test(a_seed_that_returns_is_dialled_within_two_seconds),
      cmocka_unit_test(a_seed_that_moves),
      cmocka_unit_test(join_leaves_the_disconnected_alone),
      cmocka_unit_test(break_resets_the_link),
      cmocka_unit_test(crash_is_down_at_once),
      cmocka_unit_test(crash_is_down_beside_a_stopped_node),
      cmocka_unit_test(what_was_said_before_a_crash_arrives),
      cmocka_unit_test(crash_that_still_accepts_is_down_soon),
      cmocka_unit_test(crash_at_an_inherited_address_is_down_at_once),
      cmocka_unit_test(crashes_in_a_row_are_down_at_once),
      cmocka_unit_test(restart_before_anyone_noticed),
      cmocka_unit_test(newer_incarnation_wins_over_a_dead_link),
      cmocka_unit_test(cut_both_ways),
      cmocka_unit_test(cut_one_way),
      cmocka_unit_test(short_cut_is_not_noticed),
      cmocka_unit_test(paused_host),
      cmocka_unit_test(pause_below_the_timeout),
      cmocka_unit_test(both_paused),
      cmocka_unit_test(stalled_machine_is_down),
      cmocka_unit_test(leave_is_not_redialled),
      cmocka_unit_test(leave_flushes),
      cmocka_unit_test(leave_does_not_wait_for_ever),
      cmocka_unit_test(leave_does_not_wait_for_a_stopped_node),
      cmocka_unit_test(disconnect_holds_until_someone_connects),
      cmocka_unit_test(disconnect_while_the_link_is_down),
      cmocka_unit_test(join_does_not_undo_a_disconnect_that_it_missed),
      cmocka_unit_test(connect_is_not_answered_by_a_dial_that_skips_the_node),
      cmocka_unit_test(connect_ends_a_disconnect_beside_other_dials),
      cmocka_unit_test(hearsay_completes_the_mesh),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
