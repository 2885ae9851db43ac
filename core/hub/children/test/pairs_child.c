/* The child of pairs.h: a server that counts casts, traps exits and has a slow `terminate`. */
#include "pairs.h"

enum { START_MS = 50, HUNG_START_MS = 90000 };

static const uint8_t SAVED_VALUE = 42; /* packed */
static const ph_ref NO_WAITER = 0;     /* the child polls instead */

static pairs_instance *instance_of(pairs_history *y, const hs_kid *k) {
  assert_in_range(k->serial, 1, PAIRS_MOST_INSTANCES - 1);
  return &y->instances[k->serial];
}

bool pairs_is_durable(const pairs_history *y) {
  return y->config.storage == PAIRS_DURABLE || y->config.storage == PAIRS_DURABLE_IN_DATABASE;
}

static bool is_saving(const pairs_history *y, const hs_kid *k) {
  bool is_under_way = y->save.step == PAIRS_OPENS || y->save.step == PAIRS_COMMITS;
  return is_under_way && y->save.instance == k->serial;
}

bool pairs_can_act(const pairs_history *y, const pairs_instance *x) {
  const hs_kid *k = x->kid;
  if (!k || k->proc->held || k->proc->killed) return false;
  return !x->signalled_at && !x->coming_exit && !is_saving(y, k);
}

/* A busy server reads no message. */
static void set_busy(hs_kid *k, bool is_busy) {
  k->kind = is_busy ? 'h' : 's';
  if (!is_busy) ph_ready(k->proc);
}

void pairs_work(hs_kid *k, uint64_t ms, void (*fire)(ph_timer *t)) {
  set_busy(k, true);
  ph_timer_init(&k->timer, fire);
  assert_int_equal(ph_timer_start(&k->proc->sys->timers, &k->timer, ph_due(&k->n->env, ms)), 0);
}

/* ---- Saving, as process.save does */

void pairs_begin_save(pairs_history *y, pairs_instance *x) {
  const ph_move *m = ph__move_of(ph_child_of(x->kid->proc));
  y->save.step = PAIRS_OPENS;
  y->save.instance = x->kid->serial;
  y->save.earlier_try = m && ph__is_departing(m) ? m->number : 0;
  for (uint64_t i = 1; i <= y->s->kids; i++) y->instances[i].predates_save = i != x->kid->serial;
  set_busy(x->kid, true);
}

/* An instance that has handed over keeps its row in a database, and the next one waits for that. */
static bool keeps_row_after_handover(const pairs_history *y, const ph_child *c) {
  const ph_move *m = ph__move_of(c);
  bool has_handed_over = m && (m->step == PH_AWAITS_PREPARED || m->step == PH_AWAITS_TAKEN);
  return y->s->database && (has_handed_over || c->state == PH_CH_STOPPING);
}

static void advance_save(pairs_history *y, hs_kid *k) {
  ph_child *c = ph_child_of(k->proc);
  int err = ph_child_saved(c, NO_WAITER, NULL);
  bool is_accepted = !err || err == PH_EAGAIN;
  if (is_accepted && !keeps_row_after_handover(y, c)) instance_of(y, k)->excludes_next = true;
  if (err == PH_EAGAIN) return;
  if (!err && y->save.step == PAIRS_OPENS) {
    assert_int_equal(ph_child_save(c, NO_WAITER, &SAVED_VALUE, 1), 0);
    y->save.step = PAIRS_COMMITS;
    y->s->touched = true;
    return;
  }
  if (!err && !ph_hub_is_committed(k->proc)) return;
  y->save.step = err ? PAIRS_UNSAVED : PAIRS_SAVED;
  set_busy(k, false);
  y->s->touched = true;
}

bool pairs_has_saved_value(pairs_history *y, ph_child *c) {
  ph_bytes *value = NULL;
  int err = ph_child_saved(c, NO_WAITER, &value);
  if (err == PH_EAGAIN) {
    hs_ms(y->s, 5000);
    err = ph_child_saved(c, NO_WAITER, &value);
  }
  return !err && value && value->data[0] == SAVED_VALUE;
}

static void check_takeover(pairs_history *y) {
  if (y->has_finished || y->stop.done) pairs_fail(y, "a child runs again after its end");
  for (uint64_t i = 1; i <= y->s->kids; i++)
    if (y->instances[i].kid && y->instances[i].excludes_next)
      pairs_fail(y, "an instance takes over beside one that saves");
}

void pairs_poll_child(pairs_history *y) {
  for (uint64_t i = 1; i <= y->s->kids; i++) {
    pairs_instance *x = &y->instances[i];
    const ph_child *c = x->kid ? ph_child_of(x->kid->proc) : NULL;
    if (!c) continue;
    bool serves = c->state == PH_CH_RUNNING || c->state == PH_CH_HOLDING;
    if (serves && !x->has_served) check_takeover(y);
    x->has_served |= serves;
    const ph_move *m = ph__move_of(c);
    if (m && ph__is_outgoing(m) && m->state) x->has_handed_over = true;
    if (serves) x->has_handed_over = false;
    x->is_fenced |= ph__is_fenced(c);
    if (is_saving(y, x->kid)) advance_save(y, x->kid);
  }
}

/* ---- Its start */

static hs_slow_start plan_start(void *ctx, hs_node *n) {
  pairs_history *y = ctx;
  bool is_refused = n->host != y->source && pairs_now(y) < y->refuses_until;
  hs_slow_start start = {.ms = y->next_start_hangs ? HUNG_START_MS : START_MS,
                         .fails = is_refused,
                         .can_be_abandoned = true};
  y->next_start_hangs = false;
  return start;
}

/* A try of a hot move that has begun before the first save may still start its instance. */
static void check_overlap(pairs_history *y, const hs_kid *k) {
  const ph_move *m = ph__move_of(pairs_child_on(y, k->n->host));
  instance_of(y, k)->predates_save = m && y->save.earlier_try && m->number == y->save.earlier_try;
  if (!pairs_is_durable(y) && y->save.step != PAIRS_SAVED) return;
  int processes = 0;
  for (uint64_t i = 1; i <= k->serial; i++)
    processes += y->instances[i].kid && !y->instances[i].predates_save;
  if (processes > 1) pairs_fail(y, "a child that saves has two processes");
}

static void begin_instance(pairs_history *y, hs_kid *k) {
  instance_of(y, k)->kid = k;
  k->proc->trap_exit = true;
  check_overlap(y, k);
}

/* ---- Its messages */

static void end_terminate(ph_timer *t) {
  ph_proc *p = PH_CONTAINER(t, hs_kid, timer)->proc;
  ph_exit(p, ph_reason_get(p->sys, PH_REASON_SHUTDOWN));
}

static void handle_message(void *ctx, hs_kid *k, ph_msg *m) {
  pairs_history *y = ctx;
  pairs_instance *x = instance_of(y, k);
  if (m->cls == PH_C_CAST) k->heard++;
  if (m->cls != PH_C_EXIT) return;
  x->signalled_at = pairs_now(y);
  pairs_work(k, PAIRS_TERMINATE_MS, end_terminate);
}

/* ---- Its exit */

static void check_kill(pairs_history *y, const pairs_instance *x) {
  const ph_hub *h = x->kid->n->hub;
  bool must_go = !h || h->life.stage == PH_ENDS || (h->self.leaving && ph__leave_left(h) == 0);
  bool keeps_state = y->config.has_handover || pairs_is_durable(y);
  bool is_outdated = x->is_fenced || (keeps_state && !x->has_served);
  bool is_overdue = x->signalled_at && pairs_now(y) - x->signalled_at >= PH_MS(PAIRS_SHUTDOWN_MS);
  bool is_stuck = is_saving(y, x->kid); /* it has not read the signal, whose time is unknown here */
  bool may_be_late = !y->s->shutdown && (is_overdue || is_stuck);
  if (!must_go && !is_outdated && !may_be_late)
    pairs_fail(y, "an instance is killed before its `shutdown` has passed");
}

static void end_instance(pairs_history *y, hs_kid *k, const ph_bytes *reason) {
  pairs_instance *x = instance_of(y, k);
  if (reason == ph_reason_get(&k->n->node.sys, PH_REASON_KILLED)) check_kill(y, x);
  if (is_saving(y, k)) y->save.step = PAIRS_UNSAVED;
  x->kid = NULL;
}

static void note_instance(void *ctx, hs_kid *k, const ph_bytes *reason) {
  if (reason)
    end_instance(ctx, k, reason);
  else
    begin_instance(ctx, k);
}

static void note_log(void *ctx, hs_node *, int level, const char *line) {
  pairs_history *y = ctx;
  if (level >= PH_LOG_WARN && strstr(line, " lose")) y->has_reported_loss = true;
}

hs_hooks pairs_hooks(pairs_history *y) {
  return (hs_hooks){.ctx = y,
                    .plan_start = plan_start,
                    .kid = note_instance,
                    .message = handle_message,
                    .log = note_log};
}
