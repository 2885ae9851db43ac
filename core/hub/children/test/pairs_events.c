/* The events of pairs.h. Each records what it permits or demands of the history's end. */
#include "pairs.h"

enum { CALLBACK_MS = 500, REFUSAL_MS = 10000, RESTART_PATIENCE_MS = 5000 };
enum { DRAIN_MS = 300000 }; /* less than a history may last, so that a drain can be repeated */

const char *const pairs_restart_names[] = {[PH_RESTART_PERMANENT] = "permanent",
                                           [PH_RESTART_TRANSIENT] = "transient",
                                           [PH_RESTART_TEMPORARY] = "temporary"};

static bool is_alive(const pairs_instance *x) {
  return x->kid && !x->kid->proc->killed;
}

static pairs_instance *oldest_instance(pairs_history *y) {
  for (uint64_t i = 1; i <= y->s->kids; i++)
    if (is_alive(&y->instances[i])) return &y->instances[i];
  return NULL;
}

static pairs_instance *newest_instance(pairs_history *y) {
  for (uint64_t i = y->s->kids; i >= 1; i--)
    if (is_alive(&y->instances[i])) return &y->instances[i];
  return NULL;
}

/* The instance that callers reach, if its own code can run now. */
static pairs_instance *acting_instance(pairs_history *y) {
  for (uint64_t i = 1; i <= y->s->kids; i++)
    if (y->instances[i].has_served && pairs_can_act(y, &y->instances[i])) return &y->instances[i];
  return NULL;
}

static void expect(pairs_history *y, pairs_fate fate) {
  if (fate > y->fate) y->fate = fate;
}

/* ---- Exits */

/* An exit ends the child if the instance speaks for it, and its own spec does not restart it.
 * A held instance may or may not have handed over its state yet. Likewise, a later instance that
 * has begun to save may or may not own the register yet. */
static void exit_with(pairs_history *y, pairs_instance *x, const char *why) {
  hs_kid *k = x->kid;
  bool is_clean = strcmp(why, "normal") == 0;
  bool is_final =
      k->restart == PH_RESTART_TEMPORARY || (k->restart == PH_RESTART_TRANSIENT && is_clean);
  bool speaks_for_child = x->has_served && !x->signalled_at && !x->has_handed_over;
  bool may_be_superseded = k->proc->held || y->save.instance > k->serial;
  if (speaks_for_child && is_final) expect(y, may_be_superseded ? PAIRS_MAY_END : PAIRS_ENDS);
  if (speaks_for_child && is_final && !may_be_superseded) y->has_finished = true;
  if (speaks_for_child && !pairs_is_durable(y)) y->may_lose_state = true;

  ph_sys *sys = k->proc->sys;
  ph_bytes *reason = ph_reason_str(sys, why, strlen(why));
  ph_exit(k->proc, reason);
  ph_bytes_unref(sys->env, reason);
}

static bool crash_oldest(pairs_history *y) {
  pairs_instance *x = oldest_instance(y);
  if (x) exit_with(y, x, "oops");
  return x != NULL;
}

static bool crash_second(pairs_history *y) {
  pairs_instance *x = newest_instance(y);
  if (x == oldest_instance(y)) return false;
  exit_with(y, x, "oops");
  return true;
}

static bool finish(pairs_history *y) {
  pairs_instance *x = acting_instance(y);
  if (x) exit_with(y, x, "normal");
  return x != NULL;
}

static void end_callback(ph_timer *t) {
  const hs_kid *k = PH_CONTAINER(t, hs_kid, timer);
  pairs_history *y = k->n->s->hooks.ctx;
  pairs_instance *x = &y->instances[k->serial];
  exit_with(y, x, x->coming_exit);
}

/* The hub's signal may arrive meanwhile. It stays unread, so the exit is the instance's own. */
static bool exit_slowly(pairs_history *y, const char *why) {
  pairs_instance *x = acting_instance(y);
  if (!x) return false;
  x->coming_exit = why;
  pairs_work(x->kid, CALLBACK_MS, end_callback);
  return true;
}

static bool crash_slowly(pairs_history *y) {
  return exit_slowly(y, "oops");
}

static bool finish_slowly(pairs_history *y) {
  return exit_slowly(y, "normal");
}

/* ---- What the child asks for */

static bool set_stay(pairs_history *y, bool stays) {
  pairs_instance *x = acting_instance(y);
  if (!x || x->kid->proc->stays == stays) return false;
  ph_stay(x->kid->proc, stays);
  return true;
}

static bool stay(pairs_history *y) {
  return set_stay(y, true);
}

static bool release(pairs_history *y) {
  return set_stay(y, false);
}

static bool save_in(pairs_history *y, pairs_instance *x) {
  if (!x || pairs_is_durable(y) || y->save.step != PAIRS_UNSAVED) return false;
  pairs_begin_save(y, x);
  return true;
}

static bool save_first(pairs_history *y) {
  return save_in(y, acting_instance(y));
}

/* A hold does not interrupt a running callback, or a process that is no server. */
static bool save_while_held(pairs_history *y) {
  pairs_instance *x = oldest_instance(y);
  bool is_held = x && x->has_served && x->kid->proc->held;
  return is_held && !x->coming_exit && save_in(y, x);
}

/* ---- Restarts, which are repeated until the holder accepts them, as restart_child does */

static int ask_for_restart(pairs_history *y, ph_hub *h) {
  if (!y->restart.has_new_spec) return ph_hub_restart(h, "c0", 2);
  const char *why;
  ph_op *op = ph_op_new(h, PH_OP_START, 1);
  ph_spec *spec = hs_spec(y->s, h, "slow", pairs_restart_names[y->restart.restart]);
  assert_int_equal(ph_op_add(op, "c0", 2, spec, NULL), 0);
  return ph_hub_restart_as(op, &why);
}

/* A move may delay a restart only while it holds the child. */
static void check_refusal(pairs_history *y) {
  const pairs_instance *x = acting_instance(y);
  const ph_child *c = x ? ph_child_of(x->kid->proc) : NULL;
  uint64_t runner = c && c->state == PH_CH_RUNNING && !c->hub->self.leaving ? x->kid->serial : 0;
  if (runner != y->restart.runner) y->restart.refused_since = pairs_now(y);
  y->restart.runner = runner;
  if (runner && pairs_now(y) - y->restart.refused_since > PH_MS(RESTART_PATIENCE_MS))
    pairs_fail(y, "the restart of a running child does not complete");
}

static void poll_restart(pairs_history *y) {
  if (!ph_hub_find(y->s->n[y->third].hub, "c0", 2)) y->restart.is_pending = false;
  for (int i = 0; i < PAIRS_NODES && y->restart.is_pending; i++) {
    if (!pairs_child_on(y, i) || ask_for_restart(y, y->s->n[i].hub) != 0) continue;
    y->restart.is_pending = false;
    y->restart.runner = 0;
    y->restart.last_replaced = y->s->kids;
    if (!pairs_is_durable(y)) y->may_lose_state = true;
    y->s->touched = true;
  }
  if (y->restart.is_pending) check_refusal(y);
}

static bool restart(pairs_history *y) {
  if (y->restart.is_pending || y->fate == PAIRS_ENDS) return false;
  y->restart.is_pending = true;
  return true;
}

static bool give_new_spec(pairs_history *y) {
  if (!restart(y)) return false;
  bool is_permanent = y->restart.restart == PH_RESTART_PERMANENT;
  y->restart.restart = is_permanent ? PH_RESTART_TEMPORARY : PH_RESTART_PERMANENT;
  y->restart.has_new_spec = true;
  return true;
}

static bool stop(pairs_history *y) {
  if (y->stop.s) return false;
  assert_int_equal(hs_stop(y->s, y->third, &y->stop, 0, 1), 0);
  expect(y, PAIRS_ENDS);
  return true;
}

/* ---- Faults of callbacks */

static bool fail_captures(pairs_history *y) {
  if (!y->config.has_handover || pairs_is_durable(y)) return false;
  y->s->captures_fail_until = pairs_now(y) + PH_MS(REFUSAL_MS);
  return true;
}

static bool refuse_starts(pairs_history *y) {
  y->refuses_until = pairs_now(y) + PH_MS(REFUSAL_MS);
  return true;
}

static bool hang_next_start(pairs_history *y) {
  if (y->next_start_hangs) return false;
  y->next_start_hangs = true;
  return true;
}

/* ---- Nodes */

static void ignore_drain(ph_drain *) {}

bool pairs_drain(pairs_history *y, int node) {
  if (y->has_left[node] || y->s->n[node].hub->life.is_drained) return false;
  ph_hub *h = y->s->n[node].hub;
  ph_drain *d = &y->drains[y->drain_count++];
  d->done = ignore_drain;
  return ph_hub_drain(h, ph_due(h->env, DRAIN_MS), d) == 0;
}

static bool move_again(pairs_history *y) {
  return pairs_drain(y, y->target);
}

static bool move_back(pairs_history *y) {
  if (y->has_left[y->source] || !y->s->n[y->source].hub->life.is_drained) return false;
  ph_hub_undrain(y->s->n[y->source].hub);
  return true;
}

static bool leave(pairs_history *y, int node) {
  if (y->has_left[node]) return false;
  y->has_left[node] = true;
  hs_leave(y->s, node);
  return true;
}

static bool leave_source(pairs_history *y) {
  return leave(y, y->source);
}

static bool leave_target(pairs_history *y) {
  return leave(y, y->target);
}

/* A claim that was under way restores the spec of the database. restart_child then asks again. */
static bool is_new_spec_undone(const pairs_history *y) {
  if (!y->restart.has_new_spec || !y->s->database) return false;
  for (int i = 0; i < PAIRS_NODES; i++) {
    const ph_child *c = pairs_child_on(y, i);
    if (c && c->state == PH_CH_RUNNING && !ph__is_over(c))
      return c->row->live->spec->restart != y->restart.restart;
  }
  return false;
}

static bool is_passed_over_for_hang(const pairs_history *y) {
  for (int i = 0; i < PAIRS_NODES; i++) {
    ph_hub *h = y->has_left[i] ? NULL : y->s->n[i].hub;
    const ph_row *r = h ? ph_hub_find(h, "c0", 2) : NULL;
    const ph_fact *pass = r ? ph__pass_find(r, &h->self) : NULL;
    if (pass && pass->serial && ph__pass_of(pass)->has_hung) return true;
  }
  return false;
}

/* A child that a drain has kept leaves only when the operator repeats the drain, if a further try
 * would cost its state or could hang again. */
static void repeat_drain(pairs_history *y, int node) {
  const ph_child *c = y->has_left[node] ? NULL : pairs_child_on(y, node);
  if (!c || c->state != PH_CH_RUNNING) return;
  if (!c->is_kept && !is_passed_over_for_hang(y)) return;
  ph_hub *h = c->hub;
  if (!h->life.is_drained || !ph_list_empty(&h->moves.drains)) return;
  ph_drain *d = &y->repeated_drains[node];
  d->done = ignore_drain;
  (void)ph_hub_drain(h, ph_due(h->env, DRAIN_MS), d); /* fails if all other nodes have left */
}

void pairs_poll_requests(pairs_history *y) {
  for (int i = 0; i < PAIRS_NODES; i++) repeat_drain(y, i);
  if (is_new_spec_undone(y)) y->restart.is_pending = true;
  if (y->restart.is_pending) poll_restart(y);
  for (int i = 0; i < PAIRS_NODES; i++)
    if (y->s->n[i].up && y->s->n[i].stopped) (void)hs_depart(y->s, i);
}

const pairs_event pairs_events[] = {
    {"crash", crash_oldest},
    {"crash_second", crash_second},
    {"finish", finish},
    {"slow_crash", crash_slowly},
    {"slow_finish", finish_slowly},
    {"stay", stay},
    {"release", release},
    {"first_save", save_first},
    {"held_save", save_while_held},
    {"restart", restart},
    {"new_spec", give_new_spec},
    {"stop", stop},
    {"refused_start", refuse_starts},
    {"failed_capture", fail_captures},
    {"hung_start", hang_next_start},
    {"second_move", move_again},
    {"move_back", move_back},
    {"source_leaves", leave_source},
    {"target_leaves", leave_target},
};
const int pairs_event_count = sizeof pairs_events / sizeof *pairs_events;
