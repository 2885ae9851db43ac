/* Restarts on demand, and updates. The child keeps its start number, and so all that it has saved.
 * A new spec, or new metadata, is a later version of the same intent. A restart then drops the
 * instance's state, whereas an update hands it to the next instance.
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

static int check_start(ph_hub *h, const ph_row *r, const ph_spec *spec) {
  if (ph__partitioned(&h->self)) return PH_EPARTITIONED;
  if (!r || h->life.stage != PH_WORKS || !h->view.agreed) return PH_EAGAIN;
  if (r->awaits) return PH_EAGAIN; /* its instance may return, and would miss the restart */
  /* Only a running instance merges, and it may need another spec to run. */
  bool may_correct = spec && !(r->child && r->child->state == PH_CH_RUNNING);
  return !may_correct && awaits_merge(h, r) ? PH_EAGAIN : 0;
}

static int check(ph_hub *h, const ph_row *r, const ph_spec *spec) {
  int err = check_start(h, r, spec);
  if (err) return err;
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

/* True if the instance has asked to stay, or has a callback to finish and save. */
static bool defers_restart(ph_hub *h, ph_child *c) {
  if (c->state != PH_CH_RUNNING) return false;
  return (c->proc->stays && ph__child_stays(h, c)) || ph__last_callback_defers(h, c);
}

/* Makes way for an instance with the intent's spec, under the rules of a move. */
static void replace(ph_hub *h, ph_child *c) {
  bool stands_by = ph__has_replicas(h, c->row) && ph__one_active(h) && !ph__own_fact(c)->role;
  if (ph__has_unsaved_state(h, c) && !stands_by) {
    ph_member *to = ph__move_waits(h, c) ? NULL : successor(h, c);
    if (to) ph__migration(h)->give_way(ph__self(h, PH_MIGRATION), h, c, to);
    /* Nobody undoes a spec that the instance has missed behind a partition. */
    if (to && ph__move_of(c)) ph__move_of(c)->serves_update = !c->row->live->is_late;
    return;
  }
  if (defers_restart(h, c)) return;
  ph__last_callback_release(c);
  ph__saved_respec(c);
  ph_proc *old = c->state == PH_CH_RUNNING ? c->proc : NULL;
  ph__restart_here(h, c, PH_MANNER_PLAIN);
  /* One that traps exits would first read its backlog, where it may ask to stay. */
  if (old) ph_postpone_by_id(old);
}

/* A requester restarts the replicas in its view one by one. Two single instances merge first.
 * The state may stem from after the requested restart, so it is handed over as in a move. */
bool ph__restart_outdated(ph_hub *h, ph_child *c) {
  const ph_intent *in = c->row->live;
  if (!in || c->spec == in->spec || in->proposed) return false;
  bool is_taken_care_of =
      ph__has_replicas(h, c->row) ? !in->is_late : c->row->facts && c->row->facts->next;
  if (is_taken_care_of || !ph__is_outdated(c)) return false;
  if (check(h, c->row, NULL)) return false;
  if (!ph__qualifies(&h->self, in->spec) && ph__home_of(h, c->row)) return false; /* it moves */
  replace(h, c);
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
static int change_intent(ph_hub *h, ph_row *r, const ph_intent *old, ph_spec *spec,
                         ph_bytes *meta) {
  ph_intent in = {.num = old->num,
                  .clock = old->clock + 1,
                  .writer = PH_SELF,
                  .confirmed = old->confirmed,
                  .spec = spec,
                  .meta = meta};
  return ph__intent_add(h, r, &in) < 0 ? PH_ENOMEM : 0;
}

/* Other starts get the spec too, because they take over if the first one was withdrawn. */
int ph__change_spec(ph_hub *h, ph_row *r, ph_spec *spec, ph_bytes *meta) {
  bool keeps_meta = meta == r->live->meta;
  ph__able_look(h, spec->entry);
  for (const ph_intent *in = r->live->next, *next; in; in = next) {
    next = in->next;
    if (spec_refusal(in, spec)) continue;
    if (change_intent(h, r, in, spec, keeps_meta ? in->meta : meta)) return PH_ENOMEM;
  }
  if (change_intent(h, r, r->live, spec, meta)) return PH_ENOMEM;
  if (r->child) ph__saved_respec(r->child);
  ph__tell_row(h, r);
  return 0;
}

static bool changes_spec(const ph_row *r, const ph_spec *spec) {
  for (const ph_intent *in = r->live->next; in; in = in->next)
    if (in->spec != spec && !spec_refusal(in, spec) && !r->live->proposed) return true;
  return r->live->spec != spec;
}

static bool has_open_handle(const ph_child *c) {
  const ph_saver *s = ph__saver_of(c);
  return s && s->handle.state == PH_HANDLE_OPEN;
}

/* A claim that finds another spec in the database ends the start. The instance could then neither
 * save nor commit its own end. */
static bool awaits_claim(const ph_hub *h, const ph_child *c) {
  return h->cfg.database && c->proc && !has_open_handle(c);
}

static int change(ph_hub *h, ph_row *r, ph_spec *spec, ph_bytes *meta, const char **why) {
  *why = spec_refusal(r->live, spec);
  if (*why) return PH_ESPEC;
  /* A child that waits for its labels can still get new metadata. */
  bool is_new = ph__spec_hash(spec) != ph__spec_hash(r->live->spec);
  int err = is_new ? ph__check_new_requires(h, spec, why) : 0;
  if (err) return err;
  if (r->child && awaits_claim(h, r->child)) return PH_EAGAIN;
  return r->child ? ph__change_spec(h, r, spec, meta) : h->directory->respec(h, r, spec, meta);
}

static void log_dropped_state(const ph_hub *h, const ph_child *c) {
  bool has_state = ph__has_unsaved_state(h, c) || ph__holds_only_state(ph__move_of(c));
  if (!has_state || !ph__is_outdated(c) || ph__is_standby(c)) return;
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: child %.*s restarts with a new spec and a fresh state; update_children would "
          "keep its state",
          h->id, (int)c->row->id_len, c->row->id);
}

static int restart_as(ph_hub *h, const ph_req *q, const char **why) {
  ph_row *r = ph_hub_find(h, q->id, q->id_len);
  int err = check(h, r, q->spec);
  if (r) ph__sleeper_awaited(h, r);
  if (!err && changes_spec(r, q->spec)) err = change(h, r, q->spec, r->live->meta, why);
  if (err || !r->child) return err;
  log_dropped_state(h, r->child);
  restart_on_request(h, r->child);
  return 0;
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

/* ---- Updates */

/* A working instance is not stopped for a start function that no node has. */
static int check_entry(ph_hub *h, const ph_row *r, ph_entry *e) {
  const ph_child *c = r->child;
  if (!c || !c->proc || e == c->spec->entry || ph__somebody_has(h, r, e)) return 0;
  int lack = ph__lacks(&h->self, e);
  return lack && !ph__others_may_have(h, e) ? lack : PH_EAGAIN;
}

/* True if only the child's state is here, and waits for the next try of a move. A child that fails
 * on every node spends nearly all of its time so. */
static bool rests_between_nodes(const ph_child *c) {
  const ph_move *m = ph__move_of(c);
  bool rests = c->state == PH_CH_PARKED && !c->proc && m && m->step == PH_AWAITS_RETRY;
  return rests && !ph__is_ending(c) && !ph__is_over(c);
}

/* The failures of the previous spec do not count against the new one. */
static void forget_failed_tries(ph_child *c, ph_move *m) {
  m->install_due = 0;
  ph_bytes_unref(c->hub->env, m->refusal);
  m->refusal = NULL;
  if (!rests_between_nodes(c) || !ph__is_outdated(c)) return;
  ph__failures_end(c);
  ph__child_adopt_spec(c);
  m->tries = 0;
  ph__move_timer(m, 0);
}

static int update(ph_hub *h, const ph_req *q, const char **why) {
  ph_row *r = ph_hub_find(h, q->id, q->id_len);
  ph_child *c = r ? r->child : NULL;
  int err = c && rests_between_nodes(c) ? check_start(h, r, q->spec) : check(h, r, q->spec);
  if (r) ph__sleeper_awaited(h, r);
  if (!err) err = check_entry(h, r, q->spec->entry);
  if (err) return err;
  /* As in awaits_claim: also without a process, the child may hold a state that would end with its
   * start. If it has arrived with that state and never run, it has not even begun its claim. */
  if (c && h->directory->needs_handle(c->spec) && !has_open_handle(c))
    return ph__saved_open(h, c) == PH_ENOMEM ? PH_ENOMEM : PH_EAGAIN;
  err = change(h, r, q->spec, q->meta, why);
  if (err || !c) return err;
  c->fresh = false; /* another answer of the strategy is no disagreement between nodes now */
  if (ph__move_of(c)) forget_failed_tries(c, ph__move_of(c));
  return 0;
}

int ph_hub_update(ph_op *op, const char **why) {
  int err = keep_nodes(op);
  if (!err) err = update(op->hub, &op->rows[0], why);
  ph_op_free(op);
  return err;
}

static bool do_all_replicas_run(ph_hub *h, const ph_row *r) {
  ph_member *const *home;
  size_t running = 0;
  for (const ph_fact *f = r->facts; f; f = f->next, running++)
    if (f->state != PH_FACT_RUNNING) return false;
  return running >= ph__homes(h, r, &home);
}

static bool belongs_elsewhere(ph_hub *h, const ph_row *r) {
  return ph__has_replicas(h, r) ? ph__copy_goes(h, r) : ph__next_home(h, r) != NULL;
}

/* reconcile.c moves a child that belongs elsewhere, and replaces a single instance that has
 * started. Invariant: no running replica is stopped while another one is down, so a bad spec never
 * reaches them all. */
static void hasten_replacement(ph_hub *h, ph_child *c) {
  const ph_row *r = c->row;
  if (may_abandon(c, r->live->spec)) {
    ph__holds_only_state(ph__move_of(c)) ? ph__child_abandon_start(h, c) : replace(h, c);
    return;
  }
  if (!ph__has_replicas(h, r) || check(h, r, NULL)) return;
  bool is_stranded = !c->proc && !ph__copy_target(h, r); /* no move takes it from here */
  if (!ph__is_home(h, r) && !is_stranded) return;
  bool may_stop = !ph__move_of(c) && do_all_replicas_run(h, r);
  if (c->state != PH_CH_RUNNING || may_stop) replace(h, c);
}

/* The instance has the intent's spec. A move that is deferred or has failed is not waited for. */
static ph_update_stage stage_of(ph_hub *h, ph_child *c) {
  const ph_row *r = c->row;
  if (!ph__is_respec_stored(c)) return PH_UPDATE_UNDER_WAY;
  if (!is_settled(c)) return rests_between_nodes(c) ? PH_UPDATE_DOWN : PH_UPDATE_UNDER_WAY;
  if (c->state == PH_CH_ASLEEP) return PH_UPDATE_ASLEEP;
  if (c->state != PH_CH_RUNNING) return PH_UPDATE_DOWN;
  const ph_move *m = ph__move_of(c);
  bool moves = m ? m->step != PH_AWAITS_RETRY : belongs_elsewhere(h, r) && !ph__child_stays(h, c);
  if (moves) return PH_UPDATE_UNDER_WAY;
  return ph__has_replicas(h, r) && !do_all_replicas_run(h, r) ? PH_UPDATE_DOWN : PH_UPDATE_RUNS;
}

/* A state that instances refuse is dropped after PH_INSTALL_MS. Half of that is for the undoing. */
static bool is_state_at_risk(const ph_hub *h, const ph_move *m) {
  return m && m->install_due && ph_due(h->env, PH_INSTALL_MS / 2) >= m->install_due;
}

/* A standby answers TAKEN before it installs the state, so no other node has that any more. */
static bool has_lost_state(const ph_child *c) {
  return c->extra && c->extra->refused_clock && c->extra->refused_clock == c->row->live->clock;
}

int ph_hub_advance_update(ph_hub *h, const char *id, size_t len, ph_bytes **reason) {
  ph_row *r = ph_hub_find(h, id, len);
  ph_child *c = r ? r->child : NULL;
  *reason = NULL;
  if (ph__partitioned(&h->self)) return PH_EPARTITIONED;
  if (!r || !h->view.agreed) return PH_UPDATE_UNDER_WAY;
  if (!c) return r->facts ? PH_UPDATE_UNDER_WAY : PH_UPDATE_DOWN;
  ph__sleeper_awaited(h, r);
  if (ph__is_outdated(c)) hasten_replacement(h, c);
  c = r->child; /* it may have gone */
  if (!c) return PH_UPDATE_UNDER_WAY;
  int stage = ph__is_outdated(c) ? PH_UPDATE_UNDER_WAY : stage_of(h, c);
  const ph_move *m = ph__move_of(c);
  if (c->extra) *reason = m && m->refusal ? m->refusal : c->extra->reason;
  if (stage == PH_UPDATE_RUNS && has_lost_state(c)) return PH_UPDATE_RUNS_BLANK;
  return is_state_at_risk(h, m) ? PH_ESTARTFAILED : stage;
}

uint64_t ph_hub_secure_updates(ph_hub *h) {
  ph__fence(h, &h->requests.update_shared, PH_SECOND, NULL);
  if (ph__disk_waits(h)) ph__fence(h, &h->requests.update_stored, PH_DISK, NULL);
  return h->requests.update_shared.flush;
}

bool ph_hub_are_updates_secure(const ph_hub *h, uint64_t mark) {
  bool is_stored = !ph__fence_waits(&h->requests.update_stored) || ph__known(h, PH_DISK) >= mark;
  return is_stored && ph__known(h, PH_SECOND) >= mark;
}
