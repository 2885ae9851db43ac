#include "wire/writer.h"

#include <msgpack.h>
#include <string.h>

/* Inlined, so that a header, whose size is a constant, costs a comparison and a store. */
static inline int sink(void *data, const char *p, size_t n) {
  ph_buf *b = data;
  if (n == 0) return 0;
  if (n > b->cap - b->len) return ph_buf_append(b, p, n);
  uint8_t *end = b->data + b->len;
  b->len += n;
  memcpy(end, p, n);
  return 0;
}

static msgpack_packer packer(ph_buf *b) {
  msgpack_packer pk;
  msgpack_packer_init(&pk, b, sink);
  return pk;
}

/* msgpack's lengths have 32 bits; what is longer fails like memory that is not there */
static bool too_long(ph_buf *b, size_t n) {
  if (n <= UINT32_MAX) return false;
  b->oom = true;
  return true;
}

void ph_w_nil(ph_buf *b) {
  msgpack_packer pk = packer(b);
  msgpack_pack_nil(&pk);
}

void ph_w_bool(ph_buf *b, bool v) {
  msgpack_packer pk = packer(b);
  if (v)
    msgpack_pack_true(&pk);
  else
    msgpack_pack_false(&pk);
}

static __attribute__((noinline)) void w_any_uint(ph_buf *b, uint64_t v) {
  msgpack_packer pk = packer(b);
  msgpack_pack_uint64(&pk, v);
}

void ph_w_uint(ph_buf *b, uint64_t v) {
  if (v <= INT8_MAX && b->len < b->cap)
    b->data[b->len++] = (uint8_t)v;
  else
    w_any_uint(b, v);
}

void ph_w_int(ph_buf *b, int64_t v) {
  msgpack_packer pk = packer(b);
  msgpack_pack_int64(&pk, v);
}

void ph_w_double(ph_buf *b, double v) {
  msgpack_packer pk = packer(b);
  msgpack_pack_double(&pk, v);
}

/* Not inlined: the common cases below would save the registers that it needs. */
static __attribute__((noinline)) void w_sized(ph_buf *b, const void *p, size_t n, bool is_text) {
  if (too_long(b, n)) return;
  msgpack_packer pk = packer(b);
  is_text ? msgpack_pack_str(&pk, n) : msgpack_pack_bin(&pk, n);
  ph_w_raw(b, p, n);
}

void ph_w_str(ph_buf *b, const void *p, size_t n) {
  enum { FIXSTR = 0xa0, MOST_FIXED = 31 };
  if (n == 0 || n > MOST_FIXED || n + 1 > b->cap - b->len) {
    w_sized(b, p, n, true);
    return;
  }
  uint8_t *end = b->data + b->len;
  b->len += 1 + n;
  end[0] = (uint8_t)(FIXSTR | n);
  memcpy(end + 1, p, n);
}

void ph_w_cstr(ph_buf *b, const char *s) {
  ph_w_str(b, s, strlen(s));
}

void ph_w_bin(ph_buf *b, const void *p, size_t n) {
  enum { BIN8 = 0xc4 };
  if (n == 0 || n > UINT8_MAX || n + 2 > b->cap - b->len) {
    w_sized(b, p, n, false);
    return;
  }
  uint8_t *end = b->data + b->len;
  b->len += 2 + n;
  end[0] = BIN8;
  end[1] = (uint8_t)n;
  memcpy(end + 2, p, n);
}

void ph_w_array(ph_buf *b, uint32_t n) {
  msgpack_packer pk = packer(b);
  msgpack_pack_array(&pk, n);
}

void ph_w_map(ph_buf *b, uint32_t n) {
  msgpack_packer pk = packer(b);
  msgpack_pack_map(&pk, n);
}

void ph_w_ext(ph_buf *b, int type, const void *p, size_t n) {
  if (too_long(b, n)) return;
  msgpack_packer pk = packer(b);
  msgpack_pack_ext(&pk, n, (int8_t)type);
  ph_w_raw(b, p, n);
}

void ph_w_raw(ph_buf *b, const void *p, size_t n) {
  (void)sink(b, p, n); /* a failure sets b->oom */
}
