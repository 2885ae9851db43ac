#include "storage/keys/key_index.h"

#include <endian.h>

#include "wire/reader.h"
#include "wire/writer.h"

enum { FIELDS = 5, LISTED_NUMBERS = 4 };
enum { LISTED_BYTES = LISTED_NUMBERS * sizeof(uint64_t) + 1, TAG_BYTES = 4, PAIR_BYTES = 6 };

/* ---- Reading */

static uint64_t number_at(const uint8_t *p) {
  uint64_t x;
  memcpy(&x, p, sizeof x);
  return be64toh(x);
}

static lph_key_pair pair_at(const uint8_t *p) {
  uint32_t tag;
  memcpy(&tag, p, sizeof tag);
  return (lph_key_pair){be32toh(tag), (uint16_t)(p[TAG_BYTES] << 8 | p[TAG_BYTES + 1])};
}

static bool read_items(ph_reader *r, size_t item_bytes, ph_key *out) {
  const uint8_t *p;
  if (ph_r_bin(r, &p, &out->n, UINT32_MAX)) return false;
  out->p = p;
  return out->n % item_bytes == 0;
}

int lph_index_parse(ph_key name, ph_key value, lph_key_index *out) {
  ph_reader r;
  uint32_t fields, count;
  ph_reader_init(&r, value.p, value.n);
  if (name.n != LPH_INDEX_NAME || ph_r_array(&r, &fields) || fields != FIELDS) return PH_EDAMAGED;
  if (ph_r_u32(&r, &count) || ph_r_uint(&r, &out->salt)) return PH_EDAMAGED;
  if (!read_items(&r, LISTED_BYTES, &out->segments)) return PH_EDAMAGED;
  if (!read_items(&r, PAIR_BYTES, &out->pairs)) return PH_EDAMAGED;
  if (ph_r_uint(&r, &out->checksum)) return PH_EDAMAGED;
  out->number = number_at((const uint8_t *)name.p + 1);
  bool fits = lph_index_count_segments(out) <= LPH_INDEX_SEGMENTS;
  return fits && count == lph_index_count_keys(out) ? 0 : PH_EDAMAGED;
}

static uint64_t checksum_of(const lph_key_index *x) {
  return ph_hash(x->pairs.p, x->pairs.n, ph_hash(x->segments.p, x->segments.n, x->salt)) >> 1;
}

bool lph_index_is_intact(const lph_key_index *x) {
  return x->checksum == checksum_of(x);
}

size_t lph_index_count_segments(const lph_key_index *x) {
  return x->segments.n / LISTED_BYTES;
}

size_t lph_index_count_keys(const lph_key_index *x) {
  return x->pairs.n / PAIR_BYTES;
}

lph_listed_segment lph_index_segment(const lph_key_index *x, size_t position) {
  const uint8_t *p = (const uint8_t *)x->segments.p + position * LISTED_BYTES;
  return (lph_listed_segment){.name = {number_at(p), number_at(p + 8)},
                              .earliest = number_at(p + 16),
                              .latest = number_at(p + 24),
                              .is_erased = p[LISTED_BYTES - 1] != 0};
}

lph_key_pair lph_index_pair(const lph_key_index *x, size_t i) {
  return pair_at((const uint8_t *)x->pairs.p + i * PAIR_BYTES);
}

size_t lph_index_search(const lph_key_index *x, uint32_t tag) {
  size_t low = 0, high = lph_index_count_keys(x);
  while (low < high) {
    size_t middle = (low + high) / 2;
    if (lph_index_pair(x, middle).tag < tag)
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

/* The salt keeps a client from choosing keys with one tag, each of which would cost a read. */
uint32_t lph_key_tag(const uint8_t digest[LPH_KEY_DIGEST], uint64_t salt) {
  return (uint32_t)ph_hash(digest, LPH_KEY_DIGEST, salt);
}

/* ---- Writing */

static ph_key bytes_of(const ph_buf *b) {
  return (ph_key){ph_buf_size(b) ? (const void *)ph_buf_at(b) : "", ph_buf_size(b)};
}

static void put_pair(uint8_t *out, lph_key_pair pair) {
  uint32_t tag = htobe32(pair.tag);
  memcpy(out, &tag, sizeof tag);
  out[TAG_BYTES] = (uint8_t)(pair.position >> 8);
  out[TAG_BYTES + 1] = (uint8_t)pair.position;
}

void lph_draft_init(lph_index_draft *d, const ph_env *env) {
  *d = (lph_index_draft){0};
  ph_buf_init(&d->segments, env);
  ph_buf_init(&d->pairs, env);
  ph_buf_init(&d->spare, env);
}

void lph_draft_deinit(lph_index_draft *d) {
  ph_buf_deinit(&d->segments);
  ph_buf_deinit(&d->pairs);
  ph_buf_deinit(&d->spare);
}

lph_key_index lph_draft_view(const lph_index_draft *d) {
  return (lph_key_index){d->number, d->salt, bytes_of(&d->segments), bytes_of(&d->pairs), 0};
}

void lph_draft_add_segment(lph_index_draft *d, lph_listed_segment s) {
  const uint64_t numbers[LISTED_NUMBERS] = {htobe64(s.name.number), htobe64(s.name.checksum),
                                            htobe64(s.earliest), htobe64(s.latest)};
  const uint8_t is_erased = s.is_erased;
  ph_w_raw(&d->segments, numbers, sizeof numbers);
  ph_w_raw(&d->segments, &is_erased, 1);
}

void lph_draft_add_pair(lph_index_draft *d, lph_key_pair pair) {
  uint8_t bytes[PAIR_BYTES];
  put_pair(bytes, pair);
  ph_w_raw(&d->pairs, bytes, sizeof bytes);
}

/* The older segments go to the end of the list. */
int lph_draft_merge(lph_index_draft *d, const lph_key_index *older) {
  lph_key_index own = lph_draft_view(d);
  size_t shift = lph_index_count_segments(&own), size = own.pairs.n + older->pairs.n;
  const uint8_t *a = own.pairs.p, *a_end = a + own.pairs.n;
  const uint8_t *b = older->pairs.p, *b_end = b + older->pairs.n;
  ph_buf_reset(&d->spare);
  uint8_t *out = ph_buf_reserve(&d->spare, size);
  if (!out || d->pairs.oom) return PH_ENOMEM;
  for (; b < b_end; b += PAIR_BYTES, out += PAIR_BYTES) {
    lph_key_pair pair = pair_at(b);
    for (; a < a_end && pair_at(a).tag < pair.tag; a += PAIR_BYTES, out += PAIR_BYTES)
      memcpy(out, a, PAIR_BYTES);
    pair.position = (uint16_t)(pair.position + shift);
    put_pair(out, pair);
  }
  memcpy(out, a, (size_t)(a_end - a));
  d->spare.len += size;
  ph_buf_swap(&d->pairs, &d->spare);
  ph_w_raw(&d->segments, older->segments.p, older->segments.n);
  d->number = older->number;
  return 0;
}

static void pack_name(uint64_t number, ph_buf *changes) {
  uint8_t name[LPH_INDEX_NAME] = {PH_INDEX_LETTER};
  memcpy(name + 1, &(uint64_t){htobe64(number)}, sizeof number);
  ph_w_bin(changes, name, sizeof name);
}

void lph_index_remove(uint64_t number, ph_buf *changes) {
  pack_name(number, changes);
  ph_w_nil(changes);
}

void lph_draft_pack(const lph_index_draft *d, ph_buf *changes) {
  lph_key_index x = lph_draft_view(d);
  changes->oom |= d->segments.oom || d->pairs.oom;
  if (x.segments.n == 0) {
    lph_index_remove(x.number, changes);
    return;
  }
  pack_name(x.number, changes);
  ph_w_array(changes, FIELDS);
  ph_w_uint(changes, lph_index_count_keys(&x));
  ph_w_uint(changes, x.salt);
  ph_w_bin(changes, x.segments.p, x.segments.n);
  ph_w_bin(changes, x.pairs.p, x.pairs.n);
  ph_w_uint(changes, checksum_of(&x));
}
