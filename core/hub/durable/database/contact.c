/* Whether the hub has its database, and why not. A request that is slow, or that fails for the sake
 * of one row, is no loss of contact. */
#include <stdio.h>

#include "hub/internal.h"

enum { TICK_MS = 500, LOST_TICKS = 6, LOG_MS = 2000 };

void ph__contact_fail(ph_hub *h, int err, const char *why) {
  ph_session *s = h->session;
  uint64_t hash = ph_hash(why, strlen(why), 0);
  if (err != s->err || (hash != s->logged_cause && ph_now(h->env) >= s->log_at)) {
    ph_logf(h->env, PH_LOG_WARN,
            "hub %s: a request to its database has failed, and is repeated: %s", h->id, why);
    s->logged_cause = hash;
    s->log_at = ph_due(h->env, LOG_MS);
  }
  snprintf(s->cause, sizeof s->cause, "%s", why);
  s->err = err;
  s->healthy_since = 0;
}

/* After pg_upgrade, a node that has started since may have been turned away. */
static void follow_identity(ph_hub *h) {
  ph_session *s = h->session;
  if (s->identity == s->db->identity) return;
  s->identity = s->db->identity;
  ph__greet_outsiders(h);
}

void ph__contact_regain(ph_hub *h) {
  ph_session *s = h->session;
  if (s->err || s->is_lost)
    ph_logf(h->env, PH_LOG_WARN, "hub %s: its database answers again", h->id);
  s->err = 0;
  s->cause[0] = 0;
  s->silent_ticks = 0;
  if (!s->healthy_since) s->healthy_since = ph_now(h->env) | 1;
  if (s->is_lost) ph__claims_block(h, false);
  if (s->is_cut_off) ph__kick(h);
  s->is_lost = s->was_released = s->is_cut_off = false;
  follow_identity(h);
}

void ph_hub_database_waits(ph_hub *h, const char *obstacle) {
  ph_session *s = h->session;
  if (!obstacle) {
    s->silent_ticks = 0;
  } else if (strcmp(s->cause, obstacle) != 0) {
    snprintf(s->cause, sizeof s->cause, "%s", obstacle);
    ph_logf(h->env, PH_LOG_WARN, "hub %s: its database is blocked: %s", h->id, obstacle);
  }
}

/* Counts ticks rather than time, so a hub that was stalled does not blame the database. A full disk
 * is full for the other nodes too. */
void ph__contact_tick(ph_hub *h) {
  ph_session *s = h->session;
  s->tick_at = ph_due(h->env, TICK_MS);
  if (s->step == PH_SESSION_IDLE || ++s->silent_ticks < LOST_TICKS) return;
  s->healthy_since = 0;
  if (!s->is_lost) {
    ph_logf(h->env, PH_LOG_ERROR,
            "hub %s: its database does not answer. No child starts, and durable children do not "
            "reply",
            h->id);
    s->is_lost = true;
    ph__claims_block(h, true);
  }
  if (!s->was_released && s->err != PH_EDISKFULL) ph__session_report_loss(h);
}

int ph__session_error(const ph_hub *h) {
  return h->session->err ? h->session->err : h->session->is_lost ? PH_ESTORAGE : 0;
}

const char *ph_hub_database_cause(const ph_hub *h) {
  return h->session->cause[0] ? h->session->cause : "the server does not answer";
}
