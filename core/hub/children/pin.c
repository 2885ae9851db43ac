/* A child is moved to a node of the user's choice, and stays there while that node is in the view.
 *
 * That node says so itself, beside how often it has passed a child over (ph_fact.since of a PASSED
 * fact): all members place the child alike, and the choice ends with the start of the child and
 * with the node. The child then moves like any other that belongs elsewhere.
 *
 * Whoever asks for it (ph_hub_pin) sends PIN again and again until it is answered by PINNED: the
 * node that is to have the child says when it runs there, or why it cannot. After an error, or if
 * the requester is lost before the child has run there, the child belongs where it did before. */
#include <string.h>

#include "hub/internal.h"

enum { LOOK_MS = 20, ASK_MS = 1000, LACKS_MS = 100 };

/* ---- At the node that is to have the child */

typedef struct pinning {
  ph_list list; /* hub->children.pinnings */
  ph_timer timer;
  ph_hub *hub;
  uint64_t peer, token, began; /* who has asked; 0: this node */
  bool has_pinned;
  bool has_run; /* The child has run here since, and a later choice may have moved it on. */
  size_t len;
  char id[];
} pinning;

static void settle(ph_hub *h, uint64_t token, int err, ph_bytes *why);

static void pinning_free(ph_hub *h, pinning *x) {
  ph_timer_stop(&h->sys->timers, &x->timer);
  ph_list_remove(&x->list);
  ph_free(h->env, x);
}

static void answer(ph_hub *h, pinning *x, int err, ph_bytes *why) {
  ph_row *r = ph__row_find(h, x->id, x->len);
  const ph_nodeent *from = ph_sys_peer(h->sys, x->peer);
  ph_member *to = from ? ph__member(h, from) : NULL;
  ph_buf b;
  if (err && r && ph__own_pin(h, r, 0)) ph__oom(h);
  if (!x->peer) {
    settle(h, x->token, err, why);
  } else if (to) {
    ph__flush(h); /* it is to know by then where the child runs */
    ph__head(h, &b, PH_H_PINNED, 3);
    ph_w_uint(&b, x->token);
    ph_w_uint(&b, (uint64_t)-err);
    ph_w_bin(&b, why ? why->data : NULL, why ? why->len : 0);
    if (ph__send(h, to, &b)) ph__oom(h);
  }
  pinning_free(h, x);
}

static bool is_superseded(const ph_hub *h, const ph_row *r) {
  uint64_t own = ph__pinned(r, &h->self);
  for (const ph_fact *f = r->passes; f; f = f->next)
    if (f->owner != &h->self && ph__pinned(r, f->owner) >= own) return true;
  return false;
}

/* 0, or why the child cannot be here. What this node lacked may just have come. */
static int refusal(ph_hub *h, const pinning *x, const ph_row *r) {
  if (!r) return PH_ENOCHILD;
  if (ph__partitioned(&h->self)) return PH_EPARTITIONED;
  if (!ph__takes_children(h, &h->self)) return PH_ENOMEMBER;
  if (h->placement.copies > 1) return PH_EINCOMPATIBLE;
  int lack = ph__lacks(&h->self, r->live->spec->entry);
  return lack && ph_now(h->env) - x->began >= PH_MS(LACKS_MS) ? lack : 0;
}

/* The strategy may have no place for it here: then nothing moves. */
static int pin(ph_hub *h, ph_row *r) {
  int err = ph__pinned(r, &h->self) ? 0 : ph__own_pin(h, r, ph__clock(h));
  bool fits = !h->view.agreed || ph__home_of(h, r) == &h->self || is_superseded(h, r) ||
              ph__lacks(&h->self, r->live->spec->entry);
  return err || fits ? err : PH_EINCOMPATIBLE;
}

void ph__pin_look(ph_hub *h, const ph_row *r) {
  if (!r->child || !ph__has_run(ph__own_fact(r->child))) return;
  PH_EACH(pinning, x, &h->children.pinnings, list)
    x->has_run |= x->has_pinned && ph_same(x->id, x->len, r->id, r->id_len);
}

static void look_here(ph_timer *t) {
  pinning *x = PH_CONTAINER(t, pinning, timer);
  ph_hub *h = x->hub;
  ph_row *r = ph_hub_find(h, x->id, x->len);
  bool is_abandoned = x->peer && !ph_sys_peer(h->sys, x->peer) && !x->has_run;
  int err = is_abandoned ? PH_ENOCONN : refusal(h, x, r);
  if (!err && !x->has_run) err = pin(h, r);
  x->has_pinned = true;
  if (!err) ph__sleeper_awaited(h, r);
  if (!err) ph__pin_look(h, r);
  if (err || (x->has_run && h->view.agreed))
    answer(h, x, err, NULL);
  else
    (void)!ph_timer_start(&h->sys->timers, t, ph_due(h->env, LOOK_MS)); /* it has just fired */
}

static pinning *find(ph_hub *h, const char *id, size_t n, uint64_t peer, uint64_t token) {
  PH_EACH(pinning, x, &h->children.pinnings, list)
    if (ph_same(x->id, x->len, id, n) && x->peer == peer && x->token == token) return x;
  return NULL;
}

static int asked(ph_hub *h, uint64_t peer, uint64_t token, const char *id, size_t n) {
  if (find(h, id, n, peer, token)) return 0;
  pinning *x = ph_zalloc(h->env, sizeof *x + n + 1);
  if (!x) return PH_ENOMEM;
  x->hub = h;
  x->peer = peer;
  x->token = token;
  x->began = ph_now(h->env);
  x->len = n;
  memcpy(x->id, id, n);
  ph_timer_init(&x->timer, look_here);
  ph_list_push(&h->children.pinnings, &x->list);
  const ph_row *r = ph_hub_find(h, id, n);
  if (r) ph__able_look(h, r->live->spec->entry);
  if (!ph_timer_start(&h->sys->timers, &x->timer, 0)) return 0;
  pinning_free(h, x);
  return PH_ENOMEM;
}

static int given_up(ph_hub *h, const char *id, size_t n) {
  PH_EACH_SAFE(pinning, x, &h->children.pinnings, list)
    if (ph_same(x->id, x->len, id, n)) pinning_free(h, x);
  ph_row *r = ph__row_find(h, id, n);
  return r ? ph__own_pin(h, r, 0) : 0;
}

int ph__on_pin(ph_hub *h, ph_member *m, ph_reader *r) {
  uint64_t token;
  const char *id;
  size_t n;
  bool on;
  if (ph_r_uint(r, &token) || ph_r_str(r, &id, &n, PH_MAX_ID) || n == 0 || ph_r_bool(r, &on))
    return PH_EMALFORMED;
  return on ? asked(h, m->node->peer, token, id, n) : given_up(h, id, n);
}

void ph__pin_fails(ph_hub *h, const ph_row *r, ph_bytes *why) {
  PH_EACH_SAFE(pinning, x, &h->children.pinnings, list)
    if (ph_same(x->id, x->len, r->id, r->id_len)) answer(h, x, PH_ESTARTFAILED, why);
}

void ph__pins_drop(ph_hub *h) {
  PH_EACH_SAFE(ph_fact, f, &h->self.facts, in_owner)
    if (f->state == PH_FACT_PASSED && f->since && ph__own_pin(h, f->row, 0)) ph__oom(h);
}

/* ---- At the node that asks */

static void over(ph_pin *p, int err) {
  ph_list_remove(&p->list);
  ph_timer_stop(&p->hub->sys->timers, &p->timer);
  ph_route_cancel(&p->probe);
  ph_free(p->hub->env, p->id);
  p->err = err;
  p->done(p);
}

/* The chosen node may only have missed the child's start, so it is asked again in that case. */
static void settle(ph_hub *h, uint64_t token, int err, ph_bytes *why) {
  if (err == PH_ENOCHILD) return;
  PH_EACH(ph_pin, p, &h->children.pins, list) {
    if (p->token != token) continue;
    p->why = why;
    over(p, err);
    return;
  }
}

static void ask(ph_hub *h, const ph_pin *p, ph_member *m, bool on) {
  ph_buf b;
  int err;
  if (m == &h->self) {
    err = on ? asked(h, 0, p->token, p->id, p->id_len) : given_up(h, p->id, p->id_len);
  } else {
    ph__head(h, &b, PH_H_PIN, 3);
    ph_w_uint(&b, p->token);
    ph_w_str(&b, p->id, p->id_len);
    ph_w_bool(&b, on);
    err = ph__send(h, m, &b);
  }
  if (err) ph__oom(h);
}

/* The nodes that have the child by choice are to give it back. False: there are none. */
static bool ask_back(ph_hub *h, const ph_pin *p, const ph_row *r, bool again) {
  bool any = false;
  for (const ph_fact *f = r->passes, *next; f; f = next) {
    next = f->next; /* this node's own ends at once */
    if (!f->since) continue;
    any = true;
    if (again) ask(h, p, f->owner, false);
  }
  return any;
}

static ph_member *member_of(ph_hub *h, const ph_pin *p) { /* NULL: it is not there */
  ph_member *m = ph__member_named(h, p->id + p->id_len, p->node_len);
  return m && m->phase == PH_INCLUDED ? m : NULL;
}

static void probed(ph_route *r, int err, ph_pid pid) {
  (void)pid;
  if (err) over(PH_CONTAINER(r, ph_pin, probe), err);
}

static int probe(ph_hub *h, ph_pin *p) {
  ph_pid pid;
  if (p->probe.pending) return PH_EAGAIN;
  return ph_hub_route(h, p->id, p->id_len, 0, PH_NEVER, &p->probe, &pid);
}

/* PH_EAGAIN: it is asked for */
static int step(ph_hub *h, ph_pin *p) {
  const ph_row *r = ph_hub_find(h, p->id, p->id_len);
  bool again = ph_now(h->env) - p->asked_at >= PH_MS(ASK_MS) || !p->asked_at;
  if (!r) return probe(h, p);
  if (ph__partitioned(&h->self)) return PH_EPARTITIONED;
  if (again) p->asked_at = ph_now(h->env);
  if (p->node_len == 0) return ask_back(h, p, r, again) ? PH_EAGAIN : 0;
  ph_member *m = member_of(h, p);
  if (m && again) ask(h, p, m, true);
  return m ? PH_EAGAIN : PH_ENOMEMBER;
}

static void look(ph_timer *t) {
  ph_pin *p = PH_CONTAINER(t, ph_pin, timer);
  ph_hub *h = p->hub;
  /* The timer has just fired, so there is room for it. A node that is asked may answer at once. */
  (void)!ph_timer_start(&h->sys->timers, t, ph_due(h->env, LOOK_MS));
  if (ph_now(h->env) < p->due) {
    int err = step(h, p);
    if (err != PH_EAGAIN) over(p, err);
    return;
  }
  ph_member *m = p->node_len ? member_of(h, p) : NULL;
  if (m) ask(h, p, m, false);
  over(p, PH_ETIMEOUT);
}

int ph_hub_pin(ph_hub *h, const char *id, size_t len, const char *node, size_t n, uint64_t due,
               ph_pin *p) {
  if (h->life.stage != PH_WORKS) return PH_ENOTALIVE;
  p->hub = h;
  p->id = ph_alloc(h->env, len + n + 1);
  if (!p->id) return PH_ENOMEM;
  memcpy(p->id, id, len);
  if (n) memcpy(p->id + len, node, n);
  p->id_len = len;
  p->node_len = n;
  p->due = due;
  p->asked_at = 0;
  p->why = NULL;
  p->probe = (ph_route){.probes = true, .done = probed};
  p->token = ++h->children.next_token;
  ph_timer_init(&p->timer, look);
  if (ph_timer_start(&h->sys->timers, &p->timer, 0)) {
    ph_free(h->env, p->id);
    return PH_ENOMEM;
  }
  ph_list_push(&h->children.pins, &p->list);
  return 0;
}

int ph__on_pinned(ph_hub *h, ph_member *m, ph_reader *r) {
  uint64_t token;
  uint32_t code;
  const uint8_t *why;
  size_t n;
  (void)m;
  if (ph_r_uint(r, &token) || ph_r_u32(r, &code) || code > INT32_MAX ||
      ph_r_bin(r, &why, &n, UINT32_MAX) || (n && ph_value_check(why, n)))
    return PH_EMALFORMED;
  ph_bytes *reason = n ? ph_bytes_new(h->env, why, n) : NULL;
  settle(h, token, -(int)code, reason);
  ph_bytes_unref(h->env, reason);
  return 0;
}

void ph__pins_end(ph_hub *h) {
  for (ph_pin *p; (p = PH_FIRST(ph_pin, &h->children.pins, list));) over(p, PH_ENOTALIVE);
  for (pinning *x; (x = PH_FIRST(pinning, &h->children.pinnings, list));) pinning_free(h, x);
}
