/* The reported losses that no operator has accepted, in a hub with directories.
 *
 * Every member stores them and passes them on, so neither a restart nor the replacement of a disk
 * ends the alarm. Each loss has a stamp from the clock of the epochs, and an acceptance covers all
 * stamps up to its own. Nodes merge both by taking the higher stamp. */
#ifndef PH_HUB_LOSSES_H
#define PH_HUB_LOSSES_H

#include "hub/hub.h"

enum { PH_LOSSES_NAMED = 32, PH_LOSSES_FIELDS = 3 };

typedef struct ph_loss {
  uint64_t stamp;
  ph_bytes *child; /* its id */
} ph_loss;

typedef struct ph_losses {
  uint64_t accepted;
  uint64_t unnamed; /* the stamp of the last loss that may concern any child, or had no room */
  uint32_t count;
  ph_loss named[PH_LOSSES_NAMED]; /* their stamps are above `accepted` */
} ph_losses;

void ph__losses_add(ph_hub *h, ph_key child); /* child.p NULL: any child may be affected */
bool ph__has_had_losses(const ph_hub *h);     /* accepted or not */
void ph__losses_end(ph_hub *h);

/* The last fields of a status and of the company's record. Reading merges them, if they exist. */
void ph__w_losses(const ph_hub *h, ph_buf *b);
int ph__r_losses(ph_hub *h, ph_reader *r) PH_MUST_CHECK;

#endif
