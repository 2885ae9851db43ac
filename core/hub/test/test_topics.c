/* Topics between whole nodes: who subscribes is known everywhere once nodes are quiet, subscribers
 * hear of each other consistently, and messages arrive in order or are counted. */
#include "hubsim.h"

#include "topic/topic.h"
#include "wire/reader.h"

enum {
  NODES = 4,
  PROCS = 6, /* a node */
  TOPICS = 3,
  IDS = 2000, /* subscriptions of a history */
  STEPS = 400,
  SEEDS = 100
};

typedef struct subscription {
  int id; /* its info, never used again; 0: none */
  bool presence;
  bool sure;          /* it has missed nothing */
  bool seen[IDS];     /* the others, as it was told */
  uint64_t last[IDS]; /* message of each publisher */
  uint64_t heard, missed;
} subscription;

typedef struct world world;

typedef struct listener { /* a process, and a publisher */
  world *w;
  ph_proc *p; /* NULL: none runs */
  int publisher;
  uint64_t published;
  bool idle; /* it reads nothing */
  subscription to[TOPICS];
} listener;

struct world {
  hs *s;
  int ids, publishers;
  listener at[NODES][PROCS];
};

static const char *const names[TOPICS] = {"a", "b", "c"};

static ph_topics *topics_of(const world *w, int node) {
  return &w->s->n[node].node.topics;
}

/* ---- What subscribers hear */

static uint64_t r_number(ph_reader *r) {
  uint64_t n = 0;
  assert_int_equal(ph_r_uint(r, &n), 0);
  return n;
}

static bool is_text(const char *s, size_t n, const char *text) {
  return n == strlen(text) && memcmp(s, text, n) == 0;
}

static void hear(listener *l, const ph_msg *m) {
  ph_reader r;
  uint32_t fields;
  const char *what, *name;
  size_t n, len;
  assert_int_equal(m->form, PH_F_SHARED);
  ph_reader_init(&r, m->value->data, m->value->len);
  assert_int_equal(ph_r_array(&r, &fields), 0);
  assert_int_equal(ph_r_str(&r, &what, &n, 100), 0);
  assert_int_equal(ph_r_str(&r, &name, &len, 100), 0);
  subscription *to = &l->to[name[0] - 'a'];
  if (is_text(what, n, "topic_missed")) {
    to->missed += r_number(&r);
    to->sure = false;
  } else if (is_text(what, n, "topic")) {
    uint64_t x = r_number(&r), publisher = x >> 32, number = x & UINT32_MAX;
    if (to->id && number <= to->last[publisher])
      fail_msg("message %d of %d comes after %d", (int)number, (int)publisher,
               (int)to->last[publisher]);
    to->last[publisher] = number;
    to->heard++;
  } else if (to->id && to->sure) {
    bool joined = is_text(what, n, "topic_joined");
    ph_r_skip(&r);
    uint64_t id = r_number(&r);
    if (!to->presence || to->seen[id] == joined)
      fail_msg("%d is told twice that %d has %s", to->id, (int)id, joined ? "joined" : "left");
    to->seen[id] = joined;
  }
}

static ph_run run(ph_sys *s, ph_proc *p) {
  listener *l = p->data;
  for (ph_msg *m; !l->idle && (m = ph_recv(p)); ph_msg_free(s, m)) hear(l, m);
  return PH_RUN_WAIT;
}

static void ended(ph_sys *, ph_proc *p, ph_bytes *) {
  ((listener *)p->data)->p = NULL;
}

static const ph_behaviour behaviour = {"listener", run, ended};

/* ---- What they do. Each may fail for lack of memory. */

static void begin(world *w, int node, int i) {
  listener *l = &w->at[node][i];
  memset(l, 0, sizeof *l);
  l->w = w;
  l->publisher = ++w->publishers;
  assert_true(w->publishers < IDS);
  l->p = ph_spawn(&w->s->n[node].node.sys, &behaviour, l);
}

static void look_around(world *w, int node, int topic, subscription *to) {
  ph_subscribers it = {0};
  memset(to->seen, 0, sizeof to->seen);
  while (ph_subscribers_next(topics_of(w, node), names[topic], 1, &it)) {
    ph_reader r;
    ph_reader_init(&r, it.info->data, it.info->len);
    uint64_t id = r_number(&r);
    to->seen[id] = id != (uint64_t)to->id;
  }
}

static void subscribe(world *w, int node, int i, int topic, bool presence, size_t limit) {
  listener *l = &w->at[node][i];
  subscription *to = &l->to[topic];
  bool again = to->id != 0;
  assert_true(++w->ids < IDS);
  uint8_t info[] = {0xcd, (uint8_t)(w->ids >> 8), (uint8_t)w->ids};
  ph_topic_options o = {.info = info, .n = sizeof info, .limit = limit, .presence = presence};
  if (ph_subscribe(topics_of(w, node), l->p, names[topic], 1, &o)) return;
  if (!again) memset(to, 0, sizeof *to);
  to->id = w->ids;
  /* What waits in its mailbox is older than what it sees now. */
  to->sure = presence && l->p->mailbox.count == 0;
  to->presence = presence;
  look_around(w, node, topic, to);
}

static void unsubscribe(world *w, int node, int i, int topic) {
  listener *l = &w->at[node][i];
  (void)ph_unsubscribe(topics_of(w, node), l->p, names[topic], 1);
  l->to[topic].id = 0;
  l->to[topic].sure = false;
}

static void publish(world *w, int node, int i, int topic) {
  listener *l = &w->at[node][i];
  uint64_t x = (uint64_t)l->publisher << 32 | ++l->published;
  uint8_t value[9] = {0xcf};
  for (int k = 0; k < 8; k++) value[8 - k] = (uint8_t)(x >> (8 * k));
  ph_publish(topics_of(w, node), names[topic], 1, value, sizeof value);
}

static void end(world *w, int node, int i) {
  ph_proc *p = w->at[node][i].p;
  ph_bytes *why = ph_reason_get(p->sys, PH_REASON_KILLED);
  (void)ph_signal(p->sys, 0, p->pid, why, true);
}

/* ---- What is true */

static int subscribed(const world *w, int topic, bool *is) {
  int count = 0;
  memset(is, 0, IDS * sizeof *is);
  for (int k = 0; k < NODES * PROCS; k++) {
    const listener *l = &w->at[k / PROCS][k % PROCS];
    if (!w->s->n[k / PROCS].up || !l->p || !l->to[topic].id) continue;
    is[l->to[topic].id] = true;
    count++;
  }
  return count;
}

static bool knows_all(const world *w, int node, int topic) {
  bool is[IDS];
  int left = subscribed(w, topic, is);
  ph_subscribers it = {0};
  while (ph_subscribers_next(topics_of(w, node), names[topic], 1, &it)) {
    ph_reader r;
    ph_reader_init(&r, it.info->data, it.info->len);
    if (!is[r_number(&r)]) return false;
    left--;
  }
  return left == 0;
}

static bool all_know_all(hs *s, void *arg) {
  const world *w = arg;
  for (int i = 0; i < s->count * TOPICS; i++)
    if (s->n[i / TOPICS].up && !knows_all(w, i / TOPICS, i % TOPICS)) return false;
  return true;
}

static void check_seen(const world *w, uint64_t seed) {
  bool is[IDS];
  for (int i = 0; i < NODES * PROCS * TOPICS; i++) {
    const listener *l = &w->at[i / TOPICS / PROCS][i / TOPICS % PROCS];
    const subscription *to = &l->to[i % TOPICS];
    if (!w->s->n[i / TOPICS / PROCS].up || !l->p || !to->sure) continue;
    subscribed(w, i % TOPICS, is);
    for (int id = 1; id <= w->ids; id++)
      if (to->seen[id] != (is[id] && id != to->id))
        fail_msg("seed %d: %d was told wrongly of %d", (int)seed, to->id, id);
  }
}

/* ---- Histories */

static world *world_new(uint64_t seed, int nodes, size_t window) {
  world *w = calloc(1, sizeof *w);
  assert_non_null(w);
  w->s = hs_new(seed);
  w->s->window = window;
  for (int i = 0; i < nodes; i++) {
    hs_add_bare(w->s);
    if (i > 0) hs_join(w->s, i, 0);
    for (int k = 0; k < PROCS; k++) begin(w, i, k);
  }
  return w;
}

static void world_free(world *w) {
  hs_free(w->s);
  free(w);
}

static void disturb(world *w, int node) {
  hs *s = w->s;
  int other = (int)te_below(&s->te, NODES);
  switch (te_below(&s->te, 6)) {
  case 0:
    hs_crash(s, node);
    break;
  case 1:
    if (other != node) hs_cut(s, node, other, true);
    break;
  case 2:
    hs_cut(s, node, other, false);
    break;
  case 3:
    if (other != node) ph_memnet_break(s->net, node, other);
    break;
  case 4:
    hs_away(s, node, te_below(&s->te, 3000));
    break;
  default:
    te_fail_in(&s->n[node].mem, 1 + (long)te_below(&s->te, 30));
  }
}

static void act(world *w, int node, int i) {
  te *t = &w->s->te;
  listener *l = &w->at[node][i];
  int topic = (int)te_below(t, TOPICS);
  if (!l->p) {
    begin(w, node, i);
    return;
  }
  switch (te_below(t, 8)) {
  case 0:
    end(w, node, i);
    break;
  case 1:
    unsubscribe(w, node, i, topic);
    break;
  case 2:
  case 3:
  case 4:
    subscribe(w, node, i, topic, te_below(t, 2), 1000);
    break;
  default:
    publish(w, node, i, topic);
  }
}

static void revive(world *w, int node) {
  hs_restart(w->s, node);
  hs_join(w->s, node, (node + 1) % NODES);
  for (int i = 0; i < PROCS; i++) begin(w, node, i);
}

static void settle(world *w) {
  for (int i = 0; i < NODES; i++) {
    for (int k = 0; k < NODES; k++)
      if (k != i) hs_cut(w->s, i, k, false);
    if (w->s->n[i].up) te_fail_in(&w->s->n[i].mem, 0);
    if (!w->s->n[i].up) revive(w, i);
  }
}

static void all_know_who_subscribes_after_any_faults(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(SEEDS); seed += te_stride()) {
    world *w = world_new(seed, NODES, 0);
    te *t = &w->s->te;
    for (int i = 0; i < STEPS; i++) {
      int node = (int)te_below(t, NODES);
      if (!w->s->n[node].up)
        revive(w, node);
      else if (te_below(t, 10) == 0)
        disturb(w, node);
      else
        act(w, node, (int)te_below(t, PROCS));
      hs_ms(w->s, te_below(t, 4) ? 0 : te_below(t, te_below(t, 10) ? 20 : 12000));
    }
    settle(w);
    if (!hs_until(w->s, all_know_all, w, 120000)) fail_msg("seed %d: they differ", (int)seed);
    hs_ms(w->s, 100);
    check_seen(w, seed);
    world_free(w);
  }
}

static bool all_have(hs *s, void *arg) {
  const world *w = arg;
  uint64_t published = 0;
  for (int i = 0; i < s->count * PROCS; i++) published += w->at[i / PROCS][i % PROCS].published;
  for (int i = 0; i < s->count * PROCS; i++) {
    const subscription *to = &w->at[i / PROCS][i % PROCS].to[0];
    if (to->heard + to->missed != published) return false;
  }
  return true;
}

/* The nodes stay in view of each other, but links break, and nodes are slow. */
static void each_message_arrives_or_is_counted(void **) {
  uint64_t missed = 0, heard = 0;
  for (uint64_t seed = 1; seed <= te_seeds(SEEDS); seed += te_stride()) {
    world *w = world_new(seed, 3, 10000);
    te *t = &w->s->te;
    for (int i = 0; i < 3 * PROCS; i++) subscribe(w, i / PROCS, i % PROCS, 0, false, 1000);
    assert_true(hs_until(w->s, all_know_all, w, 20000));
    for (int i = 0; i < STEPS; i++) {
      int node = (int)te_below(t, 3);
      uint64_t what = te_below(t, 20);
      if (what == 0) ph_memnet_break(w->s->net, node, (node + 1) % 3);
      if (what == 1) hs_away(w->s, node, te_below(t, 3000));
      for (uint64_t n = te_below(t, 20); n > 0; n--) publish(w, node, (int)te_below(t, PROCS), 0);
      hs_ms(w->s, te_below(t, 2) ? 0 : te_below(t, 50));
    }
    if (!hs_until(w->s, all_have, w, 60000)) fail_msg("seed %d: some are not counted", (int)seed);
    heard += w->at[0][0].to[0].heard;
    missed += w->at[0][0].to[0].missed;
    world_free(w);
  }
  assert_true(heard > 0 && missed > 0);
}

/* Node 1 stands still. Node 0 cannot remember all who have left since. */
static void away_for_long(bool breaks) {
  world *w = world_new(1, 2, 0);
  for (int i = 0; i < PROCS; i++) subscribe(w, 0, i, 0, false, 1000);
  subscribe(w, 1, 0, 0, true, 1000);
  assert_true(hs_until(w->s, all_know_all, w, 20000));
  hs_away(w->s, 1, 5000);
  unsubscribe(w, 0, 0, 0);
  ph_topic_options o = {.limit = 1};
  size_t before = w->s->n[0].mem.bytes;
  for (int i = 0; i < 300000; i++) {
    assert_int_equal(ph_subscribe(topics_of(w, 0), w->at[0][1].p, "other", 5, &o), 0);
    assert_true(ph_unsubscribe(topics_of(w, 0), w->at[0][1].p, "other", 5));
  }
  assert_in_range(w->s->n[0].mem.bytes - before, 0, 32 * 1024 * 1024);
  if (breaks) ph_memnet_break(w->s->net, 0, 1);
  assert_false(all_know_all(w->s, w));
  assert_true(hs_until(w->s, all_know_all, w, 20000));
  hs_ms(w->s, 100);
  check_seen(w, 1);
  world_free(w);
}

static void one_that_was_away_for_long_is_told_everything_anew(void **) {
  away_for_long(false);
  away_for_long(true);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(all_know_who_subscribes_after_any_faults),
      cmocka_unit_test(each_message_arrives_or_is_counted),
      cmocka_unit_test(one_that_was_away_for_long_is_told_everything_anew),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
