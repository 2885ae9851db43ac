/* Whom to dial and when; requests to connect. */
#include <string.h>

#include "base/backoff.h"
#include "cluster/internal.h"

enum { HEARD_TRIES = 6, DIALS_FULL = 50, DYING_DELAY = 10, DYING_TRIES = 6, LASTING_TRIES = 4 };
enum { JOIN_TRIES = 5 };      /* at the shortest interval: nodes often start together */
enum { JOIN_EVERY = 2000 };   /* ms; see limit_wait */
enum { DIAL_MOST = 3600000 }; /* ms; a request that waits for longer gets further dials */

/* ---- targets ---- */

ph__target *ph__target_find(ph_cluster *c, const char *text, size_t n) {
  PH_EACH(ph__target, t, &c->targets, in_all)
    if (t->text_len == n && memcmp(t->text, text, n) == 0) return t;
  return NULL;
}

ph__target *ph__target_new(ph_cluster *c, const char *text, size_t n, int why) {
  ph__target *t = ph_zalloc(&c->env, sizeof *t + n + 1);
  if (!t) return NULL;
  t->c = c;
  t->why = why;
  t->delay = PH__REDIAL_MIN;
  t->due = PH_NEVER;
  t->text_len = n;
  memcpy(t->text, text, n);
  ph_list_init(&t->requests);
  ph_list_push(&c->targets, &t->in_all);
  if (why & PH__HEARD) c->hearsay++;
  if (why & PH__LOST) c->lost++;
  return t;
}

void ph__target_free(ph__target *t) {
  ph_free(&t->c->env, t);
}

bool ph__target_wanted(const ph__target *t) {
  return (t->why & (PH__JOIN | PH__USER)) != 0;
}

void ph__request_answer(ph_cluster *c, ph__request *r, int err, const char *name, size_t n) {
  if (r->id) ph__tell(c, PH_EV_CONNECTED, r->id, (uint64_t)-err, err ? NULL : name, err ? 0 : n);
  ph_free(&c->env, r);
}

static void answer_all(ph__target *t, int err, const char *name, size_t n) {
  for (ph_list *e; (e = ph_list_pop(&t->requests));)
    ph__request_answer(t->c, PH_CONTAINER(e, ph__request, in_list), err, name, n);
}

static void dial_now(ph__target *t) {
  t->due = t->c->seen;
  ph__want(t->c, t->due);
}

/* Ends the dial or handshake under way; its node has no target any more. */
static void let_go(ph__target *t) {
  ph__link *l = t->link;
  t->link = NULL;
  if (l) {
    l->target = NULL;
    ph__link_end(l, 0, false);
  }
  if (t->node && t->node->target == t) t->node->target = NULL;
}

void ph__target_drop(ph__target *t, int err) {
  ph_cluster *c = t->c;
  if (t->dead) return;
  t->dead = true;
  answer_all(t, err ? err : PH_ECLOSED, NULL, 0);
  let_go(t);
  if (t->why & PH__HEARD) c->hearsay--;
  if (t->why & PH__LOST) c->lost--;
  ph_list_remove(&t->in_all);
  ph_list_push(&c->dead_targets, &t->in_all);
}

/* ---- standing targets ---- */

static void no_longer(ph__target *t, int why) {
  if (t->why & why & PH__HEARD) t->c->hearsay--;
  if (t->why & why & PH__LOST) t->c->lost--;
  t->why &= ~why;
}

/* The node that was dialled is linked, or has gone. After `ms` the target is dialled again, since
 * its name may lead to other nodes. */
static void rest(ph__target *t, uint64_t ms) {
  ph_cluster *c = t->c;
  let_go(t);
  t->node = NULL;
  no_longer(t, ~PH__JOIN);
  t->by_address = t->by_name = false;
  t->warned = true; /* "cannot join" is for the first time; later the loss of a node is logged */
  t->fails = 0;
  t->delay = PH__REDIAL_MIN;
  t->due = c->seen + PH_MS(ms) + ph_random64(&c->env) % (PH_MS(ms) / 4);
  ph__want(c, t->due);
}

static void over(ph__target *t, int err, uint64_t ms) {
  if ((t->why & PH__JOIN) && !t->c->leaving && !PH_BROKEN(STANDING))
    rest(t, ms);
  else
    ph__target_drop(t, err);
}

static bool is_own(const ph_cluster *c, const char *address, uint64_t hash) {
  uint32_t known = c->selves < PH__SELVES ? c->selves : PH__SELVES;
  for (uint32_t i = 0; i < known; i++) {
    if (c->found_self[i] == hash) return true;
  }
  return strcmp(address, c->address) == 0 || strcmp(address, c->advertise) == 0;
}

/* A standing target skips the addresses of members, and of nodes disconnected on purpose. */
bool ph__target_wants(ph__target *t, const char *address, uint64_t hash) {
  const ph_cluster *c = t->c;
  if (!ph__target_wanted(t)) return true;
  if (is_own(c, address, hash)) return false;
  if (!ph_list_empty(&t->requests) || (t->why & (PH__LOST | PH__HEARD))) return true;
  PH_EACH(const ph__node, node, &c->nodes, in_all) {
    bool there = node->found_at == hash || (node->address && strcmp(node->address, address) == 0);
    if (there && (node->in_view || node->disconnected)) {
      t->has_skipped = true;
      return false;
    }
  }
  return true;
}

/* Remembers the address, and dials again: the name may lead to other nodes too. */
void ph__target_is_self(ph__target *t, uint64_t dialled) {
  ph_cluster *c = t->c;
  ph_logf(&c->env, PH_LOG_DEBUG, "cluster: %s leads to this node itself", t->text);
  c->found_self[c->selves++ % PH__SELVES] = dialled;
  if (!ph__target_wanted(t)) {
    ph__target_drop(t, 0);
    return;
  }
  dial_now(t);
}

void ph__target_require_tls(ph__target *t) {
  t->requires_tls = true;
  dial_now(t);
}

/* Each address behind the target belongs to this node or to a member. */
static void none_wanted(ph__target *t) {
  answer_all(t, 0, t->c->name, t->c->name_len);
  over(t, 0, PH__REDIAL_MAX);
}

static bool is_name(const ph__target *t) {
  return memchr(t->text, '@', t->text_len) != NULL;
}

void ph__target_met(ph__target *t, const char *name, size_t n) {
  ph__node *node = t->node;
  /* A different node now listens at the last known address of the requested node. */
  if (is_name(t) && !ph_same(t->text, t->text_len, name, n)) answer_all(t, PH_ENOTFOUND, NULL, 0);
  if (!node) t->node = ph__node_find(t->c, name, n);
  if (!node || (node->name_len == n && memcmp(node->name, name, n) == 0)) return;
  if (node->target == t) {
    node->target = NULL;
    ph__lost_over(node);
  }
  t->node = NULL;
  no_longer(t, PH__HEARD | PH__LOST);
}

static bool leads_to(const ph__target *t, const ph__node *node) {
  if (t->node == node || strcmp(t->text, node->name) == 0) return true;
  return node->address && strcmp(t->text, node->address) == 0;
}

bool ph__asked_for(const ph__node *node) {
  const ph_cluster *c = node->c;
  PH_EACH(const ph__target, t, &c->targets, in_all)
    if (leads_to(t, node) && !ph_list_empty(&t->requests)) return true;
  return false;
}

void ph__targets_over(ph__node *node, ph__target *of, int err) {
  ph_cluster *c = node->c;
  PH_EACH_SAFE(ph__target, t, &c->targets, in_all) {
    if (t != of && !leads_to(t, node)) continue;
    if (err == 0) t->answered_by = node->hash;
    for (ph_list *r; err == 0 && (r = ph_list_pop(&t->requests));)
      ph__arrive(node, PH_CONTAINER(r, ph__request, in_list));
    answer_all(t, err, NULL, 0);
    over(t, err, PH__REDIAL_MIN);
  }
}

bool ph_cluster_is_at(ph_cluster *c, const char *target, const char *name, size_t n) {
  const ph__node *node = ph__node_find(c, name, n);
  if (!node) return false;
  const ph__target *t = ph__target_find(c, target, strlen(target));
  return (t && t->answered_by == node->hash) || ph__node_at(c, target, strlen(target)) == node;
}

/* ---- failure and the next try ---- */

/* A seed may have nobody in its own `join`. If it returns without its data, it must be found before
 * it founds a second cluster (ph_node.found_by). After a dial that has timed out, the pause only
 * lets other targets have their turn. */
static void limit_wait(ph__target *t) {
  ph_cluster *c = t->c;
  uint64_t latest = t->dialled_at + PH_MS(JOIN_EVERY);
  if (t->due <= latest) return;
  latest -= ph_random64(&c->env) % PH_MS(JOIN_EVERY / 4);
  uint64_t earliest = c->seen + PH_MS(2 * DIALS_FULL);
  if (latest < earliest) latest = earliest;
  if (latest < t->due) t->due = latest;
}

static void wait_longer(ph__target *t, int err) {
  ph_cluster *c = t->c;
  bool is_foreign = err == PH_ECOOKIE || err == PH_EVERSION;
  bool is_absent = !is_foreign && err != PH_ECONFLICT && err != PH_ETLS;
  if (is_foreign) t->delay = PH__REDIAL_MAX;
  uint64_t delay = PH_MS(t->delay);
  if (!(t->why & PH__JOIN) || t->fails > JOIN_TRIES)
    t->delay = ph_backoff_slowly(t->delay, PH__REDIAL_MAX);
  t->due = c->seen + delay + ph_random64(&c->env) % (delay / 4);
  if ((t->why & PH__JOIN) && is_absent) limit_wait(t);
  ph__want(c, t->due);
}

/* A member whose address takes a connection and ends it before the handshake is most likely being
 * killed: the system closes the links of such a process one by one, its listener among them. Soon
 * it refuses, and who waits for that starts its children again. */
static bool is_dying(const ph__target *t, int err) {
  if (err != PH_ECLOSED && err != PH_EIO) return false;
  return (t->why & PH__LOST) && t->node && t->node->peer && t->fails <= DYING_TRIES;
}

/* A node that was started anew often has another port, which its name leads to on this host. */
static bool look_up_name(ph__target *t) {
  bool known = (t->why & (PH__LOST | PH__HEARD)) && t->node;
  if (!known || is_name(t)) return false;
  t->by_name = true;
  dial_now(t);
  return true;
}

static void log_failure(ph__target *t, int err) {
  ph_cluster *c = t->c;
  bool lasting = err == PH_ECONFLICT || err == PH_EVERSION || t->fails >= LASTING_TRIES;
  if (t->warned || !lasting || !(t->why & PH__JOIN)) return;
  t->warned = true;
  if (err == PH_ECONFLICT) {
    ph_logf(&c->env, PH_LOG_WARN, "cluster: cannot join %s yet: a node named %s is already running",
            t->text, c->name);
    return;
  }
  bool told = err == PH_ECOOKIE || err == PH_ETLS; /* by the handshake */
  ph_logf(&c->env, told ? PH_LOG_INFO : PH_LOG_WARN, "cluster: cannot join %s yet: %s", t->text,
          ph_err_text(err));
}

void ph__target_failed(ph__target *t, int err) {
  ph_cluster *c = t->c;
  ph__node *node = t->node;
  if (t->dead) return;
  /* The request came after that dial began. The next dial skips no node. */
  if (t->has_skipped && !ph_list_empty(&t->requests)) {
    dial_now(t);
    return;
  }
  if (err == PH_EALREADY) {
    none_wanted(t);
    return;
  }
  if (err == PH_EDUPLICATE) { /* linked by another connection, or soon */
    if (node && node->link) {
      ph__targets_over(node, t, 0);
    } else {
      wait_longer(t, err);
    }
    return;
  }
  if (err == PH_ENOTFOUND && node && node->address && !t->by_address && is_name(t)) {
    t->by_address = true;
    dial_now(t);
    return;
  }
  t->by_address = false;
  if (t->by_name) { /* what its address answered has been dealt with */
    t->by_name = false;
    if (ph_list_empty(&t->requests)) {
      wait_longer(t, err == PH_ENOTFOUND ? PH_EREFUSED : err);
      return;
    }
  }
  t->fails++;
  log_failure(t, err);
  /* The dial has timed out, but each request has a timeout of its own: see expire_requests. */
  if (err == PH_ETIMEOUT && !ph_list_empty(&t->requests)) {
    dial_now(t);
    return;
  }
  answer_all(t, err == PH_ECLOSED || err == PH_EIO ? PH_EREFUSED : err, NULL, 0);
  t->why &= ~PH__USER;
  /* Nothing listens there any more: it is not a broken link but a dead node. */
  if (err == PH_EREFUSED && (t->why & PH__LOST) && node && !node->link) {
    node->refuses = node->peer != 0;
    ph__view_doubt(node);
    ph__edge_down(node);
  }
  bool vain = t->why == PH__HEARD && t->fails >= HEARD_TRIES && !(node && node->in_view);
  if (t->why == 0 || vain) {
    ph__target_drop(t, err);
  } else if (is_dying(t, err)) {
    t->due = c->seen + PH_MS(ph_backoff(DYING_DELAY, t->fails - 1, PH__REDIAL_MAX));
    ph__want(c, t->due);
  } else if (!look_up_name(t)) {
    wait_longer(t, err);
  }
}

/* Of too many lost nodes the one dialled in vain most often is given up, of those that were never
 * linked first. */
static void give_up_one(ph_cluster *c) {
  ph__target *worst = NULL;
  PH_EACH(ph__target, t, &c->targets, in_all) {
    if (t->why != PH__LOST || t->node->peer) continue;
    bool by_word = t->node->by_word, worse = !worst || t->fails > worst->fails;
    if (worst && by_word != worst->node->by_word) worse = by_word;
    if (worse) worst = t;
  }
  if (!worst) return;
  ph__lost_over(worst->node);
  ph__target_drop(worst, PH_ECLOSED);
}

/* The target of another lost node may lead to the same address: a port that one dead node had is
 * given to the next. Both cannot be there. Only one is dialled for, a member first; whoever answers
 * is asked for its name anyway. Answers whether it is this one. */
static bool take_over(ph__target *t, ph__node *node) {
  ph__node *other = t->node;
  if (!other || other == node || other->target != t) return true;
  if (other->peer) {
    if (!node->peer) ph__lost_over(node);
    return false;
  }
  other->target = NULL;
  ph__lost_over(other);
  t->fails = 0;
  t->delay = PH__REDIAL_MIN;
  return true;
}

/* Without memory for it the next scan tries again (node->lost stands). */
void ph__redial(ph__node *node, uint64_t delay_ms) {
  ph_cluster *c = node->c;
  ph__target *t = node->target;
  if (t && strcmp(t->text, node->address) != 0 && !ph__target_wanted(t)) {
    ph__target_drop(t, PH_ECLOSED);
    t = NULL;
  }
  if (!t) t = ph__target_find(c, node->address, strlen(node->address));
  if (!t) {
    if (c->lost >= PH__LOST_MAX) give_up_one(c);
    t = ph__target_new(c, node->address, strlen(node->address), PH__LOST);
    if (!t) return;
  }
  if (!take_over(t, node)) return;
  if (!(t->why & PH__LOST)) {
    t->why |= PH__LOST;
    c->lost++;
  }
  t->node = node;
  node->target = t;
  if (t->link) return;
  t->due = c->seen + PH_MS(delay_ms);
  ph__want(c, t->due);
}

/* ---- dialling ---- */

static void dial(ph__target *t) {
  ph_cluster *c = t->c;
  if (c->dialling >= PH__DIALS && ph_list_empty(&t->requests)) {
    t->due = c->seen + PH_MS(DIALS_FULL) + ph_random64(&c->env) % PH_MS(DIALS_FULL);
    return;
  }
  ph__link *l = ph__link_new(c, true);
  if (!l) {
    t->due = c->seen + PH_MS(PH__REDIAL_MIN);
    return;
  }
  uint64_t wait = c->handshake_timeout;
  PH_EACH(const ph__request, r, &t->requests, in_list)
    if (r->due > c->seen && r->due - c->seen > wait) wait = r->due - c->seen;
  if (wait > PH_MS(DIAL_MOST)) wait = PH_MS(DIAL_MOST);
  l->target = t;
  l->due = c->seen + wait + c->interval; /* the transport keeps the time; this is but a net */
  t->link = l;
  t->has_skipped = false;
  t->due = PH_NEVER;
  const char *text = t->by_address ? t->node->address : t->by_name ? t->node->name : t->text;
  if (text == t->text) t->dialled_at = c->seen;
  bool requires_tls = t->requires_tls;
  t->requires_tls = false; /* another node may have the address later */
  ph_conn *conn = NULL;
  int err = c->t->ops->dial(c->t, text, wait / PH_MS(1), l, &conn);
  if (err < 0) {
    ph__link_end(l, err, false);
    return;
  }
  l->conn = conn;
  if (requires_tls) c->t->ops->require_tls(c->t, conn);
}

/* A dial without an answer may have begun before the network healed, so a new one replaces it. */
static void hurry(ph__target *t) {
  if (t->link && t->link->state == PH__DIALLING) ph__link_end(t->link, 0, false);
  if (!t->link) dial_now(t);
}

void ph__dial_members(ph_cluster *c) {
  PH_EACH(ph__target, t, &c->targets, in_all) {
    if (!t->node || !t->node->in_view || t->node->link || t->node->leaver) continue;
    hurry(t);
  }
}

void ph__dial_joins(ph_cluster *c) {
  uint64_t soon = c->seen + PH_MS(PH__REDIAL_MIN);
  PH_EACH(ph__target, t, &c->targets, in_all) {
    bool rests = t->why == PH__JOIN && !t->link && t->fails == 0;
    if (!rests || t->due <= soon) continue;
    t->due = soon;
    ph__want(c, soon);
  }
}

void ph__reset_backoff(ph__node *node) {
  ph__target *t = node->target;
  if (!t || node->link || node->leaver) return;
  t->delay = PH__REDIAL_MIN;
  hurry(t);
}

static void expire_requests(ph__target *t, uint64_t now) {
  PH_EACH_SAFE(ph__request, r, &t->requests, in_list) {
    if (now < r->due) {
      ph__want(t->c, r->due);
    } else {
      ph_list_remove(&r->in_list);
      ph__request_answer(t->c, r, PH_ETIMEOUT, NULL, 0);
    }
  }
  if (!ph_list_empty(&t->requests)) return;
  t->why &= ~PH__USER;
  if (t->why == 0) ph__target_drop(t, PH_ETIMEOUT);
}

void ph__target_scan(ph_cluster *c, uint64_t now) {
  PH_EACH_SAFE(ph__target, t, &c->targets, in_all) {
    if (t->by_address && (!t->node || !t->node->address)) t->by_address = false;
    if (t->by_name && !t->node) t->by_name = false;
    if (t->why & PH__USER) expire_requests(t, now);
    if (!t->dead && !t->link && now >= t->due) dial(t);
    if (!t->dead && !t->link) ph__want(c, t->due);
  }
}

/* ---- commands ---- */

static bool text_valid(const char *text, size_t n) {
  if (!text || n == 0 || n > PH_MAX_ADDRESS) return false;
  return memchr(text, '@', n) ? ph__name_valid(text, n) : ph__address_valid(text, n);
}

static int refuse(ph_cluster *c, uint64_t request, int err) {
  if (request) ph__tell(c, PH_EV_CONNECTED, request, (uint64_t)-err, NULL, 0);
  return err;
}

/* The target of a user's wish, due now; NULL: no memory. */
static ph__target *wish(ph_cluster *c, const char *text, size_t n, ph__node *node, int why) {
  ph__target *t = ph__target_find(c, text, n);
  if (!t) t = ph__target_new(c, text, n, why);
  if (!t) return NULL;
  t->why |= why;
  if (!t->node) t->node = node;
  if (!t->link) t->due = c->seen;
  ph__want(c, t->due);
  if (node) node->disconnected = false;
  return t;
}

int ph__connect(ph_cluster *c, uint64_t request, uint64_t timeout_ms, const char *text, size_t n) {
  if (!text_valid(text, n)) return refuse(c, request, PH_EINVAL);
  if (c->leaving) return refuse(c, request, PH_ECLOSED);
  if (ph__is_self(c, text, n)) {
    if (request) ph__tell(c, PH_EV_CONNECTED, request, 0, c->name, c->name_len);
    return 0;
  }
  ph__node *node = ph__node_at(c, text, n);
  bool linked = node && node->link;
  ph__request *r = ph_zalloc(&c->env, sizeof *r);
  ph__target *t = r && !linked ? wish(c, text, n, node, PH__USER) : NULL;
  if (!r || (!t && !linked)) {
    ph_free(&c->env, r);
    return refuse(c, request, PH_ENOMEM);
  }
  r->id = request;
  r->due = ph_due(&c->env, timeout_ms);
  if (linked)
    ph__arrive(node, r);
  else
    ph_list_push(&t->requests, &r->in_list);
  ph__want(c, r->due);
  if (linked) ph__arrive_scan(c, c->seen);
  return 0;
}

int ph__join(ph_cluster *c, const char *text, size_t n) {
  if (!text_valid(text, n)) return PH_EINVAL;
  if (c->leaving) return PH_ECLOSED;
  ph__node *node = ph__node_at(c, text, n);
  if (ph__is_self(c, text, n)) return 0;
  ph__target *t = wish(c, text, n, node, PH__JOIN);
  if (!t) return PH_ENOMEM;
  if (node && !node->link) t->answered_by = 0; /* a repeated join is a new one */
  return 0;
}
