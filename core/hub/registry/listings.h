/* The child_specs of each node, while no list has a version (requests/statics.h has that case).
 *
 * A listing is the list with which a node of that name last started. It outlives the node, so a
 * node that is merely down removes nothing, and it ends when the node is forgotten. Each entry has
 * the time `since` at which its node first came with it. Of all entries for one id, the one with
 * the latest time is in force. So a changed entry applies with the first node that brings it, a
 * rollback is one more change, and a node that restarts with its old list changes nothing.
 *
 * Two rules keep a node that never returns from deciding for ever. An observer that departs loses
 * the entries whose ids a member lists. And if no node has had the entry in force for some minutes,
 * the members with another entry date theirs again.
 *
 * Of two listings of one name the later one stays, so all members come to the same table.
 * requests/publish.h exchanges them, and requests/statics.c acts on them. */
#ifndef PH_HUB_REGISTRY_LISTINGS_H
#define PH_HUB_REGISTRY_LISTINGS_H

#include "hub/registry/listed.h"

typedef struct ph_node_listing {
  ph_list all;      /* in ph_listings.all */
  ph_statics *list; /* its clock orders the listings of one name; empty for a forgotten node */
  size_t name_len;
  char name[];
} ph_node_listing;

typedef enum ph_listings_stage {
  PH_LISTINGS_UNUSED,  /* the host has given no list, or a list has a version */
  PH_LISTINGS_PENDING, /* this hub waits for the listings of the others */
  PH_LISTINGS_PUBLISHED
} ph_listings_stage;

typedef struct ph_listings {
  ph_list all;
  ph_listings_stage stage;
  ph_node_listing *own; /* once it is published; NULL if this node never had static children */
  bool is_first;        /* it was published without knowing an earlier listing of this node */
  bool was_complete;    /* ph__listings_are_complete in the last turn */
  bool did_apply;       /* ph__listings_apply when the rows were last compared */
  bool has_changed;     /* the rows have yet to be compared with the table */
  uint64_t reviewed_in; /* the view for which review_at was set */
  uint64_t review_at;   /* when entries that only absent nodes have lose their force; 0: not due */
} ph_listings;

static inline ph_key ph__listing_name(const ph_node_listing *x) {
  return (ph_key){x->name, x->name_len};
}
ph_node_listing *ph__listing_find(const ph_hub *h, ph_key name); /* NULL: there is none */
/* Replaces the listing of that name, and takes the list over. NULL: no memory, and it is dropped.
 */
ph_node_listing *ph__listing_put(ph_hub *h, ph_key name, ph_statics *list);
void ph__listing_drop(ph_hub *h, ph_node_listing *x);
void ph__listings_clear(ph_hub *h);
bool ph__listing_is_present(ph_hub *h,
                            const ph_node_listing *x); /* Does its node run the hub in view? */
/* Bounds the table if each deploy has new node names. No child loses its last entry by that. */
void ph__listings_prune(ph_hub *h);

ph_static *ph__entry_in_force(const ph_hub *h, const ph_row *r); /* NULL: no node lists the child */
/* True if this hub has the listing of every member that could have sent one by now. */
bool ph__listings_are_complete(const ph_hub *h);
/* True if listings decide about static children. */
bool ph__listings_apply(const ph_hub *h);
bool ph__is_unlisted(const ph_hub *h, ph_key id); /* Listings apply, and none has this child. */
/* True if this live child is static, and is about to end as far as this node can tell yet. */
bool ph__may_be_unlisted(const ph_hub *h, const ph_row *r);
/* True if the row's child, or its stop, is not what the entry in force says. */
bool ph__listing_differs(ph_hub *h, const ph_row *r);
/* True if this static child must not start yet, since its spec may be outdated. */
static inline bool ph__awaits_listings(const ph_hub *h, const ph_intent *in) {
  return in->proposed && !ph__listings_are_complete(h);
}

#endif
