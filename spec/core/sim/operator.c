/* The profile `operator`: the manual's procedures on a cluster with or without a quorum strategy,
 * and storages with sync = "always", beside an observer.
 *
 * The operator replaces, forgets, renames, adds and removes members, and goes on in the millisecond
 * in which the manual allows that: when the node that it has started is ready, or when `phub
 * status` succeeds after a removal or an outage. All nodes may crash between two procedures, or in
 * the middle of one. Clients (clients.h) work all the time. Their history must be linearizable, and
 * no node may report a lost state. The operator sees only what hub.h and stats.h offer to a host.
 */
#include "clients.h"
#include "hub/reports/stats.h"

enum { OBSERVER = 0, SPARE_MEMBERS = 2, SERIES = 8, PATIENCE_MS = 120000, POLL_MS = 20 };
enum { REPEATS = 10, REPEAT_MS = 5000 };

typedef struct site {
  sim *s;
  hs *w;
  clients *clients;
  bool is_member[SIM_HOSTS];
  int names;   /* that were given so far */
  int subject; /* the node that a condition is about */
} site;

static int member_count(const site *o) {
  int n = 0;
  for (int i = 0; i < o->w->count; i++) n += o->is_member[i];
  return n;
}

static int draw_member(site *o) {
  for (;;) {
    int i = sim_below(o->s, o->w->count);
    if (o->is_member[i] && o->w->n[i].up) return i;
  }
}

/* ---- What the operator sees */

typedef bool condition(hs *w, void *site);

static bool sees(hs_node *n, const hs_node *other) {
  return ph_sys_node_named(&n->node.sys, other->name, strlen(other->name)) != NULL;
}

/* As /ready answers. A node looks for others until the nodes of its join list have answered. */
static bool is_ready(const site *o, int i) {
  hs_node *n = &o->w->n[i];
  for (int k = 0; k < o->w->count; k++)
    if (o->is_member[k] && o->w->n[k].up && !sees(n, &o->w->n[k])) return false;
  return !ph_hub_partitioned(n->hub) && !ph_hub_is_joining(n->hub) &&
         ph_hub_readiness(n->hub) == PH_READY;
}

static bool is_subject_ready(hs *, void *arg) {
  const site *o = arg;
  return is_ready(o, o->subject);
}

static bool are_all_ready(hs *w, void *arg) {
  const site *o = arg;
  for (int i = 0; i < w->count; i++)
    if (o->is_member[i] && !is_ready(o, i)) return false;
  return true;
}

/* `phub status` asks every node in view, and reports one that does not answer as a problem. */
static bool sees_silent_node(hs *w, int i) {
  for (int k = 0; k < w->count; k++)
    if (!w->n[k].up && sees(&w->n[i], &w->n[k])) return true;
  return false;
}

/* As `phub status` exits with 0. */
static bool has_no_problem(hs *w, void *arg) {
  const site *o = arg;
  for (int i = 0; i < w->count; i++) {
    ph_hub *h = w->n[i].hub;
    if (!o->is_member[i]) continue;
    if (sees_silent_node(w, i) || ph_hub_single_copies(h) || ph_hub_awaited(h, NULL)) return false;
    if (ph_hub_missing_voter(h, &(ph_index_iter){0}, &(ph_key){0})) return false;
  }
  return are_all_ready(w, arg);
}

static bool has_subject_stopped(hs *w, void *arg) {
  return w->n[((const site *)arg)->subject].stopped;
}

static bool are_probes_done(hs *, void *arg) {
  return !clients_probing(((site *)arg)->clients);
}

static bool never(hs *, void *) {
  return false;
}

/* ---- Time */

static bool run_until(site *o, condition *is_met, uint64_t ms) {
  for (uint64_t now = sim_now(o->s), end = now + PH_MS(ms); now < end; now = sim_now(o->s)) {
    uint64_t next = clients_step(o->clients);
    uint64_t slice_ms = ((next < end ? next : end) - now) / PH_MS(1) + 1;
    if (hs_until(o->w, is_met, o, slice_ms < POLL_MS ? slice_ms : POLL_MS)) return true;
  }
  return false;
}

static uint64_t draw_ms(site *o) {
  static const int most_ms[] = {1, 10, 50, 500, 4000};
  return (uint64_t)sim_below(o->s, most_ms[sim_below(o->s, 5)]);
}

static void linger(site *o) {
  (void)run_until(o, never, draw_ms(o));
}

static void await(site *o, condition *is_met, const char *what) {
  if (run_until(o, is_met, PATIENCE_MS)) return;
  clients_check_successes(o->clients);
  if (o->s->trace) hs_dump(o->w);
  sim_fail(o->s, "no progress: the operator has waited %d s for %s", PATIENCE_MS / 1000, what);
}

/* ---- Nodes */

static void start(site *o, int i) {
  hs_node *n = &o->w->n[i];
  TELL(o->s, i, "starts as %s", n->name);
  o->w->config.observes = i == OBSERVER;
  n->incarnation = ph_wall(&n->env) > n->incarnation ? ph_wall(&n->env) : n->incarnation;
  n->disk.ms = 10 * (uint64_t)sim_below(o->s, 3);
  hs_restart(o->w, i);
  for (int k = 0; k < o->w->count; k++)
    if (k != i && o->is_member[k]) hs_join(o->w, i, k);
}

static void check_reports(site *o, int i) {
  if (ph_hub_stats_of(o->w->n[i].hub)->lost_states == 0) return;
  clients_check_successes(o->clients);
  sim_fail(o->s, "node %d reports that acknowledged writes may be lost", i);
}

static void crash(site *o, int i) {
  TELL(o->s, i, "crashes");
  check_reports(o, i);
  clients_disconnect(o->clients, i);
  hs_crash(o->w, i);
}

static void leave(site *o, int i) {
  TELL(o->s, i, "leaves");
  check_reports(o, i);
  o->subject = i;
  hs_leave(o->w, i);
  await(o, has_subject_stopped, "a leave");
  clients_disconnect(o->clients, i);
  while (!hs_depart(o->w, i)) (void)run_until(o, never, 1);
}

static void take_down(site *o, int i) {
  clients_admit(o->clients, i, false);
  sim_below(o->s, 3) ? crash(o, i) : leave(o, i);
  linger(o);
}

/* The command is refused while the node is in view, and is then repeated. */
static void forget(site *o, int i) {
  const char *name = o->w->n[i].name;
  int at = sim_below(o->s, 3) ? draw_member(o) : OBSERVER;
  while (ph_node_forget(&o->w->n[at].node, name, strlen(name))) (void)run_until(o, never, POLL_MS);
  TELL(o->s, at, "forgets %s", name);
}

/* A crash may lose an order to forget. The operator then repeats it, as `phub status` advises. */
static void forget_listed(site *o) {
  hs_node *n = &o->w->n[draw_member(o)];
  char name[sizeof n->name];
  const char *awaited = ph_hub_awaited(n->hub, NULL);
  ph_key listed = {awaited, awaited ? strlen(awaited) : 0};
  if (!awaited && !ph_hub_missing_voter(n->hub, &(ph_index_iter){0}, &listed)) return;
  snprintf(name, sizeof name, "%.*s", (int)listed.n, (const char *)listed.p);
  if (ph_node_forget(&n->node, name, listed.n) == 0) TELL(o->s, n->host, "forgets %s again", name);
}

static void await_status(site *o) {
  for (int i = 0; i < REPEATS && !run_until(o, has_no_problem, REPEAT_MS); i++) forget_listed(o);
  await(o, has_no_problem, "`phub status` to succeed");
}

static void give_new_name(site *o, int i) {
  snprintf(o->w->n[i].name, sizeof o->w->n[i].name, "%c%d@sim", 'a' + sim_below(o->s, 26),
           (uint16_t)(SIM_HOSTS + o->names++));
}

static void empty_disk(site *o, int i) {
  TELL(o->s, i, "gets an empty disk");
  hs_disk_wipe(&o->w->n[i].disk);
}

/* The observer mostly stays, and so remembers what the members have forgotten. */
static void crash_all(site *o) {
  int hosts = o->w->count, first = sim_below(o->s, hosts);
  for (int i = 0; i < hosts; i++)
    if (o->is_member[i] || (i == OBSERVER && sim_below(o->s, 3) == 0)) crash(o, i);
  for (int k = 0; k < hosts; k++) {
    int i = (first + k) % hosts;
    if (o->w->n[i].up || !(o->is_member[i] || i == OBSERVER)) continue;
    linger(o);
    start(o, i);
  }
  await_status(o);
}

static void bring_up(site *o, int i) {
  o->is_member[i] = true;
  o->subject = i;
  start(o, i);
  if (sim_below(o->s, 5) == 0 && !run_until(o, is_subject_ready, draw_ms(o))) crash_all(o);
  await(o, is_subject_ready, "the readiness of a node");
  TELL(o->s, i, "is ready");
  clients_admit(o->clients, i, true);
}

/* ---- Procedures */

static void replace_disk(site *o) {
  int i = draw_member(o);
  take_down(o, i);
  empty_disk(o, i);
  bring_up(o, i);
}

static void forget_and_replace(site *o) {
  int i = draw_member(o);
  take_down(o, i);
  forget(o, i);
  linger(o);
  empty_disk(o, i);
  if (sim_below(o->s, 2)) give_new_name(o, i);
  bring_up(o, i);
}

static void rename_member(site *o) {
  int i = draw_member(o);
  take_down(o, i);
  give_new_name(o, i);
  bring_up(o, i);
}

static void add_member(site *o) {
  int i = OBSERVER + 1;
  while (i < o->w->count && o->is_member[i]) i++;
  if (i == o->w->count) return;
  empty_disk(o, i);
  if (sim_below(o->s, 2)) give_new_name(o, i);
  bring_up(o, i);
}

static void remove_member(site *o) {
  if (member_count(o) == o->s->nodes) return;
  int i = draw_member(o);
  take_down(o, i);
  o->is_member[i] = false;
  forget(o, i);
  await_status(o);
}

static void (*const procedures[])(site *) = {replace_disk,  replace_disk, forget_and_replace,
                                             rename_member, add_member,   remove_member,
                                             crash_all};

/* ---- A history */

static void verify(site *o) {
  clients_probe(o->clients);
  await(o, are_probes_done, "the clients' results");
  clients_check_successes(o->clients);
  await_status(o);
  o->s->sum->quiets++;
}

static void open_site(site *o) {
  for (int i = 0; i <= o->s->nodes + SPARE_MEMBERS; i++) {
    hs_crash(o->w, hs_add_bare(o->w));
    sim_place(o->s, i);
    o->is_member[i] = i != OBSERVER && i <= o->s->nodes;
  }
  for (int i = 0; i <= o->s->nodes; i++) start(o, i);
  await(o, are_all_ready, "the first start");
  for (int i = 0; i <= o->s->nodes; i++) clients_admit(o->clients, i, true);
  verify(o);
}

void sim_operator(sim *s) {
  sim_configure_durable(s);
  site o = {.s = s, .w = s->w, .clients = clients_new(s)};
  open_site(&o);
  for (int done = 1; done <= s->faults; done++) {
    clients_hurry(o.clients);
    procedures[sim_below(s, sizeof procedures / sizeof *procedures)](&o);
    s->sum->faults++;
    if (done % 2) clients_move_on(o.clients); /* which leaves idle states behind */
    if (done % SERIES == 0 || done == s->faults) verify(&o);
  }
  for (int i = 0; i < s->w->count; i++)
    if (s->w->n[i].up) crash(&o, i);
  clients_check_all(o.clients);
  clients_free(o.clients);
}
