/* For those who host a hub: the verification of its storage directory. See storage/verify.c. */
#ifndef PH_HUB_VERIFY_H
#define PH_HUB_VERIFY_H

#include "hub/host/hub.h"

typedef struct ph_verify_status {
  bool is_running;      /* a pass is under way, or is about to begin */
  bool is_damaged;      /* and not fully repaired yet */
  unsigned percent;     /* of that pass */
  uint64_t run;         /* differs after a restart of the hub */
  uint64_t copies;      /* that the current or last pass has read */
  uint64_t findings;    /* of damage, since the hub has started */
  uint64_t losses;      /* reported since then */
  uint64_t verified_at; /* when the last pass ended, ms of the wall clock */
  size_t missing_copies, irreparable_copies;
} ph_verify_status;

/* Both need a hub with a ph_store. */
void ph_hub_verify(ph_hub *h); /* begins a pass at full speed */
ph_verify_status ph_hub_verify_status(const ph_hub *h);

/* The losses that no operator has accepted: see durable/store/losses.h. */
const ph_bytes *ph_hub_lost_child(const ph_hub *h, size_t i); /* its id; NULL past the end */
bool ph_hub_has_unnamed_losses(const ph_hub *h);              /* Other children may be affected. */
void ph_hub_accept_losses(ph_hub *h);

/* The system has refused a read of the store, which may pass. True: other nodes have all copies, so
 * the store may give up what it cannot read. Otherwise it keeps its files, and asks again. */
bool ph_hub_read_error(ph_hub *h);

/* True if only absent nodes have some state. Looks at every register. */
bool ph_hub_lacks_states(const ph_hub *h);

typedef struct ph_last_copies { /* on one node, as numbers of states */
  size_t only;                  /* no other node has a copy */
  size_t with_absent;           /* the other copy is on a node that is absent */
  bool is_known;                /* false on an observer, and while the table is being replaced */
} ph_last_copies;
/* By this node's table of claims. Looks at every register. */
ph_last_copies ph_hub_last_copies(const ph_hub *h, const char *name, size_t len);
/* The name of an absent voter that children wait for, and that cannot return because a member has
 * its name. NULL: there is none. */
const char *ph_hub_displaced_voter(const ph_hub *h);

/* The next absent member that has a storage and is not forgotten; prev NULL: the first. */
const char *ph_hub_next_absent(const ph_hub *h, const char *prev);

#endif
