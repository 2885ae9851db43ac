/* Decides whether a child with a register may leave this node once its process has gone, or has to
 * commit something first: its last write, or the tombstone of its end. */
#ifndef PH_HUB_CHILDREN_LINGER_H
#define PH_HUB_CHILDREN_LINGER_H

#include "hub/children/children.h"
#include "hub/durable/durable.h"

/* All that the decision depends on. */
typedef struct ph_linger_inputs {
  ph_handle_state handle;
  bool is_blocked;       /* the handle waits for nodes that are missing */
  bool is_exclusive;     /* an open handle holds the child's row in a database */
  bool has_roster;       /* a write commits only if no other node has taken the register over */
  bool has_uncommitted;  /* a write that the child must wait for */
  bool is_changing_spec; /* its latest spec or metadata may not be stored yet */
  bool is_ending;        /* the child has ended for good, and only this node knows that */
  bool is_recent_end;    /* other holders and the peers of its moves may still be giving way */
  bool has_successor;    /* a new start takes over the register */
  bool has_start_ended;  /* according to the registry */
  bool has_rival;        /* see ph__has_rival */
  bool has_other_holder; /* another node has an instance that neither stops nor arrives */
  bool has_arrival;      /* an instance is arriving on another node */
  bool is_partitioned;
  bool follows_leave; /* a node has just left gracefully */
} ph_linger_inputs;

typedef enum ph_linger_outcome {
  PH_LINGER_GOES,
  PH_LINGER_WAITS,    /* for a commit, or until the registry shows the end */
  PH_LINGER_REMOVES,  /* it writes the tombstone, and waits for that */
  PH_LINGER_PASSES_ON /* it ends without a tombstone, and its successor starts */
} ph_linger_outcome;

ph_linger_outcome ph__linger_outcome(const ph_linger_inputs *in); /* has no effects */
/* Carries out that outcome. True: the child stays for now. */
bool ph__saved_lingers(ph_hub *h, ph_child *c);

#endif
