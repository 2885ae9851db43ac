/* A child is moved to a node of the user's choice, and stays there while that node is in the view.
 *
 * That node says so itself, beside how often it has passed a child over (ph_fact.since of a PASSED
 * fact): all members place the child alike, and the choice ends with the start of the child and
 * with the node. The child then moves like any other that belongs elsewhere.
 *
 * Whoever asks for it (ph_hub_pin) sends PIN again and again until it is answered by PINNED: the
 * node that is to have the child says when it runs there, or why it cannot.
 *
 * A request that fails undoes what it has done, and nothing else. The chosen node records whether
 * the request has set the pin, and where the child belonged before. After an error, a withdrawal or
 * the end of the requester's hub, it removes that pin, and has the earlier node take the child
 * back: that node may have dropped a pin of its own, and some strategies leave a child where it is.
 */
#include <string.h>

#include "hub/host/once.h"
#include "hub/internal.h"

enum { LOOK_MS = 20, ASK_MS = 1000, LACKS_MS = 100 };
enum { KEEP_MS = 5000 };    /* after a success, for a withdrawal that has crossed the answer */
enum { RETURN_MS = 60000 }; /* for a child to come back */
enum { RETURN_SINCE = 1 };  /* the pin that brings it back yields to any other */

/* The fields of PIN. on: the receiver is to have the child, or no longer. is_undo with on: it is to
 * take the child back, with the pin `since` if that is not 0. is_undo without: the request `token`
 * is withdrawn. */
typedef struct order {
  uint64_t token;
  ph_key id;
  bool on, is_undo;
  uint64_t since;
} order;

static void give_order(ph_hub *h, ph_member *to, const order *o);

/* ---- At the node that is to have the child */

typedef enum phase {
  ARRIVING, /* the request waits for the child */
  PINNED,   /* it has succeeded, and may still be withdrawn */
  UNPINNED, /* the same for a request that has removed this node's pin */
  RETURNING /* the child comes back after a failed request to another node */
} phase;

typedef struct requester {
  uint64_t peer;    /* 0: this node */
  uint64_t started; /* of its hub */
  uint64_t token;
} requester;

typedef struct change { /* what a request has done, and how things were before */
  bool is_made;
  uint64_t start; /* the child's tag */
  bool had_home;
  uint64_t home;  /* that node's peer; 0: this node */
  uint64_t since; /* of that node's pin; 0: it had none */
} change;

typedef struct pinning {
  ph_list list; /* hub->children.pinnings */
  ph_timer timer;
  ph_hub *hub;
  phase phase;
  requester by;
  change change;
  uint64_t began;
  bool has_pinned;
  bool has_run; /* The child has run here since, and a later choice may have moved it on. */
  size_t len;
  char id[];
} pinning;

static void settle(ph_hub *h, uint64_t token, int err, ph_bytes *why);
static void look_here(ph_timer *t);

static pinning *pinning_new(ph_hub *h, phase first, requester by, ph_key id, uint64_t due) {
  pinning *x = ph_zalloc(h->env, sizeof *x + id.n + 1);
  if (!x) return NULL;
  x->hub = h;
  x->phase = first;
  x->by = by;
  x->began = ph_now(h->env);
  x->len = id.n;
  memcpy(x->id, id.p, id.n);
  ph_timer_init(&x->timer, look_here);
  if (ph_timer_start(&h->sys->timers, &x->timer, due)) {
    ph_free(h->env, x);
    return NULL;
  }
  ph_list_push(&h->children.pinnings, &x->list);
  return x;
}

static void pinning_free(ph_hub *h, pinning *x) {
  ph_timer_stop(&h->sys->timers, &x->timer);
  ph_list_remove(&x->list);
  ph_free(h->env, x);
}

/* The timer is armed or has just fired, so there is room for it. */
static void look_after(ph_hub *h, pinning *x, uint64_t ms) {
  (void)ph_timer_start(&h->sys->timers, &x->timer, ph_due(h->env, ms));
}

static bool is_about(const pinning *x, const ph_row *r) {
  return ph_same(x->id, x->len, r->id, r->id_len);
}

/* NULL: that node does not run the hub any more */
static ph_member *member_at(ph_hub *h, uint64_t peer) {
  if (!peer) return &h->self;
  const ph_nodeent *node = ph_sys_peer(h->sys, peer);
  ph_member *m = node ? ph__member(h, node) : NULL;
  return m && ph__hears(m) ? m : NULL;
}

static uint64_t peer_of(const ph_hub *h, const ph_member *m) {
  return m == &h->self ? 0 : m->node->peer;
}

static ph_member *requester_of(ph_hub *h, const pinning *x) {
  ph_member *m = member_at(h, x->by.peer);
  return m && m->started == x->by.started ? m : NULL;
}

/* The pin that a user has asked for; 0: none */
static uint64_t chosen_since(const ph_row *r, const ph_member *m) {
  uint64_t since = ph__pinned(r, m);
  return since == RETURN_SINCE ? 0 : since;
}

static change change_from(const ph_hub *h, const ph_row *r, const ph_member *home) {
  change c = {.is_made = true, .start = ph_row_start_tag(h, r), .had_home = home != NULL};
  if (!home) return c;
  c.home = peer_of(h, home);
  c.since = chosen_since(r, home);
  return c;
}

/* Another request that relies on the pin decides whether it stays. */
static bool pass_change_on(ph_hub *h, const pinning *x, const ph_row *r) {
  PH_EACH(pinning, other, &h->children.pinnings, list) {
    bool needs_pin = other->phase == ARRIVING || other->phase == PINNED;
    if (other == x || !needs_pin || !is_about(other, r)) continue;
    if (!other->change.is_made) other->change = x->change;
    return true;
  }
  return false;
}

static void undo(ph_hub *h, const pinning *x) {
  const change *c = &x->change;
  ph_row *r = c->is_made ? ph_hub_find(h, x->id, x->len) : NULL;
  if (!r || ph_row_start_tag(h, r) != c->start || pass_change_on(h, x, r)) return;
  if (ph__own_pin(h, r, 0)) ph__oom(h);
  ph_member *home = c->had_home ? member_at(h, c->home) : NULL;
  bool has_stayed = home == &h->self && !c->since;
  if (!home || has_stayed) return;
  ph__flush(h); /* it is to know by then that this node's pin has gone */
  give_order(h, home,
             &(order){.id = {x->id, x->len}, .on = true, .is_undo = true, .since = c->since});
}

static void answer(ph_hub *h, pinning *x, int err, ph_bytes *why) {
  ph_member *to = requester_of(h, x);
  uint64_t token = x->by.token;
  ph_buf b;
  if (err) {
    undo(h, x);
    pinning_free(h, x);
  } else {
    x->phase = PINNED;
    look_after(h, x, KEEP_MS);
  }
  if (to == &h->self) {
    settle(h, token, err, why);
  } else if (to) {
    ph__flush(h); /* it is to know by then where the child runs */
    ph__head(h, &b, PH_H_PINNED, 3);
    ph_w_uint(&b, token);
    ph_w_uint(&b, (uint64_t)-err);
    ph_w_bin(&b, why ? why->data : NULL, why ? why->len : 0);
    if (ph__send(h, to, &b)) ph__oom(h);
  }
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
  if (ph__has_replicas(h, r)) return PH_EINCOMPATIBLE;
  if (!ph__qualifies(&h->self, r->live->spec)) return PH_EPLACEMENT;
  int lack = ph__lacks(&h->self, r->live->spec->entry);
  return lack && ph_now(h->env) - x->began >= PH_MS(LACKS_MS) ? lack : 0;
}

/* The changes of earlier requests have been replaced, so they cannot be undone any more. */
static void forget_answered(ph_hub *h, const ph_row *r) {
  PH_EACH_SAFE(pinning, x, &h->children.pinnings, list)
    if ((x->phase == PINNED || x->phase == UNPINNED) && is_about(x, r)) pinning_free(h, x);
}

/* The strategy may have no place for it here: then nothing moves. */
static int pin(ph_hub *h, pinning *x, ph_row *r) {
  if (!chosen_since(r, &h->self)) {
    if (!x->change.is_made) x->change = change_from(h, r, ph__home_of(h, r));
    forget_answered(h, r);
    int err = ph__own_pin(h, r, ph__clock(h));
    if (err) return err;
  }
  bool fits = !h->view.agreed || ph__home_of(h, r) == &h->self || is_superseded(h, r) ||
              ph__lacks(&h->self, r->live->spec->entry);
  return fits ? 0 : PH_EINCOMPATIBLE;
}

void ph__pin_look(ph_hub *h, const ph_row *r) {
  if (!r->child || !ph__has_run(ph__own_fact(r->child))) return;
  PH_EACH(pinning, x, &h->children.pinnings, list) x->has_run |= x->has_pinned && is_about(x, r);
}

static void look_at_arrival(ph_hub *h, pinning *x) {
  ph_row *r = ph_hub_find(h, x->id, x->len);
  int err = requester_of(h, x) ? refusal(h, x, r) : PH_ENOCONN;
  if (!err && !x->has_run) err = pin(h, x, r);
  x->has_pinned = true;
  if (!err) ph__sleeper_awaited(h, r);
  if (!err) ph__pin_look(h, r);
  if (err || (x->has_run && h->view.agreed))
    answer(h, x, err, NULL);
  else
    look_after(h, x, LOOK_MS);
}

static bool is_chosen_anywhere(const ph_row *r) {
  for (const ph_fact *f = r->passes; f; f = f->next)
    if (chosen_since(r, f->owner)) return true;
  return false;
}

static bool is_back(const ph_row *r) {
  const ph_child *c = r->child;
  const ph_move *m = c ? ph__move_of(c) : NULL;
  return c && ph__has_run(ph__own_fact(c)) && c->then != PH_THEN_THERE && !(m && m->peer);
}

static void end_return(ph_hub *h, pinning *x) {
  ph_row *r = ph_hub_find(h, x->id, x->len);
  if (r && ph__pinned(r, &h->self) == RETURN_SINCE && ph__own_pin(h, r, 0)) ph__oom(h);
  pinning_free(h, x);
}

/* The child is pinned only if the strategy does not bring it back by itself. */
static void look_at_return(ph_hub *h, pinning *x) {
  ph_row *r = ph_hub_find(h, x->id, x->len);
  bool is_late = ph_now(h->env) - x->began >= PH_MS(RETURN_MS);
  if (is_late || refusal(h, x, r) || is_chosen_anywhere(r) || is_back(r)) {
    end_return(h, x);
    return;
  }
  bool needs_pin = !ph__pinned(r, &h->self) && ph__home_of(h, r) != &h->self;
  if (needs_pin && ph__own_pin(h, r, RETURN_SINCE)) ph__oom(h);
  look_after(h, x, LOOK_MS);
}

static void look_here(ph_timer *t) {
  pinning *x = PH_CONTAINER(t, pinning, timer);
  switch (x->phase) {
  case ARRIVING:
    look_at_arrival(x->hub, x);
    return;
  case RETURNING:
    look_at_return(x->hub, x);
    return;
  case PINNED:
  case UNPINNED:
    pinning_free(x->hub, x);
  }
}

static pinning *find(ph_hub *h, requester by, ph_key id) {
  PH_EACH(pinning, x, &h->children.pinnings, list) {
    bool is_same = x->by.peer == by.peer && x->by.started == by.started && x->by.token == by.token;
    if (is_same && ph_key_is(&id, x->id, x->len)) return x;
  }
  return NULL;
}

/* x: what this node has of that request, or NULL */
static int asked(ph_hub *h, pinning *x, requester by, ph_key id) {
  if (x && x->phase == PINNED) answer(h, x, 0, NULL); /* the first answer may have been lost */
  if (x) return 0;
  const ph_row *r = ph_hub_find(h, id.p, id.n);
  if (r) ph__able_look(h, r->live->spec->entry);
  return pinning_new(h, ARRIVING, by, id, 0) ? 0 : PH_ENOMEM;
}

/* Requests that still wait for the child are repeated, and then pin it again. */
static int unpin(ph_hub *h, requester by, ph_key id) {
  ph_row *r = ph__row_find(h, id.p, id.n);
  if (!r) return 0;
  PH_EACH_SAFE(pinning, x, &h->children.pinnings, list)
    if (x->phase != UNPINNED && is_about(x, r)) pinning_free(h, x);
  if (r->live && chosen_since(r, &h->self)) {
    pinning *x = pinning_new(h, UNPINNED, by, id, ph_due(h->env, KEEP_MS));
    if (!x) return PH_ENOMEM;
    x->change = change_from(h, r, &h->self);
  }
  return ph__own_pin(h, r, 0);
}

static int take_back(ph_hub *h, ph_key id, uint64_t since) {
  ph_row *r = ph_hub_find(h, id.p, id.n);
  if (!r || !ph__takes_children(h, &h->self) || chosen_since(r, &h->self)) return 0;
  if (since) return ph__own_pin(h, r, since);
  return pinning_new(h, RETURNING, (requester){0}, id, 0) ? 0 : PH_ENOMEM;
}

static int obey(ph_hub *h, const ph_member *from, const order *o) {
  if (o->on && o->is_undo) return take_back(h, o->id, o->since);
  requester by = {.peer = peer_of(h, from), .started = from->started, .token = o->token};
  pinning *x = find(h, by, o->id);
  if (o->on) return asked(h, x, by, o->id);
  if (!o->is_undo) return unpin(h, by, o->id);
  if (!x) return 0;
  undo(h, x);
  pinning_free(h, x);
  return 0;
}

int ph__on_pin(ph_hub *h, ph_member *m, ph_reader *r) {
  order o = {0};
  const char *id;
  if (ph_r_uint(r, &o.token) || ph_r_str(r, &id, &o.id.n, PH_MAX_ID) || o.id.n == 0 ||
      ph_r_bool(r, &o.on) || ph_r_bool(r, &o.is_undo) || ph_r_uint(r, &o.since))
    return PH_EMALFORMED;
  o.id.p = id;
  return obey(h, m, &o);
}

static void give_order(ph_hub *h, ph_member *to, const order *o) {
  ph_buf b;
  if (to == &h->self) {
    if (obey(h, to, o)) ph__oom(h);
    return;
  }
  ph__head(h, &b, PH_H_PIN, 5);
  ph_w_uint(&b, o->token);
  ph_w_str(&b, o->id.p, o->id.n);
  ph_w_bool(&b, o->on);
  ph_w_bool(&b, o->is_undo);
  ph_w_uint(&b, o->since);
  if (ph__send(h, to, &b)) ph__oom(h);
}

void ph__pin_fails(ph_hub *h, const ph_row *r, ph_bytes *why) {
  PH_EACH_SAFE(pinning, x, &h->children.pinnings, list) {
    if (!is_about(x, r)) continue;
    if (x->phase == ARRIVING)
      answer(h, x, PH_ESTARTFAILED, why);
    else if (x->phase == RETURNING)
      end_return(h, x);
  }
}

void ph__pins_drop(ph_hub *h) {
  PH_EACH_SAFE(ph_fact, f, &h->self.facts, in_owner)
    if (f->state == PH_FACT_PASSED && f->since && ph__own_pin(h, f->row, 0)) ph__oom(h);
}

/* ---- At the node that asks */

static void withdraw(ph_hub *h, const ph_pin *p) {
  order o = {.token = p->token, .id = {p->id, p->id_len}, .is_undo = true};
  if (p->node_len) {
    ph_member *m = ph__member_named(h, p->id + p->id_len, p->node_len);
    if (m && ph__hears(m)) give_order(h, m, &o);
    return;
  }
  give_order(h, &h->self, &o);
  PH_EACH(ph_member, m, &h->members.all, all)
    if (ph__hears(m)) give_order(h, m, &o);
}

/* The end of the hub withdraws its requests by itself. */
static void over(ph_pin *p, int err) {
  if (err && err != PH_ENOTALIVE && p->asked_at) withdraw(p->hub, p);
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
  give_order(h, m, &(order){.token = p->token, .id = {p->id, p->id_len}, .on = on});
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

static void probed(ph_route *r, int err, ph_pid) {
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
  (void)ph_timer_start(&h->sys->timers, t, ph_due(h->env, LOOK_MS));
  if (ph_now(h->env) < p->due) {
    int err = step(h, p);
    if (err != PH_EAGAIN) over(p, err);
    return;
  }
  const ph_row *r = ph_hub_find(h, p->id, p->id_len);
  bool has_unpinned = p->node_len == 0 && p->asked_at && r && !ask_back(h, p, r, false);
  over(p, has_unpinned ? 0 : PH_ETIMEOUT);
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

int ph__on_pinned(ph_hub *h, ph_member *, ph_reader *r) {
  uint64_t token;
  uint32_t code;
  const uint8_t *why;
  size_t n;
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
