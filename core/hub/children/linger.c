#include "hub/children/linger.h"

#include "hub/internal.h"

enum { RECENT_LEAVE_MS = 3000 };

/* ---- The decision */

/* A node that holds the child's row in the database may delete it without a quorum.
 * A node that still waits for the row keeps waiting only if a graceful leave has cost the quorum.
 * Behind a partition, it could get the row of a later child of that id, and delete that one. */
static bool ends_without_quorum(const ph_linger_inputs *in) {
  if (!in->is_ending || !in->is_exclusive || in->is_blocked || PH_BROKEN(HELD_END)) return false;
  bool may_claim = in->is_recent_end && in->follows_leave;
  return in->handle == PH_HANDLE_OPEN || (in->handle == PH_HANDLE_OPENING && may_claim);
}

/* With a roster, the replica refuses the tombstone if another holder has claimed the register.
 * The attempt is brief: if the tombstone needs a new claim, the other holder blocks that claim. */
static bool may_try_tombstone(const ph_linger_inputs *in) {
  bool can_commit = in->handle == PH_HANDLE_OPEN && !in->is_blocked;
  return can_commit && in->has_roster && in->is_recent_end && !in->has_successor;
}

/* True if this node holds the child's row in the database, and has yet to store the spec there.
 * A node that the child has moved to would read the old spec, and restart it with a fresh state. */
static bool owes_spec(const ph_linger_inputs *in) {
  return in->handle == PH_HANDLE_OPEN && in->is_exclusive && in->is_changing_spec;
}

/* Only this node knows of the end, so it keeps the child unless another node may own it. Instances
 * that stop do not count, and nor do arriving ones while they have time to give way. */
static bool yields_to_rival(const ph_linger_inputs *in) {
  if (!in->is_ending) return in->has_rival && !owes_spec(in);
  if (PH_BROKEN(END_ON_DEPARTURE)) return in->has_other_holder || in->has_arrival;
  bool is_open = in->handle == PH_HANDLE_OPEN;
  if ((is_open && in->is_exclusive) || may_try_tombstone(in)) return false;
  bool awaits_abort = is_open || in->is_recent_end;
  return in->has_other_holder || (in->has_arrival && !awaits_abort);
}

ph_linger_outcome ph__linger_outcome(const ph_linger_inputs *in) {
  if (in->is_partitioned && !ends_without_quorum(in)) return PH_LINGER_GOES;
  if (in->handle == PH_HANDLE_DELETED)
    return in->has_start_ended ? PH_LINGER_GOES : PH_LINGER_WAITS;

  bool may_open = in->handle == PH_HANDLE_OPENING && !in->has_start_ended;
  bool can_write = in->handle == PH_HANDLE_OPEN || may_open;
  if (!can_write || yields_to_rival(in)) return PH_LINGER_GOES;

  if (in->is_ending) return in->has_successor ? PH_LINGER_PASSES_ON : PH_LINGER_REMOVES;
  return in->has_uncommitted && !in->is_blocked ? PH_LINGER_WAITS : PH_LINGER_GOES;
}

/* ---- The action */

static ph_linger_inputs gather_inputs(const ph_hub *h, const ph_child *c) {
  const ph_saver *s = ph__saver_of(c);
  const ph_handle *handle = &s->handle;
  uint64_t left_at = h->quorum.left_at;
  ph_linger_inputs in = {
      .handle = handle->state,
      .is_blocked = handle->blocked,
      .is_exclusive = handle->backend->excludes,
      .has_roster = ph__has_voters(h),
      .has_uncommitted = handle->committed < s->needed,
      .is_changing_spec = !ph__is_respec_stored(c),
      .is_ending = s->ends,
      .is_recent_end = c->state != PH_CH_COMMITTING || ph__timer_use(c) == PH_USE_GIVING_WAY,
      .has_successor = handle->successor.spec && !h->cfg.database,
      .has_start_ended = ph__is_ended(h, handle->num),
      .has_rival = ph__has_rival(h, c->row),
      .is_partitioned = ph__partitioned(&h->self),
      .follows_leave = left_at && ph_now(h->env) - left_at < PH_MS(RECENT_LEAVE_MS),
  };
  for (const ph_fact *f = c->row->facts; f; f = f->next) {
    if (f->owner == &h->self || f->state == PH_FACT_STOPPING) continue;
    if (f->state == PH_FACT_ARRIVING)
      in.has_arrival = true;
    else
      in.has_other_holder = true;
  }
  return in;
}

/* False: this node leaves, and cannot wait for the missing nodes. */
static bool write_tombstone(ph_hub *h, ph_child *c) {
  ph_saver *s = ph__saver_of(c);
  /* A start without a register needs no tombstone. */
  if (!ph__has_register(h, c->row) && ph__end_start(h, c->row, s->handle.num, s->cause)) ph__oom(h);
  ph__handle_remove(&s->handle, s->cause);
  return !s->handle.blocked || !h->self.leaving;
}

bool ph__saved_lingers(ph_hub *h, ph_child *c) {
  ph_saver *s = ph__saver_of(c);
  if (!s || s->handle.state == PH_HANDLE_CLOSED || h->life.stage == PH_ENDS) return false;
  ph_linger_inputs in = gather_inputs(h, c);
  ph_linger_outcome outcome = ph__linger_outcome(&in);
  if (outcome == PH_LINGER_GOES) return false;

  if (in.handle == PH_HANDLE_OPEN && in.has_uncommitted) s->handle.backend->hurry(&s->handle);
  if (outcome == PH_LINGER_WAITS) return true;
  if (outcome == PH_LINGER_REMOVES) return write_tombstone(h, c);
  if (ph__once_pass_on(h, c) == 0) return false;
  ph__oom(h);
  return true;
}
