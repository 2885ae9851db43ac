#include "hub/host/fields.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "wire/versioned.h"
#include "wire/writer.h"

#define TWO_TO_63 0x1p63

static bool is_string(const ph_token *t, const char *text) {
  return t->type == PH_T_STR && ph_same(t->ptr, t->len, text, strlen(text));
}

static bool is_name(const ph_token *t) {
  if (t->type != PH_T_STR || t->len == 0 || t->len > PH_FIELD_BYTES) return false;
  for (uint32_t i = 0; i < t->len; i++) {
    uint8_t c = t->ptr[i];
    bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
    if (!is_letter && !(i > 0 && c >= '0' && c <= '9')) return false;
  }
  return true;
}

static bool is_text(const ph_token *t) {
  char text[PH_FIELD_BYTES + 1];
  if (t->type != PH_T_STR || t->len > PH_FIELD_BYTES) return false;
  memcpy(text, t->ptr, t->len);
  text[t->len] = '\0';
  size_t at = 0;
  for (size_t n; text[at] && (n = ph_utf8_length(text + at));) at += n;
  return at == t->len;
}

/* Reads the first token of a value, and skips the rest of that value. */
static int read_shallow(ph_reader *r, ph_token *t) {
  ph_reader before = *r;
  int err = ph_r_next(r, t);
  if (err || (t->type != PH_T_ARRAY && t->type != PH_T_MAP)) return err;
  *r = before;
  return ph_r_skip(r);
}

ph_key ph_actor_type(ph_key spec) {
  ph_reader r;
  ph_token key, module, function;
  uint32_t pairs, items;
  ph_reader_init(&r, spec.p, spec.n);
  if (ph_r_map(&r, &pairs)) return (ph_key){0};
  for (; pairs > 0 && !read_shallow(&r, &key); pairs--, ph_r_skip(&r)) {
    if (!is_string(&key, "start")) continue;
    if (ph_r_array(&r, &items) || ph_r_next(&r, &module) || ph_r_next(&r, &function)) break;
    if (!is_string(&module, PH_ACTOR_MODULE) || !is_text(&function)) break;
    return (ph_key){function.ptr, function.len};
  }
  return (ph_key){0};
}

typedef struct iterator {
  uint32_t version, left;
  ph_reader reader;
} iterator;

/* False if the state is no table. */
static bool open_fields(iterator *fields, ph_key state) {
  if (state.n == 0) return false;
  ph_versioned unwrapped = ph_versioned_read(state.p, state.n);
  ph_token t;
  ph_reader_init(&fields->reader, unwrapped.value, unwrapped.len);
  if (ph_r_next(&fields->reader, &t)) return false;
  fields->version = unwrapped.version;
  fields->left = t.type == PH_T_MAP && t.len <= PH_FIELD_KEYS ? t.len : 0;
  return t.type == PH_T_MAP || t.type == PH_T_ARRAY;
}

static bool fits_integer(double d) {
  return d >= -TWO_TO_63 && d < TWO_TO_63;
}

/* False if the value is no field. */
static bool normalise(ph_token *t) {
  if (t->type == PH_T_UINT) return t->u <= INT64_MAX;
  if (t->type != PH_T_DOUBLE) return t->type == PH_T_INT || t->type == PH_T_BOOL || is_text(t);
  if (!fits_integer(t->d)) return isfinite(t->d);
  int64_t whole = (int64_t)t->d;
  if ((double)whole == t->d) *t = (ph_token){.type = whole < 0 ? PH_T_INT : PH_T_UINT, .i = whole};
  return true;
}

static bool next_field(iterator *fields, ph_key *name, ph_token *value) {
  for (ph_token key; fields->left > 0;) {
    fields->left--;
    if (read_shallow(&fields->reader, &key) || read_shallow(&fields->reader, value)) break;
    if (!is_name(&key) || !normalise(value)) continue;
    *name = (ph_key){key.ptr, key.len};
    return true;
  }
  return false;
}

/* ---- Packed */

static void pack_value(ph_buf *out, const ph_token *value) {
  if (value->type == PH_T_STR)
    ph_w_str(out, value->ptr, value->len);
  else if (value->type == PH_T_BOOL)
    ph_w_bool(out, value->b);
  else if (value->type == PH_T_DOUBLE)
    ph_w_double(out, value->d);
  else
    ph_w_int(out, value->i);
}

int ph_fields_pack(const ph_env *env, ph_key state, ph_bytes **out) {
  iterator fields;
  ph_key name;
  ph_buf b;
  *out = NULL;
  if (!open_fields(&fields, state)) return 0;
  ph_buf_init(&b, env);
  ph_w_uint(&b, fields.version);
  for (ph_token value; next_field(&fields, &name, &value);) {
    ph_w_str(&b, name.p, name.n);
    pack_value(&b, &value);
  }
  if (!b.oom) *out = ph_bytes_new(env, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  return *out ? 0 : PH_ENOMEM;
}

uint32_t ph_fields_unpack(const ph_bytes *packed, ph_reader *r) {
  uint32_t version;
  ph_reader_init(r, packed->data, packed->len);
  return ph_r_u32(r, &version) ? 0 : version;
}

/* ---- JSON */

static void put(ph_buf *out, const char *text) {
  ph_w_raw(out, text, strlen(text));
}

static void put_string(ph_buf *out, const uint8_t *text, size_t n) {
  char quoted[6 * PH_FIELD_BYTES + 2], *end = quoted;
  *end++ = '"';
  for (size_t i = 0; i < n; i++) {
    if (text[i] < ' ' || text[i] == '"' || text[i] == '\\')
      end += snprintf(end, sizeof "\\u0000", "\\u%04x", text[i]);
    else
      *end++ = (char)text[i];
  }
  *end++ = '"';
  ph_w_raw(out, quoted, (size_t)(end - quoted));
}

/* A decimal that reads back as the float compares with other fields as the float does. A huge float
 * is written with a fraction, or PostgreSQL would return an integer that no parser can hold. */
static void put_float(ph_buf *out, double d) {
  char text[DBL_MAX_10_EXP + 16];
  int digits = DBL_DIG;
  if (fits_integer(d)) {
    do snprintf(text, sizeof text, "%.*g", digits, d);
    while (digits++ < DBL_DECIMAL_DIG && strtod(text, NULL) != d);
  } else {
    snprintf(text, sizeof text, "%.1f", d);
  }
  size_t point = strspn(text, "0123456789+-e"); /* the locale's decimal point, if there is one */
  ph_w_raw(out, text, point);
  if (!text[point]) return;
  put(out, ".");
  put(out, text + point + strcspn(text + point, "0123456789"));
}

static void put_value(ph_buf *out, const ph_token *value) {
  if (value->type == PH_T_STR) {
    put_string(out, value->ptr, value->len);
  } else if (value->type == PH_T_BOOL) {
    put(out, value->b ? "true" : "false");
  } else if (value->type == PH_T_DOUBLE) {
    put_float(out, value->d);
  } else {
    char text[sizeof "-9223372036854775808"];
    snprintf(text, sizeof text, "%" PRId64, value->i);
    put(out, text);
  }
}

bool ph_fields_json(ph_key state, uint32_t *version, ph_buf *out) {
  iterator fields;
  ph_key name;
  ph_token value;
  if (!open_fields(&fields, state)) return false;
  *version = fields.version;
  put(out, "{");
  for (bool is_first = true; next_field(&fields, &name, &value); is_first = false) {
    if (!is_first) put(out, ",");
    put_string(out, name.p, name.n);
    put(out, ":");
    put_value(out, &value);
  }
  put(out, "}");
  return true;
}
