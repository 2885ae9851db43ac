/* The uptime of a hub: the time for which its cluster is proven to have been able to serve.
 * Idempotency keys age by it. doc/dev/uptime.md has the rules. */
#ifndef PH_HUB_UPTIME_H
#define PH_HUB_UPTIME_H

#include "hub/host/hub.h"

typedef struct ph_uptime_reading {
  uint64_t era; /* readings of different eras cannot be compared */
  uint64_t ms;
  uint64_t lag; /* so many ms have passed that later probes may still add */
} ph_uptime_reading;

ph_uptime_reading ph_hub_uptime(ph_hub *h);
/* The uptime advances only on demand. Keeps it going for at least `ms`, in steps that are small
 * compared with that time. */
void ph_hub_measure_uptime(ph_hub *h, uint64_t ms);
/* This node can start a type of children, and will not change its version. Returns the uptime since
 * which members have always declared that version and no other; INT64_MAX: no time is proven. */
uint64_t ph_hub_declare_type(ph_hub *h, ph_key name, uint64_t version);

/* For how long the row of a durable child was seen to be locked or failing. */
typedef enum ph_hold_up : uint8_t {
  PH_HOLD_UP_NONE,
  PH_HOLD_UP_BRIEF,
  PH_HOLD_UP_LASTING
} ph_hold_up;

/* The worst hold-up since the last call. */
ph_hold_up ph_child_take_hold_up(const ph_child *c);

#endif
