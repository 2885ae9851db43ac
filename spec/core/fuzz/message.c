#include "message.h"

#include <stdio.h>
#include <string.h>

#include "cluster/cluster.h"
#include "hub/internal.h"
#include "wire/proto.h"
#include "wire/writer.h"

typedef struct shape {
  uint8_t type;
  const char *fields;
} shape;

static const shape shapes[] = {
#define MESSAGE(name, number, fields) {number, fields},
#include "messages.def"
#undef MESSAGE
};

enum { SHAPES = sizeof shapes / sizeof *shapes, WRONG = 0xf0, PLACES = 3 };

typedef struct maker {
  fz_input *in;
  const fz_names *who;
  bool exact;    /* nothing is wrong, and tables have the places that rows name */
  uint64_t last; /* exact: numbers grow within a message, as those of a state do */
} maker;

const char *fz_group_end(const char *f) {
  int depth = 0;
  for (;; f++) {
    if (*f == '[' || *f == '{') depth++;
    if ((*f == ']' || *f == '}') && --depth == 0) return f;
  }
}

static uint32_t field_count(const char *f) {
  uint32_t n = 0;
  for (; *f; f++, n++)
    if (*f == '[' || *f == '{') f = fz_group_end(f);
  return n;
}

static uint64_t number(fz_input *in) {
  static const uint64_t odd[] = {0,   1,   2,          3,          5,          100,
                                 101, 127, UINT16_MAX, UINT32_MAX, UINT64_MAX, UINT64_C(1) << 42};
  uint8_t x = fz_u8(in);
  if (x < 0x80) return x % 16;
  if (x < 0xc0) return odd[x % (sizeof odd / sizeof *odd)];
  return x < 0xe0 ? fz_u16(in) : fz_u64(in);
}

static void child_id(ph_buf *b, uint8_t x) {
  char text[16];
  int n = snprintf(text, sizeof text, "c%d", x % 24);
  ph_w_str(b, text, (size_t)n);
}

static void name_of(maker *m, ph_buf *b, uint8_t x) {
  static const char *const others[] = {"ghost@nowhere", "n9@sim", "", "no name"};
  int i = x % (m->exact ? m->who->count : 8);
  ph_w_cstr(b, i < m->who->count ? m->who->name[i] : others[i % 4]);
}

static uint64_t incarnation_of(maker *m, uint8_t x) {
  int i = x % (m->exact ? m->who->count : 8);
  return i < m->who->count ? m->who->incarnation[i] : number(m->in);
}

static void names(maker *m, ph_buf *b, uint8_t x) {
  uint32_t n = m->exact ? PLACES : x % 4;
  ph_w_array(b, 2 * n);
  for (uint32_t i = 0; i < n; i++) {
    uint8_t y = i == 0 && n < PLACES ? (uint8_t)(x >> 4) : fz_u8(m->in);
    if (m->exact) y = (uint8_t)i;
    name_of(m, b, y);
    ph_w_uint(b, incarnation_of(m, y));
  }
}

static void spec_of(ph_buf *b, uint8_t x) {
  static const char *const functions[] = {"ok", "fail", "slow", "never"};
  static const char *const restarts[] = {"permanent", "transient", "temporary"};
  ph_buf s;
  ph_buf_init(&s, b->env);
  ph_w_map(&s, 2);
  ph_w_cstr(&s, "start");
  ph_w_array(&s, 2);
  ph_w_cstr(&s, "c");
  ph_w_cstr(&s, functions[x % 4]);
  ph_w_cstr(&s, "restart");
  ph_w_cstr(&s, restarts[x % 3]);
  ph_w_bin(b, ph_buf_at(&s), ph_buf_size(&s));
  ph_buf_deinit(&s);
}

static void specs(maker *m, ph_buf *b, uint8_t x) {
  uint32_t n = m->exact ? PLACES : x % 3;
  ph_w_array(b, n);
  for (uint32_t i = 0; i < n; i++) spec_of(b, i ? fz_u8(m->in) : (uint8_t)(x >> 2));
}

/* any value; depth bounds its nesting */
static void value(maker *m, ph_buf *b, int depth) {
  uint8_t x = fz_u8(m->in);
  uint8_t raw[32];
  size_t n = (x >> 4) * 2u;
  if (m->exact) x = 1 + x % 5; /* what every release knows */
  switch (depth ? x % 9 : x % 7) {
  case 0:
    if (x & 0x10)
      ph_w_ext(b, PH_EXT_OBJECT, "\0\x90", 2); /* a null */
    else
      ph_w_nil(b);
    break;
  case 1:
    ph_w_bool(b, x & 0x10);
    break;
  case 2:
    ph_w_uint(b, number(m->in));
    break;
  case 3:
    ph_w_int(b, -(int64_t)(number(m->in) >> 1) - 1);
    break;
  case 4:
    ph_w_double(b, (double)x / 3);
    break;
  case 5:
    child_id(b, x >> 4);
    break;
  case 6:
    memset(raw, x, sizeof raw);
    if (x & 0x10)
      ph_w_bin(b, raw, n);
    else
      ph_w_ext(b, x % 4, raw, n);
    break;
  case 7:
    ph_w_map(b, x >> 6);
    for (uint32_t i = 0; i < 2u * (x >> 6); i++) value(m, b, depth - 1);
    break;
  default:
    ph_w_array(b, x >> 6);
    for (uint32_t i = 0; i < (x >> 6); i++) value(m, b, depth - 1);
  }
}

static void pid_of(maker *m, ph_buf *b, uint8_t x) {
  ph_buf p;
  ph_buf_init(&p, b->env);
  ph_w_cstr(&p, m->who->name[x & 1 && m->who->count > 1]);
  ph_w_uint(&p, m->who->incarnation[x & 1 && m->who->count > 1]);
  ph_w_uint(&p, m->exact ? 1 + x % 8 : (x >> 1) % 16);
  ph_w_ext(b, PH_EXT_PID, ph_buf_at(&p), ph_buf_size(&p));
  ph_buf_deinit(&p);
}

static void packed(maker *m, ph_buf *b) {
  ph_buf v;
  ph_buf_init(&v, b->env);
  value(m, &v, 2);
  ph_w_bin(b, ph_buf_at(&v), ph_buf_size(&v));
  ph_buf_deinit(&v);
}

static void blob(maker *m, ph_buf *b, size_t unit, uint8_t x) {
  uint8_t raw[16 * 16];
  size_t n = unit * (x % 16);
  for (size_t i = 0; i < n; i++) raw[i] = i % unit ? 0 : fz_u8(m->in);
  if (x == 15 && m->who->count > 1) { /* the keys that there are */
    for (int k = 0; k < m->who->count; k++) {
      uint64_t key = ph_hash(m->who->name[k], strlen(m->who->name[k]), m->who->incarnation[k]);
      for (size_t i = 0; i < 8; i++) raw[(size_t)k * unit + i] = (uint8_t)(key >> (8 * i));
    }
  }
  ph_w_bin(b, raw, n);
}

static void digests(maker *m, ph_buf *b, uint8_t x, size_t buckets) {
  uint8_t raw[PH_BUCKETS * 8] = {0};
  for (int i = x % 8; i > 0; i--) raw[fz_u16(m->in) % (buckets * 8)] = x;
  ph_w_bin(b, raw, buckets * 8);
}

static void result_of(maker *m, ph_buf *b, uint8_t x) {
  if (x < 2)
    ph_w_uint(b, x);
  else if (x < 0x80)
    ph_w_int(b, -(int64_t)(x % 48));
  else
    ph_w_uint(b, number(m->in));
}

static void dest(ph_buf *b, uint8_t x) {
  static const char *const registered[] = {"echo", "deaf", "nobody", ""};
  if (x & 0x10)
    ph_w_cstr(b, registered[x % 4]);
  else
    ph_w_uint(b, x % 12);
}

/* c: class of a message, C: of a call, g: of mail */
static uint64_t class_of(char kind, uint8_t x) {
  static const uint8_t send[] = {0, 2, 5, 16, 18, 48, 114}, call[] = {1, 5, 49, 177},
                       mail[] = {0, 2, 32, 98};
  return kind == 'c' ? send[x % 7] : kind == 'C' ? call[x % 4] : mail[x % 4];
}

static void message(maker *m, const shape *s, ph_buf *out, uint32_t count);

/* bytes that hold a message with changes */
static void changes(maker *m, ph_buf *b) {
  const shape *s = shapes;
  ph_buf inner;
  while (s->type != PH_H_CHANGES) s++;
  ph_buf_init(&inner, b->env);
  message(m, s, &inner, field_count(s->fields));
  ph_w_bin(b, ph_buf_at(&inner), ph_buf_size(&inner));
  ph_buf_deinit(&inner);
}

static void scalar(maker *m, ph_buf *b, char kind, uint8_t x) {
  static const uint8_t lacks[] = {0, -PH_ENOMODULE, -PH_ENOFUNCTION, -PH_EAGAIN};
  switch (kind) {
  case 'b':
    ph_w_bool(b, x & 1);
    break;
  case 'c':
  case 'C':
  case 'g':
    ph_w_uint(b, class_of(kind, x));
    break;
  case 't':
  case 's':
  case 'f':
    ph_w_uint(b, kind != 'f' ? x % PLACES : m->exact ? 1 + x % PH_FACT_FAILED : x % 7);
    break;
  case 'r':
    ph_w_uint(b, x & 1);
    break;
  case '0':
  case '1':
    ph_w_uint(b, kind == '1');
    break;
  case 'R':
    ph_w_uint(b, x & 1 ? PH_RELEASE : PH_RELEASE_OLDEST);
    break;
  case 'P':
    ph_w_uint(b, x & 1 ? PH_FACT_PASSED : 0);
    break;
  case 'l':
    ph_w_uint(b, lacks[x % 4]);
    break;
  case 'w':
  case 'n':
    ph_w_uint(b, 1 + x % 24);
    break;
  case 'I':
    ph_w_uint(b, incarnation_of(m, x));
    break;
  default:
    ph_w_uint(b, m->exact ? ++m->last : number(m->in));
  }
}

/* The status of a peer that belongs to no cluster: an id, seven numbers, and no other peers. */
static void status(ph_buf *b, uint8_t x) {
  bool has_horizons = x % 2;
  ph_w_array(b, 9u + has_horizons);
  ph_w_uint(b, 1u + x);
  for (int i = 0; i < 7; i++) ph_w_uint(b, 0);
  ph_w_array(b, 0);
  if (!has_horizons) return;
  ph_w_array(b, 2);
  ph_w_uint(b, 1u + x);
  ph_w_uint(b, UINT64_MAX >> x / 4);
}

static void right(maker *m, ph_buf *b, char kind, uint8_t x) {
  switch (kind) {
  case 'm':
    name_of(m, b, x);
    break;
  case 'a':
    ph_w_cstr(b, x % 4 ? "mem:9" : "mem:1");
    break;
  case 'x':
    ph_w_cstr(b, x % 4 ? "PHUB" : "defaults");
    break;
  case 'h':
    ph_w_cstr(b, x == 0xef ? "other" : "h");
    break;
  case 'i':
    child_id(b, x);
    break;
  case 'v':
    value(m, b, 3);
    break;
  case 'y':
    packed(m, b);
    break;
  case 'o':
    if (x & 1)
      packed(m, b);
    else
      ph_w_nil(b);
    break;
  case 'L':
    ph_w_array(b, 2);
    ph_w_uint(b, x);
    name_of(m, b, x);
    break;
  case 'p':
    pid_of(m, b, (uint8_t)(x << 1));
    break;
  case 'q':
    if (x & 1)
      pid_of(m, b, x >> 1);
    else
      ph_w_nil(b);
    break;
  case 'd':
    dest(b, x);
    break;
  case 'e':
    result_of(m, b, m->exact ? x % 0x80 : x);
    break;
  case 'k':
  case 'K':
    blob(m, b, kind == 'k' ? 8 : 16, x);
    break;
  case 'D':
  case 'E':
    digests(m, b, x, kind == 'D' ? PH_BUCKETS : PH_ENDED_BUCKETS);
    break;
  case 'Z':
    ph_w_array(b, 3);
    for (int i = 0; i < 3; i++) ph_w_uint(b, x);
    break;
  case 'A':
    ph_w_array(b, 1);
    ph_w_uint(b, 1u + x);
    break;
  case 'U':
    ph_w_array(b, 1 + PH_UPTIME_PACES);
    for (int i = 0; i <= PH_UPTIME_PACES; i++) ph_w_uint(b, x);
    break;
  case 'V': /* id, spec, metadata, since */
    ph_w_array(b, 4);
    child_id(b, x);
    spec_of(b, x);
    ph_w_nil(b);
    ph_w_uint(b, x);
    break;
  case 'B':
    ph_w_bin(b, (uint8_t[PH_BUCKETS / 8]){x}, PH_BUCKETS / 8);
    break;
  case 'T':
    status(b, x);
    break;
  case 'M':
    changes(m, b);
    break;
  case 'N':
    names(m, b, x);
    break;
  case 'S':
    specs(m, b, x);
    break;
  default:
    scalar(m, b, kind, x);
  }
}

/* one field, mostly of its kind */
static void field(maker *m, ph_buf *b, char kind) {
  uint8_t x = fz_u8(m->in);
  if (m->exact) x %= WRONG;
  if (x >= WRONG)
    value(m, b, 3);
  else
    right(m, b, kind, x);
}

static void fields(maker *m, ph_buf *b, const char *f, const char *end);

static void rows(maker *m, ph_buf *b, const char *f, const char *end) {
  ph_buf body;
  ph_buf_init(&body, b->env);
  for (int i = fz_u8(m->in) % 6; i > 0; i--) fields(m, &body, f, end);
  ph_w_bin(b, ph_buf_at(&body), ph_buf_size(&body));
  ph_buf_deinit(&body);
}

static void fields(maker *m, ph_buf *b, const char *f, const char *end) {
  for (; f < end; f++) {
    const char *to = *f == '[' || *f == '{' ? fz_group_end(f) : NULL;
    if (*f == '{') {
      rows(m, b, f + 1, to);
    } else if (*f == '[') {
      int n = fz_u8(m->in) % 4;
      ph_w_uint(b, (uint64_t)n);
      while (n-- > 0) fields(m, b, f + 1, to);
    } else {
      field(m, b, *f);
    }
    if (to) f = to;
  }
}

static void message(maker *m, const shape *s, ph_buf *out, uint32_t count) {
  ph_w_array(out, count + 1);
  ph_w_uint(out, s->type);
  fields(m, out, s->fields, s->fields + strlen(s->fields));
}

bool fz_message(fz_input *in, const fz_names *who, ph_buf *out) {
  maker m = {in, who, false, 0};
  const shape *s = &shapes[fz_u8(in) % SHAPES];
  uint8_t x = fz_u8(in);
  uint32_t count = field_count(s->fields);
  if (x >= WRONG) count = x % 8; /* announces fewer or more than it has */
  message(&m, s, out, count);
  return s->type >= PH_M_SEND;
}

void fz_exact(fz_input *in, const fz_names *who, uint8_t type, const char *f, ph_buf *out) {
  maker m = {in, who, true, 0};
  ph_w_array(out, field_count(f) + 1);
  ph_w_uint(out, type);
  fields(&m, out, f, f + strlen(f));
}
