#include "hub/life/trial_function.h"

#include <string.h>

#include "hub/host/once.h"

enum {
  PATIENCE_MS = 10000,  /* for a child that its holder does not let go, or for a slow start */
  SLOW_START_MS = 2000, /* a start that is given up after this time has failed */
  FIRST_RETRY_MS = 1000,
  LONGEST_RETRY_MS = 15000,
  MOST_LOSSES = 3, /* children that all end within seconds would never let the trial end */
  PIN_SINCE = 1    /* this pin yields to any that a user sets */
};

#define TO(state) (1u << PH_TRIAL_##state)
enum { TO_WITNESS = TO(AWAITS) | TO(STARTS) | TO(FAILS) | TO(WATCHES) };
enum { TO_NO_WITNESS = TO(SEEKS) | TO(UNTRIED) };

static const unsigned TRANSITIONS[PH_TRIAL_STATES] = {
    [PH_TRIAL_SEEKS] = TO(AWAITS) | TO(FAILS) | TO(UNTRIED),
    [PH_TRIAL_AWAITS] = TO_WITNESS | TO_NO_WITNESS,
    [PH_TRIAL_STARTS] = TO_WITNESS | TO_NO_WITNESS,
    [PH_TRIAL_FAILS] = TO(FAILS) | TO(WATCHES) | TO_NO_WITNESS,
    [PH_TRIAL_WATCHES] = TO_WITNESS | TO(PASSED) | TO_NO_WITNESS,
    [PH_TRIAL_PASSED] = TO(FAILS) | TO(CLOSED),
    [PH_TRIAL_CLOSED] = 0,
    [PH_TRIAL_UNTRIED] = TO(AWAITS) | TO(FAILS) | TO(UNTRIED)};

static void become(ph_function_trial *f, ph_trial_state state) {
  PH_ASSERTF(TRANSITIONS[f->state] & 1u << state, "a trial goes from %d to %d", f->state, state);
  (void)TRANSITIONS;
  if (f->state != state && state != PH_TRIAL_PASSED) f->since = ph_now(f->hub->env);
  f->state = state;
  PH_ASSERT(ph__lacks_witness(f) == (f->witness.len == 0));
}

static bool has_passed(const ph_function_trial *f, uint64_t since, uint64_t ms) {
  return ph_now(f->hub->env) - since >= PH_MS(ms);
}

/* ---- The witness */

void ph__child_id_set(ph_child_id *out, ph_key id) {
  out->len = (uint16_t)id.n;
  memcpy(out->text, id.p, id.n);
}

static ph_row *row_of(const ph_function_trial *f) {
  ph_row *r = f->witness.len ? ph_hub_find(f->hub, f->witness.text, f->witness.len) : NULL;
  const ph_spec *spec = r ? r->live->spec : NULL;
  return spec && spec->entry == f->entry && ph__qualifies(&f->hub->self, spec) ? r : NULL;
}

static bool find_failure(const ph_function_trial *f, ph_failure *out) {
  return ph__failure_of(f->hub, ph__child_id_key(&f->witness), out);
}

bool ph__is_pinned_elsewhere(const ph_hub *h, const ph_row *r) {
  for (const ph_fact *pass = r->passes; pass; pass = pass->next)
    if (pass->owner != &h->self && ph__pinned(r, pass->owner)) return true;
  return false;
}

static void unpin(ph_function_trial *f) {
  ph_hub *h = f->hub;
  ph_row *r = f->is_fetched ? row_of(f) : NULL;
  if (r && ph__pinned(r, &h->self) == PIN_SINCE && ph__own_pin(h, r, 0)) ph__oom(h);
  if (r) ph__kick(h);
}

static void release_witness(ph_function_trial *f) {
  ph_route_cancel(&f->wake);
  unpin(f);
  f->witness.len = 0;
  f->failed_at = f->retry_at = 0;
  f->retries = 0;
  f->is_suspect = f->is_fetched = f->has_woken_here = f->is_missing = false;
}

static void take_witness(ph_function_trial *f, ph_key id, bool is_suspect) {
  release_witness(f);
  ph__child_id_set(&f->witness, id);
  f->chosen_at = ph_now(f->hub->env);
  f->is_suspect = is_suspect;
}

static void seek(ph_function_trial *f) {
  f->losses++;
  release_witness(f);
  become(f, PH_TRIAL_SEEKS);
}

/* Each further child that is fetched might be lost to the same outage. */
static void excuse(ph_function_trial *f, ph_outcome reason) {
  release_witness(f);
  f->excuse = reason;
  f->has_fetched = true;
  become(f, PH_TRIAL_UNTRIED);
}

static void woken(ph_route *route, int err, ph_pid pid) {
  ph_function_trial *f = PH_CONTAINER(route, ph_function_trial, wake);
  if (!err && ph_id_node(pid) == PH_SELF) f->has_woken_here = true;
  f->is_missing = err == PH_ENOCHILD;
}

/* Wakes the witness wherever it sleeps. On another node, that shows whether it fails there too. */
static void wake(ph_function_trial *f, const ph_row *r) {
  bool sleeps = !r || (r->facts && ph__is_asleep(r->facts));
  if (!sleeps || f->wake.pending) return;
  ph_pid pid;
  f->wake = (ph_route){.done = woken};
  uint64_t due = ph_due(f->hub->env, PATIENCE_MS);
  (void)ph_hub_route(f->hub, f->witness.text, f->witness.len, 0, due, &f->wake, &pid);
}

/* Replicas cannot be pinned. One returns when this node no longer passes the child over. */
static void pin(ph_function_trial *f, ph_row *r) {
  ph_hub *h = f->hub;
  if (ph__pinned(r, &h->self)) return;
  ph_fact *pass = ph__pass_find(r, &h->self);
  if (!ph__has_replicas(h, r)) {
    if (ph__own_pin(h, r, PIN_SINCE)) ph__oom(h);
  } else if (pass) {
    ph__own_pass_ends(h, pass);
  }
  ph__kick(h);
}

/* ---- The module */

static const ph_able *find_load_problem(const ph_function_trial *f) {
  const ph_able *a = f->is_required ? ph__able_here(f->hub, f->entry) : NULL;
  if (!a || a->err == 0) return NULL;
  bool is_absent = a->err != PH_EAGAIN && !a->is_broken;
  if (is_absent && !f->has_worked) return NULL;
  return !f->is_confined && ph__others_may_have(f->hub, f->entry) ? a : NULL;
}

/* ---- Steps */

bool ph__is_coming_up(const ph_child *c) {
  const ph_move *m = ph__move_of(c);
  return c->state == PH_CH_STARTING || (m && ph__arrives(m) && m->step == PH_AWAITS_ALTER);
}

static bool runs_here(const ph_row *r) {
  return r && r->child && r->child->state == PH_CH_RUNNING;
}

static uint64_t count_read(const ph_proc *p) {
  return p->received - p->mailbox.count;
}

static bool begin_watch(ph_function_trial *f, const ph_row *r) {
  if (!runs_here(r) && !f->has_woken_here) return false;
  f->has_woken_here = false;
  f->last_token = f->hub->children.next_token;
  f->read = UINT64_MAX;
  become(f, PH_TRIAL_WATCHES);
  return true;
}

static void fail(ph_function_trial *f) {
  if (!f->failed_at) f->failed_at = ph_now(f->hub->env);
  f->has_woken_here = false;
  f->retry_at = 0;
  become(f, PH_TRIAL_FAILS);
}

static void step_awaits(ph_function_trial *f, ph_row *r) {
  const ph_hub *h = f->hub;
  if (begin_watch(f, r)) return;
  if (r && r->child && ph__is_coming_up(r->child)) {
    become(f, PH_TRIAL_STARTS);
    return;
  }
  if (f->is_fetched && r) pin(f, r);
  if (f->is_fetched) wake(f, r);
  bool is_delayed = !h->view.agreed || !ph__is_free(h) || find_load_problem(f);
  if (is_delayed) f->since = ph_now(h->env);
  if (has_passed(f, f->since, PATIENCE_MS)) excuse(f, PH_OUTCOME_NO_CHILD);
}

/* A quick start that leads to nothing was in vain because of the holder, which has called the move
 * off. The patience for that holder does not begin again. */
static void step_starts(ph_function_trial *f, const ph_row *r) {
  const ph_child *c = r ? r->child : NULL;
  if (begin_watch(f, r) || (c && ph__is_coming_up(c))) return;
  bool is_handed_over = c && c->state == PH_CH_PARKED && c->proc;
  if (!is_handed_over && has_passed(f, f->since, SLOW_START_MS)) {
    fail(f);
    return;
  }
  become(f, PH_TRIAL_AWAITS);
  if (!is_handed_over) f->since = f->chosen_at;
}

static bool keeps_state(const ph_hub *h, const ph_row *r) {
  return r->live->spec->durable || ph__keeps_state(h) || r->live->spec->entry->implies_handover;
}

/* While the child is here or belongs here, the hub retries it anyway. */
static void step_fails(ph_function_trial *f, ph_row *r, const ph_trial_context *context) {
  ph_hub *h = f->hub;
  if (begin_watch(f, r) || !f->is_required) return;
  if (r && !r->child && ph__is_pinned_elsewhere(h, r)) {
    ph__forget_failure(h, ph__child_id_key(&f->witness));
    seek(f);
    return;
  }
  if (r && r->child && r->child->state != PH_CH_ASLEEP) return;
  if (r && !context->is_pressed && !keeps_state(h, r)) return;
  if (!f->retry_at)
    f->retry_at = ph_due(h->env, ph_backoff(FIRST_RETRY_MS, f->retries++, LONGEST_RETRY_MS));
  if (r && !r->child) wake(f, r);
  if (ph_now(h->env) < f->retry_at) return;
  f->is_fetched = true;
  wake(f, r);
  if (!r) return;
  pin(f, r);
  f->retry_at = 0;
}

/* True if others wait for a callback that was already running at the last step. */
static bool is_blocked(ph_function_trial *f, const ph_child *c, const ph_trial_context *context) {
  const ph_proc *p = c->proc;
  bool has_progressed = f->read != UINT64_MAX && f->read != count_read(p);
  f->read = count_read(p);
  ph_activity activity = c->extra ? c->extra->instance.activity : PH_ACTIVITY_IDLE;
  bool may_take_long =
      p->stays || activity == PH_ACTIVITY_STEP || activity == PH_ACTIVITY_SUSPENDED;
  if (has_progressed || may_take_long || !context->host->is_in_callback(p)) return false;
  return p->mailbox.count > 0 || ph_has_unanswered_calls(p);
}

/* A child whose start began before the witness came up, and has yet to return. */
static const ph_row *find_slow_start(const ph_function_trial *f) {
  ph_index_iter it = {0};
  for (const ph_child *c; (c = ph_index_next(&f->hub->children.tokens, &it));) {
    bool is_old = c->spec->entry == f->entry && c->token <= f->last_token;
    if (is_old && c->row->live && c->row->testimony == PH_HAS_WORKED_HERE) return c->row;
  }
  return NULL;
}

static void pass(ph_function_trial *f) {
  const ph_row *slow = f->failed_at ? NULL : find_slow_start(f);
  if (slow) {
    take_witness(f, (ph_key){slow->id, slow->id_len}, true);
    f->chosen_at = f->since;
    become(f, PH_TRIAL_STARTS);
    f->since = f->chosen_at;
    return;
  }
  if (f->failed_at) ph__forget_failures(f->hub, f->entry, f->since);
  unpin(f);
  f->is_fetched = false;
  become(f, PH_TRIAL_PASSED);
}

/* A sleeper that has fallen asleep again without a failure counts as up. */
static void step_watches(ph_function_trial *f, const ph_row *r, const ph_failure *failure,
                         const ph_trial_context *context) {
  if (r && !r->child) {
    seek(f);
    return;
  }
  if (runs_here(r) && is_blocked(f, r->child, context)) return;
  bool has_recovered = !failure || failure->has_recovered || ph__is_usual_crash(f, failure);
  if (has_recovered && has_passed(f, f->since, PH_STABLE_MS)) pass(f);
}

/* True if the failure has decided this step. */
static bool follow_failure(ph_function_trial *f, const ph_failure *failure) {
  bool is_new = f->state != PH_TRIAL_FAILS && (failure->is_down || failure->at > f->since);
  if (f->state == PH_TRIAL_PASSED) {
    if (ph__is_usual_crash(f, failure)) return false;
    if (is_new && f->is_suspect && !failure->fails_elsewhere) fail(f);
    return is_new;
  }
  /* An outage of a few seconds on all nodes says nothing about this node's code. */
  bool has_lasted = f->failed_at && has_passed(f, f->failed_at, PH_STABLE_MS);
  if (failure->fault == PH_FAULT_NEWER) {
    excuse(f, PH_OUTCOME_NEWER_STATE);
  } else if (failure->fails_elsewhere && has_lasted) {
    excuse(f, PH_OUTCOME_FAILS_ELSEWHERE);
  } else if (is_new && f->is_required && !f->is_suspect) {
    seek(f);
  } else if (is_new) {
    fail(f);
  } else {
    return false;
  }
  return true;
}

/* With a database, a sleeper has no row. A watched child that has ended has done its work, unless
 * it is temporary: then a crash would have ended it too. */
static bool is_lost(const ph_function_trial *f, const ph_row *r) {
  if (f->state == PH_TRIAL_WATCHES && !f->is_temporary) return false;
  return !r && (!f->hub->session || !f->may_sleep || f->is_missing);
}

void ph__function_trial_step(ph_function_trial *f, const ph_trial_context *context) {
  if (ph__lacks_witness(f) || f->state == PH_TRIAL_CLOSED) return;
  ph_row *r = row_of(f);
  ph_failure found, *failure = find_failure(f, &found) ? &found : NULL;
  if (r) f->may_sleep = r->live->spec->sleep_after != 0;
  if (r) f->is_temporary = r->live->spec->restart == PH_RESTART_TEMPORARY;
  if (failure && follow_failure(f, failure)) return;
  if (f->state == PH_TRIAL_PASSED) {
    if (has_passed(f, f->since, PH_SETTLED_MS)) become(f, PH_TRIAL_CLOSED);
    return;
  }
  if (is_lost(f, r)) {
    ph__forget_failure(f->hub, ph__child_id_key(&f->witness));
    seek(f);
  } else if (f->state == PH_TRIAL_AWAITS) {
    step_awaits(f, r);
  } else if (f->state == PH_TRIAL_STARTS) {
    step_starts(f, r);
  } else if (f->state == PH_TRIAL_FAILS) {
    step_fails(f, r, context);
  } else {
    step_watches(f, r, failure, context);
  }
}

/* ---- Choices */

void ph__function_trial_note_failure(ph_function_trial *f, const ph_failure *failure) {
  if (f->state == PH_TRIAL_CLOSED || (f->failed_at && f->is_suspect)) return;
  if (ph__is_usual_crash(f, failure)) return;
  take_witness(f, failure->id, true);
  f->is_required = true;
  f->may_sleep = true; /* until a row says otherwise */
  fail(f);
}

void ph__function_trial_choose(ph_function_trial *f, const ph_trial_context *context) {
  PH_ASSERT(ph__lacks_witness(f));
  ph_hub *h = f->hub;
  bool is_fetched = f->offer <= PH_OFFER_ASLEEP || f->offer == PH_OFFER_SLEEPS_HERE;
  bool may_fetch = context->is_pressed && f->is_required && !f->has_fetched;
  bool is_awaited_again = f->offer == PH_OFFER_COMING && f->has_fetched;
  bool is_in_vain = ph__lacks(&h->self, f->entry) || is_awaited_again || f->losses >= MOST_LOSSES;
  if (f->offer == PH_OFFER_NONE || (is_fetched && !may_fetch) || is_in_vain) {
    if (f->state == PH_TRIAL_SEEKS) f->excuse = PH_OUTCOME_NO_CHILD;
    become(f, PH_TRIAL_UNTRIED);
    return;
  }
  const ph_row *r = ph_hub_find(h, f->offered.text, f->offered.len);
  bool has_worked = r && r->testimony == PH_HAS_WORKED_HERE;
  /* A child that is fetched has not failed where it was: see `offer_of` in trial.c. */
  take_witness(f, ph__child_id_key(&f->offered), has_worked || is_fetched);
  f->may_sleep = !r || r->live->spec->sleep_after;
  f->is_fetched = is_fetched || (may_fetch && f->may_sleep);
  become(f, PH_TRIAL_AWAITS);
  ph__function_trial_step(f, context);
  /* No child has come up here since the last arrival, except after a crash, which has a record. */
  bool is_up = f->state == PH_TRIAL_WATCHES && h->children.rejections.arrived_at;
  if (is_up && r && r->child->has_moved_in) f->since = h->children.rejections.arrived_at;
}

/* ---- Made, freed and read */

void ph__function_trial_init(ph_function_trial *f, ph_hub *h, ph_entry *entry) {
  f->hub = h;
  f->entry = entry;
  f->since = ph_now(h->env);
  entry->refs++;
}

void ph__function_trial_deinit(ph_function_trial *f) {
  ph_route_cancel(&f->wake);
  ph_entry_unref(&f->hub->specs, f->entry);
}

static ph_outcome outcome_of(const ph_function_trial *f, bool has_failure) {
  if (f->state == PH_TRIAL_PASSED || f->state == PH_TRIAL_CLOSED) return PH_OUTCOME_PASSED;
  if (f->state == PH_TRIAL_UNTRIED) return f->excuse;
  if (f->state == PH_TRIAL_SEEKS || f->state == PH_TRIAL_AWAITS) return PH_OUTCOME_PENDING;
  if (has_failure) return PH_OUTCOME_FAILED;
  uint64_t began = f->state == PH_TRIAL_FAILS ? f->chosen_at : f->since;
  return has_passed(f, began, PATIENCE_MS) ? PH_OUTCOME_OVERDUE : PH_OUTCOME_PENDING;
}

void ph__function_trial_describe(const ph_function_trial *f, ph_verdict *out) {
  ph_failure failure = {0};
  bool has_failure = find_failure(f, &failure) && f->failed_at;
  *out = (ph_verdict){.entry = f->entry, .is_required = f->is_required};
  out->child = (ph_rejection){
      .id = ph__child_id_key(&f->witness), .fault = failure.fault, .reason = failure.reason};
  out->outcome = outcome_of(f, has_failure);
  bool needs_module =
      ph__lacks_witness(f) || f->state == PH_TRIAL_AWAITS || f->state == PH_TRIAL_FAILS;
  const ph_able *load = needs_module ? find_load_problem(f) : NULL;
  if (load && load->err != PH_EAGAIN) {
    out->outcome = PH_OUTCOME_UNLOADABLE;
    out->load_error = load->why;
  } else if (load) {
    bool is_overdue = has_passed(f, load->looked_at, PATIENCE_MS);
    out->outcome = is_overdue ? PH_OUTCOME_OVERDUE : PH_OUTCOME_PENDING;
    out->child.id.n = 0;
  }
  bool is_first_retry = f->failed_at && !has_passed(f, f->failed_at, PH_STABLE_MS + FIRST_RETRY_MS);
  bool may_recover = f->state == PH_TRIAL_WATCHES || is_first_retry;
  out->may_change =
      out->outcome == PH_OUTCOME_PENDING || (out->outcome == PH_OUTCOME_FAILED && may_recover);
}
