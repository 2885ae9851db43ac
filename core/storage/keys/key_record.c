#include "storage/keys/key_record.h"

#include "base/sha256.h"
#include "wire/reader.h"
#include "wire/writer.h"

/* A record is a list that begins with the expiry, or a map. */
lph_key_summary lph_key_summarise(ph_key value) {
  ph_reader r;
  ph_token head, field;
  lph_key_summary s = {0};
  ph_reader_init(&r, value.p, value.n);
  if (ph_r_next(&r, &head)) return s;
  if (head.type == PH_T_ARRAY) s.is_answered = ph_r_uint(&r, &s.expires) == 0;
  for (size_t i = 0; head.type == PH_T_MAP && i < head.len; i++) {
    if (ph_r_next(&r, &field) || field.type != PH_T_STR) break;
    s.is_answered |= ph_same(field.ptr, field.len, "outcome", 7);
    if (ph_same(field.ptr, field.len, "expires", 7) ? ph_r_uint(&r, &s.expires) : ph_r_skip(&r))
      break;
  }
  return s;
}

int lph_key_digest(ph_key key, uint8_t out[LPH_KEY_DIGEST]) {
  uint8_t whole[PH_SHA256_BYTES];
  if (ph_sha256(key.p, key.n, whole)) return PH_ECRYPTO;
  memcpy(out, whole, LPH_KEY_DIGEST);
  return 0;
}

int lph_key_digest_of_record(ph_key name, uint8_t out[LPH_KEY_DIGEST]) {
  static const char erased[] = {'k', '\0', 's', 'h', 'a', '2', '5', '6'};
  const char *p = name.p;
  bool is_erased = name.n == sizeof erased + LPH_KEY_DIGEST && !memcmp(p, erased, sizeof erased);
  if (!is_erased) return lph_key_digest((ph_key){p + 1, name.n - 1}, out);
  memcpy(out, p + sizeof erased, LPH_KEY_DIGEST);
  return 0;
}

/* ---- Segments */

int lph_segment_entries(ph_key body, ph_key *entries) {
  ph_reader r;
  const uint8_t *p;
  ph_reader_init(&r, body.p, body.n);
  if (ph_r_bin(&r, &p, &entries->n, UINT32_MAX)) return PH_EDAMAGED;
  entries->p = p;
  return 0;
}

int lph_take_entry(ph_key *entries, lph_key_entry *out) {
  ph_reader r;
  const uint8_t *value;
  if (entries->n <= LPH_KEY_DIGEST) return entries->n ? PH_EDAMAGED : 0;
  out->digest = entries->p;
  ph_reader_init(&r, out->digest + LPH_KEY_DIGEST, entries->n - LPH_KEY_DIGEST);
  if (ph_r_value(&r, &value, &out->value.n)) return PH_EDAMAGED;
  out->value.p = value;
  *entries = (ph_key){r.p, ph_reader_left(&r)};
  return 1;
}

/* The key precedes the body, and gets its checksum afterwards. */
ph_segment_name lph_segment_pack(uint64_t number, const ph_buf *entries, ph_buf *changes) {
  size_t start = ph_buf_size(changes);
  ph_w_raw(changes, (uint8_t[PH_SEGMENT_KEY]){0}, PH_SEGMENT_KEY);
  ph_w_bin(changes, ph_buf_at(entries), ph_buf_size(entries));
  changes->oom |= entries->oom;
  if (changes->oom) return (ph_segment_name){0};
  uint8_t *key = ph_buf_at(changes) + start;
  ph_key body = {key + PH_SEGMENT_KEY, ph_buf_size(changes) - start - PH_SEGMENT_KEY};
  ph_segment_name name = ph_segment_name_for(number, body);
  ph_segment_key(name, key);
  return name;
}

void lph_segment_remove(ph_segment_name name, ph_buf *changes) {
  uint8_t key[PH_SEGMENT_KEY];
  ph_segment_key(name, key);
  ph_w_raw(changes, key, sizeof key);
  ph_w_nil(changes);
}
