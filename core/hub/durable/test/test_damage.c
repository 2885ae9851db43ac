/* skip: valgrind (too slow there) */
/* The register's messages arrive damaged or repeated, while nodes crash, leave and are partitioned.
 * States may be lost then. But no node may crash, spin or leak, and its storage must still open.
 *
 * The fuzzers rarely get here: their peer would have to guess the cluster's id and its epochs. */
#include "hub/durable/test/counters.h"
#include "wire/proto.h"

enum { NODES = 3, ROUNDS = 12, SEEDS = 40, KEPT = 64, FRAME_MOST = 1024 };
enum { SETUPS = 16 }; /* which the low bits of a seed select */

typedef struct frame {
  size_t len;
  uint8_t bytes[FRAME_MOST];
} frame;

typedef struct damage {
  te *te;
  uint64_t one_in;
  size_t count;     /* of frames that were damaged or repeated */
  frame kept[KEPT]; /* earlier frames, of any sender */
} damage;

static bool is_of_register(const uint8_t *p, size_t len) {
  ph_reader r;
  uint32_t fields;
  uint64_t type;
  ph_reader_init(&r, p, len);
  return ph_r_array(&r, &fields) == 0 && ph_r_uint(&r, &type) == 0 && type >= PH_H_REGISTER &&
         type <= PH_H_REMOVE;
}

/* Most changes of one low bit leave a message that parses. */
static void change_byte(te *t, frame *f) {
  enum { HEAD = 4 }; /* array, type, hub id */
  uint8_t *byte = &f->bytes[HEAD + te_below(t, f->len - HEAD)];
  *byte = (uint8_t)(te_below(t, 4) ? *byte ^ 1u << te_below(t, 4) : te_random64(t));
}

static bool on_frame(void *ctx, hs_node *n, uint64_t peer, const uint8_t *p, size_t len) {
  damage *d = ctx;
  if (len > FRAME_MOST || !is_of_register(p, len)) return false;
  frame f = {.len = len}, *kept = &d->kept[te_below(d->te, KEPT)];
  memcpy(f.bytes, p, len);
  if (te_below(d->te, d->one_in) != 0) {
    *kept = f;
    return false;
  }
  bool repeats = kept->len && te_below(d->te, 3) == 0;
  if (repeats)
    f = *kept;
  else
    change_byte(d->te, &f);
  d->count++;
  ph_node_event(&n->node, PH_EV_FRAME, peer, 0, f.bytes, f.len);
  return !repeats;
}

static void restart(hs *s, int node) {
  hs_crash(s, node);
  work(s, 10);
  hs_restart(s, node);
  hs_join(s, node, 0);
}

/* Node 0 has the clients, and stays. */
static void make_fault(hs *s) {
  int node = 1 + (int)te_below(&s->te, NODES - 1), id = (int)te_below(&s->te, KIDS);
  hs_op o;
  switch (te_below(&s->te, 5)) {
  case 0:
    restart(s, node);
    break;
  case 1:
    hs_leave(s, node);
    hs_ms(s, 500);
    restart(s, node);
    break;
  case 2:
    for (int i = 0; i < NODES; i++) hs_cut(s, node, i, i != node);
    hs_ms(s, 10000);
    work(s, 10);
    for (int i = 0; i < NODES; i++) hs_cut(s, node, i, false);
    break;
  case 3:
    if (hs_stop(s, 0, &o, id, 1) == 0) hs_op_wait(s, &o, 70000);
    hs_op_end(&o);
    break;
  default:
    if (hs_start(s, 0, &o, id, 1, "ok", "permanent") == 0) hs_op_wait(s, &o, 70000);
    hs_op_end(&o);
  }
}

static void run(uint64_t seed) {
  static damage d;
  hs *s = hs_new(seed);
  s->disks = seed & 1;
  s->always = seed & 4;
  if (seed & 8) s->piece_bytes = 4;
  if (seed & 2) hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=2");
  s->releases_behind = seed % 3 == 0;
  populate(s, NODES);
  d = (damage){.te = &s->te, .one_in = 5 + te_below(&s->te, 60)};
  s->hooks.ctx = &d;
  s->hooks.frame = on_frame;
  for (int i = 0; i < ROUNDS; i++) {
    make_fault(s);
    work(s, 30);
    hs_ms(s, 2000);
    /* A call has no timeout here, and its acknowledgement may have been damaged. */
    for (int id = 0; id < KIDS; id++) hs_call_cancel(&clients[id].call);
  }
  assert_true(d.count > 0);
  hs_free(s);
}

static void damaged_messages_crash_no_node(void **) {
  uint64_t seeds = te_size(SETUPS, SEEDS);
  for (uint64_t seed = 1; seed <= seeds; seed += te_stride()) run(seed);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(damaged_messages_crash_no_node)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
