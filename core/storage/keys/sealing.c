#include "storage/keys/sealing.h"

#include <stdlib.h>

#include "wire/writer.h"

enum {
  MOST_KEYS = 512,       /* of one seal */
  MOST_BYTES = 64 << 10, /* of their records; the last one may exceed that */
  LIFE_RATIO = 2,        /* between the remaining lives of the keys in one segment */
  LIFE_MARGIN_MS = 1000
};

int lph_next_index(const ph_child *c, ph_index_iter *it, lph_key_index *out) {
  ph_named x;
  if (!ph_child_next_index(c, it, &x)) return 0;
  return lph_index_parse(x.name, x.value, out) ? PH_EDAMAGED : 1;
}

/* ---- Choosing keys */

typedef struct chosen {
  ph_named record;
  uint64_t expires;
} chosen;

static int by_expiry(const void *a, const void *b) {
  uint64_t x = ((const chosen *)a)->expires, y = ((const chosen *)b)->expires;
  return (x > y) - (x < y);
}

static int by_tag(const void *a, const void *b) {
  uint32_t x = ((const lph_key_pair *)a)->tag, y = ((const lph_key_pair *)b)->tag;
  return (x > y) - (x < y);
}

static size_t choose_keys(const ph_child *c, lph_seal *seal, chosen keys[MOST_KEYS]) {
  size_t count = 0, bytes = 0;
  uint64_t hash;
  ph_named x;
  while (count < MOST_KEYS && bytes < MOST_BYTES && ph_child_next_key(c, &seal->next, &x, &hash)) {
    lph_key_summary summary = lph_key_summarise(x.value);
    if (!summary.is_answered) continue;
    keys[count++] = (chosen){x, summary.expires};
    bytes += x.name.n + x.value.n;
  }
  seal->weight = count + bytes / LPH_WEIGHT_BYTES;
  return count;
}

/* A segment stays until its last key expires. */
static size_t count_similar(const chosen *keys, size_t count, uint64_t now) {
  uint64_t latest = now + LIFE_RATIO * (keys[0].expires - now) + LIFE_MARGIN_MS;
  size_t similar = 1;
  while (similar < count && keys[similar].expires <= latest) similar++;
  return similar;
}

/* ---- Sealing */

typedef struct sealer {
  lph_index_draft index;
  ph_buf entries;
  chosen keys[MOST_KEYS];
  lph_key_pair pairs[MOST_KEYS];
  size_t pair_count;
  uint64_t next_number;
} sealer;

/* 1: *out is the index with the highest number below this one. */
static int find_index_before(const ph_child *c, uint64_t number, lph_key_index *out) {
  ph_index_iter it = {0};
  bool is_found = false;
  int more;
  for (lph_key_index x; (more = lph_next_index(c, &it, &x)) > 0;) {
    if (x.number >= number || (is_found && x.number < out->number)) continue;
    *out = x;
    is_found = true;
  }
  return more < 0 ? more : is_found;
}

/* Numbers follow the wall clock, so that they still grow when the newest segments have expired. */
static int begin_index(const ph_child *c, const ph_env *env, sealer *s) {
  lph_key_index newest = {0};
  int found = find_index_before(c, UINT64_MAX, &newest);
  if (found < 0) return found;
  uint64_t highest = newest.number;
  for (size_t i = 0; i < lph_index_count_segments(&newest); i++) {
    uint64_t number = lph_index_segment(&newest, i).name.number;
    if (number > highest) highest = number;
  }
  s->next_number = ph_wall(env) > highest ? ph_wall(env) : highest + 1;
  s->index.number = s->next_number;
  s->index.salt = found ? newest.salt : ph_random64(env) >> 1;
  return 0;
}

static int add_segment(sealer *s, const chosen *keys, size_t count, ph_buf *changes) {
  lph_key_index so_far = lph_draft_view(&s->index);
  uint16_t position = (uint16_t)lph_index_count_segments(&so_far);
  ph_buf_reset(&s->entries);
  for (size_t i = 0; i < count; i++) {
    uint8_t digest[LPH_KEY_DIGEST];
    if (lph_key_digest_of_record(keys[i].record.name, digest)) return PH_ECRYPTO;
    ph_w_raw(&s->entries, digest, sizeof digest);
    ph_w_raw(&s->entries, keys[i].record.value.p, keys[i].record.value.n);
    s->pairs[s->pair_count++] = (lph_key_pair){lph_key_tag(digest, s->index.salt), position};
  }
  lph_draft_add_segment(&s->index, (lph_listed_segment){.name = lph_segment_pack(
                                                            s->next_number++, &s->entries, changes),
                                                        .earliest = keys[0].expires,
                                                        .latest = keys[count - 1].expires});
  return 0;
}

/* Sizes double, so a child has few small indexes, and a pair is written only a few times. */
static bool should_merge(const lph_key_index *newer, const lph_key_index *older, size_t most) {
  size_t bytes = newer->pairs.n + newer->segments.n + older->pairs.n + older->segments.n;
  size_t segments = lph_index_count_segments(newer) + lph_index_count_segments(older);
  if (older->salt != newer->salt || bytes > most || segments > LPH_INDEX_SEGMENTS) return false;
  return lph_index_count_keys(older) < 2 * lph_index_count_keys(newer);
}

static int merge_indexes(const ph_child *c, lph_index_draft *d, bool is_stored, size_t most,
                         ph_buf *changes) {
  for (;; is_stored = true) {
    lph_key_index newer = lph_draft_view(d), older;
    int found = find_index_before(c, d->number, &older);
    if (found <= 0 || !should_merge(&newer, &older, most)) return found < 0 ? found : 0;
    if (is_stored) lph_index_remove(d->number, changes);
    if (lph_draft_merge(d, &older)) return PH_ENOMEM;
  }
}

static int end_index(const ph_child *c, sealer *s, size_t index_bytes, ph_buf *changes) {
  qsort(s->pairs, s->pair_count, sizeof *s->pairs, by_tag);
  for (size_t i = 0; i < s->pair_count; i++) lph_draft_add_pair(&s->index, s->pairs[i]);
  int err = merge_indexes(c, &s->index, false, index_bytes, changes);
  lph_draft_pack(&s->index, changes);
  return err;
}

static int seal_chosen(const ph_child *c, const lph_seal *seal, sealer *s, size_t count,
                       ph_buf *changes) {
  qsort(s->keys, count, sizeof *s->keys, by_expiry);
  for (size_t i = 0; i < count; i++) {
    ph_w_bin(changes, s->keys[i].record.name.p, s->keys[i].record.name.n);
    ph_w_nil(changes);
  }
  size_t first = 0;
  while (first < count && s->keys[first].expires <= seal->now) first++;
  if (first == count) return 0;
  int err = begin_index(c, changes->env, s);
  for (size_t similar; !err && first < count; first += similar) {
    similar = count_similar(s->keys + first, count - first, seal->now);
    err = add_segment(s, s->keys + first, similar, changes);
  }
  return err ? err : end_index(c, s, seal->index_bytes, changes);
}

static sealer *sealer_new(const ph_env *env) {
  sealer *s = ph_alloc(env, sizeof *s);
  if (!s) return NULL;
  s->pair_count = 0;
  lph_draft_init(&s->index, env);
  ph_buf_init(&s->entries, env);
  return s;
}

static int sealer_end(sealer *s, int err, const ph_buf *changes) {
  lph_draft_deinit(&s->index);
  ph_buf_deinit(&s->entries);
  ph_free(changes->env, s);
  return err ? err : changes->oom ? PH_ENOMEM : 0;
}

int lph_keys_seal(const ph_child *c, lph_seal *seal, ph_buf *changes) {
  sealer *s = sealer_new(changes->env);
  if (!s) return PH_ENOMEM;
  size_t count = choose_keys(c, seal, s->keys);
  int err = seal->weight >= seal->least ? seal_chosen(c, seal, s, count, changes) : 0;
  return sealer_end(s, err, changes);
}

/* ---- Repairs */

static int add_stored_segment(sealer *s, const lph_segment_body *segment) {
  lph_listed_segment listed = {.name = segment->name, .earliest = UINT64_MAX};
  ph_key entries;
  lph_key_entry e;
  int more = lph_segment_entries(segment->body, &entries);
  while (more >= 0 && (more = lph_take_entry(&entries, &e)) > 0) {
    if (s->pair_count == MOST_KEYS) return PH_EDAMAGED;
    s->pairs[s->pair_count++] = (lph_key_pair){lph_key_tag(e.digest, s->index.salt), 0};
    uint64_t expires = lph_key_summarise(e.value).expires;
    if (expires < listed.earliest) listed.earliest = expires;
    if (expires > listed.latest) listed.latest = expires;
  }
  lph_draft_add_segment(&s->index, listed);
  return s->pair_count == 0 ? PH_EDAMAGED : more;
}

int lph_segment_index(const ph_child *c, const lph_segment_body *segment, size_t index_bytes,
                      ph_buf *changes) {
  sealer *s = sealer_new(changes->env);
  if (!s) return PH_ENOMEM;
  int err = begin_index(c, changes->env, s);
  if (!err) err = add_stored_segment(s, segment);
  if (!err) err = end_index(c, s, index_bytes, changes);
  return sealer_end(s, err, changes);
}

/* ---- Expiry */

static void begin_copy(lph_index_draft *d, const ph_env *env, const lph_key_index *x) {
  lph_draft_init(d, env);
  d->number = x->number;
  d->salt = x->salt;
}

static bool has_expired_segment(const lph_key_index *x, uint64_t now) {
  for (size_t i = 0; i < lph_index_count_segments(x); i++)
    if (lph_index_segment(x, i).latest <= now) return true;
  return false;
}

/* The rest is merged, or a few keys with long lives would keep very many small indexes. */
static int remove_expired(const ph_child *c, const lph_key_index *x, lph_expiry *out,
                          ph_buf *changes) {
  enum { REMOVED = UINT16_MAX };
  uint16_t positions[LPH_INDEX_SEGMENTS];
  size_t count = lph_index_count_segments(x);
  lph_index_draft rest;
  begin_copy(&rest, changes->env, x);
  for (size_t i = 0; i < count; i++) {
    lph_listed_segment s = lph_index_segment(x, i);
    bool goes = s.latest <= out->now && out->segments < out->most;
    positions[i] = goes ? REMOVED : (uint16_t)(i - out->segments);
    out->segments += goes;
    goes ? lph_segment_remove(s.name, changes) : lph_draft_add_segment(&rest, s);
  }
  int err = 0;
  for (size_t i = 0; i < lph_index_count_keys(x) && !err; i++) {
    lph_key_pair pair = lph_index_pair(x, i);
    if (pair.position >= count)
      err = PH_EDAMAGED;
    else if (positions[pair.position] == REMOVED)
      out->keys++;
    else
      lph_draft_add_pair(&rest, (lph_key_pair){pair.tag, positions[pair.position]});
  }
  bool is_settled = !err && out->segments < out->most;
  if (is_settled) err = merge_indexes(c, &rest, true, out->index_bytes, changes);
  lph_draft_pack(&rest, changes);
  lph_draft_deinit(&rest);
  return err ? err : changes->oom ? PH_ENOMEM : 0;
}

int lph_segments_expire(const ph_child *c, lph_expiry *expiry, ph_buf *changes) {
  ph_index_iter it = {0};
  int more;
  for (lph_key_index x; (more = lph_next_index(c, &it, &x)) > 0;)
    if (has_expired_segment(&x, expiry->now)) return remove_expired(c, &x, expiry, changes);
  return more;
}

/* ---- Erasure */

static int strip_replies(ph_key body, ph_buf *out) {
  ph_key entries;
  lph_key_entry e;
  int more = lph_segment_entries(body, &entries);
  while (more >= 0 && (more = lph_take_entry(&entries, &e)) > 0) {
    ph_w_raw(out, e.digest, LPH_KEY_DIGEST);
    ph_w_array(out, 1);
    ph_w_uint(out, lph_key_summarise(e.value).expires);
  }
  return more;
}

/* A lost body is written too, because a database may still have the damaged one. */
static int erase_segment(lph_listed_segment *s, ph_key body, ph_buf *changes) {
  uint8_t key[PH_SEGMENT_KEY];
  s->is_erased = true;
  lph_segment_remove(s->name, changes);
  if (ph_is_lost_segment(body)) {
    ph_w_raw(changes, ph_segment_key(s->name, key).p, sizeof key);
    ph_w_raw(changes, body.p, body.n);
    return 0;
  }
  ph_buf entries;
  ph_buf_init(&entries, changes->env);
  int err = strip_replies(body, &entries);
  if (!err) s->name = lph_segment_pack(s->name.number, &entries, changes);
  ph_buf_deinit(&entries);
  return err;
}

static const lph_segment_body *find_body(const lph_segment_body *bodies, size_t count,
                                         ph_segment_name name) {
  for (const lph_segment_body *b = bodies; b < bodies + count; b++)
    if (b->name.number == name.number && b->name.checksum == name.checksum) return b;
  return NULL;
}

static bool lists_any(const lph_key_index *x, const lph_segment_body *bodies, size_t count) {
  for (size_t i = 0; i < lph_index_count_segments(x); i++)
    if (find_body(bodies, count, lph_index_segment(x, i).name)) return true;
  return false;
}

static int erase_listed(const lph_key_index *x, const lph_segment_body *bodies, size_t count,
                        ph_buf *changes) {
  lph_index_draft erased;
  int err = 0;
  begin_copy(&erased, changes->env, x);
  for (size_t i = 0; i < lph_index_count_segments(x) && !err; i++) {
    lph_listed_segment s = lph_index_segment(x, i);
    const lph_segment_body *b = find_body(bodies, count, s.name);
    if (b) err = erase_segment(&s, b->body, changes);
    lph_draft_add_segment(&erased, s);
  }
  ph_w_raw(&erased.pairs, x->pairs.p, x->pairs.n);
  lph_draft_pack(&erased, changes);
  lph_draft_deinit(&erased);
  return err ? err : changes->oom ? PH_ENOMEM : 0;
}

int lph_segments_erase_replies(const ph_child *c, const lph_segment_body *bodies, size_t count,
                               ph_buf *changes) {
  ph_index_iter it = {0};
  int more;
  for (lph_key_index x; (more = lph_next_index(c, &it, &x)) > 0;)
    if (lists_any(&x, bodies, count)) return erase_listed(&x, bodies, count, changes);
  return more;
}
