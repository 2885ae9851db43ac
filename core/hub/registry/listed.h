/* A list of static children: those that the configuration of a hub names (child_specs). What comes
 * of the lists of all hubs is in requests/statics.h. */
#ifndef PH_HUB_REGISTRY_LISTED_H
#define PH_HUB_REGISTRY_LISTED_H

#include "hub/registry/registry.h"

typedef struct ph_static { /* a child of a list */
  ph_spec *spec;
  ph_bytes *meta;
  uint64_t hash;  /* ph_ring_hash(id) */
  uint64_t since; /* in a listing: when its node first came with this entry */
  uint16_t id_len;
  char id[];
} ph_static;

struct ph_statics {
  ph_hub *hub;
  uint64_t version;
  uint64_t clock; /* when a hub first came with it: of two lists of one version the earlier stays */
  uint64_t hash;  /* of all that it says, the same on every node */
  ph_index at;    /* of ph_static, by id */
  bool has_requirements; /* a spec has `requires` */
};

ph_statics *ph__statics_new(ph_hub *h, uint64_t version);            /* NULL: no memory */
void ph__statics_drop(ph_statics *l);                                /* NULL allowed */
uint64_t ph__spec_hash(const ph_spec *s);                            /* the same on every node */
ph_static *ph__static_of(const ph_statics *l, const ph_row *r);      /* NULL: the list lacks it */
ph_static *ph__static_like(const ph_statics *l, const ph_static *x); /* the entry with its id */
uint64_t ph__static_identity(const ph_static *x); /* a hash of its spec and metadata */
[[nodiscard]] int ph__statics_add_since(ph_statics *l, ph_key id, ph_spec *spec, ph_bytes *meta,
                                        uint64_t since);
/* True if the stop is that of a child with this entry, which may be NULL. */
bool ph__stop_is_of(const ph_stopped *s, const ph_static *x);
/* > 0: a is the one to keep; 0: they say the same */
int ph__statics_compare(const ph_statics *a, const ph_statics *b);
/* The hashes of such lists may be equal. */
bool ph__statics_differ_in_durable(const ph_statics *a, const ph_statics *b);
/* True if the entry has this spec and metadata. */
bool ph__static_is(ph_hub *h, ph_static *x, ph_spec *spec, ph_bytes *meta);
uint64_t ph__statics_digest(const ph_statics *l); /* 0: there is no list */
/* Does the row differ from what the hub's list says of this child? */
bool ph__static_differs(ph_hub *h, const ph_row *r);
/* Is the child in the highest list or, without one, in a listing or in this hub's child_specs? */
bool ph__is_listed(const ph_hub *h, const ph_row *r);
/* Does this proposal agree with the list? */
bool ph__static_agrees(ph_hub *h, const ph_row *r, ph_spec *spec, ph_bytes *meta);

#endif
