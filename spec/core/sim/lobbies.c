/* Lobbies: children that start when a guest wants to enter, and end by themselves when the last one
 * has left, while nodes join, leave and die. Nobody who enters may get an error, no lobby may run
 * by two starts, and none may be left.
 *
 * What a lobby knows is kept here, as if it had a database: so it goes on after a crash.
 *
 * A crash may lose a cast. It may also leave an empty lobby that last ran on that node, was
 * started for that cast, or ran on both sides of a partition. */
#include "sim.h"

enum {
  FIRST = SIM_IDS + SIM_STATIC,
  LOBBIES = 6,
  GUESTS = 40,
  LEAVES = 64, /* beside the number of a guest */
  EVENINGS = 6,
  OPEN_MS = 1000,
  STILL_MS = 2000, /* less than it takes until a start is asked for again */
  BUSY_MS = 100,   /* a node's Lua, at times */
  HEAR_MS = 20000,
  CLOSE_MS = 60000
};

typedef struct guest {
  hs_call call;
  uint64_t since; /* it calls, ns */
  bool inside;    /* or about to enter, or unsure about that */
  bool has_left;  /* its call repeats a leave that took effect, so the lobby need not wait for it */
} guest;

typedef struct lobby {
  uint64_t in;       /* a bit for each guest */
  uint64_t heard_at; /* anything, ns */
  int host;          /* where that was */
  int knocks;        /* casts that need it, which it has yet to hear */
  bool may_stay;     /* after a crash: see after_crash */
} lobby;

struct sim_lobbies {
  sim *s;
  guest guests[GUESTS];
  lobby at[LOBBIES];
  bool crashed, closing;
};

/* Is it here or elsewhere by another start, too? */
static bool runs_twice(const sim *s, const hs_kid *k) {
  for (int i = 0; i < s->w->count; i++)
    PH_EACH(const hs_kid, x, &s->w->n[i].kids, list)
      if (x->id == k->id && x->num.counter != k->num.counter && !x->proc->killed) return true;
  return false;
}

/* A guest may wait long, behind others who each find the lobby empty. But not for nothing. */
static void check_waits(struct sim_lobbies *l, int id) {
  uint64_t now = sim_now(l->s), before = l->at[id - FIRST].heard_at;
  if (l->crashed || now < before + PH_MS(STILL_MS)) return;
  for (const guest *g = l->guests; g < l->guests + GUESTS; g++)
    if (g->call.busy && g->call.id == id && now > g->since + PH_MS(STILL_MS))
      sim_fail(l->s, "a guest of node %d waits, and c%d hears nothing", g->call.node, id);
}

void sim_lobby_hears(sim *s, hs_kid *k, const ph_msg *m) {
  if (m->cls != PH_C_CALL && m->cls != PH_C_CAST) return;
  lobby *x = &s->lobbies->at[k->id - FIRST];
  check_waits(s->lobbies, k->id);
  x->heard_at = sim_now(s);
  x->host = k->n->host;
  x->may_stay |= s->lobbies->crashed && s->w->runs[k->id] > 1;
  if (m->cls == PH_C_CAST) {
    TELL(s, k->n->host, "c%d hears a knock", k->id);
    if (x->knocks-- == 0) sim_fail(s, "c%d hears a knock twice", k->id);
    if (!x->in) hs_kid_end(k, "shutdown");
    return;
  }
  uint64_t who = UINT64_C(1) << (m->data[1] % LEAVES);
  bool leaves = m->data[1] >= LEAVES;
  TELL(s, k->n->host, "guest %d %s c%d", m->data[1] % LEAVES, leaves ? "leaves" : "enters", k->id);
  if (runs_twice(s, k) && !s->lobbies->crashed) sim_fail(s, "lobby c%d is there twice", k->id);
  x->in = leaves ? x->in & ~who : x->in | who;
  ph_msg *reply = ph_msg_bytes(k->proc->sys, PH_C_REPLY, "\x01", 1);
  if (k->proc->saves)
    ph_hub_reply(k->proc, m->ref, reply);
  else
    assert_int_equal(ph_reply(k->proc->sys, m->from, m->ref, reply), 0);
  if (leaves && !x->in) hs_kid_end(k, "shutdown");
}

static void act(struct sim_lobbies *l, int i);

/* Half of the guests leave as soon as they have entered: so many lobbies have a short life. */
static void answered(hs_call *c) {
  struct sim_lobbies *l = c->ctx;
  guest *g = PH_CONTAINER(c, guest, call);
  bool gone = c->err == PH_ENOCHILD && !c->fn; /* with the node that alone knew it */
  gone |= c->err == PH_EEXIT && g->has_left;   /* the last guest left before the call was read */
  bool shut = c->err == PH_ENOTALIVE && (l->s->n[c->node].leave_at || !sim_hub(l->s, c->node));
  shut |= c->err == PH_ENOCONN && l->s->n[c->node].departing; /* its own node has left */
  if (c->err && !shut && !(l->crashed && (gone || c->err == PH_ENOCONN)))
    sim_fail(l->s, "a guest of node %d cannot %s c%d: %s", c->node, c->fn ? "enter" : "leave",
             c->id, ph_err_code(c->err));
  if (!c->fn && (!c->err || gone)) g->inside = false;
  if (c->fn && !c->err && sim_below(l->s, 2)) act(l, (int)(g - l->guests));
}

/* One whose node has gone while it entered or left does so again. */
static void act(struct sim_lobbies *l, int i) {
  guest *g = &l->guests[i];
  hs_call *c = &g->call;
  if (c->busy || (l->closing && !g->inside) || !sim_able(l->s, c->node)) return;
  bool again = c->err != 0 && g->inside; /* a guest whose lobby is gone has left */
  c->fn = again ? c->fn : g->inside ? NULL : "ok";
  if (!g->inside) c->id = FIRST + sim_below(l->s, LOBBIES);
  c->value[0] = 0x91;
  c->value[1] = (uint8_t)(i | (c->fn ? 0 : LEAVES));
  g->has_left = again && !c->fn && !(l->at[c->id - FIRST].in >> i & 1);
  g->inside = true;
  g->since = sim_now(l->s);
  hs_call_begin(c);
}

/* Whoever is not sure that there is such a lobby calls. */
static void knock(struct sim_lobbies *l, int node, int id) {
  sim *s = l->s;
  char text[16];
  ph_pid pid;
  ph_hub *h = sim_able(s, node) ? sim_hub(s, node) : NULL;
  size_t len = (size_t)snprintf(text, sizeof text, "c%d", id);
  if (!h || !ph_hub_find(h, text, len) || s->n[node].leave_at) return;
  int err = ph_hub_where(h, text, len, &pid);
  ph_msg *m = ph_msg_bytes(&s->w->n[node].node.sys, PH_C_CAST, "\x01", 1);
  m->needs = true;
  if (err == 0 || err == PH_EAGAIN) err = ph_hub_cast(h, text, len, pid, m, false);
  TELL(s, node, "knocks at c%d: %s", id, err ? ph_err_code(err) : "ok");
  l->at[id - FIRST].knocks += !err;
  if (err) ph_msg_free(&s->w->n[node].node.sys, m);
}

static bool is_idle(hs *, void *arg) {
  const guest *g = arg;
  return !g->call.busy;
}

/* Some node with a hub that is to stay, but for that one; they may be busy just now. */
static int other_than(sim *s, int node) {
  int i = sim_below(s, s->w->count);
  while (i == node || !sim_hub(s, i) || s->n[i].leave_at) i = (i + 1) % s->w->count;
  return i;
}

/* The guests of a node that goes continue on others. */
static void away_from(struct sim_lobbies *l, int node) {
  sim *s = l->s;
  for (int i = 0; i < GUESTS; i++) {
    guest *g = &l->guests[i];
    if (g->call.node != node) continue;
    if (!sim_until(s, is_idle, g, CLOSE_MS)) sim_fail(s, "guest %d of node %d waits", i, node);
    g->call.node = other_than(s, node);
  }
}

static void event(struct sim_lobbies *l) {
  sim *s = l->s;
  int what = sim_below(s, 4), node = sim_some(s);
  if (what == 0 || sim_ables(s) < 3) return;
  if (what == 1) {
    (void)sim_join(s, node);
    return;
  }
  if (s->weather & SIM_QUORUM && !sim_quorum_has_spare(s)) return;
  if (what == 2) sim_leave(s, node, sim_below(s, 2)); /* while its guests call */
  away_from(l, node);
  if (what == 3) {
    l->crashed = true;
    for (lobby *x = l->at; x < l->at + LOBBIES; x++) x->may_stay = x->host == node;
    sim_crash(s, node);
  }
}

static bool all_out(hs *, void *arg) {
  struct sim_lobbies *l = arg;
  bool out = true;
  for (int i = 0; i < GUESTS; i++) {
    act(l, i);
    out &= !l->guests[i].call.busy && !l->guests[i].inside;
  }
  return out;
}

/* No lobby is known, and nothing is under way that could start one. */
static bool all_closed(hs *w, void *arg) {
  const sim *s = arg;
  for (int i = 0; i < w->count; i++) {
    const ph_hub *h = sim_hub(s, i);
    for (int id = FIRST; h && id < FIRST + LOBBIES; id++) {
      const ph_row *r = hs_row(w, i, id);
      if (w->runs[id] || (r && (r->live || r->reqs))) return false;
    }
    if (h && ph_index_count(&h->mail.last_at)) return false;
  }
  return true;
}

static bool all_heard(hs *, void *arg) {
  const struct sim_lobbies *l = arg;
  for (const lobby *x = l->at; x < l->at + LOBBIES; x++)
    if (x->knocks) return false;
  return true;
}

static bool is_formed(hs *w, void *) {
  return hs_formed(w, NULL);
}

/* A node that dies may take a knock with it, for which a lobby has begun. Or it may take the news
 * of a lobby's end: then that begins again, like every child of the node. Or it may have been
 * the only way between others: then a lobby runs on both sides, and one of the two never sees the
 * last guest leave. No other lobby may be left. */
static void after_crash(struct sim_lobbies *l) {
  sim *s = l->s;
  if (!sim_until(s, is_formed, s, CLOSE_MS)) sim_fail(s, "nodes do not agree after a crash");
  if (s->leases)
    sim_run(s, s->w->hb_timeout); /* no child starts until the lost node's leases end */
  (void)sim_until(s, all_closed, s, HEAR_MS);
  for (lobby *x = l->at; x < l->at + LOBBIES; x++) {
    int id = FIRST + (int)(x - l->at);
    if (s->w->runs[id] && (x->knocks || x->may_stay)) hs_kill_child(s->w, id, "shutdown");
    x->knocks = 0;
  }
  l->crashed = false;
}

/* Guests come and go for a while. A lobby that nobody needs shows only at the end, as later guests
 * would end it. So there are several short evenings. */
static void evening(struct sim_lobbies *l) {
  sim *s = l->s;
  int ms = 1 + sim_below(s, OPEN_MS), guests = sim_below(s, GUESTS / 2), knocks = sim_below(s, 6);
  uint64_t end = sim_now(s) + PH_MS(ms), then = sim_now(s) + PH_MS(sim_below(s, 2 * ms));
  l->closing = false;
  while (sim_now(s) < end) {
    for (int i = sim_below(s, guests + 2); i > 0; i--) act(l, sim_below(s, GUESTS));
    for (int i = sim_below(s, knocks + 2); i > 0; i--)
      knock(l, other_than(s, -1), FIRST + sim_below(s, LOBBIES));
    if (sim_below(s, 10) == 0) hs_away(s->w, other_than(s, -1), (uint64_t)sim_below(s, BUSY_MS));
    sim_run(s, 1 + (uint64_t)sim_below(s, 20));
    if (sim_now(s) < then) continue;
    then = PH_NEVER;
    event(l);
  }
  l->closing = true;
  if (!sim_until(s, all_out, l, CLOSE_MS)) sim_fail(s, "some guests cannot leave");
  (void)sim_until(s, all_heard, l, HEAR_MS);
  if (l->crashed) after_crash(l);
  bool closed = sim_until(s, all_closed, s, CLOSE_MS);
  for (int id = FIRST; id < FIRST + LOBBIES; id++) {
    if (l->at[id - FIRST].knocks) sim_fail(s, "a knock at c%d is lost", id);
    if (s->w->runs[id]) sim_fail(s, "lobby c%d is left", id);
  }
  if (!closed) sim_fail(s, "a lobby is left that does not run");
}

void sim_lobbies(sim *s) {
  if (s->guided || s->copies > 1 || s->oom || sim_ables(s) < 2) return;
  struct sim_lobbies *l = calloc(1, sizeof *l);
  l->s = s;
  s->lobbies = l;
  for (int i = 0; i < GUESTS; i++)
    l->guests[i].call = (hs_call){.s = s->w, .node = other_than(s, -1), .over = answered, .ctx = l};
  for (int i = 0; i < EVENINGS; i++) evening(l);
  sim_count(s, "guests enter and leave lobbies");
  s->lobbies = NULL;
  free(l);
}
