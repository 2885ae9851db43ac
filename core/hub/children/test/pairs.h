/* Histories of one child that moves between three nodes, with events at chosen points of its life.
 *
 * A point is a change of the child's state, its timer's use, its move's step or its handle, on any
 * node. The move begins with a drain of the child's node, after point 0.
 *
 * pairs_history.c plays a history, and judges its end. pairs_child.c is the child, and judges its
 * starts and exits. pairs_events.c has the events. test_pairs.c chooses the histories. */
#ifndef PH_HUB_CHILDREN_TEST_PAIRS_H
#define PH_HUB_CHILDREN_TEST_PAIRS_H

#include "hub/test/hubsim.h"

/* `terminate` outlasts a deferral and stays within `shutdown`, so that a stale timer would hit it.
 */
enum {
  PAIRS_DEFER_MS = 1000,
  PAIRS_TERMINATE_MS = 2000,
  PAIRS_SHUTDOWN_MS = 5000, /* the default of a spec; a transient child has "infinity" */
  PAIRS_NODES = 3,
  PAIRS_MOST_INSTANCES = 128,
  PAIRS_MOST_EVENTS = 4
};

typedef enum pairs_storage {
  PAIRS_PLAIN,
  PAIRS_DURABLE,
  PAIRS_PLAIN_IN_DATABASE,
  PAIRS_DURABLE_IN_DATABASE,
  PAIRS_STORAGES
} pairs_storage;

typedef struct pairs_config {
  bool is_hot, has_handover;
  pairs_storage storage;
  ph_restart restart;
} pairs_config;

typedef struct pairs_step {
  int event; /* an index of pairs_events */
  int point; /* counted from the previous event */
} pairs_step;

typedef struct pairs_plan {
  int config; /* see pairs_config_at */
  int count;
  pairs_step steps[PAIRS_MOST_EVENTS];
} pairs_plan;

typedef enum pairs_fate { PAIRS_LIVES, PAIRS_MAY_END, PAIRS_ENDS } pairs_fate;

typedef struct pairs_instance {
  hs_kid *kid;           /* NULL after its exit */
  uint64_t signalled_at; /* when it has read the hub's exit signal, ns; 0: it has not */
  bool has_served;       /* it has been the child's instance, with the child's state */
  bool has_handed_over;  /* its state is captured, and it has not resumed since */
  bool is_fenced;
  bool excludes_next;      /* it uses the register, so no other instance may take over beside it */
  bool predates_save;      /* it belongs to a hot move that has begun before the first save */
  const char *coming_exit; /* the reason with which its running callback will exit; NULL: none */
} pairs_instance;

typedef enum pairs_save { PAIRS_UNSAVED, PAIRS_OPENS, PAIRS_COMMITS, PAIRS_SAVED } pairs_save;

typedef struct pairs_history {
  hs *s;
  pairs_config config;
  int source, target, third; /* the nodes of the move, and one that never leaves */
  pairs_instance instances[PAIRS_MOST_INSTANCES]; /* by hs_kid.serial */

  /* Faults of start functions */
  uint64_t refuses_until; /* on all nodes but the source, ns */
  bool next_start_hangs;

  /* Requests */
  bool has_begun; /* the first move */
  ph_drain drains[PAIRS_MOST_EVENTS + 1];
  int drain_count;
  ph_drain repeated_drains[PAIRS_NODES];
  hs_op stop;
  bool has_left[PAIRS_NODES]; /* or is leaving */
  struct {
    bool is_pending, has_new_spec;
    ph_restart restart;     /* of the latest spec */
    uint64_t runner;        /* the instance that has been running while the request is refused, */
    uint64_t refused_since; /* and since when, ns */
    uint64_t last_replaced; /* no instance up to this one may run in the end */
  } restart;
  struct {
    pairs_save step;
    uint64_t instance;
    uint64_t earlier_try; /* the number of a move that was under way when the register opened */
  } save;

  /* What the events permit */
  pairs_fate fate;
  bool has_finished; /* an exit has ended the child for good */
  uint64_t casts;    /* that the hub has accepted */
  bool may_lose_state;
  bool has_reported_loss;
  char failure[200]; /* the first broken rule; empty: none */
} pairs_history;

/* ---- pairs_history.c */
typedef struct pairs_result {
  bool is_played; /* false: a point did not come, or an event had nothing to act on */
  int points;     /* after the last event that has happened */
  char failure[200];
} pairs_result;

enum { PAIRS_CONFIGS = 4 * PAIRS_STORAGES * 3 };
pairs_config pairs_config_at(int index);
pairs_result pairs_play(const pairs_plan *plan);
uint64_t pairs_now(const pairs_history *y);
ph_child *pairs_child_on(const pairs_history *y, int node); /* NULL: none */
void pairs_fail(pairs_history *y, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---- pairs_child.c */
hs_hooks pairs_hooks(pairs_history *y);
bool pairs_is_durable(const pairs_history *y);
bool pairs_can_act(const pairs_history *y, const pairs_instance *x); /* its own code can run */
/* The instance reads no message until the timer fires. */
void pairs_work(hs_kid *k, uint64_t ms, void (*fire)(ph_timer *t));
void pairs_begin_save(pairs_history *y, pairs_instance *x);
void pairs_poll_child(pairs_history *y);
bool pairs_has_saved_value(pairs_history *y, ph_child *c);

/* ---- pairs_events.c */
typedef struct pairs_event {
  const char *name;
  bool (*happen)(pairs_history *y); /* false: it has nothing to act on */
} pairs_event;

extern const pairs_event pairs_events[];
extern const int pairs_event_count;
extern const char *const pairs_restart_names[];
bool pairs_drain(pairs_history *y, int node);
void pairs_poll_requests(pairs_history *y);

#endif
