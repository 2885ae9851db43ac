/* Why a child does not run: the reason for which its last instance has ended, or its last start has
 * failed, while it waits for the next start. Callers whose time is over get it. A hub that has such
 * callers asks the node that holds the child. */
#include <string.h>

#include "hub/internal.h"

enum { MOST = 4096 }; /* bytes of a reason that go to another node; of a longer one goes the text */

static ph_bytes *reason_here(const ph_row *r) {
  const ph_child *c = r ? r->child : NULL;
  return c && c->state == PH_CH_BACKOFF && c->extra ? c->extra->reason : NULL;
}

ph_bytes *ph__why(ph_hub *h, const ph_pending *p) {
  const ph_row *r = ph_hub_find(h, p->id, p->id_len);
  int lacks = r && !r->facts ? ph__lacks(&h->self, r->live->spec->entry) : 0;
  if (r && !lacks) lacks = ph_row_lacks(h, r); /* an observer never tries to start the child */
  if (lacks) return ph_reason_str(h->sys, ph_err_code(lacks), strlen(ph_err_code(lacks)));
  ph_bytes *here = reason_here(r);
  return ph_bytes_ref(here ? here : p->why);
}

void ph__why_ask(ph_hub *h, const ph_pending *p, const ph_row *r) {
  for (const ph_fact *f = r->facts; f; f = f->next) {
    if (f->state != PH_FACT_BACKOFF || ph__is_asleep(f) || f->owner == &h->self ||
        !ph__runs_hub(f->owner))
      continue;
    (void)ph__send_id(h, f->owner, PH_H_WHY, p->id,
                      p->id_len); /* then the callers do not hear of it */
    return;
  }
}

int ph__on_why(ph_hub *h, ph_member *m, ph_reader *r) {
  const char *id;
  size_t n;
  if (ph_r_str(r, &id, &n, PH_MAX_ID)) return PH_EMALFORMED;
  ph_bytes *reason = ph_bytes_ref(reason_here(ph_hub_find(h, id, n)));
  if (reason && reason->len > MOST) {
    char text[PH_REASON_TEXT];
    ph_bytes_unref(h->env, reason);
    ph_reason_show(h->sys, reason, text);
    reason = ph_reason_str(h->sys, text, strlen(text));
  }
  if (!reason) return 0;
  ph_buf b;
  ph__head(h, &b, PH_H_BECAUSE, 2);
  ph_w_str(&b, id, n);
  ph_w_raw(&b, reason->data, reason->len);
  ph_bytes_unref(h->env, reason);
  return ph__send(h, m, &b);
}

int ph__on_because(ph_hub *h, ph_member *, ph_reader *r) {
  const char *id;
  const uint8_t *value;
  size_t n, len;
  if (ph_r_str(r, &id, &n, PH_MAX_ID) || ph_r_value(r, &value, &len)) return PH_EMALFORMED;
  ph_pending *p = ph__pending_find(h, id, n);
  ph_bytes *why = p && len <= MOST ? ph_bytes_new(h->env, value, len) : NULL;
  if (!why) return 0;
  ph_bytes_unref(h->env, p->why);
  p->why = why;
  return 0;
}
