/* The keyed records beside a state: a map from packed keys to packed values.
 *
 * Changes are a sequence of key and value, in which nil removes the record. So the body of a
 * msgpack map is a valid list of changes. Applying them is atomic, and costs only what they touch.
 *
 * The value of a segment (hub/host/segment.h) is always its stub, so digests do not depend on
 * whether its body is in memory. Sizes count the body. A change may have the body or the stub.
 */
#ifndef PH_HUB_KEYED_H
#define PH_HUB_KEYED_H

#include "base/buf.h"
#include "base/index.h"
#include "hub/host/segment.h"

enum { PH_RECORD_IS_LARGE = 255 }; /* as `used`: the room holds a pointer to the value */

/* Each section has its own index, so reading one costs nothing for the size of the others. The
 * first byte of a binary key selects the section (doc/dev/once_protocol.md). */
typedef enum ph_section : uint8_t {
  PH_SECTION_STATE,    /* read together with the state, like timers */
  PH_SECTION_MESSAGES, /* entries of the journal, the outbox and receipts */
  PH_SECTION_KEYS,     /* idempotency keys; the bulk begins here */
  PH_SECTION_ROWS,     /* the rows of an actor */
  PH_SECTION_INDEXES,  /* of the idempotency keys in segments */
  PH_SECTION_SEGMENTS,
  PH_SECTIONS
} ph_section;

typedef struct ph_keyed_record {
  uint64_t hash; /* of the key, seeded with ph_keyed.seed */
  uint32_t key_len;
  uint8_t room, used; /* bytes behind the key, for a small value */
  ph_section section;
  uint8_t key[];
} ph_keyed_record;

typedef struct ph_keyed_section {
  ph_index records;
  size_t bytes;      /* its share of ph_keyed.bytes */
  size_t body_bytes; /* of the segments whose bodies are in memory */
} ph_keyed_section;

typedef struct ph_keyed {
  ph_keyed_section *sections[PH_SECTIONS]; /* NULL: there has never been such a record */
  uint64_t seed;
  size_t bytes; /* of all keys and values */
} ph_keyed;

/* The record has no value if it is being removed. */
typedef void ph_keyed_touched(void *ctx, const ph_keyed_record *x);

typedef struct ph_keyed_change {
  ph_key key, value; /* value.p NULL: the record is removed */
} ph_keyed_change;

static inline ph_key ph__bytes_key(const ph_bytes *b) {
  return (ph_key){b ? b->data : NULL, b ? b->len : 0};
}
static inline ph_bytes *ph__record_large(const ph_keyed_record *x) {
  ph_bytes *large = NULL;
  if (x->used == PH_RECORD_IS_LARGE) memcpy(&large, x->key + x->key_len, sizeof(ph_bytes *));
  return large;
}
static inline ph_key ph__record_value(const ph_keyed_record *x) {
  const ph_bytes *large = ph__record_large(x);
  return large ? (ph_key){large->data, large->len} : (ph_key){x->key + x->key_len, x->used};
}
ph_key ph__record_name(ph_key key); /* the bytes of a binary key; empty for any other key */

static inline size_t ph__section_count(const ph_keyed *k, ph_section s) {
  return k->sections[s] ? ph_index_count(&k->sections[s]->records) : 0;
}
static inline size_t ph__section_bytes(const ph_keyed *k, ph_section s) {
  return k->sections[s] ? k->sections[s]->bytes : 0;
}
static inline size_t ph__keyed_count(const ph_keyed *k) {
  size_t count = 0;
  for (ph_section s = 0; s < PH_SECTIONS; s++) count += ph__section_count(k, s);
  return count;
}
/* Takes the first one off checked changes. False: there is none. */
bool ph__keyed_take_change(ph_key *changes, ph_keyed_change *out);
size_t ph__change_size(ph_keyed_change c);         /* as ph_keyed.bytes counts it */
[[nodiscard]] int ph__keyed_check(ph_key changes); /* PH_EMALFORMED */
/* Keeps only the last change of each record, in their order. PH_ENOMEM: nothing has changed. */
[[nodiscard]] int ph__changes_coalesce(ph_buf *changes);
/* Of checked changes. Calls `touched`, if given, for each record that differs afterwards. Returns
 * 1 if any does, else 0. PH_ENOMEM: nothing has changed. */
[[nodiscard]] int ph__keyed_apply(const ph_env *env, ph_keyed *k, ph_key changes,
                                  ph_keyed_touched *touched, void *ctx);
void ph__keyed_clear(const ph_env *env, ph_keyed *k);
/* Frees the next n records. Until this returns true, `k` is good for nothing else. */
bool ph__keyed_clear_some(const ph_env *env, ph_keyed *k, ph_index_iter *it, size_t n);
const ph_keyed_record *ph__keyed_next(const ph_keyed *k, ph_index_iter *it);
const ph_keyed_record *ph__section_next(const ph_keyed *k, ph_section s, ph_index_iter *it);
const ph_keyed_record *ph__keyed_get(const ph_keyed *k, ph_key key);
const ph_keyed_record *ph__keyed_by_hash(const ph_keyed *k, uint64_t hash);
ph_key ph__record_content(const ph_keyed_record *x); /* its value, or its body if in memory */
/* These write records as changes, with their contents. */
void ph__record_write(const ph_keyed_record *x, ph_buf *out);
void ph__section_write(const ph_keyed *k, ph_section s, ph_buf *out);
void ph__keyed_write(const ph_keyed *k, ph_buf *out);
size_t ph__estimate_key_memory(const ph_keyed *k); /* as ph_key_totals counts it */
size_t ph__count_keys(const ph_keyed *k);          /* idempotency keys, with those in segments */

ph_bytes *ph__segment_body(const ph_keyed_record *x); /* borrowed; NULL: it is not in memory */
/* Takes over the body. NULL evicts it. */
void ph__segment_set_body(const ph_env *env, ph_keyed *k, const ph_keyed_record *x, ph_bytes *body);
static inline bool ph__has_bodies(const ph_keyed *k) { /* in memory */
  return k->sections[PH_SECTION_SEGMENTS] && k->sections[PH_SECTION_SEGMENTS]->body_bytes;
}
size_t ph__evicted_body_bytes(const ph_keyed *k);

/* The *bulk* is the sections from the keys on, which leave memory while their child sleeps. */
typedef struct ph_bulk {
  uint64_t bytes;  /* of its keys and values; 0: it has no records */
  uint64_t digest; /* of the same, whatever their order; depends on the seed */
} ph_bulk;
bool ph__is_in_bulk(ph_key key);
void ph__bulk_add(ph_bulk *bulk, uint64_t seed,
                  ph_key changes); /* records that are not in memory */
ph_bulk ph__bulk_of(const ph_keyed *k);
/* Moves a bulk of this size to records with the same seed that have none. */
void ph__bulk_move(ph_keyed *from, ph_keyed *to, size_t bytes);
size_t ph__count_without_bulk(const ph_keyed *k);
void ph__write_without_bulk(const ph_keyed *k, ph_buf *out); /* as changes */

/* What an instance reads: the state, then a map of the records in PH_SECTION_STATE if there are
 * any. NULL: no memory */
ph_bytes *ph__keyed_join(const ph_env *env, ph_key state, const ph_keyed *k);
/* The same with the records in PH_SECTION_ROWS too. */
ph_bytes *ph__keyed_join_rows(const ph_env *env, ph_key state, const ph_keyed *k);
/* The same with only an actor's incarnation and the summary of its rows, so without timers. */
ph_bytes *ph__keyed_join_bare(const ph_env *env, ph_key state, const ph_keyed *k);
void ph__keyed_split(const ph_bytes *joined, ph_key *state, ph_key *changes);

#endif
