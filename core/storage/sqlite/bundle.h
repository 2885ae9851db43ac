/* A bundle is several records of one child in one blob, as storage format 3 keeps them.
 *
 * A record's key is its name followed by the child's id. A bundle has the name and the value of
 * each record as two MessagePack binaries, in no particular order. */
#ifndef LPH_BUNDLE_H
#define LPH_BUNDLE_H

#include "base/index.h"
#include "wire/reader.h"
#include "wire/writer.h"

enum {
  LPH_SEED = 8,          /* bytes */
  LPH_KEYED_NAME = 17,   /* bytes: 'k', the seed of the copy, and the hash of the key */
  LPH_SMALL_VALUE = 512, /* bytes; a larger value does not share a row with others */
};

typedef struct lph_entry {
  ph_key name, value;
} lph_entry;

/* False if the record does not belong to a child, or is a state in format 1. */
static inline bool lph_split_key(ph_key key, ph_key *name, ph_key *id) {
  const char *p = key.p;
  if (key.n == 0) return false;
  size_t n = *p == 'k' ? LPH_KEYED_NAME : *p == 'c' || *p == 'r' || *p == 'v' || *p == 'I';
  if (n == 0 || key.n <= n) return false;
  *name = (ph_key){p, n};
  *id = (ph_key){p + n, key.n - n};
  return true;
}

/* See PH_RECORD_EVICTED. The rest of such a key is like that of a keyed record. */
static inline bool lph_is_evicted_mark(ph_key key) {
  return key.n > LPH_KEYED_NAME && *(const char *)key.p == 'K';
}

/* See PH_RECORD_SEGMENT and PH_RECORD_EVICTED_SEGMENT. The rest of these keys is like that too. */
enum { LPH_SEGMENT = 'g', LPH_EVICTED_SEGMENT = 'G' };

static inline bool lph_has_kind(ph_key key, char kind) {
  return key.n > LPH_KEYED_NAME && *(const char *)key.p == kind;
}

static inline bool lph_has_prefix(ph_key key, ph_key prefix) {
  return key.n >= prefix.n && memcmp(key.p, prefix.p, prefix.n) == 0;
}

/* See PH_RECORD_ERASURE. */
static inline bool lph_is_erasure(ph_key key) {
  return key.n > LPH_KEYED_NAME && *(const char *)key.p == 'E';
}

/* True if `name` is that of a keyed record, or of a mark, with the seed of this erasure. */
static inline bool lph_is_erased_by(ph_key name, ph_key erasure) {
  const char *p = name.p;
  if (name.n < LPH_KEYED_NAME || *p != 'k') return false;
  return memcmp(p + 1, (const char *)erasure.p + 1, LPH_SEED) == 0;
}

static inline bool lph_is_keyed(ph_key name) {
  return name.n == LPH_KEYED_NAME;
}

/* The mark of loose records stays in the head, where a node finds it without reading the parts. */
static inline bool lph_may_be_in_part(ph_key name) {
  static const char mark_hash[8] = {0};
  if (!lph_is_keyed(name)) return false;
  return memcmp((const char *)name.p + name.n - sizeof mark_hash, mark_hash, sizeof mark_hash) != 0;
}

/* False if a child's record stays in the table `records` in format 3. */
static inline bool lph_is_bundled(lph_entry e) {
  return lph_is_keyed(e.name) || e.value.n <= LPH_SMALL_VALUE;
}

static inline uint64_t lph_record_checksum(ph_key key, ph_key value) {
  return ph_hash(value.p, value.n, ph_hash(key.p, key.n, 0));
}

/* parts: the XOR of the checksums of the child's parts. A part's own checksum has 0 there. */
static inline uint64_t lph_bundle_checksum(ph_key id, uint64_t parts, ph_key bundle) {
  return ph_hash(bundle.p, bundle.n, ph_hash(id.p, id.n, parts));
}

static inline void lph_bundle_add(ph_buf *bundle, lph_entry e) {
  ph_w_bin(bundle, e.name.p, e.name.n);
  ph_w_bin(bundle, e.value.p, e.value.n);
}

/* Takes the first entry off a bundle whose checksum is right. False: there is none. */
static inline bool lph_bundle_next(ph_key *bundle, lph_entry *out) {
  const uint8_t *name, *value;
  ph_reader r;
  if (bundle->n == 0) return false;
  ph_reader_init(&r, bundle->p, bundle->n);
  if (ph_r_bin(&r, &name, &out->name.n, LPH_KEYED_NAME) ||
      ph_r_bin(&r, &value, &out->value.n, UINT32_MAX))
    return false;
  out->name.p = name;
  out->value.p = value;
  *bundle = (ph_key){r.p, ph_reader_left(&r)};
  return true;
}

#endif
