/* Histories of clusters with storages: nodes crash one by one, in pairs and all at once, leave,
 * stand still and come back in any order, while disks are slow, fail or are replaced, and clients
 * go on.
 *
 * Each child is durable and counts its calls, and has one client. The check is exact
 * at every answer: the count is higher than the last one, and no higher than the calls that were
 * made. No child runs whose stop was answered, and at rest each one runs whose start was. With cuts
 * a stop is checked at rest only, since a minority may not have heard of it. If disks are written
 * at intervals, a crash may take the last answers back. In a third of the histories, the nodes pose
 * as the last release. */
#include "sim.h"

enum { KIDS = 12, CALL_MS = 3000, REST_MS = 90000, INTERVAL_MS = 1200, TOLD = 512, ROUNDS = 30 };

enum { SKEW_MS = 400 };
enum { COUNTS = 0x91, READS = 0xcc, UNHEEDED = 0xc0 }; /* calls are two bytes of msgpack */

typedef enum fate { STOPPED, RUNS, EITHER } fate;

typedef struct client {
  struct outages *o;
  int id;
  hs_call call;
  hs_call unheeded; /* It counts and gets no answer, and then `call` only reads. */
  uint64_t next_at; /* when it calls again, or gives up, ns */
  hs_op op;         /* a start or stop; op.op NULL: none */
  bool starts;
  fate fate;
  sim_num started;  /* the last acknowledged start since the cluster was at rest; counter 0: none */
  bool outlives;    /* a stop has missed such a start, which was behind a partition */
  uint64_t fate_at; /* since when, ns */
  uint64_t start;   /* sim_start_hash of the one that the counts are of */
  uint64_t calls;   /* that it has heard */
  uint64_t heard, from; /* the count and the start of the call under way */
  struct {
    uint64_t at, count;
  } told[TOLD]; /* the last answers, in a ring */
  size_t last;
} client;

typedef struct outages {
  sim *s;
  hs *w;
  bool cuts, calm; /* calm: no more starts and stops */
  bool leaves[SIM_HOSTS];
  uint64_t still_since[SIM_HOSTS]; /* ns */
  client clients[KIDS];
} outages;

static uint64_t told(const client *c) {
  return c->told[c->last % TOLD].count;
}

/* ---- Clients */

static void on_message(void *ctx, hs_kid *k, ph_msg *m) {
  outages *o = ctx;
  client *c = &o->clients[k->id];
  if (m->cls != PH_C_CALL) return;
  uint64_t start = sim_start_hash(k->proc->sys, k->num);
  if (start != c->start) {
    memset(c->told, 0, sizeof c->told);
    c->start = start;
    c->calls = k->heard;
  }
  c->calls += m->data[0] == COUNTS;
  k->heard += m->data[0] == COUNTS;
  if (k->heard > c->calls && o->w->always)
    sim_fail(o->s, "c%d counts %llu, and was called %llu times", c->id,
             (unsigned long long)k->heard, (unsigned long long)c->calls);
  if (c->call.busy && m->data[1] == c->call.value[1]) {
    c->heard = k->heard;
    c->from = start;
  }
  if (m->data[1] != UNHEEDED)
    ph_hub_reply(k->proc, m->ref, ph_msg_bytes(k->proc->sys, PH_C_REPLY, NULL, 0));
}

static void answered(hs_call *call) {
  client *c = call->ctx;
  sim *s = c->o->s;
  c->next_at = sim_now(s) + PH_MS(5 + sim_below(s, 60));
  TELL(s, call->node, "c%d answers %llu: %s", c->id, (unsigned long long)c->heard,
       call->err ? ph_err_code(call->err) : "ok");
  if (call->err || c->from != c->start) return;
  s->sum->heard++;
  if (c->heard < told(c) + (call->value[0] == COUNTS))
    sim_fail(s, "c%d has told %llu, and now %llu", c->id, (unsigned long long)told(c),
             (unsigned long long)c->heard);
  if (c->heard <= told(c)) return;
  c->last++;
  c->told[c->last % TOLD].at = sim_now(s);
  c->told[c->last % TOLD].count = c->heard;
}

static void on_kid(void *ctx, hs_kid *k, const ph_bytes *ended) {
  outages *o = ctx;
  TELL(o->s, k->n->host, "c%d %s", k->id, ended ? "has ended" : "runs");
  if (o->s->trace && !ended) sim_replicas_trace(o->s, k->id);
  if (!ended && o->clients[k->id].fate == STOPPED && !o->cuts)
    sim_fail(o->s, "c%d was stopped, and runs on node %d", k->id, k->n->host);
}

static void on_note(void *ctx, hs_node *, const char *what, const char *, size_t) {
  sim_count(((outages *)ctx)->s, what);
}

static void on_log(void *ctx, hs_node *n, int level, const char *line) {
  const outages *o = ctx;
  if (o->s->trace && level < PH_LOG_DEBUG) sim_say(o->s, n->host, "| %s", line);
}

/* A node with a new disk knows no better than to begin a cluster of its own: it gets no clients. */
static bool serves(const outages *o, int i) {
  const hs_node *n = &o->w->n[i];
  return n->up && n->hub && !o->leaves[i] && n->away <= sim_now(o->s) &&
         sim_cluster_of(n->hub) == o->s->founded;
}

static int some(outages *o, bool (*fits)(const outages *o, int i)) { /* -1: there is none */
  int first = sim_below(o->s, o->w->count);
  for (int k = 0; k < o->w->count; k++)
    if (fits(o, (first + k) % o->w->count)) return (first + k) % o->w->count;
  return -1;
}

/* A stop ends only the starts that its side knows (doc/hubs/hub_guarantees.md). */
static void follow_starts(client *c) {
  const hs_node *n = &c->o->w->n[c->op.node];
  if (c->starts) {
    c->started = (sim_num){.id = c->id, .counter = c->op.base, .incarnation = n->incarnation};
    snprintf(c->started.name, sizeof c->started.name, "%s", n->name);
  } else if (c->started.counter && n->hub) {
    c->outlives |= !sim_holds(n->hub, &c->started, true) && !sim_holds(n->hub, &c->started, false);
  }
}

static void op_over(client *c) {
  sim *s = c->o->s;
  bool done = c->op.done && !c->op.cut_off, ok = done && c->op.ok[0] == 1;
  TELL(s, c->op.node, "%s of c%d: %s", c->starts ? "start" : "stop", c->id, ok ? "ok" : "failed");
  c->fate = !ok ? EITHER : c->starts ? RUNS : STOPPED;
  c->fate_at = sim_now(s);
  if (ok && c->o->cuts) follow_starts(c);
  s->sum->acts++;
  hs_op_end(&c->op);
  c->op.op = NULL;
}

/* After an answer that says nothing, a start may still come from any disk: such a child is left
 * alone until all is at rest. */
static void start_or_stop(client *c, int node) {
  if (c->fate == EITHER) return;
  c->starts = c->fate == STOPPED;
  c->fate = EITHER;
  TELL(c->o->s, node, "%s c%d", c->starts ? "starts" : "stops", c->id);
  assert_int_equal(c->starts ? hs_start(c->o->w, node, &c->op, c->id, 1, "ok", "permanent")
                             : hs_stop(c->o->w, node, &c->op, c->id, 1),
                   0);
}

static void client_step(client *c) {
  outages *o = c->o;
  sim *s = o->s;
  if (c->op.op && c->op.done) op_over(c);
  if (sim_now(s) < c->next_at) return;
  hs_call_cancel(&c->call);
  hs_call_cancel(&c->unheeded);
  int node = some(o, serves);
  c->next_at = sim_now(s) + PH_MS(node < 0 ? 50 : CALL_MS);
  if (node < 0) return;
  bool may = !o->calm && !c->op.op && (!o->cuts || hs_formed(o->w, NULL));
  if (may && sim_below(s, c->fate == STOPPED ? 60 : 200) == 0) start_or_stop(c, node);
  uint8_t number = (c->call.value[1] + 1) & 127;
  bool reads = sim_below(s, 3) == 0;
  c->call = c->unheeded =
      (hs_call){.s = o->w, .node = node, .id = c->id, .value = {COUNTS, UNHEEDED}};
  if (reads) hs_call_begin(&c->unheeded);
  c->call.value[0] = reads ? READS : COUNTS;
  c->call.value[1] = number;
  c->call.over = answered;
  c->call.ctx = c;
  s->sum->msgs++;
  hs_call_begin(&c->call);
}

/* ---- Nodes */

/* A hub begins no write while its Lua stands still. */
static bool is_behind(const outages *o, int i) {
  return o->w->n[i].away + PH_MS(INTERVAL_MS) > sim_now(o->s);
}

static void crash(outages *o, int i) {
  sim *s = o->s;
  if (i < 0 || !o->w->n[i].up) return;
  uint64_t worked = is_behind(o, i) ? o->still_since[i] : sim_now(s);
  TELL(s, i, "is down");
  for (client *c = o->clients; c < o->clients + KIDS; c++) {
    if (c->call.node != i) continue;
    hs_call_cancel(&c->call);
    hs_call_cancel(&c->unheeded);
  }
  hs_crash(o->w, i);
  o->leaves[i] = false;
  for (client *c = o->clients; c < o->clients + KIDS; c++) {
    if (c->op.op && c->op.node == i) {
      c->op.cut_off = true;
      op_over(c);
    }
    if (o->w->always) continue;
    while (told(c) && c->told[c->last % TOLD].at + PH_MS(INTERVAL_MS) > worked)
      c->told[c->last-- % TOLD].count = 0;
    if (c->fate_at + PH_MS(INTERVAL_MS) > worked) c->fate = EITHER;
  }
}

static void step(outages *o) {
  for (int i = 0; i < o->w->count; i++)
    if (o->leaves[i] && o->w->n[i].stopped) crash(o, i);
  for (int id = 0; id < KIDS; id++) client_step(&o->clients[id]);
}

static void run(outages *o, uint64_t ms) {
  for (uint64_t slice; ms > 0; ms -= slice) {
    slice = ms > 1000 ? 20 : ms > 5 ? 5 : ms;
    step(o);
    hs_ms(o->w, slice);
  }
}

/* Mostly a short one: what matters happens within milliseconds of a fault. */
static void pause_some(outages *o) {
  static const int most[] = {1, 3, 10, 40, 300, 2500};
  run(o, (uint64_t)sim_below(o->s, 1 + most[sim_below(o->s, 6)]));
  ph_memnet_advance(o->w->net, sim_now(o->s) + (uint64_t)sim_below(o->s, 500000));
}

static bool is_up(const outages *o, int i) {
  return o->w->n[i].up;
}

static bool is_down(const outages *o, int i) {
  return !o->w->n[i].up;
}

static void meet_all(outages *o, int i) {
  ph_memnet_skew(o->w->net, i, sim_below(o->s, SKEW_MS));
  o->w->n[i].disk.ms = (uint64_t)sim_below(o->s, 3) * 5;
  for (int k = 0; k < o->w->count; k++)
    if (k != i && is_up(o, k)) hs_join(o->w, i, k);
}

static void restart(outages *o, int i) {
  if (i < 0) return;
  TELL(o->s, i, "starts again");
  hs_restart(o->w, i);
  meet_all(o, i);
}

static void leave(outages *o, int i) {
  if (i < 0 || !is_up(o, i) || o->leaves[i]) return;
  TELL(o->s, i, "leaves");
  o->leaves[i] = true;
  hs_leave(o->w, i);
}

static void for_all(outages *o, void (*what)(outages *o, int i)) {
  int first = sim_below(o->s, o->w->count), slowly = sim_below(o->s, 2);
  for (int k = 0; k < o->w->count; k++) {
    what(o, (first + k) % o->w->count);
    if (slowly) pause_some(o);
  }
}

/* ---- At rest */

static bool rests(outages *o) {
  for (int i = 0; i < o->w->count; i++) {
    const ph_hub *h = sim_hub(o->s, i);
    if (o->leaves[i] || (h && !sim_replicas_are_complete(h))) return false;
  }
  for (int id = 0; id < KIDS; id++)
    if (o->clients[id].op.op) return false;
  return hs_quiet(o->w, NULL);
}

static void come_to_rest(outages *o) {
  o->calm = true;
  for (int ms = 0; !rests(o); ms += 100) {
    if (ms > REST_MS) {
      hs_dump(o->w);
      sim_fail(o->s, "no rest, though all nodes that were needed are back");
    }
    run(o, 100);
  }
  o->calm = false;
}

static void judge(outages *o) {
  run(o, 100);
  for (int i = 0; i < o->w->count; i++)
    PH_EACH(const hs_kid, k, &o->w->n[i].kids, list) {
      const client *c = &o->clients[k->id];
      if (sim_start_hash(k->proc->sys, k->num) == c->start && k->heard < told(c))
        sim_fail(o->s, "c%d has told %llu, and knows of %llu", c->id, (unsigned long long)told(c),
                 (unsigned long long)k->heard);
    }
  for (client *c = o->clients; c < o->clients + KIDS; c++) {
    if (c->outlives && c->fate == STOPPED) c->fate = EITHER;
    c->outlives = false;
    c->started.counter = 0;
    for (int i = 0; c->fate == STOPPED && i < o->w->count; i++) {
      bool long_ago = c->fate_at + PH_MS(INTERVAL_MS) < sim_now(o->s);
      if (sim_replica_without_child(o->s, i, c->id) && long_ago)
        sim_fail(o->s, "node %d keeps a state of c%d, which was stopped", i, c->id);
    }
    if (c->op.op) continue;
    fate is = o->w->runs[c->id] ? RUNS : STOPPED;
    if (c->fate != EITHER && c->fate != is)
      sim_fail(o->s, "c%d was %s", c->id,
               is == RUNS ? "stopped, and runs" : "started, and is gone");
    c->fate = is;
  }
}

static void all_come_back(outages *o) {
  TELL(o->s, -1, "all come back");
  sim_heal(o->s);
  for (int i = 0; i < o->w->count; i++) o->w->n[i].disk.fails = 0;
  do {
    pause_some(o);
    restart(o, some(o, is_down));
  } while (some(o, is_down) >= 0 || memchr(o->leaves, true, sizeof o->leaves));
  for (int i = 0; i < o->w->count; i++) meet_all(o, i);
  come_to_rest(o);
  run(o, INTERVAL_MS);
  come_to_rest(o);
  judge(o);
  o->s->sum->quiets++;
}

/* ---- Faults */

static void fault(outages *o) {
  sim *s = o->s;
  int i = some(o, is_up), what = sim_below(s, 20);
  s->sum->faults++;
  if (what < 5) {
    crash(o, i);
  } else if (what < 12) {
    restart(o, some(o, is_down));
  } else if (what < 13) {
    for_all(o, crash);
  } else if (what < 15) {
    leave(o, i);
  } else if (what < 16) {
    for_all(o, leave);
  } else if (what < 17 && o->w->count < s->limit) {
    TELL(s, o->w->count, "is new");
    meet_all(o, hs_add_alone(o->w));
  } else if (what < 18 && i >= 0) {
    TELL(s, i, "stands still");
    if (!is_behind(o, i)) o->still_since[i] = sim_now(s);
    hs_away(o->w, i, (uint64_t)sim_below(s, 3000));
  } else if (o->cuts && i >= 0) {
    bool on = !sim_is_cut(s);
    for (int k = 0; on && k < o->w->count; k++) sim_cut(s, i, k, true), sim_cut(s, k, i, true);
    if (!on) sim_heal(s);
    run(o, (uint64_t)sim_below(s, 4000));
  }
  pause_some(o);
}

/* From rest. Two disks have all that was told, so one may be lost with the power. */
static void disk_is_lost(outages *o) {
  int i = some(o, is_up);
  if (!o->w->always) return;
  for (int k = 0; k < o->w->count; k++) crash(o, k);
  TELL(o->s, i, "gets a new disk");
  hs_disk_wipe(&o->w->n[i].disk);
}

/* From rest. Operations and calls fail if no disk takes them, and the others are safe. */
static void disks_fail(outages *o) {
  for (int i = 0; i < o->w->count; i++) {
    o->w->n[i].disk.fails = sim_below(o->s, 2) && o->w->always ? PH_EDISKFULL : 0;
    if (o->w->n[i].disk.fails) TELL(o->s, i, "has a full disk");
  }
  run(o, (uint64_t)sim_below(o->s, 3000));
  bool power = sim_below(o->s, 2);
  for (int k = 0; power && k < o->w->count; k++) crash(o, k);
}

/* From rest. It comes back all the same, with what it has started. The survivor of
 * two nodes has no majority, and comes to rest only once the other is forgotten. */
static void is_forgotten(outages *o) {
  int i = some(o, is_up);
  bool loses_majority = o->w->count == 2;
  crash(o, i);
  run(o, 4000);
  if (!loses_majority) come_to_rest(o);
  TELL(o->s, i, "is forgotten");
  const char *name = o->w->n[i].name;
  assert_int_equal(ph_node_forget(&o->w->n[some(o, is_up)].node, name, strlen(name)), 0);
  come_to_rest(o);
  o->calm = true;
  run(o, 100);
  hs_ms(o->w, 90000);
  o->calm = false;
}

void sim_outages(sim *s) {
  static void (*const from_rest[])(outages *) = {disk_is_lost, disk_is_lost, disks_fail,
                                                 is_forgotten};
  outages *o = calloc(1, sizeof *o);
  hs *w = s->w;
  hs_init_sized(w, ph_hash64(s->seed), s->limit, KIDS);
  *o = (outages){.s = s, .w = w, .cuts = s->weather & SIM_CUTS};
  w->hooks =
      (hs_hooks){.ctx = o, .kid = on_kid, .message = on_message, .log = on_log, .note = on_note};
  w->hb_timeout = 2000;
  w->durable = w->disks = true;
  w->always = sim_below(s, 4) > 0;
  w->releases_behind = s->seed % 3 == 0;
  hs_options.check_existing = false;
  for (int i = 0; i < s->nodes; i++) meet_all(o, hs_add_alone(w));
  for (int id = 0; id < KIDS; id++) o->clients[id] = (client){.o = o, .id = id, .fate = EITHER};
  assert_true(hs_until(w, hs_formed, NULL, REST_MS));
  s->founded = sim_cluster_of(w->n[0].hub);
  hs_start_all(w, 0, 0, KIDS, "ok");
  all_come_back(o);
  for (int done = 0; done < s->faults; done++) {
    fault(o);
    if (sim_below(s, ROUNDS) != 0) continue;
    all_come_back(o);
    from_rest[sim_below(s, 4)](o);
    all_come_back(o);
  }
  all_come_back(o);
  for (int i = 0; i < w->count; i++) crash(o, i);
  free(o);
}
