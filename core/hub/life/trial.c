/* The trial of a hub (trial.h): which start functions it covers, and which children they follow.
 *
 * A survey reads all rows of the registry, in slices, and offers their children to the start
 * functions that have no witness. The first one follows the arrival of the first children. Others
 * follow only when a witness is lost, or while somebody presses for an untried start function. */
#include <string.h>

#include "hub/life/trial_function.h"

enum {
  STEP_MS = 250,
  QUIET_MS = 1000,   /* without an arrival, before the first survey */
  OPENING_MS = 3000, /* the longest wait for that */
  ELDER_MS = 1000,   /* hubs that start within this time have started together */
  PRESSED_MS = 5000, /* after ph_hub_press_trial */
  SURVEY_REST_MS = 2000,
  SURVEY_SLICE = 8192, /* rows */
  HOME_CHECKS = 256    /* for one start function in one survey */
};

typedef enum phase {
  JOINING, /* the hub is alone, or cannot take children yet */
  OPENING, /* the first children arrive */
  FIRST_SURVEY,
  OPEN
} phase;

typedef struct ph_trial {
  ph_hub *hub;
  ph_timer timer;
  ph_index functions; /* of ph_function_trial, by the hash of the entry */
  ph_ranges listed;   /* this hub's static children: see static_hash */
  const ph_trial_host *host;
  phase phase;
  bool has_elders;
  uint64_t opened_at, pressed_until, surveyed_at; /* ns */
  size_t bucket; /* the next one of the survey; PH_BUCKETS: none is under way */
} ph_trial;

#define EACH_FUNCTION(f, t, it)                                                                    \
  for (ph_function_trial * f; (f = ph_index_next(&(t)->functions, it));)

static ph_trial_context context_of(const ph_trial *t) {
  return (ph_trial_context){ph_now(t->hub->env) < t->pressed_until, t->host};
}

static bool is_of_entry(const void *item, const void *entry) {
  return ((const ph_function_trial *)item)->entry == entry;
}

static ph_function_trial *find(const ph_trial *t, const ph_entry *entry) {
  return ph_index_find(&t->functions, entry->hash, is_of_entry, entry);
}

/* NULL: it is exempt, or there is no memory. */
static ph_function_trial *find_or_add(ph_trial *t, ph_entry *entry) {
  ph_function_trial *f = find(t, entry);
  if (f || t->host->is_exempt(entry)) return f;
  f = ph_index_new(&t->functions, entry->hash, sizeof *f);
  if (f) ph__function_trial_init(f, t->hub, entry);
  return f;
}

/* ---- Which children count */

static uint64_t static_hash(uint64_t id_hash, const ph_entry *entry) {
  return ph_hash64(id_hash ^ entry->hash) >> 1; /* UINT64_MAX is not allowed in a range */
}

/* True for a static child that this node's code no longer has. */
static bool is_dropped(const ph_trial *t, const ph_row *r) {
  return r->live->proposed &&
         !ph_ranges_has(&t->listed, static_hash(r->hash, r->live->spec->entry));
}

/* A sleeper shows no sign of working on any node, and is woken wherever its strategy says. */
static bool is_free_sleeper(const ph_trial *t, const ph_row *r) {
  const ph_spec *spec = r->live->spec;
  return t->has_elders && spec->sleep_after && !spec->nodes && r->testimony != PH_FAILS_ELSEWHERE;
}

static bool is_suspect(const ph_trial *t, const ph_failure *failure) {
  const ph_row *r = ph_hub_find(t->hub, failure->id.p, failure->id.n);
  if (r && is_dropped(t, r)) return false;
  if (r && r->testimony == PH_HAS_WORKED_HERE) return true;
  /* A child that crashes stays on its node, so nothing would show that it crashes on all. */
  if (failure->fault == PH_FAULT_CRASH || !failure->had_state) return false;
  return r ? is_free_sleeper(t, r) : t->has_elders;
}

static void note_failures(ph_trial *t) {
  ph_index_iter it = {0};
  for (ph_failure failure; ph__next_failure(t->hub, &it, &failure);) {
    bool is_excused = failure.fails_elsewhere || failure.fault == PH_FAULT_NEWER;
    if (is_excused || failure.has_recovered || !is_suspect(t, &failure)) continue;
    ph_function_trial *f = find_or_add(t, failure.entry);
    if (f) ph__function_trial_note_failure(f, &failure);
  }
}

/* ---- Surveys */

/* A child that this code has created shows nothing about the states of the code before. */
static bool has_past(const ph_child *c) {
  if (c->row->testimony == PH_HAS_WORKED_HERE) return true;
  return c->spec->durable ? !ph__has_fresh_register(c) : !c->is_first;
}

static ph_offer offer_here(const ph_function_trial *f, const ph_child *c) {
  if (f->is_seen_required && !has_past(c)) return PH_OFFER_NONE;
  if (c->state == PH_CH_RUNNING) return PH_OFFER_RUNS_HERE;
  if (c->state == PH_CH_ASLEEP) return PH_OFFER_SLEEPS_HERE;
  return ph__is_coming_up(c) ? PH_OFFER_STARTS_HERE : PH_OFFER_COMING;
}

static bool is_hinted(const ph_function_trial *f, const ph_row *r) {
  return ph_same(f->hinted.text, f->hinted.len, r->id, r->id_len);
}

static ph_offer offer_of(ph_function_trial *f, const ph_row *r) {
  ph_hub *h = f->hub;
  const ph_spec *spec = r->live->spec;
  ph_failure failure;
  bool has_failed =
      ph__failure_of(h, (ph_key){r->id, r->id_len}, &failure) && !ph__is_usual_crash(f, &failure);
  if (r->testimony == PH_FAILS_ELSEWHERE || (has_failed && f->is_seen_required))
    return PH_OFFER_NONE;
  if (r->child) return offer_here(f, r->child);
  if (f->offer >= PH_OFFER_COMING || !r->facts || !ph__has_run(r->facts)) return PH_OFFER_NONE;
  if (f->homes_checked++ < HOME_CHECKS && ph__is_home(h, r))
    return ph__is_asleep(r->facts) ? PH_OFFER_SLEEPS_HERE : PH_OFFER_COMING;
  bool is_bound = spec->nodes || ph__has_replicas(h, r) || ph__is_pinned_elsewhere(h, r);
  if (is_bound || r->facts->has_crashed) return PH_OFFER_NONE;
  if (ph__is_asleep(r->facts)) return PH_OFFER_ASLEEP;
  bool keeps_state = spec->durable || is_hinted(f, r);
  return keeps_state && spec->restart != PH_RESTART_TEMPORARY ? PH_OFFER_AWAKE : PH_OFFER_NONE;
}

static ph_trial_scope scope_of(const ph_hub *h, const ph_spec *spec) {
  return spec->required.p && !ph__others_may_run(h, spec) ? PH_SCOPE_THIS_NODE : PH_SCOPE_SHARED;
}

static void survey_row(ph_trial *t, const ph_row *r) {
  if (!r->live || is_dropped(t, r) || !ph__qualifies(&t->hub->self, r->live->spec)) return;
  bool has_worked = r->testimony == PH_HAS_WORKED_HERE;
  bool is_covered = has_worked || (t->has_elders && t->phase == FIRST_SURVEY);
  ph_entry *entry = r->live->spec->entry;
  ph_function_trial *f = is_covered ? find_or_add(t, entry) : find(t, entry);
  if (!f) return;
  f->was_crashing |= r->was_crashing;
  f->is_seen_worked |= has_worked;
  if (f->seen_scope != PH_SCOPE_SHARED) f->seen_scope = scope_of(t->hub, r->live->spec);
  f->is_seen_required |= has_worked || is_free_sleeper(t, r);
  if (!ph__lacks_witness(f)) return;
  /* Of equal offers, one with testimony is better, because its failure counts. */
  if (f->offer == PH_OFFER_RUNS_HERE && !has_worked) return;
  ph_offer offer = offer_of(f, r);
  if (offer < f->offer || (offer == f->offer && !has_worked)) return;
  f->offer = offer;
  ph__child_id_set(&f->offered, (ph_key){r->id, r->id_len});
}

static void begin_survey(ph_trial *t) {
  ph_index_iter it = {0};
  t->bucket = 0;
  EACH_FUNCTION(f, t, &it) {
    bool is_stored = f->hinted.len && f->hint == PH_HINT_STORED;
    f->offer = is_stored ? PH_OFFER_ASLEEP : PH_OFFER_NONE;
    f->offered = f->hinted;
    f->homes_checked = 0;
    f->is_seen_required = is_stored;
    f->is_seen_worked = false;
    f->seen_scope = PH_SCOPE_UNKNOWN;
  }
}

static void end_survey(ph_trial *t) {
  ph_index_iter it = {0};
  ph_trial_context context = context_of(t);
  t->phase = OPEN;
  t->surveyed_at = ph_now(t->hub->env);
  EACH_FUNCTION(f, t, &it) {
    f->has_worked = f->is_seen_worked;
    f->is_confined = f->seen_scope == PH_SCOPE_THIS_NODE;
    f->is_required = f->is_seen_required || (f->is_required && !ph__lacks_witness(f));
    if (ph__lacks_witness(f)) ph__function_trial_choose(f, &context);
  }
}

static void survey_slice(ph_trial *t) {
  for (size_t rows = 0; rows < SURVEY_SLICE && t->bucket < PH_BUCKETS; t->bucket++)
    PH_EACH(const ph_row, r, &t->hub->registry.buckets[t->bucket], bucket) {
      survey_row(t, r);
      rows++;
    }
  if (t->bucket == PH_BUCKETS) end_survey(t);
}

static size_t count_in(const ph_trial *t, ph_trial_state state) {
  ph_index_iter it = {0};
  size_t count = 0;
  EACH_FUNCTION(f, t, &it) count += f->state == state;
  return count;
}

/* A child that fails on all nodes is followed further, because that outage may end. */
static bool needs_steps(const ph_trial *t) {
  ph_index_iter it = {0};
  EACH_FUNCTION(f, t, &it) {
    bool is_untried = f->state == PH_TRIAL_UNTRIED && f->excuse != PH_OUTCOME_FAILS_ELSEWHERE;
    if (f->state != PH_TRIAL_CLOSED && !is_untried) return true;
  }
  return t->phase != OPEN;
}

/* ---- Steps */

bool ph_hub_is_elder(ph_hub *h, const ph_nodeent *member) {
  const ph_member *m = ph__member(h, member);
  if (!m || m == &h->self || m->phase != PH_INCLUDED) return false;
  return m->born == 0 || m->born + PH_MS(ELDER_MS) < h->born;
}

static bool can_take_children(const ph_hub *h) {
  bool has_joined = h->view.agreed && h->members.others > 0 && !ph__partitioned(&h->self);
  return has_joined && ph__is_free(h) && ph_hub_readiness(h) == PH_READY;
}

static bool are_children_arriving(const ph_trial *t) {
  const ph_hub *h = t->hub;
  uint64_t now = ph_now(h->env), arrived_at = h->children.rejections.arrived_at;
  if (!t->has_elders || h->registry.live_count == 0) return false;
  if (now >= t->opened_at + PH_MS(OPENING_MS)) return false;
  return now < (arrived_at > t->opened_at ? arrived_at : t->opened_at) + PH_MS(QUIET_MS);
}

/* The timer is armed or has just fired, so there is room for it. */
static void step_after(ph_trial *t, uint64_t ms) {
  (void)ph_timer_start(&t->hub->sys->timers, &t->timer, ph_due(t->hub->env, ms));
}

static void step(ph_trial *t) {
  ph_hub *h = t->hub;
  if (t->phase == JOINING || h->life.stage != PH_WORKS) return;
  ph_index_iter it = {0};
  ph_trial_context context = context_of(t);
  note_failures(t);
  EACH_FUNCTION(f, t, &it) ph__function_trial_step(f, &context);
  if (t->phase == OPENING && !are_children_arriving(t)) {
    t->phase = FIRST_SURVEY;
    begin_survey(t);
  }
  if (t->phase == OPEN && t->bucket == PH_BUCKETS && count_in(t, PH_TRIAL_SEEKS)) begin_survey(t);
  if (t->bucket < PH_BUCKETS) survey_slice(t);
  if (t->bucket < PH_BUCKETS)
    step_after(t, 1);
  else if (needs_steps(t))
    step_after(t, STEP_MS);
}

static void timer_fires(ph_timer *timer) {
  ph_trial *t = PH_CONTAINER(timer, ph_trial, timer);
  (void)ph_timer_start(&t->hub->sys->timers, timer, PH_NEVER - 1); /* keeps its room */
  step(t);
}

void ph__trial_look(ph_hub *h) {
  ph_trial *t = h->children.rejections.trial;
  if (!t || t->phase != JOINING || ph__observes(h) || !can_take_children(h)) return;
  PH_EACH(const ph_member, m, &h->members.all, all) t->has_elders |= ph_hub_is_elder(h, m->node);
  t->phase = OPENING;
  t->opened_at = ph_now(h->env);
  step_after(t, 0);
}

void ph_hub_press_trial(ph_hub *h) {
  ph_trial *t = h->children.rejections.trial;
  if (!t) return;
  bool has_rested = ph_now(h->env) >= t->surveyed_at + PH_MS(SURVEY_REST_MS);
  bool is_due = has_rested || !context_of(t).is_pressed;
  t->pressed_until = ph_due(h->env, PRESSED_MS);
  bool may_survey = t->phase == OPEN && t->bucket == PH_BUCKETS;
  if (may_survey && is_due && count_in(t, PH_TRIAL_UNTRIED)) begin_survey(t);
  if (t->phase != JOINING) step_after(t, 0);
}

/* ---- Hints */

int ph_hub_take_hint(ph_hub *h, ph_hint hint, ph_key module, ph_key function, ph_key id) {
  ph_trial *t = h->children.rejections.trial;
  if (!t || ph__observes(h)) return 0;
  if (t->phase == JOINING) return PH_EAGAIN;
  bool is_valid = id.n > 0 && id.n <= PH_MAX_ID && module.n <= PH_MAX_ID && function.n <= PH_MAX_ID;
  if (!is_valid) return 0;
  ph_row *r = ph_hub_find(h, id.p, id.n);
  if (hint == PH_HINT_WORKED && r && !r->testimony) r->testimony = PH_HAS_WORKED_HERE;
  if (hint == PH_HINT_CRASHED && r) r->was_crashing = true;
  ph_entry *entry = ph_entry_get(&h->specs, module.p, module.n, function.p, function.n);
  if (!entry) return PH_ENOMEM;
  bool counts = r ? !is_dropped(t, r) : hint == PH_HINT_STORED;
  ph_function_trial *f = find(t, entry);
  bool demands_trial = hint == PH_HINT_WORKED || hint == PH_HINT_STORED;
  if (!f && counts && demands_trial) f = find_or_add(t, entry);
  ph_entry_unref(&h->specs, entry);
  if (!f) return 0;
  if (hint == PH_HINT_SPARE || hint == PH_HINT_STORED) {
    ph__child_id_set(&f->hinted, id);
    f->hint = hint;
  }
  if (t->phase != OPENING) begin_survey(t);
  step_after(t, 0);
  return 0;
}

/* ---- Reading */

/* A hub that waits for absent nodes, or that cannot work with the others, gets no children. */
bool ph_hub_is_trial_opening(ph_hub *h) {
  const ph_trial *t = h->children.rejections.trial;
  if (!t || ph__observes(h)) return false;
  if (t->phase != JOINING) return t->phase != OPEN || t->bucket < PH_BUCKETS;
  bool is_blocked = ph__awaits_absent(h) || ph__company_waits(h) || ph__refusal(h);
  return (h->members.hellos > 0 || !h->view.settled) && !is_blocked;
}

bool ph_hub_next_verdict(ph_hub *h, ph_index_iter *it, ph_verdict *out) {
  const ph_trial *t = h->children.rejections.trial;
  const ph_function_trial *f = t ? ph_index_next(&t->functions, it) : NULL;
  if (f) ph__function_trial_describe(f, out);
  return f != NULL;
}

/* ---- Made and freed */

static int remember_statics(ph_trial *t, const ph_statics *list) {
  ph_index_iter it = {0};
  for (const ph_static *x; list && (x = ph_index_next(&list->at, &it));) {
    uint64_t hash = static_hash(x->hash, x->spec->entry);
    if (ph_ranges_add(&t->listed, (ph_range){hash, hash}, NULL, NULL) < 0) return PH_ENOMEM;
  }
  return 0;
}

int ph_hub_begin_trial(ph_hub *h, const ph_trial_host *host) {
  ph_trial *t = ph_zalloc(h->env, sizeof *t);
  if (!t) return PH_ENOMEM;
  t->hub = h;
  t->host = host;
  t->bucket = PH_BUCKETS;
  ph_timer_init(&t->timer, timer_fires);
  ph_index_init(&t->functions, h->env);
  ph_ranges_init(&t->listed, h->env);
  h->children.rejections.trial = t;
  int err = remember_statics(t, h->statics.own);
  if (!err) err = ph_timer_start(&h->sys->timers, &t->timer, PH_NEVER - 1);
  if (err) ph__trial_end(h);
  return err;
}

void ph__trial_end(ph_hub *h) {
  ph_trial *t = h->children.rejections.trial;
  if (!t) return;
  ph_index_iter it = {0};
  EACH_FUNCTION(f, t, &it) {
    ph__function_trial_deinit(f);
    ph_free(h->env, f);
  }
  ph_timer_stop(&h->sys->timers, &t->timer);
  ph_index_deinit(&t->functions);
  ph_ranges_deinit(&t->listed);
  ph_free(h->env, t);
  h->children.rejections.trial = NULL;
}
