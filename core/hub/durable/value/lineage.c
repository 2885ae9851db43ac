#include "hub/internal.h"

typedef struct ph_lineage_entry entry;

int ph__lineage_parse(ph_key packed, ph_lineage *out) {
  ph_reader r;
  ph_reader_init(&r, packed.p, packed.n);
  for (out->count = 0; ph_reader_left(&r); out->count++) {
    if (out->count == PH_LINEAGE_MOST) return PH_EMALFORMED;
    entry *e = &out->at[out->count];
    if (ph_r_uint(&r, &e->owner) || ph_r_uint(&r, &e->claimed) || ph_r_uint(&r, &e->changed))
      return PH_EMALFORMED;
    e->version = 0;
    if (ph_reader_left(&r) && ph_r_is_nil(&r) && ph_r_uint(&r, &e->version)) return PH_EMALFORMED;
  }
  return 0;
}

void ph__lineage_of(const ph_bytes *packed, ph_lineage *out) {
  out->count = 0;
  if (packed) (void)!ph__lineage_parse((ph_key){packed->data, packed->len}, out);
}

int ph__lineage_pack(const ph_env *env, const ph_lineage *l, ph_bytes **out) {
  ph_buf b;
  *out = NULL;
  if (l->count == 0) return 0;
  ph_buf_init(&b, env);
  for (const entry *e = l->at; e < l->at + l->count; e++) {
    ph_w_uint(&b, e->owner);
    ph_w_uint(&b, e->claimed);
    ph_w_uint(&b, e->changed);
    if (e->version) ph_w_nil(&b); /* announces the optional field */
    if (e->version) ph_w_uint(&b, e->version);
  }
  if (!b.oom) *out = ph_bytes_new(env, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  return *out ? 0 : PH_ENOMEM;
}

static uint32_t place_of(const ph_lineage *l, uint64_t owner) {
  uint32_t i = 0;
  while (i < l->count && l->at[i].owner != owner) i++;
  return i;
}

static uint32_t oldest(const ph_lineage *l) {
  uint32_t least = 0;
  for (uint32_t i = 1; i < l->count; i++)
    if (l->at[i].claimed < l->at[least].claimed) least = i;
  return least;
}

static bool is_forgotten(const ph_lineage *l, uint64_t counter) {
  return l->count == PH_LINEAGE_MOST && counter <= l->at[oldest(l)].claimed;
}

static void add(ph_lineage *l, entry e) {
  uint32_t i = place_of(l, e.owner);
  if (i == l->count) {
    if (is_forgotten(l, e.claimed)) return;
    i = l->count < PH_LINEAGE_MOST ? l->count++ : oldest(l);
    l->at[i] = (entry){.owner = e.owner};
  }
  entry *known = &l->at[i];
  if (e.claimed > known->claimed) known->claimed = e.claimed;
  if (e.changed > known->changed || (e.changed == known->changed && e.version > known->version)) {
    known->changed = e.changed;
    known->version = e.version;
  }
}

static uint64_t key_of(ph_epoch e) {
  return ph_hash64(ph_hash64(ph_hash64(e.counter) + e.owner) + e.second);
}

void ph__lineage_add_claim(ph_lineage *l, ph_epoch e) {
  add(l, (entry){.owner = e.owner, .claimed = e.counter});
}

void ph__lineage_add_change(ph_lineage *l, ph_epoch e) {
  add(l, (entry){.owner = key_of(e), .claimed = e.counter, .changed = e.counter});
}

void ph__lineage_add_unchanged(ph_lineage *l, ph_epoch e, bool is_unused) {
  add(l, (entry){.owner = key_of(e), .claimed = e.counter, .version = is_unused});
}

/* A sleep mark takes a version too, and any later change of the state clears the mark. */
static uint64_t last_changed_version(const ph_copy *c) {
  return c->wake_at && c->version > 1 ? c->version - 1 : c->version;
}

void ph__lineage_after(const ph_copy *c, ph_lineage *out) {
  ph__lineage_of(c->lineage, out);
  uint32_t i = place_of(out, key_of(c->epoch));
  if (i < out->count && out->at[i].changed && !PH_BROKEN(CONTINUED))
    out->at[i].version = last_changed_version(c);
}

static bool has_entry(const ph_lineage *l, uint64_t owner) {
  return place_of(l, owner) < l->count;
}

bool ph__lineage_has_epoch(const ph_lineage *l, ph_epoch e) {
  return has_entry(l, key_of(e)) || is_forgotten(l, e.counter);
}

void ph__lineage_merge(ph_lineage *l, const ph_bytes *other) {
  ph_lineage from;
  ph__lineage_of(other, &from);
  for (const entry *e = from.at; e < from.at + from.count; e++) add(l, *e);
}

/* Its owner may claim in this cluster too, so an import has an entry of its own. */
static uint64_t importer(const ph_copy *import) {
  return ph_hash64(import->epoch.owner);
}

void ph__lineage_add_import(ph_lineage *l, const ph_copy *import) {
  add(l, (entry){.owner = importer(import), .claimed = import->epoch.counter});
}

bool ph__lineage_has_claim(const ph_lineage *l, ph_epoch e) {
  uint32_t i = place_of(l, e.owner);
  return i < l->count ? e.counter <= l->at[i].claimed : is_forgotten(l, e.counter);
}

static bool is_unused(const ph_lineage *l, ph_epoch e) {
  uint32_t i = place_of(l, key_of(e));
  return i < l->count && !l->at[i].changed && l->at[i].version;
}

/* The last changes of an epoch may be unacknowledged. They count once a claim has continued from
 * them, because its owner may have answered from that state. */
static bool has_change(const ph_lineage *l, const entry *change, bool has_answered) {
  uint32_t i = place_of(l, change->owner);
  if (i == l->count) return is_forgotten(l, change->changed);
  return !has_answered || change->version <= (l->at[i].changed ? l->at[i].version : 0);
}

bool ph__lineage_includes(const ph_lineage *l, const ph_copy *c) {
  if (ph__is_import(c))
    return ph__lineage_has_claim(l, (ph_epoch){c->epoch.counter, importer(c), 0});
  ph_lineage other;
  ph__lineage_of(c->lineage, &other);
  bool has_answered = !is_unused(l, c->epoch);
  for (const entry *e = other.at; e < other.at + other.count; e++)
    if (e->changed && !has_change(l, e, has_answered)) return false;
  return true;
}

static const entry *last_change(const ph_lineage *l) {
  const entry *last = NULL;
  for (const entry *e = l->at; e < l->at + l->count; e++)
    if (e->changed > (last ? last->changed : 0)) last = e;
  return last;
}

void ph__lineage_keep_last_change(ph_lineage *l, uint64_t counter) {
  const entry *last = last_change(l);
  if (last) add(l, (entry){.owner = last->owner, .claimed = counter});
}

/* A change that `l` includes vouches for all earlier ones. An unacknowledged change does not. */
bool ph__lineage_has_forgotten(const ph_lineage *l, const ph_copy *c) {
  ph_lineage other;
  ph__lineage_of(c->lineage, &other);
  for (entry *e = other.at; e < other.at + other.count; e++) {
    uint32_t i = place_of(l, e->owner);
    if (i < l->count && !l->at[i].changed) e->changed = 0;
  }
  const entry *last = last_change(&other);
  return last && !has_entry(l, last->owner);
}
