/* Children that have a state: each counts the messages of every sender, so one that is lost, comes
 * twice or overtakes another shows, and so does a state that is. */
#ifndef PH_HUB_TEST_COUNTERS_H
#define PH_HUB_TEST_COUNTERS_H

#include "hubsim.h"

enum { CT_KIDS = 60, CT_SENDERS = 3 };

#define CT_ACTIVE_PASSIVE "replication replication_model=active_passive"
#define CT_ONE_ACTIVE     "replication replication_factor=1 replication_model=active_passive"
#define CT_EACH_NODE      "replication replication_factor=cluster_size replication_model=active_passive"

typedef struct ct_counter {
  ph_list list; /* in ct.all */
  ph_proc *proc;
  int id, node;
  uint32_t got[CT_SENDERS];
  ph_msg *request; /* that it works on, */
  uint64_t done;   /* until then, ns */
} ct_counter;

typedef struct ct_state {
  ph_list all; /* ct_counter.list */
  int wrong, merged;
  uint32_t heard[CT_KIDS]; /* by all instances */
  bool refuses;            /* a start there fails, or a state cannot be taken out, */
  int refusing;            /* ... on this node */
  bool stateless;
  size_t ballast; /* bytes in each state */
  uint64_t
      work; /* ms of CPU time to hand a state over, or to end. To take one in: three times that */
  uint64_t exit_work;      /* ms of CPU time to end, in addition */
  uint64_t free[HS_NODES]; /* when the CPU of a node has time again, ns */
  struct { /* as soon as one is asked for this, its node is busy for too long to answer in time */
    hs *s;
    ph_class with;
    int node;
    uint64_t until;
  } busy;
} ct_state;

extern ct_state ct;

hs *ct_new(uint64_t seed, bool hot);
void ct_form(hs *s, int nodes);                   /* so many nodes, and the children */
hs *ct_world(uint64_t seed, int nodes, bool hot); /* both */
int ct_add(hs *s);                                /* a node */
void ct_cast(hs *s, int sender, int id, uint32_t seq);
void ct_all_send(hs *s, int senders, uint32_t seq);
void ct_some_time(hs *s);
bool ct_moves(hs *s, void *arg); /* for hs_until: children of node 1 move */
int ct_on_node(int node);        /* how many it has */
/* Each child has one instance, which has counted n messages of each of the first senders. */
void ct_expect(hs *s, int senders, uint32_t n);

#endif
