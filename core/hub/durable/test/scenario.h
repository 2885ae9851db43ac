/* Directed scenarios for the rules of the register: a few simulated nodes, one durable counter, and
 * faults at chosen moments. Each rule has a scenario that fails when the rule is switched off; see
 * spec/core/sim/broken.c.
 *
 * Sets of nodes are strings of digits. "01|234" names the two sides of a partition.
 * SIM_SEED=n varies the timing. */
#ifndef PH_TEST_SCENARIO_H
#define PH_TEST_SCENARIO_H

#include "hub/test/hubsim.h"

enum {
  SC_NODES = 5,
  SC_FOUNDING_CHILD = 0,  /* the id that sc_found starts */
  SC_PATIENCE_MS = 30000, /* for what has to happen */
  SC_SILENCE_MS = 15000,  /* for what must not */
  SC_NO_ANSWER = PH_ETIMEOUT
};

/* Strategies. The first two keep a roster of 3 or 5 while members are absent. With the others,
 * every side of a partition runs children, and only the register stands between two instances. */
#define SC_TWO_OF_THREE  "static_quorum quorum_size=2 startup_confirm=true"
#define SC_THREE_OF_FIVE "static_quorum quorum_size=3 startup_confirm=true"
#define SC_ANY_SIDE      "dynamic_quorum quorum_size=1"
#define SC_DEFAULT       "divergence"

/* One with a quorum and one without, for rules that hold under both. */
enum { SC_KINDS = 2 };
extern const char *const sc_kinds[SC_KINDS];

typedef enum sc_storage { SC_MEMORY, SC_INTERVAL, SC_ALWAYS } sc_storage;

typedef struct sc {
  hs *w;
  int id;        /* of the counter. Node 0 runs it and node 1 is its second, then 1 and 2, ... */
  char name[16]; /* the same as text */
  int replicas_lost, majority_lost, conflicts; /* calls of the hook `state_lost`, on all nodes */
  int errors;                                  /* lines of that level in their logs */
  const char *seeds; /* the nodes that each `join` list names; NULL: all */
  ph_list handles;   /* sc_handle.list */
} sc;

/* ---- Nodes. The `join` list of each node names all others, or sc.seeds. */

sc *sc_apart(int nodes, const char *strategy, sc_storage storage); /* nobody has joined yet */
sc *sc_new(int nodes, const char *strategy, sc_storage storage);   /* all are in one view */
void sc_free(sc *s);
/* Founds the cluster by starting another child. */
void sc_found(sc *s);
void sc_crash(sc *s, const char *nodes);
void sc_leave(sc *s, const char *nodes); /* gracefully, one after the other */
void sc_restart(sc *s, const char *nodes);
void sc_forget(sc *s, int at, const char *nodes);

/* ---- The network. Each call replaces the partition of the last one. */

void sc_partition(sc *s, const char *sides); /* connections are reset, so all notice at once */
void sc_blackhole(sc *s, const char *sides); /* packets vanish, and nobody notices for a while */
void sc_heal(sc *s);
void sc_await_view(sc *s, const char *nodes); /* until these nodes agree on a view of themselves */

/* ---- The counter. A call returns the count, or an error. */

typedef enum sc_request { SC_READ = 1, SC_INCREMENT, SC_FINISH /* the child exits */ } sc_request;

void sc_start(sc *s, int node); /* as a transient child */
int64_t sc_call(sc *s, int node, sc_request request, uint64_t ms);
void sc_count_to(sc *s, int node, int from, int to); /* increments return from + 1, ..., to */
/* Repeats the read while it fails because the instance was replaced. */
int64_t sc_read(sc *s, int node, uint64_t ms);
int sc_discarded(sc *s, int node);          /* the only count that its storage keeps as dropped */
bool sc_awaits(sc *s, int node, int other); /* The node names the other one as awaited. */

/* ---- Handles (handles.c) on the register of an id that has no child. Views and leases keep a
 * second instance of a child from running, and so hide most races of the register itself. */

typedef struct sc_handle {
  ph_handle handle;
  ph_list list;
  int node;
} sc_handle;

sc_handle *sc_open(sc *s, int node, int second); /* does not wait */
void sc_close(sc_handle *x);
void sc_write(sc_handle *x, uint8_t value); /* 1 to 127; does not wait */
bool sc_opens(sc *s, sc_handle *x,
              uint64_t ms); /* returns at the moment when the claim is decided */
bool sc_commits(sc *s, sc_handle *x, uint64_t ms); /* the same when all writes are committed */
/* Opens the register and commits a value, within `ms` each. The handle stays open. NULL: no commit.
 */
sc_handle *sc_put(sc *s, int node, int second, uint8_t value, uint64_t ms);
/* Opens the register, reads it and closes it: the value, 0 if there is none, or SC_NO_ANSWER. */
int sc_get(sc *s, int node, int second, uint64_t ms);
/* As hs_until, but no arbiter takes the register over for having no child. */
bool sc_until(sc *s, bool (*cond)(hs *w, void *arg), void *arg, uint64_t ms);
void sc_ms(sc *s, uint64_t ms);

#endif
