/* What the register does about a damaged storage. doc/dev/register.md gives the rules.
 *
 * A node never answers for something that its disk may have lost:
 *
 *  - If claims or promises may be missing, which only matters at a start, the node's id dies. Its
 *    readable copies remain as a last resort.
 *  - If a copy is unreadable, the node settles none of that child's claims, and asks the owner for
 *    a new copy. With a quorum strategy, it keeps the remains of a copy with a damaged bulk until
 *    then. They are an import that is never used, but keeps the child from starting afresh.
 *  - With a quorum strategy, a copy that lacks only segments becomes an import instead, in which
 *    these are marked as lost. So does the only copy stay in use. The keys expire, and a state
 *    would not.
 *  - Everything else is in memory, and is written again.
 *
 * A child whose copies are all damaged is ruined until it is stopped. Its running fact shows that,
 * so no caller, repair or leaving node waits for it.
 *
 * storage/verify.c searches for damage, and decides when it is repaired. */
#ifndef PH_HUB_DAMAGE_H
#define PH_HUB_DAMAGE_H

#include "hub/durable/store/store.h"

typedef enum ph_read_error_step { /* see read_errors.c */
                                  PH_READ_ERROR_NONE,
                                  PH_READ_ERROR_WAITS,
                                  PH_READ_ERROR_ANNOUNCED,
                                  PH_READ_ERROR_DISCARDS
} ph_read_error_step;

typedef struct ph_damage {
  ph_read_error_step read_error;
  uint64_t decide_at; /* on its next step, ns */
  ph_fence announced; /* until all members have the status with PH_MAY_LACK_COPIES */
  bool has_discarded; /* the store was allowed to, since the damage was found */
  bool is_present;    /* from the first finding until all is repaired; stored */
  uint64_t findings;  /* since the hub has started. The same damage may be found repeatedly */
} ph_damage;

typedef struct ph_bad_copies {
  size_t missing;     /* the other node of the pair is to send them again */
  size_t irreparable; /* there is no other node */
} ph_bad_copies;

/* Like ph_hub_damaged, for damage that writing all records again would not repair. */
void ph__damage_note(ph_hub *h, const char *why);
void ph__damage_repaired(ph_hub *h);                     /* all of it */
[[nodiscard]] int ph__r_damage(ph_hub *h, ph_reader *r); /* the stored `is_present` */

bool ph__may_lack_copies(const ph_hub *h); /* now or soon, because of damage */

/* ---- Copies */

void ph__copy_set_health(ph_copy *c, ph_copy_health health);
void ph__copy_state_damaged(ph_hub *h, ph_copy *c);
void ph__copy_bulk_damaged(ph_hub *h, ph_copy *c);
void ph__copy_segment_damaged(ph_hub *h, ph_copy *c);
void ph__copies_drop_damaged(ph_hub *h, ph_reg *reg);
bool ph__has_remains(const ph_reg *reg, ph_number start);
bool ph__is_remains(const ph_copy *c);
bool ph__is_known_ruined(const ph_row *r); /* Its holder, on any node, has announced that. */
void ph__register_note_ruin(ph_reg *reg);  /* see ph_reg.was_ruined */
/* True if this node belongs to the last pair that has committed, and does not have its value. */
bool ph__lacks_copy(const ph_hub *h, const ph_reg *reg);
ph_bad_copies ph__request_missing_copies(ph_hub *h); /* looks at every register */

/* ---- A storage that is being read */

void ph__fragments_tidy(ph_hub *h, ph_reg *reg); /* of an incomplete storage */
void ph__keyed_lost(ph_hub *h, ph_key id);       /* see ph_store.keyed_lost */

#endif
