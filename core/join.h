/* A cold start: hubs hold their first start back while this node looks for those it is to join.
 *
 * That is over when this node has met somebody and has all in view whom that node has in view, when
 * everything to be joined has turned out to be this node itself, or when its time is over. As long
 * as somebody there refuses this node, for its name, cookie or certificate, it goes on: the hubs'
 * children run there.
 *
 * The cluster machine dials by itself; here it is only asked for the outcome.
 *
 * Apart from that wait, this module tracks which targets have ever answered and which of those are
 * lost, and implements ph_join_hooks. A silent target is probed with a connect, but only while it
 * is polled. */
#ifndef PH_JOIN_H
#define PH_JOIN_H

#include "base/handoff.h"
#include "phub.h"

typedef struct ph_join_entry ph_join_entry;
typedef struct ph_join_target ph_join_target;

typedef struct ph_join {
  ph_rt *rt;
  ph_join_target *targets; /* the join list; the other fields belong to the wait */
  bool waits;              /* hubs hold back */
  ph_timer timer;
  ph_timer
      keeping; /* armed while published messages are kept for the targets; may outlast the wait */
  ph_join_entry *entries;
  size_t count, cap;
  size_t selves;    /* of these, those that lead to this node */
  uint64_t wait_ms; /* so long a refusal counts, too */
  uint64_t say_at;  /* when the log is told again that this node is refused, ns */
  uint64_t met;     /* the request that tells when all are in view; 0: nobody was met */
} ph_join;

void ph_join_init(ph_join *j, ph_rt *rt);
[[nodiscard]] int ph_join_track(ph_join *j, const char *target); /* adds to the join list */
void ph_join_forget_targets(ph_join *j);
/* Another target, which ph_rt_join was called for. The first one begins the wait, of at most
 * wait_ms. */
[[nodiscard]] int ph_join_add(ph_join *j, const char *target, uint64_t wait_ms);
/* an event of the cluster machine, before the node gets it */
void ph_join_event(ph_join *j, const ph_record *e, const uint8_t *p);
void ph_join_over(ph_join *j); /* hubs hold back no longer */
void ph_join_stop_keeping(ph_join *j);
void ph_join_deinit(ph_join *j); /* after the node: tells nobody */

#endif
