#include "traffic.h"

#include <assert.h>

#include "town.h"
#include "wire/frame.h"
#include "wire/proto.h"
#include "wire/reader.h"

enum { CONNS = 64 };

typedef struct tap { /* one connection of n0's */
  ph_conn *conn;
  ph_splitter split;
  bool wanted; /* its other end is n1 */
} tap;

static hs world;
static town towns[3];
static ph_transport_events real;
static tap taps[CONNS];
static te mem;
static const tr_ear *ear;

uint64_t tr_now(void) {
  return ph_memnet_now(world.net);
}

/* ---- what n0 hears ---- */

static int on_message(void *ctx, int kind, const uint8_t *p, size_t n, size_t) {
  tap *t = ctx;
  ph_reader r;
  uint32_t count;
  uint64_t type;
  ph_reader_init(&r, p, n);
  int err = ph_r_array(&r, &count);
  if (!err) err = ph_r_uint(&r, &type);
  assert(err == 0);
  if (type == PH_M_HELLO) t->wanted = memmem(p, n, "n1@sim", 6) != NULL;
  if (t->wanted) ear->message(kind, type, p, n);
  return 0;
}

static tap *tap_of(const ph_conn *conn) { /* a free one, if it has none */
  tap *free = NULL;
  for (int i = 0; i < CONNS; i++) {
    if (taps[i].conn == conn) return &taps[i];
    if (!taps[i].conn) free = &taps[i];
  }
  assert(free);
  return free;
}

/* It has ended, or another one is at its address. */
static void forget(const ph_conn *conn) {
  tap *t = tap_of(conn);
  if (t->conn) ph_splitter_deinit(&t->split);
  *t = (tap){0};
}

static void *on_accept(void *ctx, ph_conn *conn) {
  forget(conn);
  return real.on_accept(ctx, conn);
}

static void on_dialled(void *ctx, ph_conn *conn, void *user, int err) {
  forget(conn);
  real.on_dialled(ctx, conn, user, err);
}

static void on_data(void *ctx, ph_conn *conn, void *user, const uint8_t *p, size_t n) {
  tap *t = tap_of(conn);
  if (!t->conn) {
    t->conn = conn;
    ph_splitter_init(&t->split, &mem.env, 1 << 20, 64 << 20);
  }
  int err = ph_splitter_feed(&t->split, p, n, on_message, t);
  assert(err == 0);
  if (t->wanted && ear->bytes) ear->bytes(p, n);
  real.on_data(ctx, conn, user, p, n);
}

static void on_close(void *ctx, ph_conn *conn, void *user, int reason) {
  forget(conn);
  real.on_close(ctx, conn, user, reason);
}

/* ---- work ---- */

static void answered(ph_waiter *waiter, int, ph_msg *m, ph_bytes *) {
  ph_msg_free(waiter->sys, m);
}

static ph_msg *text(ph_sys *s, ph_class cls) {
  ph_msg *m = ph_msg_bytes(s, cls, "\x93\x01\xa2hi\xc3", 6);
  assert(m);
  return m;
}

/* from node i to node k's processes */
static void talk(int i, int k) {
  static ph_waiter all[64][2];
  static int used;
  ph_waiter *waiters = all[used++];
  ph_sys *s = &world.n[i].node.sys;
  ph_nodeent *e = ph_sys_node_named(s, world.n[k].name, strlen(world.n[k].name));
  ph_ref ref, gone;
  if (!e) return;
  ph_pid echo = ph_pid_make(e->index, ph_id_serial(towns[k].echo->pid));
  ph_pid trapper = ph_pid_make(e->index, ph_id_serial(towns[k].trapper->pid));
  ph_waiter_init(s, &waiters[0], answered);
  ph_waiter_init(s, &waiters[1], answered);
  int err =
      ph_call(s, towns[i].echo->pid, echo, text(s, PH_C_CALL), &waiters[0], ph_due(s->env, 5000));
  err |= ph_call_named(s, 0, "echo", 4, e, text(s, PH_C_CALL), &waiters[1], ph_due(s->env, 5000));
  err |= ph_send(s, echo, text(s, PH_C_CAST), false);
  err |= ph_send_named(s, "deaf", 4, e, text(s, PH_C_INFO), false);
  err |= ph_monitor(towns[i].trapper, echo, &ref);
  err |= ph_monitor(towns[i].trapper, ph_pid_make(e->index, 999), &gone);
  err |= ph_link_procs(towns[i].trapper, trapper);
  assert(err == 0);
  ph_publish(&world.n[i].node.topics, "PHUB", 4, "\x93\x01\xa2hi\xc3", 6);
  hs_ms(&world, 20);
  ph_msg *down = ph_demonitor(towns[i].trapper, ref, NULL);
  assert(!down);
  ph_unlink(towns[i].trapper, trapper);
  err = ph_link_procs(towns[i].trapper, trapper);
  err |= ph_signal(s, towns[i].echo->pid, trapper, ph_reason_get(s, PH_REASON_SHUTDOWN), true);
  assert(err == 0);
  hs_ms(&world, 20);
}

static void routed(ph_route *, int, ph_pid) {}

/* messages by id, for children here, there, and nowhere */
static void by_id(int i) {
  static ph_route routes[128];
  static int used;
  ph_sys *s = &world.n[i].node.sys;
  for (int k = 0; k < 8 && used < 128; k++) {
    char id[8];
    ph_pid pid;
    int n = snprintf(id, sizeof id, "c%d", k * 3);
    ph_route *r = &routes[used++];
    *r = (ph_route){.done = routed};
    int err = ph_hub_route(world.n[i].hub, id, (size_t)n, 0, ph_due(s->env, 500), r, &pid);
    if (err) continue;
    ph_msg *m = text(s, PH_C_CAST);
    m->by_id = true;
    if (ph_send(s, pid, m, false)) ph_msg_free(s, m);
  }
}

static void survey(int i) {
  static ph_survey x;
  x.done = ph_survey_end;
  int err = ph_hub_survey(world.n[i].hub, ph_due(&world.n[i].env, 3000), &x);
  assert(err == 0);
}

static void starts(int i, int from, const char *fn) {
  hs_op o;
  int err = hs_start(&world, i, &o, from, 6, fn, "permanent");
  if (!err) hs_op_wait(&world, &o, 70000);
  hs_op_end(&o);
}

static void stops(int i, int from) {
  hs_op o;
  int err = hs_stop(&world, i, &o, from, 3);
  assert(err == 0);
  hs_op_wait(&world, &o, 70000);
  hs_op_end(&o);
}

static void work(int i, int from) {
  starts(i, from, "ok");
  talk(i, 0);
  talk(0, i);
  starts(i, from + 3, "fail");
  by_id(i);
  by_id(0);
  survey(i);
  stops(i, from);
  hs_ms(&world, 1200);
}

void tr_run(const tr_ear *listener) {
  ear = listener;
  te_init(&mem, 1);
  hs_init(&world, 11);
  for (int i = 0; i < 2; i++) {
    hs_add(&world);
    town_settle(&towns[i], &world.n[i]);
    if (i) continue;
    real = world.n[0].t->ev;
    world.n[0].t->ev.on_accept = on_accept;
    world.n[0].t->ev.on_dialled = on_dialled;
    world.n[0].t->ev.on_data = on_data;
    world.n[0].t->ev.on_close = on_close;
  }
  hs_ms(&world, 500);
  work(1, 0);
  work(0, 6);
  hs_add(&world);
  town_settle(&towns[2], &world.n[2]);
  hs_ms(&world, 3000);
  work(1, 12);
  work(2, 18);
  hs_cut(&world, 0, 1, true); /* through n2 */
  hs_ms(&world, 30000);
  work(1, 24);
  hs_cut(&world, 0, 1, false);
  hs_ms(&world, 15000);
  ph_memnet_break(world.net, 0, 1);
  hs_ms(&world, 3000);
  hs_crash(&world, 2);
  hs_ms(&world, 20000);
  hs_leave(&world, 1);
  hs_ms(&world, 5000);
  int err = ph_cluster_command(world.n[1].c, PH_CMD_LEAVE, 0, 0, NULL, 0);
  assert(err == 0);
  hs_ms(&world, 3000);
  hs_end(&world);
  for (int i = 0; i < CONNS; i++)
    if (taps[i].conn) ph_splitter_deinit(&taps[i].split);
  memset(taps, 0, sizeof taps);
  assert(mem.live == 0);
}
