/* The invariants of one row: its live starts, its running facts, its child and that child's move.
 */
#include <string.h>

#include "hub/internal.h"
#include "hub/invariants/invariants.h"

#define CHECK(r, condition)                                                                        \
  PH_VERIFYF(condition, "child %.*s: %s", (r)->id_len, (r)->id, #condition)

static void check_starts(const ph_hub *h, const ph_row *r) {
  for (const ph_intent *in = r->live; in && in->next; in = in->next) {
    CHECK(r, !ph_number_eq(in->num, in->next->num));
    CHECK(r, ph__row_compare(h, in, in->next) >= 0);
  }
  bool is_undecided = r->live && (!r->facts || r->live->next);
  CHECK(r, !is_undecided || !ph_list_empty(&r->undecided));
  CHECK(r, !r->awaits || (r->live && !r->facts && ph__absent_awaited(h, r)));
}

static void check_facts(const ph_row *r) {
  unsigned held = 0;
  for (const ph_fact *f = r->facts; f; f = f->next) {
    CHECK(r, f->row == r && f->state != PH_FACT_PASSED);
    CHECK(r, ph__fact_find(r, f->owner) == f); /* one fact for each node */
    CHECK(r, !f->next || strcmp(f->owner->node->name, f->next->owner->node->name) <= 0);
    held += f->held;
  }
  CHECK(r, held <= 1);
  for (const ph_fact *f = r->passes; f; f = f->next)
    CHECK(r, f->row == r && f->state == PH_FACT_PASSED && ph__pass_find(r, f->owner) == f);
}

/* Reads use the spot in place of the row. */
static void check_spot(const ph_hub *h, const ph_row *r) {
  const ph_spot *s = ph__spot_find(h, r->id, r->id_len);
  CHECK(r, s && s->id == r->id);
  CHECK(r, s->spec == (r->live ? r->live->spec : NULL));
  CHECK(r, s->several == (r->facts && r->facts->next));
  if (s->several) return;
  CHECK(r, s->state == (r->facts ? r->facts->state : 0));
  CHECK(r,
        !r->facts || (s->serial == r->facts->serial && s->owner == r->facts->owner->node->index));
}

/* True if a child in this state can be in this step of a move. */
static bool fits(ph_move_step step, ph_child_state state) {
  switch (step) {
  case PH_AWAITS_BARRIER:
    return state == PH_CH_HOLDING;
  case PH_AWAITS_EXIT:
    return state == PH_CH_STOPPING || state == PH_CH_PARKED;
  case PH_AWAITS_CAPTURE:
  case PH_AWAITS_PREPARED:
  case PH_AWAITS_TAKEN:
  case PH_AWAITS_STATE:
  case PH_AWAITS_ALTER:
  case PH_AWAITS_COMMIT:
    return state == PH_CH_PARKED;
  case PH_AWAITS_START:
    return state != PH_CH_RUNNING;
  case PH_AWAITS_ACKS:
    return state != PH_CH_PARKED;
  case PH_AWAITS_READY: /* the child works on, and may fail and restart meanwhile */
  case PH_AWAITS_RETRY:
    return true;
  default:
    return false;
  }
}

static void check_move(const ph_row *r, const ph_move *m) {
  const ph_child *c = r->child;
  CHECK(r, m->child == c && m->hub == c->hub);
  PH_VERIFYF(fits(m->step, c->state), "child %.*s: move step %d in child state %d", r->id_len,
             r->id, m->step, c->state);
  CHECK(r, m->step == PH_AWAITS_RETRY || (ph__is_local(m) && !ph__is_adopting(m)) == !m->peer);
  CHECK(r, !ph__is_departing(m) || c->then == PH_THEN_THERE);
}

static void check_process(const ph_row *r, const ph_child *c) {
  CHECK(r, !c->proc || ph_child_of(c->proc) == c);
  CHECK(r, c->state != PH_CH_STARTING || ph_child_starting(c->hub, c->token) == c);
}

static void check_child(const ph_hub *h, const ph_row *r) {
  const ph_child *c = r->child;
  const ph_fact *own = ph__fact_find(r, &h->self);
  CHECK(r, !c == !own);
  if (!c) return;
  CHECK(r, c->row == r && c->hub == h && !ph_list_empty(&c->list));
  check_process(r, c);
  CHECK(r, (own->state == PH_FACT_RUNNING) == (c->state == PH_CH_RUNNING));
  bool backs_off = c->state == PH_CH_BACKOFF || c->state == PH_CH_ASLEEP;
  CHECK(r, (own->state == PH_FACT_BACKOFF) == backs_off);
  CHECK(r, ph__is_asleep(own) == (c->state == PH_CH_ASLEEP));
  CHECK(r, c->state != PH_CH_ASLEEP || (c->spec->sleep_after && !ph__move_of(c)));
  CHECK(r, (own->state == PH_FACT_FAILED) == (c->state == PH_CH_FAILED));
  CHECK(r, c->state != PH_CH_RUNNING || !c->proc || own->serial == ph_id_serial(c->proc->pid));
  CHECK(r, c->state != PH_CH_PARKED || ph__move_of(c));
  ph__child_check_state(c);
  if (ph__move_of(c)) check_move(r, ph__move_of(c));
}

void ph__check_row(const ph_hub *h, const ph_row *r) {
  check_starts(h, r);
  check_facts(r);
  check_spot(h, r);
  check_child(h, r);
}
