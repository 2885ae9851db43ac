/* The profile `linearizable`: clusters with a quorum strategy and storages with sync = "always".
 *
 * Clients (clients.h) work all the time, through members and observers. Meanwhile nodes crash,
 * pause, stall, leave, join and are drained, disks are slow, the network is partitioned, and
 * `leases = false` comes and goes. After each series of faults all nodes come back. Then every
 * operation must get a definite result again, and the whole history must be linearizable. Nothing
 * is excused.
 *
 * The profile `linearizable-divergence` has no quorum strategy. There a refusal may be out of date,
 * and only the successes are judged.
 *
 * The profile `database` has a database instead, which fails too, and in half of its histories no
 * quorum strategy.
 *
 * This file and clients.c use only what hub.h offers to a host. */
#include "clients.h"

enum { SERIES = 15, RECOVERY_MS = 120000, POLL_MS = 20, MOVE_MS = 5000, SKEW_MS = 2000 };
enum { PIECE_BYTES = 4 }; /* two of the records in clients.c */
enum { NEW_MEMBERS = 2, OBSERVERS = 2 };

typedef struct machine {
  bool observes, leaves, retired; /* retired: it has left for good */
  bool joining;                   /* a new member that no recovery has found in the cluster yet */
  bool draining, drained, pinning;
  uint64_t wakes_at; /* ns, while it is paused */
  ph_drain drain;
  ph_pin pin;
} machine;

typedef struct cluster {
  sim *s;
  hs *w;
  clients *clients;
  machine machines[SIM_HOSTS];
  unsigned enabled; /* a bit for each entry of `faults` that this seed has */
  int victim;       /* the node to crash before time moves on; -1: none */
} cluster;

typedef bool node_test(const cluster *c, int i);

static bool is_up(const cluster *c, int i) {
  return c->w->n[i].up;
}

static bool is_down(const cluster *c, int i) {
  return !is_up(c, i) && !c->machines[i].retired;
}

static bool is_member(const cluster *c, int i) {
  return !c->machines[i].observes && !c->machines[i].retired;
}

static bool is_observer(const cluster *c, int i) {
  return c->machines[i].observes;
}

static bool is_leaving(const cluster *c, int i) {
  return c->machines[i].leaves;
}

static bool is_active(const cluster *c, int i) {
  const hs_node *n = &c->w->n[i];
  return n->up && !n->paused && n->away <= sim_now(c->s) && !is_leaving(c, i);
}

static bool is_active_member(const cluster *c, int i) {
  return is_active(c, i) && is_member(c, i);
}

static int count(const cluster *c, node_test *test) {
  int n = 0;
  for (int i = 0; i < c->w->count; i++) n += test(c, i);
  return n;
}

/* A random node that passes the test; -1: there is none. */
static int draw_node(cluster *c, node_test *test) {
  int n = count(c, test), skip = n ? sim_below(c->s, n) : 0;
  for (int i = 0; i < c->w->count; i++)
    if (test(c, i) && skip-- == 0) return i;
  return -1;
}

/* ---- Nodes */

/* The node is new, or has restarted. Its list of nodes to join names the established members. */
static void boot(cluster *c, int i) {
  ph_memnet_skew(c->w->net, i, sim_below(c->s, SKEW_MS));
  c->w->n[i].disk.ms = 5 * (uint64_t)sim_below(c->s, 3);
  for (int k = 0; k < c->w->count; k++)
    if (k != i && is_member(c, k) && !c->machines[k].joining) hs_join(c->w, i, k);
}

static int add_node(cluster *c, bool observes) {
  c->w->config.observes = observes;
  int i = hs_add_alone(c->w);
  TELL(c->s, i, "is a new %s", observes ? "observer" : "member");
  c->machines[i].observes = observes;
  sim_place(c->s, i);
  clients_admit(c->clients, i, true);
  return i;
}

static void restart(cluster *c, int i) {
  TELL(c->s, i, "restarts");
  c->w->config.observes = c->machines[i].observes;
  hs_restart(c->w, i);
  boot(c, i);
}

static void wake(cluster *c, int i) {
  if (!c->w->n[i].paused) return;
  TELL(c->s, i, "wakes");
  hs_pause(c->w, i, false);
}

static void crash(cluster *c, int i) {
  if (!is_up(c, i)) return;
  wake(c, i);
  TELL(c->s, i, "crashes");
  clients_disconnect(c->clients, i);
  hs_crash(c->w, i);
  c->machines[i].leaves = c->machines[i].drained = false;
}

static void leave(cluster *c, int i) {
  if (!is_active(c, i)) return;
  TELL(c->s, i, "leaves");
  c->machines[i].leaves = true;
  hs_leave(c->w, i);
}

static void finish_leave(cluster *c, int i) {
  clients_disconnect(c->clients, i);
  if (!hs_depart(c->w, i)) return;
  TELL(c->s, i, "has left");
  c->machines[i].leaves = c->machines[i].drained = false;
}

/* ---- Time */

static bool has_victim(hs *, void *arg) {
  return ((const cluster *)arg)->victim >= 0;
}

static void run(cluster *c, uint64_t ms) {
  uint64_t end = sim_now(c->s) + PH_MS(ms);
  do {
    uint64_t now = sim_now(c->s);
    for (int i = 0; i < c->w->count; i++) {
      if (c->machines[i].wakes_at <= now) wake(c, i);
      if (is_leaving(c, i) && c->w->n[i].stopped && !c->w->n[i].paused) finish_leave(c, i);
    }
    uint64_t next = clients_step(c->clients);
    if (next > end) next = end;
    uint64_t slice_ms = next > now ? (next - now + PH_MS(1) - 1) / PH_MS(1) : 0;
    if (hs_until(c->w, has_victim, c, slice_ms < POLL_MS ? slice_ms : POLL_MS)) crash(c, c->victim);
    c->victim = -1;
  } while (sim_now(c->s) < end);
}

/* Often only milliseconds, so that the next fault meets the reaction to the last one. */
static void run_a_while(cluster *c) {
  static const int most_ms[] = {2, 10, 50, 500, 3000, 8000};
  run(c, (uint64_t)sim_below(c->s, 1 + most_ms[sim_below(c->s, 6)]));
}

/* ---- Faults. Each gets a node that passes its test. */

static void crash_all(cluster *c, int first) {
  bool slowly = sim_below(c->s, 2);
  for (int k = 0; k < c->w->count; k++) {
    crash(c, (first + k) % c->w->count);
    if (slowly) run(c, (uint64_t)sim_below(c->s, 20));
  }
}

static void crash_and_restart(cluster *c, int i) {
  crash(c, i);
  run(c, (uint64_t)sim_below(c->s, 50));
  restart(c, i);
}

static void restart_all(cluster *c, int i) {
  for (; i >= 0; i = draw_node(c, is_down)) restart(c, i);
}

static void crash_all_and_restart_majority(cluster *c, int first) {
  crash_all(c, first);
  while (2 * count(c, is_active_member) <= count(c, is_member)) restart(c, draw_node(c, is_down));
  run(c, (uint64_t)sim_below(c->s, MOVE_MS));
}

/* Mostly the node of the child that has replied, else that of the caller. */
static void choose_victim(void *ctx, int node, int id) {
  cluster *c = ctx;
  c->victim = node;
  for (int i = 0; i < c->w->count; i++)
    if (c->w->live[i][id] && sim_below(c->s, 4)) c->victim = i;
}

static void crash_at_reply(cluster *c, int) {
  clients_on_reply(c->clients, choose_victim, c);
}

static uint64_t draw_duration(cluster *c) {
  static const int most_ms[] = {300, 3000, 12000};
  return 1 + (uint64_t)sim_below(c->s, most_ms[sim_below(c->s, 3)]);
}

static void pause_node(cluster *c, int i) {
  uint64_t ms = draw_duration(c);
  TELL(c->s, i, "is paused for %.3f s", (double)ms / 1e3);
  c->machines[i].wakes_at = sim_now(c->s) + PH_MS(ms);
  hs_pause(c->w, i, true);
}

static void stall(cluster *c, int i) {
  uint64_t ms = draw_duration(c);
  TELL(c->s, i, "is stalled for %.3f s", (double)ms / 1e3);
  hs_away(c->w, i, ms);
}

static void partition(cluster *c, int) {
  if (sim_below(c->s, 2)) sim_heal(c->s);
  sim_draw_cut(c->s);
}

static void silence(cluster *c, int i) {
  for (int k = 0; k < c->w->count; k++) {
    sim_cut(c->s, i, k, true);
    sim_cut(c->s, k, i, true);
  }
}

static void slow_down_disk(cluster *c, int i) {
  uint64_t ms = 100 + (uint64_t)sim_below(c->s, 3000);
  TELL(c->s, i, "its disk takes %.3f s", (double)ms / 1e3);
  c->w->n[i].disk.least_ms = ms;
}

/* Nodes get the new setting when they next start, so other faults meet a mixed cluster. */
static void switch_leases(cluster *c, int) {
  c->w->config.waives_leases ^= true;
  TELL(c->s, -1, "nodes start with leases = %s", c->w->config.waives_leases ? "false" : "true");
}

/* The operator does not wait long for a node that other faults keep from leaving. */
static void roll_out_leases(cluster *c, int first) {
  switch_leases(c, first);
  for (int k = 0; k < c->w->count; k++) {
    int i = (first + k) % c->w->count;
    if (!is_active_member(c, i)) continue;
    leave(c, i);
    for (int ms = 0; is_up(c, i) && ms < MOVE_MS; ms += POLL_MS) run(c, POLL_MS);
    if (is_down(c, i)) restart(c, i);
    run_a_while(c);
  }
}

static void heal(cluster *c, int) {
  sim_heal(c->s);
}

static void break_link(cluster *c, int i) {
  int other = draw_node(c, is_up);
  TELL(c->s, i, "its link to %d breaks", other);
  if (other != i) ph_memnet_break(c->w->net, i, other);
}

static void delay_link(cluster *c, int i) {
  int other = draw_node(c, is_up);
  uint64_t us = 200 + (uint64_t)sim_below(c->s, sim_below(c->s, 2) ? 5000 : 100000);
  TELL(c->s, i, "is %.3f ms from %d", (double)us / 1e3, other);
  ph_memnet_delay(c->w->net, i, other, us / 4, us);
}

static void add_member(cluster *c, int) {
  if (c->w->count - count(c, is_observer) == c->s->nodes + NEW_MEMBERS) return;
  int added = add_node(c, false);
  c->machines[added].joining = true;
  boot(c, added);
}

static void add_observer(cluster *c, int) {
  if (count(c, is_observer) < OBSERVERS) boot(c, add_node(c, true));
}

static void on_drained(ph_drain *d) {
  PH_CONTAINER(d, machine, drain)->draining = false;
}

static void drain_or_undrain(cluster *c, int i) {
  machine *m = &c->machines[i];
  hs_node *n = &c->w->n[i];
  if (m->drained) {
    TELL(c->s, i, "is undrained");
    ph_hub_undrain(n->hub);
    m->drained = false;
  } else if (!m->draining) {
    TELL(c->s, i, "is drained");
    m->drain = (ph_drain){.done = on_drained};
    m->drained = m->draining = ph_hub_drain(n->hub, ph_due(&n->env, MOVE_MS), &m->drain) == 0;
  }
}

static hs_kid *draw_kid(cluster *c, int i) {
  hs_kid *drawn = NULL;
  int seen = 0;
  PH_EACH(hs_kid, k, &c->w->n[i].kids, list)
    if (sim_below(c->s, ++seen) == 0) drawn = k;
  return drawn;
}

static void on_pinned(ph_pin *p) {
  PH_CONTAINER(p, machine, pin)->pinning = false;
}

static void migrate_child(cluster *c, int i) {
  machine *m = &c->machines[i];
  hs_node *n = &c->w->n[i];
  const hs_kid *k = draw_kid(c, i);
  if (!k || m->pinning) return;
  char id[16];
  size_t len = (size_t)snprintf(id, sizeof id, "c%d", k->id);
  const char *to = c->w->n[draw_node(c, is_member)].name;
  TELL(c->s, i, "migrates %s to %s", id, to);
  m->pin = (ph_pin){.done = on_pinned};
  m->pinning = ph_hub_pin(n->hub, id, len, to, strlen(to), ph_due(&n->env, MOVE_MS), &m->pin) == 0;
}

static void crash_child(cluster *c, int i) {
  hs_kid *k = draw_kid(c, i);
  if (!k) return;
  TELL(c->s, i, "c%d crashes", k->id);
  hs_kid_end(k, "oops");
}

static bool has_database(const cluster *c, int i) {
  return c->w->database && is_up(c, i);
}

static void mend_database(cluster *c, int) {
  TELL(c->s, -1, "the database works");
  *ph_memdb_faults_of(c->w->database) = (ph_memdb_faults){0};
}

static void stop_database(cluster *c, int) {
  TELL(c->s, -1, "the database stops");
  ph_memdb_faults_of(c->w->database)->is_down = true;
}

static void disturb_database(cluster *c, int) {
  int percent = 1 + sim_below(c->s, 40);
  TELL(c->s, -1, "the database fails for %d %% of its requests", percent);
  ph_memdb_faults_of(c->w->database)->unreliable = percent / 100.0;
}

static void cut_database(cluster *c, int i) {
  TELL(c->s, i, "is cut off from the database");
  ph_memdb_faults_of(c->w->database)->is_cut[c->w->n[i].host] = true;
}

static void cancel_commits(cluster *c, int) {
  int percent = 1 + sim_below(c->s, 40);
  TELL(c->s, -1, "the database warns about %d %% of its commits", percent);
  ph_memdb_faults_of(c->w->database)->warns = percent / 100.0;
}

static void add_pooler(cluster *c, int) {
  TELL(c->s, -1, "the database is behind a pooler");
  ph_memdb_faults_of(c->w->database)->is_pooled = true;
}

static void spoil_row(cluster *c, int i) {
  static const char *const names[] = {"healthy", "locked", "failing", "unsavable", "unreadable"};
  const hs_kid *k = draw_kid(c, i);
  if (!k) return;
  char id[16];
  size_t len = (size_t)snprintf(id, sizeof id, "c%d", k->id);
  ph_memdb_row condition = (ph_memdb_row)sim_below(c->s, sizeof names / sizeof *names);
  if (ph_memdb_set_row(ph_memdb_faults_of(c->w->database), (ph_key){id, len}, condition))
    TELL(c->s, -1, "the row of %s is %s", id, names[condition]);
}

static const struct fault {
  void (*inject)(cluster *c, int i);
  node_test *test;
  int weight;
  bool optional; /* a third of the seeds do without it */
} faults[] = {
    {crash, is_up, 3, true},
    {crash_at_reply, is_up, 3, true},
    {crash_and_restart, is_up, 2, true},
    {crash_all, is_up, 1, true},
    {crash_all_and_restart_majority, is_up, 1, true},
    {leave, is_active, 3, true},
    {restart, is_down, 10, false},
    {restart_all, is_down, 5, false},
    {pause_node, is_active, 4, true},
    {stall, is_active, 2, true},
    {partition, is_up, 6, true},
    {silence, is_up, 2, true},
    {slow_down_disk, is_active_member, 2, true},
    {switch_leases, is_up, 1, true},
    {roll_out_leases, is_up, 1, true},
    {heal, is_up, 3, false},
    {break_link, is_up, 2, true},
    {delay_link, is_up, 2, true},
    {add_member, is_up, 1, true},
    {add_observer, is_up, 2, true},
    {drain_or_undrain, is_active_member, 2, true},
    {migrate_child, is_active_member, 2, true},
    {crash_child, is_active_member, 1, true},
    {mend_database, has_database, 5, false},
    {stop_database, has_database, 1, true},
    {disturb_database, has_database, 4, true},
    {cut_database, has_database, 4, true},
    {cancel_commits, has_database, 2, true},
    {add_pooler, has_database, 2, true},
    {spoil_row, has_database, 12, true},
};
enum { FAULT_KINDS = sizeof faults / sizeof *faults };

static int weight_now(const cluster *c, int kind) {
  return c->enabled >> kind & 1 && count(c, faults[kind].test) ? faults[kind].weight : 0;
}

/* Clients are busiest just before and after a fault. */
static void inject_fault(cluster *c) {
  int sum = 0, kind = 0;
  clients_hurry(c->clients);
  run(c, (uint64_t)sim_below(c->s, 8));
  for (int k = 0; k < FAULT_KINDS; k++) sum += weight_now(c, k);
  for (int at = sim_below(c->s, sum); at >= weight_now(c, kind); kind++) at -= weight_now(c, kind);
  faults[kind].inject(c, draw_node(c, faults[kind].test));
  clients_hurry(c->clients);
  c->s->sum->faults++;
}

/* ---- Recovery */

static bool is_incomplete(const cluster *c, int i) {
  int seen = 0;
  if (c->machines[i].retired) return false;
  for (const ph_nodeent *n = NULL; (n = ph_hub_next_member(c->w->n[i].hub, n));) seen++;
  return seen != count(c, is_member);
}

/* What the cluster has yet to do, as text; NULL: nothing. */
typedef const char *obstacle(cluster *c);

static const char *leaves_obstacle(cluster *c) {
  return count(c, is_leaving) ? "a leave" : NULL;
}

static const char *members_obstacle(cluster *c) {
  return count(c, is_incomplete) ? "a node's list of members" : NULL;
}

/* After a full outage, a node whose disk has missed a leave waits for the leaver. The operator then
 * does what the log says. A child that waits for the leaver gets no such help. */
static void forget_retired(cluster *c, int i) {
  hs_node *n = &c->w->n[i];
  for (const char *name = NULL; ph_hub_restores(n->hub) && (name = ph_hub_awaited(n->hub, name));)
    for (int k = 0; k < c->w->count; k++) {
      const char *leaver = c->w->n[k].name;
      if (!c->machines[k].retired || strcmp(name, leaver) != 0) continue;
      TELL(c->s, i, "forgets %s", leaver);
      (void)ph_node_forget(&n->node, leaver, strlen(leaver));
      return;
    }
}

static const char *probes_obstacle(cluster *c) {
  for (int i = 0; i < c->w->count; i++)
    if (is_member(c, i)) forget_retired(c, i);
  return clients_probing(c->clients);
}

static void await(cluster *c, obstacle *what) {
  for (uint64_t end = sim_now(c->s) + PH_MS(RECOVERY_MS); what(c); run(c, POLL_MS)) {
    if (sim_now(c->s) < end) continue;
    clients_check_successes(c->clients);
    if (c->s->trace) hs_dump(c->w);
    sim_fail(c->s, "no progress: %s is not complete %d s after the faults ended", what(c),
             RECOVERY_MS / 1000);
  }
}

static void end_faults(cluster *c) {
  TELL(c->s, -1, "all faults end");
  clients_on_reply(c->clients, NULL, NULL);
  if (c->w->database) mend_database(c, 0);
  sim_heal(c->s);
  for (int i = 0; i < c->w->count; i++) {
    wake(c, i);
    c->w->n[i].away = c->w->n[i].disk.least_ms = 0;
    sim_place(c->s, i);
  }
  restart_all(c, draw_node(c, is_down));
  await(c, leaves_obstacle);
  restart_all(c, draw_node(c, is_down));
}

static void recover(cluster *c) {
  uint64_t from = sim_now(c->s);
  end_faults(c);
  await(c, members_obstacle);
  for (int i = 0; i < c->w->count; i++) {
    c->machines[i].joining = false;
    clients_admit(c->clients, i, !c->machines[i].retired);
  }
  clients_probe(c->clients);
  await(c, probes_obstacle);
  clients_check_successes(c->clients);
  uint64_t took = (sim_now(c->s) - from) / PH_MS(1);
  if (took > c->s->sum->slowest_quiet_ms) c->s->sum->slowest_quiet_ms = took;
  c->s->sum->quiets++;
}

/* A member leaves the healthy cluster for good, so no later recovery may need its storage. */
static void retire_member(cluster *c) {
  int i = draw_node(c, is_member);
  leave(c, i);
  TELL(c->s, i, "will not come back");
  c->machines[i].retired = true;
  await(c, leaves_obstacle);
}

/* ---- A history */

static void on_kid(void *ctx, hs_kid *k, const ph_bytes *ended) {
  TELL((sim *)ctx, k->n->host, "c%d %s", k->id, ended ? "has ended" : "runs");
}

static void on_log(void *ctx, hs_node *n, int, const char *line) {
  sim *s = ctx;
  if (s->trace) sim_say(s, n->host, "| %s", line);
}

static void on_note(void *ctx, hs_node *n, const char *what, const char *about, size_t len) {
  sim_count(ctx, what);
  TELL((sim *)ctx, n->host, "* %s: %.*s", what, (int)len, about ? about : "");
}

static void choose_strategy(sim *s, ph_kind kind, const char *const *choices, int n) {
  const char *chosen = choices[sim_below(s, n)];
  TELL(s, -1, "strategy %s", chosen);
  hs_strategy(s->w, kind, chosen);
}

void sim_configure_durable(sim *s) {
  static const char *const migrations[] = {"cold_swap", "hot_swap", "cold_swap handover=true",
                                           "hot_swap handover=true"};
  static const char *const distributions[] = {"consistent_hashing", "consistent_hashing",
                                              "centralized_load_balancer push_interval=1000"};
  static const char *const synchronizations[] = {"pubsub", "pubsub sync_interval=2000",
                                                 "gossip recipients=1 sync_interval=2000"};
  char fixed[64], majority[64];
  snprintf(fixed, sizeof fixed, "static_quorum quorum_size=%d startup_confirm=true",
           s->nodes / 2 + 1);
  snprintf(majority, sizeof majority, "majority_quorum initial_cluster_size=%d", s->nodes);
  const char *const quorums[] = {fixed, majority, "dynamic_quorum quorum_size=51"};
  hs_init_sized(s->w, ph_hash64(s->seed), s->nodes + NEW_MEMBERS + OBSERVERS, CLIENTS_IDS);
  s->w->hooks =
      (hs_hooks){.ctx = s, .kid = on_kid, .is_idle = sim_is_idle, .log = on_log, .note = on_note};
  s->w->hb_timeout = 2000;
  s->w->config.waives_leases = sim_below(s, 3) > 0;
  TELL(s, -1, "leases = %s", s->w->config.waives_leases ? "false" : "true");
  s->w->durable = s->w->has_join_lists = true;
  s->w->config.founding_timeout = UINT64_MAX; /* or empty nodes could found a second cluster */
  s->w->disks = s->w->always = !(s->weather & SIM_DATABASE);
  if (s->w->disks && sim_below(s, 2)) s->w->config.founding_size = (uint32_t)s->nodes;
  if (!s->w->disks) hs_database(s->w, s->seed);
  s->w->has_actors = s->w->database && s->seed % 4 < 3;
  if (s->seed % 3 == 0) s->w->piece_bytes = PIECE_BYTES;
  if (s->seed % 2) sim_sleep_enable(s);
  s->far_us = sim_below(s, 3) ? 200 : 5000;
  s->sides_deny = s->weather == SIM_DIVERGENCE || (s->weather == SIM_OPERATOR && s->seed % 5 < 2);
  if (!s->sides_deny && (s->w->disks || sim_below(s, 2)))
    choose_strategy(s, PH_PARTITION_TOLERANCE, quorums, 3);
  choose_strategy(s, PH_MIGRATION, migrations, 4);
  choose_strategy(s, PH_DISTRIBUTION, distributions, 3);
  choose_strategy(s, PH_SYNCHRONIZATION, synchronizations, 3);
}

void sim_linearizable(sim *s) {
  sim_configure_durable(s);
  cluster *c = calloc(1, sizeof *c);
  *c = (cluster){.s = s, .w = s->w, .clients = clients_new(s), .victim = -1};
  for (int kind = 0; kind < FAULT_KINDS; kind++) {
    if (faults[kind].test == has_database && !s->w->database) continue;
    if (!faults[kind].optional || sim_below(s, 3)) c->enabled |= 1u << kind;
  }
  for (int i = 0; i < s->nodes; i++) (void)add_node(c, false);
  for (int i = 0; i < s->nodes; i++) boot(c, i);
  if (sim_below(s, 2)) recover(c); /* else the first faults meet the founding */
  for (int done = 1; done <= s->faults; done++) {
    inject_fault(c);
    run_a_while(c);
    if (done % SERIES && done < s->faults) continue;
    recover(c);
    clients_move_on(c->clients);
    if (count(c, is_member) > s->nodes && done < s->faults && sim_below(s, 2)) retire_member(c);
  }
  for (int i = 0; i < s->w->count; i++) crash(c, i);
  clients_check_all(c->clients);
  clients_free(c->clients);
  free(c);
}
