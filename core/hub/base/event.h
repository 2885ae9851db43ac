/* What happens in a hub, for whoever has asked for it: the hooks of the documentation.
 *
 * Whatever changes a hub notes it here, and the hub's turn delivers that to the host, in the order
 * in which it was noted. An event nobody has asked for is not noted, and costs nothing. The host
 * gets a packed value, as the documentation describes it.
 *
 * Handlers may be slow: after some milliseconds the rest waits for the next turn. Children do not
 * start before that was told, and a hub tells of its end at once, before its children leave.
 *
 * event.c: notes and deliveries, events of the registry. children/event_child.c: what happens to
 * children of this node. view/event_node.c: nodes come and go, and children move for that. */
#ifndef PH_HUB_EVENT_H
#define PH_HUB_EVENT_H

#include "base/list.h"
#include "hub/host/hub.h"

/* name, key of its hook, form of its data */
#define PH_EVENT_MAP(X)                                                                            \
  X(PRE_CLUSTER_JOIN, "pre_cluster_join_hook", VALUE)                                              \
  X(POST_CLUSTER_JOIN, "post_cluster_join_hook", VALUE)                                            \
  X(PRE_CLUSTER_LEAVE, "pre_cluster_leave_hook", VALUE)                                            \
  X(POST_CLUSTER_LEAVE, "post_cluster_leave_hook", VALUE)                                          \
  X(PID_INSERTED, "registry_pid_insert_hook", VALUE)                                               \
  X(PID_REMOVED, "registry_pid_remove_hook", VALUE)                                                \
  X(PRE_CHILDREN_START, "pre_children_start_hook", CHILDREN)                                       \
  X(POST_CHILDREN_START, "post_children_start_hook", LIST)                                         \
  X(PROCESS_STARTUPS, "process_startups_hook", LIST)                                               \
  X(PID_UPDATE, "child_process_pid_update_hook", VALUE)                                            \
  X(MIGRATED, "children_migrated_hook", CHILDREN)                                                  \
  X(DELIVERED, "handover_delivered_hook", CHILDREN)                                                \
  X(DEFERRED, "migration_deferred_hook", CHILDREN)                                                 \
  X(FORWARDED, "forwarded_migration_hook", FORWARDS)                                               \
  X(PRE_REDISTRIBUTION, "pre_nodes_redistribution_hook", VALUE)                                    \
  X(POST_REDISTRIBUTION, "post_nodes_redistribution_hook", VALUE)                                  \
  X(STAYING, "pre_children_redistribution_hook", CHILDREN)                                         \
  X(PRIORITY, "priority_state_updated_hook", VALUE)                                                \
  X(SCOREBOARD, "scoreboard_updated", VALUE)                                                       \
  X(DRAINED, "drain_completed_hook", VALUE)                                                        \
  X(STATE_LOST, "state_lost_hook", VALUE)                                                          \
  X(SHUTDOWN, "coordinator_shutdown_hook", VALUE)

typedef enum ph_event_type {
#define X(name, key, form) PH_E_##name,
  PH_EVENT_MAP(X)
#undef X
      PH_EVENT_TYPES
} ph_event_type;

typedef struct ph_events { /* of a hub */
  uint32_t wanted;         /* a bit for each type */
  ph_list noted;           /* ph_event.list */
  ph_list later;           /* the same: noted once this node has all children that it should have */
  struct ph_event *last[PH_EVENT_TYPES]; /* the one of those noted that gets more children */
  bool newcomers;                        /* there are: ph_member.newcomer */
  bool locked, partitioned;              /* as last told */
} ph_events;

/* ---- event.c */
static inline bool ph__event_wanted(const ph_events *e, ph_event_type type) {
  return e->wanted >> type & 1;
}
void ph__events_begin(ph_hub *h);
void ph__events_end(ph_hub *h); /* nothing is noted any more */
bool ph__events_run(ph_hub *h); /* delivers them; true: there are more */
/* A buffer for one value more in the data of the last event of that type, or of a new one if its
 * other fields are not these: `pairs` of key and value. NULL: nobody has asked for that type, or
 * there is no memory. */
struct ph_buf *ph__event_add(ph_hub *h, ph_event_type type, const struct ph_buf *fields,
                             uint32_t pairs);

void ph__event_node(ph_hub *h, ph_event_type type, const ph_nodeent *node);
void ph__event_shutdown(ph_hub *h, const char *reason);
struct ph_fact;
/* The process of a running fact is about to be another one; 0: to have none. */
void ph__event_pid(const struct ph_fact *f, uint64_t serial);
void ph__event_restarted(const struct ph_fact *f, uint64_t serial); /* it has another process */
/* The instances on a node that has come, or gone. One that gets another name has gone before, and
 * has come after. */
void ph__event_instances(const ph_member *m, bool run);

/* ---- event_child.c */
void ph__event_begins(const ph_child *c); /* it is to start on this node */
/* Its start function has given a process, or has not, for that reason. */
void ph__event_started(const ph_child *c, const ph_bytes *reason);
void ph__event_leaves(const ph_child *c); /* it goes to another node, or is to begin there */
void ph__event_delivered(const ph_child *c, const ph_nodeent *to); /* that node owns its state */
void ph__event_deferred(const ph_child *c); /* it is to move, and its process asks to stay */
/* A child that lives was meant for one node, and has begun on another. */
void ph__event_forwarded(struct ph_hub *h, const struct ph_row *r, const ph_nodeent *to);

/* ---- event_node.c */
void ph__event_joined(ph_hub *h, ph_member *m);     /* it is in the view now, */
void ph__event_goes(ph_hub *h, const ph_member *m); /* begins to leave it, or is lost, */
void ph__event_gone(ph_hub *h, ph_member *m);       /* or is about to be out of it */
/* Each turn: what has come of that? locked: ph_hub_locked. True: there is more to look at. */
bool ph__event_moves(ph_hub *h, bool locked);

#endif
