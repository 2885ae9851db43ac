/* Changes that arrive before their sender's ranges of ended numbers.
 *
 * A hub sends its changes to a member from the greeting on, but its ranges only when the member has
 * asked for them. A new start could therefore overtake the end of the previous start of its id. The
 * receiver would take the two for rivals, and might end the only one that is left.
 *
 * So early changes are held until the sender says RANGES_SENT, or has no ranges to send. If the
 * link or the sender is lost first, they are dropped, and the next exchange brings them. */
#include "hub/internal.h"

enum { HELD_MAX = 64 * 1024 * 1024 }; /* bytes for one member */

/* The changes of a member of the view never wait, because its answers rest on them. Two observers
 * exchange no ranges. */
static bool awaits_ranges(const ph_hub *h, const ph_member *m) {
  if (m->phase == PH_INCLUDED || m->has_ranges) return false;
  if (m->phase == PH_OBSERVES && ph__observes(h)) return false;
  return !PH_BROKEN(RANGES_FIRST);
}

int ph__on_changes(ph_hub *h, ph_member *m, ph_reader *r) {
  if (!awaits_ranges(h, m)) return ph__rows_each(h, m, ph__on_change, r);
  if (ph_buf_size(&m->early_changes) > HELD_MAX) return PH_EBUSY;
  ph_w_bin(&m->early_changes, r->p, ph_reader_left(r));
  return m->early_changes.oom ? PH_ENOMEM : 0;
}

int ph__ranges_arrived(ph_hub *h, ph_member *m) {
  ph_buf held = m->early_changes;
  ph_reader all, message;
  const uint8_t *p;
  size_t n;
  int err = held.oom ? PH_ENOMEM : 0;
  m->has_ranges = true;
  ph_buf_init(&m->early_changes, h->env);
  ph_reader_init(&all, ph_buf_at(&held), ph_buf_size(&held));
  while (!err && ph_reader_left(&all) && ph_r_bin(&all, &p, &n, UINT32_MAX) == 0) {
    ph_reader_init(&message, p, n);
    err = ph__rows_each(h, m, ph__on_change, &message);
  }
  ph_buf_deinit(&held);
  return err;
}

void ph__await_ranges(ph_member *m) {
  m->has_ranges = false;
  ph_buf_deinit(&m->early_changes);
}

int ph__on_ranges_sent(ph_hub *h, ph_member *m, ph_reader *) {
  return ph__ranges_arrived(h, m);
}

void ph__send_ranges_sent(ph_hub *h, const ph_member *to) {
  ph_buf b;
  ph__head(h, &b, PH_H_RANGES_SENT, 0);
  if (ph__send(h, to, &b)) ph__oom(h);
}
