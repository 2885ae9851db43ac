/* The child whose code blocks a node.
 *
 * The standby thread finds it (net/tcp/blocked.c), heartbeats carry it (cluster/heartbeat.c), and
 * the hubs of the other nodes do not start it (hub/placement/blockers.h). Only hubs interpret the
 * two numbers. */
#ifndef PH_BASE_BLOCKER_H
#define PH_BASE_BLOCKER_H

#include <stdint.h>

typedef struct ph_blocker {
  uint64_t hub, child; /* child 0: there is none */
} ph_blocker;

#endif
