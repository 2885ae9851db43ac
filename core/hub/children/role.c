/* Which instance of a child is the active one, where only one is to be.
 *
 * The running fact of an instance says whether it is active, or about to be. An instance that finds
 * none such says so, if the strategy names its node first of those where one runs. It is active
 * once every member has acknowledged that, and no other says the same. Of two that do, the one
 * named first stays: the other one steps back, and only then the first goes on. So no two are
 * active in one view. Messages to the child wait until the instance has been told that it is the
 * active one. It stays so until it ends, unless the strategy names another one.
 *
 * The role stays with the state: a node that holds the active state for an instance that has yet to
 * start keeps the role, so that no standby claims it with a blank state. */
#include <string.h>

#include "hub/internal.h"

static ph_role *find(const ph_child *c) { /* NULL: it has claimed nothing, and was told nothing */
  return c->extra ? c->extra->role : NULL;
}

static ph_role *role_of(ph_child *c) { /* NULL: no memory */
  ph_extra *t = ph__child_extra(c);
  if (!t || t->role) return t ? t->role : NULL;
  t->role = ph_zalloc(c->hub->env, sizeof *t->role);
  if (t->role) t->role->row = c->row;
  return t->role;
}

void ph__role_end(ph_child *c) {
  ph_role *x = find(c);
  if (!x) return;
  ph__fence_end(&x->claim);
  ph_free(c->hub->env, x);
  c->extra->role = NULL;
}

/* ---- Which one */

static size_t place_of(const ph_member *m, size_t n, ph_member *const *home) {
  size_t i = 0;
  while (i < n && home[i] != m) i++;
  return i;
}

/* One that ends is active until it has ended. */
static bool is_active(const ph_fact *f) {
  return f->role && (f->state == PH_FACT_RUNNING || f->state == PH_FACT_STOPPING);
}

/* Can this be the active instance? It has to run, or to be active still as it ends. `without` is an
 * instance that ends and needs a successor, or NULL: only one that runs can be a successor. */
static bool can_act(const ph_fact *f, const ph_fact *without) {
  return f != without && f->owner->phase == PH_INCLUDED &&
         (f->state == PH_FACT_RUNNING || (!without && is_active(f)));
}

/* One that says that it is active, else one that runs; of several the one that is named first. One
 * that ends comes last: another one may have its state, and its role. */
size_t ph__role_rank(const ph_fact *f, size_t place, size_t homes) {
  if (!f || !is_active(f)) return homes + 2 + place;
  return f->state == PH_FACT_STOPPING ? homes + 1 : place;
}

/* The instance that is active, or is to be */
static const ph_fact *first(ph_hub *h, const ph_row *r, const ph_fact *without) {
  ph_member *const *home;
  size_t n = ph__homes(h, r, &home), least = 0;
  const ph_fact *best = NULL;
  for (const ph_fact *f = r->facts; f; f = f->next) {
    if (!can_act(f, without)) continue;
    size_t at = ph__role_rank(f, place_of(f->owner, n, home), n);
    if (without && ph__left_out(f->owner)) at += 2 * n + 3; /* It takes no state now. */
    bool better = !best || at < least ||
                  (at == least && strcmp(f->owner->node->name, best->owner->node->name) < 0);
    if (!better) continue;
    best = f;
    least = at;
  }
  return best;
}

/* The strategy may choose one of those that run; without its word it is the first one. */
static const ph_fact *choose(ph_hub *h, const ph_row *r, const ph_fact *without) {
  const ph_redundancy *s = ph__redundancy(h);
  const ph_fact *best = first(h, r, without);
  size_t n = 0;
  for (const ph_fact *f = r->facts; f; f = f->next) n += can_act(f, without);
  const ph_nodeent **at =
      n > 1 && s->master && !h->placement.asking ? ph_alloc(h->env, n * sizeof *at) : NULL;
  if (!at) return best;
  n = 0;
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (can_act(f, without)) at[n++] = f->owner->node;
  h->placement.asking = true;
  size_t chosen = s->master(ph__self(h, PH_REDUNDANCY), h, r, n, at);
  h->placement.asking = false;
  for (const ph_fact *f = r->facts; f && chosen < n; f = f->next)
    if (f->owner->node == at[chosen]) best = f;
  ph_free(h->env, at);
  return best;
}

ph_member *ph__role_heir(ph_hub *h, const ph_row *r) {
  const ph_fact *f = choose(h, r, ph__own_fact(r->child));
  return f ? f->owner : NULL;
}

static bool other_is_active(const ph_row *r, const ph_fact *own) {
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (f != own && f->owner->phase == PH_INCLUDED && f->role) return true;
  return false;
}

/* ---- What a child is told */

static int signal_role(ph_hub *h, const ph_child *c, bool active) {
  ph_buf b;
  ph_buf_init(&b, h->env);
  ph_w_array(&b, 3);
  ph_w_cstr(&b, "process_hub");
  ph_w_cstr(&b, "redundancy_signal");
  ph_w_cstr(&b, active ? "active" : "passive");
  ph_msg *m = b.oom ? NULL : ph_msg_bytes(h->sys, PH_C_INFO, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  int err = m ? ph_send(h->sys, c->proc->pid, m, true) : PH_ENOMEM;
  if (err && m) ph_msg_free(h->sys, m);
  return err;
}

/* The child hears of each change, and of its first role. */
static void tell(ph_hub *h, ph_row *r, bool active) {
  ph_role *x = role_of(r->child);
  uint64_t serial = ph_id_serial(r->child->proc->pid);
  if (!x) {
    ph__oom(h);
    return;
  }
  if (x->serial == serial && x->active == active) return;
  if (ph__redundancy(h)->signals(ph__self(h, PH_REDUNDANCY), active) &&
      signal_role(h, r->child, active)) {
    ph__oom(h); /* told when there is memory */
    return;
  }
  x->serial = serial;
  x->active = active;
}

/* ---- Claims */

static void say(ph_child *c, ph_fact_role role) {
  ph__own_fact(c)->role = role;
  ph__own_fact_changed(c);
  if (role == PH_ACTS && ph__own_fact(c)->state == PH_FACT_RUNNING) ph__mail_read(c->hub, c);
}

/* The instance here has the state that is to go on. */
static void inherits(ph_hub *h, ph_row *r) {
  ph_role *x = ph__one_active(h) ? role_of(r->child) : NULL;
  if (x) x->heir = ph_id_serial(r->child->proc->pid);
}

/* A standby keeps its record under a strategy without roles, for as long as this holds. */
bool ph__has_only_stood_by(const ph_child *c) {
  const ph_role *x = find(c);
  const ph_fact *own = ph__own_fact(c);
  return x && !x->active && !x->heir && !own->role && other_is_active(c->row, own);
}

void ph__role_mark_standby(ph_child *c) {
  if (!role_of(c)) ph__oom(c->hub);
}

bool ph__is_surplus(const ph_child *c) {
  return !ph__has_replicas(c->hub, c->row) && ph__has_only_stood_by(c);
}

bool ph__may_have_standbys(const ph_hub *h) {
  if (ph__one_active(h)) return true;
  PH_EACH(const ph_fact, f, &h->self.facts, in_owner)
    if (!f->role && other_is_active(f->row, f)) return true;
  return false;
}

bool ph__delays_replica(const ph_child *c) {
  if (!ph__own_fact(c)->role && !ph__is_surplus(c)) return false;
  for (const ph_fact *f = c->row->facts; f; f = f->next)
    if (can_act(f, ph__own_fact(c)) && !ph__left_out(f->owner)) return true;
  return false;
}

bool ph__has_only_claimed(const ph_child *c) {
  const ph_role *x = find(c);
  return x && !x->active && !x->heir && ph__own_fact(c)->role == PH_CLAIMS;
}

/* True if this instance has the child's state. During a move, both ends can have it. */
static bool has_worked(const ph_hub *h, const ph_fact *f) {
  const ph_child *c = f->row->child;
  const ph_move *m = ph__move_of(c);
  bool is_moving = (f->state == PH_FACT_STOPPING && m) || ph__holds_only_state(m);
  if (f->state != PH_FACT_RUNNING && !is_moving) return false;
  return !ph__has_replicas(h, f->row) ? !ph__has_only_stood_by(c) : !f->row->facts->next;
}

/* The others hear of it before they agree on the view and start further instances. A hub that lacks
 * their strategy does not know whether they go by it. `copies` is not updated yet. */
void ph__roles_begin(ph_hub *h) {
  bool has_roles = ph__one_active(h) || h->rules.mismatch;
  if (!has_roles && h->placement.copies == 1) return;
  PH_EACH(const ph_fact, f, &h->self.facts, in_owner) {
    ph_child *c = f->row->child;
    if (!c) continue;
    if (!has_roles) {
      if (!f->role && other_is_active(f->row, f)) ph__role_mark_standby(c);
    } else if (has_worked(h, f)) {
      if (!f->role) say(c, PH_ACTS); /* else it has acted since an earlier strategy */
      if (c->proc) inherits(h, f->row);
    }
  }
}

static void claimed(ph_hub *h, ph_fence *f) {
  ph__row_dirty(h, PH_CONTAINER(f, ph_role, claim)->row);
}

static void claim(ph_hub *h, ph_row *r) {
  ph_role *x = role_of(r->child);
  if (!x) {
    ph__oom(h);
    return;
  }
  say(r->child, ph__own_fact(r->child)->role == PH_ACTS ? PH_ACTS : PH_CLAIMS);
  if (PH_BROKEN(ACTIVE)) tell(h, r, true);
  ph__fence(h, &x->claim, PH_ALL_SOON, claimed);
}

/* True if another replica is active too, as after a partition. */
static bool has_running_rival(const ph_hub *h, const ph_row *r) {
  for (const ph_fact *f = ph__has_replicas(h, r) ? r->facts : NULL; f; f = f->next)
    if (f->role && can_act(f, ph__own_fact(r->child))) return true;
  return false;
}

void ph__role_comes(ph_hub *h, ph_row *r) {
  const ph_redundancy *s = ph__redundancy(h);
  bool told = s->signals && s->signals(ph__self(h, PH_REDUNDANCY), true); /* before it acts */
  ph__own_fact(r->child)->role = told || has_running_rival(h, r) ? PH_CLAIMS : PH_ACTS;
  inherits(h, r);
}

/* The last active one has stopped working, so nobody else can claim the role. */
void ph__role_claim(ph_hub *h, ph_row *r) {
  ph__role_comes(h, r);
  claim(h, r);
}

static void act(ph_hub *h, ph_row *r) {
  const ph_fact *own = ph__own_fact(r->child);
  const ph_role *x = find(r->child);
  if (!x || ph__fence_waits(&x->claim) || other_is_active(r, own)) return;
  tell(h, r, true);
  if (!x->active || own->role == PH_ACTS) return;
  say(r->child, PH_ACTS);
  ph__row_dirty(h, r); /* for the messages that wait here */
}

/* Steps back. The others hear of it only when the child has: else two could be active. */
static void yield(ph_hub *h, ph_row *r) {
  ph_role *x = role_of(r->child);
  if (x) {
    ph__fence_end(&x->claim);
    x->heir = 0;
  }
  tell(h, r, false);
  bool heard = x && x->serial == ph_id_serial(r->child->proc->pid) && !x->active;
  if (heard && ph__own_fact(r->child)->role) say(r->child, PH_STANDS_BY);
}

/* The strategy names another one, or two have worked on both sides of a cut: the state of this one
 * goes to the other, and it begins anew. */
static bool hands_over(ph_hub *h, const ph_row *r, const ph_fact *to) {
  const ph_role *x = find(r->child);
  uint64_t serial = ph_id_serial(r->child->proc->pid);
  bool has_state = x && ((x->active && x->serial == serial) || x->heir == serial);
  if (!has_state || !to || !ph__has_unsaved_state(h, r->child)) return false;
  if (!ph__move_of(r->child))
    ph__migration(h)->give_way(ph__self(h, PH_MIGRATION), h, r->child, to->owner);
  return true;
}

/* An active instance that is about to leave keeps its role until all that it has not read has gone
 * back, for it may stay after all. One with a state keeps it until it has ended. */
static bool has_left(ph_hub *h, const ph_child *c) {
  if (c->then != PH_THEN_THERE || c->state != PH_CH_STOPPING || !c->proc) return false;
  return c->proc->handover == PH_HANDS_NOTHING || !ph__keeps_state_of(h, c);
}

/* Is it of a hub that has gone, or may have? Others send theirs themselves. */
static bool is_left_behind(ph_hub *h, const ph_msg *m) {
  const ph_member *from = m->from ? ph__member(h, h->sys->nodes[ph_id_node(m->from)]) : &h->self;
  return !from || !ph__hears(from) || (from->leaving && from != &h->self);
}

/* What leavers have sent to the last active instance reaches the next one before it acts. So what
 * they send later does not overtake it. */
static void mail_goes_ahead(ph_hub *h, const ph_row *r) {
  const ph_fact *next = NULL;
  for (const ph_fact *f = ph__has_replicas(h, r) ? r->facts : NULL; f; f = f->next) {
    if (f->role && f->owner == &h->self) return;
    if (f->role == PH_CLAIMS && can_act(f, NULL)) next = f;
  }
  ph_pending *p = next ? ph__pending_find(h, r->id, r->id_len) : NULL;
  if (!p) return;
  PH_EACH_SAFE(ph_mail, x, &p->mail, route.list) {
    if (!is_left_behind(h, x->m)) continue;
    ph_list_remove(&x->route.list);
    ph__mail_send(h, next->owner, r->id, r->id_len, x);
    ph__mail_free(h, x);
  }
  ph__pending_check(h, p);
}

static bool has_leaving_active(const ph_hub *h, const ph_row *r) {
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (f->role && f->owner != &h->self && f->owner->leaving) return true;
  return false;
}

/* A leaver's state may wait for this standby, whose delay could outlast the leaver's deadline.
 * Only the leaver knows whether its instance implies handover. */
static void shorten_backoff(ph_hub *h, ph_child *c) {
  enum { MOST_DELAY_MS = 1000 };
  if (ph__timer_use(c) != PH_USE_BACKOFF || !ph__has_replicas(h, c->row)) return;
  if (!has_leaving_active(h, c->row)) return;
  bool is_long = ph_timer_due(&h->sys->timers, &c->extra->timer) > ph_due(h->env, MOST_DELAY_MS);
  if (is_long) (void)ph__child_set_timer(c, PH_USE_BACKOFF, MOST_DELAY_MS); /* takes no memory */
}

void ph__role_look(ph_hub *h, ph_row *r) {
  const ph_redundancy *s = ph__redundancy(h);
  ph_child *c = r->child;
  const ph_role *known = c ? find(c) : NULL;
  if (!s->signals && !known) return;
  mail_goes_ahead(h, r);
  if (c) shorten_backoff(h, c);
  /* One that moves with its state keeps its role, and gives it to the instance that takes over. */
  if (c && c->then == PH_THEN_THERE && ph__move_of(c)) return;
  bool runs = c && c->proc && (c->state == PH_CH_RUNNING || c->state == PH_CH_HOLDING);
  void *self = ph__self(h, PH_REDUNDANCY);
  if (!s->signals && ph__has_only_stood_by(c)) return;
  if (!runs || !s->signals) {
    if (known && s->signals && s->one_active(self) && has_left(h, c)) yield(h, r);
    if (known) ph__role_end(c);
  } else if (!s->one_active(self)) {
    /* A role can be left from an earlier strategy. This instance is no standby beside it. */
    if (s->signals(self, true) || other_is_active(r, ph__own_fact(c))) tell(h, r, true);
  } else if (c->state != PH_CH_HOLDING && h->view.agreed &&
             (ph__has_replicas(h, r) || !r->facts->next)) { /* else all but one end first */
    const ph_fact *own = ph__own_fact(c);
    const ph_fact *to_be = choose(h, r, NULL);
    if (to_be != own) {
      if (!hands_over(h, r, to_be)) yield(h, r);
    } else if (own->role && known) {
      act(h, r);
    } else if (!ph__keeps_state_of(h, c) ||
               !other_is_active(r, own)) { /* else that one hands it its state */
      claim(h, r);
    }
  }
}
