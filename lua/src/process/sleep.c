#include "process/sleep.h"

#include "process/async.h"
#include "process/outbox.h"
#include "process/save.h"

/* A callback or a future.async is under way, a coroutine of the server's waits, or it has an outbox
 * or receipts. */
static bool is_working(const lph_proc *lp) {
  if (lp->task || lp->exit_reason || lph_async_has_workers(lp->p)) return true;
  return lp->foreign &&
         (!ph_list_empty(lp->foreign) || PH_CONTAINER(lp->foreign, lph_rare, foreign)->has_work);
}

bool lph_server_is_idle(void *ctx, ph_proc *p, uint64_t *wake_at) {
  lph_proc *lp = p->data;
  (void)ctx;
  if (p->bh != &lph_server_bh || is_working(lp) || lph_has_held_effects(lp)) return false;
  if (lph_timers_are_saved(lp)) return lph_timers_earliest(lp, wake_at) == 0;
  /* The next instance would not know the timers that `init` has set. */
  lph_request_save(p);
  return false;
}

bool lph_server_is_in_callback(const ph_proc *p) {
  return p->bh == &lph_server_bh && ((const lph_proc *)p->data)->task != NULL;
}
