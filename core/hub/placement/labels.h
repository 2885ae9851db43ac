/* Labels of nodes, and the specs that require them. Both are packed maps of strings.
 *
 * A node that lacks a required label counts as one without the child's module: see ph__cannot_run.
 * A node's labels do not change while it is a member, and come with its greeting. So all nodes that
 * act on one view agree on which nodes qualify. */
#ifndef PH_HUB_PLACEMENT_LABELS_H
#define PH_HUB_PLACEMENT_LABELS_H

#include "hub/members/members.h"

bool ph__has_labels(const ph_member *m, ph_key required);

/* True if the member has all labels that the spec requires. */
static inline bool ph__qualifies(const ph_member *m, const ph_spec *s) {
  return !s->required.p || ph__has_labels(m, s->required);
}

/* How many nodes of the ring qualify, or else how many of the reserve. */
size_t ph__count_qualified(ph_hub *h, const ph_spec *s);

/* Logs why a child has no node, once for each requirement in a view. */
void ph__log_missing_labels(ph_hub *h, const ph_row *r);

void ph__labels_write(const ph_hub *h, ph_buf *b); /* one field of a greeting */
[[nodiscard]] int ph__labels_read(ph_hub *h, ph_member *m, ph_reader *r);

#endif
