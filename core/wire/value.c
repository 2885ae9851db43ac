/* The hash of a value, whatever the order of the pairs in its maps. */
#include <string.h>

#include "base/index.h"
#include "wire/reader.h"

typedef struct level { /* a container whose items are being read */
  uint64_t sum;
  uint64_t key; /* MAP: of the pair under way */
  uint64_t left;
  bool map, has_key;
} level;

static uint64_t scalar(const ph_token *t) {
  uint64_t bits = t->type == PH_T_BOOL ? t->b : t->type == PH_T_NIL ? 0 : t->u;
  if (t->type == PH_T_DOUBLE) memcpy(&bits, &t->d, sizeof bits);
  if (t->type == PH_T_STR || t->type == PH_T_BIN || t->type == PH_T_EXT)
    bits = ph_hash(t->ptr, t->len, t->type == PH_T_EXT ? (uint64_t)t->ext : 0);
  return ph_hash64(bits + t->type * UINT64_C(0x9e3779b97f4a7c15));
}

static void add(level *in, uint64_t x) {
  if (!in->map) {
    in->sum = ph_hash64(in->sum ^ x) + 1;
  } else if (in->has_key) {
    in->sum += ph_hash64(in->key ^ ph_hash64(x));
  } else {
    in->key = x;
  }
  in->has_key = in->map && !in->has_key;
  in->left--;
}

/* A map with the widest header may begin with pairs whose values are nil. They stand for the null
 * members of a JSON object, which earlier releases have dropped. Returns the number of the others.
 */
static uint32_t skip_nulls(ph_reader *r, uint32_t pairs) {
  for (ph_reader next = *r; pairs > 0; pairs--, *r = next) {
    ph_token key, value;
    if (ph_r_next(&next, &key) || key.type != PH_T_STR) break;
    if (ph_r_next(&next, &value) || value.type != PH_T_NIL) break;
  }
  return pairs;
}

uint64_t ph_value_hash(const void *p, size_t n) {
  enum { MAP32 = 0xdf };
  ph_reader r;
  ph_token t;
  level in[PH_MAX_DEPTH + 1] = {{.left = 1}};
  int at = 0;
  ph_reader_init(&r, p, n);
  for (;;) {
    while (in[at].left == 0) {
      if (at == 0) return in[0].sum;
      uint64_t x = ph_hash64(in[at].sum + in[at].map);
      add(&in[--at], x);
    }
    const uint8_t *tag = r.p;
    if (ph_r_next(&r, &t)) return 0;
    if (t.type != PH_T_ARRAY && t.type != PH_T_MAP) {
      add(&in[at], scalar(&t));
      continue;
    }
    if (at == PH_MAX_DEPTH) return 0;
    if (*tag == MAP32) t.len = skip_nulls(&r, t.len);
    in[++at] = (level){.sum = t.len, .left = t.len, .map = t.type == PH_T_MAP};
    if (in[at].map) in[at].left *= 2;
  }
}
