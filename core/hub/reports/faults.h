/* For operators: the last fault of one child on this node, also if it has no effect yet. */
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

#endif
