/* shapes: does every message keep the shape that it has in the last release (released.def)?
 *
 *  - What nodes write begins with the released fields, so nodes of that release can read it.
 *  - A message with the released fields alone is read, so nodes of that release can be heard. A
 * field that a later version adds must therefore be optional.
 *
 * A message that changes otherwise needs a number of its own, which the previous release is not
 * sent. */
#include <stdarg.h>

#include "cluster/cluster.h"
#include "message.h"
#include "peer.h"
#include "town.h"
#include "traffic.h"
#include "wire/proto.h"
#include "wire/reader.h"
#include "wire/writer.h"

typedef struct shape {
  const char *name, *fields;
} shape;

static const shape released[256] = {
#define MESSAGE(name, number, fields) [number] = {#name, fields},
#include "released.def"
#undef MESSAGE
};

enum { TIMES = 40 };

static int passed, failed;

static void wrong(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static void wrong(const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  printf("FAILED  ");
  vprintf(fmt, ap);
  printf("\n");
  va_end(ap);
  failed++;
}

/* ---- what is written */

static int heard[256]; /* 1: seen and right, -1: wrong */

static bool is_a(const ph_token *t, char letter) {
  switch (letter) {
  case 'b':
    return t->type == PH_T_BOOL;
  case 'x':
  case 'm':
  case 'a':
  case 'h':
  case 'i':
    return t->type == PH_T_STR;
  case 'y':
  case 'k':
  case 'K':
  case 'D':
  case 'E':
  case 'M':
  case 'B':
    return t->type == PH_T_BIN;
  case 'o':
    return t->type == PH_T_NIL || t->type == PH_T_BIN;
  case 'q':
    return t->type == PH_T_NIL || t->type == PH_T_EXT;
  case 'p':
    return t->type == PH_T_EXT;
  case 'd':
    return t->type == PH_T_UINT || t->type == PH_T_STR;
  case 'e':
    return t->type == PH_T_UINT || t->type == PH_T_INT;
  case 'N':
  case 'S':
  case 'L':
  case 'A':
  case 'Z':
  case 'T':
  case 'U':
  case 'V':
    return t->type == PH_T_ARRAY;
  default:
    return t->type == PH_T_UINT || letter == 'v';
  }
}

static bool fields_of(ph_reader *r, const char *f, const char *end);

static bool group_of(ph_reader *r, const char *f, const char *end) {
  uint64_t n;
  const uint8_t *p;
  size_t len;
  if (*f == '[') {
    if (ph_r_uint(r, &n)) return false;
    while (n-- > 0)
      if (!fields_of(r, f + 1, end)) return false;
    return true;
  }
  ph_reader rows;
  if (ph_r_bin(r, &p, &len, UINT32_MAX)) return false;
  ph_reader_init(&rows, p, len);
  while (ph_reader_left(&rows))
    if (!fields_of(&rows, f + 1, end)) return false;
  return true;
}

static bool fields_of(ph_reader *r, const char *f, const char *end) {
  for (; f < end; f++) {
    if (*f == '[' || *f == '{') {
      const char *to = fz_group_end(f);
      if (!group_of(r, f, to)) return false;
      f = to;
      continue;
    }
    ph_reader at = *r;
    ph_token t;
    if (ph_r_next(&at, &t) || !is_a(&t, *f) || ph_r_skip(r)) return false;
  }
  return true;
}

static void on_message(int, uint64_t type, const uint8_t *p, size_t n) {
  const shape *s = type < 256 && released[type].name ? &released[type] : NULL;
  ph_reader r;
  uint32_t count;
  uint64_t number;
  if (!s || heard[type] < 0) return;
  ph_reader_init(&r, p, n);
  bool ok = !ph_r_array(&r, &count) && !ph_r_uint(&r, &number) &&
            fields_of(&r, s->fields, s->fields + strlen(s->fields));
  heard[type] = ok ? 1 : -1;
  if (!ok) wrong("%s is written with other fields than released: %s", s->name, s->fields);
}

static void written(void) {
  tr_run(&(tr_ear){on_message, NULL});
  for (int i = 0; i < 256; i++) passed += heard[i] > 0;
}

/* ---- what is read */

static hs world;
static town settled;
static bool unread; /* the node has found a message that it cannot read */

static void on_note(void *, hs_node *, const char *what, const char *, size_t) {
  unread |= strcmp(what, "a message cannot be read") == 0;
}

static void on_log(void *, hs_node *, int, const char *line) {
  unread |= strstr(line, ph_err_text(PH_EMALFORMED)) != NULL;
}

static void send(fz_conn *c, const ph_buf *b, int type) {
  fz_frame(c, type >= PH_M_SEND ? PH_FRAME_DATA : PH_FRAME_CONTROL, ph_buf_at(b), ph_buf_size(b));
  hs_ms(&world, 5);
}

/* its hub has the same strategies: else the other one would not listen */
static void greet(fz_conn *c) {
  ph_buf b;
  const ph_bytes *own = world.n[0].hub->rules.given.data;
  hs_greeting(world.n[0].hub, own->data, own->len, true, &b);
  send(c, &b, PH_H_HELLO);
  ph_buf_deinit(&b);
}

/* a new node and a new peer for each: what came before changes nothing */
static bool is_read(int type, uint64_t seed) {
  fz_peer peer;
  ph_transport *t;
  uint8_t chance[4096];
  ph_buf b;
  hs_init(&world, seed);
  world.hooks = (hs_hooks){.note = on_note, .log = on_log};
  hs_add(&world);
  town_settle(&settled, &world.n[0]);
  int host = ph_memnet_host(world.net, &t);
  fz_peer_init(&peer, t, "n1@sim", 100, "x");
  hs_ms(&world, 100);
  fz_conn *c = fz_dial(&peer, 0);
  hs_ms(&world, 20);
  assert_true(c && c->proven);
  greet(c);
  for (size_t i = 0; i < sizeof chance; i++) chance[i] = (uint8_t)te_random64(&world.te);
  fz_input in = {chance, chance + sizeof chance};
  fz_names who = {{"n1@sim", "n0@sim", "n2@sim"}, {100, 100, 100}, 3};
  ph_buf_init(&b, &peer.te.env);
  fz_exact(&in, &who, (uint8_t)type, released[type].fields, &b);
  uint64_t unknown = world.n[0].node.sys.unknown_frames;
  unread = false;
  send(c, &b, type);
  bool ok = !unread && world.n[0].node.sys.unknown_frames == unknown;
  ph_buf_deinit(&b);
  ph_memnet_crash(world.net, host);
  hs_ms(&world, 100);
  for (int i = 0; i < peer.count; i++) fz_close(&peer.conns[i]);
  hs_end(&world);
  fz_peer_deinit(&peer);
  return ok;
}

static void read_all(void) {
  for (int type = PH_M_HEARTBEAT; type < 256; type++) {
    uint64_t seed = 1;
    if (!released[type].name || type == PH_M_KEPT) continue; /* which comes with the handshake */
    while (seed <= TIMES && is_read(type, seed)) seed++;
    if (seed > TIMES)
      passed++;
    else
      wrong("%s is not read with its released fields alone: %s (seed %d)", released[type].name,
            released[type].fields, (int)seed);
  }
}

int main(void) {
  written();
  read_all();
  printf("%d passed, %d failed\n", passed, failed);
  return failed != 0;
}
