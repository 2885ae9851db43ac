/* See members/types.h. */
#include "hub/internal.h"

static uint32_t lower_bound(const ph_types *list, uint64_t name) {
  uint32_t low = 0, high = list->count;
  while (low < high) {
    uint32_t middle = low + (high - low) / 2;
    if (list->all[middle].name < name)
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

static ph_declared *find(const ph_types *list, uint64_t name) {
  uint32_t at = lower_bound(list, name);
  return at < list->count && list->all[at].name == name ? &list->all[at] : NULL;
}

static void insert(ph_hub *h, ph_types *list, ph_declared type) {
  uint32_t at = lower_bound(list, type.name);
  ph_declared *all = ph_realloc(h->env, list->all, (list->count + 1) * sizeof *all);
  if (!all) return;
  memmove(all + at + 1, all + at, (list->count - at) * sizeof *all);
  all[at] = type;
  list->all = all;
  list->count++;
}

uint64_t ph_hub_declare_type(ph_hub *h, ph_key name, uint64_t version) {
  ph_uptime *u = &h->uptime;
  ph_declared own = {.name = ph_hash(name.p, name.n, 0), .version = version};
  const ph_declared *declared = find(&u->own_types, own.name);
  if (declared && declared->has_bad_row) return INT64_MAX;
  if (!declared) {
    insert(h, &u->own_types, own);
    u->doubted_at = ph__uptime_now(h);
  }
  const ph_declared *known = find(&u->types, own.name);
  return known && known->version == version ? known->since : INT64_MAX;
}

void ph__types_declare_default(ph_hub *h) {
  insert(h, &h->uptime.own_types, (ph_declared){.name = ph_hash("", 0, 0)});
}

void ph__types_note_bad_row(ph_hub *h, ph_key id) {
  const char *colon = memchr(id.p, ':', id.n);
  size_t name_len = colon ? (size_t)(colon - (const char *)id.p) : 0;
  ph_declared *own = find(&h->uptime.own_types, ph_hash(id.p, name_len, 0));
  if (!own) own = find(&h->uptime.own_types, ph_hash("", 0, 0));
  if (own) own->has_bad_row = true;
}

/* While members differ in a version, one of them moves `since` in each probe. */
void ph__types_confirm(ph_hub *h) {
  ph_uptime *u = &h->uptime;
  for (uint32_t i = 0; i < u->own_types.count; i++) {
    ph_declared own = u->own_types.all[i], *known = find(&u->types, own.name);
    bool was_startable = known && known->version == own.version && !own.has_bad_row;
    own.since = was_startable ? known->since : u->count.ms;
    u->own_types.all[i].has_bad_row = false;
    own.is_confirmed = true;
    if (known)
      *known = own;
    else
      insert(h, &u->types, own);
  }
}

void ph__types_drop_unconfirmed(ph_hub *h) {
  ph_types *list = &h->uptime.types;
  uint32_t kept = 0;
  for (uint32_t i = 0; i < list->count; i++) {
    if (!list->all[i].is_confirmed) continue;
    list->all[kept] = list->all[i];
    list->all[kept++].is_confirmed = false;
  }
  list->count = kept;
}

void ph__types_write(const ph_hub *h, ph_buf *out) {
  for (uint32_t i = 0; i < h->uptime.types.count; i++) {
    const ph_declared *type = &h->uptime.types.all[i];
    ph_w_uint(out, type->name);
    ph_w_uint(out, type->version);
    ph_w_uint(out, type->since);
    ph_w_bool(out, type->is_confirmed);
  }
}

int ph__types_merge(ph_hub *h, ph_reader *r, uint32_t count) {
  for (; count > 0; count--) {
    ph_declared other = {0};
    if (ph_r_uint(r, &other.name) || ph_r_uint(r, &other.version)) return PH_EMALFORMED;
    if (ph_r_uint(r, &other.since) || ph_r_bool(r, &other.is_confirmed)) return PH_EMALFORMED;
    if (other.since > h->uptime.count.ms) return PH_EMALFORMED;
    ph_declared *known = find(&h->uptime.types, other.name);
    if (!known)
      insert(h, &h->uptime.types, other);
    else if (other.since > known->since)
      *known = other;
    else
      known->is_confirmed |= other.is_confirmed;
  }
  return 0;
}
