/* The time for which a hub's cluster has served, by monotonic clocks. Idempotency keys of sleepers
 * age by it, so that neither an outage nor a wrong wall clock makes them expire.
 *
 * Members pass it on in their greetings, so it survives a rolling restart. It is not stored: a new
 * *era* begins when all nodes were down. Where two eras meet, the earlier one goes on. */
#ifndef PH_HUB_UPTIME_H
#define PH_HUB_UPTIME_H

#include "hub/hub.h"

typedef struct ph_uptime {
  uint64_t era; /* when its first hub started, ms of the wall clock */
  uint64_t ms;
  uint64_t read_at; /* ms of the monotonic clock */
  uint64_t tick_ms; /* until the next tick of the hub */
  bool is_counting;
} ph_uptime;

const ph_uptime *ph_hub_uptime(ph_hub *h);
void ph__uptime_tick(ph_hub *h, uint64_t next_ms);
void ph__uptime_switch(ph_hub *h, bool is_counting);
void ph__uptime_write(ph_hub *h, ph_buf *out);  /* two fields of a greeting */
void ph__uptime_merge(ph_hub *h, ph_reader *r); /* the same, which earlier releases lack */

#endif
