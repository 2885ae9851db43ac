#include "hub/host/segment.h"

enum { BIN_8 = 0xc4, UINT_32 = 0xce };
enum { LETTER_AT = 2, NUMBER_AT = 3, CHECKSUM_AT = 11 }; /* in a key */

static void put_big_endian(uint8_t *out, uint64_t x, size_t bytes) {
  for (size_t i = 0; i < bytes; i++) out[i] = (uint8_t)(x >> 8 * (bytes - 1 - i));
}

static uint64_t big_endian(const uint8_t *p, size_t bytes) {
  uint64_t x = 0;
  for (size_t i = 0; i < bytes; i++) x = x << 8 | p[i];
  return x;
}

/* ---- Keys */

bool ph_is_segment_key(ph_key key) {
  const uint8_t *p = key.p;
  return key.n == PH_SEGMENT_KEY && p[0] == BIN_8 && p[LETTER_AT] == PH_SEGMENT_LETTER;
}

ph_key ph_segment_key(ph_segment_name name, uint8_t out[PH_SEGMENT_KEY]) {
  out[0] = BIN_8;
  out[1] = PH_SEGMENT_KEY - LETTER_AT;
  out[LETTER_AT] = PH_SEGMENT_LETTER;
  put_big_endian(out + NUMBER_AT, name.number, sizeof name.number);
  put_big_endian(out + CHECKSUM_AT, name.checksum, sizeof name.checksum);
  return (ph_key){out, PH_SEGMENT_KEY};
}

ph_segment_name ph_segment_name_of(ph_key key) {
  const uint8_t *p = key.p;
  return (ph_segment_name){big_endian(p + NUMBER_AT, sizeof(uint64_t)),
                           big_endian(p + CHECKSUM_AT, sizeof(uint64_t))};
}

/* ---- Bodies */

ph_segment_name ph_segment_name_for(uint64_t number, ph_key body) {
  return (ph_segment_name){number, ph_hash(body.p, body.n, number)};
}

bool ph_is_lost_segment(ph_key body) {
  return ph_key_is(&PH_LOST_SEGMENT, body.p, body.n);
}

bool ph_is_body_of(ph_key key, ph_key body) {
  ph_segment_name name = ph_segment_name_of(key);
  if (ph_is_lost_segment(body)) return true;
  return ph_segment_name_for(name.number, body).checksum == name.checksum;
}

/* ---- Stubs */

ph_key ph_segment_stub(size_t length, uint8_t out[PH_SEGMENT_STUB]) {
  out[0] = UINT_32;
  put_big_endian(out + 1, length, PH_SEGMENT_STUB - 1);
  return (ph_key){out, PH_SEGMENT_STUB};
}

bool ph_is_segment_stub(ph_key value) {
  return value.n == PH_SEGMENT_STUB && *(const uint8_t *)value.p == UINT_32;
}

size_t ph_segment_length(ph_key value) {
  if (!ph_is_segment_stub(value)) return value.n;
  return big_endian((const uint8_t *)value.p + 1, PH_SEGMENT_STUB - 1);
}
