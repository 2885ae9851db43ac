/* Timers of sleepers that wait for their turn to claim.
 *
 * A holder sets a sleeper's alarm only once it has opened the register. Until then, the nodes that
 * have a copy watch its sleep mark. They keep only the earliest time, and search when it has come.
 */
#include "hub/durable/paxos/writer.h"
#include "hub/internal.h"

enum {
  CHECK_MS = 250,
  CHECK_NS = 4000, /* for each register, between two searches */
  MOST_WAKES = 64  /* in one search, because these bypass the holder's pacer */
};

/* NULL: the child has no timer that depends on this node. */
static const ph_copy *unclaimed_copy(const ph_reg *reg) {
  const ph_row *r = reg->row;
  const ph_copy *c = reg->copies;
  if (!c || !c->wake_at || c->wake_at == PH_WAKE_NEVER || !r->live || r->live->awake) return NULL;
  if (!r->facts || r->facts->state != PH_FACT_STARTING) return NULL;
  if (reg->writer) return reg->writer->handle->dormant ? c : NULL;
  const ph_peer *holder = r->facts->owner->peer;
  if (!holder) return NULL;
  bool has_copy = holder->status.id == c->epoch.owner || holder->status.id == c->epoch.second;
  return has_copy ? NULL : c;
}

void ph__due_timers_look(ph_hub *h, const ph_reg *reg) {
  uint64_t *due = &h->durable.writers.pacing.timer_due;
  const ph_copy *c = unclaimed_copy(reg);
  if (c && (!*due || c->wake_at < *due)) *due = c->wake_at;
}

static void promote_due(ph_hub *h, uint64_t wall, ph_wake_fn *wake) {
  size_t wakes = 0;
  h->durable.writers.pacing.timer_due = 0;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    const ph_copy *c = unclaimed_copy(reg);
    if (!c) continue;
    ph__due_timers_look(h, reg);
    if (c->wake_at > wall) continue;
    if (reg->writer)
      ph__writer_promote(h, reg->writer, PH_JOB_SOUGHT);
    else if (wakes < MOST_WAKES)
      wakes += wake(h, reg->row);
  }
}

uint64_t ph__due_timers_run(ph_hub *h, ph_wake_fn *wake) {
  ph_pacing *p = &h->durable.writers.pacing;
  uint64_t wall = ph_wall(h->env);
  if (wall < p->timer_due) return ph_due(h->env, p->timer_due - wall);
  if (ph_now(h->env) < p->timers_check_at) return p->timers_check_at;
  promote_due(h, wall, wake);
  ph__kick(h);
  return p->timers_check_at = ph_due(h->env, CHECK_MS) + h->durable.registers.count * CHECK_NS;
}
