/* A node with TLS and strangers who do not know the cookie, dialling it and dialled by it.
 *
 * Input: steps. One stranger writes bytes of any kind where TLS should begin. The other has a
 * certificate of the right CA: it speaks TLS, writes inside of it, and what it sends can be
 * changed, cut short or repeated on the way. Nobody comes up, and after five seconds nothing of
 * them is left. */
#include <assert.h>

#include "cluster/test/sim.h"
#include "input.h"
#include "net/test/certs.h"

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

enum { STEPS = 200, CONNS = 16, MOST = 64, SLACK = 16 * 1024 };

typedef struct stranger {
  ph_transport *wire, *t; /* the same when it has no TLS */
  ph_env env;
  int host, count;
  ph_conn *conns[CONNS]; /* open or being dialled; NULL: free */
} stranger;

typedef enum { LEAVE, CHANGE, CUT, REPEAT, BLEND } deed;

static certs files;
static ph_tls_config cfg;
static sim s;
static stranger raw, tls;
static ph_transport_ops bent;
static const ph_transport_ops *straight;
static deed plan;
static uint32_t place;

/* ---- the strangers ---- */

/* what the one with a certificate sends */
static int bend(ph_transport *t, ph_conn *c, const void *p, size_t n) {
  uint8_t *copy = malloc(2 * n + 1);
  deed now = plan;
  assert(copy);
  memcpy(copy, p, n);
  memcpy(copy + n, p, n);
  plan = LEAVE;
  size_t at = n ? place % n : 0, length = n;
  if (now == CHANGE) copy[at] ^= (uint8_t)(1 + (place >> 8) % 255);
  if (now == BLEND) memcpy(copy + at, p, n - at);
  if (now == CUT) length = at;
  if (now == REPEAT) length = 2 * n;
  int err = length ? straight->write(t, c, copy, length) : 0;
  free(copy);
  return err;
}

static ph_conn **slot_of(stranger *who, const ph_conn *c) {
  for (int i = 0; i < CONNS; i++)
    if (who->conns[i] == c) return &who->conns[i];
  return NULL;
}

static void *keep(void *ctx, ph_conn *c) {
  stranger *who = ctx;
  ph_conn **at = slot_of(who, NULL);
  if (at) *at = c;
  return at ? who : NULL;
}

static void forget(void *ctx, ph_conn *c, void *, int) {
  ph_conn **at = slot_of(ctx, c);
  if (at) *at = NULL;
}

static void on_dialled(void *ctx, ph_conn *c, void *user, int err) {
  if (err < 0) forget(ctx, c, user, err);
}

static void on_data(void *, ph_conn *, void *, const uint8_t *, size_t) {}

static void on_refused(void *ctx, ph_conn *c, void *user, const char *) {
  stranger *who = ctx;
  forget(who, c, user, 0);
  who->t->ops->close(who->t, c, 1);
}

static void on_drain(void *, ph_conn *, void *) {}

static void arrive(stranger *who, bool with_tls) {
  char bound[32], why[PH_TLS_WHY];
  memset(who, 0, sizeof *who);
  who->host = ph_memnet_host(s.net, &who->wire);
  ph_memnet_env(s.net, who->host, &s.te.env, &who->env);
  who->t = who->wire;
  if (with_tls) {
    straight = who->wire->ops;
    bent = *straight;
    bent.write = bend;
    who->wire->ops = &bent;
    if (ph_tls_new(&who->env, who->wire, &cfg, why, &who->t) < 0) abort();
  }
  who->t->ev = (ph_transport_events){.ctx = who,
                                     .on_accept = keep,
                                     .on_dialled = on_dialled,
                                     .on_data = on_data,
                                     .on_close = forget,
                                     .on_refused = on_refused,
                                     .on_drain = on_drain};
  if (who->t->ops->listen(who->t, "127.0.0.1:0", bound, sizeof bound) < 0) abort();
}

static void depart(stranger *who) {
  for (int i = 0; i < CONNS; i++)
    if (who->conns[i]) who->t->ops->close(who->t, who->conns[i], 0);
  ph_memnet_crash(s.net, who->host); /* its dials too */
  if (who->t != who->wire) ph_tls_free(who->t);
}

/* ---- steps ---- */

static void say(stranger *who, fz_input *in, uint8_t x) {
  size_t n = fz_u16(in) & 0xfff;
  const uint8_t *p = fz_take(in, &n);
  ph_conn *c = who->conns[x % CONNS];
  if (c && n) (void)who->t->ops->write(who->t, c, p, n);
}

static void step(fz_input *in) {
  static const uint16_t ms[] = {0, 1, 10, 100, 1000, 2500};
  uint8_t what = fz_u8(in), x = fz_u8(in);
  stranger *who = what & 8 ? &tls : &raw;
  ph_conn *c;
  switch (what % 8) {
  case 0:
    if (slot_of(who, NULL) && who->t->ops->dial(who->t, "mem:0", 1000, who, &c) == 0)
      (void)keep(who, c);
    sim_ms(&s, x % 4);
    break;
  case 1:
  case 2:
    say(who, in, x);
    break;
  case 3:
  case 4:
    plan = (deed)(1 + x % 4);
    place = (uint32_t)fz_u16(in);
    break;
  case 5:
    if (who->conns[x % CONNS]) {
      who->t->ops->close(who->t, who->conns[x % CONNS], x & 1);
      who->conns[x % CONNS] = NULL;
    }
    break;
  case 6:
    sim_connect(&s, 0, 0, who->host, 1000);
    sim_ms(&s, x % 4);
    break;
  default:
    sim_ms(&s, ms[x % (sizeof ms / sizeof *ms)]);
  }
}

static void held(void) {
  ph_cluster_stats st = sim_stats(&s, 0);
  assert(st.unproven <= MOST);
  assert(st.links == 0 && sim_told(&s, 0, PH_EV_NODE_UP, NULL) == 0);
}

int LLVMFuzzerInitialize(int *, char ***) {
  if (certs_make(&files, "sim") != 0) abort();
  cfg = certs_config(&files, "sim.pem", "sim.key", "ca.pem");
  return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n) {
  fz_input in = {p, p + n};
  ph_tls_config own = cfg;
  own.required = fz_u8(&in) & 1;
  plan = LEAVE;
  sim_init(&s, 1);
  sim_host(&s);
  s.n[0].certs = &own;
  if (sim_start(&s, 0, "n0@sim", 100, NULL) < 0) abort();
  size_t base = s.n[0].te.bytes;
  arrive(&raw, false);
  arrive(&tls, true);
  for (int i = 0; i < STEPS && fz_left(&in); i++) {
    step(&in);
    held();
  }
  depart(&raw);
  depart(&tls);
  sim_ms(&s, 5100);
  held();
  assert(sim_stats(&s, 0).unproven == 0);
  assert(s.n[0].te.bytes <= base + SLACK);
  sim_end(&s);
  return 0;
}
