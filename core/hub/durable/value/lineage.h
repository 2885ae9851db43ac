/* Lineages: version vectors that tell an ancestor of a copy from a fork.
 *
 * They matter without a roster, where both sides of a partition write. A claim that changes nothing
 * adds no change, so an idle child never becomes a fork. The oldest entries are forgotten, and
 * anything older than all entries counts as an ancestor. That may be wrong, so such a copy is
 * reported when it is dropped. */
#ifndef PH_HUB_DURABLE_LINEAGE_H
#define PH_HUB_DURABLE_LINEAGE_H

#include "hub/durable/value/value.h"

enum { PH_LINEAGE_MOST = 32 };
typedef struct ph_lineage {
  uint32_t count;
  struct ph_lineage_entry {
    uint64_t owner;   /* a peer, or the hash of an epoch whose acknowledged changes are included */
    uint64_t claimed; /* a peer's claims up to this one are accounted for; also the entry's age */
    uint64_t changed; /* the epoch's counter, if the value has changed under it; else 0 */
    /* With a change: the version from which a later claim has continued, or 0 while none has.
     * Without one: 1 if nothing at all was acknowledged under the epoch. */
    uint64_t version;
  } at[PH_LINEAGE_MOST];
} ph_lineage;

int ph__lineage_parse(ph_key packed, ph_lineage *out) PH_MUST_CHECK; /* PH_EMALFORMED */
void ph__lineage_of(const ph_bytes *packed, ph_lineage *out);        /* NULL: empty */
int ph__lineage_pack(const ph_env *env, const ph_lineage *l, ph_bytes **out) PH_MUST_CHECK;
void ph__lineage_add_claim(ph_lineage *l, ph_epoch e);
void ph__lineage_add_change(ph_lineage *l, ph_epoch e);
/* No change was acknowledged under the epoch, so a copy that has one is no fork. */
void ph__lineage_add_unchanged(ph_lineage *l, ph_epoch e, bool is_unused);
/* The lineage of a value that continues from this copy, and may answer from all of its changes. */
void ph__lineage_after(const ph_copy *c, ph_lineage *out);
bool ph__lineage_has_epoch(const ph_lineage *l, ph_epoch e); /* It was added, or is forgotten. */
void ph__lineage_merge(ph_lineage *l, const ph_bytes *other);
void ph__lineage_add_import(ph_lineage *l, const ph_copy *import);
bool ph__lineage_has_claim(const ph_lineage *l, ph_epoch e);
bool ph__lineage_includes(const ph_lineage *l, const ph_copy *c);
/* For a copy that counts as included: true if only its age says so. */
bool ph__lineage_has_forgotten(const ph_lineage *l, const ph_copy *c);
/* Renews the entry of the last change, by which the copies of an idle child are recognised. */
void ph__lineage_keep_last_change(ph_lineage *l, uint64_t counter);

#endif
