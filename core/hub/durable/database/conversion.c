/* Asks the database for the format that may have segments, once a child needs it. */
#include "hub/internal.h"

enum { RETRY_MS = 2000, SILENT_REFUSALS = 300 };

static void answered(ph_hub *h, ph_query *q, int outcome) {
  ph_conversion *c = PH_CONTAINER(q, ph_conversion, query);
  c->step = outcome == PH_DB_DONE ? PH_CONVERSION_DONE : PH_CONVERSION_WAITS;
  c->retry_at = ph_due(h->env, RETRY_MS);
  if (outcome == PH_DB_DONE || ++c->refusals != SILENT_REFUSALS) return;
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: idempotency keys stay in memory, because the schema phub cannot be converted. "
          "Upgrade the nodes in the view phub.old_sessions, and start one as the schema's owner",
          h->id);
}

bool ph__database_takes_segments(ph_hub *h) {
  ph_conversion *c = &h->session->conversion;
  if (c->step == PH_CONVERSION_WAITS && ph_now(h->env) >= c->retry_at) {
    c->step = PH_CONVERSION_ASKS;
    c->query = (ph_query){.op.kind = PH_DB_CONVERT, .done = answered};
    ph_hub_query(h, &c->query);
  }
  return c->step == PH_CONVERSION_DONE;
}

void ph__conversion_doubt(ph_hub *h) {
  ph_conversion *c = &h->session->conversion;
  if (c->step == PH_CONVERSION_DONE) c->step = PH_CONVERSION_WAITS;
}
