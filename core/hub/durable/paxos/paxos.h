/* Claims and writes: the backend that keeps durable state on the hub's own nodes.
 *
 * The protocol is vertical Paxos. Writes go to a pair of nodes, the owner and its second, in one
 * round trip. A claim records each pair with a majority of the roster, and fences all lower claims.
 * A hub without voters takes no claims: see may_claim and takes_claims. */
#ifndef PH_HUB_DURABLE_PAXOS_H
#define PH_HUB_DURABLE_PAXOS_H

#include "hub/durable/backend/handle.h"
#include "hub/durable/ship/ship.h"

typedef struct ph_pacing {        /* of the claims of dormant handles */
  uint64_t timer_due;             /* see due_timers.c; ms of the wall clock; 0: there is none */
  uint64_t timers_check_at;       /* not before, ns */
  uint64_t paused_at, resumes_at; /* of the last pause for a find, ns */
} ph_pacing;

typedef struct ph_pause { /* of commits and claims, for a backup or a restore */
  uint64_t until;         /* ns; 0: there is none */
  uint64_t number;
  uint64_t generation; /* of the peers when it began */
  ph_fence flushed;
  bool has_held_claim; /* so all writers are rechecked at its end */
  bool is_bypassed;    /* by a member that was stalled then */
} ph_pause;

typedef struct ph_writers {
  ph_list all;
  ph_list attempts;     /* ph_candidacy.list */
  ph_list due, delayed; /* see ph_writer_queue */
  ph_list busy_peers;   /* ph_peer_paxos.busy */
  ph_job_step *advance; /* the step of their jobs: see turn.c */
  ph_pacing pacing;
  ph_pause pause;
  uint64_t retry_at;
  size_t claiming, writing, blocked;
  ph_fence responses_stored; /* see acceptor.c */
  uint32_t round;            /* counts the rechecks of all writers */
} ph_writers;

typedef struct ph_feeds { /* see feed.h */
  ph_list queued, begun;
  size_t under_way;              /* those that a claim waits for */
  ph_list large;                 /* ph_writer.large */
  size_t large_count, unvisited; /* by the review under way */
  uint64_t review_at;            /* ns */
  ph_job review;
} ph_feeds;

typedef struct ph_lags {
  ph_list watched;
  uint64_t tick, tick_at; /* tick_at: of the next one, ns; 0: there is nothing to watch */
  uint64_t round;         /* the tick of the last probes, which is also their token */
  uint64_t fastest;       /* ticks that their first answer took; UINT64_MAX: none has come */
} ph_lags;

typedef bool ph_wake_fn(ph_hub *h, const ph_row *r); /* True: another node was asked. */

extern const ph_backend ph__register_backend;
extern const ph_register_events ph__paxos_events;
ph_on_register_row ph__on_claim, ph__on_grant, ph__on_size, ph__on_refuse, ph__on_write,
    ph__on_renew, ph__on_patch, ph__on_wrote, ph__on_retire, ph__on_forked, ph__on_barrier,
    ph__on_feed, ph__on_fed;

/* ---- writer.c */
/* Every request that waits for the writer's next commit calls this, with SOUGHT or AWAITED. */
void ph__writer_promote(ph_hub *h, ph_writer *w, ph_job_class cls);
void ph__writer_restart(ph_hub *h, ph_writer *w); /* It needs a new claim. */
void ph__writers_restart(ph_hub *h);
void ph__writers_fence(ph_hub *h);        /* those that are open */
ph_copy *ph__own_copy(const ph_reg *reg); /* NULL: no handle is open */
bool ph__is_claiming(const ph_reg *reg);
/* True if the handle's value was committed under the highest claim that this node knows. */
bool ph__is_committed_under_highest_claim(const ph_handle *handle);
void ph__paxos_check(const ph_hub *h);
void ph__writer_use_nodes(ph_hub *h, const ph_writer *w);

/* ---- backend.c */
/* The spec and metadata stored with the state of an open handle; borrowed. */
void ph__handle_origin(const ph_handle *handle, ph_spec **spec, ph_bytes **meta);

/* ---- commit.c */
void ph__send_retire(ph_hub *h, const ph_reg *reg, const ph_claim *c, const ph_bytes *lineage);

/* ---- turn.c */
uint64_t ph__writers_run(ph_hub *h);
void ph__claims_poll(ph_hub *h);           /* wakes the claims that are to ask again */
bool ph__writers_recover(const ph_hub *h); /* see ph__durable_recovers */
void ph__paxos_init(ph_hub *h);
void ph__paxos_drop_peer(ph_hub *h, ph_peer *p); /* all that was under way to it or from it */
void ph__paxos_end(ph_hub *h);

/* ---- look.c */
void ph__durable_look(ph_hub *h, ph_row *r);             /* the row is dirty */
void ph__durable_evict(ph_hub *h, const ph_index *keys); /* these records are; NULL: all are */

/* ---- claim.c */
/* Another node holds the child too, and has precedence for the register. */
bool ph__has_rival(const ph_hub *h, const ph_row *r);

/* ---- pair.c */
bool ph__has_undrained_pair(const ph_hub *h); /* Two healthy nodes can keep all copies. */
bool ph__has_two_fit_zones(const ph_hub *h);  /* The same, and they are in different zones. */
bool ph__is_replicated(const ph_hub *h, const ph_row *r); /* on a pair that stays in view */

/* ---- lag.c */
void ph__lag_answered(ph_hub *h, ph_peer *p, uint64_t token);
uint64_t ph__lag_run(ph_hub *h);

/* ---- ahead.c */
/* True while the running child should keep serving here, because its home is not prepared for it.
 * The row is looked at again when that changes. */
bool ph__durable_delays_move(ph_hub *h, const ph_row *r);
/* For a second: its owner may be feeding the node that is to take this copy over. */
bool ph__may_await_feed(const ph_hub *h, const ph_copy *c);

/* ---- feed.c */
uint64_t ph__feeds_run(ph_hub *h);

/* ---- pacing.c */
void ph__pacing_pause(ph_hub *h); /* a find has read a sleeper that waits for its turn */
void ph__pacing_yield(ph_hub *h); /* The view has changed, so awake children fail over first. */

/* ---- due_timers.c */
/* While there is a timer_due. Returns when to call again, ns. */
uint64_t ph__due_timers_run(ph_hub *h, ph_wake_fn *wake);

/* ---- pause.c */
uint64_t ph__pause_run(ph_hub *h); /* ends a pause that is due; when to call again, ns */
bool ph__may_miss_pause(const ph_hub *h, const ph_peer *p);

/* ---- blocked.c */
/* These ask about this node's writer. reg may be NULL, or have none. */
bool ph__is_blocked(const ph_reg *reg);
bool ph__is_claiming_for(const ph_reg *reg); /* or it waits until it may */
bool ph__is_overdue(const ph_hub *h, const ph_reg *reg, const ph_peer *p); /* the answer of p */
bool ph__can_store_claims(const ph_hub *h); /* claim.c: the disks of a majority work */
/* True if this node's claim has found only remains, or its damaged copy has no replica. `reg` may
 * be NULL. */
bool ph__is_ruined(const ph_reg *reg);
/* Of a ruined child: no node that has yet to answer its claim has any import. */
bool ph__is_ruin_final(const ph_hub *h, const ph_reg *reg);
size_t ph__count_ruined(const ph_hub *h); /* the claims of this node that have found only remains */

#endif
