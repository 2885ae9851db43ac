/* Durable children that sleep between the quiet times.
 *
 * A child has a timer whenever its count leaves a remainder of 1, so a sleep mark can be compared
 * with the state beside it. When all is healed, each sleeper is checked and then woken, and the
 * usual checks follow. A sleeper for which messages wait is not woken: they have to do that. */
#include "sim.h"

enum { SLEEP_AFTER_MS = 1000, ALARM_LEAST_MS = 1500, ALARM_SPREAD_MS = 8000, LATE_MS = 3000 };

static bool has_timer(uint64_t count) {
  return count % 3 == 1;
}

bool sim_is_idle(void *ctx, hs_kid *k, uint64_t *wake_at) {
  const sim *s = ctx;
  uint64_t ms = ALARM_LEAST_MS + ph_hash64(s->seed + k->serial) % ALARM_SPREAD_MS;
  *wake_at = has_timer(k->heard) ? ph_wall(&k->n->env) + ms : PH_WAKE_NEVER;
  return !s->resting && k->id < SIM_IDS;
}

void sim_sleep_enable(sim *s) {
  s->w->sleep_after = SLEEP_AFTER_MS;
}

static ph_child *sleeper_at(const sim *s, int host, int id) {
  const ph_row *r = sim_hub(s, host) ? hs_row(s->w, host, id) : NULL;
  return r && r->child && r->child->state == PH_CH_ASLEEP ? r->child : NULL;
}

bool sim_is_asleep(const sim *s, int id) {
  for (int i = 0; i < s->w->count && s->w->sleep_after; i++)
    if (sleeper_at(s, i, id)) return true;
  return false;
}

static bool is_awaited(const sim *s, const ph_row *r) {
  for (int i = 0; i < s->w->count; i++)
    if (sim_hub(s, i) && ph__pending_find(sim_hub(s, i), r->id, r->id_len)) return true;
  return false;
}

static void check_sleeper(sim *s, int host, int id, const ph_child *c) {
  uint64_t wake_at = ph__saver_of(c)->handle.wake_at, now = ph_wall(c->hub->env);
  if (wake_at < now - LATE_MS) sim_fail(s, "c%d sleeps on node %d past its alarm", id, host);
  if (has_timer(sim_replica_own_count(c->row)) != (wake_at != PH_WAKE_NEVER))
    sim_fail(s, "c%d sleeps on node %d with the mark of another state", id, host);
}

/* Both of its replicas have gone. It starts afresh, and reports that, only when it is needed. */
static void want_if_blocked(const sim *s, int host, int id) {
  const ph_row *r = sim_hub(s, host) ? hs_row(s->w, host, id) : NULL;
  const ph_saver *saver = r && r->child ? ph__saver_of(r->child) : NULL;
  if (saver && saver->handle.blocked && !is_awaited(s, r)) ph__child_wanted(r->child);
}

void sim_wake_all(sim *s) {
  for (int i = 0; i < s->w->count && s->w->sleep_after; i++)
    for (int id = 0; id < SIM_IDS + SIM_STATIC; id++) {
      want_if_blocked(s, i, id);
      ph_child *c = sleeper_at(s, i, id);
      if (!c || c->row->dirty || is_awaited(s, c->row)) continue;
      check_sleeper(s, i, id, c);
      ph__child_wanted(c);
    }
}
