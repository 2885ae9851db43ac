/* Since which uptime the members have declared each type of children in its present version. A
 * sleeper cannot know which code was deployed while it slept, so it asks here when it starts.
 *
 * The list is a part of the count (members/uptime.h). Members confirm their types in each probe,
 * and a type without a confirmation is dropped when the count advances. To lack an entry is always
 * safe, so a failed allocation needs no handling. */
#ifndef PH_HUB_MEMBERS_TYPES_H
#define PH_HUB_MEMBERS_TYPES_H

#include "hub/host/hub.h"

enum { PH_DECLARED_FIELDS = 4 };

typedef struct ph_declared {
  uint64_t name; /* its hash */
  uint64_t version, since;
  bool is_confirmed; /* since the count has last advanced */
  bool has_bad_row;  /* of an own type: found since this node's last confirmation */
} ph_declared;

typedef struct ph_types {
  ph_declared *all; /* sorted by name */
  uint32_t count;
} ph_types;

/* With a database, all children of no declared type belong to the type "", of version 0. */
void ph__types_declare_default(ph_hub *h);
/* A fault cannot be stored with a child whose row is unreadable, or stays locked or failing.
 * Instead, the time of its whole type ("TYPE:NAME") begins again with the next probe. */
void ph__types_note_bad_row(ph_hub *h, ph_key id);
void ph__types_confirm(ph_hub *h);
void ph__types_drop_unconfirmed(ph_hub *h);
void ph__types_write(const ph_hub *h, ph_buf *out);
/* The count must be level with the one that the entries belong to. */
[[nodiscard]] int ph__types_merge(ph_hub *h, ph_reader *r, uint32_t count);

#endif
