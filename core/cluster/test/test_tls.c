/* skip: valgrind (too slow there) */
/* Clusters that talk TLS: who is let in, what is logged, and what a man in the middle can do. */
#include "net/test/certs.h"
#include "net/tls/tls_int.h"
#include "sim.h"

enum { PAIRS = 64 };

static certs files;
static ph_tls_config good, lax;
static const ph_tls_config anonymous; /* the default of a node */
static sim s;

static int add(const ph_tls_config *cfg) {
  int i = sim_host(&s);
  s.n[i].certs = cfg;
  assert_int_equal(sim_start(&s, i, sim_name(i), 100, NULL), 0);
  return i;
}

static void two(const ph_tls_config *a, const ph_tls_config *b) {
  sim_init(&s, 1);
  add(a);
  add(b);
}

static bool is_mesh(sim *w) {
  return sim_mesh(w);
}

/* ---- who is let in ---- */

static void nodes_with_tls_form_a_cluster(void **) {
  sim_init(&s, 1);
  for (int i = 0; i < 4; i++) add(&good);
  for (int i = 1; i < 4; i++) sim_join(&s, i, 0);
  assert_true(sim_until(&s, is_mesh, 5000));
  sim_talk(&s);
  ph_memnet_break(s.net, 0, 1);
  sim_ms(&s, 10);
  assert_true(sim_until(&s, is_mesh, 5000));
  sim_talk(&s);
  for (int i = 0; i < 4; i++) assert_int_equal(s.n[i].warnings, 0);
  sim_last_words(&s);
  sim_end(&s);
}

static void a_hidden_node_has_the_certificate_of_any_host(void **) {
  ph_tls_config elsewhere = certs_config(&files, "elsewhere.pem", "elsewhere.key", "ca.pem");
  ph_tls_config stranger = certs_config(&files, "stranger.pem", "stranger.key", "other-ca.pem");
  const ph_tls_config *with[] = {&elsewhere, &stranger};
  sim_init(&s, 1);
  add(&good);
  s.cfg.listen = NULL;
  for (int k = 0; k < 2; k++) {
    int i = add(with[k]);
    sim_connect(&s, i, 7, 0, 5000);
    sim_ms(&s, 1000);
    assert_int_equal(sim_last(&s, i, PH_EV_CONNECTED, NULL)->b, k ? -PH_ETLS : 0);
  }
  sim_end(&s);
}

/* Both nodes keep dialling each other. Within a second both know, and each says so once. */
static void refused(const ph_tls_config *a, const ph_tls_config *b, const char *at_a,
                    const char *at_b) {
  two(a, b);
  for (int i = 0; i < 2; i++) {
    sim_connect(&s, i, 7, !i, 5000);
    sim_ms(&s, 1000);
    const sim_event *e = sim_last(&s, i, PH_EV_CONNECTED, NULL);
    assert_non_null(e);
    assert_int_equal(e->b, -PH_ETLS);
  }
  for (int i = 0; i < 2; i++) sim_join(&s, i, !i);
  sim_ms(&s, 60000);
  for (int i = 0; i < 2; i++) {
    const char *want = i ? at_b : at_a;
    if (!strstr(s.n[i].last_warning, want))
      fail_msg("node %d said: %s; not: %s", i, s.n[i].last_warning, want);
    assert_int_equal(s.n[i].warnings, 1);
    assert_int_equal(sim_links(&s, i), 0);
  }
  sim_end(&s);
}

static void both_sides_log_once_why_there_is_no_link(void **) {
  ph_tls_config expired = certs_config(&files, "expired.pem", "sim.key", "ca.pem");
  ph_tls_config stranger = certs_config(&files, "stranger.pem", "stranger.key", "other-ca.pem");
  ph_tls_config elsewhere = certs_config(&files, "elsewhere.pem", "elsewhere.key", "ca.pem");
  refused(&expired, &good, "with mem:1: the other side refuses: certificate expired",
          "with mem:0: its certificate /CN=sim is refused: certificate has expired");
  refused(&good, &expired,
          "with mem:1: its certificate /CN=sim is refused: certificate has expired",
          "with mem:0: the other side refuses: certificate expired");
  refused(&good, &stranger, "/CN=sim is refused: unable to get local issuer certificate",
          "the other side refuses: unknown CA");
  refused(&elsewhere, &good, "it does not accept this node's certificate for this node's name",
          "with n0@sim: its certificate /CN=elsewhere names neither the node nor its host");
  refused(&good, &elsewhere,
          "with n1@sim: its certificate /CN=elsewhere names neither the node nor its host",
          "it does not accept this node's certificate for this node's name");
  refused(NULL, &good, "with mem:1: it takes no connection in clear",
          "with n0@sim: it does not speak TLS");
  refused(&good, NULL, "with mem:1: it does not speak TLS",
          "with mem:0: it speaks TLS, and this node does not");
  refused(&anonymous, &good, "with mem:1: it requires a certificate, and this node has none",
          "with n0@sim: it has no certificate");
  refused(&good, &anonymous, "its certificate /CN=node without a certificate is refused",
          "with mem:0: it requires a certificate, and this node has none");
}

/* As if the openssl.cnf of one host had changed. */
static void an_alert_is_not_blamed_on_a_missing_certificate(void **) {
  two(&anonymous, &anonymous);
  sim_join(&s, 0, 1);
  assert_true(sim_until(&s, is_mesh, 5000));
  assert_true(SSL_CTX_set_max_proto_version(((ph__tls *)s.n[1].tls)->ctx, TLS1_2_VERSION));
  int newcomer = add(&anonymous);
  sim_connect(&s, newcomer, 7, 1, 5000);
  sim_ms(&s, 1000);
  assert_non_null(strstr(s.n[newcomer].last_warning, "the other side refuses: protocol version"));
  sim_end(&s);
}

static ph_protection protection(int from, int to) {
  return ph_cluster_protection(s.n[from].c, sim_name(to));
}

static void a_link_is_encrypted_unless_one_side_opts_out(void **) {
  const ph_tls_config *const kinds[] = {NULL, &anonymous, &lax};
  for (int k = 0; k < 18; k++) {
    const ph_tls_config *client = kinds[k % 3], *server = kinds[k / 3 % 3];
    bool is_hidden = k >= 9;
    sim_init(&s, 1);
    add(server);
    if (is_hidden) s.cfg.listen = NULL;
    add(client);
    sim_connect(&s, 1, 7, 0, 5000);
    sim_ms(&s, 1000);
    for (int i = 0; i < 2; i++) {
      assert_int_equal(protection(i, !i), client && server ? PH_LINK_TLS : PH_LINK_CLEAR);
      assert_int_equal(s.n[i].warnings, 0);
    }
    if (!is_hidden) sim_talk(&s);
    sim_end(&s);
  }
}

static void optional_certificates_are_checked_if_both_nodes_have_one(void **) {
  ph_tls_config expired = certs_config(&files, "expired.pem", "sim.key", "ca.pem");
  expired.required = false;
  refused(&expired, &lax, "the other side refuses: certificate expired", "certificate has expired");
}

static void a_cluster_switches_node_by_node(void **) {
  const ph_tls_config *const steps[] = {NULL, &anonymous, &lax, &good, &lax, &anonymous, NULL};
  sim_init(&s, 1);
  for (int i = 0; i < 3; i++) add(NULL);
  for (int i = 0; i < 3; i++) sim_join(&s, i, (i + 1) % 3);
  assert_true(sim_until(&s, is_mesh, 5000));
  uint64_t incarnation = 100;
  for (size_t k = 1; k < sizeof steps / sizeof *steps; k++) {
    for (int i = 0; i < 3; i++) {
      sim_crash(&s, i);
      sim_ms(&s, 20);
      s.n[i].certs = steps[k];
      sim_restart(&s, i, sim_name(i), ++incarnation);
      sim_join(&s, i, (i + 1) % 3);
      assert_true(sim_until(&s, is_mesh, 20000));
      sim_talk(&s);
    }
  }
  for (int i = 0; i < 3; i++) assert_null(strstr(s.n[i].last_warning, "encrypted"));
  sim_end(&s);
}

static void a_partial_hello_does_not_count_as_requiring_tls(void **) {
  static const uint8_t optional[] = "\26\3\1\0\25\15phub of mem:1\5clear";
  static const uint8_t required[] = "\26\3\1\0\25\15phub of mem:1\5other";
  char caller[32];
  for (size_t n = 1; n <= sizeof optional; n++)
    assert_true(ph_tls_caller(optional, n, caller, sizeof caller));
  assert_false(ph_tls_caller(required, sizeof required, caller, sizeof caller));
  assert_false(ph_tls_caller(required, sizeof required - 1, caller, sizeof caller));
}

/* ---- a man in the middle ---- */

/* Host 2 passes on what node 0 and node 1 say. With TLS it decrypts: it has a certificate of the
 * same CA and for the same host, or needs none. Without, it hangs up on whoever begins with TLS. */
typedef struct pair {
  ph_conn *c[2]; /* from node 0; to node 1 */
  bool up;
  uint32_t last_bytes[2];
  ph_buf early;
} pair;

static struct {
  ph_transport *wire, *t;
  te te;
  ph_env env;
  pair pairs[PAIRS];
  int count;
  size_t passed;
} man;

static bool forges_hellos; /* the man makes each node say that it does not encrypt */

static void part(pair *p) {
  for (int i = 0; i < 2; i++) {
    ph_conn *c = p->c[i];
    p->c[i] = NULL;
    if (c) man.t->ops->close(man.t, c, 1);
  }
}

static void *man_accept(void *, ph_conn *c) {
  assert_true(man.count < PAIRS);
  pair *p = &man.pairs[man.count++];
  *p = (pair){.c = {c}};
  ph_buf_init(&p->early, &man.env);
  if (man.t->ops->dial(man.t, "mem:1", 1000, p, &p->c[1]) < 0) return NULL;
  return p;
}

static void man_dialled(void *, ph_conn *, void *user, int err) {
  pair *p = user;
  if (err < 0) p->c[1] = NULL;
  if (err < 0) part(p);
  if (err < 0) return;
  p->up = true;
  assert_int_equal(man.t->ops->write(man.t, p->c[1], ph_buf_at(&p->early), ph_buf_size(&p->early)),
                   0);
}

/* A HELLO ends with `known`, `certificate` and `encrypts`: false, false and true. */
static const uint8_t *forge(uint32_t *last_bytes, const uint8_t *bytes, size_t n) {
  static uint8_t forged[4096];
  assert_true(n <= sizeof forged);
  for (size_t i = 0; i < n; i++) {
    *last_bytes = (*last_bytes << 8 | bytes[i]) & 0xffffff;
    forged[i] = *last_bytes == 0xc2c2c3 ? 0xc2 : bytes[i];
  }
  return forged;
}

static void man_data(void *, ph_conn *c, void *user, const uint8_t *bytes, size_t n) {
  pair *p = user;
  int from = c == p->c[1];
  if (forges_hellos) bytes = forge(&p->last_bytes[from], bytes, n);
  if (man.t == man.wire && ph_tls_begins(*bytes) && !from) {
    part(p);
  } else if (!from && !p->up) {
    assert_int_equal(ph_buf_append(&p->early, bytes, n), 0);
  } else {
    man.passed += n;
    (void)man.t->ops->write(man.t, p->c[!from], bytes, n);
  }
}

static void man_close(void *, ph_conn *c, void *user, int) {
  pair *p = user;
  p->c[c == p->c[1]] = NULL;
  part(p);
}

static void man_refused(void *, ph_conn *, void *user, const char *why) {
  fail_msg("%s", why);
  part(user);
}

static void man_drain(void *, ph_conn *, void *) {}

static void man_between(const ph_tls_config *cfg) {
  char bound[32], why[PH_TLS_WHY];
  memset(&man, 0, sizeof man);
  te_init(&man.te, 9);
  int host = ph_memnet_host(s.net, &man.wire);
  ph_memnet_env(s.net, host, &man.te.env, &man.env);
  man.t = man.wire;
  if (cfg) assert_int_equal(ph_tls_new(&man.env, man.wire, cfg, why, &man.t), 0);
  man.t->ev = (ph_transport_events){.on_accept = man_accept,
                                    .on_dialled = man_dialled,
                                    .on_data = man_data,
                                    .on_close = man_close,
                                    .on_refused = man_refused,
                                    .on_drain = man_drain};
  assert_int_equal(man.t->ops->listen(man.t, "127.0.0.1:0", bound, sizeof bound), 0);
  sim_join(&s, 0, host);
  sim_ms(&s, 20000);
  for (int i = 0; i < man.count; i++) {
    part(&man.pairs[i]);
    ph_buf_deinit(&man.pairs[i].early);
  }
  if (cfg) ph_tls_free(man.t);
  TE_END(&man.te);
}

static void a_proof_cannot_be_passed_on(void **) {
  const ph_tls_config *const nodes[] = {&good, &anonymous, &lax};
  for (int i = 0; i < 3; i++) {
    two(nodes[i], nodes[i]);
    man_between(i == 0 ? &good : &anonymous);
    assert_true(man.count > 0);
    assert_true(man.passed > 200);
    assert_int_equal(sim_links(&s, 0) + sim_links(&s, 1), 0);
    assert_non_null(strstr(s.n[0].last_warning, "the cookies differ"));
    sim_end(&s);
  }
}

static void nobody_can_talk_two_nodes_out_of_tls(void **) {
  two(&lax, &lax);
  man_between(NULL);
  assert_true(man.passed > 100);
  assert_int_equal(sim_links(&s, 0) + sim_links(&s, 1), 0);
  assert_non_null(strstr(s.n[1].last_warning, "it came in clear, though both nodes have TLS"));
  sim_end(&s);
  two(NULL, &lax); /* who has no TLS gets through */
  man_between(NULL);
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_UP, NULL), 1);
  sim_end(&s);
}

static void nodes_without_certificates_are_not_talked_out_of_tls(void **) {
  const ph_tls_config *const pairs[][2] = {
      {&anonymous, &anonymous}, {&anonymous, &lax}, {&lax, &anonymous}};
  for (int i = 0; i < 3; i++) {
    two(pairs[i][0], pairs[i][1]);
    man_between(NULL);
    assert_true(man.passed > 50);
    assert_int_equal(sim_told(&s, 0, PH_EV_NODE_UP, NULL), 0);
    assert_non_null(strstr(s.n[0].last_warning, "connections that begin with TLS are closed"));
    sim_end(&s);
  }
}

static void the_proofs_cover_that_a_node_encrypts(void **) {
  two(&anonymous, &anonymous);
  forges_hellos = true;
  man_between(NULL);
  forges_hellos = false;
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_UP, NULL), 0);
  assert_non_null(strstr(s.n[0].last_warning, "the cookies differ"));
  sim_end(&s);
}

static int make_files(void **) {
  int err = certs_make(&files, "sim");
  good = certs_config(&files, "sim.pem", "sim.key", "ca.pem");
  lax = good;
  lax.required = false;
  return err;
}

static int remove_files(void **) {
  return certs_remove(&files);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(nodes_with_tls_form_a_cluster),
      cmocka_unit_test(a_hidden_node_has_the_certificate_of_any_host),
      cmocka_unit_test(both_sides_log_once_why_there_is_no_link),
      cmocka_unit_test(an_alert_is_not_blamed_on_a_missing_certificate),
      cmocka_unit_test(a_link_is_encrypted_unless_one_side_opts_out),
      cmocka_unit_test(optional_certificates_are_checked_if_both_nodes_have_one),
      cmocka_unit_test(a_cluster_switches_node_by_node),
      cmocka_unit_test(a_partial_hello_does_not_count_as_requiring_tls),
      cmocka_unit_test(a_proof_cannot_be_passed_on),
      cmocka_unit_test(nobody_can_talk_two_nodes_out_of_tls),
      cmocka_unit_test(nodes_without_certificates_are_not_talked_out_of_tls),
      cmocka_unit_test(the_proofs_cover_that_a_node_encrypts),
  };
  return cmocka_run_group_tests(tests, make_files, remove_files);
}
