/* The world's nodes as a history treats them: those that are paused wake in time, those that leave
 * are gone when they have left. */
#include "sim.h"

enum {
  LEAVE_MS = 20000,
  STILL_MS = 5000,
  BLOCKS_RARELY = 200,
  NOTICE_MS = 100,  /* after a fault a node may still be in view */
  JOINING = 1 << 30 /* a request that nobody else makes */
};

bool sim_able(const sim *s, int i) {
  const hs_node *n = &s->w->n[i];
  return n->up && !n->paused && n->hub && !n->hub->life.stops && n->away <= sim_now(s) &&
         s->n[i].joined;
}

static int host_named(const sim *s, const char *name) {
  int k = 0;
  while (k < s->w->count && strcmp(s->w->n[k].name, name) != 0) k++;
  return k;
}

/* May host k count as dead to host i? It has ended, is stopped or cut off, or was so: then it left
 * the view (`last`) before the last fault, and i has yet to meet it again. */
static bool seems_dead(const sim *s, int i, int k, uint64_t last) {
  const hs_node *n = &s->w->n[k];
  return !n->up || n->paused || s->cut[i][k] || s->cut[k][i] ||
         last < s->fault_at + PH_MS(NOTICE_MS);
}

/* There is nobody that it could meet. */
static bool is_last(const sim *s, int i) {
  for (int k = 0; k < s->w->count; k++)
    if (k != i && s->w->n[k].up && !(sim_hub(s, k) && !sim_member(s, k))) return false;
  return sim_member(s, i) && s->w->n[i].hub->view.settled;
}

/* To one process the incarnations of a name only grow, until the newest is forgotten. While that
 * counts as dead an older one may come, but none that it has replaced. */
static void check_comes(sim *s, int i, int k) {
  const sim_seen *x = &s->seen[i];
  const char *name = s->w->n[k].name;
  uint64_t kept = 10 * PH_MS(s->w->hb_timeout); /* as in core/cluster/view.c */
  int newer = x->in[k] < x->newest[k] ? hs_node_at(s->w, name, x->newest[k]) : -1;
  bool dead = x->in[k] != x->before[k] && newer >= 0 && seems_dead(s, i, newer, x->last[k]);
  if (newer >= 0 && sim_now(s) < x->last[k] + kept && !dead)
    sim_fail(s, "node %d has %s of %llx in view, after %llx", i, name, (unsigned long long)x->in[k],
             (unsigned long long)x->newest[k]);
}

static void look_view(sim *s, int i) {
  const ph_hub *h = sim_hub(s, i);
  sim_seen *x = &s->seen[i];
  if (h && (h->members.others > 0 || is_last(s, i))) s->n[i].joined = true;
  if (h && s->n[i].joined) sim_release(s, i);
  if (h && h->view.agreed) s->n[i].agreed_at = sim_now(s);
  if (h && h->view.hash == x->view && s->w->n[i].away <= sim_now(s)) x->awake = sim_now(s);
  if (!h || (h->view.hash == x->view && x->by == s->w->n[i].incarnation)) return;
  if (x->by != s->w->n[i].incarnation) *x = (sim_seen){.by = s->w->n[i].incarnation};
  x->view = h->view.hash;
  uint64_t before[SIM_HOSTS];
  memcpy(before, x->in, sizeof before);
  memset(x->in, 0, sizeof x->in);
  for (int k = 0; k < s->w->count; k++)
    if (before[k] && before[k] == x->newest[k]) x->last[k] = x->awake;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    int k = m->phase == PH_INCLUDED ? host_named(s, m->node->name) : s->w->count;
    if (k == s->w->count) continue;
    x->in[k] = m->node->incarnation;
    if (x->in[k] != before[k]) check_comes(s, i, k);
    if (x->in[k] <= x->newest[k]) continue;
    x->before[k] = x->newest[k];
    x->newest[k] = x->in[k];
  }
}

int sim_ables(const sim *s) {
  int n = 0;
  for (int i = 0; i < s->w->count; i++) n += sim_able(s, i) && sim_member(s, i);
  return n;
}

int sim_some(sim *s) {
  int n = 0;
  for (int i = 0; i < s->w->count; i++) n += sim_able(s, i);
  if (n == 0) return -1;
  n = sim_below(s, n);
  for (int i = 0;; i++)
    if (sim_able(s, i) && n-- == 0) return i;
}

int sim_running(sim *s) {
  int id = sim_below(s, SIM_IDS);
  for (int i = sim_below(s, 8) ? SIM_IDS : 0; i > 0 && !s->w->runs[id]; i--)
    id = (id + 1) % SIM_IDS;
  return id;
}

bool sim_is_cut(const sim *s) {
  for (int a = 0; a < s->w->count; a++)
    for (int b = 0; b < s->w->count; b++)
      if (s->cut[a][b]) return true;
  return false;
}

bool sim_whole(const sim *s) {
  for (int i = 0; i < s->w->count; i++) {
    const hs_node *n = &s->w->n[i];
    if (n->up && (n->paused || n->away > sim_now(s) || n->slowness)) return false;
  }
  return !sim_is_cut(s);
}

bool sim_calm(sim *s) {
  uint64_t seen = 2 * PH_MS(s->w->hb_timeout); /* in that time it shows which are broken */
  if (!s->calm && !s->oom && sim_now(s) > s->fault_at + seen && sim_whole(s))
    s->calm = hs_formed(s->w, NULL);
  return s->calm;
}

void sim_fault(sim *s) {
  s->fault_at = sim_now(s);
  s->calm = false;
  s->fault_count++;
  sim_msgs_doubt(s, -1);
}

/* ---- Leaving */

static void leave_over(sim *s, int i) {
  sim_durable_left(s, i);
  sim_node *x = &s->n[i];
  *x = (sim_node){.wake = x->wake};
}

/* How many of those in its view live: to whom it can leave what it knows. One that is cut off from
 * it, and has never answered, does not count. */
static size_t heirs(const sim *s, int i) {
  size_t count = 0;
  PH_EACH(const ph_member, m, &s->w->n[i].hub->members.all, all) {
    int at = m->phase != PH_ABSENT ? hs_node_at(s->w, m->node->name, m->node->incarnation) : -1;
    if (at < 0 || !sim_member(s, at)) continue;
    count += m->phase != PH_UNKNOWN || !(s->cut[i][at] || s->cut[at][i]);
  }
  return count;
}

/* Is there another hub in view of that node, whose own has ended? */
static bool sees_hubs(const sim *s, const hs_node *n) {
  const ph_sys *sys = &n->node.sys;
  for (uint32_t k = 0; k < sys->node_count; k++) {
    const ph_nodeent *e = sys->nodes[k];
    int at = e->peer ? hs_node_at(s->w, e->name, e->incarnation) : -1;
    if (at >= 0 && sim_member(s, at)) return true;
  }
  return false;
}

/* The last fault, or when the last node that stood still went on: one that has joined meanwhile,
 * and has not met it, waits for it, and a leave for both. */
static uint64_t well_since(const sim *s) {
  uint64_t at = s->fault_at;
  for (int i = 0; i < s->w->count; i++)
    if (s->w->n[i].up && s->w->n[i].away > at) at = s->w->n[i].away;
  return at;
}

static void count_heirs(sim *s, int i) {
  const hs_node *n = &s->w->n[i];
  if (!s->n[i].leave_at || n->paused) return;
  if (n->hub)
    s->n[i].heirs = heirs(s, i);
  else if (!sees_hubs(s, n)) /* it was the last of them that it waited for */
    s->n[i].heirs = 0;
}

static void leave_step(sim *s, int i) {
  sim_node *x = &s->n[i];
  hs_node *n = &s->w->n[i];
  uint64_t now = sim_now(s), well = well_since(s), since = x->leave_at > well ? x->leave_at : well;
  uint64_t last = since + PH_MS(LEAVE_MS + s->w->config.shutdown_timeout);
  if (n->paused) return;
  /* A start that never ends is waited for, but not for ever. It may hold up others elsewhere. */
  if ((n->hub && (n->hub->children.starting > 0 || !sim_roomy(s))) || (n->stopped && !x->departing))
    x->starts_at = now;
  if (x->starts_at > since) since = x->starts_at;
  if ((now > since + PH_MS(LEAVE_MS) || now > last) && sim_whole(s)) {
    hs_dump(s->w);
    sim_fail(s, "node %d (%s) does not end its leave, %.1f s after the last fault", i, n->name,
             (double)(now - s->fault_at) / 1e9);
  }
  if (!n->stopped) return;
  if (!x->departing) {
    uint64_t took = (sim_now(s) - x->leave_at) / PH_MS(1);
    if (took > s->sum->longest_leave_ms) s->sum->longest_leave_ms = took;
    TELL(s, i, "its hub has left%s", x->departs ? ", the node leaves" : "");
    sim_left(s, i);
    x->departing = true;
    x->leave_at = sim_now(s);
    s->w->touched = true;
  }
  if (x->departs) {
    sim_msgs_gone(s, i);
    if (!hs_depart(s->w, i)) return;
    TELL(s, i, "the node has left");
  }
  leave_over(s, i);
  s->w->touched = true;
}

/* what is under way to the others is lost */
static void links_break(sim *s, int i) {
  TELL(s, i, "its links break");
  sim_fault(s);
  for (int k = 0; k < s->w->count; k++)
    if (k != i && s->w->n[k].up) ph_memnet_break(s->w->net, i, k);
}

/* what it knows it has to tell before it goes */
static void heir_leaves(sim *s) {
  int i = s->heir;
  s->heir = -1;
  if (!(s->weather & SIM_LEAVES) || s->resting) return;
  if (!sim_able(s, i) || s->n[i].leave_at || sim_ables(s) < 2) return;
  sim_count(s, "the only node that knows of a start leaves");
  if (s->weather & SIM_BREAKS && sim_below(s, 2)) links_break(s, i);
  sim_leave(s, i, sim_below(s, 2));
}

/* Whoever was told that it runs may tell others, and these ask for it before they have heard. */
static void ask_for_started(sim *s) {
  int id = s->asked, node = s->resting ? -1 : sim_some(s);
  s->asked = -1;
  if (node >= 0) sim_call(s, node, id);
}

static void step(sim *s) {
  uint64_t now = sim_now(s);
  s->ending = -1;
  if (s->kill) {
    s->kill = false;
    if (sim_able(s, s->kill_host)) {
      sim_count(s, "a node killed as an answer comes");
      sim_crash(s, s->kill_host);
      s->w->touched = true;
    }
  }
  sim_durable_step(s);
  sim_endings_step(s);
  if (s->heir >= 0) heir_leaves(s);
  if (s->asked >= 0) ask_for_started(s);
  for (int i = 0; i < s->w->count; i++) count_heirs(s, i); /* sim_left reads those of all nodes */
  for (int i = 0; i < s->w->count; i++) {
    sim_node *x = &s->n[i];
    if (x->wake && x->wake <= now) {
      TELL(s, i, "wakes");
      bool alone = x->alone == s->fault_count;
      x->wake = 0;
      sim_fault(s);
      x->alone = alone ? s->fault_count : 0;
      hs_pause(s->w, i, false);
      s->w->touched = true;
    }
    if (x->leave_at) leave_step(s, i);
    look_view(s, i);
  }
}

typedef struct waits {
  sim *s;
  bool (*cond)(hs *w, void *arg);
  void *arg;
} waits;

static bool step_until(hs *w, void *arg) {
  const waits *x = arg;
  step(x->s);
  return !w->touched && x->cond && x->cond(w, x->arg);
}

static uint64_t next_wake(const sim *s) {
  uint64_t next = PH_NEVER;
  for (int i = 0; i < s->w->count; i++)
    if (s->n[i].wake && s->n[i].wake < next) next = s->n[i].wake;
  return next;
}

bool sim_until(sim *s, bool (*cond)(hs *w, void *arg), void *arg, uint64_t ms) {
  waits x = {s, cond, arg};
  uint64_t end = sim_now(s) + PH_MS(ms);
  do {
    uint64_t wake = next_wake(s), to = wake < end ? wake : end, now = sim_now(s);
    if (hs_until(s->w, step_until, &x, to > now ? (to - now + 999999) / 1000000 : 0)) return true;
  } while (sim_now(s) < end);
  return false;
}

void sim_run(sim *s, uint64_t ms) {
  (void)sim_until(s, NULL, NULL, ms);
}

/* ---- What happens to nodes */

static void ends(sim *s, int i) {
  sim_durable_crash(s, i);
  sim_rare_crash(s, i);
  sim_lost(s, i);
  s->losses++;
  sim_fault(s);
  s->ending = i;
}

void sim_crash(sim *s, int i) {
  TELL(s, i, "crashes");
  sim_msgs_gone(s, i);
  ends(s, i);
  hs_crash(s->w, i);
  s->ending = -1;
  s->n[i] = (sim_node){.joined = false};
}

void sim_place(sim *s, int i) {
  uint64_t us = (uint64_t)s->far_us;
  for (int k = 0; k < i; k++) ph_memnet_delay(s->w->net, i, k, us / 4, us);
}

/* a process that starts now is newer than all of its name before, whatever its host */
uint64_t sim_newest(const sim *s, const char *name) {
  uint64_t most = 0;
  for (int k = 0; k < s->w->count; k++) {
    const hs_node *o = &s->w->n[k];
    if (strcmp(o->name, name) == 0 && o->incarnation > most) most = o->incarnation;
  }
  return most;
}

void sim_meet(sim *s, int i, int to) {
  static const char target[] = "seeds:1";
  if (!(s->weather & SIM_SEEDS)) {
    hs_join(s->w, i, to);
    return;
  }
  int err = ph_memnet_name(s->w->net, "seeds", &to, 1);
  assert_int_equal(err, 0);
  while ((err = ph_cluster_command(s->w->n[i].c, PH_CMD_JOIN, 0, 0, target, strlen(target))))
    assert_int_equal(err, PH_ENOMEM); /* some allocation was to fail */
}

static void keep_role(sim *s, int i) {
  if (s->weather & SIM_QUORUM) s->w->config.observes = i >= s->nodes;
}

void sim_restart(sim *s, int i, int to) {
  keep_role(s, i);
  s->w->n[i].incarnation = sim_newest(s, s->w->n[i].name);
  hs_restart(s->w, i);
  sim_process(s, i);
  sim_propose(s, i);
  if (to >= 0) sim_meet(s, i, to);
  TELL(s, i, "starts again and joins %d", to);
}

static int add_host(sim *s, int to) {
  keep_role(s, s->w->count);
  int i = hs_add_alone(s->w);
  sim_process(s, i);
  sim_place(s, i);
  sim_propose(s, i);
  sim_meet(s, i, to);
  TELL(s, i, "is new and joins %d", to);
  return i;
}

int sim_join(sim *s, int to) {
  return s->w->count < s->limit ? add_host(s, to) : -1;
}

int sim_add_observer(sim *s, int to) {
  return s->w->count < s->nodes + SIM_OBSERVER_HOSTS ? add_host(s, to) : -1;
}

void sim_leave(sim *s, int i, bool node) {
  TELL(s, i, "%s leaves", node ? "the node" : "its hub");
  te_fail_in(&s->w->n[i].mem, 0);
  s->n[i].leave_at = sim_now(s);
  s->n[i].departs = node;
  sim_durable_leave(s, i);
  hs_leave(s->w, i);
}

void sim_hub_free(sim *s, int i) {
  TELL(s, i, "its hub ends at once");
  ends(s, i);
  hs_hub_free(s->w, i);
  s->ending = -1;
  s->n[i] = (sim_node){.wake = s->n[i].wake};
}

void sim_hub_new(sim *s, int i) {
  TELL(s, i, "has a hub again");
  s->came_at = sim_now(s);
  te_fail_in(&s->w->n[i].mem, 0);
  keep_role(s, i);
  hs_hub(s->w, i);
  sim_propose(s, i);
}

void sim_pause(sim *s, int i, uint64_t ms) {
  TELL(s, i, "is stopped for %.3f s", (double)ms / 1e3);
  bool calm = sim_calm(s);
  s->n[i].wake = sim_now(s) + PH_MS(ms);
  hs_pause(s->w, i, true);
  sim_fault(s);
  s->n[i].alone = calm ? s->fault_count : 0;
}

void sim_cut(sim *s, int a, int b, bool on) {
  if (a == b || s->cut[a][b] == on) return;
  TELL(s, a, "%s %d (%s)", on ? "is cut from speaking to" : "speaks again to", b, s->w->n[b].name);
  s->cut[a][b] = on;
  hs_cut_way(s->w, a, b, on);
  sim_fault(s);
}

void sim_heal(sim *s) {
  for (int a = 0; a < s->w->count; a++)
    for (int b = 0; b < s->w->count; b++) sim_cut(s, a, b, false);
}

void sim_release(sim *s, int i) {
  if (!s->n[i].held) return;
  s->n[i].held = false;
  ph_node_event(&s->w->n[i].node, PH_EV_CONNECTED, JOINING, 0, NULL, 0);
}

int sim_twin(sim *s, int of, bool held) {
  if (s->w->count >= s->limit) return -1;
  const hs_node *n = &s->w->n[of];
  int to = sim_some(s);
  if (to < 0 || to == of) return -1;
  int i = hs_add_named(s->w, n->name, sim_newest(s, n->name) + 1);
  if (held) assert_int_equal(ph_node_joining(&s->w->n[i].node, JOINING), 0);
  s->n[i].held = held;
  hs_hub(s->w, i);
  sim_process(s, i);
  sim_place(s, i);
  sim_propose(s, i);
  sim_meet(s, i, to);
  TELL(s, i, "comes under the name of %d and joins %d", of, to);
  sim_fault(s);
  return i;
}

int sim_new_seed(sim *s) {
  if (s->w->count >= s->limit) return -1;
  int i = hs_add_alone(s->w);
  sim_process(s, i);
  sim_place(s, i);
  sim_propose(s, i);
  sim_meet(s, i, i);
  s->calm = false; /* such nodes may find each other before the others find them */
  TELL(s, i, "is new, and waits to be found");
  return i;
}

/* ---- What the world tells */

/* The start function does not come back for a while, in the middle of its hub's turn. */
static void stand_still(sim *s, const hs_node *n, int id) {
  uint64_t ms = 1 + (uint64_t)sim_below(s, STILL_MS);
  TELL(s, n->host, "stands still for %.3f s in the start function of c%d", (double)ms / 1e3, id);
  sim_count(s, "a start function stands still");
  sim_fault(s);
  hs_away(s->w, n->host, ms + 1); /* so that its next turn does not begin before this one ends */
  s->start_blocks = true;
  hs_ms(s->w, ms);
  s->start_blocks = false;
  hs_away(s->w, n->host, 0);
}

static void on_begins(void *ctx, hs_node *n, int id, ph_number num) {
  sim *s = ctx;
  sim_begins(s, n, id, num);
  /* One at a time: time passes inside of it, so another one would end first. */
  if (s->weather & SIM_BLOCKS && !s->resting && !s->start_blocks &&
      sim_below(s, BLOCKS_RARELY) == 0)
    stand_still(s, n, id);
  sim_why_begins(s, n, id);
}

static void on_message(void *ctx, hs_kid *k, ph_msg *m) {
  sim_endings_reads(ctx, k, m);
  if (((sim *)ctx)->lobbies && k->id >= SIM_IDS + SIM_STATIC)
    sim_lobby_hears(ctx, k, m);
  else
    sim_heard(ctx, k, m);
}

static void on_done(void *ctx, hs_op *o) {
  sim_op_done(ctx, o);
}

static void on_replaced(void *ctx, hs_node *n) {
  sim *s = ctx;
  TELL(s, n->host, "was replaced, its hub ends");
  sim_durable_crash(s, n->host);
  sim_count(s, "a replaced node ends its hub");
  sim_lost(s, n->host);
  s->losses++;
  sim_fault(s);
  s->ending = n->host;
  s->n[n->host] = (sim_node){.wake = s->n[n->host].wake};
}

static void on_note(void *ctx, hs_node *n, const char *what, const char *about, size_t len) {
  sim *s = ctx;
  sim_count(s, what);
  if (strcmp(what, SIM_MERGES) == 0) sim_merges(s, n, about, len);
  if (strcmp(what, SIM_MERGES) == 0) sim_msgs_split(s, hs_id_of(about, len));
  if (strcmp(what, "unread mail goes back to its sender") == 0)
    sim_msgs_back(s, n->host, hs_id_of(about, len));
  if (strcmp(what, SIM_FORWARDS) == 0) sim_msgs_forwarded(s, n->host, hs_id_of(about, len));
  if (strcmp(what, SIM_PUT_OFF) == 0) sim_why_put_off(s, n, hs_id_of(about, len));
  if (strcmp(what, SIM_MOVES) == 0) sim_moves(s, n, about, len);
  if (strcmp(what, SIM_DROPPED) == 0 && hs_id_of(about, len) < SIM_IDS)
    s->dropped[hs_id_of(about, len)] = true;
  if (strcmp(what, SIM_REVIVED) == 0) sim_revived(s, n, hs_id_of(about, len));
  if (strcmp(what, SIM_STAYS) == 0) s->began_at[hs_id_of(about, len)] = sim_now(s);
  TELL(s, n->host, "* %s%s%.*s", what, len ? ": " : "", (int)len, about ? about : "");
}

static void on_log(void *ctx, hs_node *n, int level, const char *line) {
  sim *s = ctx;
  if (s->trace) sim_say(s, n->host, "| %s", line);
  if (level == PH_LOG_ERROR && strstr(line, "most members are gone for good"))
    s->majority_lost = true;
  if (level == PH_LOG_ERROR && strstr(line, "had gone on without this node"))
    for (int id = 0; id < SIM_IDS; id++) { /* the writes under the roster that gives way */
      s->dropped[id] = true;
      s->told[id].count = 0;
    }
  /* No simulated node sends anything malformed. */
  if (level <= PH_LOG_WARN && strstr(line, ph_err_text(PH_EMALFORMED)))
    sim_fail(s, "node %d logs: %s", n->host, line);
}

static void on_kid(void *ctx, hs_kid *k, const ph_bytes *ended) {
  sim *s = ctx;
  sim_num *x = s->ending == k->n->host ? NULL : sim_num_of(s, k->n, k->id, k->num);
  sim_why_kid(s, k, ended);
  if (!ended) {
    TELL(s, k->n->host, "c%d runs, by %s %llx", k->id, x ? x->name : "?",
         (unsigned long long)k->num.counter);
    sim_quorum_begins(s, k);
    sim_endings_begins(s, k);
    if (x) x->ran = true;
    if (x || k->id >= SIM_IDS) s->began_at[k->id] = sim_now(s);
    return;
  }
  TELL(s, k->n->host, "c%d has ended%s", k->id, k->ends ? ", by itself" : "");
  sim_finale_ended(s, k, ended);
  if (x && k->n->hub && ph__is_ended(k->n->hub, k->num)) x->has_ended = true;
  if (k->ends && k->id < SIM_IDS) s->states[k->id] = (sim_state){0}; /* its state goes with it */
  if (!k->ends || !x || !k->n->hub) return;
  if (k->restart == PH_RESTART_PERMANENT ||
      (k->restart == PH_RESTART_TRANSIENT && !ph_reason_clean(ended)))
    return;
  sim_shaken(s, k->id);
  s->told[k->id] = (sim_told){0};
  sim_own_end(s, k);
}

void sim_hooks(sim *s) {
  s->w->hooks = (hs_hooks){.ctx = s,
                           .begins = on_begins,
                           .kid = on_kid,
                           .message = on_message,
                           .done = on_done,
                           .replaced = on_replaced,
                           .note = on_note,
                           .is_idle = sim_is_idle,
                           .log = on_log};
}
