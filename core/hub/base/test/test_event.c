/* Events: what they say about nodes and children amounts to what the hub itself says. */
#include "hub/test/hubsim.h"

enum { IDS = 60, NODES = 8, EVERYTHING = -1 };

typedef struct world {
  hs s;
  uint32_t at[NODES][IDS]; /* [who was told][id]: a bit for each node where it runs */
  uint32_t joined[NODES];
  int told[NODES][PH_EVENT_TYPES];
  int begun[NODES], runs[NODES]; /* children in the lists of these events */
  int before[NODES];             /* of those begun: before the last POST_REDISTRIBUTION */
  bool partitioned[NODES];       /* at that moment */
  uint32_t went[IDS];            /* where they have moved to since that was cleared */
  int moves;                     /* how many that were */
  uint64_t level[NODES];
  uint32_t also[NODES][2][IDS]; /* [who][down, up]: those that stay, and are on these nodes, too */
} world;

static uint32_t node_bit(const hs *s, ph_reader *r) {
  const char *name;
  size_t n;
  assert_int_equal(ph_r_str(r, &name, &n, 100), 0);
  for (int i = 0; i < s->count; i++)
    if (strlen(s->n[i].name) == n && memcmp(s->n[i].name, name, n) == 0) return 1U << i;
  fail_msg("no node %.*s", (int)n, name);
  return 0;
}

static void key(ph_reader *r, const char *expected) {
  const char *text;
  size_t n;
  assert_int_equal(ph_r_str(r, &text, &n, 100), 0);
  assert_int_equal(n, strlen(expected));
  assert_memory_equal(text, expected, n);
}

static uint32_t header(ph_reader *r, bool map) {
  uint32_t n;
  assert_int_equal(map ? ph_r_map(r, &n) : ph_r_array(r, &n), 0);
  return n;
}

static int child_id(ph_reader *r) {
  const char *id;
  size_t n;
  key(r, "id");
  assert_int_equal(ph_r_str(r, &id, &n, 100), 0);
  return hs_id_of(id, n);
}

/* { node =, children = { { spec = { id =, ... }, metadata = } ... } } */
static void migrated(world *w, ph_reader *r) {
  assert_int_equal(header(r, true), 2);
  key(r, "node");
  uint32_t bit = node_bit(&w->s, r);
  key(r, "children");
  for (uint32_t n = header(r, false); n > 0; n--) {
    assert_int_equal(header(r, true), 2);
    key(r, "spec");
    uint32_t fields = header(r, true);
    int id = child_id(r);
    while (--fields) assert_true(!ph_r_skip(r) && !ph_r_skip(r));
    key(r, "metadata");
    assert_int_equal(ph_r_skip(r), 0);
    w->went[id] |= bit;
    w->moves++;
  }
}

/* { event =, node =, children = { { id =, pid =, nodes = } ... } } */
static void stays(world *w, int who, ph_reader *r) {
  const char *event;
  size_t len;
  assert_int_equal(header(r, true), 3);
  key(r, "event");
  assert_int_equal(ph_r_str(r, &event, &len, 100), 0);
  key(r, "node");
  uint32_t bit = node_bit(&w->s, r);
  key(r, "children");
  for (uint32_t n = header(r, false); n > 0; n--) {
    assert_int_equal(header(r, true), 3);
    uint32_t *at = &w->also[who][*event == 'u'][child_id(r)];
    assert_int_equal(*at & bit, 0);
    *at |= bit;
    key(r, "pid");
    assert_int_equal(ph_r_skip(r), 0);
    key(r, "nodes");
    uint32_t nodes = 0;
    for (uint32_t k = header(r, false); k > 0; k--) nodes |= node_bit(&w->s, r);
    assert_int_equal(nodes & bit, *event == 'u' ? bit : 0);
    assert_int_not_equal(nodes & 1U << who, 0);
  }
}

static void event(void *ctx, ph_hub *h, uint32_t type, const uint8_t *data, size_t len) {
  const hs_node *n = ctx;
  world *w = (world *)n->s;
  ph_reader r;
  assert_ptr_equal(n->hub, h);
  assert_int_equal(ph_value_check(data, len), 0);
  ph_reader_init(&r, data, len);
  w->told[n->host][type]++;
  if (type == PH_E_POST_CLUSTER_JOIN) w->joined[n->host] |= node_bit(n->s, &r);
  if (type == PH_E_POST_CLUSTER_LEAVE) w->joined[n->host] &= ~node_bit(n->s, &r);
  if (type == PH_E_PROCESS_STARTUPS) w->runs[n->host] += (int)header(&r, false);
  if (type == PH_E_PRE_CHILDREN_START) {
    assert_int_equal(header(&r, true), 2);
    key(&r, "start_opts");
    assert_int_equal(ph_r_skip(&r), 0);
    key(&r, "children");
    w->begun[n->host] += (int)header(&r, false);
  }
  if (type == PH_E_MIGRATED) {
    migrated(w, &r);
    if (!h->self.leaving) /* it moves for a node that has come or gone */
      assert_true(w->told[n->host][PH_E_PRE_REDISTRIBUTION] >
                  w->told[n->host][PH_E_POST_REDISTRIBUTION]);
  }
  if (type == PH_E_STAYING) stays(w, n->host, &r);
  if (type == PH_E_POST_REDISTRIBUTION) {
    w->before[n->host] = w->begun[n->host];
    w->partitioned[n->host] = ph_hub_partitioned(h);
  }
  if (type == PH_E_PRIORITY) {
    assert_int_equal(header(&r, true), 2);
    key(&r, "level");
    assert_int_equal(ph_r_uint(&r, &w->level[n->host]), 0);
  }
  if (type != PH_E_PID_INSERTED && type != PH_E_PID_REMOVED) return;
  bool inserted = type == PH_E_PID_INSERTED;
  assert_int_equal(header(&r, true), 2);
  uint32_t *at = &w->at[n->host][child_id(&r)];
  key(&r, inserted ? "instances" : "nodes");
  assert_int_equal(header(&r, inserted), 1);
  uint32_t bit = node_bit(n->s, &r);
  assert_int_equal(*at & bit, inserted ? 0 : bit);
  *at = inserted ? *at | bit : *at & ~bit;
}

static void listen_to(world *w, int i) {
  w->s.n[i].node.hub_host.event = event;
  ph_hub_events(w->s.n[i].hub, (uint32_t)EVERYTHING);
}

static void add(world *w) {
  listen_to(w, hs_add(&w->s));
}

static world *make(uint64_t seed, int nodes) {
  world *w = calloc(1, sizeof *w);
  hs_init(&w->s, seed);
  for (int i = 0; i < nodes; i++) add(w);
  assert_true(hs_until(&w->s, hs_quiet, NULL, 30000));
  return w;
}

static void end(world *w) {
  hs_end(&w->s);
  free(w);
}

static void check(world *w) {
  hs *s = &w->s;
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  hs_ms(s, 100);
  for (int i = 0; i < s->count; i++) {
    ph_hub *h = s->n[i].up ? s->n[i].hub : NULL;
    uint32_t others = 0;
    if (!h) continue;
    for (int k = 0; k < s->count; k++)
      if (k != i && s->n[k].up && s->n[k].hub) others |= 1U << k;
    assert_int_equal(w->joined[i], others);
    assert_int_equal(w->told[i][PH_E_PRE_REDISTRIBUTION], w->told[i][PH_E_POST_REDISTRIBUTION]);
    assert_int_equal(w->told[i][PH_E_PRE_REDISTRIBUTION],
                     w->told[i][PH_E_POST_CLUSTER_JOIN] + w->told[i][PH_E_POST_CLUSTER_LEAVE]);
    assert_int_equal(w->level[i], 0);
    for (int id = 0; id < IDS; id++) {
      uint32_t at = 0;
      for (int k = 0; k < s->count; k++)
        if (s->n[k].up && s->live[k][id]) at |= 1U << k;
      if (w->at[i][id] != at)
        fail_msg("node %d: c%d runs at %x, told was %x", i, id, at, w->at[i][id]);
    }
  }
}

static void start(world *w, int node) {
  for (int part = 0; part < 2; part++) {
    hs_op o;
    const char *restart = part ? "transient" : "permanent";
    assert_int_equal(hs_start(&w->s, node, &o, part * IDS / 2, IDS / 2, "ok", restart), 0);
    hs_op_wait(&w->s, &o, 30000);
    hs_op_end(&o);
  }
}

/* The fourth node takes some children, and their old nodes say so. */
static void check_moves(world *w) {
  int moved = 0;
  memset(w->went, 0, sizeof w->went);
  w->moves = 0;
  add(w);
  check(w);
  for (int id = 0; id < IDS; id++) {
    assert_int_equal(w->went[id], w->s.live[3][id] ? 1 << 3 : 0);
    moved += w->went[id] != 0;
  }
  assert_true(moved > 0);
  assert_int_equal(w->moves, moved);
}

static void nodes_come_and_go(void **) {
  for (uint64_t seed = 1; seed <= 5; seed += te_stride()) {
    world *w = make(seed, 3);
    start(w, 1);
    int begun = 0, runs = 0;
    for (int i = 0; i < 3; i++) {
      begun += w->begun[i];
      runs += w->runs[i];
    }
    assert_int_equal(begun, IDS);
    assert_int_equal(runs, IDS);
    check(w);
    check_moves(w);
    hs_kill_child(&w->s, 3, "oops");
    hs_kill_child(&w->s, IDS - 1, "shutdown"); /* for good */
    hs_crash(&w->s, 1);
    check(w);
    assert_int_equal(w->s.runs[IDS - 1], 0);
    hs_cut(&w->s, 0, 2, true);
    hs_cut(&w->s, 3, 2, true);
    hs_ms(&w->s, 30000);
    assert_int_equal(w->joined[0], 1 << 3);
    hs_cut(&w->s, 0, 2, false);
    hs_cut(&w->s, 3, 2, false);
    hs_join(&w->s, 2, 0);
    check(w);
    hs_leave(&w->s, 0);
    assert_int_equal(w->told[0][PH_E_SHUTDOWN], 1); /* before any child leaves */
    hs_ms(&w->s, 10000);
    assert_true(w->s.n[0].stopped);
    assert_int_equal(w->told[0][PH_E_SHUTDOWN], 1);
    check(w);
    end(w);
  }
}

/* With two instances of each child: those of a node that has another one on the node that comes or
 * goes, and those that move there. */
static void have_others(const char *migration) {
  world *w = calloc(1, sizeof *w);
  hs_init(&w->s, 3);
  hs_strategy(&w->s, PH_REDUNDANCY, "replication replication_factor=2");
  hs_strategy(&w->s, PH_MIGRATION, migration);
  add(w);
  assert_true(hs_until(&w->s, hs_formed, NULL, 30000));
  start(w, 0);
  add(w);
  hs_ms(&w->s, 20000);
  for (int id = 0; id < IDS; id++) {
    assert_int_equal(w->also[0][1][id], 1 << 1);
    assert_int_equal(w->also[1][1][id], 0); /* the other instance was there first */
  }
  memset(w->also, 0, sizeof w->also);
  add(w);
  hs_ms(&w->s, 20000);
  for (int id = 0; id < IDS; id++) assert_int_equal(w->went[id], w->s.live[2][id] ? 1 << 2 : 0);
  for (int up = 1; up >= 0; up--) {
    int others = 0;
    if (!up) hs_crash(&w->s, 2);
    if (!up) hs_ms(&w->s, 30000);
    for (int i = 0; i < 2; i++)
      for (int id = 0; id < IDS; id++) {
        bool both = up ? w->s.live[i][id] && w->s.live[2][id] : w->also[i][1][id] != 0;
        assert_int_equal(w->also[i][up][id], both ? 1 << 2 : 0);
        others += both;
      }
    assert_true(others > 0);
  }
  int moves = w->moves;
  memset(w->also, 0, sizeof w->also);
  hs_leave(&w->s, 1);
  hs_ms(&w->s, 10000);
  assert_true(w->s.n[1].stopped);
  for (int id = 0; id < IDS; id++) assert_int_equal(w->also[0][0][id], 1 << 1);
  assert_int_equal(w->moves, moves); /* all run on the last node already */
  end(w);
}

static void instances_have_others(void **) {
  have_others("cold_swap");
  have_others("hot_swap handover=true");
}

/* Children of a lost node may start only after some time, when it has no lease any more. */
static void nodes_have_taken_over_when_they_say_so(void **) {
  world *w = calloc(1, sizeof *w);
  hs_init(&w->s, 3);
  hs_strategy(&w->s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=2");
  for (int i = 0; i < 3; i++) add(w);
  assert_true(hs_until(&w->s, hs_formed, NULL, 30000));
  start(w, 0);
  hs_ms(&w->s, 30000);
  hs_crash(&w->s, 2);
  hs_ms(&w->s, 30000);
  assert_int_equal(w->s.running, IDS);
  assert_true(w->begun[0] + w->begun[1] + w->begun[2] > IDS);
  for (int i = 0; i < 2; i++) assert_int_equal(w->before[i], w->begun[i]);
  end(w);
}

/* A quorum takes leases from the others, which come with their heartbeats. */
static void nodes_have_a_quorum_when_they_say_so(void **) {
  static const char *const strategies[] = {"static_quorum quorum_size=2", "majority_quorum"};
  for (int i = 0; i < 2; i++) {
    world *w = calloc(1, sizeof *w);
    hs_init(&w->s, 4);
    hs_strategy(&w->s, PH_PARTITION_TOLERANCE, strategies[i]);
    for (int k = 0; k < 2; k++) add(w);
    assert_true(hs_until(&w->s, hs_formed, NULL, 30000));
    hs_ms(&w->s, 30000);
    for (int k = 0; k < 2; k++) {
      assert_int_equal(w->told[k][PH_E_POST_REDISTRIBUTION], 1);
      assert_false(w->partitioned[k]);
    }
    hs_crash(&w->s, 1);
    hs_ms(&w->s, 30000);
    assert_int_equal(w->told[0][PH_E_POST_REDISTRIBUTION], 2);
    assert_true(w->partitioned[0]);
    end(w);
  }
}

static void every_node_hears_of_a_restart(void **) {
  world *w = make(8, 3);
  start(w, 0);
  for (int id = 0; id < IDS / 2; id++) hs_kill_child(&w->s, id, "oops");
  hs_ms(&w->s, 10000);
  add(w);
  hs_ms(&w->s, 10000);
  hs_crash(&w->s, 3);
  hs_ms(&w->s, 30000);
  for (int i = 0; i < 3; i++) assert_int_equal(w->told[i][PH_E_PID_UPDATE], IDS / 2);
  end(w);
}

static void nothing_is_noted_unasked(void **) {
  world *w = make(7, 1);
  ph_hub *h = w->s.n[0].hub;
  ph_hub_events(h, 1U << PH_E_PID_UPDATE);
  start(w, 0);
  hs_kill_child(&w->s, 5, "oops");
  hs_ms(&w->s, 1000);
  for (int type = 0; type < PH_EVENT_TYPES; type++)
    assert_int_equal(w->told[0][type], type == PH_E_PID_UPDATE);
  end(w);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(nodes_come_and_go),
      cmocka_unit_test(instances_have_others),
      cmocka_unit_test(nodes_have_taken_over_when_they_say_so),
      cmocka_unit_test(nodes_have_a_quorum_when_they_say_so),
      cmocka_unit_test(every_node_hears_of_a_restart),
      cmocka_unit_test(nothing_is_noted_unasked),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
