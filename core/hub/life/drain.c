/* Draining a node: its children and replicas move to other nodes, as far as these can take them,
 * and only those begin here that can run nowhere else (placement/reserve.h). The node stays in the
 * view, and is to get children again later. A drained member says so with its view, so all place
 * children alike: see ph__takes_children. */
#include "hub/internal.h"

enum {
  LOOK_MS = 20,    /* between two looks at the children that are left */
  FORCED_MS = 5000 /* past its time: for those that had asked to stay, or could not start there */
};

/* The count rises with each change, so an earlier view does not come back: see member_hash. */
void ph__drain_announce(ph_hub *h) {
  bool on = h->life.is_drained || h->life.is_unsteady, was_on = ph__drained(&h->self);
  bool steps_aside = on && !h->life.is_drained;
  if (on == was_on && steps_aside == ph__has_stepped_aside(&h->self)) return;
  uint64_t count = (h->self.drains & ~PH_STEPPED_ASIDE) + (on == was_on ? 2 : 1);
  h->self.drains = count | (steps_aside ? PH_STEPPED_ASIDE : 0);
  if (on && !was_on) ph__pins_drop(h);
  ph__view_changed(h);
}

/* The other members then withdraw their passes of the children that this node has kept. */
static void announce_repetition(ph_hub *h) {
  h->self.drains += 2;
  ph__view_changed(h);
}

static void set_drained(ph_hub *h, bool on) {
  h->life.is_drained = on;
  ph__drain_announce(h);
}

/* ---- How far is it? */

/* 0, or why this node cannot be drained */
static int refusal(const ph_hub *h) {
  if (h->life.stage != PH_WORKS) return PH_ENOTALIVE;
  if (ph__partitioned(&h->self)) return PH_EPARTITIONED;
  return ph__others_take_children(h) ? 0 : PH_ENOTARGET;
}

/* True if that refusal may end when a stalled node resumes. A slow start function can stall it. */
static bool awaits_stalled_target(const ph_hub *h, int err) {
  if (err != PH_ENOTARGET) return false;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    bool is_stalled = m->phase == PH_INCLUDED && ph__left_out(m);
    if (is_stalled && !m->leaving && !ph__drained(m)) return true;
  }
  return false;
}

/* True if the child is here because it has failed on a node that will try it again. A start that
 * has hung is not tried again: see is_retried in placement/reserve.c. A pass from before this drain
 * cannot end it early, because a member withdraws such passes before it agrees on the new view. */
static bool awaits_retry(const ph_hub *h, const ph_row *r) {
  const ph_fact *own_pass = ph__pass_find(r, &h->self);
  if (h->placement.reserve.size == 0 || (own_pass && own_pass->serial)) return false;
  for (const ph_fact *f = r->passes; f; f = f->next)
    if (f->serial && !ph__pass_of(f)->has_hung && ph__takes_children(h, f->owner)) return true;
  return false;
}

static bool belongs_elsewhere(ph_hub *h, const ph_row *r) {
  return !r->live || (ph__home_of(h, r) && !ph__is_home(h, r));
}

static bool is_held(const ph_fact *own) {
  return own->state != PH_FACT_PASSED && own->state != PH_FACT_ARRIVING;
}

/* True if no child of this node is to go. Until `is_late`, those that are retried count too. */
static bool have_all_gone(ph_hub *h, bool is_late) {
  PH_EACH(const ph_fact, f, &h->self.facts, in_owner) {
    if (!is_held(f)) continue;
    if (ph__owns_state(ph__move_of(f->row->child))) return false; /* it may yet be lost */
    if (belongs_elsewhere(h, f->row) || (!is_late && awaits_retry(h, f->row))) return false;
  }
  return true;
}

static bool runs_elsewhere(const ph_fact *own) {
  for (const ph_fact *f = own->row->facts; f; f = f->next)
    if (f != own && ph__has_run(f)) return true;
  return false;
}

/* True if a move has stopped the instance here, and no other node has started the next one yet. */
static bool is_between_nodes(const ph_fact *own) {
  const ph_child *c = own->row->child;
  if (!is_held(own) || !c || c->state != PH_CH_PARKED) return false;
  return !runs_elsewhere(own);
}

/* True if the child has left during the drain and is back, but has no running instance yet. */
static bool is_down_after_return(const ph_fact *own) {
  const ph_intent *in = own->row->live;
  if (!in || !in->left || is_between_nodes(own)) return false;
  bool backs_off = own->state == PH_FACT_BACKOFF && !ph__is_asleep(own);
  bool awaits_instance = own->state == PH_FACT_STARTING || backs_off;
  return awaits_instance && !runs_elsewhere(own);
}

static bool is_kept(const ph_fact *own) {
  return is_held(own) && !is_between_nodes(own);
}

static size_t count_own(const ph_hub *h, bool (*test)(const ph_fact *own)) {
  size_t count = 0;
  PH_EACH(const ph_fact, f, &h->self.facts, in_owner) count += test(f);
  return count;
}

size_t ph_hub_kept(ph_hub *h, ph_key *example) {
  bool is_draining = !ph_list_empty(&h->moves.drains);
  size_t count = 0;
  if (!h->life.is_drained) return 0;
  PH_EACH(const ph_fact, f, &h->self.facts, in_owner) {
    if (!is_kept(f) || (is_draining && belongs_elsewhere(h, f->row))) continue;
    if (count++ == 0) *example = (ph_key){f->row->id, f->row->id_len};
  }
  return count;
}

typedef enum whereabouts { /* of a child that has left this node during the drain */
                           ARRIVED,
                           ON_ITS_WAY,
                           RETURNED,
                           DOWN, /* and waiting for it would not help */
                           WHEREABOUTS
} whereabouts;

/* A child counts as RETURNED only once it runs here again, because that start may fail too. */
static whereabouts locate_here(const ph_fact *own, const ph_fact *own_pass) {
  if (!is_down_after_return(own)) return RETURNED;
  if (own->state == PH_FACT_STARTING) return ON_ITS_WAY;
  bool has_failed_here = own_pass && own_pass->serial;
  return has_failed_here || ph__shows_ruin(own) ? DOWN : ON_ITS_WAY;
}

static whereabouts locate(ph_hub *h, const ph_drain *d, const ph_row *r) {
  const ph_fact *own = ph__fact_find(r, &h->self), *own_pass = ph__pass_find(r, &h->self);
  if (own && is_held(own)) return locate_here(own, own_pass);
  bool hands_over = ph__keeps_state(h) || r->live->spec->entry->implies_handover;
  bool may_lose_state = hands_over && !r->live->spec->durable;
  bool is_hopeless = own_pass && own_pass->serial && !may_lose_state;
  for (const ph_fact *f = r->facts; f; f = f->next) {
    if (ph__has_run(f) && !ph__has_crashed_within(h, f, d->quiet_ms)) return ARRIVED;
    if (ph__shows_ruin(f)) is_hopeless = true;
  }
  return !is_hopeless && (r->facts || ph__home_of(h, r)) ? ON_ITS_WAY : DOWN;
}

static void count_departed(ph_hub *h, const ph_drain *d, size_t counts[WHEREABOUTS]) {
  for (size_t i = 0; i < PH_BUCKETS; i++)
    PH_EACH(const ph_row, r, &h->registry.buckets[i], bucket)
      if (r->live && r->live->left) counts[locate(h, d, r)]++;
}

static void forget_departures(ph_hub *h) {
  for (size_t i = 0; i < PH_BUCKETS; i++)
    PH_EACH(ph_row, r, &h->registry.buckets[i], bucket)
      if (r->live) r->live->left = false;
}

/* ---- Those who wait for it */

/* `done` is called from the timer. */
static void over(ph_drain *d, int err) {
  d->err = err;
  d->over = true;
  /* The timer was armed, or has just fired: there is room for it. */
  (void)ph_timer_start(&d->hub->sys->timers, &d->timer, 0);
}

static void completed(ph_hub *h, const ph_drain *d) {
  ph_buf *b = ph__event_add(h, PH_E_DRAINED, NULL, 0);
  if (!b) return;
  ph_w_map(b, 3);
  ph_w_cstr(b, "moved");
  ph_w_uint(b, d->moved);
  ph_w_cstr(b, "forced");
  ph_w_uint(b, d->forced);
  ph_w_cstr(b, "kept");
  ph_w_uint(b, d->kept);
}

/* The counter of departures also covers children that have ended since, or sleep in a database. */
static void count_results(ph_hub *h, ph_drain *d, const size_t departed[WHEREABOUTS]) {
  size_t down = departed[ON_ITS_WAY] + departed[DOWN], failed = down + departed[RETURNED];
  size_t left = h->moves.left - d->left_before, forced = h->moves.forced - d->forced_before;
  size_t arrived = left > failed ? left - failed : 0;
  d->forced = forced < arrived ? forced : arrived;
  d->moved = arrived - d->forced;
  d->kept = count_own(h, is_kept) - count_own(h, is_down_after_return);
  d->down = down + count_own(h, is_between_nodes);
  if (d->down)
    ph_logf(h->env, PH_LOG_WARN, "hub %s: the drain has ended, and %zu of its children run nowhere",
            h->id, d->down);
}

/* True if the quiet time has to begin. It is pointless once a child has had to return. */
static bool needs_quiet_time(const ph_drain *d, const size_t departed[WHEREABOUTS]) {
  return d->quiet_ms && !d->quiet_at && departed[ARRIVED] && !departed[RETURNED];
}

static void look(ph_hub *h, ph_drain *d) {
  uint64_t now = ph_now(h->env);
  bool late = now >= d->due, last = late && now - d->due >= PH_MS(FORCED_MS);
  int err = d->lost.oom ? PH_ENOMEM : refusal(h);
  if (!last && awaits_stalled_target(h, err)) return;
  if (err) {
    set_drained(h, h->moves.has_drained);
    over(d, err);
    return;
  }
  if (late) ph__children_urge(h);
  if (!last && (!h->view.agreed || now < d->quiet_at)) return;
  size_t departed[WHEREABOUTS] = {0};
  bool have_left = last || have_all_gone(h, late);
  if (have_left) count_departed(h, d, departed);
  if (!last && (!have_left || departed[ON_ITS_WAY])) {
    d->quiet_at = 0;
    return;
  }
  if (!last && needs_quiet_time(d, departed)) {
    d->quiet_at = ph_due(h->env, d->quiet_ms);
    return;
  }
  if (!ph__durable_is_drained(h)) {
    if (!last) return;
    ph_logf(h->env, PH_LOG_WARN, "hub %s: the drain has timed out before all replicas had moved",
            h->id);
  }
  count_results(h, d, departed);
  h->moves.has_drained = true;
  completed(h, d);
  over(d, 0);
}

static void finish(ph_drain *d) {
  ph_buf lost = d->lost; /* `done` may free the drain */
  d->done(d);
  ph_buf_deinit(&lost);
}

static void on_timer(ph_timer *t) {
  ph_drain *d = PH_CONTAINER(t, ph_drain, timer);
  ph_hub *h = d->hub;
  if (!d->over) look(h, d);
  if (!d->over) {
    (void)ph_timer_start(&h->sys->timers, t, ph_due(h->env, LOOK_MS)); /* it has just fired */
  } else if (!ph_timer_armed(t)) {
    ph_list_remove(&d->list);
    finish(d);
  }
}

int ph_hub_drain(ph_hub *h, uint64_t due, ph_drain *d) {
  int err = refusal(h);
  if (err && !awaits_stalled_target(h, err)) return err;
  d->hub = h;
  d->due = due;
  d->quiet_at = 0;
  d->over = false;
  d->moved = d->forced = d->kept = d->down = 0;
  ph_buf_init(&d->lost, h->env);
  d->left_before = h->moves.left;
  d->forced_before = h->moves.forced;
  ph_timer_init(&d->timer, on_timer);
  if (ph_timer_start(&h->sys->timers, &d->timer, ph_due(h->env, LOOK_MS))) return PH_ENOMEM;
  bool is_repeated = h->life.is_drained && ph_list_empty(&h->moves.drains);
  if (is_repeated && count_own(h, is_kept) > 0) announce_repetition(h);
  if (ph_list_empty(&h->moves.drains)) forget_departures(h);
  ph_list_push(&h->moves.drains, &d->list);
  set_drained(h, true);
  return 0;
}

void ph_hub_undrain(ph_hub *h) {
  PH_EACH(ph_drain, d, &h->moves.drains, list)
    if (!d->over) over(d, PH_EUNDRAINED);
  h->moves.has_drained = false;
  set_drained(h, false);
}

void ph__drains_end(ph_hub *h) {
  for (ph_drain *d; (d = PH_POP(ph_drain, &h->moves.drains, list));) {
    ph_timer_stop(&h->sys->timers, &d->timer);
    d->err = PH_ENOTALIVE;
    finish(d);
  }
}
