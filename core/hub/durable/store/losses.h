/* The reported losses that no operator has accepted, in a hub with directories.
 *
 * Every member stores them and passes them on, so neither a restart nor the replacement of a disk
 * ends the alarm. Each loss has a stamp from the clock of the epochs, and nodes merge by taking
 * the higher stamp. An acceptance covers only what the operator was shown: the earlier losses of
 * one child, or of all children if the accepted loss had no name. */
#ifndef PH_HUB_LOSSES_H
#define PH_HUB_LOSSES_H

#include "hub/host/hub.h"

enum { PH_LOSSES_NAMED = 32, PH_LOSSES_ACCEPTANCES = 64, PH_LOSSES_FIELDS = 4 };

typedef struct ph_loss {
  uint64_t stamp;
  ph_bytes *child; /* its id */
} ph_loss;

typedef struct ph_acceptance {
  uint64_t child;          /* the hash of its id, which must not outlast the child */
  uint64_t up_to, made_at; /* stamps */
} ph_acceptance;

typedef struct ph_losses {
  /* The latest ones. A node that has missed an older one raises its alarm again. */
  ph_acceptance acceptances[PH_LOSSES_ACCEPTANCES];
  uint32_t acceptance_count;
  uint64_t accepted; /* for all children */
  uint64_t unnamed;  /* the stamp of the last loss that may concern any child, or had no room */
  uint32_t count;
  ph_loss named[PH_LOSSES_NAMED]; /* none is accepted */
} ph_losses;

void ph__losses_add(ph_hub *h, ph_key child); /* child.p NULL: any child may be affected */
bool ph__has_had_losses(const ph_hub *h);     /* accepted or not */
void ph__losses_accept(ph_hub *h);
void ph__losses_end(ph_hub *h);

/* The last fields of a status and of the company's record. Reading merges them, if they exist. */
void ph__w_losses(const ph_hub *h, ph_buf *b);
[[nodiscard]] int ph__r_losses(ph_hub *h, ph_reader *r);

#endif
