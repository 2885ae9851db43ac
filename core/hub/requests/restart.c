/* Restarts on demand. The child keeps its start number, and so all that it has saved. A new spec is
 * a later version of the same intent.
 *
 * Only the instance on this node is restarted. The host finds the nodes that have one, and waits
 * until the next instance runs. */
#include "hub/internal.h"

/* A running child may have a move that has failed or waits for a start. The restart ends that move.
 * A child that backs off may have a move without a peer, which holds the state for its next start.
 */
static bool is_settled(const ph_child *c) {
  const ph_move *m = ph__move_of(c);
  if (ph__is_ending(c) || ph__is_over(c)) return false;
  if (c->state == PH_CH_RUNNING)
    return !m || m->step == PH_AWAITS_RETRY || m->step == PH_AWAITS_READY;
  bool waits = c->state == PH_CH_BACKOFF || c->state == PH_CH_ASLEEP;
  return waits && !(m && m->peer);
}

/* A start function that hangs must not keep the child from getting a corrected spec. */
static bool may_abandon(const ph_child *c, const ph_spec *spec) {
  const ph_move *m = ph__move_of(c);
  return c->state == PH_CH_STARTING && spec && spec != c->spec && !(m && m->peer) &&
         !ph__is_ending(c) && !ph__is_over(c);
}

/* Of two starts one ends soon, unless the winner's requester is out of view. Both may then stay for
 * ever: see `resolve` in reconcile.c. A state is not used while its register still has to decide.
 */
static bool awaits_merge(ph_hub *h, const ph_row *r) {
  if (!r->live->next) return false;
  if (!ph__requester_gone(h, r->live->num)) return true;
  return ph__has_register(h, r) && (r->live->confirmed || ph__is_linearizable(h));
}

static int check(ph_hub *h, const ph_row *r, const ph_spec *spec) {
  if (ph__partitioned(&h->self)) return PH_EPARTITIONED;
  if (!r || h->life.stage != PH_WORKS || !h->view.agreed) return PH_EAGAIN;
  if (r->awaits) return PH_EAGAIN; /* its instance may return, and would miss the restart */
  /* Only a running instance merges, and it may need another spec to run. */
  bool may_correct = spec && !(r->child && r->child->state == PH_CH_RUNNING);
  if (!may_correct && awaits_merge(h, r)) return PH_EAGAIN;
  return (r->child ? is_settled(r->child) || may_abandon(r->child, spec) : !r->facts) ? 0
                                                                                      : PH_EAGAIN;
}

int ph__restart_check(ph_hub *h, const ph_row *r) {
  return check(h, r, NULL);
}

void ph__restart_here(ph_hub *h, ph_child *c, ph_restart_manner manner) {
  ph_fact *pass = ph__pass_find(c->row, &h->self);
  if (pass) ph__own_pass_over(h, pass); /* earlier failures count no more */
  ph__failures_end(c);
  c->wanted = true;
  if (c->state == PH_CH_RUNNING) { /* the instance keeps its spec until it has exited */
    ph__child_restart(h, c, manner);
    return;
  }
  ph_spec *old = ph_spec_ref(c->spec); /* a start function may still use it */
  ph__child_adopt_spec(c);
  if (c->state == PH_CH_STARTING) {
    ph__child_stop(h, c); /* it is placed again, or backs off; c may be freed */
  } else {
    ph__child_again(c);
  }
  ph_spec_unref(&h->specs, old);
}

/* Returns the node that gets an outdated instance's state, or NULL if the restart must wait.
 * A replica restarts as a standby, so the active replica hands its state to another node.
 * Two active replicas merge first. */
static ph_member *successor(ph_hub *h, const ph_child *c) {
  if (!ph__has_replicas(h, c->row) || !ph__own_fact(c)->role) return &h->self;
  for (const ph_fact *f = c->row->facts; f; f = f->next)
    if (f->owner != &h->self && f->role) return NULL;
  ph_member *const *home;
  if (ph__homes(h, c->row, &home) <= 1) return &h->self;
  ph_member *heir = ph__role_heir(h, c->row);
  return heir && !ph__left_out(heir) ? heir : NULL;
}

/* A requester restarts the replicas in its view one by one. Two single instances merge first.
 * The state may stem from after the requested restart, so it is handed over as in a move. */
bool ph__restart_outdated(ph_hub *h, ph_child *c) {
  const ph_intent *in = c->row->live;
  if (!in || c->spec == in->spec || in->proposed) return false;
  bool is_taken_care_of =
      ph__has_replicas(h, c->row) ? !in->is_late : c->row->facts && c->row->facts->next;
  if (is_taken_care_of || ph__spec_hash(c->spec) == ph__spec_hash(in->spec)) return false;
  if (check(h, c->row, NULL)) return false;
  if (!ph__qualifies(&h->self, in->spec) && ph__home_of(h, c->row)) return false; /* it moves */
  bool stands_by = ph__has_replicas(h, c->row) && ph__one_active(h) && !ph__own_fact(c)->role;
  if (ph__has_unsaved_state(h, c) && !stands_by) {
    ph_member *to = ph__move_waits(h, c) ? NULL : successor(h, c);
    if (to) ph__migration(h)->give_way(ph__self(h, PH_MIGRATION), h, c, to);
    return true;
  }
  ph__saved_respec(c);
  ph__restart_here(h, c, PH_MANNER_PLAIN);
  return true;
}

/* A restart gives a fresh state, also to a child whose move has kept one for its next start. */
static void restart_on_request(ph_hub *h, ph_child *c) {
  if (!c->proc && ph__move_of(c)) ph__state_release(ph__move_of(c));
  ph__restart_here(h, c, PH_MANNER_PLAIN);
}

int ph_hub_restart(ph_hub *h, const char *id, size_t len) {
  ph_row *r = ph_hub_find(h, id, len);
  int err = check(h, r, NULL);
  if (r) ph__sleeper_awaited(h, r);
  if (!err && r->child) restart_on_request(h, r->child);
  return err;
}

/* NULL: the spec may replace that of the intent */
static const char *spec_refusal(const ph_intent *in, const ph_spec *spec) {
  if (in->proposed) return "the spec of a static child changes with child_specs";
  if (in->spec->durable && !spec->durable) return "a restart cannot remove `durable`";
  /* The host converts the child first (hub/host/conversion.h). */
  if (!in->spec->durable && spec->durable) return "a restart cannot add `durable`";
  if (in->spec->exactly_once && !spec->exactly_once)
    return "a restart cannot remove `exactly_once`";
  return NULL;
}

/* The clock rises by one only: a stop that was asked for since the start still ends the child. */
static int change_intent(ph_hub *h, ph_row *r, const ph_intent *old, ph_spec *spec) {
  ph_intent in = {.num = old->num,
                  .clock = old->clock + 1,
                  .writer = PH_SELF,
                  .confirmed = old->confirmed,
                  .spec = spec,
                  .meta = old->meta};
  return ph__intent_add(h, r, &in) < 0 ? PH_ENOMEM : 0;
}

/* Other starts get the spec too, because they take over if the first one was withdrawn. */
int ph__change_spec(ph_hub *h, ph_row *r, ph_spec *spec) {
  ph__able_look(h, spec->entry);
  for (const ph_intent *in = r->live->next, *next; in; in = next) {
    next = in->next;
    if (!spec_refusal(in, spec) && change_intent(h, r, in, spec)) return PH_ENOMEM;
  }
  if (change_intent(h, r, r->live, spec)) return PH_ENOMEM;
  if (r->child) ph__saved_respec(r->child);
  ph__tell_row(h, r);
  return 0;
}

static bool changes_spec(const ph_row *r, const ph_spec *spec) {
  for (const ph_intent *in = r->live->next; in; in = in->next)
    if (in->spec != spec && !spec_refusal(in, spec) && !r->live->proposed) return true;
  return r->live->spec != spec;
}

/* A claim that finds another spec in the database ends the start. The instance could then neither
 * save nor commit its own end. */
static bool awaits_claim(const ph_hub *h, const ph_child *c) {
  const ph_saver *s = ph__saver_of(c);
  bool holds_row = s && s->handle.state == PH_HANDLE_OPEN;
  return h->cfg.database && c->proc && !holds_row;
}

static int restart_as(ph_hub *h, const ph_req *q, const char **why) {
  ph_row *r = ph_hub_find(h, q->id, q->id_len);
  int err = check(h, r, q->spec);
  if (r) ph__sleeper_awaited(h, r);
  if (!err && changes_spec(r, q->spec)) {
    *why = spec_refusal(r->live, q->spec);
    if (*why) return PH_ESPEC;
    if ((err = ph__check_new_requires(h, q->spec, why))) return err;
    if (r->child && awaits_claim(h, r->child)) return PH_EAGAIN;
    err = r->child ? ph__change_spec(h, r, q->spec) : h->directory->respec(h, r, q->spec);
  }
  if (!err && r->child) restart_on_request(h, r->child);
  return err;
}

/* A guided child keeps its nodes under a new spec. */
static int keep_nodes(ph_op *op) {
  if (!op->hub) return PH_ENOTALIVE;
  const ph_row *r = ph_hub_find(op->hub, op->rows[0].id, op->rows[0].id_len);
  const ph_spec *old = r ? r->live->spec : NULL;
  return old && old->nodes ? ph_op_place(op, old->nodes, old->nodes_len) : 0;
}

int ph_hub_restart_as(ph_op *op, const char **why) {
  int err = keep_nodes(op);
  if (!err) err = restart_as(op->hub, &op->rows[0], why);
  ph_op_free(op);
  return err;
}
