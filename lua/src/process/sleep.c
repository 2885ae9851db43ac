#include "process/sleep.h"

#include "proc/inspect.h"
#include "process/async.h"
#include "process/outbox.h"
#include "process/save.h"
#include "values/advice.h"

enum { FIRST_ROOM = 3 };

/* The pids and timers of lph_note_begun. Those that are over stay until their room is needed. */
typedef struct lph_begun {
  uint32_t count, room;
  uint64_t ids[];
} lph_begun;

static lph_rare *rare_of(const lph_proc *lp) {
  return PH_CONTAINER(lp->foreign, lph_rare, foreign);
}

static void drop_finished(ph_sys *s, lph_begun *begun) {
  uint32_t kept = 0;
  for (uint32_t i = 0; i < begun->count; i++) {
    uint64_t id = begun->ids[i];
    bool goes_on = ph_is_pid(id) ? ph_proc_find(s, id) != NULL : ph_is_timer_pending(s, id);
    if (goes_on) begun->ids[kept++] = id;
  }
  begun->count = kept;
}

/* Leaves at least half of the list free, so that sweeps are rare. */
static int make_room(lph_ctx *ctx, lph_rare *rare) {
  lph_begun *old = rare->begun;
  if (old) drop_finished(ctx->sys, old);
  uint32_t count = old ? old->count : 0;
  if (old && count <= old->room / 2) return 0;
  uint32_t room = old ? 2 * old->room : FIRST_ROOM;
  lph_begun *begun = ph_realloc(ctx->env, old, sizeof *begun + room * sizeof *begun->ids);
  if (!begun) return PH_ENOMEM;
  begun->count = count;
  begun->room = room;
  rare->begun = begun;
  return 0;
}

int lph_note_begun(lph_ctx *ctx, uint64_t pid_or_timer) {
  lph_proc *lp = ctx->cur->proc;
  /* A wake repeats what `init` begins. A server saves only once its start is over, and the `init`
   * that gives an ended child a new state runs while `ended` is set. */
  bool counts = lp && lp->module && lp->p->saves && !lp->ended;
  if (!counts) return 0;
  if (!lph_foreign(ctx, lp)) return PH_ENOMEM;
  lph_rare *rare = rare_of(lp);
  bool is_full = !rare->begun || rare->begun->count == rare->begun->room;
  if (is_full && make_room(ctx, rare)) return PH_ENOMEM;
  rare->begun->ids[rare->begun->count++] = pid_or_timer;
  return 0;
}

/* A timer or a linked process that a sleep would end, and no wake would bring back; or 0. */
static uint64_t find_unfinished(const lph_proc *lp) {
  const lph_begun *begun = lp->foreign ? rare_of(lp)->begun : NULL;
  for (uint32_t i = 0; begun && i < begun->count; i++) {
    uint64_t id = begun->ids[i];
    if (ph_is_pid(id) ? ph_is_linked(lp->p, id) : ph_is_timer_pending(lp->p->sys, id)) return id;
  }
  return 0;
}

/* stack: server */
static int explain_wakefulness(lua_State *L) {
  const lph_proc *lp = lua_touserdata(L, 1);
  char child[PH_PROC_TEXT];
  lp->p->parent->show(lp->p->owner, child, sizeof child);
  lph_slot_push(lph_proc_ctx(lp), L, lp->module->slot);
  lua_pushstring(L, child);
  lua_pushstring(L, ph_is_pid(find_unfinished(lp)) ? "process" : "timer");
  lph_advise(L, "server_stays_awake", 3);
  return 0;
}

/* A callback or a future.async is under way, a coroutine of the server's waits, or it has an outbox
 * or receipts. */
static bool is_working(const lph_proc *lp) {
  if (lp->task || lp->exit_reason || lph_async_has_workers(lp->p)) return true;
  return lp->foreign && (!ph_list_empty(lp->foreign) || rare_of(lp)->has_work);
}

bool lph_server_is_idle(void *ctx, ph_proc *p, uint64_t *wake_at) {
  lph_proc *lp = p->data;
  if (p->bh != &lph_server_bh || is_working(lp) || lph_has_held_effects(lp)) return false;
  if (find_unfinished(lp)) {
    if (!lp->module->has_stayed_awake)
      lp->module->has_stayed_awake = lph_protected(ctx, explain_wakefulness, lp) == 0;
    return false;
  }
  if (lph_timers_are_saved(lp)) return lph_timers_earliest(lp, wake_at) == 0;
  /* The next instance would not know the timers that `init` has set. */
  lph_request_save(p);
  return false;
}

bool lph_server_is_in_callback(const ph_proc *p) {
  return p->bh == &lph_server_bh && ((const lph_proc *)p->data)->task != NULL;
}
