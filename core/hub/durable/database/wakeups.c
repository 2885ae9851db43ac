/* The sleepers whose timers a poll has found due (lookup.c). They are woken in that order, a window
 * at a time, so that their lookups and claims do not queue ahead of the commits of calls. A child
 * leaves the window when it runs, or after PATIENCE_MS: one that cannot start holds up no others.
 */
#include "hub/internal.h"
#include "proc/pacer.h"

enum { WINDOW = 32 /* for each member */, PATIENCE_MS = 250, LOOK_MS = 5 };

typedef struct wakeup {
  ph_list list;
  uint64_t deadline; /* in the window, ns */
  size_t id_len;
  char id[];
} wakeup;

void ph__wakeups_begin(ph_hub *h) {
  ph_list_init(&h->session->wakeups.waiting);
  ph_list_init(&h->session->wakeups.window);
}

void ph__wakeups_clear(ph_hub *h) {
  ph_wakeups *all = &h->session->wakeups;
  ph_list_move(&all->waiting, &all->window);
  for (wakeup *w; (w = PH_POP(wakeup, &all->waiting, list));) ph_free(h->env, w);
}

int ph__wakeups_add(ph_hub *h, ph_key id) {
  wakeup *w = ph_zalloc(h->env, sizeof *w + id.n);
  if (!w) return PH_ENOMEM;
  w->id_len = id.n;
  memcpy(w->id, id.p, id.n);
  ph_list_push(&h->session->wakeups.waiting, &w->list);
  return 0;
}

/* Returns how many children stay in the window. */
static size_t free_places(ph_hub *h) {
  uint64_t now = ph_now(h->env);
  size_t count = 0;
  PH_EACH_SAFE(wakeup, w, &h->session->wakeups.window, list) {
    const ph_row *r = ph_hub_find(h, w->id, w->id_len);
    bool runs = r && r->live->awake;
    if (runs || now >= w->deadline) {
      ph_list_remove(&w->list);
      ph_free(h->env, w);
    } else {
      count++;
    }
  }
  return count;
}

/* These take no place in the window. This member's credits stand for those of all members. */
static void wake_on_credit(ph_hub *h) {
  ph_wakeups *all = &h->session->wakeups;
  size_t left = ph_pacer_take_credits(h->sys, &all->credit_mark) * (h->members.others + 1);
  for (wakeup *w; left && (w = PH_POP(wakeup, &all->waiting, list)); left--) {
    h->directory_calls->wake(h, w->id, w->id_len);
    ph_free(h->env, w);
  }
}

uint64_t ph__wakeups_run(ph_hub *h) {
  ph_wakeups *all = &h->session->wakeups;
  wake_on_credit(h);
  if (ph_list_empty(&all->waiting)) return PH_NEVER;
  size_t members = h->members.others + 1, count = free_places(h);
  if (count >= WINDOW * members || !ph_pacer_take_batch(h->sys, &all->pacer_mark))
    return ph_due(h->env, LOOK_MS);
  for (size_t i = 0; i < PH_PACER_BATCH * members; i++) {
    wakeup *w = PH_POP(wakeup, &all->waiting, list);
    if (!w) return PH_NEVER;
    w->deadline = ph_due(h->env, PATIENCE_MS);
    ph_list_push(&all->window, &w->list);
    h->directory_calls->wake(h, w->id, w->id_len);
  }
  return ph_now(h->env);
}
