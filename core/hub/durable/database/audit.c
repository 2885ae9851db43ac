/* Finds acknowledged writes that the database has lost, as by a failover to a standby that lagged.
 *
 * A server that lacks a committed batch refuses the session's next one, like that of a closed
 * session. So whenever a session ends against the hub's will, the next one asks whether the server
 * has the last batch that changed a child. Heartbeats and claims may be lost without harm.
 *
 * The database keeps each loss until an operator accepts it, and every hub reads them with its
 * survey of the sessions. */
#include "hub/host/verify.h"
#include "hub/internal.h"

enum { MOST_TRIES = 10, MOST_DELAY_MS = 2000 };

typedef struct inquiry {
  ph_query query;
  uint8_t delays, tries;
} inquiry;

static bool changes_child(int64_t kind) {
  switch (kind) {
  case PH_DB_CREATE:
  case PH_DB_STOP:
  case PH_DB_SAVE:
  case PH_DB_KEEP:
  case PH_DB_RESPEC:
  case PH_DB_DELETE:
  case PH_DB_RENEW:
    return true;
  default:
    return false;
  }
}

/* The record of a loss must survive the next failover too. */
void ph__audit_note_write(ph_hub *h, int64_t kind, int outcome) {
  bool has_effect = outcome == PH_DB_DONE || outcome == PH_DB_MARKED;
  bool records_loss = kind == PH_DB_AUDIT && outcome == PH_DB_MARKED;
  if (records_loss || (has_effect && changes_child(kind)))
    h->session->audit.needed_batch = h->session->batch;
}

/* ---- The unaccepted losses */

static int take_losses(ph_hub *h, ph_query *, const ph_db_row *row) {
  h->session->audit.losses = (size_t)row->x;
  h->session->audit.last_loss = row->y;
  return 0;
}

static void losses_read(ph_hub *h, ph_query *, int) {
  h->session->audit.reads = false;
}

void ph__audit_read_losses(ph_hub *h) {
  ph_audit *a = &h->session->audit;
  if (a->reads) return;
  a->reads = true;
  a->read = (ph_query){.op.kind = PH_DB_LOSSES, .row = take_losses, .done = losses_read};
  ph_hub_query(h, &a->read);
}

static void accepted(ph_hub *h, ph_query *, int outcome) {
  if (outcome != PH_ENOTALIVE) ph__audit_read_losses(h);
}

/* A loss that this node has not read yet was not shown to the operator, and stays. */
void ph__audit_accept_losses(ph_hub *h) {
  ph_audit *a = &h->session->audit;
  if (!a->losses) return;
  ph_hub_query_cancel(h, &a->accept);
  a->accept = (ph_query){.op = {.kind = PH_DB_ACCEPT, .n = a->last_loss}, .done = accepted};
  ph_hub_query(h, &a->accept);
}

size_t ph_hub_database_losses(const ph_hub *h) {
  return h->session->audit.losses;
}

/* ---- Sessions that have ended */

static void log_doubt(const ph_hub *h) {
  ph_logf(h->env, PH_LOG_ERROR,
          "hub %s: it cannot check whether its database has all writes of the closed session",
          h->id);
}

static void answered(ph_hub *h, ph_query *q, int outcome) {
  inquiry *x = PH_CONTAINER(q, inquiry, query);
  bool has_failed = outcome == PH_DB_NO || outcome == PH_ESTORAGE;
  if (has_failed && ++x->tries < MOST_TRIES) {
    ph__query_later(h, q, &x->delays, MOST_DELAY_MS);
    return;
  }
  if (has_failed) log_doubt(h);
  if (outcome == PH_DB_MARKED) {
    ph__report_lost_commits(h);
    ph__audit_read_losses(h);
  }
  ph_free(h->env, x);
}

void ph__audit_session(ph_hub *h) {
  ph_session *s = h->session;
  int64_t needed = s->audit.needed_batch;
  s->audit.needed_batch = 0;
  if (!s->id || !needed || s->closes) return;
  inquiry *x = ph_zalloc(h->env, sizeof *x);
  if (!x) {
    log_doubt(h);
    return;
  }
  x->query = (ph_query){.op = {.kind = PH_DB_AUDIT, .n = s->id, .m = needed}, .done = answered};
  ph_hub_query(h, &x->query);
}
