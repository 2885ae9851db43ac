/* quick: TLS */
/* TLS over the simulated network: what passes, what is refused, and what a thief on the way sees.
 */
#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/test/testenv.h"
#include "net/memnet.h"
#include "net/test/certs.h"

enum { MOST = 200 * 1024 };

static certs files;
static const ph_tls_config none = {0};

typedef struct side {
  struct world *w;
  ph_transport *t;
  ph_conn *c;
  int host, opened, err, accepted, closed, refused, drained, signs;
  char why[PH_TLS_WHY];
  size_t n;
  uint8_t *data;
} side;

typedef struct world {
  te te;
  ph_env env[2];
  ph_memnet *m;
  ph_transport *wire[2]; /* the inner ones */
  ph_transport_ops seen; /* host 0's, with a thief on the way */
  const ph_transport_ops *real;
  ph_tls_config cfg[2];
  side side[2]; /* 0 dials 1 */
  uint8_t *stolen;
  size_t stolen_n, written; /* bytes that host 0 wrote; stolen: a copy of the first */
  size_t change, replay; /* the write that ends beyond so many bytes is changed, or sent twice; 0:
                            none */
  bool slow;             /* the next write arrives in two parts */
} world;

static world *current;

static void run(world *w) {
  ph_memnet_advance(w->m, ph_memnet_now(w->m) + PH_MS(100));
}

/* ---- a thief ---- */

static int thief(ph_transport *t, ph_conn *c, const void *p, size_t n) {
  world *w = current;
  uint8_t *copy = malloc(n);
  assert_non_null(copy);
  memcpy(copy, p, n);
  for (size_t i = 0; i < n && w->stolen_n < MOST; i++) w->stolen[w->stolen_n++] = copy[i];
  w->written += n;
  if (w->change && w->written >= w->change) {
    copy[n / 2] ^= 1;
    w->change = 0;
  }
  size_t first = w->slow ? n / 2 : n;
  int err = w->real->write(t, c, copy, first);
  if (w->slow) {
    run(w);
    w->slow = false;
    err = w->real->write(t, c, copy + first, n - first);
  }
  if (w->replay && w->written >= w->replay) {
    w->replay = 0;
    assert_int_equal(w->real->write(t, c, copy, n), 0);
  }
  free(copy);
  return err;
}

static bool seen(const world *w, const char *text) {
  return memmem(w->stolen, w->stolen_n, text, strlen(text)) != NULL;
}

/* ---- both sides ---- */

static void *on_accept(void *ctx, ph_conn *c) {
  side *s = ctx;
  s->accepted++;
  s->c = c;
  return s;
}

static void on_dialled(void *ctx, ph_conn *c, void *user, int err) {
  side *s = user;
  assert_ptr_equal(ctx, user);
  s->opened++;
  s->err = err;
  s->c = err ? NULL : c;
}

static void on_data(void *ctx, ph_conn *c, void *user, const uint8_t *p, size_t n) {
  side *s = user;
  assert_ptr_equal(ctx, user);
  assert_ptr_equal(c, s->c);
  assert_true(s->n + n <= MOST);
  if (n == 0) s->signs++;
  memcpy(s->data + s->n, p, n);
  s->n += n;
}

static void on_close(void *, ph_conn *c, void *user, int) {
  side *s = user;
  s->closed++;
  if (s->c == c) s->c = NULL;
}

static void on_drain(void *, ph_conn *, void *user) {
  side *s = user;
  s->drained++;
}

static void on_refused(void *, ph_conn *c, void *user, const char *why) {
  side *s = user;
  s->refused++;
  snprintf(s->why, sizeof s->why, "%s", why);
  s->t->ops->close(s->t, c, 1);
  s->c = NULL;
}

static ph_tls_config config(const char *cert, const char *key, const char *ca) {
  return certs_config(&files, cert, key, ca);
}

/* With neither `cert` nor `rekey`, a side has no TLS. */
static void begin(world *w, ph_tls_config a, ph_tls_config b) {
  memset(w, 0, sizeof *w);
  current = w;
  te_init(&w->te, 1);
  w->m = ph_memnet_new(&w->te.env, 1);
  w->stolen = malloc(MOST);
  w->cfg[0] = a;
  w->cfg[1] = b;
  for (int i = 0; i < 2; i++) {
    side *s = &w->side[i];
    s->w = w;
    s->data = malloc(MOST);
    s->host = ph_memnet_host(w->m, &w->wire[i]);
    ph_memnet_env(w->m, i, &w->te.env, &w->env[i]);
    s->t = w->wire[i];
    char why[PH_TLS_WHY];
    if (w->cfg[i].cert || w->cfg[i].rekey)
      assert_int_equal(ph_tls_new(&w->env[i], w->wire[i], &w->cfg[i], why, &s->t), 0);
    s->t->ev = (ph_transport_events){.ctx = s,
                                     .on_accept = on_accept,
                                     .on_dialled = on_dialled,
                                     .on_data = on_data,
                                     .on_close = on_close,
                                     .on_refused = on_refused,
                                     .on_drain = on_drain};
    char bound[32];
    assert_int_equal(s->t->ops->listen(s->t, "127.0.0.1:0", bound, sizeof bound), 0);
  }
  w->real = w->wire[0]->ops;
  w->seen = *w->real;
  w->seen.write = thief;
  w->wire[0]->ops = &w->seen;
}

static void end(world *w) {
  for (int i = 0; i < 2; i++) {
    side *s = &w->side[i];
    if (s->c) s->t->ops->close(s->t, s->c, 0);
    if (s->t != w->wire[i]) ph_tls_free(s->t);
    free(s->data);
  }
  free(w->stolen);
  ph_memnet_free(w->m);
  TE_END(&w->te);
}

static void dial(world *w) {
  side *s = &w->side[0];
  s->opened = s->err = 0;
  assert_int_equal(s->t->ops->dial(s->t, "mem:1", 1000, s, &s->c), 0);
  run(w);
}

static void hang_up(world *w) {
  for (int i = 0; i < 2; i++) {
    side *s = &w->side[i];
    if (s->c) s->t->ops->close(s->t, s->c, 0);
    s->c = NULL;
  }
  run(w);
}

static void say(world *w, int from, const void *p, size_t n) {
  side *s = &w->side[from], *other = &w->side[!from];
  size_t before = other->n;
  assert_int_equal(s->t->ops->write(s->t, s->c, p, n), 0);
  run(w);
  assert_int_equal(other->n, before + n);
  assert_memory_equal(other->data + before, p, n);
}

static ph_tls_config good(void) {
  return config("sim.pem", "sim.key", "ca.pem");
}

static ph_tls_config lax(void) {
  ph_tls_config c = good();
  c.required = false;
  return c;
}

static int vouch(world *w, int i, const char *name, uint8_t binding[PH_BINDING]) {
  const char *why;
  side *s = &w->side[i];
  return s->t->ops->vouch(s->t, s->c, name, binding, &why);
}

/* ---- tests ---- */

static void bytes_pass_both_ways_and_cannot_be_read(void **) {
  static uint8_t much[150 * 1024];
  world w;
  begin(&w, good(), good());
  dial(&w);
  assert_int_equal(w.side[0].opened, 1);
  assert_int_equal(w.side[0].err, 0);
  say(&w, 0, "the name of a child", 19);
  say(&w, 1, "an answer", 9);
  for (size_t i = 0; i < sizeof much; i++) much[i] = (uint8_t)(i * 7 + i / 251);
  say(&w, 0, much, sizeof much);
  assert_true(w.written > sizeof much);
  assert_false(seen(&w, "the name"));
  end(&w);
}

static void both_ends_know_what_nobody_else_does(void **) {
  uint8_t a[PH_BINDING], b[PH_BINDING], later[PH_BINDING];
  world w;
  begin(&w, good(), good());
  dial(&w);
  assert_int_equal(vouch(&w, 0, "n1@sim", a), PH_BINDING);
  assert_int_equal(vouch(&w, 1, "n0@sim", b), PH_BINDING);
  assert_memory_equal(a, b, PH_BINDING);
  hang_up(&w);
  dial(&w);
  assert_int_equal(vouch(&w, 0, "n1@sim", later), PH_BINDING);
  assert_memory_not_equal(a, later, PH_BINDING);
  end(&w);
}

static void a_certificate_speaks_for_its_host_alone(void **) {
  uint8_t binding[PH_BINDING];
  world w;
  begin(&w, good(), config("elsewhere.pem", "elsewhere.key", "ca.pem"));
  dial(&w);
  assert_int_equal(vouch(&w, 1, "n0@sim", binding), PH_BINDING);
  assert_int_equal(vouch(&w, 1, "n0@simulation", binding), PH_ETLS);
  assert_int_equal(vouch(&w, 0, "n1@sim", binding), PH_ETLS);
  assert_int_equal(vouch(&w, 0, "n1@some.elsewhere.example", binding), PH_BINDING);
  assert_int_equal(vouch(&w, 0, "one@any", binding), PH_BINDING);
  assert_int_equal(vouch(&w, 0, "two@any", binding), PH_ETLS);
  end(&w);
  ph_tls_config any = good();
  any.check_name = false;
  begin(&w, any, config("elsewhere.pem", "elsewhere.key", "ca.pem"));
  dial(&w);
  assert_int_equal(vouch(&w, 0, "n1@sim", binding), PH_BINDING);
  end(&w);
}

static void expect_refused(ph_tls_config a, ph_tls_config b, const char *at_a, const char *at_b) {
  world w;
  begin(&w, a, b);
  dial(&w);
  if (w.side[0].c && !w.side[0].refused) run(&w);
  for (int i = 0; i < 2; i++) {
    const char *want = i ? at_b : at_a;
    if (!want) continue;
    if (!strstr(w.side[i].why, want)) fail_msg("side %d said: %s", i, w.side[i].why);
    assert_int_equal(w.side[i].refused, 1);
    assert_null(w.side[i].c);
  }
  assert_int_equal(w.side[0].n + w.side[1].n, 0);
  end(&w);
}

static void both_sides_know_why_a_certificate_is_refused(void **) {
  ph_tls_config old = config("expired.pem", "sim.key", "ca.pem");
  expect_refused(old, good(), "the other side refuses: certificate expired",
                 "/CN=sim is refused: certificate has expired");
  expect_refused(good(), old, "/CN=sim is refused: certificate has expired",
                 "the other side refuses: certificate expired");
  ph_tls_config stranger = config("stranger.pem", "stranger.key", "ca.pem");
  expect_refused(stranger, good(), "the other side refuses: unknown CA",
                 "/CN=sim is refused: unable to get local issuer certificate");
  ph_tls_config other_ca = config("stranger.pem", "stranger.key", "other-ca.pem");
  expect_refused(other_ca, good(), "is refused: unable to get local issuer certificate",
                 "the other side refuses: unknown CA");
}

static void expect_link(ph_tls_config a, ph_tls_config b) {
  uint8_t binding[PH_BINDING];
  world w;
  begin(&w, a, b);
  dial(&w);
  if (w.side[0].refused || w.side[1].refused)
    fail_msg("they said: %s; %s", w.side[0].why, w.side[1].why);
  assert_int_equal(vouch(&w, 0, "n1@sim", binding), PH_BINDING);
  assert_int_equal(vouch(&w, 1, "n0@sim", binding), PH_BINDING);
  end(&w);
}

static void an_intermediate_ca_is_enough(void **) {
  ph_tls_config issued = config("issued.pem", "sim.key", "issuer.pem");
  expect_link(issued, issued);
  expect_refused(issued, config("sim.pem", "sim.key", "ca.pem"),
                 "is refused: unable to get local issuer certificate", "unknown CA");
}

static void certificates_for_servers_or_clients_serve_both_sides(void **) {
  ph_tls_config server = config("server.pem", "sim.key", "ca.pem");
  ph_tls_config client = config("client.pem", "sim.key", "ca.pem");
  expect_link(server, server);
  expect_link(client, client);
  expect_link(client, server);
  ph_tls_config mail = config("mail.pem", "sim.key", "ca.pem");
  expect_refused(mail, good(), "the other side refuses: unsupported certificate",
                 "is refused: unsuitable certificate purpose");
  expect_refused(good(), mail, "is refused: unsuitable certificate purpose",
                 "the other side refuses: unsupported certificate");
}

static void expect_unusable(ph_tls_config cfg, const char *want) {
  ph_transport *t = NULL;
  char why[PH_TLS_WHY];
  world w;
  begin(&w, none, none);
  assert_int_equal(ph_tls_new(&w.te.env, w.wire[0], &cfg, why, &t), PH_ECONFIG);
  if (!strstr(why, want)) fail_msg("it says: %s", why);
  end(&w);
}

static void files_that_cannot_be_used_are_named(void **) {
  expect_unusable(config("gone.pem", "sim.key", "ca.pem"), "gone.pem: No such file");
  expect_unusable(config("sim.pem", "stranger.key", "ca.pem"), "stranger.key: key values mismatch");
  expect_unusable(config("sim.pem", "sim.key", "sim.key"), "ca: ");
  expect_unusable(config("sim.key", "sim.key", "ca.pem"), "no certificate in it");
  expect_unusable(config("sim.pem", "sim.pem", "ca.pem"), "no private key in it, or");
  expect_unusable(config("sim.pem", ".", "ca.pem"), "key: ");
}

static void copy(const char *from, const char *to) {
  char command[256];
  snprintf(command, sizeof command, "cp %s/%s %s/%s", files.dir, from, files.dir, to);
  assert_int_equal(system(command), 0);
}

static void new_connections_use_the_files_as_they_are(void **) {
  uint8_t binding[PH_BINDING];
  copy("sim.pem", "now.pem");
  copy("sim.key", "now.key");
  world w;
  begin(&w, good(), config("now.pem", "now.key", "ca.pem"));
  dial(&w);
  copy("elsewhere.pem", "now.pem");
  copy("elsewhere.key", "now.key");
  say(&w, 0, "still here", 10);
  assert_int_equal(vouch(&w, 0, "n1@sim", binding), PH_BINDING);
  hang_up(&w);
  dial(&w);
  assert_int_equal(vouch(&w, 0, "n1@sim", binding), PH_ETLS);
  end(&w);
}

/* A new connection, for which the node at host 1 shows a certificate of the host `sim`. */
static void expect_old_pair(world *w, int warnings, const char *said) {
  uint8_t binding[PH_BINDING];
  hang_up(w);
  dial(w);
  assert_int_equal(w->side[0].refused + w->side[1].refused, 0);
  say(w, 1, "hello", 5);
  assert_int_equal(vouch(w, 0, "n1@sim", binding), PH_BINDING);
  assert_int_equal(w->te.logs[PH_LOG_WARN], warnings);
  if (said && !strstr(w->te.last_log, said)) fail_msg("the log says: %s", w->te.last_log);
}

static void files_that_do_not_fit_leave_the_last_good_ones_in_use(void **) {
  uint8_t binding[PH_BINDING];
  copy("sim.pem", "now.pem");
  copy("sim.key", "now.key");
  copy("ca.pem", "now-ca.pem");
  world w;
  begin(&w, good(), config("now.pem", "now.key", "now-ca.pem"));
  copy("elsewhere.key", "now.key"); /* its certificate comes later */
  expect_old_pair(&w, 1, "now.key: key values mismatch");
  expect_old_pair(&w, 1, NULL); /* it is said once */
  copy("sim.key", "now.key");
  expect_old_pair(&w, 1, NULL);
  copy("elsewhere.key", "now.key");
  expect_old_pair(&w, 2, "now.key: key values mismatch");
  unlink(certs_path(&files, "now.pem"));
  expect_old_pair(&w, 3, "now.pem: No such file");
  copy("elsewhere.pem", "now.pem");
  copy("sim.key", "now-ca.pem");
  expect_old_pair(&w, 4, "now-ca.pem: no certificate in it");
  copy("ca.pem", "now-ca.pem");
  hang_up(&w);
  dial(&w);
  assert_int_equal(vouch(&w, 0, "n1@some.elsewhere.example", binding), PH_BINDING);
  end(&w);
}

static void without_required_others_may_speak_in_clear(void **) {
  uint8_t binding[PH_BINDING];
  static const char hello[] = "\0\0\0\5\1clear";
  world w;
  begin(&w, none, lax()); /* from a node without TLS */
  dial(&w);
  say(&w, 0, hello, 10);
  assert_int_equal(vouch(&w, 1, "n0@sim", binding), 0);
  say(&w, 1, hello, 10);
  assert_true(seen(&w, "clear"));
  end(&w);
  begin(&w, lax(), none); /* to one that answers in clear, as it does not know what TLS is */
  side *s = &w.side[0];
  assert_int_equal(s->t->ops->dial(s->t, "mem:1", 1000, s, &s->c), 0);
  run(&w);
  assert_int_equal(s->opened, 0);
  w.side[1].n = 0;
  assert_int_equal(w.side[1].t->ops->write(w.side[1].t, w.side[1].c, hello, 10), 0);
  run(&w);
  assert_int_equal(s->opened, 1);
  assert_int_equal(s->err, 0);
  assert_int_equal(w.side[1].accepted, 2);
  say(&w, 0, hello, 10);
  assert_int_equal(vouch(&w, 0, "n1@sim", binding), 0);
  hang_up(&w);
  w.side[1].n = 0;
  assert_int_equal(s->t->ops->dial(s->t, "mem:1", 1000, s, &s->c), 0); /* to one that hangs up */
  while (!w.side[1].n) ph_memnet_advance(w.m, ph_memnet_next(w.m));
  w.side[1].t->ops->close(w.side[1].t, w.side[1].c, 0);
  w.side[1].n = 0;
  run(&w);
  assert_int_equal(s->opened, 2);
  say(&w, 0, hello, 10);
  end(&w);
}

static void where_it_is_required_clear_text_ends(void **) {
  uint8_t binding[PH_BINDING];
  world w;
  begin(&w, none, good());
  dial(&w);
  say(&w, 0, "\0\0\0\5\1clear", 10);
  assert_int_equal(vouch(&w, 1, "n0@sim", binding), PH_ETLS);
  end(&w);
  begin(&w, good(), none);
  dial(&w);
  assert_int_equal(w.side[1].t->ops->write(w.side[1].t, w.side[1].c, "\0\0", 2), 0);
  run(&w);
  assert_string_equal(w.side[0].why, "it does not speak TLS");
  end(&w);
}

static void a_changed_or_repeated_byte_ends_the_connection(void **) {
  for (int i = 0; i < 2; i++) {
    world w;
    begin(&w, good(), good());
    dial(&w);
    say(&w, 0, "first", 5);
    if (i)
      w.replay = 1;
    else
      w.change = 1;
    assert_int_equal(w.side[0].t->ops->write(w.side[0].t, w.side[0].c, "second", 6), 0);
    run(&w);
    assert_int_equal(w.side[1].n, i ? 11 : 5);
    assert_int_equal(w.side[1].refused, 1);
    assert_non_null(strstr(w.side[1].why, "bad record mac"));
    assert_int_equal(w.side[0].refused + w.side[0].closed, 1);
    end(&w);
  }
}

static void a_slow_record_is_a_sign_of_life(void **) {
  world w;
  begin(&w, good(), good());
  dial(&w);
  int before = w.side[1].signs;
  w.slow = true;
  say(&w, 0, "slowly", 6);
  assert_true(w.side[1].signs > before);
  end(&w);
}

static void keys_change_while_bytes_pass(void **) {
  ph_tls_config cfg = good();
  cfg.rekey = 2;
  world w;
  begin(&w, cfg, cfg);
  dial(&w);
  for (int i = 0; i < 300; i++) say(&w, i % 3 == 0, &i, sizeof i);
  end(&w);
}

/* The head of a message of 128 KiB, and then as much of it as the node takes. */
static void a_handshake_has_its_limits(void **) {
  static uint8_t record[5 + 4096] = {22, 3, 1, 0x10, 0, 1, 2, 0, 0};
  world w;
  begin(&w, none, good());
  dial(&w);
  size_t before = mallinfo2().uordblks, most = 0;
  for (int i = 0; i < 20 && w.side[0].c; i++) {
    assert_int_equal(w.side[0].t->ops->write(w.side[0].t, w.side[0].c, record, sizeof record), 0);
    memset(record + 5, 0, 4);
    run(&w);
    size_t now = mallinfo2().uordblks;
    if (now > before && now - before > most) most = now - before;
  }
  assert_int_equal(w.side[1].refused, 1);
  print_message("# a handshake: at most %zu bytes\n", most);
  assert_true(most < 256 * 1024);
  end(&w);
}

/* of one side, OpenSSL's memory and phub's */
static void an_idle_connection_is_small(void **) {
  enum { CONNS = 40, MOST_BYTES = 40 * 1024 };
  ph_conn *conns[2][CONNS];
  world w;
  begin(&w, good(), good());
  dial(&w);
  hang_up(&w);
  size_t before = mallinfo2().uordblks;
  for (int i = 0; i < CONNS; i++) {
    dial(&w);
    say(&w, 0, "hello", 5);
    say(&w, 1, "hello", 5);
    for (int k = 0; k < 2; k++) conns[k][i] = w.side[k].c;
  }
  size_t each = (mallinfo2().uordblks - before) / CONNS / 2;
  print_message("# an idle connection: %zu bytes a side\n", each);
  assert_true(each < MOST_BYTES); /* under ASan nothing is counted */
  for (int i = 0; i < CONNS; i++)
    for (int k = 0; k < 2; k++) {
      w.side[k].t->ops->close(w.side[k].t, conns[k][i], 0);
      w.side[k].c = NULL;
    }
  end(&w);
}

static void fail_each_allocation(ph_tls_config cfg) {
  for (long n = 1;; n++) {
    world w;
    begin(&w, cfg, cfg);
    side *s = &w.side[0];
    te_fail_in(&w.te, n);
    if (s->t->ops->dial(s->t, "mem:1", 1000, s, &s->c) < 0) s->c = NULL;
    run(&w);
    for (int i = 0; i < 2; i++)
      if (w.side[i].c && (i || s->opened)) (void)s->t->ops->write(w.side[i].t, w.side[i].c, "x", 1);
    run(&w);
    bool tripped = te_tripped(&w.te);
    te_fail_in(&w.te, 0);
    if (!tripped) assert_int_equal(w.side[0].n + w.side[1].n, 2);
    end(&w);
    if (!tripped) break;
  }
}

static void each_allocation_may_fail(void **) {
  fail_each_allocation(lax());
  fail_each_allocation((ph_tls_config){.rekey = 1000}); /* without a certificate */
}

static int make_files(void **) {
  return certs_make(&files, "sim");
}

static int remove_files(void **) {
  return certs_remove(&files);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(bytes_pass_both_ways_and_cannot_be_read),
      cmocka_unit_test(both_ends_know_what_nobody_else_does),
      cmocka_unit_test(a_certificate_speaks_for_its_host_alone),
      cmocka_unit_test(both_sides_know_why_a_certificate_is_refused),
      cmocka_unit_test(an_intermediate_ca_is_enough),
      cmocka_unit_test(certificates_for_servers_or_clients_serve_both_sides),
      cmocka_unit_test(files_that_cannot_be_used_are_named),
      cmocka_unit_test(new_connections_use_the_files_as_they_are),
      cmocka_unit_test(files_that_do_not_fit_leave_the_last_good_ones_in_use),
      cmocka_unit_test(without_required_others_may_speak_in_clear),
      cmocka_unit_test(where_it_is_required_clear_text_ends),
      cmocka_unit_test(a_changed_or_repeated_byte_ends_the_connection),
      cmocka_unit_test(a_slow_record_is_a_sign_of_life),
      cmocka_unit_test(keys_change_while_bytes_pass),
      cmocka_unit_test(a_handshake_has_its_limits),
      cmocka_unit_test(an_idle_connection_is_small),
      cmocka_unit_test(each_allocation_may_fail),
  };
  return cmocka_run_group_tests(tests, make_files, remove_files);
}
