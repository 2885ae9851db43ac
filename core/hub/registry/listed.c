/* A list of static children. */
#include <string.h>

#include "hub/internal.h"

static bool same_id(const void *item, const void *key) {
  const ph_static *x = item;
  return ph_key_is(key, x->id, x->id_len);
}

static ph_static *find(const ph_statics *l, const char *id, size_t n, uint64_t hash) {
  ph_key k = {id, n};
  return ph_index_find(&l->at, ph_hash64(hash ^ l->hub->seed), same_id, &k);
}

ph_static *ph__static_of(const ph_statics *l, const ph_row *r) {
  return find(l, r->id, r->id_len, r->hash);
}

ph_static *ph__static_like(const ph_statics *l, const ph_static *x) {
  return find(l, x->id, x->id_len, x->hash);
}

bool ph__is_listed(const ph_hub *h, const ph_row *r) {
  const ph_statics *l = h->statics.highest ? h->statics.highest : h->statics.durable;
  return (l && ph__static_of(l, r)) || ph__entry_in_force(h, r);
}

/* ---- Made and freed */

ph_statics *ph__statics_new(ph_hub *h, uint64_t version) {
  ph_statics *l = ph_zalloc(h->env, sizeof *l);
  if (!l) return NULL;
  l->hub = h;
  l->version = version;
  ph_index_init(&l->at, h->env);
  return l;
}

void ph__statics_drop(ph_statics *l) {
  ph_index_iter it = {0};
  if (!l) return;
  for (ph_static *x; (x = ph_index_next(&l->at, &it));) {
    ph_spec_unref(&l->hub->specs, x->spec);
    ph_bytes_unref(l->hub->env, x->meta);
    ph_free(l->hub->env, x);
  }
  ph_index_deinit(&l->at);
  ph_free(l->hub->env, l);
}

/* The hash leaves the field `durable` out, as in all releases. */
uint64_t ph__spec_hash(const ph_spec *s) {
  return s->has_durable ? s->plain_hash : ph_value_hash(s->blob, s->blob_len);
}

static uint64_t meta_hash(const ph_bytes *meta) {
  return meta ? ph_value_hash(meta->data, meta->len) : 0;
}

ph_statics *ph_hub_statics(ph_hub *h, uint64_t version) {
  ph__statics_drop(h->statics.own);
  h->statics.own_listed = false;
  if (version == 0 && !h->statics.highest) h->listings.stage = PH_LISTINGS_PENDING;
  return h->statics.own = ph__statics_new(h, version);
}

int ph_statics_add(ph_statics *l, const char *id, size_t n, ph_spec *spec, ph_bytes *meta) {
  ph_hub *h = l->hub;
  uint64_t hash = ph_ring_hash(id, n);
  if (n == 0 || n > PH_MAX_ID) return PH_EINVAL;
  if (find(l, id, n, hash)) return PH_EDUPID;
  ph_static *x = ph_index_new(&l->at, ph_hash64(hash ^ h->seed), sizeof *x + n);
  if (!x) return PH_ENOMEM;
  *x = (ph_static){.spec = ph_spec_ref(spec), .meta = ph_bytes_ref(meta), .hash = hash};
  x->id_len = (uint16_t)n;
  memcpy(x->id, id, n);
  l->has_requirements |= spec->required.p != NULL;
  l->hash += ph_hash64(ph_hash64(hash ^ ph__spec_hash(spec)) + meta_hash(meta)); /* in any order */
  return 0;
}

int ph__statics_add_since(ph_statics *l, ph_key id, ph_spec *spec, ph_bytes *meta, uint64_t since) {
  int err = ph_statics_add(l, id.p, id.n, spec, meta);
  if (!err) find(l, id.p, id.n, ph_ring_hash(id.p, id.n))->since = since;
  return err;
}

/* ---- Compared */

uint64_t ph__static_identity(const ph_static *x) {
  return ph_hash64(ph__spec_hash(x->spec) + x->spec->durable) + meta_hash(x->meta);
}

/* A stop from a backup lacks the last two bits of the hash. */
bool ph__stop_is_of(const ph_stopped *s, const ph_static *x) {
  return x && (!s->spec || s->spec >> 2 == ph__spec_hash(x->spec) >> 2);
}

int ph__statics_compare(const ph_statics *a, const ph_statics *b) {
  if (a->version != b->version) return a->version > b->version ? 1 : -1;
  if (a->hash == b->hash) return 0;
  if (a->clock != b->clock) return a->clock < b->clock ? 1 : -1;
  return a->hash > b->hash ? 1 : -1;
}

bool ph__statics_differ_in_durable(const ph_statics *a, const ph_statics *b) {
  ph_index_iter it = {0};
  for (const ph_static *x; (x = ph_index_next(&a->at, &it));) {
    const ph_static *y = find(b, x->id, x->id_len, x->hash);
    if (y && y->spec->durable != x->spec->durable) return true;
  }
  return false;
}

uint64_t ph__statics_digest(const ph_statics *l) {
  return l ? ph_hash64(ph_hash64(l->version) ^ l->hash) : 0;
}

/* Lua's tables have no order, so the same spec may have other bytes on another node. What is equal
 * is kept once, and then found to be equal by its address. */
bool ph__static_is(ph_hub *h, ph_static *x, ph_spec *spec, ph_bytes *meta) {
  if (x->spec != spec) {
    if (x->spec->durable != spec->durable) return false;
    if (ph__spec_hash(x->spec) != ph__spec_hash(spec)) return false;
    ph_spec_unref(&h->specs, x->spec);
    x->spec = ph_spec_ref(spec);
  }
  if (x->meta != meta) {
    if (meta_hash(x->meta) != meta_hash(meta)) return false;
    ph_bytes_unref(h->env, x->meta);
    x->meta = ph_bytes_ref(meta);
  }
  return true;
}

bool ph__static_agrees(ph_hub *h, const ph_row *r, ph_spec *spec, ph_bytes *meta) {
  ph_static *x = h->statics.highest ? ph__static_of(h->statics.highest, r) : NULL;
  return !h->statics.highest || (x && ph__static_is(h, x, spec, meta));
}

bool ph__static_differs(ph_hub *h, const ph_row *r) {
  const ph_intent *in = r->live;
  if (!h->statics.highest || (in && !in->proposed)) return false; /* a program has started it */
  if (in) return !ph__static_agrees(h, r, in->spec, in->meta);
  return !ph__is_stopped(r) && ph__static_of(h->statics.highest, r);
}
