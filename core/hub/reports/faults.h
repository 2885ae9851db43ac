/* For operators: the last fault of one child on this node, also if it has no effect yet, and the
 * crashes after which the hub restarts nothing. */
#ifndef PH_HUB_FAULTS_H
#define PH_HUB_FAULTS_H

#include "hub/reports/rejections.h"

typedef struct ph_last_fault {
  ph_rejection rejection;
  uint32_t count; /* of such faults in a row */
  uint64_t age;   /* ns */
} ph_last_fault;

/* False if the child has had none, or has stayed up since. Valid until the hub changes. */
bool ph_hub_last_fault(ph_hub *h, const char *id, size_t len, ph_last_fault *out);

/* Crashes of a temporary child, or of a worker that a child supervises, less than 30 s apart. */
typedef struct ph_crash_series {
  ph_key id;
  ph_key worker;          /* its id in its supervisor; empty: the child itself has crashed */
  const ph_bytes *reason; /* of the last crash */
  uint32_t count;
  uint64_t age; /* of the last crash, ns */
} ph_crash_series;

/* The next series that may go on, in no order. `it` begins as 0. False: there is no other. */
bool ph_hub_next_crashes(ph_hub *h, ph_index_iter *it, ph_crash_series *out);

#endif
