#include "hub/moves/destination.h"

#include "hub/internal.h"

/* A leaver does not wait for a stalled old place, which reads TAKEN before it acts again. */
bool ph__is_only_holder(const ph_child *c) {
  const ph_hub *h = c->hub;
  for (const ph_fact *f = !ph__has_replicas(h, c->row) ? c->row->facts : NULL; f; f = f->next) {
    bool has_gone = h->self.leaving && f->state == PH_FACT_STOPPING && ph__is_silent(f->owner);
    if (f->owner != &h->self && !has_gone) return false;
  }
  return true;
}

/* The node that is to have this instance, which may be this one; NULL: there is none. */
ph_member *ph__destination(ph_hub *h, const ph_child *c) {
  if (!ph__has_replicas(h, c->row)) return ph__home_of(h, c->row);
  return ph__copy_goes(h, c->row) ? ph__copy_target(h, c->row) : &h->self;
}

bool ph__is_active_replica(const ph_child *c) {
  return ph__has_replicas(c->hub, c->row) && ph__own_fact(c)->role;
}

/* The active one of several instances ends, and its state goes to the one that is active next. If
 * that node is stalled or leaves too, a new instance elsewhere gets it. */
ph_member *ph__successor(ph_hub *h, const ph_child *c) {
  if (!ph__is_active_replica(c)) return NULL;
  ph_member *next = ph__role_heir(h, c->row);
  bool is_unfit = next && (ph__left_out(next) || next->leaving);
  return is_unfit && ph__destination(h, c) ? NULL : next;
}

/* A standby that is still starting refuses the state, and is asked again. */
static ph_member *starting_standby(const ph_hub *h, const ph_child *c) {
  if (!ph__leave_left(h)) return NULL;
  for (const ph_fact *f = c->row->facts; f; f = f->next) {
    bool can_take = !f->owner->leaving && !ph__left_out(f->owner);
    bool will_start = f->state != PH_FACT_RUNNING && f->state != PH_FACT_STOPPING;
    if (will_start && can_take) return f->owner;
  }
  return NULL;
}

bool ph__awaits_standby(ph_hub *h, const ph_child *c) {
  return ph__is_active_replica(c) && starting_standby(h, c) && !ph__successor(h, c);
}

/* Half of a leaver's time is kept for the process to end. Only its state can wait longer. */
bool ph__must_end_process(const ph_child *c) {
  return c->proc && ph__leave_left(c->hub) <= c->hub->cfg.shutdown_timeout / 2;
}

bool ph__runs_until_standby(ph_hub *h, const ph_child *c) {
  return ph__awaits_standby(h, c) && !ph__must_end_process(c) && !ph__destination(h, c);
}

ph_member *ph__move_goal(ph_hub *h, const ph_child *c) {
  ph_member *to = ph__destination(h, c);
  if (to || !ph__is_active_replica(c)) return to;
  to = ph__successor(h, c);
  return to ? to : starting_standby(h, c);
}

/* True if this instance has taken over from one whose node may not know that yet. */
bool ph__is_new_successor(const ph_child *c) {
  for (const ph_fact *f = ph__own_fact(c)->role ? c->row->facts : NULL; f; f = f->next)
    if (f->owner != &c->hub->self && f->role && f->state == PH_FACT_STOPPING) return true;
  return false;
}

/* Returns another node that also runs this unreplicated child after a partition, or NULL. */
ph_member *ph__running_rival(const ph_child *c) {
  const ph_hub *h = c->hub;
  for (const ph_fact *f = !ph__has_replicas(h, c->row) ? c->row->facts : NULL; f; f = f->next) {
    bool runs_elsewhere = f->state == PH_FACT_RUNNING && f->owner != &h->self;
    if (runs_elsewhere && ph_number_eq(f->num, ph__child_num(c))) return f->owner;
  }
  return NULL;
}

/* True unless the child now belongs on another node than the peer. */
bool ph__is_peer_destination(ph_hub *h, const ph_move *m) {
  const ph_member *to = ph__destination(h, m->child);
  return !to || to->node == m->peer;
}

/* A silent instance was to be the next active one, has not become that, and another one can. */
bool ph__has_other_successor(ph_hub *h, const ph_move *m) {
  const ph_member *to = ph__is_merge(m) && !m->insists ? ph__move_peer(m) : NULL;
  const ph_fact *f = ph__is_silent(to) ? ph__fact_find(m->child->row, to) : NULL;
  return f && !f->role && ph__has_replicas(h, m->child->row) && ph__successor(h, m->child) != to;
}

/* Its new place is silent, and the child or its state can go to another one. */
bool ph__has_other_place(ph_hub *h, const ph_move *m) {
  if (ph__is_merge(m)) return ph__has_other_successor(h, m);
  return ph__is_silent(ph__move_peer(m)) && !ph__is_peer_destination(h, m);
}

/* True if the state of this active replica can wait for a standby that is starting. */
bool ph__has_starting_successor(const ph_move *m) {
  const ph_child *c = m->child;
  return m->state && ph__is_active_replica(c) && starting_standby(m->hub, c) &&
         !ph__must_end_process(c);
}

/* True if another node holds this unreplicated child, and is not stopping it. */
bool ph__has_other_holder(const ph_child *c) {
  for (const ph_fact *f = ph__is_only_holder(c) ? NULL : c->row->facts; f; f = f->next)
    if (f->owner != &c->hub->self && f->state != PH_FACT_STOPPING) return true;
  return false;
}

/* True if the instance that was to get the state of this merge can still have it. */
bool ph__can_merge_again(ph_hub *h, const ph_move *m) {
  const ph_child *c = m->child;
  const ph_member *to = ph__is_merge(m) && !h->self.leaving ? ph__move_peer(m) : NULL;
  if (!to) return false;
  if (!ph__has_replicas(h, c->row)) return to == ph__other_stays(h, c->row);
  const ph_fact *f = ph__fact_find(c->row, to);
  if (!f || f->state != PH_FACT_RUNNING || to->leaving || ph__left_out(to)) return false;
  for (const ph_fact *x = f->role ? NULL : c->row->facts; x; x = x->next)
    if (x->role && x->owner != &h->self) return false; /* a third replica has become active */
  return true;
}

/* True if a leaving node may yet find a place for this state. Other replicas make up for a standby.
 */
bool ph__can_await_destination(ph_hub *h, const ph_child *c) {
  bool is_only_state = !ph__has_replicas(h, c->row) || ph__is_active_replica(c);
  return is_only_state && ph__leave_left(h) && !ph__ends_homeless(h, c->row);
}
