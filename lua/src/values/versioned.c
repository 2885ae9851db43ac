#include "values/versioned.h"

#include <arpa/inet.h>
#include <string.h>

#include "wire/reader.h"
#include "wire/writer.h"

/* MessagePack's ext 32, whose length has a fixed size and can be filled in afterwards. */
static const uint8_t header[] = {0xc9, 0, 0, 0, 0, PH_EXT_OBJECT};

lph_versioned lph_versioned_read(const void *p, size_t n) {
  lph_versioned plain = {LPH_FIRST_VERSION, p, n};
  ph_reader r;
  ph_token t;
  uint32_t kind, version;
  ph_reader_init(&r, p, n);
  if (ph_r_next(&r, &t) || t.type != PH_T_EXT || t.ext != PH_EXT_OBJECT) return plain;
  ph_reader_init(&r, t.ptr, t.len);
  if (ph_r_u32(&r, &kind) || kind != LPH_KIND_VERSIONED || ph_r_u32(&r, &version)) return plain;
  return (lph_versioned){version, r.p, ph_reader_left(&r)};
}

void lph_versioned_begin(ph_buf *b, uint32_t version) {
  if (version == LPH_FIRST_VERSION) return;
  ph_w_raw(b, header, sizeof header);
  ph_w_uint(b, LPH_KIND_VERSIONED);
  ph_w_uint(b, version);
}

void lph_versioned_end(ph_buf *b, uint32_t version) {
  if (version == LPH_FIRST_VERSION || b->oom) return;
  uint32_t len = htonl((uint32_t)(ph_buf_size(b) - sizeof header));
  memcpy(ph_buf_at(b) + 1, &len, sizeof len);
}
