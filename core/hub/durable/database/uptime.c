/* Reads the stored count of the uptime (members/uptime.h). */
#include "hub/internal.h"

static int take_count(ph_hub *h, ph_query *, const ph_db_row *row) {
  ph_reader r;
  ph_reader_init(&r, row->a.p, row->a.n);
  return ph__uptime_merge(h, &r);
}

/* Without the stored count, the hub goes on in an era of its own. */
static void on_loaded(ph_hub *, ph_query *, int) {}

void ph__durable_load_uptime(ph_hub *h) {
  if (!h->session || ph__observes(h)) return;
  ph_hub_query_cancel(h, &h->uptime.load);
  h->uptime.load = (ph_query){.op.kind = PH_DB_UPTIME, .row = take_count, .done = on_loaded};
  ph_hub_query(h, &h->uptime.load);
}
