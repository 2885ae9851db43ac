/* Draining a node: its children and replicas move to other nodes, as far as these can take them,
 * and none begins here while there are others. The node stays in the view, and is to get children
 * again later. A drained member says so with its view, so all place children alike: see
 * ph__takes_children. */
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

/* A guided child belongs on its node although that is drained. */
static bool is_to_go(ph_hub *h, const ph_row *r) {
  return !r->live || (ph__home_of(h, r) && !ph__is_home(h, r));
}

/* Children that are here, and that no other node may run. False: others have yet to go. */
static bool count_kept(ph_hub *h, bool over, size_t *kept) {
  *kept = 0;
  PH_EACH(const ph_fact, f, &h->self.facts, in_owner) {
    if (f->state == PH_FACT_PASSED || f->state == PH_FACT_ARRIVING) continue;
    if (!over && is_to_go(h, f->row)) return false;
    ++*kept;
  }
  return true;
}

/* Those that have left may still be starting elsewhere. */
static bool is_on_its_way(ph_hub *h, const ph_row *r) {
  if (!r->live || !r->live->left) return false;
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (f->state == PH_FACT_RUNNING || f->state == PH_FACT_BACKOFF) return false;
  return r->facts || ph__home_of(h, r);
}

static bool all_have_begun(ph_hub *h) {
  for (size_t i = 0; i < PH_BUCKETS; i++)
    PH_EACH(const ph_row, r, &h->registry.buckets[i], bucket)
      if (is_on_its_way(h, r)) return false;
  return true;
}

/* ---- Those who wait for it */

/* `done` is called from the timer. */
static void over(ph_drain *d, int err) {
  d->err = err;
  d->over = true;
  /* The timer was armed, or has just fired: there is room for it. */
  (void)!ph_timer_start(&d->hub->sys->timers, &d->timer, 0);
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

static void look(ph_hub *h, ph_drain *d) {
  uint64_t now = ph_now(h->env);
  bool late = now >= d->due, last = late && now - d->due >= PH_MS(FORCED_MS);
  int err = d->lost.oom ? PH_ENOMEM : refusal(h);
  if (err) {
    set_drained(h, false);
    over(d, err);
    return;
  }
  if (late) ph__children_urge(h);
  if (!last && !h->view.agreed) return;
  if (!count_kept(h, last, &d->kept) || (!last && !all_have_begun(h))) return;
  if (!ph__durable_is_drained(h)) {
    if (!last) return;
    ph_logf(h->env, PH_LOG_WARN, "hub %s: the drain has timed out before all replicas had moved",
            h->id);
  }
  d->moved = h->moves.left - d->left_before;
  d->forced = h->moves.forced - d->forced_before;
  d->moved -= d->forced;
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
    (void)!ph_timer_start(&h->sys->timers, t, ph_due(h->env, LOOK_MS)); /* it has just fired */
  } else if (!ph_timer_armed(t)) {
    ph_list_remove(&d->list);
    finish(d);
  }
}

int ph_hub_drain(ph_hub *h, uint64_t due, ph_drain *d) {
  int err = refusal(h);
  if (err) return err;
  d->hub = h;
  d->due = due;
  d->over = false;
  d->moved = d->forced = d->kept = 0;
  ph_buf_init(&d->lost, h->env);
  d->left_before = h->moves.left;
  d->forced_before = h->moves.forced;
  ph_timer_init(&d->timer, on_timer);
  if (ph_timer_start(&h->sys->timers, &d->timer, ph_due(h->env, LOOK_MS))) return PH_ENOMEM;
  ph_list_push(&h->moves.drains, &d->list);
  set_drained(h, true);
  return 0;
}

void ph_hub_undrain(ph_hub *h) {
  PH_EACH(ph_drain, d, &h->moves.drains, list)
    if (!d->over) over(d, PH_EUNDRAINED);
  set_drained(h, false);
}

void ph__drains_end(ph_hub *h) {
  for (ph_drain *d; (d = PH_POP(ph_drain, &h->moves.drains, list));) {
    ph_timer_stop(&h->sys->timers, &d->timer);
    d->err = PH_ENOTALIVE;
    finish(d);
  }
}
