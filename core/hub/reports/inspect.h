/* Reads of a hub's children on this node, for people who debug them. */
#ifndef PH_HUB_INSPECT_H
#define PH_HUB_INSPECT_H

#include "hub/host/hub.h"

/* The process of this node's instance of the child, also while it is being stopped; or 0. */
ph_pid ph_hub_instance(ph_hub *h, const char *id, size_t n);

enum { PH_RECENT_EVENTS = 32, PH_RECENT_ID = 128, PH_RECENT_NODE = 64 };

typedef enum ph_recent_kind { PH_RECENT_MOVE, PH_RECENT_RESTART } ph_recent_kind;

/* Why a child has left a node, by what this node knew of that one at the time. */
typedef enum ph_move_cause : uint8_t {
  PH_MOVED_BY_PLACEMENT, /* none of the others: its distribution strategy has chosen another node */
  PH_MOVED_BY_LOSS,
  PH_MOVED_BY_STOP,
  PH_MOVED_BY_DRAIN,
  PH_MOVED_BY_PARTITION,
  PH_MOVED_BY_FAILURE,
  PH_MOVED_BY_REQUEST
} ph_move_cause;

typedef struct ph_recent_event {
  uint64_t wall; /* ms */
  ph_recent_kind kind;
  bool is_cut; /* the child's id is longer than `id` */
  uint8_t id_len;
  char id[PH_RECENT_ID];
  char from[PH_RECENT_NODE]; /* of a move; "": this node has not seen where the child ran */
  ph_move_cause cause;       /* with `from` */
} ph_recent_event;

/* The latest children that have come to this node, or have ended here and were to start again. Its
 * size is fixed, so noting an event cannot fail. */
typedef struct ph_recent {
  uint64_t count;
  ph_recent_event events[PH_RECENT_EVENTS]; /* number n is at n % PH_RECENT_EVENTS */
} ph_recent;

const ph_recent *ph_hub_recent(const ph_hub *h);

#endif
