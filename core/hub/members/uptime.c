/* See hub/uptime.h. */
#include "hub/internal.h"

/* Each tick of the hub reads the uptime, so a longer gap means that the node was stalled.
 *
 * A node of 0.4.0 stores keys without first adding their child's sleep to its clock. No other node
 * may add that sleep afterwards, so the uptime restarts after the last such member. */
const ph_uptime *ph_hub_uptime(ph_hub *h) {
  ph_uptime *u = &h->uptime;
  uint64_t now = ph_now(h->env) / PH_MS(1), passed = now - u->read_at;
  if (u->is_counting && passed / 2 <= u->tick_ms) u->ms += passed;
  if (ph_hub_has_members_before(h, PH_RELEASE_0_5)) u->ms = 0;
  u->read_at = now;
  return u;
}

void ph__uptime_tick(ph_hub *h, uint64_t next_ms) {
  (void)ph_hub_uptime(h);
  h->uptime.tick_ms = next_ms;
}

void ph__uptime_switch(ph_hub *h, bool is_counting) {
  if (is_counting == h->uptime.is_counting) return;
  (void)ph_hub_uptime(h);
  h->uptime.is_counting = is_counting;
}

void ph__uptime_write(ph_hub *h, ph_buf *out) {
  const ph_uptime *u = ph_hub_uptime(h);
  ph_w_uint(out, u->era);
  ph_w_uint(out, u->ms);
}

void ph__uptime_merge(ph_hub *h, ph_reader *r) {
  const ph_uptime *own = ph_hub_uptime(h);
  uint64_t era, ms;
  if (ph_r_uint(r, &era) || ph_r_uint(r, &ms) || ms >= PH_MS_MOST) {
    h->uptime.ms = 0;
  } else if (era < own->era || (era == own->era && ms > own->ms)) {
    h->uptime.era = era;
    h->uptime.ms = ms;
  }
}
