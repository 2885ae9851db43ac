/* Asks the database for a later format, once a child needs it. */
#include "hub/internal.h"

enum { RETRY_MS = 2000, LOCK_RETRY_MS = 500, SILENT_REFUSALS = 300 };

static void log_refusal(const ph_hub *h, const char *effect) {
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: %s, because the schema phub cannot be converted. "
          "Upgrade the nodes in the view phub.old_sessions, and start one as the schema's owner",
          h->id, effect);
}

static void answered(ph_hub *h, ph_query *q, int outcome) {
  ph_conversion *c = PH_CONTAINER(q, ph_conversion, query);
  bool is_for_labels = c == &h->session->for_labels;
  if (outcome == PH_DB_BUSY && is_for_labels) {
    ph__query_later(h, q, &c->tries, LOCK_RETRY_MS);
    return;
  }
  c->step = outcome == PH_DB_DONE ? PH_CONVERSION_DONE : PH_CONVERSION_WAITS;
  c->retry_at = ph_due(h->env, RETRY_MS);
  ph__kick(h);
  if (outcome == PH_DB_DONE) return;
  c->refusals++;
  if (is_for_labels && c->refusals == 1) log_refusal(h, "`requires` is not supported");
  if (!is_for_labels && c->refusals == SILENT_REFUSALS)
    log_refusal(h, "idempotency keys stay in memory");
}

static int convert(ph_hub *h, ph_conversion *c, int64_t format) {
  if (c->step == PH_CONVERSION_WAITS && ph_now(h->env) >= c->retry_at) {
    c->step = PH_CONVERSION_ASKS;
    c->query = (ph_query){.op = {.kind = PH_DB_CONVERT, .n = format}, .done = answered};
    ph_hub_query(h, &c->query);
  }
  if (c->step == PH_CONVERSION_DONE) return 0;
  return c->step == PH_CONVERSION_ASKS ? PH_EAGAIN : PH_ENOTSUP;
}

bool ph__database_takes_segments(ph_hub *h) {
  return convert(h, &h->session->for_segments, PH_DB_SEGMENTS_FORMAT) == 0;
}

int ph__database_allows_requires(ph_hub *h) {
  return convert(h, &h->session->for_labels, PH_DB_LABELS_FORMAT);
}

static void doubt(ph_conversion *c) {
  if (c->step != PH_CONVERSION_DONE) return;
  c->step = PH_CONVERSION_WAITS;
  c->retry_at = 0;
}

void ph__conversion_doubt(ph_hub *h) {
  doubt(&h->session->for_segments);
  doubt(&h->session->for_labels);
}
